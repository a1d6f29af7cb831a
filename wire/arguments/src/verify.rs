//! The subcommand `verify` of hub and site.

use std::path::PathBuf;

#[derive(clap::Args, Clone, Debug)]
pub struct VerifyArgs {
    /// The archive's folder: archive.dir of a site, vault.dir of a hub
    pub dir: PathBuf,
    /// The folder of an additional disk [default: the last known folders]
    #[arg(long = "disk")]
    pub disks: Vec<PathBuf>,
    /// Print a JSON object instead of text
    #[arg(long)]
    pub json: bool,
}
