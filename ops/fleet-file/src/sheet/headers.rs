//! Gives each column of a sheet its meaning, which may depend on the other columns.

use std::collections::BTreeMap;

use wire::text::excerpt;

use super::columns::{Column, ColumnChoices, NEEDED, misspelt, resembled, spare_meaning, squeezed};
use super::name_column::{NameCells, is_of_sites};
use super::row::Row;
use crate::keys;
use crate::mistakes::Findings;

const CAMERA_NAME: Column = Column::OfCamera("name");

struct Heading {
    /// In lower case, without spaces and signs.
    name: String,
    shown: String,
    /// `None` if it isn't read.
    column: Option<Column>,
    spare: Option<Column>,
    is_ignored: bool,
}

struct Headings(Vec<Heading>);

/// One for each cell of the header; `None` if it isn't read. `rows` are those of the cameras.
pub(super) fn read(
    header: &Row,
    rows: impl Iterator<Item = Row>,
    choices: &ColumnChoices,
    findings: &mut Findings,
) -> Vec<Option<Column>> {
    let mut headings = Headings(header.cells.iter().map(|cell| Heading::of(cell, choices)).collect());
    // Beside a column for the site, this is where in it the camera hangs.
    let is_location = |one: &Heading| one.name.starts_with("location");
    if headings.0.iter().any(|one| one.is_about_site() && !is_location(one)) {
        headings.0.iter_mut().filter(|one| is_location(one)).for_each(|one| one.spare = None);
    }
    if let Some(note) = headings.keep_ids_from_site_name() {
        findings.note(header.line, note);
    }
    for column in [Column::Site, Column::site_name(), CAMERA_NAME, Column::OfCamera("url")] {
        headings.fill(&column);
    }
    if let Some(note) = headings.settle_name(rows) {
        findings.note(header.line, note);
    }
    if headings.find(&CAMERA_NAME).is_none() {
        headings.fill(&Column::Camera);
    }
    headings.take_name_for_site();
    for chosen in choices.labels.iter().chain(&choices.ignored) {
        if !headings.0.iter().any(|heading| heading.name == squeezed(chosen)) {
            findings.mistake(header.line, format!("there is no column `{}`", excerpt(chosen)));
        }
    }
    headings.check(header.line, findings);
    headings.0.into_iter().map(|heading| heading.column).collect()
}

impl Heading {
    fn of(header: &str, choices: &ColumnChoices) -> Self {
        let name = squeezed(header);
        let is_among = |chosen: &[String]| chosen.iter().any(|one| squeezed(one) == name);
        let is_ignored = name.is_empty() || is_among(&choices.ignored);
        let column = match Column::named(header) {
            _ if is_ignored => None,
            Some(label @ Column::Label(_)) => Some(label),
            _ if is_among(&choices.labels) => Some(Column::label(header)),
            column => column,
        };
        let spare = spare_meaning(header).filter(|_| column.is_none() && !is_ignored);
        Self { name, shown: excerpt(header.trim()), column, spare, is_ignored }
    }

    fn is_about_site(&self) -> bool {
        self.column == Some(Column::Site)
            || self.spare.as_ref().is_some_and(|spare| [Column::Site, Column::site_name()].contains(spare))
    }
}

impl Headings {
    fn find(&self, column: &Column) -> Option<usize> {
        self.0.iter().position(|heading| heading.column.as_ref() == Some(column))
    }

    fn find_spare(&self, column: &Column) -> Option<usize> {
        self.0.iter().position(|heading| heading.spare.as_ref() == Some(column))
    }

    fn fill(&mut self, column: &Column) {
        if let (None, Some(at)) = (self.find(column), self.find_spare(column)) {
            self.0[at].column = Some(column.clone());
        }
    }

    /// Makes the ids of `Site Name` and not of `Site No`. Sites have joined under such ids, and others would make new sites of them.
    fn keep_ids_from_site_name(&mut self) -> Option<String> {
        let name = self.0.iter().position(|heading| heading.name == "sitename" && heading.spare.is_some())?;
        let number = self.find_spare(&Column::Site).filter(|_| self.find(&Column::Site).is_none())?;
        (self.0[name].column, self.0[name].spare) = (Some(Column::Site), None);
        let (name, number) = (&self.0[name].shown, &self.0[number].shown);
        Some(format!(
            "the sites' ids are made of `{name}`; to take them from `{number}`, call that column `Site ID`"
        ))
    }

    /// Without a column for its id, a site gets one from its name.
    fn take_name_for_site(&mut self) {
        let settled = self.find(&Column::site_name()).filter(|at| self.0[*at].name == "name");
        if let (None, Some(at)) =
            (self.find(&Column::Site), self.find_spare(&Column::site_name()).or(settled))
        {
            self.0[at].column = Some(Column::Site);
        }
    }

    /// Decides whose names a column `Name` has. Returns a note if that isn't obvious.
    fn settle_name(&mut self, rows: impl Iterator<Item = Row>) -> Option<String> {
        let is_for_cameras = |heading: &Heading| heading.column == Some(CAMERA_NAME);
        let name = self.0.iter().position(|heading| is_for_cameras(heading) && heading.name == "name")?;
        if self.find(&Column::site_name()).is_some() {
            return None;
        }
        if self.0.iter().filter(|heading| is_for_cameras(heading)).count() > 1 {
            self.0[name].column = Some(Column::site_name());
            return None;
        }
        let camera = self.find(&Column::Camera).or_else(|| self.find_spare(&Column::Camera))?;
        let (whose, other) = if is_of_sites(rows, NameCells { site: self.find(&Column::Site), camera, name })
        {
            self.0[name].column = Some(Column::site_name());
            ("sites", "camera name")
        } else if name < camera {
            ("cameras", "site name")
        } else {
            return None;
        };
        let shown = &self.0[name].shown;
        Some(format!(
            "the column `{shown}` is read as the names of the {whose}; if it isn't, call it `{other}`"
        ))
    }

    fn check(&self, line: usize, findings: &mut Findings) {
        let (mut seen, mut unknown) = (BTreeMap::new(), Vec::new());
        for Heading { name, shown, column, spare, .. } in self.0.iter().filter(|heading| !heading.is_ignored)
        {
            let Some(column) = column else {
                match misspelt(name).filter(|_| spare.is_none()) {
                    Some(meant) => findings.mistake(
                        line,
                        format!(
                            "the column `{shown}` is unknown; did you mean `{meant}`? If not, give --ignore"
                        ),
                    ),
                    None => unknown.push(match resembled(name) {
                        Some(key) => format!("`{shown}` (only `{key}` would be)"),
                        None => format!("`{shown}`"),
                    }),
                }
                continue;
            };
            if let Column::Label(label) = column
                && let Err(why) = keys::check_label_name(label)
            {
                findings.mistake(line, format!("the column `{shown}` can't be a label: {why}"));
            }
            if let Some(first) = seen.insert(column, shown) {
                let message =
                    format!("the columns `{first}` and `{shown}` mean the same: give --ignore for one");
                findings.mistake(line, message);
            }
        }
        let has = |column: &Column| self.find(column).is_some();
        let are_there =
            [has(&Column::Site), has(&Column::Camera) || has(&CAMERA_NAME), has(&Column::OfCamera("url"))];
        for ((name, headers), _) in NEEDED.iter().zip(are_there).filter(|(_, is_there)| !is_there) {
            let headers = headers.join(", ");
            findings.mistake(line, format!("the header lacks the column `{name}`: call it one of {headers}"));
        }
        if !unknown.is_empty() {
            let unknown = unknown.join(", ");
            findings.note(line, format!("these columns aren't read: {unknown}; --label makes one a label"));
        }
    }
}
