//! The retention that was asked for is the one that applies, whatever else happens to the fleet.

use api::fleet::{FleetSettings, SettingSource};
use api::status::{AppliedRetention, SiteLink};
use custody::retention::copied;
use decide::control::fleet::{Profile, Settings, SiteChange, SitePlan};
use decide::control::waits::WaitCommand;
use decide::control::{LogFormat, NodeRole};

use super::*;
use crate::plan::applied;

const NO_LIMITS: NodeRetention = NodeRetention { age_max: None, age_min: Duration::ZERO, bytes_max: None };

fn everywhere(days: u32) -> Value {
    let settings = json!({ "hub_keep_days_max": days, "site": { "footage": { "keep_days_max": days } } });
    json!({ "fleet": { "profiles": [{ "name": "retention-everywhere", "settings": settings }] } })
}

fn rule(days: u32) -> RetentionRule {
    RetentionRule { age: Some(Limit::AtMost(days * DAY)), bytes: None }
}

fn hub_with(sites: &[&str]) -> Hub {
    let mut hub = Hub::default();
    sites.iter().for_each(|site| hub.join(site));
    hub
}

/// A hub on which `retention set --default --days 30 --everywhere` of 0.5.0 has run.
fn hub_with_copies() -> Hub {
    let mut hub = hub_with(&["a", "b"]);
    let mut settings = Settings { hub: rule(30), ..Settings::default() };
    settings.site.footage.keep_days_max = Some(30.0.try_into().unwrap());
    let mut planned = hub.plan(&everywhere(30)).unwrap();
    for part in &mut planned.parts {
        part.default_rule = None;
        part.profiles
            .iter_mut()
            .flatten()
            .for_each(|profile: &mut Profile| profile.settings = settings.clone());
        for SiteChange { plan, rule, .. } in &mut part.sites {
            *plan = Some(SitePlan { resolved: settings.clone(), ..SitePlan::default() });
            *rule = Some(settings.hub);
        }
    }
    hub.commit(planned);
    hub.check_export();
    hub
}

impl Hub {
    /// The age at which the hub deletes the site's footage now.
    fn days_at_hub(&self, site: &str) -> Option<u64> {
        let kept = self.state.kept_retention(&id(site), NO_LIMITS, ..);
        kept.other_cameras.age_max.map(|age| age.as_secs() / DAY.as_secs())
    }

    fn set_retention(&mut self, scope: RetentionScope, days: u32) {
        let changes = vec![RetentionChange { scope, rule: rule(days) }];
        self.command(&ControlCommand::ChangeRetention { changes, by: "bob".into() }).unwrap();
        self.check_export();
    }

    fn save(&mut self, site: &str, settings: Value) -> FleetPlan {
        let settings: FleetSettings = serde_json::from_value(settings).unwrap();
        self.commit(described::plan_site(&self.state, &id(site), &settings, &author()).unwrap())
    }

    pub(super) fn wait_three_days(&mut self) {
        let node = decide::NodeId(1);
        self.command(&ControlCommand::RaiseFormat { format: LogFormat::NEWEST }).unwrap();
        self.command(&ControlCommand::AddNode { node, role: NodeRole::Full }).unwrap();
        self.command(&ControlCommand::Waits(WaitCommand::Configure { node, shorten_after: 3 * DAY }))
            .unwrap();
    }

    fn cancel_all(&mut self) {
        let waits = self.state.waits().waiting.keys().copied().collect();
        self.command(&ControlCommand::Waits(WaitCommand::Cancel { waits, by: "bob".into() })).unwrap();
    }
}

#[test]
fn the_default_is_inherited_so_a_later_one_applies() {
    let mut hub = hub_with(&["a"]);
    let planned = hub.plan(&everywhere(30)).unwrap();
    let known =
        Knowledge { state: &hub.state, links: &BTreeMap::new(), configured: NO_LIMITS, now: UnixMicros(1) };
    assert_eq!(shortenings(&planned, &known).of_default.map(|change| change.rule), Some(rule(30)));
    hub.apply(&everywhere(30));
    hub.join("later");
    assert_eq!([hub.days_at_hub("a"), hub.days_at_hub("later")], [Some(30); 2]);

    hub.set_retention(RetentionScope::Default, 90);
    assert_eq!([hub.days_at_hub("a"), hub.days_at_hub("later")], [Some(90); 2]);
    assert_eq!(hub.days("a"), Some(30.0));
    hub.save("a", json!({ "priority": 7 }));
    hub.apply(&json!({ "fleet": { "sites": [{ "id": "a", "labels": { "wave": "1" } }] } }));
    assert_eq!(hub.days_at_hub("a"), Some(90));

    hub.apply(&everywhere(14));
    assert_eq!(hub.days_at_hub("a"), Some(14));
    hub.roll_back(None);
    assert_eq!(hub.days_at_hub("a"), Some(90));
    hub.roll_back(Some(0));
    assert_eq!(hub.days_at_hub("a"), None);
}

#[test]
fn a_wave_changes_no_other_site_s_retention_at_the_hub() {
    let mut hub = hub_with(&["a", "b"]);
    hub.apply(&json!({ "fleet": { "sites": [{ "id": "a", "labels": { "wave": "1" } }] } }));
    hub.apply(&everywhere(30));
    let mut wave = everywhere(14);
    wave["only"] = json!({ "wave": "1" });
    hub.apply(&wave);
    assert_eq!([hub.days_at_hub("a"), hub.days_at_hub("b")], [Some(14), Some(30)]);
    hub.apply(&everywhere(14));
    hub.set_retention(RetentionScope::Default, 90);
    assert_eq!([hub.days_at_hub("a"), hub.days_at_hub("b")], [Some(90); 2]);
}

#[test]
fn a_site_that_ignores_profiles_is_not_reached_through_the_default() {
    let exempt = json!([{ "id": "b", "ignore_profiles": true }]);
    let mut in_one_file = everywhere(30);
    in_one_file["fleet"]["sites"] = exempt.clone();
    for files in [vec![in_one_file], vec![json!({ "fleet": { "sites": exempt } }), everywhere(30)]] {
        let mut hub = hub_with(&["a", "b"]);
        hub.set_retention(RetentionScope::Default, 365);
        for file in &files {
            hub.apply(file);
        }
        assert_eq!([hub.days_at_hub("a"), hub.days_at_hub("b")], [Some(30), Some(365)]);
        hub.set_retention(RetentionScope::DefaultAndCopies, 90);
        assert_eq!([hub.days_at_hub("a"), hub.days_at_hub("b")], [Some(90); 2]);
    }
}

#[test]
fn copies_of_0_5_0_stay_and_are_named_until_the_default_is_stated_again() {
    let mut hub = hub_with_copies();
    hub.set_retention(RetentionScope::Site(id("b")), 14);
    assert_eq!(copied(&hub.state), None);
    hub.set_retention(RetentionScope::Default, 90);
    assert_eq!(hub.days_at_hub("a"), Some(30));
    assert_eq!(copied(&hub.state).unwrap().sites, ["a"]);

    hub.set_retention(RetentionScope::DefaultAndCopies, 90);
    assert_eq!([hub.days_at_hub("a"), hub.days_at_hub("b")], [Some(90), Some(14)]);
    assert_eq!(copied(&hub.state), None);
    assert!(present::description(&hub.state).sites.iter().all(|site| !site.ignore_profiles));

    let mut hub = hub_with_copies();
    assert_eq!(hub.apply(&everywhere(30)).changes, []);
    let changes = hub.apply(&everywhere(60)).changes;
    assert!(changes.iter().all(|change| change.action == api::fleet::ChangeAction::Change), "{changes:#?}");
    hub.set_retention(RetentionScope::Default, 90);
    assert_eq!(hub.days_at_hub("a"), Some(90));
}

#[test]
fn saving_another_setting_does_not_repeat_a_cancelled_deletion() {
    let mut other_name = everywhere(30);
    other_name["fleet"]["profiles"][0]["name"] = "shops".into();
    for file in [everywhere(30), other_name] {
        let mut hub = hub_with(&["a"]);
        hub.wait_three_days();
        hub.apply(&file);
        assert_eq!(hub.state.waits().waiting.len(), 2);
        hub.cancel_all();
        let plan = hub.save("a", json!({ "site": { "cameras": { "till": { "motion": true } } } }));
        assert_eq!((hub.days("a"), hub.days_at_hub("a")), (None, None));
        assert!(hub.state.waits().waiting.is_empty(), "{plan:#?}");
        assert!(plan.notes.iter().any(|note| note.contains("keep their retention")), "{plan:#?}");

        // What she states herself applies, even if the profile says the same.
        hub.save("a", json!({ "hub_keep_days_max": 30, "site": { "footage": { "keep_days_max": 30 } } }));
        assert_eq!((hub.days("a"), hub.state.site_rule(&id("a"))), (Some(30.0), rule(30)));
    }
}

#[test]
fn a_site_without_its_profiles_is_not_called_applied_and_gets_them_by_a_plan() {
    let mut hub = Hub::default();
    let settings =
        json!({ "hub_keep_days_max": 60, "site": { "encrypt": true, "footage": { "keep_days_max": 30 } } });
    hub.apply(&json!({ "fleet": { "profiles": [{ "name": "all", "settings": settings }] } }));
    hub.join("a");
    assert_eq!(hub.delivery("a"), DeliveryState::Waiting);
    hub.commit(described::plan_newcomers(&hub.state, &[id("a")], &author()).unwrap());
    assert_eq!((hub.days("a"), hub.days_at_hub("a")), (Some(30.0), Some(60)));
    assert_eq!(hub.site("a").settings().site.encrypt, Some(true));
    assert!(described::plan_newcomers(&hub.state, &[id("a")], &author()).unwrap().parts.is_empty());
}

fn link(oldest: Option<UnixMicros>) -> BTreeMap<SiteId, SiteLink> {
    let mut link = SiteLink { connected: true, ..SiteLink::default() };
    link.outlook.retention = Some(AppliedRetention { oldest_us: oldest, ..AppliedRetention::default() });
    [(id("a"), link)].into()
}

#[test]
fn a_limit_that_all_of_a_site_s_footage_is_too_young_for_deletes_nothing_there() {
    let hub = hub_with(&["a"]);
    let now = UnixMicros(0) + 1000 * DAY;
    let may_delete = |settings: Value, age_days: Option<u32>| {
        let links = link(age_days.map(|days| now - days * DAY));
        let configured = NodeRetention { age_max: Some(10 * DAY), ..NO_LIMITS };
        let planned =
            hub.plan(&json!({ "fleet": { "sites": [{ "id": "a", "settings": settings }] } })).unwrap();
        !shortenings(&planned, &Knowledge { state: &hub.state, links: &links, configured, now })
            .unknown
            .lines()
            .is_empty()
    };
    assert!(!may_delete(keeping(30.0), Some(14)));
    assert!(may_delete(keeping(30.0), Some(15)), "it would go soon after the site's delay");
    assert!(may_delete(keeping(30.0), None));
    assert!(may_delete(json!({ "site": { "footage": { "keep_days_max": 30, "keep_gb_max": 1 } } }), Some(0)));
    let one_camera =
        json!({ "footage": { "keep_days_max": 30 }, "cameras": { "till": { "keep_days_max": 8 } } });
    assert!(may_delete(json!({ "site": one_camera }), Some(10)));
}

#[test]
fn a_preview_counts_on_the_age_that_the_site_will_really_apply() {
    let hub = hub_with(&["a"]);
    let planned =
        hub.plan(&json!({ "fleet": { "sites": [{ "id": "a", "settings": keeping(2.0) }] } })).unwrap();
    let in_file = |camera: Option<&str>| api::status::AppliedLimit {
        site: "a".to_owned(),
        camera: camera.map(str::to_owned),
        keep_s: Some((60 * DAY).as_secs()),
        in_file: true,
    };
    let previewed = |limits| {
        let mut links = link(None);
        let applied =
            AppliedRetention { floor_s: (7 * DAY).as_secs(), limits, ..AppliedRetention::default() };
        links.get_mut(&id("a")).unwrap().outlook.retention = Some(applied);
        let known = Knowledge { state: &hub.state, links: &links, configured: NO_LIMITS, now: UnixMicros(1) };
        let after = shortenings(&planned, &known).at_sites.pop()?.after;
        Some([after.other_cameras.age_max, after.of(&decide::CameraId::new("a/door").unwrap()).age_max])
    };
    // A preview looks one day ahead.
    assert_eq!(previewed(vec![]), Some([Some(6 * DAY); 2]));
    assert_eq!(previewed(vec![in_file(Some("door"))]), Some([Some(6 * DAY), Some(59 * DAY)]));
    assert_eq!(previewed(vec![in_file(None)]), None);
}

#[test]
fn each_value_has_its_source_and_its_wait() {
    let mut hub = hub_with(&["a"]);
    hub.apply(&everywhere(30));
    hub.wait_three_days();
    hub.save("a", json!({ "priority": 7, "site": { "cameras": { "till": { "motion": true } } } }));
    hub.set_retention(RetentionScope::Camera(decide::CameraId::new("a/door").unwrap()), 7);
    let known =
        Knowledge { state: &hub.state, links: &BTreeMap::new(), configured: NO_LIMITS, now: UnixMicros(1) };
    let site = hub.site("a");
    let settings = applied::settings(&site, &known);
    let rows = settings
        .iter()
        .map(|one| (one.camera.as_deref(), one.key.as_str(), one.value.as_deref().unwrap(), one.source));
    let expected = [
        (None, "hub_keep_days_max", "30", SettingSource::HubDefault),
        (None, "hub_keep_gb_max", "unlimited", SettingSource::HubFiles),
        (None, "keep_days_max", "30", SettingSource::Profile),
        (None, "priority", "7", SettingSource::Site),
        (Some("door"), "hub_keep_days_max", "30", SettingSource::Camera),
        (Some("till"), "motion", "true", SettingSource::Camera),
    ];
    assert_eq!(Vec::from_iter(rows), expected);
    let waiting = settings.iter().filter_map(|one| Some((one.asked.as_deref()?, one.due_us?)));
    assert_eq!(Vec::from_iter(waiting), [("7", UnixMicros(1) + 3 * DAY)]);
}
