//! Camera networks and names in plans.

use cluster::config::AddressRule;
use decide::control::join::JoinCommand;
use decide::control::{ControlCommand, LogFormat};
use serde_json::{Value, json};

use super::{Hub, id};
use crate::plan::names;
use crate::plan::protection::{NodeAddresses, unprotected};

fn fleet(sites: &[Value]) -> Value {
    json!({ "fleet": { "sites": sites }, "prune": true })
}

fn site(id: &str, host: &str, networks: Option<&[&str]>) -> Value {
    let camera = json!({ "id": "till", "name": "Kasse", "url": format!("rtsp://{host}/1") });
    json!({ "id": id, "cameras": [camera], "camera_networks": networks })
}

fn allow(site: &str, range: &str) -> ControlCommand {
    ControlCommand::Join(JoinCommand::SetCameraNetworks { site: id(site), networks: vec![range.to_owned()] })
}

impl Hub {
    fn networks(&self, site: &str) -> String {
        self.site(site).camera_networks().join(" ")
    }
}

#[test]
fn networks_are_set_only_by_their_key_and_are_rolled_back() {
    let mut hub = Hub::default();
    hub.join("a");
    hub.command(&allow("a", "10.1.0.0/24")).unwrap();
    hub.apply(&fleet(&[site("a", "10.1.0.5", None)]));
    assert_eq!(hub.networks("a"), "10.1.0.0/24", "even `prune` leaves them");

    let both = [
        site("a", "10.1.0.5", Some(&["10.1.0.*", "10.9.0.0/16"])),
        site("b", "10.2.0.5", Some(&["10.2.0.0/24"])),
    ];
    let plan = hub.apply(&fleet(&both));
    let change = plan.changes.iter().find(|change| change.key.as_deref() == Some("camera_networks")).unwrap();
    assert_eq!(change.before.as_deref(), Some("10.1.0.0/24"));
    assert_eq!(change.after.as_deref(), Some("10.1.0.0/24, 10.9.0.0/16"));
    assert_eq!([hub.networks("a"), hub.networks("b")], ["10.1.0.0/24 10.9.0.0/16", "10.2.0.0/24"]);

    let narrows = |notes: &[String]| notes.iter().any(|note| note.contains("allows less than before"));
    assert!(!narrows(&plan.notes), "{plan:?}");
    let plan = hub.apply(&fleet(&[site("a", "10.1.0.5", Some(&[]))]));
    assert!(narrows(&plan.notes), "{plan:?}");
    assert_eq!([hub.networks("a"), hub.networks("b")], ["", ""], "a forgotten site leaves nothing allowed");
    hub.roll_back(None);
    assert_eq!(hub.networks("b"), "10.2.0.0/24");
    hub.roll_back(Some(1));
    assert_eq!([hub.networks("a"), hub.networks("b")], ["10.1.0.0/24", ""]);

    let error = hub.plan(&fleet(&[site("a", "10.1.0.5", Some(&["10.1.0.5/24"]))])).err().unwrap();
    assert!(error.starts_with("site a: camera_networks: `10.1.0.5/24` has host bits set"), "{error}");
}

#[test]
fn a_planned_site_can_be_allowed_a_network_once_the_log_has_the_format_for_that() {
    let mut hub = Hub::default();
    hub.apply(&fleet(&[site("a", "10.1.0.5", None)]));
    assert!(hub.command(&allow("a", "10.1.0.0/24")).is_err());
    hub.command(&ControlCommand::RaiseFormat { format: LogFormat::FLEET_NETWORKS }).unwrap();
    hub.command(&allow("a", "10.1.0.0/24")).unwrap();
    assert!(hub.command(&allow("b", "10.1.0.0/24")).is_err());
}

#[test]
fn a_plan_names_every_site_that_would_be_unprotected() {
    let mut hub = Hub::default();
    hub.join("untouched");
    let mut node = NodeAddresses { own: vec!["10.3.0.1".parse().unwrap()], ..NodeAddresses::default() };
    let [from, to] = ["192.168.1.0/24", "10.7.1.0/24"].map(|range| range.parse().unwrap());
    node.policy.map.push(AddressRule::new(id("mapped"), from, to).unwrap());
    let mut sites = vec![
        site("fine", "10.1.0.5", Some(&["10.1.0.0/24"])),
        site("mapped", "192.168.1.5", None),
        site("outside", "10.2.1.5", Some(&["10.2.0.0/24"])),
        site("own", "10.3.0.1", Some(&["10.3.0.0/24"])),
        json!({ "id": "alone", "labels": { "name": "Köln Süd" }, "settings": { "site": { "tier": "none" } } }),
    ];
    sites.extend((0..30).map(|number| site(&format!("bare-{number}"), "10.4.0.5", None)));
    // The second plan has no changes.
    for _ in 0..2 {
        let mut planned = hub.plan(&fleet(&sites)).unwrap();
        let groups = unprotected(&hub.state, &planned, &node);
        let why = |site: &str| {
            let group = groups.iter().find(|group| group.sites.iter().any(|one| one == site));
            group.map_or("", |group| group.why.as_str())
        };
        assert_eq!([why("fine"), why("mapped")], ["", ""]);
        assert!(why("outside").contains("10.2.1.5 is outside"), "{groups:?}");
        assert!(why("own").contains("10.3.0.1 is the hub node's own address"), "{groups:?}");
        assert!(why("alone").contains("no standby"), "{groups:?}");
        assert!(why("untouched").contains("camera_networks, or run `holdfast site allow`"), "{groups:?}");
        assert_eq!(groups.iter().map(|group| group.sites.len()).sum::<usize>(), 34);
        planned.plan.unprotected = groups;
        let names = names::of(&hub.state, &planned);
        assert_eq!(names["alone"], "Köln Süd");
        assert_eq!(names.get("fine/till").is_some_and(|name| name == "Kasse"), !planned.parts.is_empty());
        hub.commit(planned);
    }
}
