//! The command line.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use wire::gateway::RecorderPublicKey;

use crate::config::DEFAULT_FILE;
use crate::join::JoinArgs;

/// Let the hub's standby reach this site's cameras, and nothing else.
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
    /// Run the gateway.
    Run,
    /// Make this machine a site's gateway and start it, with the line that `holdfast gateway add` printed.
    Join(JoinArgs),
    /// Check the configuration, the certificate and the state.
    Check,
    /// Show the pinned key, the listed cameras, and which hub nodes may reach them.
    Status {
        /// Print one JSON object.
        #[arg(long)]
        json: bool,
    },
    /// End all connections to cameras and refuse new ones, also after a restart.
    Off,
    /// Allow connections to cameras again.
    On,
    /// Trust another recorder. Stop the gateway first.
    Pin {
        /// As `site-agent gateway-key` prints it on the recorder.
        key: RecorderPublicKey,
    },
    /// Forget all that hub nodes have said, including revocations. Stop the gateway first.
    ForgetNodes,
}
