//! The command line. It is in the library, so that manual pages can be made from it.

use std::path::PathBuf;

use archive::verify_command::VerifyArgs;
use clap::{Parser, Subcommand};
use service::startup::UserArgs;

#[derive(Parser)]
#[command(version, about)]
pub struct Arguments {
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Subcommand)]
pub enum Command {
    /// Record the site's cameras and send everything to the hub
    Run(ConfigFile),
    /// Make this machine a site of a hub and start it, with the line that `holdfast site add` printed
    Join {
        /// The hub's HTTPS address
        url: String,
        /// The one-time token
        token: String,
        /// Refuse a token for another site [default: the site of an existing configuration]
        #[arg(long, value_name = "ID")]
        site: Option<String>,
        #[command(flatten)]
        config: ConfigFile,
    },
    /// Check the configuration, certificates and folders, without changing anything
    Check {
        #[command(flatten)]
        config: ConfigFile,
        /// Also connect to each camera with its username and password
        #[arg(long)]
        cameras: bool,
        #[command(flatten)]
        user: UserArgs,
        /// One JSON object instead of text
        #[arg(long)]
        json: bool,
    },
    /// Recover unfinished segments after a crash, without recording
    Recover(ConfigFile),
    /// Import the archive of a replaced machine from its disk
    Adopt {
        #[command(flatten)]
        config: ConfigFile,
        /// The archive's folder on that disk
        dir: PathBuf,
        /// The folder of a further disk of that archive
        #[arg(long = "disk")]
        disks: Vec<PathBuf>,
        /// One JSON object instead of text
        #[arg(long)]
        json: bool,
    },
    /// Confirm that this machine's clock is right after it jumped; age-based deletion then resumes
    ConfirmClock(ConfigFile),
    /// Print the recorder's public key, which the site's gateways pin
    GatewayKey {
        #[command(flatten)]
        config: ConfigFile,
        /// Have the agent replace the key; gateways learn the new one through the hub
        #[arg(long)]
        rotate: bool,
    },
    /// Verify all hashes of an archive while no daemon uses it
    Verify(VerifyArgs),
}

#[derive(clap::Args)]
pub struct ConfigFile {
    /// The configuration file
    #[arg(long, default_value = "/etc/holdfast/site.toml")]
    pub config: PathBuf,
}
