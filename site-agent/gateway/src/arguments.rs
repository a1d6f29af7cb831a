//! The command line.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use wire::gateway::RecorderPublicKey;

use crate::config::DEFAULT_FILE;
use crate::join::JoinArgs;

/// Lets the hub's standby reach this site's cameras, and nothing else.
#[derive(Parser)]
#[command(name = "holdfast-gateway", version)]
pub struct Arguments {
    /// The configuration file.
    #[arg(long, global = true, default_value = DEFAULT_FILE)]
    pub config: PathBuf,
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Subcommand)]
pub enum Command {
    /// Runs the gateway.
    Run,
    /// Makes this machine a site's gateway and starts it, with the line that `holdfast gateway add` printed.
    Join(JoinArgs),
    /// Checks the configuration, the certificate and the state.
    Check,
    /// Shows the pinned key, the listed cameras, and which hub nodes may reach them.
    Status {
        /// Prints one JSON object.
        #[arg(long)]
        json: bool,
    },
    /// Ends all connections to cameras and refuses new ones, also after a restart.
    Off,
    /// Allows connections to cameras again.
    On,
    /// Trusts another recorder. Stop the gateway first.
    Pin {
        /// As `site-agent gateway-key` prints it on the recorder.
        key: RecorderPublicKey,
    },
    /// Forgets all that hub nodes have said, including revocations. Stop the gateway first.
    ForgetNodes,
}
