//! Puts the hub's settings under those of the file. Pure, but for looking up the time zone.

use std::collections::BTreeSet;

use catalog::settings::ExceptionReason::{Invalid, Locked};
use catalog::settings::{SettingException, SiteSettings, SiteTier, UploadClass, UploadLimit, UploadWindow};
use catalog::settings_check::minute_of_day;
use jiff::civil::Time;
use recorder::settings::Tier;
use service::config::check::EnumSetting;
use wire::transport::{CongestionAlgorithm, TransportSettings};
use wire::{ReplicationMode, StreamId};

use super::exceptions::Exceptions;
use super::guard::wanted;
use super::retention::RunningTime;
use super::saved::Saved;
use super::{events, hours, retention, streams};
use crate::config::{DailyWindow, RateAllowance, SiteConfig, TrafficClass, TrafficClassLimit};

pub(super) struct Layered {
    pub(super) exceptions: Vec<SettingException>,
    /// The streams that aren't live because of the hub.
    pub(super) set_by_hub: BTreeSet<StreamId>,
}

pub(super) fn layer(saved: &Saved, config: &mut SiteConfig, running: RunningTime) -> Layered {
    let (settings, mut found) = (saved.usable(), Exceptions::default());
    for (key, what) in saved.settings.check() {
        found.add(&key, Invalid, format!("the hub's {key} is ignored: it {what}"));
    }
    if saved.is_cautious() {
        let message = "the saved settings were damaged; until the hub sends them again, footage is sent only on \
                       request and there is no standby";
        found.add("settings", Invalid, message.to_owned());
    }
    hours::layer(&saved.guard, config, running, &mut found);
    time_zone(&settings, config, &mut found);
    uplink(&settings, config, &mut found);
    tier(saved, config, &mut found);
    encrypt(&settings, config, &mut found);
    retention::layer(&settings, &saved.guard, config, running, &mut found);
    events::layer(&settings, config, &mut found);
    let added = streams::layer(&settings, config, &mut found);
    let mut set_by_hub = replicate(saved, &settings, &added, config, &mut found);
    set_by_hub.extend(streams::keep_private(saved, &added, config, &mut found));
    Layered { exceptions: found.into_list(), set_by_hub }
}

/// The hub can only turn it on.
fn encrypt(settings: &SiteSettings, config: &mut SiteConfig, found: &mut Exceptions) {
    match (config.archive.encrypt, settings.encrypt) {
        (Some(own), Some(hub)) if own != hub => found.in_file("encrypt", &format!("archive.encrypt = {own}")),
        (None, Some(true)) => config.archive.encrypt = Some(true),
        _ => {}
    }
}

fn time_zone(settings: &SiteSettings, config: &mut SiteConfig, found: &mut Exceptions) {
    let Some(name) = &settings.time_zone else { return };
    if config.fleet.stated.time_zone {
        let own = config.site.time_zone.iana_name().unwrap_or_default();
        return found.in_file("time_zone", &format!("site.time_zone = \"{own}\""));
    }
    match input::zone::named(name) {
        Some(zone) => config.site.time_zone = zone,
        None => {
            let message =
                format!("the machine doesn't know the time zone {name} (package tzdata), and uses its own");
            found.add("time_zone", Invalid, message);
        }
    }
}

fn uplink(settings: &SiteSettings, config: &mut SiteConfig, found: &mut Exceptions) {
    let SiteConfig { site, uplink, fleet, .. } = config;
    match (settings.rate_mbit_max, &mut uplink.congestion) {
        (None, _) => {}
        (Some(_), CongestionAlgorithm::Holdfast { ceiling: Some(_) }) => {
            found.in_file("rate_mbit_max", "uplink.rate_mbit_max");
        }
        (Some(mbit), CongestionAlgorithm::Holdfast { ceiling }) => {
            *ceiling = Some(TransportSettings::default().udp_rate(f64::from(mbit) * 1e6) as u64);
        }
        (Some(mbit), _) => {
            let message = format!(
                "the hub's rate_mbit_max = {mbit} needs uplink.congestion = \"holdfast\" in site.toml"
            );
            found.add("rate_mbit_max", Invalid, message);
        }
    }
    match &settings.windows {
        None => {}
        Some(_) if fleet.stated.windows => found.in_file("windows", "[[uplink.window]]"),
        Some(windows) => {
            let window = |window: &UploadWindow| {
                let window = DailyWindow { from: time(&window.from)?, to: time(&window.to)? };
                Some(window.spread(&site.id))
            };
            uplink.windows = windows.iter().filter_map(window).collect();
        }
    }
    match &settings.limits {
        None => {}
        Some(_) if fleet.stated.limits => found.in_file("limits", "[[uplink.limit]]"),
        Some(limits) => {
            uplink.limits.retain(|own| own.path.is_some());
            uplink.limits.extend(limits.iter().filter_map(limit));
        }
    }
}

fn time(text: &str) -> Option<Time> {
    let minute = minute_of_day(text)?;
    Time::new(i8::try_from(minute / 60).ok()?, i8::try_from(minute % 60).ok()?, 0, 0).ok()
}

fn limit(limit: &UploadLimit) -> Option<TrafficClassLimit> {
    let rate = limit.rate_mbit_max.map(|mbit| RateAllowance::Rate(f64::from(mbit) * 1e6));
    let share = limit.percent_max.map(|percent| RateAllowance::Share(f64::from(percent) / 100.0));
    Some(TrafficClassLimit {
        class: match limit.class {
            UploadClass::Backlog => TrafficClass::Backlog,
            UploadClass::Fetch => TrafficClass::Fetch,
            UploadClass::Live => TrafficClass::Live,
        },
        path: None,
        hours: limit.from.as_deref().and_then(time).zip(limit.to.as_deref().and_then(time)),
        most: rate.or(share)?,
    })
}

fn tier(saved: &Saved, config: &mut SiteConfig, found: &mut Exceptions) {
    let wanted = saved.settings.tier.map(|tier| match tier {
        SiteTier::Hot => Tier::Hot,
        SiteTier::Warm => Tier::Warm,
        SiteTier::Cold => Tier::Cold,
        SiteTier::None => Tier::None,
    });
    let tier = &mut config.standby.tier;
    if config.fleet.stated.tier {
        if wanted.is_some() {
            found.in_file("tier", &format!("standby.tier = \"{}\"", tier.name()));
        }
        return;
    }
    *tier = wanted.unwrap_or(*tier);
    if saved.guard.is_tier_locked && *tier != Tier::None {
        let message = format!(
            "tier stays \"none\" instead of \"{}\": only the site can loosen it, by stating standby.tier in site.toml",
            tier.name()
        );
        found.add("tier", Locked, message);
        *tier = Tier::None;
    }
}

fn replicate(
    saved: &Saved,
    settings: &SiteSettings,
    added: &streams::Added,
    config: &mut SiteConfig,
    found: &mut Exceptions,
) -> BTreeSet<StreamId> {
    let mut set_by_hub = BTreeSet::new();
    for camera in &mut config.cameras {
        let (hub, guard) = (wanted(settings, Some(&camera.id)), saved.guard.of(&camera.id));
        for (at, stream) in camera.streams.iter_mut().enumerate() {
            let (mut mode, is_locked) = match at {
                0 => (hub.replicate, guard.is_main_locked),
                _ => (added.get(&stream.id).copied().flatten().or(hub.replicate_sub), guard.is_sub_locked),
            };
            let (id, own, key) = (&stream.id, stream.replicate, replicate_key(settings, &camera.id, at > 0));
            if config.fleet.stated.replicate.contains(id) {
                if mode.is_some() {
                    found.in_file(&key, &format!("replicate = \"{}\" for {id}", own.name()));
                }
                continue;
            }
            // The lock follows a stream that the file has moved to another position.
            let is_locked = is_locked || saved.private.iter().any(|device| device.stream == *id);
            if mode == Some(ReplicationMode::Scheduled) && config.uplink.windows.is_empty() {
                let message =
                    format!("\"scheduled\" is ignored for {id}: without windows, nothing would be sent");
                found.add(&key, Invalid, message);
                mode = None;
            }
            let asked = mode.unwrap_or(own);
            // Without the key in the file, `own` is what the file once stated for a camera that is now in the catalog.
            let least = if own.stays_at_site() { own } else { ReplicationMode::Live };
            stream.replicate = if is_locked { ReplicationMode::Never } else { asked.max(least) };
            if stream.replicate != asked {
                let message = format!(
                    "{id} stays \"{}\" instead of \"{}\": only the site can loosen it, by stating replicate for the \
                     stream in site.toml{}",
                    stream.replicate.name(),
                    asked.name(),
                    if own.stays_at_site() { "" } else { ", or fleet.unlock = true" },
                );
                let key = lock_key(saved, settings, &camera.id, at > 0);
                found.add(&key, Locked, message);
            }
            if stream.replicate != own && !own.stays_at_site() {
                set_by_hub.insert(id.clone());
            }
        }
    }
    set_by_hub
}

/// A replacement machine inherits a lock by this key, so it names no more than is locked. The lock of an added
/// stream has no key of its own, and passes to all streams of its camera but the first.
fn lock_key(saved: &Saved, settings: &SiteSettings, camera: &str, is_sub: bool) -> String {
    let (name, is_site_locked) = match is_sub {
        false => ("replicate", saved.guard.others.is_main_locked),
        true => ("replicate_sub", saved.guard.others.is_sub_locked),
    };
    match is_site_locked && !replicate_key(settings, camera, is_sub).starts_with("cameras.") {
        true => name.to_owned(),
        false => format!("cameras.{camera}.{name}"),
    }
}

/// The key that a stream's mode comes from.
fn replicate_key(settings: &SiteSettings, camera: &str, is_sub: bool) -> String {
    match settings.cameras.get(camera) {
        Some(own) if is_sub && own.replicate_sub.is_some() => format!("cameras.{camera}.replicate_sub"),
        Some(own) if own.replicate.is_some() => format!("cameras.{camera}.replicate"),
        _ if is_sub && settings.footage.replicate_sub.is_some() => "replicate_sub".to_owned(),
        _ => "replicate".to_owned(),
    }
}
