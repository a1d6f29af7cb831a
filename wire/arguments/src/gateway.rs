//! The command line of `holdfast-gateway`.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use enroll::client::JoinLine;
use enroll::proxy::ProxyOption;
use wire::gateway::RecorderPublicKey;

/// Camera gateway: lets the hub's standby recorder connect to this site's cameras, and to nothing else.
#[derive(Parser)]
#[command(name = "holdfast-gateway", version)]
pub struct Arguments {
    /// The configuration file.
    #[arg(long, global = true, default_value = "/etc/holdfast/gateway.toml")]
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

#[derive(clap::Args)]
pub struct JoinArgs {
    #[command(flatten)]
    pub join_line: JoinLine,
    /// Public key of the recorder to trust; run `site-agent gateway-key` on the recorder to get it.
    #[arg(long, value_name = "KEY")]
    pub recorder_key: RecorderPublicKey,
    /// Name of the uplink that this machine uses to reach the hub, such as lte [default: wan]
    #[arg(long, value_name = "NAME")]
    pub line: Option<String>,
    /// Folder for the gateway's state; it must survive a reboot [default: /var/lib/holdfast-gateway]
    #[arg(long, value_name = "DIR")]
    pub state_dir: Option<PathBuf>,
    #[command(flatten)]
    pub proxy: ProxyOption,
}
