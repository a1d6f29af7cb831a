//! Reads the text of `fleet.toml`.

use std::collections::BTreeMap;

use api::fleet::{FleetCamera, FleetProfile, FleetSettings, FleetSite};
use catalog::settings::{FootageSettings, PartnerSettings, StreamSettings};
use catalog::settings_check::check_streams;
use input::Noted;
use toml::Spanned;
use toml::de::DeTable;

use super::parts;
use super::table::{Entry, Table, Walker};
use crate::keys::{self, CAMERA, FOOTAGE, LOGIN, Login, SETTINGS, STREAM};
use crate::mistakes::{Findings, Lines, Mistakes};
use crate::model::{self, CameraPath, FleetFile, FleetSize, PasswordSource};
use crate::networks;
use crate::partner::{PARTNER, PartnerKeys};

/// `window` and `limit` are the spellings of `site.toml`.
const LISTS: &[&str] = &["labels", "windows", "window", "limits", "limit", "camera"];

/// Of a larger file only the first mistake of syntax is named, since the parser may keep one for every byte.
const RECOVERED_BYTES_MAX: usize = 512 << 10;

/// Doesn't look for the passwords.
pub fn read(bytes: &[u8]) -> Result<Noted<FleetFile>, Mistakes> {
    let mut findings = Findings::default();
    let file = read_into(bytes, &mut findings)?;
    findings.conclude(file)
}

/// Like [`read`], with the notes by line.
pub(crate) fn read_into(bytes: &[u8], findings: &mut Findings) -> Result<FleetFile, Mistakes> {
    let reader = Reader::run(bytes)?;
    *findings = reader.walker.findings;
    findings.check().map(|()| reader.file)
}

pub(super) struct Reader {
    pub(super) walker: Walker,
    pub(super) file: FleetFile,
    /// Where each is first named.
    pub(super) password_lines: BTreeMap<PasswordSource, usize>,
}

/// The line on which each name was first seen.
type Seen = BTreeMap<String, usize>;

impl Reader {
    /// Fails only if the keys can't be looked at.
    pub(super) fn run(bytes: &[u8]) -> Result<Self, Mistakes> {
        model::check_size(bytes)?;
        let text = input::file::decode(bytes).map_err(|error| Mistakes::of_file(format!("it {error}")))?;
        parts::check(&text)?;
        let (root, errors) = match text.len() <= RECOVERED_BYTES_MAX {
            true => DeTable::parse_recoverable(&text),
            false => match DeTable::parse(&text) {
                Ok(root) => (root, Vec::new()),
                Err(error) => (Spanned::new(0..0, DeTable::new()), vec![error]),
            },
        };
        let mut walker = Walker { lines: Lines::of(&text), findings: Findings::default() };
        // The parser's own display would quote the line, which may have a password.
        let mut syntax = BTreeMap::new();
        for error in &errors {
            let line = walker.lines.at(error.span().map_or(0, |span| span.start));
            syntax.entry(line).or_insert(error.message());
        }
        for (line, message) in syntax {
            walker.findings.mistake(line, format!("this isn't TOML: {message}"));
        }
        walker.findings.check()?;
        let root = Table { line: 1, members: root.get_ref() };
        size(root).check()?;
        let mut reader = Self { walker, file: FleetFile::default(), password_lines: BTreeMap::new() };
        reader.root(root);
        Ok(reader)
    }

    fn root(&mut self, table: Table<'_>) {
        let entries = self.walker.entries(table, "the top of the file", &[&["profile", "site"], LOGIN]);
        let login = self.login(&entries, &Login::default());
        for entry in entries {
            let mut seen = Seen::new();
            if entry.key == "profile" {
                for table in self.walker.tables(entry, "[[profile]]") {
                    let profile = self.profile(table, &mut seen);
                    self.file.fleet.profiles.push(profile);
                }
            } else if entry.key == "site" {
                for table in self.walker.tables(entry, "[[site]]") {
                    let site = self.site(table, &login, &mut seen);
                    self.file.fleet.sites.push(site);
                }
            }
        }
    }

    fn profile(&mut self, table: Table<'_>, seen: &mut Seen) -> FleetProfile {
        self.walker.require(table, "[[profile]]", &["name"]);
        let mut profile = FleetProfile::default();
        for entry in self.walker.entries(table, "[[profile]]", &[&["name"], SETTINGS, FOOTAGE, LISTS]) {
            match entry.key {
                "name" => profile.name = self.unique(entry, entry.value().text(), seen),
                "labels" => profile.labels = self.walker.labels(entry),
                "camera" => {
                    let (place, mut seen) = ("[[profile.camera]]", Seen::new());
                    for table in self.walker.tables(entry, place) {
                        self.walker.require(table, place, &["id"]);
                        let entries = self.walker.entries(table, place, &[&["id", "stream"], FOOTAGE]);
                        let id = self.id(&entries, &mut seen);
                        self.footage(&entries, &id, "[[profile.camera.stream]]", &mut profile.settings);
                    }
                }
                _ => self.setting(entry, &mut profile.settings),
            }
        }
        profile
    }

    fn site(&mut self, table: Table<'_>, login: &Login, seen: &mut Seen) -> FleetSite {
        self.walker.require(table, "[[site]]", &["id"]);
        let known =
            [&["id", "name", "camera_networks", "ignore_profiles"], SETTINGS, FOOTAGE, LISTS, LOGIN, PARTNER];
        let entries = self.walker.entries(table, "[[site]]", &known);
        let mut site = FleetSite { id: self.id(&entries, seen), ..FleetSite::default() };
        let login = self.login(&entries, login);
        site.partner = self.partner(&entries, &site.id);
        for &entry in &entries {
            match entry.key {
                key if ["id", "name"].contains(&key) || LOGIN.contains(&key) || PARTNER.contains(&key) => {}
                "labels" => site.labels = self.walker.labels(entry),
                "camera_networks" => {
                    site.camera_networks = self.walker.take(entry, networks::read(entry.value()))
                }
                "ignore_profiles" => {
                    site.ignore_profiles = self.walker.take(entry, entry.value().flag()).unwrap_or_default();
                }
                "camera" => {
                    let mut seen = Seen::new();
                    for table in self.walker.tables(entry, "[[site.camera]]") {
                        self.camera(table, &login, &mut site, &mut seen);
                    }
                }
                _ => self.setting(entry, &mut site.settings),
            }
        }
        if let Some(&entry) = entries.iter().find(|entry| entry.key == "name") {
            let named = entry.value().text().and_then(|name| {
                let label = site.labels.entry(FleetSite::NAME.to_owned()).or_insert_with(|| name.clone());
                if *label == name {
                    Ok(())
                } else {
                    Err("differs from the label `name`: keep one".to_owned())
                }
            });
            self.walker.take(entry, named);
        }
        if site.cameras.len() > catalog::CAMERAS_MAX {
            let message = format!("the site has more than {} cameras, the limit", catalog::CAMERAS_MAX);
            self.walker.findings.mistake(table.line, message);
        }
        site
    }

    fn partner(&mut self, entries: &[Entry<'_>], site: &str) -> Option<PartnerSettings> {
        let (mut keys, entries) =
            (PartnerKeys::default(), entries.iter().filter(|one| PARTNER.contains(&one.key)));
        for entry in entries.clone() {
            self.walker.take(*entry, keys.set(entry.key, entry.value(), checked_id));
        }
        let line = entries.map(|entry| entry.line).min()?;
        keys.finish(site).map_err(|why| self.walker.findings.mistake(line, why)).ok()?
    }

    fn camera(&mut self, table: Table<'_>, login: &Login, site: &mut FleetSite, seen: &mut Seen) {
        const PLACE: &str = "[[site.camera]]";
        self.walker.require(table, PLACE, &["id"]);
        let entries = self.walker.entries(table, PLACE, &[&["id", "stream"], CAMERA, LOGIN, FOOTAGE]);
        let mut camera = FleetCamera { id: self.id(&entries, seen), ..FleetCamera::default() };
        self.footage(&entries, &camera.id, "[[site.camera.stream]]", &mut site.settings);
        let has_any = |keys: &[&str]| entries.iter().any(|entry| keys.contains(&entry.key));
        // These settings are for a camera that is defined elsewhere.
        if (has_any(FOOTAGE) || table.has("stream")) && !has_any(CAMERA) && !has_any(LOGIN) {
            return;
        }
        self.walker.require(table, PLACE, &["url"]);
        for entry in entries.iter().filter(|entry| CAMERA.contains(&entry.key)) {
            let doubts = self.walker.take(*entry, keys::set_camera(&mut camera, entry.key, entry.value()));
            for doubt in doubts.unwrap_or_default() {
                self.walker.findings.note(entry.line, format!("{} {doubt}", entry.key));
            }
        }
        match self.login(&entries, login) {
            Login { username: Some(username), password } if !username.is_empty() => {
                camera.username = Some(username);
                self.file.passwords.extend(password.map(|source| (CameraPath::new(&site.id, &camera.id), source)));
            }
            Login { username: None, password: Some(_) } => self.walker.findings.mistake(
                table.line,
                "the camera has a password but no username; for a camera without a login, write username = \"\"",
            ),
            _ => {}
        }
        site.cameras.push(camera);
    }

    fn footage(&mut self, entries: &[Entry<'_>], camera: &str, streams: &str, settings: &mut FleetSettings) {
        if let Some(&entry) = entries.iter().find(|entry| entry.key == "stream") {
            settings.site.cameras.entry(camera.to_owned()).or_default().streams =
                Some(self.streams(entry, streams));
        }
        for entry in entries.iter().filter(|entry| FOOTAGE.contains(&entry.key)) {
            let footage: &mut FootageSettings = settings.site.cameras.entry(camera.to_owned()).or_default();
            self.walker.take(*entry, keys::set_footage(footage, entry.key, entry.value()));
        }
    }

    fn streams(&mut self, list: Entry<'_>, place: &str) -> Vec<StreamSettings> {
        let (mut streams, mut is_whole) = (Vec::new(), true);
        for table in self.walker.tables(list, place) {
            self.walker.require(table, place, &["name"]);
            let mut stream = StreamSettings::default();
            for entry in self.walker.entries(table, place, &[STREAM]) {
                let doubts = self.walker.take(entry, keys::set_stream(&mut stream, entry.key, entry.value()));
                is_whole &= doubts.is_some();
                for doubt in doubts.unwrap_or_default() {
                    self.walker.findings.note(entry.line, format!("{} {doubt}", entry.key));
                }
            }
            is_whole &= table.has("name");
            streams.push(stream);
        }
        if is_whole {
            self.walker.take(list, check_streams(&streams));
        }
        streams
    }

    fn setting(&mut self, entry: Entry<'_>, settings: &mut FleetSettings) {
        let once = |is_second| if is_second { Err("is there in two spellings".to_owned()) } else { Ok(()) };
        let outcome = match entry.key {
            "windows" | "window" => once(settings.site.windows.replace(self.walker.windows(entry)).is_some()),
            "limits" | "limit" => once(settings.site.limits.replace(self.walker.limits(entry)).is_some()),
            key => keys::set_setting(settings, key, entry.value()),
        };
        self.walker.take(entry, outcome);
    }

    /// What `entries` don't state comes from `wider`.
    fn login(&mut self, entries: &[Entry<'_>], wider: &Login) -> Login {
        let mut own = Login::default();
        for entry in entries.iter().filter(|entry| LOGIN.contains(&entry.key)) {
            self.walker.take(*entry, own.set(entry.key, entry.value()));
            if let Some(source) = own.password.as_ref().filter(|_| entry.key != "username") {
                self.password_lines.entry(source.clone()).or_insert(entry.line);
            }
        }
        Login {
            username: own.username.or_else(|| wider.username.clone()),
            password: own.password.or_else(|| wider.password.clone()),
        }
    }

    fn id(&mut self, entries: &[Entry<'_>], seen: &mut Seen) -> String {
        let Some(entry) = entries.iter().find(|entry| entry.key == "id") else { return String::new() };
        let id = entry.value().text().and_then(|id| checked_id(&id));
        self.unique(*entry, id, seen)
    }

    fn unique(&mut self, entry: Entry<'_>, name: Result<String, String>, seen: &mut Seen) -> String {
        let Some(name) = self.walker.take(entry, name) else { return String::new() };
        if let Some(first) = seen.get(&name) {
            self.walker.findings.mistake(entry.line, format!("`{name}` is on line {first} already"));
        } else {
            seen.insert(name.clone(), entry.line);
        }
        name
    }
}

fn checked_id(id: &str) -> Result<String, String> {
    wire::id::check_slug(id).map(|()| id.to_owned()).map_err(|error| error.to_string())
}

fn size(root: Table<'_>) -> FleetSize {
    let sites = root.members.iter().find(|(key, _)| key.get_ref() == "site");
    let sites = sites.and_then(|(_, sites)| sites.get_ref().as_array());
    let cameras = (sites.into_iter().flat_map(|sites| sites.iter()))
        .filter_map(|site| Some(site.get_ref().get("camera")?.get_ref().as_array()?.len()));
    FleetSize { cameras: cameras.sum(), sites: sites.map_or(0, |sites| sites.len()) }
}
