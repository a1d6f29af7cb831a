//! What the fleet's commands have in common when they read and write files.

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use fleet_file::{FleetFile, Mistakes};
use input::Noted;
use serde::Serialize;

use crate::client::{clean, clean_lines};
use crate::commands::part_file::{PartFile, refuse_what_exists};
use crate::commands::{human, print_answer};

/// Further notes are counted.
const NOTES_MAX: usize = 50;

/// Prints the notes. The error has one line for each mistake.
pub(super) fn accept<T>(path: &Path, read: Result<Noted<T>, Mistakes>) -> anyhow::Result<T> {
    let path = path.display();
    let Noted { value, notes } = read.map_err(|mistakes| {
        let lines = clean_lines(&mistakes.to_string());
        match mistakes.found.len() + mistakes.left_out {
            1 => anyhow!("{path}: {}", lines.trim_end()),
            count => anyhow!("{path} has {count} mistakes:\n{}", lines.trim_end()),
        }
    })?;
    notes.iter().take(NOTES_MAX).for_each(|note| eprintln!("note: {path}: {}", clean(note)));
    if notes.len() > NOTES_MAX {
        eprintln!("note: {path}: and {} more", notes.len() - NOTES_MAX);
    }
    Ok(value)
}

#[derive(clap::Args, Clone, Debug)]
pub(super) struct OutputArgs {
    /// The TOML file to write [default: standard output]
    #[arg(long, short, value_name = "FILE")]
    pub(super) output: Option<PathBuf>,
    /// Overwrite existing files
    #[arg(long)]
    pub(super) force: bool,
    /// Print the result as JSON, on the last line of output
    #[arg(long)]
    pub(super) json: bool,
}

#[derive(Serialize)]
struct Written {
    sites: usize,
    cameras: usize,
    /// Null if it went to a file.
    toml: Option<String>,
}

impl OutputArgs {
    /// Fails before anything is written.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        self.output.iter().try_for_each(|path| refuse_what_exists(path, self.force))
    }

    pub(super) fn write(&self, file: &FleetFile) -> anyhow::Result<bool> {
        let text = fleet_file::toml_file::write(file);
        let sites = file.fleet.sites.len();
        let cameras = file.fleet.sites.iter().map(|site| site.cameras.len()).sum();
        if let Some(path) = &self.output {
            let mut part = PartFile::begin(path, self.force)?;
            part.write_all(text.as_bytes()).map_err(|error| anyhow!("write {}: {error}", path.display()))?;
            part.finish()?;
            let (sites, cameras) = (human::count(sites, "site"), human::count(cameras, "camera"));
            eprintln!("{} has {sites} and {cameras}.", path.display());
        }
        let toml = self.output.is_none().then_some(text);
        print_answer(
            self.json,
            true,
            &Written { sites, cameras, toml: toml.clone() },
            &toml.unwrap_or_default(),
        )
    }
}
