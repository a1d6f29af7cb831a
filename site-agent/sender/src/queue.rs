//! Queues of live parts to be sent.

use std::collections::BTreeMap;
use std::sync::Arc;

use archive::live::LivePart;
use parking_lot::Mutex;
use tokio::sync::Notify;
use wire::SegmentNumber;

pub(crate) type PartId = (SegmentNumber, u32);

/// The live parts of one ledger. The session decides which one is sent next.
#[derive(Default)]
pub(crate) struct LiveQueue {
    parts: Mutex<BTreeMap<PartId, Arc<LivePart>>>,
    /// Notified when there may be something to send.
    pub(crate) ready: Notify,
}

impl LiveQueue {
    pub(crate) fn push(&self, part: Arc<LivePart>) {
        self.parts.lock().insert((part.segment, part.part), part);
        self.ready.notify_one();
    }

    /// Removes and returns a part. Also removes earlier ones, which the session has left to the backlog.
    pub(crate) fn take(&self, part_id: PartId) -> Option<Arc<LivePart>> {
        let mut parts = self.parts.lock();
        let later = parts.split_off(&part_id);
        *parts = later;
        parts.remove(&part_id)
    }

    pub(crate) fn clear(&self) {
        self.parts.lock().clear();
    }

    pub(crate) fn notify(&self) {
        self.ready.notify_one();
    }
}
