//! Which value each setting has at a site and its cameras, where it comes from, and what waits. Pure.
//!
//! The hub's retention is taken from the function by which the hub deletes, and the site's from the site's own report.

use std::collections::BTreeSet;
use std::time::Duration;

use api::fleet::{AppliedSetting, SettingSource};
use catalog::settings::{ExceptionReason, SettingException};
use custody::retention::at_sites::{Knowledge, last_due, reported_exceptions};
use decide::CameraId;
use decide::control::retention::{RetentionRule, SiteRetention};
use decide::control::storage::NodeRetention;
use decide::control::waits::Wait;

use super::present::Present;
use super::settings::{Keys, keys};

const KEEP_DAYS: &str = "keep_days_max";
const UNLIMITED: &str = "unlimited";

/// One of the two limits of the hub's retention.
struct HubLimit {
    key: &'static str,
    is_stated: fn(&RetentionRule) -> bool,
    value: fn(NodeRetention) -> Option<f64>,
}

const HUB_LIMITS: [HubLimit; 2] = [
    HubLimit {
        key: "hub_keep_days_max",
        is_stated: |rule| rule.age.is_some(),
        value: |keep| keep.age_max.map(days),
    },
    HubLimit {
        key: "hub_keep_gb_max",
        is_stated: |rule| rule.bytes.is_some(),
        value: |keep| keep.bytes_max.map(|bytes| bytes as f64 / 1e9),
    },
];

/// The keys of one site, in each place that can state them.
struct Layers<'a> {
    site: &'a Present<'a>,
    known: &'a Knowledge<'a>,
    own: Keys,
    /// The profiles that match the site, by name. A later one wins.
    profiles: Vec<(&'a str, Keys)>,
    /// What the site's last plan has made of them.
    planned: Keys,
    /// What a new plan would make of them.
    replanned: Keys,
    exceptions: Vec<SettingException>,
}

/// Lists the retention, and every other setting that is stated anywhere at the hub.
pub(super) fn settings<'a>(site: &'a Present<'a>, known: &'a Knowledge<'a>) -> Vec<AppliedSetting> {
    let ignores = site.plan().ignore_profiles;
    let profiles = known.state.fleet().profiles().iter().filter(|one| !ignores && one.matches(&site.labels));
    let layers = Layers {
        site,
        known,
        own: keys(&site.own()),
        profiles: profiles.map(|profile| (profile.name.as_str(), keys(&profile.settings))).collect(),
        planned: keys(&site.settings()),
        replanned: keys(&site.replanned().resolved),
        exceptions: reported_exceptions(known.state, &site.id, known.now),
    };
    let applied = known.links.get(&site.id).and_then(|link| link.outlook.retention.as_ref());
    let in_file = applied.iter().flat_map(|applied| &applied.limits).filter(|limit| limit.in_file);
    let in_file = in_file.filter_map(|limit| Some(format!("cameras.{}.{KEEP_DAYS}", limit.camera.as_ref()?)));
    let stated =
        layers.planned.keys().chain(layers.replanned.keys()).filter(|key| !key.starts_with("hub_")).cloned();
    let at_site: BTreeSet<_> = stated.chain(in_file).chain([KEEP_DAYS.to_owned()]).collect();
    let mut settings = Vec::from_iter(HUB_LIMITS.iter().flat_map(|limit| layers.at_hub(limit)));
    settings.extend(at_site.iter().map(|key| layers.at_site(key)));
    settings.sort_by(|one, other| one.camera.cmp(&other.camera));
    settings
}

fn days(length: Duration) -> f64 {
    length.as_secs_f64() / 86_400.0
}

fn limit_text(most: Option<f64>) -> String {
    most.map_or_else(|| UNLIMITED.to_owned(), |most| ((most * 1e6).round() / 1e6).to_string())
}

impl Layers<'_> {
    /// The setting as the site's last plan has it. `key` may begin with a camera, as in `cameras.till-1.motion`.
    fn planned(&self, key: &str) -> AppliedSetting {
        let of_camera = key.strip_prefix("cameras.").and_then(|rest| rest.rsplit_once('.'));
        let value = self.planned.get(key);
        let profile =
            self.profiles.iter().rev().find(|(_, stated)| value.is_some() && stated.get(key) == value);
        let source = match (value, self.own.contains_key(key), profile) {
            (None, ..) => SettingSource::Default,
            (_, true, _) if of_camera.is_some() => SettingSource::Camera,
            (_, true, _) => SettingSource::Site,
            (_, false, Some(_)) => SettingSource::Profile,
            (_, false, None) => SettingSource::EarlierPlan,
        };
        let next = self.replanned.get(key);
        let unplanned = (next != value).then(|| {
            format!(
                "its profiles say {} by now, which `holdfast apply` gives it",
                next.map_or("nothing", String::as_str)
            )
        });
        AppliedSetting {
            key: of_camera.map_or(key, |(_, name)| name).to_owned(),
            camera: of_camera.map(|(camera, _)| camera.to_owned()),
            value: value.cloned(),
            asked: None,
            source,
            profile: profile.filter(|_| source == SettingSource::Profile).map(|(name, _)| (*name).to_owned()),
            notes: Vec::from_iter(unplanned),
            due_us: None,
        }
    }

    fn at_site(&self, key: &str) -> AppliedSetting {
        let mut setting = self.planned(key);
        let asked = setting.value.clone();
        // A site reports the hours of all its cameras under one key.
        let is_meant = |one: &&SettingException| {
            one.key == key
                || (one.key == "hours" && setting.key == "hours" && one.reason == ExceptionReason::Delayed)
        };
        let exceptions = Vec::from_iter(self.exceptions.iter().filter(is_meant));
        for exception in exceptions {
            setting.value = None;
            setting.notes.push(exception.message.clone());
            setting.due_us = setting.due_us.max(exception.due_us);
            if exception.reason == ExceptionReason::InFile {
                setting.source = SettingSource::SiteFile;
            }
        }
        let applied = self.known.links.get(&self.site.id).and_then(|link| link.outlook.retention.as_ref());
        let limit = applied.and_then(|applied| applied.of(self.site.id.as_str(), setting.camera.as_deref()));
        if let Some(limit) = limit.filter(|_| setting.key == KEEP_DAYS) {
            // Sites report whole seconds.
            let is_as_asked = |keep_s: u64| {
                let asked_days = asked.as_ref().and_then(|days| days.parse::<f64>().ok());
                asked_days.is_some_and(|days| (days * 86_400.0 - keep_s as f64).abs() <= 1.0)
            };
            setting.value = match limit.keep_s {
                Some(keep_s) if is_as_asked(keep_s) => asked.clone(),
                keep_s => Some(limit_text(keep_s.map(|keep_s| days(Duration::from_secs(keep_s))))),
            };
            if limit.in_file {
                setting.source = SettingSource::SiteFile;
            }
        }
        setting.profile = setting.profile.filter(|_| setting.source == SettingSource::Profile);
        setting.asked = asked.filter(|asked| setting.value.as_ref() != Some(asked));
        setting
    }

    /// The limit for the site, and for each camera that has another one.
    fn at_hub(&self, limit: &HubLimit) -> Vec<AppliedSetting> {
        let Knowledge { state, configured, now, .. } = *self.known;
        let id = &self.site.id;
        let rules = state.retention_rules();
        let mut asked = rules.of_site(id, configured);
        let mut kept = state.kept_retention(id, configured, ..);
        if !self.site.has_joined() {
            asked.other_cameras = state.site_rule(id).over(asked.other_cameras);
            kept.clone_from(&asked);
        }
        let is_of_site = |wait: &Wait| {
            wait.spared.retention().is_some_and(|earlier| earlier.of_site(id, configured).is_some())
        };
        let with_values = |setting: AppliedSetting, camera: Option<&CameraId>| {
            let value = |all: &SiteRetention| {
                (limit.value)(camera.map_or(all.other_cameras, |camera| all.of(camera)))
            };
            let waits = value(&asked) != value(&kept);
            AppliedSetting {
                camera: camera.map(|camera| camera.local().to_owned()),
                value: Some(limit_text(value(&kept))),
                asked: waits.then(|| limit_text(value(&asked))),
                due_us: last_due(state, is_of_site, now).filter(|_| waits),
                ..setting
            }
        };
        let mut of_site = self.planned(limit.key);
        if of_site.source == SettingSource::Default {
            of_site.source = if (limit.is_stated)(&rules.default) {
                SettingSource::HubDefault
            } else {
                SettingSource::HubFiles
            };
        }
        let of_cameras = kept.cameras.keys().filter_map(|camera| {
            let rule = rules.sites.get(id).and_then(|own| own.cameras.get(camera));
            if rule.is_some_and(limit.is_stated) {
                let stated = AppliedSetting {
                    source: SettingSource::Camera,
                    profile: None,
                    notes: Vec::new(),
                    ..of_site.clone()
                };
                return Some(with_values(stated, Some(camera)));
            }
            let differs = (limit.value)(kept.of(camera)) != (limit.value)(kept.other_cameras);
            differs.then(|| with_values(of_site.clone(), Some(camera)))
        });
        [with_values(of_site.clone(), None)].into_iter().chain(of_cameras).collect()
    }
}
