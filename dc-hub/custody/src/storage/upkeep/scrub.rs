//! Checks each site that this node keeps once a day, and at once the packs that a reader couldn't read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster::relay::call;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use service::state_file::VersionedState;
use service::workers::Worker;
use store::Store;
use tokio::sync::broadcast::error::RecvError;
use wire::{SiteId, UnixMicros};

use super::Upkeep;
use super::check::Check;
use super::damage::{Sample, Tally};
use super::pack_check::PackCheck;
use crate::storage::passes::{PassNotes, is_older};

call!(pub(super) RECHECK = "store/recheck": SiteId => ());
/// In the vault's folder.
const FILE: &str = "store-scrub";
const EVERY: Duration = Duration::from_secs(24 * 3600);
/// Somebody may restore what is lost.
const WHILE_LOST_EVERY: Duration = Duration::from_secs(3600);
const AFTER_FAILURE: Duration = Duration::from_secs(60);
/// Reading everything would cost more than keeping it.
const SHARE_A_DAY: f64 = 0.001 / 30.0;
const TICK: Duration = Duration::from_secs(2);
/// Packs that readers have named, and that are read together.
const SUSPECTS_MAX: usize = 256;

/// When sites were last checked. One that has lost something is left out, so that it is checked again after a restart.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Checked {
    sites: BTreeMap<SiteId, UnixMicros>,
}

impl VersionedState for Checked {}

#[derive(Default)]
struct SiteScrub {
    checked: Option<UnixMicros>,
    found: Arc<Tally>,
    lost_objects: u64,
    failure: Option<(UnixMicros, String)>,
}

impl SiteScrub {
    fn is_due(&self, now: UnixMicros) -> bool {
        let (last, every) = match &self.failure {
            Some((at, _)) => (Some(*at), AFTER_FAILURE),
            None => (self.checked, if self.lost_objects > 0 { WHILE_LOST_EVERY } else { EVERY }),
        };
        last.is_none_or(|last| is_older(last, every, now))
    }
}

pub(super) async fn answer(upkeep: Arc<Upkeep>, site: SiteId) -> Result<(), String> {
    if upkeep.storage.log.state().site(&site).is_some() {
        upkeep.rechecks.lock().insert(site, None);
    }
    Ok(())
}

/// A site's keeper reports what it has lost, so it has to learn what another check has found.
pub(super) async fn tell_keeper(upkeep: &Upkeep, site: &SiteId) {
    let state = upkeep.storage.log.state();
    match state.site(site).and_then(|known| known.vault).filter(|_| !state.may_expire(site, upkeep.me())) {
        // If it is down, the next keeper checks the site anyway.
        Some(keeper) => drop(upkeep.storage.relay.ask(keeper, RECHECK, site).await),
        None => drop(upkeep.rechecks.lock().insert(site.clone(), None)),
    }
}

pub(super) async fn run(upkeep: &Upkeep, worker: &Worker) {
    let store = &upkeep.storage.ready().await;
    let mut notes = PassNotes::<Checked>::open(store, FILE, "the object store is checked again");
    let known = |(site, at): (&SiteId, &UnixMicros)| {
        (site.clone(), SiteScrub { checked: Some(*at), ..SiteScrub::default() })
    };
    let mut sites: BTreeMap<_, _> = notes.saved().sites.iter().map(known).collect();
    let mut keys = SiteScrub::default();
    loop {
        let (kept, now) = (upkeep.storage.kept_sites(), wire::clock::wall());
        sites.retain(|site, _| kept.binary_search(site).is_ok());
        upkeep.rechecks.lock().retain(|site, _| kept.binary_search(site).is_ok());
        for site in kept {
            sites.entry(site).or_default();
        }
        if keys.is_due(now) {
            keys = checked(upkeep, store, None, keys).await;
        }
        // One site at a time, so that the status stays fresh.
        let asked = upkeep.rechecks.lock().pop_first();
        let due = sites.iter().find(|(_, scrub)| scrub.is_due(now)).map(|(site, _)| site.clone());
        let next = asked.or(due.map(|site| (site, None)));
        let pause = if next.is_some() { TICK / 20 } else { TICK };
        if let Some((site, found)) = next {
            let before = sites.remove(&site).unwrap_or_default();
            let after = match found {
                Some(found) => SiteScrub { found: Arc::new(found), lost_objects: 0, ..before },
                None => checked(upkeep, store, Some(&site), before).await,
            };
            sites.insert(site, after);
        }
        for scrub in sites.values_mut().filter(|scrub| scrub.found.found() > 0) {
            let found = scrub.found.clone();
            let lost = upkeep.in_archive(move |archive| Ok(found.without_copy(archive))).await;
            scrub.lost_objects = lost.unwrap_or(scrub.lost_objects);
        }
        report(upkeep, sites.values().chain([&keys]));

        let whole = sites.iter().filter(|(_, scrub)| scrub.lost_objects == 0 && scrub.failure.is_none());
        let now = Checked {
            sites: whole.filter_map(|(site, scrub)| Some((site.clone(), scrub.checked?))).collect(),
        };
        notes.save_if_changed(now).await;
        worker.rest(pause).await;
    }
}

/// Checks a site, or without one the keys.
async fn checked(upkeep: &Upkeep, store: &Store, site: Option<&SiteId>, before: SiteScrub) -> SiteScrub {
    let tally = Mutex::default();
    let sample = Sample { share: SHARE_A_DAY, seed: wire::clock::seed() };
    let check = Check { upkeep, store, sample, accepted_since: UnixMicros::MAX, tally: &tally };
    let outcome = match site {
        Some(site) => async { check.delete_unnamed(site, check.site(site).await?).await }.await,
        None => check.keys().await,
    };
    let (found, now) = (Arc::new(tally.into_inner()), wire::clock::wall());
    match outcome {
        Ok(()) => SiteScrub { checked: Some(now), found, ..SiteScrub::default() },
        Err(error) => {
            let why = site.map_or_else(|| format!("{error:#}"), |site| format!("site {site}: {error:#}"));
            if before.failure.is_none() {
                tracing::info!(why, "can't check the object store now");
            }
            // What was lost before still is.
            let found = if found.found() > before.found.found() { found } else { before.found };
            SiteScrub { failure: Some((now, why)), found, ..before }
        }
    }
}

/// The job is done as of the check that is longest ago.
fn report<'a>(upkeep: &Upkeep, all: impl Iterator<Item = &'a SiteScrub> + Clone) {
    let mut status = upkeep.storage.shared.upkeep.lock();
    status.lost_objects = all.clone().map(|scrub| scrub.lost_objects).sum();
    let failure = all.clone().find_map(|scrub| scrub.failure.clone());
    status.verification.note(failure.map_or(Ok(()), |(_, why)| Err(why)), wire::clock::wall());
    status.verification.done_us = all.map(|scrub| scrub.checked).min().flatten();
}

pub(super) async fn check_suspects(upkeep: &Upkeep, worker: &Worker) {
    let store = &upkeep.storage.ready().await;
    let mut suspects = store.suspects();
    loop {
        let first = match suspects.recv().await {
            Ok(suspect) => suspect,
            Err(RecvError::Lagged(_)) => continue, // the next reader names them again
            Err(RecvError::Closed) => return,
        };
        let more = std::iter::from_fn(|| suspects.try_recv().ok());
        let mut by_site = BTreeMap::<SiteId, BTreeSet<_>>::new();
        for (ledger, id) in [first].into_iter().chain(more).take(SUSPECTS_MAX) {
            if let Some(site) = store.archive().ledger(&ledger).and_then(|record| record.site().ok()) {
                by_site.entry(site).or_default().insert((ledger, id));
            }
        }
        for (site, packs) in by_site {
            let tally = Mutex::<Tally>::default();
            let check = PackCheck { upkeep, store, site: &site, tally: &tally };
            if let Err(error) = check.read(packs.into_iter().collect()).await {
                tracing::warn!(%site, %error, "can't check a pack that a reader has found damaged");
                worker.record_error(error);
            }
            if tally.into_inner().found() > 0 {
                tell_keeper(upkeep, &site).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_is_checked_daily_and_sooner_after_a_loss_or_a_failure() {
        let at = UnixMicros(1_000_000_000_000);
        let whole = || SiteScrub { checked: Some(at), ..SiteScrub::default() };
        let due_after =
            |scrub: SiteScrub| [AFTER_FAILURE, WHILE_LOST_EVERY, EVERY].map(|time| scrub.is_due(at + time));
        assert_eq!(due_after(whole()), [false, false, true]);
        assert_eq!(due_after(SiteScrub { lost_objects: 1, ..whole() }), [false, true, true]);
        assert_eq!(due_after(SiteScrub { failure: Some((at, String::new())), ..whole() }), [true; 3]);
        assert!(SiteScrub::default().is_due(at) && whole().is_due(at - EVERY));
    }
}
