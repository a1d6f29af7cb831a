//! What the other tasks of a connection tell the one that fetches receipts.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use tokio::sync::Notify;
use wire::{LedgerId, proto};

#[derive(Default)]
pub(crate) struct ReceiptRequests {
    ledgers: Mutex<BTreeSet<LedgerId>>,
    answer: Mutex<Option<proto::Receipts>>,
    changed: Notify,
}

impl ReceiptRequests {
    /// The hub has, or will have by the next message, more entries of this ledger.
    pub(crate) fn ask_for(&self, ledger: LedgerId) {
        self.ledgers.lock().insert(ledger);
        self.changed.notify_one();
    }

    pub(crate) fn answered(&self, receipts: proto::Receipts) {
        *self.answer.lock() = Some(receipts);
        self.changed.notify_one();
    }

    /// At least one, and at most `most`.
    pub(crate) async fn next_ledgers(&self, most: usize) -> Vec<LedgerId> {
        self.wait_for(|| {
            let mut ledgers = self.ledgers.lock();
            let first: Vec<_> = std::iter::from_fn(|| ledgers.pop_first()).take(most).collect();
            (!first.is_empty()).then_some(first)
        })
        .await
    }

    pub(crate) async fn next_answer(&self) -> proto::Receipts {
        self.wait_for(|| self.answer.lock().take()).await
    }

    async fn wait_for<T>(&self, take: impl Fn() -> Option<T>) -> T {
        loop {
            if let Some(taken) = take() {
                return taken;
            }
            self.changed.notified().await;
        }
    }
}
