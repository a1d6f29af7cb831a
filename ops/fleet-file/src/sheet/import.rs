//! Makes a fleet of a spreadsheet with one row for each camera.

use std::collections::BTreeMap;

use api::cameras::CameraPassword;
use api::fleet::{CAMERAS_MAX, FleetSite};
use input::Noted;

use super::columns::{self, Column, ColumnChoices};
use super::grid::{Grid, Header};
use super::sites::{Collector, Found};
use super::text;
use crate::mistakes::{Findings, Mistakes};
use crate::model::{self, CameraPath, FleetFile, FleetSize, PasswordSource};

#[derive(Clone, Debug, Default)]
pub struct ImportOptions {
    /// Such as `windows-1252`. Without it, what isn't UTF-8 or UTF-16 is guessed.
    pub encoding: Option<String>,
    pub columns: ColumnChoices,
    /// As the TOML file shall name it. Without it, passwords in cells are refused.
    pub password_folder: Option<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Imported {
    pub file: FleetFile,
    /// What `file` expects in the folder for passwords, by file name.
    pub password_files: BTreeMap<String, CameraPassword>,
}

pub fn import(bytes: &[u8], options: &ImportOptions) -> Result<Noted<Imported>, Mistakes> {
    model::check_size(bytes)?;
    let text = text::decode(bytes, options.encoding.as_deref())?;
    let (grid, Header { row: header, titles }) = Grid::open(&text.value)?;
    let mut findings = Findings::default();
    let columns = columns::read_header(&header, &options.columns, &mut findings);
    let notes = findings.conclude(())?.notes;
    let mut findings = Findings::default();
    findings.notes = [text.notes, notes].concat();
    for title in titles.iter().filter(|title| title.cells.iter().any(|cell| cell.contains("rtsp://"))) {
        findings.mistake(title.line, format!("this camera is above the header on line {}", header.line));
    }
    // A list that was made for printing repeats its header.
    let rows = || grid.rows().filter(|row| row.line > header.line && row.cells != header.cells);
    let cameras = rows().take(CAMERAS_MAX + 1).count();
    if cameras == 0 {
        findings.mistake(header.line, "there is no camera below the header");
    }
    FleetSize { sites: 0, cameras }.check()?;
    let mut collector =
        Collector { header: &header, columns: &columns, findings: &mut findings, found: Found::default() };
    rows().for_each(|row| collector.add(&row));
    let found = collector.found;
    FleetSize { sites: found.sites.len(), cameras }.check()?;
    if let [first, others @ ..] = found.continued.as_slice() {
        let more =
            if others.is_empty() { String::new() } else { format!(", and so on {} more", others.len()) };
        findings.note(*first, format!("the site is empty, so that of the row above is taken{more}"));
    }

    let file = FleetFile { passwords: found.sources, ..FleetFile::default() };
    let mut imported = Imported { file, password_files: BTreeMap::new() };
    for mut site in found.sites.into_iter().map(|draft| draft.finish(&mut findings)) {
        imported.move_passwords(&mut site, options.password_folder.as_deref().unwrap_or_default());
        imported.file.fleet.sites.push(site);
    }
    if options.password_folder.is_none() && !imported.password_files.is_empty() {
        let at = columns.iter().position(|column| *column == Some(Column::Password)).unwrap_or_default();
        let message = format!(
            "column {} has passwords, which don't go into the TOML file: give --passwords FOLDER for them",
            super::row::letters(at)
        );
        findings.mistake(header.line, message);
    }
    findings.conclude(imported)
}

impl Imported {
    /// A site whose cameras share a password gets one file. Ids have no dots, so the names can't collide.
    fn move_passwords(&mut self, site: &mut FleetSite, folder: &str) {
        let mut passwords = site.cameras.iter().filter_map(|camera| camera.password.as_ref());
        let is_shared = passwords.next().is_some_and(|first| passwords.all(|other| other == first));
        for camera in &mut site.cameras {
            let Some(password) = camera.password.take() else { continue };
            let name = match is_shared {
                true => format!("{}.password", site.id),
                false => format!("{}.{}.password", site.id, camera.id),
            };
            let path = std::path::Path::new(folder).join(&name).to_string_lossy().into_owned();
            self.file.passwords.insert(CameraPath::new(&site.id, &camera.id), PasswordSource::File(path));
            self.password_files.insert(name, password);
        }
    }
}
