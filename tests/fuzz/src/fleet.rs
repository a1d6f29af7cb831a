//! Fuzz targets for a fleet's TOML and CSV files, and for the journals of tills.

use fleet_file::sheet::{self, ColumnChoice, ImportOptions, JournalOptions};
use fleet_file::{FleetFile, toml_file};

pub(crate) fn toml(input: &[u8]) -> bool {
    toml_file::read(input).inspect(|read| survives_writing(&read.value)).is_ok()
}

pub(crate) fn csv(input: &[u8]) -> bool {
    let options = ImportOptions { password_folder: Some("passwords".to_owned()), ..ImportOptions::default() };
    let uploaded = fleet_file::read_upload(input, &Default::default());
    assert_eq!(uploaded.fleet.is_some(), uploaded.mistakes.is_empty());
    sheet::import(input, &options).inspect(|read| survives_writing(&read.value.file)).is_ok()
}

pub(crate) fn till_journal(input: &[u8]) -> bool {
    let read = |columns: Vec<ColumnChoice>| {
        let journal = sheet::read_journal(input, &JournalOptions { columns, ..JournalOptions::default() });
        for entry in journal.iter().flat_map(|read| &read.value.entries) {
            assert_eq!(entry.event.details.check(), Ok(()));
        }
        journal.is_ok()
    };
    // The first line is also read as a choice, and the last cell of that line as the header of a column of zones.
    let text = String::from_utf8_lossy(input);
    let first_line = text.lines().next().unwrap_or_default();
    let zones = format!("{}=zone", first_line.rsplit([',', ';']).next().unwrap_or_default());
    read(Vec::new()) | read([first_line, &zones].iter().filter_map(|typed| typed.parse().ok()).collect())
}

fn survives_writing(file: &FleetFile) {
    let text = toml_file::write(file);
    assert_eq!(toml_file::read(text.as_bytes()).map(|read| read.value).as_ref(), Ok(file), "{text}");
}
