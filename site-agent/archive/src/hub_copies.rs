//! How far the hub has confirmed the fragments that are being recorded.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use wire::LedgerId;

/// A ledger without a confirmation for this long is forgotten.
const KEPT_FOR: Duration = Duration::from_secs(60);

/// For each ledger, when the first frame arrived of the newest fragment that the hub has synced.
#[derive(Debug, Default)]
pub struct HubCopies(Mutex<BTreeMap<LedgerId, Instant>>);

impl HubCopies {
    pub fn note(&self, ledger: &LedgerId, since: Instant) {
        let mut newest = self.0.lock();
        if newest.insert(ledger.clone(), since).is_none() {
            newest.retain(|_, other| since < *other + KEPT_FOR);
        }
    }

    /// Whether the hub has a fragment of this ledger that began less than `age` ago.
    pub fn has_younger_than(&self, ledger: &LedgerId, age: Duration) -> bool {
        self.0.lock().get(ledger).is_some_and(|since| wire::clock::since(*since) < age)
    }
}
