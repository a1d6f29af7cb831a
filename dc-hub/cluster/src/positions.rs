//! Notices that the whole control log has gone back, which no node can tell another: sites and the store remember its positions.
//!
//! A position that a site is told has a seal. Otherwise one stolen recorder could suspend deletion for the whole hub.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use control_log::{ControlLog, SeenEntry};
use decide::control::{ControlLogId, ControlState, LogPosition};
use decide::epoch::Generation;
use decide::{SiteId, Term};
use tokio::sync::watch;
use wire::{UnixMicros, proto};

/// Domain separation: no other use of BLAKE3 produces the same hashes.
const SEAL_CONTEXT: &str = "holdfast 2026-12 position of the control log v1";
/// Between two attempts while there is no leader.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How long a node that has started waits for sites that may know of later holds.
const SITES_AWAITED_MAX: Duration = Duration::from_secs(10);

/// Clones share it.
#[derive(Clone)]
pub struct SitePositions {
    log: ControlLog,
    shown: Arc<watch::Sender<Shown>>,
}

#[derive(Default)]
struct Shown {
    greeted: BTreeSet<SiteId>,
    /// What sites have seen and this node hasn't, until it knows whether it only lags.
    missed: BTreeMap<SiteId, SeenEntry>,
}

impl SitePositions {
    pub fn new(log: &ControlLog) -> Self {
        Self { log: log.clone(), shown: Arc::default() }
    }

    /// This node's, for a site.
    pub fn present(&self) -> Option<proto::LogPosition> {
        let state = self.log.state();
        Some(seal(state.lineage()?, SeenEntry { generation: state.generation(), at: state.at()? }))
    }

    pub fn note_hello(&self, site: &SiteId, hello: &proto::Hello) {
        let seen = hello.position.zip(self.log.state().lineage()).and_then(|(shown, log)| unseal(log, shown));
        let missed = seen.filter(|seen| self.log.misses(*seen));
        self.shown.send_modify(|shown| {
            shown.greeted.insert(site.clone());
            shown.missed.extend(missed.map(|missed| (site.clone(), missed)));
        });
    }

    /// While this is true, the site must get no holds from this node: it would drop later ones for them.
    pub fn knows_more(&self, site: &SiteId) -> bool {
        self.shown.borrow().missed.contains_key(site)
    }

    /// Returns when the sites have had their chance to show that the log went back.
    pub async fn await_sites(&self) {
        let (mut shown, state) = (self.shown.subscribe(), self.log.state());
        let all_greeted = shown.wait_for(|shown| in_service(&state).all(|site| shown.greeted.contains(site)));
        let _ = tokio::time::timeout(SITES_AWAITED_MAX, all_greeted).await;
        let _ = shown.wait_for(|shown| shown.missed.is_empty()).await; // `self` has the sender
    }

    /// Never returns.
    pub async fn check(&self) {
        let mut shown = self.shown.subscribe();
        loop {
            let missed =
                shown.wait_for(|shown| !shown.missed.is_empty()).await.map(|shown| shown.missed.clone());
            let Ok(missed) = missed else { return };
            check_seen(&self.log, missed.values().copied().collect()).await;
            self.shown.send_modify(|shown| shown.missed.retain(|site, seen| missed.get(site) != Some(seen)));
        }
    }
}

/// What follows the log may still have the holds of a generation that went back. A site would drop later ones for them.
pub fn is_of_earlier_generation(holds: &proto::Holds, log: Option<proto::LogPosition>) -> bool {
    log.is_some_and(|log| (holds.generation, holds.salt) < (log.generation, log.salt))
}

fn in_service(state: &ControlState) -> impl Iterator<Item = &SiteId> {
    state.sites().iter().filter(|(_, site)| site.removed.is_none() && !site.revoked).map(|(name, _)| name)
}

/// Returns when this node has all these entries, or a generation that was begun for their loss. That may need a majority.
pub async fn check_seen(log: &ControlLog, mut seen: Vec<SeenEntry>) {
    seen.retain(|one| log.misses(*one));
    while !seen.is_empty() {
        let index = committed(log).await;
        log.wait_for(|state| state.at().is_some_and(|at| at.index >= index)).await;
        seen.retain(|one| log.misses(*one));
        if let Some(lost) = seen.iter().max_by_key(|one| one.generation) {
            tracing::warn!(
                index = lost.at.index,
                "the control log lacks an entry that a site or the store has seen"
            );
            log.report_lost(*lost);
            // The generation may not begin, as when the majority is lost meanwhile.
            let begun = log.wait_for(|state| state.generation() > lost.generation);
            let _ = tokio::time::timeout(SITES_AWAITED_MAX, begun).await;
            seen.retain(|one| log.misses(*one));
        }
    }
}

/// Waits until the log has taken a barrier, and returns its index.
pub async fn committed(log: &ControlLog) -> u64 {
    loop {
        match crate::sharing::barrier(log).await {
            Ok(index) => return index,
            Err(error) => tracing::debug!(%error, "waiting for the control log"),
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// The key is the log's lineage, which is random and which no site is told.
fn seal(log: ControlLogId, SeenEntry { generation, at }: SeenEntry) -> proto::LogPosition {
    let mut hasher = blake3::Hasher::new_derive_key(SEAL_CONTEXT);
    for number in [log.0, generation.count, generation.salt, at.index, at.term.0] {
        hasher.update(&number.to_be_bytes());
    }
    let mut seal = [0; 8];
    hasher.update(&at.time.0.to_be_bytes()).finalize_xof().fill(&mut seal);
    proto::LogPosition {
        generation: generation.count,
        salt: generation.salt,
        index: at.index,
        term: at.term.0,
        time_us: at.time.0,
        seal: u64::from_be_bytes(seal),
    }
}

/// `None` if it is forged, or from another hub.
fn unseal(log: ControlLogId, shown: proto::LogPosition) -> Option<SeenEntry> {
    let seen = SeenEntry {
        generation: Generation { count: shown.generation, salt: shown.salt },
        at: LogPosition { index: shown.index, term: Term(shown.term), time: UnixMicros(shown.time_us) },
    };
    (seal(log, seen).seal == shown.seal).then_some(seen)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_can_show_only_positions_that_this_hub_has_told() {
        let at = LogPosition { index: 7, term: Term(2), time: UnixMicros(99) };
        let (log, seen) = (ControlLogId(5), SeenEntry { generation: Generation { count: 1, salt: 3 }, at });
        let told = seal(log, seen);
        assert_eq!(unseal(log, told), Some(seen));
        assert_eq!(unseal(ControlLogId(6), told), None);
        for forged in [
            proto::LogPosition { generation: 2, ..told },
            proto::LogPosition { salt: 4, ..told },
            proto::LogPosition { index: 8, ..told },
            proto::LogPosition { term: 3, ..told },
            proto::LogPosition { time_us: 100, ..told },
        ] {
            assert_eq!(unseal(log, forged), None);
        }
    }
}
