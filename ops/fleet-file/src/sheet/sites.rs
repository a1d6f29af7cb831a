//! Collects the cameras of rows into sites.

use std::collections::BTreeMap;

use api::cameras::CameraPassword;
use api::fleet::{FleetCamera, FleetSettings, FleetSite};
use catalog::settings::FootageSettings;
use input::secret;
use wire::text::excerpt;

use super::columns::{Column, is_distinct};
use super::ids::slug;
use super::login::{self, UrlLogin};
use super::row::{Row, check_unspoilt, content, folded, letters};
use crate::keys::{self, Login};
use crate::mistakes::Findings;
use crate::model::{CameraPath, PasswordSource};
use crate::networks;
use crate::partner::PartnerKeys;
use crate::value::Value;

/// Of one site. The hub takes fewer, but those that are too many can be removed from the TOML file.
const LABELS_MAX: usize = 64;

pub(super) struct Collector<'a> {
    pub(super) header: &'a Row,
    pub(super) columns: &'a [Option<Column>],
    pub(super) findings: &'a mut Findings,
    pub(super) found: Found,
}

#[derive(Default)]
pub(super) struct Found {
    /// In the order of their first rows. Cameras have the passwords of their cells.
    pub(super) sites: Vec<SiteDraft>,
    pub(super) sources: BTreeMap<CameraPath, PasswordSource>,
    /// The lines whose site is that of the row above.
    pub(super) continued: Vec<usize>,
    /// The lines that have a login in a URL.
    pub(super) logins_in_urls: Vec<usize>,
    index_of_id: BTreeMap<String, usize>,
    above: Above,
}

#[derive(Clone, Copy, Default)]
enum Above {
    #[default]
    Nothing,
    Unreadable,
    Site(usize),
}

#[derive(Default)]
pub(super) struct SiteDraft {
    site: FleetSite,
    /// As it was first written.
    name: String,
    line: usize,
    camera_lines: BTreeMap<String, usize>,
    /// Where each setting and label was first stated.
    stated: BTreeMap<Column, usize>,
    partner: PartnerKeys,
}

#[derive(Default)]
struct CameraDraft {
    camera: FleetCamera,
    login: Login,
    in_url: Option<UrlLogin>,
    footage: FootageSettings,
}

impl Collector<'_> {
    pub(super) fn add(&mut self, row: &Row) {
        if row.has_open_quote {
            return self
                .findings
                .mistake(row.line, "a quote isn't closed, so that a cell holds the next rows");
        }
        let has_header = |at: usize| self.header.cells.get(at).is_some_and(|name| !content(name).is_empty());
        if let Some(at) =
            (0..row.cells.len()).find(|at| !has_header(*at) && !content(&row.cells[*at]).is_empty())
        {
            let message = format!(
                "column {} has text but no header; a cell with a comma or semicolon must be in quotes",
                letters(at)
            );
            return self.findings.mistake(row.line, message);
        }
        // The other cells of a row without a site are checked all the same.
        let index = self.site_of(row);
        let mut site = index.map(|index| std::mem::take(&mut self.found.sites[index])).unwrap_or_default();
        let mut draft = CameraDraft::default();
        for (at, (column, cell)) in self.columns.iter().zip(&row.cells).enumerate() {
            let Some(column) = column.as_ref().filter(|_| !content(cell).is_empty()) else { continue };
            // In a file with a space after each separator, that one is no part of a password.
            let cell =
                cell.strip_prefix(' ').filter(|_| self.header.cells[at].starts_with(' ')).unwrap_or(cell);
            let outcome = check_unspoilt(content(cell)).and_then(|()| match column {
                Column::Labels
                | Column::Label(_)
                | Column::Networks
                | Column::OfSite(_)
                | Column::OfPartner(_) => site.set(column, content(cell), row.line).map(|()| Vec::new()),
                _ => draft.set(column, cell),
            });
            let name = || excerpt(content(&self.header.cells[at]));
            match outcome {
                Ok(doubts) => doubts
                    .iter()
                    .for_each(|doubt| self.findings.note(row.line, format!("{}: {doubt}", name()))),
                Err(why) if column.is_everyday_word() && !is_distinct(&self.header.cells[at]) => {
                    let advice = "if the column means something else, give --ignore";
                    self.findings.mistake(row.line, format!("{0} {why}; {advice} '{0}'", name()));
                }
                Err(why) => self.findings.mistake(row.line, format!("{} {why}", name())),
            }
        }
        self.add_camera(row, draft, &mut site);
        if let Some(index) = index {
            self.found.sites[index] = site;
        }
    }

    fn cell<'r>(&self, row: &'r Row, column: &Column) -> Option<&'r str> {
        let at = self.columns.iter().position(|known| known.as_ref() == Some(column))?;
        row.cells.get(at).map(|cell| content(cell)).filter(|text| !text.is_empty())
    }

    fn site_of(&mut self, row: &Row) -> Option<usize> {
        match (self.cell(row, &Column::Site), self.found.above) {
            (Some(name), _) => {
                let found = self.found.site_named(name, row.line);
                let found = found.map_err(|why| self.findings.mistake(row.line, format!("the site {why}")));
                self.found.above = found.map_or(Above::Unreadable, Above::Site);
            }
            (None, Above::Nothing) => self.findings.mistake(row.line, "the site is missing"),
            (None, _) => self.found.continued.push(row.line),
        }
        if let Above::Site(index) = self.found.above { Some(index) } else { None }
    }

    fn add_camera(&mut self, row: &Row, mut draft: CameraDraft, site: &mut SiteDraft) {
        let is_in_url = draft.in_url.is_some();
        self.found.logins_in_urls.extend(is_in_url.then_some(row.line));
        let is_one_login = draft.take_login_of_url();
        let CameraDraft { mut camera, login, footage, .. } = draft;
        let has = |column: Column| self.cell(row, &column).is_some();
        let has_password = has(Column::Password) || camera.password.is_some();
        let has_source = has(Column::OfLogin("password_file")) || has(Column::OfLogin("password_env"));
        let name = self.cell(row, &Column::Camera).or_else(|| self.cell(row, &Column::OfCamera("name")));
        let lacks = [
            (name.is_none(), "the camera is missing"),
            (!has(Column::OfCamera("url")), "the url is missing"),
            (!is_one_login, "the login in the URL differs from that in the other columns: give only one"),
            (has_password && has_source, "there are two passwords: give only one"),
            (
                (has_password || has_source) && !has(Column::OfLogin("username")) && !is_in_url,
                "there is a password but no username",
            ),
        ];
        for (_, message) in lacks.into_iter().filter(|(is_so, _)| *is_so) {
            self.findings.mistake(row.line, message);
        }
        let Some(name) = name else { return };
        camera.id = match slug(name) {
            Ok(id) => id,
            Err(why) => return self.findings.mistake(row.line, format!("the camera {why}")),
        };
        if let Some(first) = site.camera_lines.get(&camera.id) {
            let message =
                format!("the camera gets the id `{}`, as that on line {first}: rename one", camera.id);
            return self.findings.mistake(row.line, message);
        }
        site.camera_lines.insert(camera.id.clone(), row.line);
        if site.camera_lines.len() == catalog::CAMERAS_MAX + 1 {
            let message = format!("the site has more than {} cameras, the limit", catalog::CAMERAS_MAX);
            self.findings.mistake(row.line, message);
        }
        if camera.name.is_none() && name != camera.id {
            let text = Value::Cell(name).text();
            camera.name =
                text.map_err(|why| self.findings.mistake(row.line, format!("the camera {why}"))).ok();
        }
        if login.username.is_some() && login.password.is_none() && camera.password.is_none() {
            self.findings.note(
                row.line,
                "a username but no password: that works only for a camera that has one already",
            );
        }
        camera.username = login.username;
        let path = CameraPath::new(&site.site.id, &camera.id);
        self.found.sources.extend(login.password.map(|source| (path, source)));
        if footage != FootageSettings::default() {
            site.site.settings.site.cameras.insert(camera.id.clone(), footage);
        }
        site.site.cameras.push(camera);
    }
}

impl Found {
    fn site_named(&mut self, name: &str, line: usize) -> Result<usize, String> {
        let id = slug(name)?;
        let index = *self.index_of_id.entry(id.clone()).or_insert(self.sites.len());
        match self.sites.get(index) {
            Some(known) if folded(&known.name) != folded(name) => Err(format!(
                "`{}` gets the id `{id}`, as `{}` on line {}: spell them alike, or rename one",
                excerpt(name),
                excerpt(&known.name),
                known.line
            )),
            Some(_) => Ok(index),
            None => {
                let site = FleetSite { id, ..FleetSite::default() };
                self.sites.push(SiteDraft { site, name: name.to_owned(), line, ..SiteDraft::default() });
                Ok(index)
            }
        }
    }
}

impl SiteDraft {
    pub(super) fn finish(mut self, findings: &mut Findings) -> FleetSite {
        if self.name != self.site.id && !self.site.labels.contains_key(FleetSite::NAME) {
            match Value::Cell(&self.name).text() {
                Ok(name) => self.site.labels.extend([(FleetSite::NAME.to_owned(), name)]),
                Err(why) => findings.note(self.line, format!("the site gets no name, since that {why}")),
            }
        }
        let partner = self.partner.finish(&self.site.id).map_err(|why| findings.mistake(self.line, why));
        FleetSite { partner: partner.unwrap_or_default(), ..self.site }
    }

    /// The rows of a site must agree, as far as their cells aren't empty.
    fn set(&mut self, column: &Column, text: &str, line: usize) -> Result<(), String> {
        let is_same = match column {
            Column::Label(name)
                if self.site.labels.len() >= LABELS_MAX && !self.site.labels.contains_key(name) =>
            {
                return Err(format!("gives the site more than {LABELS_MAX} labels"));
            }
            Column::Label(label) if label == FleetSite::NAME => {
                // A long name may be wrapped in its cell.
                let name = Value::Cell(&text.split_whitespace().collect::<Vec<_>>().join(" ")).text()?;
                folded(self.site.labels.entry(label.clone()).or_insert_with(|| name.clone())) == folded(&name)
            }
            Column::Label(name) => {
                let value = Value::Cell(text).text()?;
                *self.site.labels.entry(name.clone()).or_insert_with(|| value.clone()) == value
            }
            Column::Networks => {
                let ranges = networks::read(Value::Cell(text))?;
                *self.site.camera_networks.get_or_insert_with(|| ranges.clone()) == ranges
            }
            Column::OfSite(key) if self.stated.contains_key(column) => {
                let mut again = without_cameras(&mut self.site.settings);
                keys::set_setting(&mut again, key, Value::Cell(text))?;
                again == without_cameras(&mut self.site.settings)
            }
            Column::OfSite(key) => {
                keys::set_setting(&mut self.site.settings, key, Value::Cell(text)).map(|()| true)?
            }
            Column::OfPartner(key) => {
                let before = self.partner.clone();
                self.partner.set(key, Value::Cell(text), slug)?;
                let is_same = !self.stated.contains_key(column) || self.partner == before;
                if !is_same {
                    self.partner = before;
                }
                is_same
            }
            _ => return self.set_labels(text, line),
        };
        let first = *self.stated.entry(column.clone()).or_insert(line);
        if is_same { Ok(()) } else { Err(format!("differs from line {first}, but is for the whole site")) }
    }

    fn set_labels(&mut self, text: &str, line: usize) -> Result<(), String> {
        for pair in text.split([',', ';', '\n']).filter(|pair| !pair.trim().is_empty()) {
            let (name, value) = pair.split_once('=').ok_or("must be written as region=north; size=small")?;
            let name = name.trim().to_lowercase();
            keys::check_label_name(&name).map_err(|why| format!("has a wrong name: {why}"))?;
            self.set(&Column::Label(name), value.trim(), line)?;
        }
        Ok(())
    }
}

/// A copy whose cost doesn't grow with the site.
fn without_cameras(settings: &mut FleetSettings) -> FleetSettings {
    let cameras = std::mem::take(&mut settings.site.cameras);
    let copy = settings.clone();
    settings.site.cameras = cameras;
    copy
}

impl CameraDraft {
    /// Returns doubts about the cell.
    fn set(&mut self, column: &Column, cell: &str) -> Result<Vec<String>, String> {
        let value = Value::Cell(content(cell));
        match column {
            Column::OfCamera(key) if ["url", "sub_url", "onvif"].contains(key) => {
                return self.set_url(key, value);
            }
            Column::OfCamera(key) => return keys::set_camera(&mut self.camera, key, value),
            Column::OfLogin(key) => self.login.set(key, value)?,
            Column::OfFootage(key) => keys::set_footage(&mut self.footage, key, value)?,
            Column::Password => {
                // Blanks may be part of a password.
                let password = if cell.starts_with("=\"") { value } else { Value::Cell(cell) }.text()?;
                let doubts = secret::doubts(&password);
                self.camera.password = Some(CameraPassword(password));
                return Ok(doubts);
            }
            _ => {}
        }
        Ok(Vec::new())
    }

    fn set_url(&mut self, key: &str, value: Value<'_>) -> Result<Vec<String>, String> {
        let Some(split) = login::split(value)? else { return keys::set_camera(&mut self.camera, key, value) };
        if self.in_url.as_ref().is_some_and(|other| *other != split.login) {
            return Err("has another login than the camera's other URL, but a camera has only one".into());
        }
        let mut doubts = keys::set_camera(&mut self.camera, key, Value::Cell(&split.url))?;
        let decoded = "its login has codes such as %40, which are read as the characters that they stand for";
        doubts.extend(split.is_decoded.then(|| decoded.to_owned()));
        self.in_url = Some(split.login);
        Ok(doubts)
    }

    /// Returns whether it agrees with the other columns.
    fn take_login_of_url(&mut self) -> bool {
        let Some(UrlLogin { username, password }) = self.in_url.take() else { return true };
        let is_same_user = *self.login.username.get_or_insert_with(|| username.clone()) == username;
        let is_same_password = password
            .map(CameraPassword)
            .is_none_or(|password| *self.camera.password.get_or_insert_with(|| password.clone()) == password);
        is_same_user && is_same_password
    }
}
