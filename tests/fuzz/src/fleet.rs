//! Fuzz targets for a fleet's TOML and CSV files, and for the journals of tills.

use fleet_file::sheet::{self, ImportOptions};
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
    let journal = sheet::read_journal(input, &Default::default());
    journal
        .iter()
        .flat_map(|read| &read.value)
        .for_each(|entry| assert_eq!(entry.event.details.check(), Ok(())));
    journal.is_ok()
}

fn survives_writing(file: &FleetFile) {
    let text = toml_file::write(file);
    assert_eq!(toml_file::read(text.as_bytes()).map(|read| read.value).as_ref(), Ok(file), "{text}");
}
