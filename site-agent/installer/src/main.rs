//! `holdfast-installer`: the only part of a site that runs as root. See `docs/design/site-updates.md`.
//!
//! | module | content |
//! |---|---|
//! | `admission` | checks a request, and begins an installation |
//! | `installation` | the steps of an installation, and what follows a failure or a power cut (pure) |
//! | `verdict` | whether the new version works (pure) |
//! | `host` | carries out those steps |
//! | `spool` | reads the agent's files without trusting them |
//! | `folder` | the installer's own files |
//! | `dpkg`, `way_back`, `systemd`, `program` | the programs that it runs |

mod admission;
mod dpkg;
mod folder;
mod host;
mod installation;
mod program;
mod spool;
mod systemd;
mod verdict;
mod way_back;

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use update::Places;

use crate::folder::Folder;
use crate::host::Host;

#[derive(Parser)]
#[command(version, about = "Installs signed packages that the site agent has received. systemd runs it.")]
enum Command {
    /// Check the package in the agent's spool, and start holdfast-trial.service if it may be installed
    Check {
        /// How many seconds the new version has to record and to reach the hub
        #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u64).range(30..=3600))]
        trial_s: u64,
    },
    /// Install the package that was checked, and go back unless it works
    Trial,
}

fn main() -> ExitCode {
    let command = Command::parse();
    let places = Places::of(Path::new("/etc/holdfast/site.toml"));
    let done = match command {
        Command::Check { trial_s } => admission::check(&places, Duration::from_secs(trial_s)),
        Command::Trial => trial(&places),
    };
    if let Err(error) = &done {
        eprintln!("holdfast-installer: {error:#}");
    }
    ExitCode::from(u8::from(done.is_err()))
}

fn trial(places: &Places) -> anyhow::Result<()> {
    let folder = Folder::of(places);
    let _lock = folder.lock()?;
    let Some(journal) = folder.journal()? else { return Ok(()) };
    installation::carry_out(journal, &mut Host::new(places))
}
