//! Allows one session at a time for each sender.
//!
//! A session tells the site which parts are already here. If a replaced connection assembled a segment after
//! that, it would remove parts that the new session relies on.

use std::collections::BTreeMap;
use std::sync::Arc;

use archive::LedgerSender;
use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;

/// One lock for each sender.
#[derive(Clone, Debug, Default)]
pub struct SessionLocks(Arc<Mutex<BTreeMap<LedgerSender, Arc<tokio::sync::Mutex<()>>>>>);

/// Held by a session. The next one begins when the last clone is dropped.
#[derive(Clone, Debug)]
pub(super) struct SessionLock(#[expect(dead_code, reason = "held for its drop")] Arc<OwnedMutexGuard<()>>);

impl SessionLocks {
    /// Waits until earlier sessions of the sender have finished writing to disk.
    pub(super) async fn take(&self, by: &LedgerSender) -> SessionLock {
        let turn = {
            let mut turns = self.0.lock();
            Arc::clone(turns.entry(by.clone()).or_default())
        };
        SessionLock(Arc::new(turn.lock_owned().await))
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use wire::SiteId;

    use super::*;

    #[tokio::test]
    async fn a_session_lock_is_held_until_its_last_clone_drops_and_blocks_no_other() {
        let turns = SessionLocks::default();
        let site = LedgerSender::agent(&SiteId::new("a").unwrap());
        let other = LedgerSender { host: Some("hub-2".to_owned()), ..site.clone() };
        let turn = turns.take(&site).await;
        let clone = turn.clone();
        drop(turn);
        assert!(turns.take(&site).now_or_never().is_none());
        assert!(turns.take(&other).now_or_never().is_some());
        drop(clone);
        assert!(turns.take(&site).now_or_never().is_some());
    }
}
