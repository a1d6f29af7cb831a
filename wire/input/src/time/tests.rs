use super::*;

/// A Sunday on which summer time has ended.
fn now() -> ZonedDateTime {
    "2026-10-25T14:30+01:00[Europe/Berlin]".parse().unwrap()
}

fn start(text: &str) -> Moment {
    read(text, Role::Start, &now()).unwrap()
}

fn refusal(text: &str, role: Role<'_>) -> String {
    read(text, role, &now()).expect_err(text).to_string()
}

#[test]
fn every_spelling_of_a_time_is_that_time() {
    for (expected, texts) in [
        ("2026-10-25T13:30:00Z", &["now", "Now"][..]),
        (
            "2026-10-25T12:00:00Z",
            &["-1h30m", "-90 min", "–1.5h", "90 minutes ago", "now-90m", "-PT90M", "-01:30:00"],
        ),
        ("2026-10-24T12:30:00Z", &["-1d"]), // by the calendar: 25 hours
        (
            "2026-10-25T13:05:00Z",
            &["14:05", "today 14:05", "14:05:00", "2:05 PM", "13:05Z", "13:05 UTC", "１４：０５"],
        ),
        ("2026-10-25T13:05:00.25Z", &["14:05:00.250", "14:05:00,250"]),
        (
            "2026-10-24T07:05:00Z",
            &["yesterday 9:05", "Yesterday at 9:05 a.m.", "09:05 yesterday", "yesterday 16:05+09:00"],
        ),
        (
            "2026-10-23T22:00:00Z",
            &["yesterday", "2026-10-24", "24.10.2026", "yesterday 12am", "2026-10-23 24:00"],
        ),
        ("2026-10-24T10:00:00Z", &["yesterday 12pm", "2026-10-24T12", "2026-10-24 12"]),
        ("2025-03-04T13:05:00Z", &["2025-3-4 14:05", "2025-3-4T14:05", "4.3.2025 14:05", "2025/03/04 14:05"]),
        (
            "2025-11-26T13:05:00Z",
            &[
                " 2025-11-26  14:05\r",
                "2025-11-26T14:05",
                "20251126T140500",
                "20251126T130500Z",
                "2025-11-26T22:05+09:00",
                "2025-11-26 08:05:00-05:00",
                "2025-11-26 08:05:00 -0500",
                "2025-11-26 08:05 UTC-05:00",
                "2025-11-26 8:05 -05:00 AM",
                "2025-11-26 13:05 UTC",
                "2025-11-26 15:05 GMT+2",
                "2025-11-26 14:05:00.000 CET",
                "2025-11-26 22:05 Asia/Tokyo",
                "2025-11-26T22:05[Asia/Tokyo]",
                "26.11.2025, 14:05",
                "26/11/2025 14:05",
                "11/26/2025, 2:05\u{202f}PM",
                "Nov 26, 2025 2:05pm",
                "26 November 2025 14:05",
                "Wed, 26 Nov 2025 14:05:00 +0100",
                "Wed Nov 26 14:05:00 CET 2025",
                "@1764162300",
            ],
        ),
        ("2025-10-26T00:30:00Z", &["2025-10-26 02:30 CEST"]),
        ("2025-10-26T01:30:00Z", &["2025-10-26 02:30 CET", "2025-10-26T02:30:00+01"]),
    ] {
        for text in texts {
            let Moment { at, notes, .. } = start(text);
            assert_eq!((at.to_string().as_str(), notes), (expected, Vec::new()), "{text}");
        }
    }
}

#[test]
fn what_has_no_single_meaning_is_refused_with_its_cause() {
    for (text, cause) in [
        ("03/04/2025 14:05", "2025-03-04 or 2025-04-03"),
        ("26.11.25 14:05", "four digits"),
        ("2025-02-30", "there is no 2025-02-30"),
        ("2025-11-26 14:05-14:30", "no zone has the offset"),
        ("yesterday 9:05-9:45", "no zone has the offset"),
        ("14:05 14:30", "one time"),
        ("2025-11-26 14:05 IST", "Europe/Berlin"),
        ("2025-07-01 14:05 CET", "Europe/Berlin"),
        ("14:05 Europe/Munich", "Europe/Berlin"),
        ("Mon 2025-11-26 14:05", "is a Wednesday"),
        ("-6M", "could be either"),
        ("2h", "needs a minus"),
    ] {
        assert!(refusal(text, Role::Start).contains(cause), "{}", refusal(text, Role::Start));
    }
    for text in [
        "",
        "soon",
        "2026",
        "14",
        "25:00",
        "24:01",
        "14.05",
        "13pm",
        "-2",
        "-",
        "+1h",
        "yesterday noon",
        "monday",
    ] {
        assert!(refusal(text, Role::Start).contains(FORMS), "{text}");
    }
}

#[test]
fn a_time_with_two_meanings_is_refused_with_both_spellings() {
    let yesterday = start("yesterday");
    let november = start("2025-11-01");
    for (text, role, spellings) in [
        ("2025-10-26 02:30", Role::Start, "2025-10-26T02:30:00+02:00 or 2025-10-26T02:30:00+01:00"),
        ("02:30", Role::Past, "2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00"),
        ("2025-03-30 02:30", Role::Start, "2025-03-30T02:30:00+01:00 or 2025-03-30T02:30:00+02:00"),
        ("2025-11-26 08:00-09:00", Role::Start, "\"2025-11-26 08:00 UTC-09:00\" for an offset"),
        ("2025-11-26T00:00:00-14:30", Role::Start, "no zone has the offset"),
        ("2025-11-30", Role::End(Some(&november)), "\"2025-11-30 24:00\" to include that day"),
        ("2027-06-01", Role::Expiry, "\"2027-06-01 00:00\" to end before it"),
        ("14:00", Role::End(Some(&yesterday)), "2026-10-24 or today"),
        ("+6m", Role::Expiry, "+6min for minutes, or +6mo for months"),
    ] {
        assert!(refusal(text, role).contains(spellings), "{}", refusal(text, role));
    }
}

#[test]
fn a_change_of_the_clocks_on_another_day_or_at_a_days_beginning_is_no_doubt() {
    assert_eq!(read("02:30", Role::Expiry, &now()).unwrap().at.to_string(), "2026-10-26T01:30:00Z");
    assert_eq!(start("2026-09-06 America/Santiago").at.to_string(), "2026-09-06T04:00:00Z");
}

#[test]
fn an_end_follows_its_start() {
    for (from, to, expected, notes) in [
        ("yesterday 14:05", "14:30", "2026-10-24T12:30:00Z", 1),
        ("yesterday 22:00", "06:00", "2026-10-25T05:00:00Z", 0),
        ("2025-11-26 22:00", "2am", "2025-11-27T01:00:00Z", 1),
        ("2025-11-26 22:00", "24:00", "2025-11-26T23:00:00Z", 1),
        ("22:00", "02:00", "2026-10-26T01:00:00Z", 1),
        ("14:20", "14:05", "2026-10-25T13:05:00Z", 0),
        ("-3d", "14:00", "2026-10-25T13:00:00Z", 0),
        ("today", "14:00", "2026-10-25T13:00:00Z", 0),
        ("14:05", "+10m", "2026-10-25T13:15:00Z", 0),
        ("yesterday 14:05", "-10m", "2026-10-25T13:20:00Z", 0),
        ("2025-11-01", "2025-12-01", "2025-11-30T23:00:00Z", 0),
    ] {
        let end = read(to, Role::End(Some(&start(from))), &now()).unwrap();
        assert_eq!((end.at.to_string().as_str(), end.notes.len()), (expected, notes), "{from} to {to}");
    }
    assert!(refusal("10m", Role::End(Some(&start("14:05")))).contains("+10m"));
}

#[test]
fn a_time_of_day_is_today_unless_that_is_impossible() {
    for (role, text, expected, notes) in [
        (Role::Past, "22:00", "2026-10-24T20:00:00Z", 1),
        (Role::Past, "08:00", "2026-10-25T07:00:00Z", 0),
        (Role::Start, "22:00", "2026-10-25T21:00:00Z", 0),
        (Role::Expiry, "22:00", "2026-10-25T21:00:00Z", 0),
        (Role::Expiry, "08:00", "2026-10-26T07:00:00Z", 1),
    ] {
        let moment = read(text, role, &now()).unwrap();
        assert_eq!(
            (moment.at.to_string().as_str(), moment.notes.len()),
            (expected, notes),
            "{role:?} {text}"
        );
    }
}

#[test]
fn an_expiry_counts_from_now() {
    let expiry = |text| read(text, Role::Expiry, &now()).unwrap();
    for text in ["+90d", "90d", "+90 days", "in 90 days"] {
        assert_eq!(expiry(text).at.to_string(), "2027-01-23T13:30:00Z", "{text}");
    }
    assert_eq!(expiry("+6mo").at.to_string(), "2027-04-25T12:30:00Z");
    assert_eq!(expiry("+6min").at.to_string(), "2026-10-25T13:36:00Z");
}

#[test]
fn only_a_time_without_a_zone_is_local() {
    assert_eq!(start("yesterday 14:05").local, "2026-10-24T14:05".parse().ok());
    assert!(
        ["-2h", "14:05Z", "14:05 CET", "14:05 Asia/Tokyo"].iter().all(|text| start(text).local.is_none())
    );
}

#[test]
fn the_api_takes_only_what_is_the_same_everywhere() {
    for text in [
        "1700000000",
        "1700000000.0",
        "1700000000000",
        "1700000000000000",
        "2023-11-14T22:13:20Z",
        "2023-11-14 22:13:20Z",
        "2023-11-14T23:13:20 01:00",
        "2023-11-14T23:13:20 0100",
        "2023-11-14 23:13:20 Europe/Berlin",
    ] {
        assert_eq!(read_absolute(text).map(Timestamp::as_second), Ok(1_700_000_000), "{text}");
    }
    for text in [
        "",
        "yesterday",
        "NaN",
        "1e300",
        "2023-11-14",
        "2023-11-14 22:13",
        "22:13Z",
        "-2h",
        "2023-11-14 14:05-14:30",
        "2025-10-26 02:30 Europe/Berlin",
    ] {
        assert!(read_absolute(text).is_err(), "{text}");
    }
}

#[test]
fn a_schedule_has_whole_minutes() {
    for (text, expected) in
        [("08:00", "08:00"), ("8:00", "08:00"), ("22:30:00", "22:30"), ("10 PM", "22:00"), ("24:00", "00:00")]
    {
        assert_eq!(read_time_of_day(text).ok(), expected.parse().ok(), "{text}");
    }
    for text in ["", "12", "12:3", "12:60", "25:00", "-1:00", "12:30:15", "12:30+01:00", "12:30Z"] {
        assert!(read_time_of_day(text).is_err(), "{text}");
    }
}
