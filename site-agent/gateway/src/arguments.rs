//! The command line.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use wire::gateway::RecorderPublicKey;

use crate::config::DEFAULT_FILE;
use crate::join::JoinArgs;

/// Camera gateway: lets the hub's standby recorder connect to this site's cameras, and to nothing else.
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
    /// Join a hub as a site's gateway and start the daemon; `holdfast gateway add` prints the full command.
    Join(JoinArgs),
    /// Check the configuration, the certificate and the state file.
    Check,
    /// Show the trusted recorder's key, its camera list, and which hub nodes may connect.
    Status {
        /// Print one JSON object.
        #[arg(long)]
        json: bool,
    },
    /// Close all camera connections and refuse new ones until `holdfast-gateway on`, even after a restart.
    Off,
    /// Allow connections to cameras again.
    On,
    /// Trust a new recorder's public key after replacing the site's recorder. Stop the gateway first.
    Pin {
        /// The recorder's public key; run `site-agent gateway-key` on the recorder to get it.
        key: RecorderPublicKey,
    },
    /// Clear the saved list of hub nodes and revocations. Stop the gateway first.
    ForgetNodes,
}
