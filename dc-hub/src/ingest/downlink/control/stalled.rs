//! Salvages what a connected sender doesn't complete. A recorder whose disk has failed goes on sending pictures, but no entries,
//! and only footage with an entry can be exported. A line that is too thin leaves segments whose rest never comes.
//!
//! The session's own task does it, so no entry arrives meanwhile, and the sender learns which parts have left the journal.

use std::time::Duration;

use vault::journal::JournaledSegment;
use vault::salvage::{ConnectedSender, salvage_evicted_segment, salvage_stalled_segment};
use wire::limits::UNFINISHED_MIB;

use super::ControlStreamTask;

pub(super) const LOOK_EVERY: Duration = Duration::from_secs(2);
/// One look begins no further eviction after this time, since entries and acknowledgements wait meanwhile.
const EVICTING_MAX: Duration = Duration::from_millis(500);

impl ControlStreamTask {
    pub(super) async fn salvage_stalled(&mut self) {
        let peer = self.peer.clone();
        let vault = &peer.downlink.vault;
        let has_sent_entries = self.missing_entries.is_none();
        let sender = ConnectedSender { by: &peer.sender, current: peer.origin, has_sent_entries };
        for tail in self.stalls.due(wire::clock::now(), vault.unfinished_segments_of(&peer.sender)) {
            // The rest of the segment may be among the parts that this node makes wait.
            if !peer.turns.is_waiting() && salvage_stalled_segment(vault, sender, &tail).await {
                self.handle_salvaged(&tail);
            }
        }
        self.evict_unfinished().await;
    }

    async fn evict_unfinished(&mut self) {
        let peer = self.peer.clone();
        let vault = &peer.downlink.vault;
        let limit = peer.unfinished_limit();
        let used = || vault.unfinished_bytes(&peer.site);
        if limit.is_reached(used()) {
            UNFINISHED_MIB.note_reached_by(&peer.site);
        }
        let was_full = limit.is_full(used());
        let began = wire::clock::now();
        for (ledger, number, idle) in self.stalls.idle_times(began) {
            if !limit.evicts(idle, used(), was_full) || wire::clock::since(began) >= EVICTING_MAX {
                break;
            }
            let Some(tail) = vault.journal().segment(&ledger, number) else { continue };
            if salvage_evicted_segment(vault, &tail).await {
                self.session.on_parts_salvaged(&ledger, number);
            } else {
                self.stalls.postpone(ledger, number);
            }
        }
    }

    fn handle_salvaged(&mut self, tail: &JournaledSegment) {
        self.session.on_parts_salvaged(&tail.ledger, tail.segment);
        // This node may have the only copy.
        if let Some(storage) =
            self.peer.downlink.storage.as_ref().filter(|storage| storage.keeping().has_store())
        {
            storage.upload_now(&self.peer.site);
        }
    }
}
