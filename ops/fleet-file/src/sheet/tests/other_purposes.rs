//! Columns that a sheet has for other purposes than Holdfast's.

use super::*;

fn sheet(header: &str, cell: &str) -> String {
    format!("Site;Camera;URL;{header}\nshop-7;door;rtsp://10.7.1.5/door;{cell}\n")
}

#[test]
fn a_column_that_changes_what_is_recorded_is_refused_until_it_is_left_out_or_has_a_header_of_its_own() {
    for (header, cell, effect, distinct) in [
        ("Hours", "Mon-Sat 08:00-20:00", "records only 72 of 168 hours", "Recording Hours"),
        ("Site Hours", "Mon-Fri 8-18, Sat 9-14", "records only 55 of 168 hours", "Site Recording Hours"),
        ("Encrypt", "yes", "encrypt their footage", "Encrypt Footage"),
    ] {
        let text = sheet(&format!("Colour;{header}"), &format!("red;{cell}"));
        let refused = refusal(text.clone());
        assert!(refused.contains(effect) && refused.contains(&format!("--ignore '{header}'")), "{refused}");
        assert!(refused.ends_with(&format!("call it `{distinct}`")), "{refused}");
        let meant = read(sheet(distinct, cell)).unwrap().value.file.fleet;
        assert_ne!(meant.sites[0].settings, Default::default());
        let columns = ColumnChoices { ignored: vec![header.to_owned()], ..ColumnChoices::default() };
        let ignored = import(text.as_bytes(), &ImportOptions { columns, ..options() }).unwrap();
        assert_eq!(ignored.value.file.fleet.sites[0].settings, Default::default());
    }
    assert!(refusal(sheet("Hours", "by appointment")).ends_with("give --ignore 'Hours'"));
    assert!(refusal(sheet("Recording Hours", "except 9:00-5:00")).contains("09:00-17:00 or 9:00am-5:00am"));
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
