//! Turns the guarded limits of the hub into a site's retention, and says where they differ from the hub's wish. Pure.

use std::time::Duration;

use catalog::keep::age_at_site;
use catalog::settings::{Decimal, ExceptionReason, FootageSettings, SiteSettings};
use retention::plan::RetentionPolicy;
use sender::storage::DAY_S;
use wire::UnixMicros;

use super::exceptions::Exceptions;
use super::guard::{FootageGuard, Guard, Limit};
use crate::config::SiteConfig;

const GB: f64 = 1e9;

/// The agent's running time.
#[derive(Clone, Copy)]
pub(super) struct RunningTime {
    pub(super) now: Duration,
    /// When it would have been zero, had the agent never stopped.
    pub(super) epoch: UnixMicros,
}

pub(super) fn layer(
    settings: &SiteSettings,
    guard: &Guard,
    config: &mut SiteConfig,
    time: RunningTime,
    found: &mut Exceptions,
) {
    let floor = Duration::from_secs_f64(config.fleet.keep_days_min * DAY_S);
    let age = |days: Decimal| Duration::from_secs_f64(f64::from(days) * DAY_S);
    let policy = |guard: &FootageGuard| RetentionPolicy {
        age_max: guard.days.applied.map(age),
        bytes_max: guard.gb.applied.map(|gb| (f64::from(gb) * GB) as u64),
    };
    config.fleet.keep = policy(&guard.others);
    config.fleet.camera_keep = guard.cameras.iter().map(|(id, guard)| (id.clone(), policy(guard))).collect();
    let waiting = guard.cameras.values().chain([&guard.others]).filter_map(|footage| footage.days.waiting);
    config.fleet.waiting_keep = age_at_site(None, waiting.map(|shorter| age(shorter.wanted)).min(), floor);
    for measure in [Measure::Days, Measure::Gb] {
        let explainer = Explainer { settings, guard, config, time, measure };
        explainer.explain(None, found);
        let in_file =
            config.cameras.iter().map(|camera| &camera.id).filter(|id| !guard.cameras.contains_key(*id));
        guard.cameras.keys().chain(in_file).for_each(|id| explainer.explain(Some(id), found));
    }
}

#[derive(Clone, Copy)]
enum Measure {
    Days,
    Gb,
}

impl Measure {
    fn key(self) -> &'static str {
        match self {
            Self::Days => "keep_days_max",
            Self::Gb => "keep_gb_max",
        }
    }

    fn set(self, footage: &FootageSettings) -> Option<Decimal> {
        match self {
            Self::Days => footage.keep_days_max,
            Self::Gb => footage.keep_gb_max,
        }
    }

    fn guarded(self, guard: &FootageGuard) -> Limit {
        match self {
            Self::Days => guard.days,
            Self::Gb => guard.gb,
        }
    }

    fn stated(self, policy: RetentionPolicy) -> Option<f64> {
        match self {
            Self::Days => policy.age_max.map(|age| age.as_secs_f64() / DAY_S),
            Self::Gb => policy.bytes_max.map(|bytes| bytes as f64 / GB),
        }
    }
}

struct Explainer<'a> {
    settings: &'a SiteSettings,
    guard: &'a Guard,
    config: &'a SiteConfig,
    time: RunningTime,
    measure: Measure,
}

impl Explainer<'_> {
    /// `None` stands for all cameras of which nothing else is said.
    fn explain(&self, camera: Option<&str>, found: &mut Exceptions) {
        let Self { settings, guard, config, measure, .. } = *self;
        let name = measure.key();
        let own = camera.and_then(|id| measure.set(settings.cameras.get(id)?));
        let Some(wanted) = own.or(measure.set(&settings.footage)) else { return };
        let key = camera.map_or_else(|| name.to_owned(), |id| format!("cameras.{id}.{name}"));
        let stated_for_all = measure.stated(config.archive.keep);
        let stated = camera.map_or(stated_for_all, |id| measure.stated(config.stated_keep(id)));
        let limit = measure.guarded(camera.map_or(&guard.others, |id| guard.of(id)));
        let is_like_others = camera.is_some() && own.is_none() && stated == stated_for_all;
        if is_like_others && (stated.is_some() || limit == measure.guarded(&guard.others)) {
            return;
        }
        if let Some(stated) = stated {
            return found.in_file(&key, &format!("{name} = {stated}"));
        }
        let floor = if matches!(measure, Measure::Days) { config.fleet.keep_days_min } else { 0.0 };
        if f64::from(wanted) < floor {
            let message = format!(
                "the hub's {key} = {wanted} counts as {floor}, which is the site's fleet.keep_days_min"
            );
            found.add(&key, ExceptionReason::BelowFloor, message);
        }
        let [before, after] =
            [limit.applied, Some(wanted)].map(|limit| limit.map(|limit| f64::from(limit).max(floor)));
        if let Some(shorter) = limit.waiting.filter(|_| before != after) {
            let [before, after] =
                [before, after].map(|limit| limit.map_or("no limit".to_owned(), |limit| limit.to_string()));
            let delay = config.fleet.shorten_after;
            let due =
                (!shorter.is_due(self.time.now, delay)).then(|| self.time.epoch + shorter.since + delay);
            let when = if due.is_some() { "" } else { ", as soon as it permits that" };
            found.delayed(&key, due, format!("the hub shortens {key} from {before} to {after}{when}"));
        }
    }
}
