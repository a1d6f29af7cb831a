//! Makes a package of the installed files. The one from which they came is usually gone.

use std::fs::{self, File, Permissions};
use std::io::ErrorKind;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

use anyhow::{Context, Result};
use update::SITE_PACKAGE;

use crate::dpkg;
use crate::folder::{self, Folder};
use crate::program::Program;

/// Fields that describe an installation, and not a package.
const INSTALLATION_FIELDS: [&str; 2] = ["Status:", "Config-Version:"];

pub(crate) fn build(Folder { earlier_package: package, earlier_files: tree, .. }: &Folder) -> Result<()> {
    folder::remove(tree)?;
    let control = tree.join("DEBIAN");
    fs::create_dir_all(&control)?;
    let status = dpkg::query(&["--status", SITE_PACKAGE])?;
    let fields =
        status.lines().filter(|line| !INSTALLATION_FIELDS.iter().any(|field| line.starts_with(field)));
    fs::write(control.join("control"), fields.map(|line| format!("{line}\n")).collect::<String>())?;
    for name in dpkg::query(&["--control-list", SITE_PACKAGE])?.lines() {
        fs::write(control.join(name), dpkg::query(&["--control-show", SITE_PACKAGE, name])?)?;
        fs::set_permissions(control.join(name), Permissions::from_mode(0o755))?;
    }
    for file in listed_files(&dpkg::query(&["--listfiles", SITE_PACKAGE])?) {
        let copy = tree.join(file.name.trim_start_matches('/'));
        add(Path::new(file.place), &copy).with_context(|| format!("copy {}", file.place))?;
    }
    Program::new("dpkg-deb", &["-Znone", "--build"]).on(tree).on(package).run()?;
    File::open(package)?.sync_all()?;
    // This syncs the folder, and so the package's name.
    folder::remove(tree)
}

#[derive(Debug, PartialEq, Eq)]
struct Listed<'a> {
    /// In the package.
    name: &'a str,
    /// On this machine.
    place: &'a str,
}

/// dpkg notes a diversion in the line after the file's.
fn listed_files(list: &str) -> Vec<Listed<'_>> {
    let mut files: Vec<Listed<'_>> = Vec::new();
    for line in list.lines() {
        let is_diversion = line.starts_with("diverted by ") || line.starts_with("locally diverted ");
        if let (true, Some(file), Some((_, place))) =
            (is_diversion, files.last_mut(), line.split_once(" to: "))
        {
            file.place = place;
        } else if line.starts_with('/') && line != "/." {
            files.push(Listed { name: line, place: line });
        }
    }
    files
}

fn add(place: &Path, copy: &Path) -> std::io::Result<()> {
    // Also a link to a folder, which the operator has put in its place.
    if place.is_dir() {
        return fs::create_dir_all(copy);
    }
    let kind = match fs::symlink_metadata(place) {
        // dpkg may be configured to leave out manuals.
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        metadata => metadata?.file_type(),
    };
    copy.parent().map_or(Ok(()), fs::create_dir_all)?;
    if kind.is_symlink() { symlink(fs::read_link(place)?, copy) } else { fs::copy(place, copy).map(drop) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_diverted_file_is_taken_from_where_it_is() {
        let list = "/.\n/a\nlocally diverted to: /a.real\n/b\npackage diverts others to: /b.other\n/c\ndiverted by x to: /d\n";
        let files = listed_files(list).into_iter().map(|file| (file.name, file.place));
        assert_eq!(files.collect::<Vec<_>>(), [("/a", "/a.real"), ("/b", "/b"), ("/c", "/d")]);
    }
}
