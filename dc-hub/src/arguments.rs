//! The command line. It is in the library, so that manual pages can be made from it.

use std::path::PathBuf;

use archive::verify_command::VerifyArgs;
use clap::{Parser, Subcommand};
use service::startup::UserArgs;

use crate::joining::NodeAddress;

#[derive(Parser)]
#[command(version, about)]
pub struct Arguments {
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Subcommand)]
pub enum Command {
    /// Run the hub node
    Run(ConfigFile),
    /// Create a new hub on this machine and start it
    Init {
        /// The name or IP address under which sites and people reach this machine
        #[arg(value_name = "HOST[:PORT]")]
        address: NodeAddress,
        /// The folder for the root key of the hub's certificates, to be kept offline
        #[arg(long, value_name = "DIR", default_value = "holdfast-authority")]
        authority: PathBuf,
        #[command(flatten)]
        config: ConfigFile,
    },
    /// Make this machine a node of a hub and start it, with the line that `holdfast node invite` printed
    Join {
        /// The hub's HTTPS address
        url: String,
        /// The one-time token
        token: String,
        #[command(flatten)]
        config: ConfigFile,
    },
    /// Check the configuration, certificates and folders, without changing anything
    Check {
        #[command(flatten)]
        config: ConfigFile,
        #[command(flatten)]
        user: UserArgs,
        /// One JSON object instead of text
        #[arg(long)]
        json: bool,
    },
    /// Restore the control log from a file of `holdfast node backup` into an empty `control.dir`
    Restore {
        #[command(flatten)]
        config: ConfigFile,
        /// The backup file
        #[arg(long, value_name = "FILE", required_unless_present = "without_backup")]
        from: Option<PathBuf>,
        /// Start with an empty log if there is no backup. Holds and revoked sites are forgotten
        #[arg(long, conflicts_with = "from")]
        without_backup: bool,
    },
    /// Verify all hashes of a vault while no daemon uses it
    Verify(VerifyArgs),
}

#[derive(clap::Args)]
pub struct ConfigFile {
    /// The configuration file
    #[arg(long, default_value = "/etc/holdfast/hub.toml")]
    pub config: PathBuf,
}
