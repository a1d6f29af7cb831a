//! What a plan stores of hours of recording, and what it says about them.

use super::*;
use crate::plan::at_sites;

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
fn a_plan_counts_changed_hours_and_points_out_a_day_that_ends_the_next_morning() {
    let mut hub = Hub::default();
    let slip = shop("except Mon-Sat 9:00-5:00", "Sun");
    let said = notes(&hub, &slip);
    assert_eq!(
        said[..2],
        [
            "each of these records 24 of 168 hours a week: a/till",
            "each of these records 48 of 168 hours a week: a"
        ]
    );
    assert!(said[2].contains("`9:00-5:00`, which lasts until the next morning") && said.len() == 3);
    hub.apply(&slip);
    let mended = notes(&hub, &shop("except Mon-Sat 9:00-17:00", "Sun"));
    assert_eq!(mended, ["each of these records 120 of 168 hours a week: a"]);

    let settings = json!({ "site": { "footage": { "hours": "22-6" } } });
    let profile = json!({ "name": "nights", "labels": { "open": "late" }, "settings": settings });
    let unused = notes(&hub, &json!({ "fleet": { "profiles": [profile] } }));
    assert_eq!(unused, ["each of these records 56 of 168 hours a week: profile nights"]);
}
