//! Keeps a bucket with versions in order: what a rebuild needs stays locked, and what the hub has deleted is really removed.
//! `docs/design/store-keys.md` gives the reasons.
//!
//! | module | holds |
//! |---|---|
//! | `care` | what is done with each object (pure) |
//! | `agenda` | in which order (pure) |
//! | `tending` | one pass over a site's objects, or the hub's own |
//!
//! A keeper looks after its sites. Every full node looks after the hub's own objects, which are few.

mod agenda;
mod care;
mod tending;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::status::{BucketBehaviour, BucketLock, NodeProtection, StoreJob, StoreLock};
use archive::Pack;
use control_log::ControlLog;
use decide::control::ControlState;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use service::state_file::VersionedState;
use service::workers::Worker;
use store::{LockSettings, Store, StoreError, StoreSettings};
use wire::{LedgerId, SiteId, UnixMicros};

use super::passes::{PassNotes, is_older};
use super::{RETRY_INTERVAL, Storage, check_generation};
use agenda::MissedLocks;
use care::{Pass, Rules};
use tending::{Leftover, MaintenancePass};

/// In the vault's folder.
const FILE: &str = "store-locks";
const TRY_EVERY: Duration = Duration::from_secs(6 * 3600);
const TEND_EVERY: Duration = Duration::from_secs(24 * 3600);
/// While the store lacks something that the hub needs, which somebody may be correcting.
const WHILE_LACKING_EVERY: Duration = Duration::from_secs(600);
const AFTER_FAILURE: Duration = Duration::from_secs(60);
/// However long the failed pass took: a new hold has no lock meanwhile.
const AFTER_FAILURE_MAX: Duration = Duration::from_secs(600);
const TICK: Duration = Duration::from_secs(2);
const DAY_S: f64 = 86_400.0;

/// A site, or without one the hub.
type Scope = Option<SiteId>;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Tended {
    at: Option<UnixMicros>,
    renewed: Option<Renewal>,
    leftover: Leftover,
    #[serde(skip)]
    failure: Option<(UnixMicros, String)>,
    /// Of the pass that has failed. The next waits for a multiple, since it repeats all requests.
    #[serde(skip)]
    wasted: Duration,
    #[serde(skip)]
    arrears: Arc<MissedLocks>,
}

/// The last pass that has renewed all locks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Renewal {
    began: UnixMicros,
    lock: LockSettings,
    /// With the holds of the last pass of any kind. `None` for the hub's own objects.
    rules: Option<Rules>,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Saved {
    /// The store that the passes were made in. Releases up to 0.5.0 didn't note it.
    #[serde(default)]
    store: Option<StoreIdentity>,
    scopes: Vec<(Scope, Tended)>,
}

impl VersionedState for Saved {}

/// A copy of a bucket has none of its locks, so what is known of one store says nothing about another.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct StoreIdentity {
    place: Option<String>,
    generation: u32,
}

/// What applies to a scope now.
struct Present {
    now: UnixMicros,
    lock: Option<LockSettings>,
    rules: Option<Rules>,
}

impl Tended {
    /// Unless the settings or the retention have changed since.
    fn renewal(&self, present: &Present) -> Option<&Renewal> {
        let retention = |rules: &Option<Rules>| rules.as_ref().map(|rules| rules.retention.clone());
        let is_same = |last: &&Renewal| {
            Some(last.lock) == present.lock && retention(&last.rules) == retention(&present.rules)
        };
        self.renewed.as_ref().filter(is_same)
    }

    fn lacks_holds(&self, present: &Present) -> bool {
        let known = self.renewed.iter().flat_map(|last| &last.rules).flat_map(|rules| &rules.holds);
        let mut holds = present.rules.iter().flat_map(|rules| &rules.holds);
        present.lock.is_some() && holds.any(|hold| !known.clone().any(|known| known == hold))
    }

    fn is_renewal_older(&self, present: &Present, age: impl Fn(LockSettings) -> Duration) -> bool {
        let is_old =
            |lock| self.renewal(present).is_none_or(|last| is_older(last.began, age(lock), present.now));
        present.lock.is_some_and(is_old)
    }

    /// The greatest comes first.
    fn urgency(&self, present: &Present) -> Option<u8> {
        let retry = present
            .lock
            .map_or(AFTER_FAILURE, |lock| AFTER_FAILURE.min(lock.clock_margin()))
            .max(AFTER_FAILURE_MAX.min(10 * self.wasted))
            .min(present.lock.map_or(Duration::MAX, |lock| lock.renew_every() / 2));
        if self.failure.as_ref().is_some_and(|(at, _)| !is_older(*at, retry, present.now)) {
            None
        } else if self.lacks_holds(present) {
            Some(2)
        } else if self.is_renewal_older(present, |lock| lock.renew_every()) {
            Some(1)
        } else {
            self.at.is_none_or(|at| is_older(at, TEND_EVERY, present.now)).then_some(0)
        }
    }
}

/// From then on, each pack is uploaded with a lock that fits its retention and holds.
pub(super) fn limit_locks(store: &Store, log: ControlLog) {
    store.limit_locks(move |site: &SiteId, ledger: &LedgerId, pack: &Pack, dating: &archive::Dating| {
        Rules::of(&log.state(), site).need((site, ledger), pack, dating).kept_until
    });
}

/// What is known before any site is looked at.
pub(super) fn describe(
    settings: Option<&StoreSettings>,
    bucket: Option<BucketBehaviour>,
    state: &ControlState,
) -> NodeProtection {
    let lock = settings.and_then(|settings| settings.lock).map(|lock| StoreLock {
        days: lock.length.as_secs_f64() / DAY_S,
        mode: lock.mode,
        past_retention: lock.past_retention,
    });
    let ages = state.sites().keys().filter(|_| lock.is_some()).filter_map(|site| {
        let retention = state.store_retention(site);
        retention.cameras.values().chain([&retention.other_cameras]).filter_map(|limits| limits.age_max).min()
    });
    let shortest_retention_days = ages.min().map(|age| age.as_secs_f64() / DAY_S);
    NodeProtection { bucket, lock, shortest_retention_days, ..NodeProtection::default() }
}

impl Storage {
    pub fn protection(&self) -> NodeProtection {
        self.shared.protection.lock().clone()
    }
}

struct Job<'a> {
    storage: &'a Storage,
    store: &'a Store,
    tried: Mutex<StoreJob>,
    scopes: Mutex<BTreeMap<Scope, Tended>>,
}

pub(super) async fn run(storage: &Storage, worker: &Worker) {
    let store = &storage.ready().await;
    let mut notes = PassNotes::<Saved>::open(store, FILE, "all locks in the object store are renewed");
    let scopes = Mutex::new(notes.saved().scopes.iter().cloned().collect());
    let job = Job { storage, store, tried: Mutex::default(), scopes };
    let mut tended_store = notes.saved().store.clone().unwrap_or_else(|| job.identity());
    let work = async {
        let mut tried_at = None;
        loop {
            if job.forget_other_store(&mut tended_store) {
                tried_at = None;
            }
            if tried_at.is_none_or(|at| is_older(at, job.try_every(), wire::clock::wall())) {
                job.try_out().await;
                tried_at = Some(wire::clock::wall());
            }
            if job.tend_most_urgent().await {
                continue;
            }
            job.report();
            let scopes = job.scopes.lock().clone().into_iter().collect();
            notes.save_if_changed(Saved { store: Some(tended_store.clone()), scopes }).await;
            worker.rest(TICK).await;
        }
    };
    // A pass over a large site takes minutes, and a new hold or a late renewal must show meanwhile.
    let reports = async {
        loop {
            job.report();
            worker.rest(TICK).await;
        }
    };
    tokio::join!(work, reports);
}

impl Job<'_> {
    fn settings(&self) -> Option<StoreSettings> {
        self.storage.config.now().store.clone()
    }

    fn identity(&self) -> StoreIdentity {
        let place = self.settings().as_ref().map(StoreSettings::place);
        StoreIdentity { place, generation: self.store.keyring().generation() }
    }

    /// Forgets all passes if they were made in another store than the present one, and returns whether they were.
    fn forget_other_store(&self, tended_store: &mut StoreIdentity) -> bool {
        let is_other = std::mem::replace(tended_store, self.identity()) != *tended_store;
        if is_other {
            self.scopes.lock().clear();
        }
        is_other
    }

    fn try_every(&self) -> Duration {
        let known = self.storage.protection();
        let is_lacking = known.bucket.is_none_or(|bucket| {
            (bucket.has_versions && !bucket.may_remove_versions)
                || (known.lock.is_some() && bucket.lock != BucketLock::Holds)
        });
        match self.tried.lock().failure {
            Some(_) => RETRY_INTERVAL,
            None if is_lacking => WHILE_LACKING_EVERY,
            None => TRY_EVERY,
        }
    }

    async fn try_out(&self) {
        let tried = async {
            if self.store.bucket().is_s3() {
                self.store.check_marker().await?;
            }
            self.store.bucket().try_out().await
        };
        let outcome =
            tried.await.map(drop).map_err(|error| format!("can't try what the store does: {error}"));
        self.tried.lock().note(outcome, wire::clock::wall());
    }

    /// Empty unless the hub can work with the bucket's versions.
    fn present(&self, state: &ControlState) -> Vec<(Scope, Present)> {
        let (bucket, now) = (self.store.bucket(), wire::clock::wall());
        let lock = bucket.working_lock();
        if lock.is_none()
            && !bucket.behaviour().is_some_and(|tried| tried.has_versions && tried.may_remove_versions)
        {
            return Vec::new();
        }
        let kept = state.sites().keys().filter(|site| state.may_expire(site, self.storage.relay.me()));
        let sites = kept.map(|site| (Some(site.clone()), Some(Rules::of(state, site))));
        [(None, None)]
            .into_iter()
            .chain(sites)
            .map(|(scope, rules)| (scope, Present { now, lock, rules }))
            .collect()
    }

    /// Returns whether there was anything to do.
    async fn tend_most_urgent(&self) -> bool {
        let state = self.storage.log.state();
        let present = self.present(&state);
        let next = {
            let mut scopes = self.scopes.lock();
            if self.store.bucket().behaviour().is_some() {
                // What is uploaded meanwhile has no lock.
                if self.store.bucket().working_lock().is_none() {
                    scopes.values_mut().for_each(|tended| tended.renewed = None);
                }
                scopes.retain(|scope, _| present.binary_search_by(|(own, _)| own.cmp(scope)).is_ok());
            }
            let due = present.into_iter().filter_map(|(scope, present)| {
                let before = scopes.get(&scope).cloned().unwrap_or_default();
                let urgency = before.urgency(&present)?;
                // The locks that were renewed longest ago end first.
                let renewed = before.renewed.as_ref().filter(|_| urgency > 0).map(|last| last.began);
                Some(((urgency, std::cmp::Reverse((renewed, before.at))), scope, present, before))
            });
            due.max_by_key(|(order, ..)| *order)
        };
        let Some((_, scope, present, before)) = next else { return false };
        // A pass may wait for a quota, but not for so long that the locks of other scopes end meanwhile.
        let patience = present.lock.map_or(Duration::MAX, |lock| lock.renew_every() / 8);
        let tended = store::patiently(patience, self.tend(&state, &scope, &present, &before)).await;
        let after = tended.unwrap_or_else(|(error, arrears)| {
            let why =
                scope.as_ref().map_or_else(|| error.to_string(), |site| format!("site {site}: {error}"));
            if before.failure.is_none() {
                tracing::warn!(why, "can't renew locks or remove versions in the object store");
            }
            let now = wire::clock::wall();
            Tended { failure: Some((now, why)), wasted: now.since(present.now), arrears, ..before.clone() }
        });
        self.scopes.lock().insert(scope, after);
        true
    }

    async fn tend(
        &self,
        state: &ControlState,
        scope: &Scope,
        present: &Present,
        before: &Tended,
    ) -> Result<Tended, (StoreError, Arc<MissedLocks>)> {
        let not_begun = |error| (error, before.arrears.clone());
        self.store.check_marker().await.map_err(not_begun)?;
        check_generation(self.store, state).await.map_err(not_begun)?;
        let may_remove = state.deletion_permit().is_some()
            && self.store.bucket().behaviour().is_some_and(|tried| tried.may_remove_versions);
        let renews = before.is_renewal_older(present, |lock| lock.renew_every());
        let renewed = before.renewal(present).map(|last| last.began);
        let Present { now, lock, rules } = present;
        let pass = Pass { now: *now, lock: *lock, renews, renewed, may_remove };
        let mut tending = MaintenancePass::new(self.store, pass, &before.arrears);
        let outcome = match scope.as_ref().zip(rules.as_ref()) {
            Some((site, rules)) => tending.site(site, rules).await,
            None => tending.hub(state).await,
        };
        let leftover = tending.finish(outcome)?;
        let began = renewed.filter(|_| !renews).unwrap_or(*now);
        let renewed = lock.map(|lock| Renewal { began, lock, rules: rules.clone() });
        Ok(Tended { at: Some(*now), renewed, leftover, ..Tended::default() })
    }

    fn report(&self) {
        let (state, now) = (self.storage.log.state(), wire::clock::wall());
        let (present, scopes, new) = (self.present(&state), self.scopes.lock(), Tended::default());
        let all = || present.iter().map(|(scope, present)| (scopes.get(scope).unwrap_or(&new), present));
        let is_unlocked = all().any(|(tended, present)| {
            tended.lacks_holds(present) || tended.is_renewal_older(present, |lock| lock.length)
        });
        let leftover = all().map(|(tended, _)| tended.leftover).fold(Leftover::default(), Leftover::and);
        let failure = all().find_map(|(tended, _)| Some(tended.failure.clone()?.1));
        let failure = self.tried.lock().failure.clone().map(|failure| failure.why).or(failure);
        let described = describe(self.settings().as_ref(), self.store.bucket().behaviour(), &state);

        let mut known = self.storage.shared.protection.lock();
        let mut upkeep = known.upkeep.clone();
        upkeep.note(failure.map_or(Ok(()), Err), now);
        upkeep.done_us = all().map(|(tended, _)| tended.at).min().flatten();
        *known = NodeProtection {
            unlocked_since_us: is_unlocked.then(|| known.unlocked_since_us.unwrap_or(now)),
            deleted_bytes: leftover.bytes,
            deleted_until_us: leftover.until,
            upkeep,
            ..described
        };
    }
}

#[cfg(test)]
mod tests {
    use api::status::LockMode;
    use decide::control::HoldSpec;

    use super::*;

    #[test]
    fn a_new_hold_comes_first_then_renewals_and_then_the_daily_pass() {
        let hours = |count: u64| Duration::from_secs(count * 3600);
        let lock = LockSettings { length: hours(96), mode: LockMode::Compliance, past_retention: false };
        let rules = Rules::of(&ControlState::default(), &SiteId::new("shop-1").unwrap());
        let began = UnixMicros(0);
        let renewed = Some(Renewal { began, lock, rules: Some(rules.clone()) });
        let tended = Tended { at: Some(began), renewed, ..Tended::default() };
        let urgency = |after, lock, rules: &Rules| {
            tended.urgency(&Present { now: began + hours(after), lock, rules: Some(rules.clone()) })
        };
        assert_eq!([23, 24, 48].map(|after| urgency(after, Some(lock), &rules)), [None, Some(0), Some(1)]);
        assert_eq!(urgency(1, Some(LockSettings { length: hours(200), ..lock }), &rules), Some(1));
        let mut longer = rules.clone();
        longer.retention.other_cameras.age_max = Some(hours(9999));
        assert_eq!(urgency(1, Some(lock), &longer), Some(1));
        let hold = r#"{"cameras":[],"from":1,"to":2,"until":3,"reason":"a theft","by":"tester"}"#;
        let held = Rules { holds: vec![serde_json::from_str::<HoldSpec>(hold).unwrap()], ..rules };
        assert_eq!([Some(lock), None].map(|lock| urgency(1, lock, &held)), [Some(2), None]);

        let failed = Tended { failure: Some((began, String::new())), wasted: hours(5), ..tended.clone() };
        let after_failure = |after| {
            failed.urgency(&Present { now: began + after, lock: Some(lock), rules: Some(held.clone()) })
        };
        assert_eq!([AFTER_FAILURE, AFTER_FAILURE_MAX].map(after_failure), [None, Some(2)]);
    }
}
