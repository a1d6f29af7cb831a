//! `holdfast fleet import`

use std::collections::BTreeMap;
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use api::cameras::CameraPassword;
use fleet_file::sheet::{self, ColumnChoices, ImportOptions};
use wire::durable::{Replacement, sync_folder};

use super::files::{OutputArgs, accept};
use crate::commands::human;

#[derive(clap::Args, Clone, Debug)]
pub struct ImportArgs {
    /// The CSV file: one row for each camera, with at least the columns site, camera and url
    file: PathBuf,
    /// The folder for the passwords in a column `password`, which don't go into the TOML file
    #[arg(long, value_name = "FOLDER")]
    passwords: Option<PathBuf>,
    /// Make this column a label of the sites; can be repeated
    #[arg(long, value_name = "COLUMN")]
    label: Vec<String>,
    /// Don't read this column; can be repeated
    #[arg(long, value_name = "COLUMN")]
    ignore: Vec<String>,
    /// The file's encoding, such as windows-1250 [default: UTF-8, or UTF-16 with a byte order mark]
    #[arg(long, value_name = "NAME")]
    encoding: Option<String>,
    #[command(flatten)]
    output: OutputArgs,
}

impl ImportArgs {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        self.output.check()?;
        let toml = self.output.output.as_deref().unwrap_or(Path::new("fleet.toml"));
        let options = ImportOptions {
            encoding: self.encoding.clone(),
            columns: ColumnChoices { labels: self.label.clone(), ignored: self.ignore.clone() },
            password_folder: self.passwords.as_deref().map(|folder| seen_from(toml, folder)).transpose()?,
        };
        let read = fleet_file::read_bytes(&self.file).and_then(|bytes| sheet::import(&bytes, &options));
        let imported = accept(&self.file, read)?;
        if let Some(folder) = self.passwords.as_deref().filter(|_| !imported.password_files.is_empty()) {
            save_passwords(folder, &imported.password_files, self.output.force)?;
            let files = human::count(imported.password_files.len(), "password file");
            eprintln!("{} has {files}. The spreadsheet still has the passwords too.", folder.display());
        }
        self.output.write(&imported.file)
    }
}

/// Relative if `folder` is within the folder of `file`, so that both can be moved together.
fn seen_from(file: &Path, folder: &Path) -> anyhow::Result<String> {
    let (file, folder) = (std::path::absolute(file)?, std::path::absolute(folder)?);
    let relative = file.parent().and_then(|base| folder.strip_prefix(base).ok());
    Ok(relative.unwrap_or(&folder).to_str().context("the name of --passwords isn't UTF-8")?.to_owned())
}

/// Only the owner can read them. Without `force`, nothing is written if one exists with another password.
fn save_passwords(
    folder: &Path,
    files: &BTreeMap<String, CameraPassword>,
    force: bool,
) -> anyhow::Result<()> {
    for (name, password) in files.iter().filter(|_| !force) {
        let path = folder.join(name);
        let is_free = match input::secret::read_password(&path) {
            Ok(present) => present == password.0,
            Err(error) => error.is_missing(),
        };
        ensure!(is_free, "{} exists with something else in it; use --force to overwrite it", path.display());
    }
    let made = DirBuilder::new().recursive(true).mode(0o700).create(folder);
    made.with_context(|| format!("make {}", folder.display()))?;
    for (name, password) in files {
        let path = folder.join(name);
        let line = format!("{}\n", password.0);
        let save = || Replacement::private(&path, line.as_bytes())?.synced()?.rename();
        save().with_context(|| format!("write {}", path.display()))?;
    }
    sync_folder(folder).with_context(|| format!("sync {}", folder.display()))
}
