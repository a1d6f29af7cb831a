use api::fleet::FleetSettings;
use catalog::settings::PartnerSettings;
use decide::control::ControlCommand;
use serde_json::{Value, json};
use wire::UnixMicros;

use super::{Hub, author, camera, id, keeping};
use crate::plan::partners::{self, SITES_PER_PARTNER_MAX};
use crate::plan::{described, old_sites};

fn joined(sites: &[&str]) -> Hub {
    let mut hub = Hub::default();
    sites.iter().for_each(|site| hub.join(site));
    hub
}

fn paired(partner: &Value) -> Value {
    json!({ "fleet": { "sites": [{ "id": "a", "partner": partner }] } })
}

fn partner(hub: &Hub) -> Option<String> {
    hub.state.partner_of(&id("a")).map(|partner| partner.site.to_string())
}

#[test]
fn a_partner_is_applied_exported_pruned_and_rolled_back() {
    let mut hub = joined(&["a", "b"]);
    let asked = paired(&json!({ "site": "b", "cameras": ["door"], "stream": "sub", "keep_days_max": 3 }));
    let plan = hub.apply(&asked);
    let keys: Vec<_> = plan.changes.iter().filter_map(|change| change.key.as_deref()).collect();
    assert_eq!(keys, ["partner", "partner_cameras", "partner_keep_days_max", "partner_stream"]);
    assert_eq!(hub.state.fleet().site_settings(&id("a")), None, "the site's own settings are untouched");

    let silent = json!({ "sites": [{ "id": "a", "settings": keeping(9.0) }] });
    hub.apply(&json!({ "fleet": silent }));
    hub.commit(described::plan_site(&hub.state, &id("a"), &FleetSettings::default(), &author()).unwrap());
    assert_eq!((partner(&hub).as_deref(), hub.days("a")), (Some("b"), None));
    hub.apply(&json!({ "fleet": silent, "prune": true }));
    assert_eq!(partner(&hub), None);
    hub.roll_back(None);
    assert_eq!(partner(&hub).as_deref(), Some("b"));
    hub.roll_back(Some(0));
    assert_eq!(partner(&hub), None);
}

#[test]
fn a_wrong_partner_is_refused_with_the_cause() {
    let mut hub = joined(&["a", "b", "gone"]);
    let (until, by, reason) = (UnixMicros(5), "ada".into(), "closed".to_owned());
    hub.command(&ControlCommand::RemoveSite { site: id("gone"), until, by, reason }).unwrap();
    for (asked, cause) in [
        (json!({ "site": "a" }), "can't be its own partner"),
        (json!({ "site": "nowhere" }), "has neither joined"),
        (json!({ "site": "gone" }), "out of service"),
        (json!({ "site": "b", "cameras": ["till"] }), "has no camera `till`"),
        (json!({ "site": "b", "cameras": [] }), "partner_cameras is empty"),
        (json!({ "site": "b", "cameras": ["door", "door"] }), "`door` twice"),
        (json!({ "site": "b", "cameras": ["No Slug"] }), "no camera's id"),
        (json!({ "site": "b", "keep_days_max": 0 }), "partner_keep_days_max is 0"),
        (json!({ "site": "b", "keep_gb_max": 0 }), "partner_keep_gb_max is 0"),
    ] {
        let settings: PartnerSettings = serde_json::from_value(asked.clone()).unwrap();
        let alone = partners::plan(&hub.state, &id("a"), Some(&settings), &author());
        for error in [hub.plan(&paired(&asked)), alone].map(|planned| planned.err().unwrap()) {
            assert!(error.starts_with("site a: ") && error.contains(cause), "{error}");
        }
    }
    let planned = hub.plan(&paired(&json!({ "site": "b" }))).unwrap();
    let error = old_sites::check(&hub.state, &planned, |site| *site == id("b")).unwrap_err();
    assert!(error.starts_with("site b: ") && error.contains("update it"), "{error}");
    assert_eq!(old_sites::check(&hub.state, &planned, |site| *site == id("gone")), Ok(()));
}

#[test]
fn one_description_can_add_a_partner_and_a_chosen_camera() {
    let mut hub = joined(&["a"]);
    let site =
        json!({ "id": "a", "cameras": [camera(5, "x")], "partner": { "site": "b", "cameras": ["till"] } });
    hub.apply(&json!({ "fleet": { "sites": [site, { "id": "b" }] } }));
    assert_eq!(partner(&hub), None, "it isn't in force yet");
    hub.join("b");
    assert_eq!(partner(&hub).as_deref(), Some("b"));
}

#[test]
fn a_machine_is_the_partner_of_a_limited_number_of_sites() {
    let mut hub = joined(&["b"]);
    let site = |number: usize| json!({ "id": format!("shop-{number}"), "partner": { "site": "b" } });
    hub.apply(&json!({ "fleet": { "sites": Vec::from_iter((0..SITES_PER_PARTNER_MAX).map(site)) } }));
    let one_more = json!({ "fleet": { "sites": [site(99)] } });
    let error = hub.plan(&one_more).err().unwrap();
    assert_eq!(error, "site b: it would be the partner of 9 sites, but at most 8 are allowed");
    hub.commit(partners::plan(&hub.state, &id("shop-0"), None, &author()).unwrap());
    hub.apply(&one_more);
}

#[test]
fn pairing_alone_resolves_no_profile() {
    let mut hub = joined(&["a", "b"]);
    let profiles = json!([{ "name": "all", "settings": keeping(5.0) }]);
    hub.apply(&json!({ "fleet": { "profiles": profiles } }));
    let wave = json!({ "profiles": [{ "name": "all", "settings": keeping(9.0) }], "sites": [{ "id": "a", "labels": { "wave": "1" } }] });
    hub.apply(&json!({ "fleet": wave, "only": { "wave": "1" } }));
    let settings = PartnerSettings::new(id("b"));
    hub.commit(partners::plan(&hub.state, &id("a"), Some(&settings), &author()).unwrap());
    hub.check_export();
    assert_eq!((partner(&hub).as_deref(), hub.days("a")), (Some("b"), Some(9.0)));
    assert!(partners::plan(&hub.state, &id("a"), Some(&settings), &author()).unwrap().parts.is_empty());
}
