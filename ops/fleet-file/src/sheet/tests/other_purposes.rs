//! Columns that a sheet has for other purposes than Holdfast's.

use super::*;

fn sheet(header: &str, cell: &str) -> String {
    format!("Site;Camera;URL;{header}\nshop-7;door;rtsp://10.7.1.5/door;{cell}\n")
}

#[test]
fn a_column_that_changes_what_is_recorded_is_named_first_with_the_option_that_leaves_it_out() {
    for (header, cell, effect) in [
        ("Hours", "Mon-Sat 08:00-20:00", "records only 72 of 168 hours"),
        ("Site Hours", "Mon-Fri 8-18, Sat 9-14", "records only 55 of 168 hours"),
        ("Encrypt", "yes", "encrypt their footage"),
    ] {
        let text = sheet(&format!("Colour;{header}"), &format!("red;{cell}"));
        let warning = &read(&text).unwrap().notes[0];
        assert!(warning.contains(effect) && warning.ends_with(&format!("--ignore '{header}'")), "{warning}");
        let columns = ColumnChoices { ignored: vec![header.to_owned()], ..ColumnChoices::default() };
        let ignored = import(text.as_bytes(), &ImportOptions { columns, ..options() }).unwrap();
        assert_eq!(ignored.value.file.fleet.sites[0].settings, Default::default());
    }
    assert!(refusal(sheet("Hours", "by appointment")).ends_with("give --ignore 'Hours'"));
}

#[test]
fn a_column_without_an_effect_is_neither_refused_nor_warned_of() {
    for (header, cell) in [("Hours", "24/7"), ("Encrypt", "no"), ("Encrypted", "no"), ("Hour", "8")] {
        let notes = read(sheet(header, cell)).unwrap().notes;
        assert!(!notes.concat().contains("--ignore"), "{notes:?}");
    }
}

#[test]
fn a_sheet_sets_the_rate_of_a_sites_line() {
    let fleet = read(sheet("Uplink Mbit", "10")).unwrap().value.file.fleet;
    assert_eq!(fleet.sites[0].settings.uplink_mbit.map(f64::from), Some(10.0));
}
