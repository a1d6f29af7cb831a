//! Salvages what a connected sender doesn't complete. A recorder whose disk has failed goes on sending pictures, but no entries,
//! and only footage with an entry can be exported.
//!
//! The session's own task does it, so no entry arrives meanwhile, and the sender learns which parts have left the journal.

use std::time::Duration;

use vault::salvage::{ConnectedSender, salvage_stalled_segment};

use super::ControlStreamTask;

/// Twice as long as a live part waits at its site. With the segment's own 10 s, all is exportable within a minute.
pub(super) const STALLED_AFTER: Duration = Duration::from_secs(20);
pub(super) const LOOK_EVERY: Duration = Duration::from_secs(2);

impl ControlStreamTask {
    pub(super) async fn salvage_stalled(&mut self) {
        let peer = self.peer.clone();
        let vault = &peer.downlink.vault;
        let has_sent_entries = self.missing_entries.is_none();
        let sender = ConnectedSender { by: &peer.sender, current: peer.origin, has_sent_entries };
        for tail in self.stalls.due(wire::clock::now(), vault.unfinished_segments_of(&peer.sender)) {
            if !salvage_stalled_segment(vault, sender, &tail).await {
                continue;
            }
            self.session.on_parts_salvaged(&tail.ledger, tail.segment);
            // This node may have the only copy.
            if let Some(storage) =
                peer.downlink.storage.as_ref().filter(|storage| storage.keeping().has_store())
            {
                storage.upload_now(&peer.site);
            }
        }
    }
}
