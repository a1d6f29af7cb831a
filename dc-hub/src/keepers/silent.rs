//! With an object store, the last seconds of a recorder that is gone must get there too. A recorder that comes back sends its
//! segment whole, so a needless salvage is only a second copy. Without a store it is done once the recorder is revoked: that one
//! never comes back, and its last seconds have no entry that anybody has signed.

use std::collections::BTreeMap;
use std::time::Instant;

use archive::LedgerSender;
use decide::HostId;
use decide::control::{ControlState, HostKind};
use vault::journal::JournaledSegment;
use vault::salvage::{is_overtaken, salvage_abandoned_segment};
use wire::SiteId;

use super::Keepers;
use super::tails::{SALVAGE_AFTER, SegmentName, TICK};

pub(super) async fn run(keepers: &Keepers) {
    let mut silent = BTreeMap::<SegmentName, Instant>::new();
    loop {
        keepers.log.wait_for(|state| keepers.keeping().has_store() || revoked(state).next().is_some()).await;
        tokio::time::sleep(TICK).await;
        let (state, before) = (keepers.log.state(), std::mem::take(&mut silent));
        let tails = match keepers.keeping().has_store() {
            true => keepers.vault.journal().all(),
            false => keepers.tails_of_revoked_recorders(&state),
        };
        for tail in tails {
            if keepers.is_stored(&tail) {
                keepers.vault.journal().forget(&tail.ledger, tail.segment);
                continue;
            }
            if is_overtaken(&keepers.vault, &tail) {
                keepers.salvage_unless_back(&state, &tail).await;
                continue;
            }
            let is_kept =
                state.site(&tail.site).is_none_or(|site| site.vault.is_none_or(|node| node == keepers.me));
            if !is_kept || !keepers.is_sender_gone(&state, &tail) {
                continue;
            }
            let name = (tail.ledger.clone(), tail.segment);
            let since = before.get(&name).copied().unwrap_or_else(wire::clock::now);
            if wire::clock::since(since) < SALVAGE_AFTER {
                silent.insert(name, since);
            } else {
                keepers.salvage_unless_back(&state, &tail).await;
            }
        }
    }
}

fn revoked(state: &ControlState) -> impl Iterator<Item = &SiteId> {
    state.sites().iter().filter(|(_, site)| !site.trusts(site.certificate)).map(|(name, _)| name)
}

impl Keepers {
    /// A session calls this once it is registered. Otherwise it could promise the site parts that are about to be forgotten.
    pub async fn wait_for_salvage(&self) {
        drop(self.salvaging.lock().await);
    }

    async fn salvage_unless_back(&self, state: &ControlState, tail: &JournaledSegment) {
        let _alone = self.salvaging.lock().await;
        if !self.is_sender_gone(state, tail) && !is_overtaken(&self.vault, tail) {
            return;
        }
        match salvage_abandoned_segment(&self.vault, tail).await {
            Ok(()) => self.storage.upload_now(&tail.site),
            Err(error) => {
                tracing::warn!(site = %tail.site, %error, "can't recover an unfinished segment; trying again later");
            }
        }
    }

    fn tails_of_revoked_recorders(&self, state: &ControlState) -> Vec<JournaledSegment> {
        let of_recorder =
            |site| self.vault.unfinished_segments_of(&LedgerSender::agent(site)).collect::<Vec<_>>();
        revoked(state).flat_map(of_recorder).collect()
    }

    /// Another node has received all of it.
    fn is_stored(&self, tail: &JournaledSegment) -> bool {
        let archive = self.vault.archive();
        let Ok(Some(seq)) = archive.seq_of(&tail.ledger, tail.segment) else { return false };
        archive.ledger(&tail.ledger).is_some_and(|record| record.stored().contains(seq.0))
    }

    /// The site, or the hub node whose standby has forwarded it.
    fn is_sender_gone(&self, state: &ControlState, tail: &JournaledSegment) -> bool {
        let record = self.vault.archive().ledger(&tail.ledger);
        let host = record.and_then(|record| HostId::new(&record.host).ok());
        match host.and_then(|host| state.hosts().get(&host)).map(|host| &host.spec.kind) {
            None => !(self.is_connected)(&tail.site),
            Some(HostKind::Node(node)) => self.is_down(*node),
            // This node may not hear it other than in the session that sends this.
            Some(HostKind::Site(_)) => false,
        }
    }
}
