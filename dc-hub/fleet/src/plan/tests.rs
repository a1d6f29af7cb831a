//! Plans are carried out on the control log's real state machine.

mod hours;
mod networks;
mod partners;
mod retention;
mod steps;
mod streams;

use std::collections::BTreeMap;
use std::time::Duration;

use api::fleet::{ApplyFleet, DeliveryState, FleetPlan, SITES_MAX};
use catalog::settings::SettingsReport;
use catalog::{Catalog, MirrorCommand, Rejection};
use custody::retention::at_sites::Knowledge;
use decide::control::fleet::{FleetCommand, FleetRefusal, REVISIONS_MAX, RevisionPart};
use decide::control::retention::{Limit, RetentionChange, RetentionRule, RetentionScope};
use decide::control::storage::NodeRetention;
use decide::control::{
    BitsPerSecond, CommandRefusal, ControlCommand, ControlState, FailbackPolicy, HostKind, HostSpec,
    LogPosition, RecordingLoad, SiteSpec, StandbyTier,
};
use decide::{HostId, SiteId, Term};
use provision::password;
use provision::settings::camera_host;
use serde_json::{Value, json};
use wire::UnixMicros;
use wire::seal::OpeningKey;

use super::cameras::Author;
use super::deletion::shortenings;
use super::delivery::{Contact, delivery};
use super::draft::{PART_BYTES_MAX, Planned};
use super::present::{self, Present};
use super::{described, release, roll_back};

const DAY: Duration = Duration::from_secs(86_400);

#[derive(Default)]
struct Hub {
    state: ControlState,
    index: u64,
}

fn id(site: &str) -> SiteId {
    SiteId::new(site).unwrap()
}

fn author() -> Author {
    Author::now("ada", false)
}

fn site_key() -> OpeningKey {
    OpeningKey::derive(&[7; 32])
}

impl Hub {
    fn command(&mut self, command: &ControlCommand) -> Result<(), CommandRefusal> {
        self.index += 1;
        self.state
            .apply(LogPosition { index: self.index, term: Term(1), time: UnixMicros(1) }, command)
            .map(drop)
    }

    fn part(&mut self, part: &RevisionPart) -> Result<(), CommandRefusal> {
        self.command(&ControlCommand::Fleet(Box::new(FleetCommand::Change(part.clone()))))
    }

    fn commit(&mut self, planned: Planned) -> FleetPlan {
        planned.parts.iter().for_each(|part| self.part(part).unwrap());
        planned.plan
    }

    fn plan(&self, asked: &Value) -> Result<Planned, String> {
        described::plan(&self.state, &serde_json::from_value(asked.clone()).unwrap(), &author())
    }

    fn apply(&mut self, asked: &Value) -> FleetPlan {
        let plan = self.commit(self.plan(asked).unwrap());
        let again = self.plan(asked).unwrap();
        assert!(again.parts.is_empty(), "a second apply changes {:#?}", again.plan.changes);
        self.check_export();
        plan
    }

    fn roll_back(&mut self, to: Option<u64>) -> FleetPlan {
        let plan = self.commit(roll_back::plan(&self.state, to, &author()).unwrap());
        self.check_export();
        plan
    }

    fn check_export(&self) {
        for prune in [false, true] {
            let asked =
                ApplyFleet { fleet: present::description(&self.state), prune, ..ApplyFleet::default() };
            let planned = described::plan(&self.state, &asked, &author()).unwrap();
            assert!(planned.parts.is_empty(), "the export changes {:#?}", planned.plan.changes);
        }
    }

    fn join(&mut self, name: &str) {
        let (site, home) = (id(name), HostId::new(name).unwrap());
        let (kind, capacity) = (HostKind::Site(site.clone()), RecordingLoad::default());
        let spec = HostSpec { kind, capacity, domain: name.to_owned(), draining: false, sites_at_once: None };
        self.command(&ControlCommand::SetHost { host: home.clone(), spec }).unwrap();
        let spec = SiteSpec {
            home,
            priority: 100,
            tier: StandbyTier::Warm,
            failback: FailbackPolicy::default(),
            uplink: BitsPerSecond(1),
            streams_max: 1,
            prefer: Vec::new(),
        };
        self.command(&ControlCommand::SetSite { site: site.clone(), spec }).unwrap();
        let sealing_key = password::encode_sealing_key(site_key().sealing_key());
        let in_file = [("door".to_owned(), "Door".to_owned())].into();
        self.report(name, Catalog { sealing_key, in_file, ..Catalog::default() });
        if let Some(command) = release::command(&self.state, &site, &author()).unwrap() {
            self.command(&command).unwrap();
        }
    }

    fn report(&mut self, site: &str, catalog: Catalog) {
        let command = Box::new(MirrorCommand::Report(catalog));
        self.command(&ControlCommand::Cameras { site: id(site), command }).unwrap();
    }

    /// The site takes what waits for it; `trial` is the outcome of each change that it has to try.
    fn deliver(&mut self, site: &str, trial: &Result<(), Rejection>) {
        let mirror = self.state.camera_catalogs()[&id(site)].clone();
        let mut catalog = mirror.catalog.clone();
        for change in &mirror.waiting {
            catalog.record(change.clone(), if change.force { Ok(()) } else { trial.clone() });
        }
        self.report(site, catalog);
    }

    fn site(&self, site: &str) -> Present<'_> {
        Present::of(&self.state, &id(site))
    }

    fn days(&self, site: &str) -> Option<f64> {
        self.state.fleet().site_settings(&id(site))?.1.footage.keep_days_max.map(f64::from)
    }

    /// As the site reads it.
    fn password(&self, site: &str, camera: &str) -> Option<String> {
        let camera = self.site(site).cameras().remove(camera)?;
        let opened =
            password::unseal(&site_key(), &id(site), &camera_host(&camera), &camera.login?.password)?;
        Some(opened.reveal().to_owned())
    }

    fn delivery(&self, site: &str) -> DeliveryState {
        delivery(
            &self.state,
            &self.site(site),
            Contact { is_site_connected: true, is_site_too_old: false, has_majority: true },
        )
        .state
    }
}

fn camera(host: u8, password: &str) -> Value {
    json!({ "id": "till", "url": format!("rtsp://10.0.0.{host}/1"), "username": "u", "password": password })
}

fn with_cameras(cameras: &[Value]) -> Value {
    json!({ "fleet": { "sites": [{ "id": "a", "cameras": cameras }] } })
}

fn keeping(days: f64) -> Value {
    json!({ "site": { "footage": { "keep_days_max": days } } })
}

fn two_shops(days: f64) -> Value {
    json!({ "fleet": {
        "profiles": [{ "name": "all", "settings": keeping(days) }],
        "sites": [{ "id": "a", "labels": { "wave": "1" }, "cameras": [camera(5, "hunter2")] }, { "id": "b" }],
    } })
}

#[test]
fn cameras_wait_for_their_site_and_then_only_it_can_read_their_passwords() {
    let mut hub = Hub::default();
    hub.apply(&with_cameras(&[camera(5, "earlier")]));
    let asked = with_cameras(&[camera(5, "hunter2"), json!({ "id": "door", "url": "rtsp://10.0.0.9/1" })]);
    let plan = hub.apply(&asked);
    assert!(!format!("{plan:?}{}", serde_json::to_string(&hub.state).unwrap()).contains("hunter2"));
    assert_eq!(hub.delivery("a"), DeliveryState::NotJoined);
    hub.join("a");
    assert_eq!(hub.password("a", "till").as_deref(), Some("hunter2"));
    assert_eq!(hub.delivery("a"), DeliveryState::Waiting);
    hub.deliver("a", &Err(Rejection::NoChange));
    assert_eq!(hub.delivery("a"), DeliveryState::Applied);
    let again = hub.apply(&asked);
    assert!(again.changes.is_empty() && again.notes[0].ends_with("wins: a/door"), "{again:?}");
    let back = hub.roll_back(Some(1));
    assert!(back.notes[0].contains("no longer has the earlier passwords"), "{back:?}");
    assert_eq!(hub.password("a", "till").as_deref(), Some("hunter2"));
}

#[test]
fn a_password_is_needed_again_for_another_host_and_after_a_restore() {
    let mut hub = Hub::default();
    hub.apply(&with_cameras(&[camera(5, "hunter2")]));
    let without = |url: &str| with_cameras(&[json!({ "id": "till", "url": url })]);
    hub.apply(&without("rtsp://10.0.0.5/2"));
    let error = hub.plan(&without("rtsp://10.0.0.6/2")).err().unwrap();
    assert!(error.starts_with("site a: camera `till`: password is missing"), "{error}");

    hub.state = hub.state.for_backup();
    hub.join("a");
    assert_eq!((hub.delivery("a"), hub.password("a", "till")), (DeliveryState::Waiting, None));
    assert!(hub.plan(&without("rtsp://10.0.0.5/2")).err().unwrap().contains("backups"));
    hub.apply(&with_cameras(&[camera(5, "hunter2")]));
    hub.command(&release::command(&hub.state, &id("a"), &author()).unwrap().unwrap()).unwrap();
    assert_eq!(hub.password("a", "till").as_deref(), Some("hunter2"));
}

#[test]
fn a_changed_camera_is_tried_and_can_be_rolled_back() {
    let mut hub = Hub::default();
    hub.join("a");
    let first = with_cameras(&[camera(5, "hunter2")]);
    hub.apply(&first);
    hub.apply(&with_cameras(&[camera(6, "other")]));
    hub.deliver("a", &Ok(()));
    hub.roll_back(None);
    hub.deliver("a", &Ok(()));
    assert_eq!(hub.password("a", "till").as_deref(), Some("hunter2"));
    assert_eq!(hub.apply(&first).changes, []);

    hub.apply(&with_cameras(&[camera(5, "wrong"), json!({ "id": "new", "url": "rtsp://10.0.0.9/1" })]));
    hub.deliver("a", &Err(Rejection::Unusable { camera: "till".into(), detail: "401".into() }));
    assert_eq!((hub.delivery("a"), hub.site("a").cameras().len()), (DeliveryState::Rejected, 2));
    hub.roll_back(None);
    hub.deliver("a", &Ok(()));
    assert_eq!((hub.delivery("a"), hub.site("a").cameras().len()), (DeliveryState::Applied, 1));
}

#[test]
fn a_short_history_keeps_only_passwords_and_rolls_them_back_with_other_changes() {
    let mut hub = Hub::default();
    hub.join("a");
    let steps = [(5, "first", 30.0), (5, "second", 30.0), (6, "third", 14.0), (6, "fourth", 14.0)];
    let described = |(host, password, days)| json!({ "fleet": { "sites": [{ "id": "a", "settings": keeping(days), "cameras": [camera(host, password)] }] } });
    for step in steps {
        hub.apply(&described(step));
        hub.deliver("a", &Ok(()));
    }
    let last = &hub.state.fleet().history().back().unwrap().sites[&id("a")];
    assert!(last.cameras.is_empty() && last.plan.is_none() && last.passwords.len() == 1, "{last:?}");
    let now = hub.state.clone();
    for (to, step) in (1..).zip(steps) {
        hub.state = now.clone();
        hub.roll_back(Some(to));
        assert_eq!((hub.password("a", "till").as_deref(), hub.days("a")), (Some(step.1), Some(step.2)));
        assert_eq!(hub.apply(&described(step)).changes, []);
    }
}

#[test]
fn a_history_that_is_too_large_loses_its_oldest_revisions_but_never_the_last() {
    let mut hub = Hub::default();
    let mut kept = |number: u64, history_bytes_max| {
        let mut planned = hub.plan(&with_cameras(&[camera(5, &format!("password {number}"))])).unwrap();
        planned.parts.iter_mut().for_each(|part| part.history_bytes_max = history_bytes_max);
        hub.commit(planned);
        let history = hub.state.fleet().history();
        (history.len(), history.iter().map(|revision| revision.bytes()).sum::<u64>())
    };
    assert_eq!((0..8).map(|number| kept(number, None).0).last(), Some(8));
    let (revisions, bytes) = (8..20).map(|number| kept(number, Some(2000))).last().unwrap();
    assert!((2..12).contains(&revisions) && bytes <= 2000, "{revisions} revisions, {bytes} bytes");
    assert_eq!(kept(20, Some(1)).0, 1);
}

#[test]
fn a_first_wave_changes_only_its_sites_and_leaves_the_profiles() {
    let mut hub = Hub::default();
    hub.apply(&two_shops(30.0));
    let revision = |hub: &Hub, site| hub.state.fleet().site_settings(&id(site)).unwrap().0;
    let before = (revision(&hub, "a"), revision(&hub, "b"));
    let mut wave = two_shops(14.0);
    wave["only"] = json!({ "wave": "1" });
    hub.apply(&wave);
    assert_eq!((hub.days("a"), hub.days("b")), (Some(14.0), Some(30.0)));
    assert!(revision(&hub, "a") > before.0 && revision(&hub, "b") == before.1);
    let ignoring: Vec<_> =
        present::description(&hub.state).sites.iter().map(|one| one.ignore_profiles).collect();
    assert_eq!(ignoring, [true, false]);
    hub.apply(&two_shops(14.0));
    assert!(present::description(&hub.state).sites.iter().all(|one| !one.ignore_profiles));
    hub.roll_back(Some(1));
    assert_eq!((hub.days("a"), hub.days("b")), (Some(30.0), Some(30.0)));
    assert_eq!(hub.apply(&two_shops(30.0)).changes, []);
    hub.roll_back(Some(0));
    assert_eq!(present::description(&hub.state), Default::default());
    wave["only"] = json!({ "wave": "one" });
    assert_eq!(hub.plan(&wave).err().unwrap(), "only: no site has the labels wave=one");
}

#[test]
fn nothing_is_removed_without_prune() {
    let mut hub = Hub::default();
    hub.join("a");
    hub.join("c");
    hub.apply(&two_shops(30.0));
    let own = serde_json::from_value(json!({ "priority": 7 })).unwrap();
    hub.commit(described::plan_site(&hub.state, &id("a"), &own, &author()).unwrap());
    let priority = |hub: &Hub| hub.state.site(&id("a")).unwrap().spec.priority;
    assert_eq!((priority(&hub), hub.days("a"), hub.days("c")), (7, Some(30.0), Some(30.0)));
    let full = present::description(&hub.state);

    let mut bare = json!({ "fleet": { "sites": [{ "id": "a" }] } });
    let plan = hub.apply(&bare);
    assert_eq!((plan.changes.len(), plan.notes.len()), (0, 5), "{plan:#?}");
    bare["prune"] = true.into();
    hub.apply(&bare);
    let left = serde_json::from_value(json!({ "sites": [{ "id": "a" }, { "id": "c" }] })).unwrap();
    assert_eq!((present::description(&hub.state), priority(&hub)), (left, 100));
    hub.roll_back(None);
    assert_eq!(present::description(&hub.state), full);
}

#[test]
fn the_hub_s_retention_is_touched_only_where_the_fleet_states_it() {
    let mut hub = Hub::default();
    let stating =
        |settings| json!({ "prune": true, "fleet": { "sites": [{ "id": "a", "settings": settings }] } });
    hub.apply(&stating(json!({ "hub_keep_days_max": 90 })));
    hub.join("a");
    let age = Some(Limit::AtMost(90 * DAY));
    assert_eq!(hub.state.retention_rules().sites[&id("a")].site, RetentionRule { age, bytes: None });
    let rule = RetentionRule { age, bytes: Some(Limit::AtMost(5_000_000_000)) };
    let changes = vec![RetentionChange { scope: RetentionScope::Site(id("a")), rule }];
    hub.command(&ControlCommand::ChangeRetention { changes, by: "bob".into() }).unwrap();
    hub.check_export();
    hub.apply(&stating(json!({})));
    assert_eq!(hub.state.site_rule(&id("a")), RetentionRule { age: None, ..rule });
    hub.roll_back(None);
    assert_eq!(hub.state.site_rule(&id("a")), rule);
}

#[test]
fn a_later_change_of_the_hub_s_retention_stays_until_a_file_states_that_limit() {
    let days = |days: u64| json!({ "hub_keep_days_max": days });
    let site = |settings| json!({ "fleet": { "sites": [{ "id": "a", "settings": settings }] } });
    let profile =
        |name, settings| json!({ "fleet": { "profiles": [{ "name": name, "settings": settings }] } });
    for first in [site(days(7)), profile("all", days(7))] {
        for age in [Some(Limit::AtMost(90 * DAY)), None] {
            let mut hub = Hub::default();
            hub.join("a");
            hub.apply(&first);
            let rule = RetentionRule { age, bytes: None };
            let changes = vec![RetentionChange { scope: RetentionScope::Site(id("a")), rule }];
            hub.command(&ControlCommand::ChangeRetention { changes, by: "bob".into() }).unwrap();
            for other in [site(json!({ "priority": 9 })), profile("other", json!({ "priority": 3 }))] {
                hub.apply(&other);
                assert_eq!(hub.state.site_rule(&id("a")), rule, "{first}, then {other}");
                hub.check_export();
            }
            hub.apply(&first);
            assert_eq!(hub.state.site_rule(&id("a")).age, Some(Limit::AtMost(7 * DAY)), "{first}");
        }
    }
}

#[test]
fn only_a_shorter_retention_is_looked_at_and_a_day_ahead() {
    let mut hub = Hub::default();
    hub.join("a");
    hub.apply(&two_shops(30.0));
    let found = |days| {
        let configured = NodeRetention { age_max: Some(10 * DAY), age_min: Duration::ZERO, bytes_max: None };
        let known = Knowledge { state: &hub.state, links: &BTreeMap::new(), configured, now: UnixMicros(1) };
        shortenings(&hub.plan(&two_shops(days)).unwrap(), &known)
    };
    assert!(found(31.0).at_sites.is_empty());
    let shorter = found(14.0);
    let ages: Vec<_> = shorter.at_sites.iter().map(|site| site.after.other_cameras.age_max).collect();
    assert_eq!(ages, [Some(13 * DAY)]);
    assert_eq!(shorter.unknown.lines(), ["these sites may have older footage than the hub keeps: a"]);
}

#[test]
fn a_site_has_its_settings_when_it_reports_their_revision() {
    let mut hub = Hub::default();
    hub.join("b");
    hub.apply(&two_shops(30.0));
    assert_eq!(hub.delivery("b"), DeliveryState::Waiting);
    let revision = hub.state.fleet().site_settings(&id("b")).unwrap().0;
    let report = SettingsReport { revision, exceptions: Vec::new() };
    hub.command(&ControlCommand::Fleet(Box::new(FleetCommand::Report { site: id("b"), report }))).unwrap();
    assert_eq!(hub.delivery("b"), DeliveryState::Applied);
    let cut_off = Contact { is_site_connected: true, is_site_too_old: false, has_majority: false };
    assert_eq!(delivery(&hub.state, &hub.site("b"), cut_off).state, DeliveryState::Waiting);
}

#[test]
fn all_errors_are_named_at_once() {
    let asked = json!({ "fleet": {
        "profiles": [{ "name": "p", "settings": { "hub_keep_days_max": 0 } }],
        "sites": [
            { "id": "a", "labels": { "Region": "x" }, "settings": keeping(0.0) },
            { "id": "b", "cameras": [{ "id": "till", "url": "rtsp://u:hunter2@10.0.0.5/1" }] },
            { "id": "b" },
            { "id": "c d" },
        ],
    } });
    let error = Hub::default().plan(&asked).err().unwrap();
    let expected = [
        "profile p: hub_keep_days_max",
        "site a: labels.Region",
        "site a: keep_days_max",
        "site b: camera `till`: url",
        "site b: it is described twice",
        "site c d: id",
    ];
    assert!(error.lines().count() == expected.len() && !error.contains("hunter2"), "{error}");
    assert!(error.lines().zip(expected).all(|(line, start)| line.starts_with(start)), "{error}");
    let huge = json!({ "fleet": { "sites": vec![json!({}); SITES_MAX + 1] } });
    assert!(Hub::default().plan(&huge).err().unwrap().ends_with("at most 5000 are allowed"));
}

#[test]
fn planning_stops_as_soon_as_a_profile_has_given_too_many_cameras_settings() {
    let cameras: BTreeMap<_, _> = (0..250).map(|n| (format!("c{n}"), json!({ "card": true }))).collect();
    let profile = json!({ "name": "all", "settings": { "site": { "cameras": cameras } } });
    let sites: Vec<_> = (0..300).map(|n| json!({ "id": format!("s{n}") })).collect();
    let refusal = Hub::default().plan(&json!({ "fleet": { "profiles": [profile], "sites": sites } })).err();
    assert!(refusal.unwrap().starts_with("the fleet would have more than 60000 cameras with settings"));
}

#[test]
fn a_large_apply_has_small_parts_and_is_completed_by_repeating_it() {
    let cameras: Vec<_> =
        (0..12).map(|n| json!({ "id": format!("c{n}"), "url": "rtsp://10.0.0.5/1" })).collect();
    let sites: Vec<_> = (0..60).map(|n| json!({ "id": format!("s{n}"), "cameras": cameras })).collect();
    let asked =
        json!({ "fleet": { "profiles": [{ "name": "all", "settings": keeping(30.0) }], "sites": sites } });
    let (mut hub, mut undisturbed) = (Hub::default(), Hub::default());
    let (parts, rival) = (hub.plan(&asked).unwrap().parts, hub.plan(&two_shops(9.0)).unwrap().parts);
    assert!(parts.len() > 2);
    assert!(parts.iter().all(|part| serde_json::to_vec(part).unwrap().len() < PART_BYTES_MAX + 1024));
    hub.part(&parts[0]).unwrap();
    assert_eq!(hub.part(&rival[0]), Err(FleetRefusal::Changed(1).into()));
    hub.apply(&asked);
    assert_eq!(hub.part(&parts[1]), Err(FleetRefusal::Changed(2).into()));
    undisturbed.apply(&asked);
    assert_eq!(present::description(&hub.state), present::description(&undisturbed.state));
    let stored = serde_json::to_string(&hub.state).unwrap();
    assert_eq!(serde_json::from_str::<ControlState>(&stored).unwrap().fleet(), hub.state.fleet());
}

#[test]
fn the_history_is_bounded() {
    let mut hub = Hub::default();
    for days in 10..35 {
        hub.apply(&two_shops(f64::from(days)));
    }
    assert_eq!(hub.state.fleet().history().len(), REVISIONS_MAX);
    assert!(roll_back::plan(&hub.state, Some(4), &author()).err().unwrap().contains("from revision 5 to 25"));
    hub.roll_back(Some(5));
    assert_eq!(hub.days("a"), Some(14.0));
}
