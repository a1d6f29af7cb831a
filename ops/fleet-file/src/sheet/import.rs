//! Makes a fleet of a spreadsheet with one row for each camera.

use std::collections::BTreeMap;

use api::cameras::CameraPassword;
use api::fleet::{CAMERAS_MAX, FleetSite};
use input::Noted;

use super::columns::{Column, ColumnChoices};
use super::grid::{Grid, Header};
use super::sites::{Collector, Found};
use super::{effects, headers, text};
use crate::mistakes::{Findings, Mistakes};
use crate::model::{self, CameraPath, FleetFile, FleetSize, PasswordSource};
use crate::networks;

/// Sites in one note.
const NAMED_MAX: usize = 3;

#[derive(Clone, Debug, Default)]
pub struct ImportOptions {
    /// Such as `windows-1252`. Without it, a file must be UTF-8 or have a byte order mark.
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

/// A fleet whose cameras have the passwords of their rows.
pub(crate) struct Sheet {
    pub(crate) file: FleetFile,
    header_line: usize,
    /// The index of the column that has them.
    passwords_at: usize,
}

pub fn import(bytes: &[u8], options: &ImportOptions) -> Result<Noted<Imported>, Mistakes> {
    let mut findings = Findings::default();
    let Sheet { mut file, header_line, passwords_at } =
        read(bytes, options.encoding.as_deref(), &options.columns, &mut findings)?;
    let sites = std::mem::take(&mut file.fleet.sites);
    let mut imported = Imported { file, password_files: BTreeMap::new() };
    for mut site in sites {
        imported.move_passwords(&mut site, options.password_folder.as_deref().unwrap_or_default());
        imported.file.fleet.sites.push(site);
    }
    if options.password_folder.is_none() && !imported.password_files.is_empty() {
        let message = format!(
            "column {} has passwords, which don't go into the TOML file: give --passwords FOLDER for them",
            super::row::letters(passwords_at)
        );
        findings.mistake(header_line, message);
    }
    findings.conclude(imported)
}

/// Fails only if the rows can't be looked at. Their mistakes are in `findings`.
pub(crate) fn read(
    bytes: &[u8],
    encoding: Option<&str>,
    choices: &ColumnChoices,
    findings: &mut Findings,
) -> Result<Sheet, Mistakes> {
    model::check_size(bytes)?;
    let text = text::decode(bytes, encoding)?;
    let (grid, Header { row: header, titles }) = Grid::of_cameras(&text)?;
    // A list that was made for printing repeats its header.
    let below = || grid.rows().filter(|row| row.line > header.line && row.cells != header.cells);
    let rows = || below().filter(|row| !row.is_of_totals());
    let columns = headers::read(&header, rows().take(CAMERAS_MAX), choices, findings);
    findings.check()?;
    for title in titles.iter().filter(|title| title.cells.iter().any(|cell| cell.contains("rtsp://"))) {
        findings.mistake(title.line, format!("this camera is above the header on line {}", header.line));
    }
    let cameras = rows().take(CAMERAS_MAX + 1).count();
    if cameras == 0 {
        findings.mistake(header.line, "there is no camera below the header");
    }
    FleetSize { sites: 0, cameras }.check()?;
    let mut collector = Collector { header: &header, columns: &columns, findings, found: Found::default() };
    let mut totals = Vec::new();
    for row in below() {
        match row.is_of_totals() {
            true => totals.push(row.line),
            false => collector.add(&row),
        }
        FleetSize { sites: collector.found.sites.len(), cameras }.check()?;
    }
    let found = collector.found;
    note_lines(findings, &found.continued, "the site is empty, so that of the row above is taken");
    note_lines(findings, &totals, "this is a row of totals, so it is skipped");
    note_lines(findings, &found.logins_in_urls, "the login is moved out of the URL");

    let mut file = FleetFile { passwords: found.sources, ..FleetFile::default() };
    file.fleet.sites = found.sites.into_iter().map(|draft| draft.finish(findings)).collect();
    effects::check(&header, &columns, &file, findings);
    for (outcome, ids) in networks::propose(&mut file.fleet.sites) {
        let shown = ids[..ids.len().min(NAMED_MAX)].join(", ");
        let more = (ids.len() > NAMED_MAX).then(|| format!(" and {} more", ids.len() - NAMED_MAX));
        findings.note_of_file(outcome.note(&(shown + &more.unwrap_or_default())));
    }
    let position = |wanted: Column| columns.iter().position(|column| column.as_ref() == Some(&wanted));
    let passwords_at = position(Column::Password).or(position(Column::OfCamera("url"))).unwrap_or_default();
    Ok(Sheet { file, header_line: header.line, passwords_at })
}

/// One note for all these lines.
fn note_lines(findings: &mut Findings, lines: &[usize], note: &str) {
    match lines {
        [] => {}
        [only] => findings.note(*only, note),
        [first, others @ ..] => findings.note(*first, format!("{note}, and so on {} more", others.len())),
    }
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
