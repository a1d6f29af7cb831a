//! Salvages the last seconds of a recorder that is gone, since only an entry can be exported, proven and put into an object store.
//! A recorder that comes back sends its segment whole, so a needless salvage is only a second copy.
//!
//! What a connected sender leaves unfinished is up to its session.

use decide::HostId;
use decide::control::{ControlState, HostKind};
use service::workers::Worker;
use vault::journal::JournaledSegment;
use vault::salvage::{Stalls, salvage_abandoned_segment};

use super::Keepers;
use super::tails::{SALVAGE_AFTER, TICK};

pub(super) async fn run(keepers: &Keepers, worker: &Worker) {
    let mut stalls = Stalls::new(SALVAGE_AFTER);
    loop {
        worker.rest(TICK).await;
        let (state, has_store) = (keepers.log.state(), keepers.keeping().has_store());
        let mut tails = keepers.vault.journal().all();
        tails.retain(|tail| {
            if has_store && keepers.is_stored(tail) {
                keepers.vault.forget_completed(&tail.ledger, tail.segment);
            }
            let is_kept =
                state.site(&tail.site).is_none_or(|site| site.vault.is_none_or(|node| node == keepers.me));
            is_kept && keepers.is_sender_gone(&state, tail)
        });
        // As they are now, without what was just forgotten.
        let left =
            tails.iter().filter_map(|tail| keepers.vault.journal().segment(&tail.ledger, tail.segment));
        for tail in stalls.due(wire::clock::now(), left) {
            keepers.salvage_unless_back(&state, &tail).await;
        }
    }
}

impl Keepers {
    /// A session calls this once it is registered. Otherwise it could promise the site parts that are about to be forgotten.
    pub async fn wait_for_salvage(&self) {
        drop(self.salvaging.lock().await);
    }

    async fn salvage_unless_back(&self, state: &ControlState, tail: &JournaledSegment) {
        let _alone = self.salvaging.lock().await;
        if !self.is_sender_gone(state, tail) {
            return;
        }
        match salvage_abandoned_segment(&self.vault, tail).await {
            Ok(()) => self.storage.upload_now(&tail.site),
            Err(error) => {
                tracing::warn!(site = %tail.site, %error, "can't recover an unfinished segment; trying again later");
            }
        }
    }

    /// Another node has received all of it.
    fn is_stored(&self, tail: &JournaledSegment) -> bool {
        let archive = self.vault.archive();
        let Ok(Some(seq)) = archive.seq_of(&tail.ledger, tail.segment) else { return false };
        archive.ledger(&tail.ledger).is_some_and(|record| record.stored().contains(seq.0))
            && archive.has_enough_of(&tail.ledger, seq)
    }

    /// The site, or the hub node whose standby has forwarded it.
    fn is_sender_gone(&self, state: &ControlState, tail: &JournaledSegment) -> bool {
        let host =
            self.vault.archive().map_ledger(&tail.ledger, |record| HostId::new(&record.host).ok()).flatten();
        match host.and_then(|host| state.hosts().get(&host)).map(|host| &host.spec.kind) {
            None => !(self.is_connected)(&tail.site),
            Some(HostKind::Node(node)) => self.is_down(*node),
            // This node may not hear it other than in the session that sends this.
            Some(HostKind::Site(_)) => false,
        }
    }
}
