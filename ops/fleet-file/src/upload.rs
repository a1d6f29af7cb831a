//! A file that was sent to the hub: a spreadsheet, or `fleet.toml`.

use api::fleet::{FleetImport, ImportFleet, ImportRemark};

use crate::mistakes::{Findings, Mistake, Mistakes};
use crate::sheet::{self, ColumnChoices};
use crate::toml_file;

/// Of notes, and of mistakes.
const REMARKS_MAX: usize = 1_000;

/// Opens no file and reads no variable that `bytes` name, since those would be the hub's.
pub fn read_upload(bytes: &[u8], asked: &ImportFleet) -> FleetImport {
    let headers = |list: &Option<String>| -> Vec<String> {
        let headers = list.iter().flat_map(|list| list.split(',')).map(str::trim);
        headers.filter(|header| !header.is_empty()).map(str::to_owned).collect()
    };
    let columns = ColumnChoices { labels: headers(&asked.label), ignored: headers(&asked.ignore) };
    let encoding = asked.encoding.as_deref().filter(|name| !name.is_empty());
    let mut findings = Findings::default();
    let read = match is_toml(bytes) {
        true => toml_file::read_into(bytes, &mut findings),
        false => sheet::read(bytes, encoding, &columns, &mut findings)
            .and_then(|sheet| findings.check().map(|()| sheet.file)),
    };
    if read.as_ref().is_ok_and(|file| !file.passwords.is_empty()) {
        let note = "password_file and password_env aren't read here: cameras keep the passwords that they have. For \
                    new cameras, use `holdfast apply`, or a spreadsheet with a column `password`";
        findings.notes.insert(0, Mistake { line: None, message: note.to_owned() });
    }
    let (fleet, mistakes) = match read {
        Ok(file) => (Some(file.fleet), Mistakes::default()),
        Err(mistakes) => (None, mistakes),
    };
    let beyond = |all: &[Mistake]| all.len().saturating_sub(REMARKS_MAX);
    let left_out = mistakes.left_out + beyond(&mistakes.found) + beyond(&findings.notes);
    FleetImport { fleet, notes: remarks(findings.notes), mistakes: remarks(mistakes.found), left_out }
}

/// No row of a spreadsheet begins like a section.
fn is_toml(bytes: &[u8]) -> bool {
    input::file::decode_lossy(bytes).lines().any(|line| line.trim_start().starts_with("[["))
}

fn remarks(all: Vec<Mistake>) -> Vec<ImportRemark> {
    all.into_iter()
        .take(REMARKS_MAX)
        .map(|Mistake { line, message }| ImportRemark { line, message })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> FleetImport {
        let asked = ImportFleet { label: Some("Wave, ".to_owned()), ..ImportFleet::default() };
        read_upload(text.as_bytes(), &asked)
    }

    #[test]
    fn a_spreadsheet_gives_a_fleet_with_its_passwords_or_its_mistakes_by_line() {
        let header = "Shop;Wave;Camera;URL;Colour\n";
        let good = read(&format!("{header}Köln;1;Tür;rtsp://admin:hunter2@10.7.1.5/\n"));
        let site = &good.fleet.as_ref().unwrap().sites[0];
        assert_eq!((&*site.labels["name"], &*site.labels["wave"]), ("Köln", "1"));
        assert_eq!(site.cameras[0].password.as_ref().unwrap().0, "hunter2");
        assert!(!format!("{:?}", good.notes).contains("hunter2") && good.mistakes.is_empty());

        let bad = read(&format!("{header}{}", "a;1;;rtsp://10.7.1.5/\n".repeat(REMARKS_MAX + 5)));
        assert_eq!((&bad.fleet, bad.mistakes.len(), bad.left_out), (&None, REMARKS_MAX, 5));
        assert_eq!(
            bad.mistakes[0],
            ImportRemark { line: Some(2), message: "the camera is missing".to_owned() }
        );
        assert!(bad.notes[0].line == Some(1) && bad.notes[0].message.contains("`Colour`"), "{:?}", bad.notes);
    }

    #[test]
    fn a_spreadsheet_in_another_encoding_is_a_mistake_until_that_is_named() {
        let bytes = b"Shop;Camera;URL\r\nPlze\xf2;Door;rtsp://10.7.1.5/\r\n";
        let refused = read_upload(bytes, &ImportFleet::default());
        assert_eq!((refused.fleet, refused.mistakes[0].line), (None, Some(2)));
        let asked = ImportFleet { encoding: Some("windows-1250".to_owned()), ..ImportFleet::default() };
        assert_eq!(read_upload(bytes, &asked).fleet.unwrap().sites[0].labels["name"], "Plzeň");
    }

    #[test]
    fn a_toml_file_in_another_encoding_is_not_taken_for_a_spreadsheet() {
        let refused = read_upload(b"[[site]]\nname = \"K\xf6ln\"\n", &ImportFleet::default());
        assert_eq!(refused.mistakes[0].message, "it is not UTF-8 text (line 2); save it as UTF-8");
    }

    #[test]
    fn a_toml_file_is_read_without_what_it_points_to() {
        let read = read(&include_str!("../samples/fleet.toml").replace("CAMERA_PASSWORD", "PATH"));
        let cameras = &read.fleet.as_ref().unwrap().sites[0].cameras;
        assert!(cameras[0].username.is_some() && cameras.iter().all(|camera| camera.password.is_none()));
        assert!(read.notes[0].message.starts_with("password_file and password_env aren't read"));
    }
}
