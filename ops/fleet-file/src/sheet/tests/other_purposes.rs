//! Columns that a sheet has for other purposes than Holdfast's.

use super::*;
use crate::keys::{CAMERA, FOOTAGE, LOGIN, SETTINGS};
use crate::partner::PARTNER;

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

/// A further column would give a meaning to what existing sheets have for another purpose, or refuse it as a misspelling.
#[test]
fn no_key_has_become_a_column_since_release_0_5_0() {
    let released = "keep_days_max keep_gb_max replicate replicate_sub motion motion_masks event_before_s event_after_s \
        event_kinds events_posted onvif_events motion_sensitivity metadata card sub_rate_mbit quirks hours time_zone \
        hub_keep_days_max hub_keep_gb_max rate_mbit_max tier priority encrypt name url sub_url onvif rate_mbit audio priority \
        single_session transport username password_file password_env partner partner_cameras partner_stream \
        partner_keep_days_max partner_keep_gb_max";
    let columns = [FOOTAGE, SETTINGS, CAMERA, LOGIN, PARTNER].concat();
    assert_eq!(columns.join(" "), released, "a new key belongs in ONLY_IN_TOML");
}
