//! The text output of `holdfast why`.

use serde::Deserialize;
use serde_json::{Value, json};

use super::*;

const NOW: UnixMicros = UnixMicros(1_700_000_000_000_000);

fn epoch() -> Value {
    json!({ "generation": { "count": 1 }, "n": 2 })
}

fn described(life: Value, tier: &str, cameras: Value) -> String {
    let response = json!({
        "site": "shop-1", "quorum": "a single node", "recording": { "cameras": cameras },
        "known": {
            "life": life, "epoch": epoch(), "revision": 3, "placement": null,
            "spec": { "tier": tier, "home": "shop-1", "priority": 0, "failback": "Manual", "uplink": 1, "prefer": [] },
            "cameras": {}, "pinned": false, "revoked": false, "drilled": {}, "drills": "all", "certificate": 0,
            "neighbours": [], "no_footage_from": [],
        },
        "verdict": { "since_us": NOW, "telling": { "line": "Well", "facts": { "holder": "hub-1" } } },
        "evidence": [], "frozen": false, "witnesses": [], "beside": {}, "protection": {}, "standby_cameras": {},
        "gateways": [], "needs_gateway": false, "decided": [],
    });
    describe(&SiteExplanation::deserialize(response).unwrap(), &Clock::utc(NOW))
}

fn camera(id: &str, recorded_now: Value, by: Value, detail: Value) -> Value {
    json!({
        "id": id, "recorded_now": recorded_now, "by": by, "host": by.as_str().map(|_| "hub-1"),
        "since_us": NOW - std::time::Duration::from_secs(90),
        "last_recorded_us": NOW - std::time::Duration::from_secs(90), "cause": null, "detail": detail,
    })
}

#[test]
fn an_idle_standby_with_authority_is_not_shown_as_recording() {
    let life = json!({ "Standby": { "epoch": epoch(), "host": "hub-1", "mode": "Recording" } });
    let down = "the site's recorder is down; the site's configuration wants no standby";
    let cameras = json!([camera("till-1", json!(false), Value::Null, json!(down))]);
    let text = described(life.clone(), "None", cameras);
    let expected = "\
shop-1: NOT RECORDED since 22:11:50 UTC (1 min 30 s): the site's recorder is down; the site's configuration wants no standby
in charge: hub-1
decided by: a single node
next standby: none: configured without a standby (standby.tier)
heartbeats: received from hub-1 (for 0 s)
";
    assert_eq!(text, expected, "\n{text}");
    let cameras = json!([camera("till-1", json!(true), json!("standby"), Value::Null)]);
    let text = described(life, "Warm", cameras);
    let first = "shop-1: its camera is recorded by standby hub-1 since 22:11:50 UTC (1 min 30 s)\n";
    assert!(text.starts_with(first), "{text}");
}

#[test]
fn cameras_that_differ_are_listed_separately() {
    let cameras = json!([
        camera("door", json!(false), Value::Null, json!("the camera does not answer")),
        camera("till-1", json!(true), json!("site"), Value::Null),
    ]);
    let text = described(json!("Home"), "Warm", cameras);
    let expected = "shop-1: 1 of 2 cameras are recorded\n  \
                    door: NOT RECORDED since 22:11:50 UTC (1 min 30 s): the camera does not answer\n  \
                    till-1: recorded by the site\nin charge: the site\n";
    assert!(text.starts_with(expected), "{text}");
}

#[test]
fn states_of_a_later_release_do_not_hide_the_rest() {
    for life in [json!("Later"), json!({ "Later": { "host": "hub-1" } })] {
        let text = described(life, "Later", json!([]));
        assert!(text.contains("heartbeats: received from hub-1"), "{text}");
    }
}
