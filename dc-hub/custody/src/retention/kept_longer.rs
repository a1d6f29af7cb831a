//! Finds the places that keep footage for longer than was asked. Pure.
//!
//! A copy for which nobody has set a limit is measured by the limit of the other one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api::status::{AppliedLimit, AppliedRetention, KeptLonger};
use catalog::keep::SiteKeep;
use decide::control::SiteRecord;
use decide::control::retention::SiteRetention;
use decide::{CameraId, SiteId};

use super::at_sites::{Knowledge, asked_retention};

const DAY_S: f64 = 86_400.0;

/// For people: "3 days".
pub fn days(length: Duration) -> String {
    match (length.as_secs_f64() / DAY_S * 1e4).round() / 1e4 {
        1.0 => "1 day".to_owned(),
        days => format!("{days} days"),
    }
}

/// `locked` is for how long the object store keeps footage whatever its retention is.
pub fn kept_longer(known: &Knowledge, locked: Option<Duration>) -> Vec<KeptLonger> {
    let mut partners = BTreeMap::<&str, Vec<_>>::new();
    for (machine, link) in known.links {
        for limit in link
            .outlook
            .retention
            .iter()
            .flat_map(|applied| &applied.limits)
            .filter(|limit| limit.site != machine.as_str())
        {
            partners.entry(&limit.site).or_default().push((machine, limit));
        }
    }
    let longer = |(site, record): (&SiteId, &Arc<SiteRecord>)| match record.removed {
        None => of_site(known, site, partners.get(site.as_str()).map_or(&[], Vec::as_slice), locked),
        Some(_) => Vec::from_iter(of_removed_site(known, site)),
    };
    known.state.sites().iter().flat_map(longer).collect()
}

/// No plan changes a removed site, so the hub may keep its footage for longer than its profiles ask by now. A limit that was stated
/// for the site itself is as asked.
fn of_removed_site(known: &Knowledge, site: &SiteId) -> Option<KeptLonger> {
    let state = known.state;
    let plan = state.fleet().site(site).map(|planned| planned.plan.clone()).unwrap_or_default();
    if state.site_rule(site).age != plan.resolved.hub.age {
        return None;
    }
    let labels = state.accounts().labels(site).cloned().unwrap_or_default();
    let asked = plan.resolved_with(state.fleet().profiles(), &labels).resolved.hub.age;
    let asked = asked.or(state.retention_rules().default.age)?.at_most()?;
    let kept = state.retention_rules().of_site(site, known.configured).other_cameras.age_max;
    let why = "no profile changes a removed site; see `holdfast retention set`";
    Place::new("hub", asked, kept, why).if_longer(site, None)
}

fn of_site(
    known: &Knowledge,
    site: &SiteId,
    partners: &[(&SiteId, &AppliedLimit)],
    locked: Option<Duration>,
) -> Vec<KeptLonger> {
    let state = known.state;
    let keep =
        state.fleet().site_settings(site).map(|(_, settings)| SiteKeep::of(settings)).unwrap_or_default();
    let (at_site, at_hub) =
        (asked_retention(site, &keep), state.retention_rules().of_site(site, known.configured));
    let kept_at_hub = state.kept_retention(site, known.configured, ..);
    let applied = known.links.get(site).and_then(|link| link.outlook.retention.as_ref());
    let named = applied
        .iter()
        .flat_map(|applied| &applied.limits)
        .filter_map(|limit| CameraId::new(format!("{site}/{}", limit.camera.as_ref()?)).ok());
    let cameras: BTreeSet<_> = [&at_site, &at_hub, &kept_at_hub]
        .into_iter()
        .flat_map(|all| all.cameras.keys().cloned())
        .chain(named)
        .collect();
    let mut found = Vec::<KeptLonger>::new();
    for camera in [None].into_iter().chain(cameras.iter().map(Some)) {
        let age = |all: &SiteRetention| camera.map_or(all.other_cameras, |camera| all.of(camera)).age_max;
        let Some((of_site, of_hub)) = age(&at_site).or(age(&at_hub)).zip(age(&at_hub).or(age(&at_site)))
        else {
            continue;
        };
        let (kept, why) = at_machine(applied, (site, camera), age(&at_site));
        let why_hub =
            if age(&at_hub).is_some() { "the change still waits" } else { "no limit is set for the hub" };
        let mut places = vec![
            Place::new("site", of_site, kept, why),
            Place::new("hub", of_hub, age(&kept_at_hub), why_hub),
        ];
        places
            .extend(locked.map(|_| Place::new("store", of_hub, locked, "store.lock_past_retention is set")));
        for (machine, limit) in partners {
            let pair = state.partner_of(site).filter(|pair| pair.site == **machine);
            // A stolen recorder can name any site.
            if pair.is_some()
                || state.site(site).is_some_and(|record| record.former_partners.contains_key(*machine))
            {
                let stated = pair
                    .and_then(|pair| pair.keep_days_max)
                    .map(|days| Duration::from_secs_f64(f64::from(days) * DAY_S));
                let why = if stated.is_some() {
                    "the change waits, or its fleet.keep_days_min is longer"
                } else {
                    "the pair sets no limit"
                };
                places.push(Place::new(
                    "partner",
                    stated.unwrap_or(of_site),
                    limit.keep_s.map(Duration::from_secs),
                    why,
                ));
            }
        }
        for one in places.iter().filter_map(|place| place.if_longer(site, camera)) {
            if !found.iter().any(|other| other.camera.is_none() && other.detail == one.detail) {
                found.push(one);
            }
        }
    }
    found
}

/// For how long the site itself keeps it, and why that would be too long.
fn at_machine(
    applied: Option<&AppliedRetention>,
    (site, camera): (&SiteId, Option<&CameraId>),
    asked: Option<Duration>,
) -> (Option<Duration>, &'static str) {
    let Some((applied, limit)) =
        applied.and_then(|all| Some((all, all.of(site.as_str(), camera.map(CameraId::local))?)))
    else {
        return (None, "the site hasn't said what it applies");
    };
    let why = match asked {
        _ if limit.in_file => "its site.toml says so",
        None => "only the hub has a limit; see `holdfast retention set --everywhere`",
        Some(_) if limit.keep_s == Some(applied.floor_s) => {
            "that is the fleet.keep_days_min in its site.toml"
        }
        Some(_) => "the change still waits",
    };
    (limit.keep_s.map(Duration::from_secs), why)
}

struct Place {
    name: &'static str,
    asked: Duration,
    kept: Option<Duration>,
    why: &'static str,
}

impl Place {
    fn new(name: &'static str, asked: Duration, kept: Option<Duration>, why: &'static str) -> Self {
        Self { name, asked, kept, why }
    }

    fn if_longer(&self, site: &SiteId, camera: Option<&CameraId>) -> Option<KeptLonger> {
        let Self { name, asked, kept, why } = *self;
        let detail = match kept {
            // Sites report whole seconds.
            Some(kept) if kept <= asked + Duration::from_secs(1) => return None,
            Some(kept) => {
                format!("stays at the {name} for {} instead of {} ({why})", days(kept), days(asked))
            }
            None => format!("may stay at the {name} for longer than {} ({why})", days(asked)),
        };
        Some(KeptLonger {
            site: site.to_string(),
            camera: camera.map(|camera| camera.local().to_owned()),
            place: name.to_owned(),
            asked_days: asked.as_secs_f64() / DAY_S,
            kept_days: kept.map(|kept| kept.as_secs_f64() / DAY_S),
            detail,
        })
    }
}
