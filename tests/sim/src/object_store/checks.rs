//! The invariants that hold at every moment.

use api::status::WorkerState;
use wire::{LedgerId, RangeSet, UnixMicros};

use super::event::PromisedHold;
use super::world::{SITES, StoreWorld};
use crate::reach::State;
use crate::violation::Invariant;

impl StoreWorld {
    /// Whatever a site has had acknowledged can be read from the store alone, unless it has expired.
    pub(super) fn check_acked(&mut self, site: usize, ledger: &LedgerId) {
        let recorded = &self.sites[site].ledgers[ledger];
        let lost = recorded.ever_acked.difference(&self.bucket.accounts_for(ledger, recorded));
        if !lost.is_empty() {
            self.violate(
                Invariant::Stored,
                format!("s{site} has {ledger} {lost:?} acked, which the store lacks"),
            );
        }
    }

    pub(super) fn check_all_acked(&mut self) {
        for site in 0..SITES {
            for ledger in Vec::from_iter(self.sites[site].ledgers.keys().cloned()) {
                self.check_acked(site, &ledger);
            }
        }
    }

    /// These expire now. They must be old enough, the log must have approved it, and no hold may have promised to keep them.
    pub(super) fn check_may_expire(&mut self, site: usize, ledger: &LedgerId, seqs: &RangeSet) {
        let (now, of_site) = (self.time.wall(), &self.sites[site]);
        let camera = of_site.cameras.iter().find(|id| id.local() == ledger.stream.camera());
        // What a node has salvaged is in a ledger of its own.
        let Some((recorded, camera)) = of_site.ledgers.get(ledger).zip(camera) else { return };
        let approved_until = self.log.expiry(&of_site.name).and_then(|expiry| expiry.marks.of(Some(camera)));
        let broken = seqs.values().find_map(|seq| {
            let segment = recorded.segment(seq)?;
            let (start, end) = (UnixMicros(segment.start_us), UnixMicros(segment.end_us));
            let keeps = |PromisedHold { spec, certain_from }: &PromisedHold| {
                let late = certain_from.cameras.get(camera).copied().or(certain_from.other_cameras);
                let from = late.map_or(spec.from, |late| late.max(spec.from));
                let is_of_camera = spec.cameras.is_empty() || spec.cameras.contains(camera);
                is_of_camera && now < spec.until && from < spec.to && start < spec.to && end > from
            };
            let (invariant, how) = match of_site.holds.iter().find(|(_, hold)| keeps(hold)) {
                _ if end >= now - self.settings.retention => (Invariant::Retention, "too early".to_owned()),
                _ if Some(end) > approved_until => (Invariant::Retention, "without an approval".to_owned()),
                hold => (Invariant::Holds, format!("under hold {}", hold?.0)),
            };
            Some((invariant, format!("{ledger} {seq} of s{site} expires {how}")))
        });
        broken.into_iter().for_each(|(invariant, what)| self.violate(invariant, what));
    }

    /// No job has ended, and what has expired stays so.
    pub(super) fn check_node(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let Some(parts) = node.running.as_ref().map(|running| &running.parts) else { return };
        // A job that has ended is started again, so only its last error may be left to tell.
        let failed = parts.workers.list().into_iter().filter(|worker| {
            let error = worker.last_error.as_ref().map_or("", |error| &error.message);
            worker.state == WorkerState::Failed
                || error.starts_with("panicked")
                || error == "ended unexpectedly"
        });
        let mut broken =
            Vec::from_iter(failed.map(|worker| (Invariant::Jobs, format!("h{index}: {worker:?}"))));
        for (ledger, record) in parts.vault.archive().ledgers() {
            let seen = node.seen_expired.entry(ledger.clone()).or_default();
            *seen = seen.union(&record.expired());
            let revived = seen.difference(&record.expired()).union(&seen.intersection(&record.present()));
            if !revived.is_empty() {
                broken.push((
                    Invariant::Indexes,
                    format!("h{index} holds {ledger} {revived:?}, which has expired"),
                ));
            }
        }
        let store = parts.storage.store();
        let waits =
            store.is_some_and(|store| self.sites.iter().any(|site| store.followed(&site.name).waiting > 0));
        self.reach.note_if(waits, State::IndexObjectWaited);
        broken.into_iter().for_each(|(invariant, what)| self.violate(invariant, what));
    }
}
