//! The bounded queue of messages to the deciding core. Senders never wait.
//!
//! When it is full, the oldest heartbeat is dropped, since a newer one replaces it. Messages that are sent
//! only once are kept.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::SiteMessage;

#[derive(Debug)]
struct Shared {
    /// `None` once the receiver was dropped.
    waiting: Mutex<Option<VecDeque<SiteMessage>>>,
    bound: usize,
    filled: Notify,
    dropped: AtomicU64,
}

/// The sending end, for connections.
#[derive(Clone, Debug)]
pub struct InboundMessageSender(Arc<Shared>);

/// The receiving end, for one task.
#[derive(Debug)]
pub struct InboundMessageReceiver(Arc<Shared>);

/// Creates a queue for at most `bound` messages.
pub fn queue(bound: usize) -> (InboundMessageSender, InboundMessageReceiver) {
    let shared = Arc::new(Shared {
        waiting: Mutex::new(Some(VecDeque::with_capacity(bound))),
        bound,
        filled: Notify::new(),
        dropped: AtomicU64::new(0),
    });
    (InboundMessageSender(shared.clone()), InboundMessageReceiver(shared))
}

impl InboundMessageSender {
    pub(super) fn put(&self, heard: SiteMessage) {
        let mut guard = self.0.waiting.lock();
        let Some(waiting) = guard.as_mut() else { return };
        if waiting.len() >= self.0.bound {
            let oldest = waiting
                .iter()
                .position(|heard| {
                    matches!(
                        heard,
                        SiteMessage::Heartbeat { .. }
                            | SiteMessage::DrillHeartbeat { .. }
                            | SiteMessage::Colocated { .. }
                            | SiteMessage::Gateway { .. }
                    )
                })
                .unwrap_or(0);
            waiting.remove(oldest);
            self.0.dropped.fetch_add(1, Ordering::Relaxed);
            wire::limits::WAITING_HEARTBEATS.note_reached();
        }
        waiting.push_back(heard);
        let first = waiting.len() == 1;
        drop(guard);
        if first {
            self.0.filled.notify_one();
        }
    }

    /// The number of dropped messages.
    pub fn dropped(&self) -> u64 {
        self.0.dropped.load(Ordering::Relaxed)
    }
}

impl InboundMessageReceiver {
    /// Waits for the oldest message. Cancel safe.
    pub async fn recv(&mut self) -> SiteMessage {
        loop {
            if let Some(heard) = self.try_recv() {
                return heard;
            }
            self.0.filled.notified().await;
        }
    }

    /// The oldest, if one waits.
    pub fn try_recv(&mut self) -> Option<SiteMessage> {
        self.0.waiting.lock().as_mut()?.pop_front()
    }
}

impl Drop for InboundMessageReceiver {
    fn drop(&mut self) {
        *self.0.waiting.lock() = None;
    }
}

#[cfg(test)]
mod tests {
    use decide::PathId;
    use decide::heartbeat::{Heartbeat, ShutdownNotice};
    use wire::{OriginId, SiteId};

    use super::*;

    const ORIGIN: OriginId = OriginId([7; 16]);

    fn beat(number: u64) -> SiteMessage {
        SiteMessage::Heartbeat {
            turned_away: Vec::new(),
            site: SiteId::new("shop-1").unwrap(),
            path: PathId::new("wan").unwrap(),
            heartbeat: Heartbeat {
                origin: ORIGIN,
                number,
                epoch: Default::default(),
                applied_index: 0,
                cameras: Vec::new(),
            },
        }
    }

    fn bye() -> SiteMessage {
        SiteMessage::Goodbye {
            site: SiteId::new("shop-1").unwrap(),
            origin: ORIGIN,
            goodbye: ShutdownNotice::Shutdown,
        }
    }

    #[tokio::test]
    async fn a_full_queue_keeps_the_newest_beats_and_every_goodbye() {
        let (sender, mut receiver) = queue(3);
        sender.put(bye());
        for number in 1..=4 {
            sender.put(beat(number));
        }
        assert_eq!(sender.dropped(), 2);
        let mut out = Vec::new();
        for _ in 0..3 {
            out.push(receiver.recv().await);
        }
        assert_eq!(out, [bye(), beat(3), beat(4)]);
        assert_eq!(receiver.try_recv(), None);
    }

    #[tokio::test]
    async fn a_receiver_is_woken_after_a_cancelled_wait() {
        let (sender, mut receiver) = queue(3);
        assert!(tokio::time::timeout(std::time::Duration::from_millis(1), receiver.recv()).await.is_err());
        let put = async {
            tokio::task::yield_now().await;
            sender.put(beat(1));
        };
        let (heard, ()) = tokio::join!(receiver.recv(), put);
        assert_eq!(heard, beat(1));
    }
}
