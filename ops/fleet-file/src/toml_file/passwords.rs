//! Fetches the passwords that a file points to.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use api::cameras::CameraPassword;
use api::fleet::FleetDescription;
use input::{Noted, pasted, secret};

use super::read::Reader;
use crate::mistakes::Mistakes;
use crate::model::{self, CameraPath, PasswordSource};
use crate::value::Value;

/// The fleet of the file at `path`, with its passwords. Each source is read once, and only if a camera uses it.
pub fn load(path: &Path, env: impl Fn(&str) -> Option<String>) -> Result<Noted<FleetDescription>, Mistakes> {
    let Reader { walker, mut file, password_lines } = Reader::run(&model::read_bytes(path)?)?;
    let (mut findings, folder) = (walker.findings, path.parent().unwrap_or(Path::new("")));
    let mut passwords = BTreeMap::new();
    for source in file.passwords.values().collect::<BTreeSet<_>>() {
        let (key, found) = match source {
            PasswordSource::File(name) => {
                let path = folder.join(name);
                let read = secret::read_password(&path).map_err(|error| error.to_string());
                (format!("password_file {}", path.display()), read)
            }
            PasswordSource::Env(name) => {
                let read = env(name).map(|text| pasted::line(&text).to_owned());
                (format!("password_env {name}"), read.ok_or_else(|| "is not set".to_owned()))
            }
        };
        let line = password_lines.get(source).copied().unwrap_or(1);
        match found.and_then(|text| Value::Cell(&text).text()) {
            Ok(password) => {
                for doubt in secret::doubts(&password) {
                    findings.note(line, format!("{key}: {doubt}"));
                }
                passwords.insert(source, CameraPassword(password));
            }
            Err(why) => findings.mistake(line, format!("{key} {why}")),
        }
    }
    for site in &mut file.fleet.sites {
        for camera in &mut site.cameras {
            let source = file.passwords.get(&CameraPath::new(&site.id, &camera.id));
            camera.password = source.and_then(|source| passwords.get(source)).cloned();
        }
    }
    findings.conclude(file.fleet)
}
