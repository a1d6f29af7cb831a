mod hours;

use ::retention::plan::CameraKey;
use catalog::settings::ExceptionReason::{self, BelowFloor, Delayed, InFile, Invalid, Locked};
use recorder::settings::Tier;
use serde_json::{Value, json};
use wire::ReplicationMode;

use super::*;
use crate::config::load_site_with_env;

const DAY: Duration = Duration::from_secs(86_400);

struct Site {
    dir: tempfile::TempDir,
    settings: HubSettings,
    file: SiteConfig,
}

impl Site {
    /// `head` comes before the cameras `a` and `b`. `b` states its own `replicate` and `keep_gb_max`.
    fn new(head: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        Self { settings: HubSettings::load(dir.path()), file: load(dir.path(), head), dir }
    }

    fn offer(&self, revision: u64, settings: Value) -> bool {
        let offer = SettingsOffer {
            revision,
            settings: serde_json::from_value(settings).unwrap(),
            known: None,
            inherited: None,
            unpermitted: None,
            is_only_retention_unpermitted: false,
        };
        self.take(&offer)
    }

    /// An offer of the saved settings from a log that has the site's present report.
    fn current_offer(&self) -> SettingsOffer {
        let known = self.settings.apply(&mut self.file.clone());
        self.settings.publish(known.clone());
        let Saved { revision, settings, .. } = self.settings.saved.lock().clone();
        SettingsOffer {
            revision: revision.unwrap(),
            settings,
            known,
            inherited: None,
            unpermitted: None,
            is_only_retention_unpermitted: false,
        }
    }

    fn take(&self, offer: &SettingsOffer) -> bool {
        self.settings.take(offer, &self.file.fleet, &Catalog::default()).unwrap()
    }

    fn restart(&mut self, head: &str) {
        (self.settings, self.file) = (HubSettings::load(self.dir.path()), load(self.dir.path(), head));
    }

    fn run_for(&mut self, time: Duration) -> bool {
        self.settings.ran_before += time;
        self.settings.count_time(&self.file.fleet)
    }

    /// The running configuration, after checking the exceptions.
    #[track_caller]
    fn running(&self, expected: &[(&str, ExceptionReason)]) -> SiteConfig {
        let mut config = self.file.clone();
        let report = self.settings.apply(&mut config).unwrap();
        let found: Vec<_> = report.exceptions.iter().map(|one| (one.key.as_str(), one.reason)).collect();
        assert_eq!(found, expected, "{report:#?}");
        assert!(report.is_within_limits());
        config
    }
}

fn load(dir: &Path, head: &str) -> SiteConfig {
    let stream = |host: u8| format!("[[camera.stream]]\nname = \"main\"\nurl = \"rtsp://10.0.0.{host}/a\"\n");
    let cameras = format!(
        "[[camera]]\nid = \"a\"\n{}[[camera]]\nid = \"b\"\nkeep_gb_max = 50\n{}replicate = \"live\"\n",
        stream(5),
        stream(6)
    );
    let file = dir.join("site.toml");
    std::fs::write(&file, format!("[site]\nid = \"shop-1\"\n{head}\n{cameras}")).unwrap();
    load_site_with_env(&file, std::iter::empty()).unwrap().0
}

fn modes(config: &SiteConfig) -> [ReplicationMode; 2] {
    [0, 1].map(|at| config.cameras[at].streams[0].replicate)
}

#[test]
fn a_site_without_settings_saves_nothing() {
    let mut site = Site::new("");
    assert_eq!(site.settings.apply(&mut site.file), None);
    assert!(!site.dir.path().join(FILE).exists());
    assert_eq!(site.file.retention().spared_for, Duration::ZERO);
}

#[test]
fn settings_mean_what_they_mean_in_the_file_and_the_file_wins() {
    let stated = "time_zone = \"Asia/Tokyo\"\n[standby]\ntier = \"cold\"\n[uplink]\nrate_mbit_max = 20\n\
                  [[uplink.window]]\nfrom = \"22:00\"\nto = \"06:00\"\n\
                  [[uplink.limit]]\nclass = \"fetch\"\nfrom = \"08:00\"\nto = \"20:30\"\npercent_max = 50\n";
    let mut site = Site::new("");
    let settings = json!({
        "time_zone": "Asia/Tokyo", "tier": "cold", "rate_mbit_max": 20,
        "windows": [{ "from": "22:00", "to": "06:00" }],
        "limits": [{ "class": "fetch", "from": "08:00", "to": "20:30", "percent_max": 50 }],
        "footage": { "replicate": "scheduled" },
    });
    site.offer(1, settings);
    site.restart("");
    let config = site.running(&[("replicate", InFile)]);
    assert_eq!(modes(&config), [ReplicationMode::Scheduled, ReplicationMode::Live]);
    let values = |config: SiteConfig| {
        let zone = config.site.time_zone.iana_name().map(str::to_owned);
        (zone, config.standby, config.uplink.congestion, config.uplink.windows, config.uplink.limits)
    };
    assert_eq!(values(config), values(load(site.dir.path(), stated)));

    site.restart(stated);
    site.offer(
        2,
        json!({ "time_zone": "UTC", "tier": "hot", "rate_mbit_max": 1, "windows": [], "limits": [] }),
    );
    let keys = ["limits", "rate_mbit_max", "tier", "time_zone", "windows"];
    assert_eq!(values(site.running(&keys.map(|key| (key, InFile)))), values(site.file.clone()));
}

#[test]
fn a_shorter_retention_needs_a_day_of_running_and_stops_at_the_floor() {
    let mut site = Site::new("");
    site.offer(1, json!({ "footage": { "keep_days_max": 1, "keep_gb_max": 1 } }));
    let lasting = [("keep_days_max", BelowFloor), ("cameras.b.keep_gb_max", InFile)];
    let waiting = [[("keep_days_max", Delayed), ("keep_gb_max", Delayed)], lasting].concat();
    site.run_for(DAY * 3 / 4);
    site.restart("");
    assert!(!site.run_for(Duration::ZERO));
    assert_eq!(site.running(&waiting).retention().policy, site.file.archive.keep);

    assert!(!site.take(&site.current_offer()), "the hub can't end the delay");

    assert!(site.run_for(DAY / 4) && site.take(&site.current_offer()));
    let rules = site.running(&lasting).retention();
    let camera = |id: &str| CameraKey { site: site.file.site.id.clone(), id: id.to_owned() };
    let limits = ["a", "b"].map(|id| rules.of(&camera(id))).map(|policy| (policy.age_max, policy.bytes_max));
    assert_eq!(limits, [1, 50].map(|gb: u64| (Some(7 * DAY), Some(gb * 1_000_000_000))));
    assert_eq!((rules.spared_for, rules.unspared), (7 * DAY, [camera("b")].into()));
}

#[test]
fn a_shorter_retention_that_is_due_applies_only_with_the_hubs_permit() {
    let mut site = Site::new("");
    let asked = serde_json::from_value(json!({ "footage": { "keep_days_max": 10 } })).unwrap();
    let unpermitted = Some(catalog::keep::SiteKeep::of(&asked));
    let settings = Default::default();
    let waiting = SettingsOffer {
        revision: 1,
        settings,
        known: None,
        inherited: None,
        unpermitted,
        is_only_retention_unpermitted: false,
    };
    assert!(site.take(&waiting));
    let of_lagging_node = site.current_offer();
    assert!(site.run_for(30 * DAY));
    let age = |site: &Site, expected| site.running(expected).retention().policy.age_max;
    assert_eq!(age(&site, &[("keep_days_max", Delayed)]), None, "it was cut off or removed");
    assert!(!site.run_for(Duration::ZERO), "the limit is reported as due only once");

    let current = site.current_offer();
    assert!(!site.take(&of_lagging_node));
    assert!(!site.take(&SettingsOffer { known: current.known.clone(), ..waiting }));
    assert_eq!(age(&site, &[("keep_days_max", Delayed)]), None);
    assert!(site.take(&current));
    assert_eq!(age(&site, &[]), Some(10 * DAY));
}

#[test]
fn a_limit_that_was_cancelled_while_the_site_was_away_never_applies() {
    let mut site = Site::new("");
    site.offer(1, json!({ "footage": { "keep_days_max": 10 } }));
    site.run_for(30 * DAY);
    assert!(site.take(&SettingsOffer { revision: 2, settings: Default::default(), ..site.current_offer() }));
    assert_eq!(site.running(&[]).retention().policy.age_max, None);
}

#[test]
fn the_limit_for_the_archive_wins_over_the_hubs_for_a_camera() {
    let mut site = Site::new("[archive]\nkeep_days_max = 90");
    site.offer(1, json!({ "cameras": { "a": { "keep_days_max": 10 } } }));
    site.run_for(2 * DAY);
    assert!(site.take(&site.current_offer()));
    let rules = site.running(&[("cameras.a.keep_days_max", InFile)]).retention();
    assert!(rules.cameras.values().all(|policy| policy.age_max == Some(90 * DAY)), "{rules:?}");
}

#[test]
fn only_the_site_loosens_never_and_none() {
    let mut site = Site::new("");
    site.offer(1, json!({ "tier": "none", "cameras": { "a": { "replicate": "never" } } }));
    site.running(&[]);
    site.offer(2, json!({}));
    site.restart("");
    let config = site.running(&[("cameras.a.replicate", Locked), ("tier", Locked)]);
    assert_eq!((modes(&config)[0], config.standby.tier), (ReplicationMode::Never, Tier::None));
    assert_eq!(site.settings.private_devices()[0].host, "10.0.0.5");

    site.restart("[standby]\ntier = \"hot\"");
    assert_eq!(site.running(&[("cameras.a.replicate", Locked)]).standby.tier, Tier::Hot);
    site.restart("[fleet]\nunlock = true");
    assert_eq!(modes(&site.running(&[]))[0], ReplicationMode::Live);
    assert_eq!(site.settings.private_devices(), []);
}

#[test]
fn only_a_machine_without_settings_inherits_locks() {
    let inherited =
        serde_json::from_value(json!({ "tier": "none", "footage": { "replicate": "never" } })).ok();
    let offer = SettingsOffer {
        revision: 2,
        settings: Default::default(),
        known: None,
        inherited,
        unpermitted: None,
        is_only_retention_unpermitted: false,
    };
    let new = Site::new("");
    new.take(&offer);
    let config = new.running(&[("replicate", Locked), ("tier", Locked)]);
    assert_eq!((modes(&config)[0], config.standby.tier), (ReplicationMode::Never, Tier::None));

    let unlocked_since = Site::new("");
    unlocked_since.offer(1, json!({}));
    unlocked_since.take(&offer);
    assert_eq!(modes(&unlocked_since.running(&[]))[0], ReplicationMode::Live);
}

#[test]
fn a_stream_stays_locked_when_it_becomes_the_first() {
    let mut site = Site::new("");
    let mut sub = site.file.cameras[0].streams[0].clone();
    sub.id = "a/sub".parse().unwrap();
    site.file.cameras[0].streams.push(sub);
    site.offer(1, json!({ "cameras": { "a": { "replicate_sub": "never" } } }));
    assert_eq!(site.running(&[]).cameras[0].streams[1].replicate, ReplicationMode::Never);
    site.file.cameras[0].streams.remove(0);
    assert_eq!(modes(&site.running(&[("cameras.a.replicate", Locked)]))[0], ReplicationMode::Never);
}

#[test]
fn invalid_settings_are_left_out_and_the_others_apply() {
    let site = Site::new("[uplink]\ncongestion = \"cubic\"");
    let settings = json!({
        "time_zone": "Europe/Berlun", "tier": "hot", "rate_mbit_max": 5, "windows": [{ "from": "x", "to": "06:00" }],
        "cameras": { "a": { "replicate": "scheduled", "keep_days_max": 0 } },
    });
    site.offer(1, settings);
    let keys =
        ["cameras.a.keep_days_max", "cameras.a.replicate", "rate_mbit_max", "time_zone", "windows[0].from"];
    let config = site.running(&keys.map(|key| (key, Invalid)));
    assert_eq!((modes(&config)[0], config.standby.tier), (ReplicationMode::Live, Tier::Hot));
}

#[test]
fn a_damaged_file_releases_nothing_and_locks_nothing() {
    let mut site = Site::new("");
    std::fs::write(site.dir.path().join(FILE), "{").unwrap();
    site.restart("");
    site.restart("");
    let config = site.running(&[("settings", Invalid), ("replicate", InFile)]);
    assert_eq!((modes(&config)[0], config.standby.tier), (ReplicationMode::OnDemand, Tier::None));
    site.offer(1, json!({}));
    assert_eq!(site.running(&[]).standby.tier, Tier::Warm);
}

#[test]
fn an_earlier_revision_is_taken_only_from_a_log_that_knows_the_later_one() {
    let site = Site::new("");
    assert!(site.offer(5, json!({ "tier": "hot" })));
    assert!(!site.offer(5, json!({ "tier": "hot" })) && !site.offer(4, json!({})));
    let known = Some(SettingsReport { revision: 5, exceptions: Vec::new() });
    let restored = SettingsOffer {
        revision: 4,
        settings: Default::default(),
        known,
        inherited: None,
        unpermitted: None,
        is_only_retention_unpermitted: false,
    };
    assert!(site.take(&restored));
}

#[test]
fn the_hub_does_not_loosen_never_to_events() {
    let site = Site::new("");
    site.offer(1, json!({ "cameras": { "a": { "replicate": "events" } } }));
    assert_eq!(modes(&site.running(&[]))[0], ReplicationMode::Events);
    site.offer(2, json!({ "cameras": { "a": { "replicate": "never" } } }));
    site.running(&[]);
    site.offer(3, json!({ "cameras": { "a": { "replicate": "events" } } }));
    assert_eq!(modes(&site.running(&[("cameras.a.replicate", Locked)]))[0], ReplicationMode::Never);
}

#[test]
fn one_switch_turns_motion_on_where_the_file_leaves_it_open() {
    let camera = |id: &str, keys: &str| {
        format!(
            "[[camera]]\nid = \"{id}\"\n{keys}\n[[camera.stream]]\nname = \"main\"\nurl = \"rtsp://10.0.1.1/{id}\"\n"
        )
    };
    let off = camera("off", "motion = false");
    let tuned = camera(
        "tuned",
        "motion_masks = [[0, 0, 1, 0.25]]\nmotion_sensitivity = \"high\"\nevent_before_s = 3",
    );
    let site = Site::new(&format!("{off}{tuned}"));
    let settings = json!({
        "footage": { "motion": true, "event_before_s": 20, "event_after_s": 601 },
        "cameras": { "a": { "motion_masks": [[0.5, 0, 0.5, 1]], "event_kinds": ["person"] }, "b": { "motion": false } },
    });
    site.offer(1, settings);
    let config = site.running(&[("event_after_s", Invalid), ("event_before_s", InFile), ("motion", InFile)]);
    let motion: Vec<_> = config.cameras.iter().map(|camera| camera.analysis.motion.clone()).collect();
    let tuned =
        motion::Settings { masks: vec![[0.0, 0.0, 1.0, 0.25]], sensitivity: motion::Sensitivity::High };
    let masked = motion::Settings { masks: vec![[0.5, 0.0, 0.5, 1.0]], ..Default::default() };
    assert_eq!(motion, [None, Some(tuned), Some(masked), None]);
    let rules = config.replication_config().event_rules;
    let seconds = |id: &str| (rules[id].before.as_secs(), rules[id].after.as_secs());
    assert_eq!([seconds("tuned"), seconds("a")], [(3, 10), (20, 10)]);
    assert_eq!(rules["a"].kinds, ["person"]);
}

#[test]
fn the_hub_tunes_cameras_but_gives_no_quirks_to_those_of_the_file() {
    let site = Site::new(
        "[[camera]]\nid = \"own\"\nmetadata = true\nmotion = true\nmotion_sensitivity = \"low\"\n\
         [[camera.stream]]\nname = \"main\"\nurl = \"rtsp://10.0.1.1/a\"\n",
    );
    let footage = json!({
        "motion": true, "motion_sensitivity": "high", "metadata": false, "card": false, "sub_rate_mbit": 0.25,
        "quirks": ["teardown=always", "max_timestamp_jump_s=9"],
    });
    site.offer(1, json!({ "footage": footage }));
    let added = catalog::CameraSettings {
        name: "Added".to_owned(),
        url: "rtsp://10.0.1.2/a".to_owned(),
        sub_url: Some("rtsp://10.0.1.2/b".to_owned()),
        onvif: Some("http://10.0.1.2/onvif/device_service".to_owned()),
        transport: Some(catalog::CameraTransport::Udp),
        ..Default::default()
    };
    let mut config = site.file.clone();
    config.cameras.push(provision::settings::to_recorder_camera("added", &added).unwrap());
    assert!(config.cameras[3].card && config.cameras[3].metadata);
    let report = site.settings.apply(&mut config).unwrap();
    let in_file = report.exceptions.iter().filter(|one| one.reason == InFile);
    let in_file: Vec<_> = in_file.map(|one| one.key.as_str()).collect();
    assert_eq!(in_file, ["metadata", "motion", "motion_sensitivity", "quirks"]);

    let (own, added) = (&config.cameras[0], &config.cameras[3]);
    let sensitivities = [own, added].map(|camera| camera.analysis.motion.as_ref().unwrap().sensitivity);
    assert_eq!(sensitivities, [motion::Sensitivity::Low, motion::Sensitivity::High]);
    assert_eq!((own.metadata, added.metadata, added.card), (true, false, false));
    assert_eq!([added.streams[0].rate_bps, added.streams[1].rate_bps], [4_000_000, 250_000]);
    let expected = [("transport", "udp"), ("teardown", "always"), ("max_timestamp_jump_s", "9")];
    assert_eq!(added.streams[1].quirks, recorder::settings::Quirks::from_names(expected));
    assert_eq!(own.streams[0].quirks, recorder::settings::Quirks::default());
}

/// With the camera `added` of the catalog, as the third.
fn site_with_catalog_camera(head: &str) -> Site {
    let (mut site, url) = (Site::new(head), "rtsps://10.0.1.2/a".to_owned());
    let added = catalog::CameraSettings { name: "Added".to_owned(), url, ..Default::default() };
    let mut camera = provision::settings::to_recorder_camera("added", &added).unwrap();
    let password = service::config::Secret::new("secret");
    camera.streams[0].credentials =
        Some(recorder::settings::Credentials { username: "ada".into(), password });
    site.file.cameras.push(camera);
    site
}

#[test]
fn the_hub_adds_streams_only_where_the_password_goes_anyway() {
    assert_eq!(catalog::settings_check::STREAMS_MAX, recorder::settings::defaults::STREAMS_MAX);
    let site = site_with_catalog_camera("");
    let streams = json!([
        { "name": "main", "quirks": ["teardown=never"] },
        { "name": "third", "url": "rtsps://10.0.1.2/c", "rate_mbit": 0.5, "replicate": "on_demand" },
        { "name": "host", "url": "rtsps://10.0.1.3/c" },
        { "name": "port", "url": "rtsps://10.0.1.2:8322/c" },
        { "name": "plain", "url": "rtsp://10.0.1.2:322/c" },
        { "name": "udp", "url": "rtsps://10.0.1.2/c", "transport": "udp" },
    ]);
    let of_file = json!([{ "name": "third", "url": "rtsp://10.0.0.5/c" }]);
    site.offer(1, json!({ "tier": "warm", "cameras": { "added": { "streams": streams }, "a": { "streams": of_file } } }));
    let config = site.running(&[("cameras.added.streams", Invalid), ("cameras.a.streams", InFile)]);
    assert_eq!(config.cameras[0].streams, site.file.cameras[0].streams);
    let [main, third] = &config.cameras[2].streams[..] else { panic!("{:?}", config.cameras[2]) };
    assert_eq!(main.quirks, recorder::settings::Quirks::from_names([("teardown", "never")]));
    assert_eq!((third.rate_bps, third.replicate), (500_000, ReplicationMode::OnDemand));
    assert_eq!((&third.credentials, third.quirks), (&main.credentials, Default::default()));
    assert_eq!(config.for_standbys(1).cameras[2].streams.len(), 2);

    let many: Vec<_> =
        (0..8).map(|at| json!({ "name": format!("s{at}"), "url": "rtsps://10.0.1.2/c" })).collect();
    site.offer(2, json!({ "cameras": { "added": { "streams": many } } }));
    assert_eq!(site.running(&[("cameras.added.streams", Invalid)]).cameras[2].streams.len(), 8);
}

#[test]
fn an_added_stream_releases_nothing_that_stays_at_the_site() {
    let offer = |site: &Site, revision, name: &str, mode: &str| {
        let stream = json!({ "name": name, "url": "rtsps://10.0.1.2/c", "replicate": mode });
        site.offer(revision, json!({ "cameras": { "added": { "streams": [stream] } } }));
    };
    let mode = |config: SiteConfig| config.cameras[2].streams[1].replicate;
    let site = site_with_catalog_camera("");
    offer(&site, 1, "third", "never");
    assert_eq!(mode(site.running(&[])), ReplicationMode::Never);
    offer(&site, 2, "third", "live");
    assert_eq!(mode(site.running(&[("cameras.added.replicate_sub", Locked)])), ReplicationMode::Never);
    offer(&site, 3, "renamed", "live");
    assert_eq!(mode(site.running(&[("cameras.added.streams", Locked)])), ReplicationMode::Never);

    let mut site = site_with_catalog_camera("");
    offer(&site, 1, "third", "live");
    site.file.fleet.own_modes.insert(site.settings.named_streams().remove(0), ReplicationMode::OnDemand);
    assert_eq!(mode(site.running(&[("cameras.added.replicate_sub", Locked)])), ReplicationMode::OnDemand);
    site.file.cameras[2].streams[0].replicate = ReplicationMode::Never;
    site.file.fleet.own_modes.clear();
    assert_eq!(mode(site.running(&[("cameras.added.streams", Locked)])), ReplicationMode::Never);
}

#[test]
fn the_hub_knows_the_quirks_of_the_recorder() {
    use recorder::settings::quirks::{
        InitialSeq, InitialTimestamp, Quirks, SessionId, Teardown, UnassignedChannelData, UnknownRtcpSsrc,
    };
    fn words<T: service::config::check::EnumSetting>() -> Vec<&'static str> {
        T::NAMES.iter().map(|(word, _)| *word).collect()
    }
    let of_recorder = [
        words::<Teardown>(),
        words::<SessionId>(),
        words::<UnassignedChannelData>(),
        words::<InitialTimestamp>(),
        words::<InitialSeq>(),
        words::<UnknownRtcpSsrc>(),
    ];
    let names = Quirks::default().key_values().into_iter().map(|(name, _)| name);
    let names: Vec<_> = names.filter(|name| *name != "transport").collect();
    let of_hub = catalog::settings_check::QUIRKS;
    assert_eq!(of_hub.iter().map(|(name, _)| *name).collect::<Vec<_>>(), names);
    assert_eq!(of_hub.iter().map(|(_, words)| words.to_vec()).collect::<Vec<_>>(), of_recorder);
}

#[test]
fn the_hub_subscribes_to_the_events_of_cameras_with_an_onvif_address() {
    let camera = |id: &str, keys: &str| {
        format!(
            "[[camera]]\nid = \"{id}\"\nonvif = \"http://10.0.1.1/onvif/device_service\"\n{keys}\n\
             [[camera.stream]]\nname = \"main\"\nurl = \"rtsp://10.0.1.1/{id}\"\n"
        )
    };
    let site = Site::new(&(camera("open", "") + &camera("off", "onvif_events = false")));
    site.offer(1, json!({ "footage": { "onvif_events": true } }));
    let config = site.running(&[("onvif_events", InFile)]);
    let subscribed: Vec<_> = config.cameras.iter().map(|camera| camera.onvif_events).collect();
    assert_eq!(subscribed, [true, false, false, false]);
}
