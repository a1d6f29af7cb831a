//! What a plan stores of hours of recording, and what it says about them.

use super::*;
use crate::plan::{at_sites, unrecorded};

fn shop(all: &str, till: &str) -> Value {
    let site = json!({ "footage": { "hours": all }, "cameras": { "till": { "hours": till } } });
    json!({ "fleet": { "sites": [{ "id": "a", "settings": { "site": site } }] } })
}

fn notes(hub: &Hub, asked: &Value) -> Vec<String> {
    let configured = NodeRetention { age_max: None, age_min: Duration::ZERO, bytes_max: None };
    let known = Knowledge { state: &hub.state, links: &BTreeMap::new(), configured, now: UnixMicros(1) };
    at_sites::notes(&hub.plan(asked).unwrap(), &known, DAY).lines()
}

#[test]
fn hours_are_stored_as_earlier_nodes_and_sites_read_them() {
    let mut hub = Hub::default();
    hub.join("a");
    hub.apply(&shop("Mon-Fri 8-18, Sat 9-14", "24/7"));
    let (_, stored) = hub.state.fleet().site_settings(&id("a")).unwrap();
    assert_eq!(stored.footage.hours.as_deref(), Some("Mon-Fri 08:00-18:00; Sat 09:00-14:00"));
    assert_eq!(stored.cameras["till"].hours.as_deref(), Some("always"));
}

#[test]
fn a_plan_counts_changed_hours() {
    let mut hub = Hub::default();
    let short = shop("except Mon-Sat 9am-5am", "Sun");
    assert_eq!(
        notes(&hub, &short),
        [
            "each of these records 24 of 168 hours a week: a/till",
            "each of these records 48 of 168 hours a week: a"
        ]
    );
    hub.apply(&short);
    let mended = notes(&hub, &shop("except Mon-Sat 9:00-17:00", "Sun"));
    assert_eq!(mended, ["each of these records 120 of 168 hours a week: a"]);

    let settings = json!({ "site": { "footage": { "hours": "22-6" } } });
    let profile = json!({ "name": "nights", "labels": { "open": "late" }, "settings": settings });
    let unused = notes(&hub, &json!({ "fleet": { "profiles": [profile] } }));
    assert_eq!(unused, ["each of these records 56 of 168 hours a week: profile nights"]);
}

#[test]
fn hours_with_two_meanings_are_refused_unless_they_are_stored_already() {
    let hub = Hub::default();
    let refusal = hub.plan(&shop("except 9:00-5:00", "Mon-Fri 18-8, Sat, Sun")).err().unwrap();
    assert!(refusal.contains(": hours has `9:00-5:00`, which may mean 09:00-17:00 or"), "{refusal}");
    assert!(refusal.contains("cameras.till.hours doesn't name Mon 00:00-08:00"), "{refusal}");

    let settings = json!({ "footage": { "hours": "except 9:00-5:00" } });
    let profile = json!({ "name": "all", "settings": { "site": settings } });
    assert!(hub.plan(&json!({ "fleet": { "profiles": [profile] } })).is_err());

    let stored: catalog::settings::SiteSettings = serde_json::from_value(settings).unwrap();
    let mut errors = crate::plan::findings::Errors::default();
    crate::plan::settings::check_hours(&stored, Some(&stored), "site a", &mut errors);
    assert!(errors.is_empty());
}

/// Applies a description of site `a`, and returns whether its hours wait.
fn waits(hub: &mut Hub, settings: Value, cameras: &[(&str, &str)], prune: bool) -> bool {
    let camera = |(id, host): &(&str, &str)| json!({ "id": id, "url": format!("rtsp://{host}/1") });
    let site = json!({ "id": "a", "settings": { "site": settings }, "cameras": Vec::from_iter(cameras.iter().map(camera)) });
    let mut planned = hub.plan(&json!({ "fleet": { "sites": [site] }, "prune": prune })).unwrap();
    unrecorded::mark(&hub.state, &mut planned, wire::clock::wall());
    let is_announced = planned.sites().any(|change| unrecorded::takes_hours(&hub.state, change));
    hub.commit(planned);
    hub.deliver("a", &Ok(()));
    assert_eq!(hub.state.do_hours_wait(&id("a")), is_announced);
    is_announced
}

fn joined_hub() -> Hub {
    let mut hub = Hub::default();
    hub.wait_three_days();
    hub.join("a");
    hub
}

#[test]
fn hours_of_a_shop_without_cameras_and_of_a_new_camera_dont_wait() {
    let till = ("till", "10.0.0.1");
    let mut hub = joined_hub();
    assert!(!waits(
        &mut hub,
        json!({ "footage": { "hours": "Mon-Fri", "keep_days_max": 30 } }),
        &[till],
        false
    ));
    assert!(hub.state.kept_at_site(&id("a")).is_some(), "the retention still waits");
    let of_yard = json!({ "cameras": { "yard": { "hours": "Mon" } } });
    assert!(!waits(&mut hub, of_yard, &[till, ("yard", "10.0.0.2")], false));
    assert!(waits(&mut hub, json!({ "footage": { "hours": "Mon" } }), &[till], false));
}

#[test]
fn a_camera_that_was_removed_comes_back_with_a_wait() {
    for (again, is_removed_first) in [("till", true), ("yard", true), ("yard", false)] {
        let mut hub = joined_hub();
        assert!(!waits(&mut hub, json!({}), &[("till", "10.0.0.1")], false));
        if is_removed_first {
            assert!(!waits(&mut hub, json!({}), &[], true));
        }
        let narrow = json!({ "cameras": { again: { "hours": "Mon" } } });
        assert!(waits(&mut hub, narrow, &[(again, "10.0.0.1")], true), "{again}");
    }
}
