use serde_json::{Value, json};

use super::*;

const BEGIN: i64 = 1_700_000_000;
const INCOMPLETE: &str = "NOT complete: there may be more gaps in what couldn't be checked";

fn gap(site: &str, camera: &str, (from, to): (i64, i64), cause: Option<&str>, detail: &str) -> Value {
    let at = |seconds: i64| (BEGIN + seconds) * 1_000_000;
    json!({
        "site": site, "camera": camera, "stream": "main", "from_us": at(from), "to_us": at(to), "cause": cause,
        "detail": detail, "ongoing": to == 3600, "recorded_instead": null, "from": "", "to": "",
    })
}

fn describe(gaps: &[Value], unknown: &[Value], more: Value) -> String {
    let mut answer = json!({
        "from_us": BEGIN * 1_000_000, "to_us": (BEGIN + 3600) * 1_000_000, "cameras": 12, "gaps": gaps, "gaps_more": 0,
        "unknown": unknown, "unknown_more": 0, "not_scheduled": [], "not_kept_here": {}, "missing_s": 0.0, "unexplained": 0,
        "unexplained_s": 0.0, "shorter": 0, "shorter_s": 0.0, "expired_s": 0.0, "from": "", "to": "",
    });
    for (key, value) in more.as_object().unwrap() {
        answer[key] = value.clone();
    }
    super::describe(&serde_json::from_value::<Gaps>(answer).unwrap().grouped(), &Clock::system(), false)
}

/// Without headings and times of day, which depend on the zone.
fn lines(text: &str) -> Vec<String> {
    let squeeze = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    text.lines().map(squeeze).filter(|line| !line.is_empty()).skip(1).collect()
}

#[test]
fn one_outage_is_one_line_and_ongoing_gaps_come_first() {
    let down = |camera, from, to| gap("shop-1", camera, (from, to), Some("host_down"), "not running");
    let gaps = [
        down("a", 100, 160),
        down("b", 103, 161),
        down("c", 108, 163),
        down("d", 101, 160),
        down("a", 400, 410),
        gap("shop-2", "a", (101, 160), Some("host_down"), "not running"),
        gap("shop-2", "e", (3500, 3600), Some("camera_down"), "no answer"),
    ];
    let names = json!({ "shop-2": { "site": "Köln Süd", "cameras": { "e": "Tür" } } });
    let away = [gap("shop-3", "a", (0, 3600), None, "the site is not connected")];
    let text = describe(&gaps, &away, json!({ "missing_s": 480.0, "names": names }));
    let lines = lines(&text);
    let expected = [
        ("shop-3 a earlier now", "1 h not known yet the site is not connected"),
        ("Köln Süd (shop-2) Tür (e)", "now 1 min 40 s camera down no answer"),
        ("shop-1 4 cameras", "1 min recorder down not running"),
        ("Köln Süd (shop-2) a", "59 s recorder down not running"),
        ("shop-1 a", "10 s recorder down not running"),
    ];
    assert_eq!(lines.len(), expected.len() + 3, "{text}");
    for (line, (begins, ends)) in lines[1..].iter().zip(expected) {
        assert!(line.starts_with(begins) && line.ends_with(ends), "`{begins} … {ends}`: {text}");
    }
    assert_eq!(lines[expected.len() + 1..], ["8 min missing; every gap has a known cause", INCOMPLETE]);
}

#[test]
fn omitted_gaps_are_reported() {
    let never = json!([{ "site": "shop-1", "camera": "old", "stream": "main", "detail": "not configured" }]);
    let elsewhere = json!({ "shop-9": "its footage is stored on node hub-2" });
    let text = describe(&[], &[], json!({ "not_scheduled": never, "not_kept_here": elsewhere }));
    let expected = [
        "not configured to be recorded: shop-1/old: not configured",
        "NOT checked: shop-9: its footage is stored on node hub-2",
        "no known gaps",
        INCOMPLETE,
    ];
    assert_eq!(lines(&text), expected);
    let counts = json!({
        "gaps_more": 7, "shorter": 3, "shorter_s": 0.9, "missing_s": 0.9, "unexplained": 1, "unexplained_s": 0.3
    });
    let text = describe(&[], &[], counts);
    let expected = [
        "7 more gaps not listed, none of them longer: use --site or a shorter --since",
        "3 shorter gaps not listed, 0.9 s in total (--min 0 lists them)",
        "0.9 s missing",
        "NOT ok: unknown cause of 1 gap, 0.3 s in total",
    ];
    assert_eq!(lines(&text), expected);
}

#[test]
fn what_was_filled_is_no_gap_but_is_said() {
    let text = describe(&[], &[], json!({ "from_card_s": 60.0, "from_partner_s": 42.0 }));
    let expected = [
        "1 min filled from the camera's card, not counted as missing",
        "42 s filled from the partner, not counted as missing",
        "no gaps",
    ];
    assert_eq!(lines(&text), expected);
}
