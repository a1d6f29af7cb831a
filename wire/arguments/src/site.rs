//! The command line of `site-agent`.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use enroll::client::JoinLine;
use enroll::proxy::ProxyOption;
use service::startup::DaemonUserArgs;

use crate::verify::VerifyArgs;

#[derive(Parser)]
#[command(name = "site-agent", version)]
#[command(about = "Records a site's cameras, stores the video, and replicates it to the hub.")]
pub struct Arguments {
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Subcommand)]
pub enum Command {
    /// Record the site's cameras and send everything to the hub
    Run(ConfigFile),
    /// Join a hub as a site and start the daemon; `holdfast site add` prints the full command
    Join {
        #[command(flatten)]
        line: JoinLine,
        /// Fail unless the token is for this site [default: the site of an existing configuration]
        #[arg(long, value_name = "ID")]
        site: Option<String>,
        /// Let the hub update this site with packages that this key has signed: minisign's public key, or its file; repeat for more
        #[arg(long = "update-key", value_name = "KEY|FILE")]
        update_keys: Vec<String>,
        #[command(flatten)]
        proxy: ProxyOption,
        #[command(flatten)]
        config: ConfigFile,
    },
    /// Check the configuration, certificates and folders, without changing anything
    Check {
        #[command(flatten)]
        config: ConfigFile,
        /// Also play each camera up to a keyframe, and show its codec, size, frame rate and bit rate
        #[arg(long)]
        cameras: bool,
        #[command(flatten)]
        user: DaemonUserArgs,
        /// Print JSON instead of text
        #[arg(long)]
        json: bool,
    },
    /// Recover unfinished segments after a crash, without recording
    Recover(ConfigFile),
    /// Import the archive of a replaced machine from its disk
    Adopt {
        #[command(flatten)]
        config: ConfigFile,
        /// The archive's folder on the replaced machine's disk
        dir: PathBuf,
        /// Folder of an additional disk of that archive; repeat for more
        #[arg(long = "disk")]
        disks: Vec<PathBuf>,
        /// Print JSON instead of text
        #[arg(long)]
        json: bool,
    },
    /// Copy the footage of an encrypted disk as plain MP4 files, with the recovery key
    Decrypt(DecryptArgs),
    /// Confirm that this machine's clock is right after it jumped; age-based deletion then resumes
    ConfirmClock(ConfigFile),
    /// Print the recorder's public key, which the site's gateways need in order to trust it
    GatewayKey {
        #[command(flatten)]
        config: ConfigFile,
        /// Replace the key with a new one; gateways receive it through the hub
        #[arg(long)]
        rotate: bool,
    },
    /// Verify all checksums in an archive. Stop the daemon first
    Verify(VerifyArgs),
    /// The built-in module `motion`, which the daemon starts itself
    #[command(hide = true)]
    MotionModule,
}

#[derive(clap::Args)]
pub struct ConfigFile {
    /// The configuration file
    #[arg(long, default_value = "/etc/holdfast/site.toml")]
    pub config: PathBuf,
}

#[derive(clap::Args)]
pub struct DecryptArgs {
    /// The archive's folder, or that of an additional disk; it is only read
    pub dir: PathBuf,
    /// The file with the recovery key
    #[arg(long, value_name = "FILE")]
    pub recovery_key_file: PathBuf,
    /// The folder for the copies
    #[arg(long, value_name = "DIR")]
    pub to: PathBuf,
    /// Copy only this camera, or only its stream CAMERA/STREAM; repeat for more
    #[arg(long = "camera", value_name = "CAMERA")]
    pub cameras: Vec<String>,
    /// Copy only the files that end after this time
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    pub from: Option<String>,
    /// Copy only the files that begin before this time
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    pub until: Option<String>,
    /// Name the copies SITE/CAMERA/STREAM/TIME…, with the time in UTC, instead of as in the archive
    #[arg(long)]
    pub dated_names: bool,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}
