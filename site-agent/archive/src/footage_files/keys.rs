//! The keys that an archive has, and those that it lacks.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use tokio::sync::watch;
use wire::footage_key::{FileKey, HubSecret, KeyId, RecoveryFingerprint, SiteHash, SiteKey, site_hash};
use wire::{LedgerId, Seq, SiteId, StreamId, TimeRange, clock};

use super::format::Head;
use super::memory::KeyMemory;
use super::segment::SegmentEncoder;

const KEY_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// A hub that gives a key does so within this time after it was first missed.
const ANSWER_TIME: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error(
    "this footage is locked: it is encrypted, and the hub hasn't given its key back since this machine started. It is not lost, and \
     plays at the hub once it has arrived there"
)]
pub struct Locked;

pub fn is_locked(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<Locked>())
}

/// Segments of one ledger whose files have one key, as far as samples tell.
pub(crate) struct Stretch {
    pub(crate) site: SiteId,
    pub(crate) ledger: LedgerId,
    pub(crate) seqs: RangeInclusive<Seq>,
    pub(crate) period: TimeRange,
    /// An estimate.
    pub(crate) bytes: u64,
    /// `None` if they are plain.
    pub(crate) head: Option<Head>,
}

/// The default writes plain files.
#[derive(Default)]
pub struct FootageKeys {
    state: Mutex<State>,
    arrived: Condvar,
    changes: watch::Sender<()>,
}

#[derive(Default)]
struct State {
    /// With this machine's site.
    sealing: Option<(RecoveryFingerprint, SiteId)>,
    current: Option<Current>,
    known: BTreeMap<KeyId, SiteKey>,
    /// Each as it is sealed, and since when it is missed.
    wanted: BTreeMap<KeyId, (Vec<u8>, Instant)>,
    pass: Option<SiteKey>,
    memory: Option<KeyMemory>,
    recovery: Option<HubSecret>,
    /// `None` before the first survey.
    stretches: Option<Vec<Stretch>>,
}

struct Current {
    key: SiteKey,
    sealed: Vec<u8>,
    made: Instant,
}

impl State {
    fn add(&mut self, key: SiteKey) {
        self.wanted.remove(&key.id());
        if self.known.insert(key.id(), key.clone()).is_none()
            && let Some(memory) = &mut self.memory
        {
            memory.add(&key);
        }
    }

    fn key(&mut self, head: &Head) -> Option<FileKey> {
        if !self.known.contains_key(&head.key) {
            self.add(self.recovery.as_ref()?.open(&head.sealed_key)?.0);
        }
        Some(self.known.get(&head.key)?.for_footage_of(&head.site))
    }

    fn want(&mut self, head: &Head) -> Instant {
        self.wanted.entry(head.key).or_insert_with(|| (head.sealed_key.clone(), clock::now())).1
    }

    fn locked(&self) -> impl Iterator<Item = &Stretch> {
        let candidates = self.stretches.iter().filter(|_| !self.wanted.is_empty()).flatten();
        candidates.filter(|one| one.head.as_ref().is_some_and(|head| self.wanted.contains_key(&head.key)))
    }
}

impl FootageKeys {
    /// Takes the keys of earlier runs from `folder`, and keeps all later ones there. Call it before the first key is used.
    pub fn remember_in(&self, folder: &Path) -> io::Result<()> {
        let ((mut memory, keys), mut state) = (KeyMemory::open(folder)?, self.state.lock());
        match keys.first() {
            Some(pass) => state.pass = Some(pass.clone()),
            None => memory.add(state.pass.get_or_insert_with(SiteKey::random)),
        }
        keys.into_iter().skip(1).for_each(|key| state.add(key));
        state.memory = Some(memory);
        Ok(())
    }

    /// A secret that is lost together with the keys.
    pub fn pass(&self) -> [u8; 32] {
        self.state.lock().pass.get_or_insert_with(SiteKey::random).0
    }

    /// Opens every file from now on. A site never has this key.
    pub fn open_with(&self, hub: HubSecret) {
        self.state.lock().recovery = Some(hub);
    }

    pub(crate) fn seal_to(&self, sealing: Option<(RecoveryFingerprint, SiteId)>) {
        let mut state = self.state.lock();
        (state.sealing, state.current) = (sealing, None);
        self.changes.send_replace(());
    }

    /// `None` while new files are plain.
    pub fn sealed_to(&self) -> Option<RecoveryFingerprint> {
        self.state.lock().sealing.clone().map(|(to, _)| to)
    }

    pub(super) fn for_new_file(&self, site: SiteHash) -> Option<(Head, FileKey)> {
        let (mut state, now) = (self.state.lock(), clock::now());
        if state.current.as_ref().is_none_or(|current| now - current.made >= KEY_LIFETIME) {
            let ((to, machine), key) = (state.sealing.as_ref()?, SiteKey::random());
            let sealed = key.seal(to, machine).expect("a fingerprint is a valid key");
            state.add(key.clone());
            state.current = Some(Current { key, sealed, made: now });
        }
        let Current { key, sealed, .. } = state.current.as_ref()?;
        Some((Head { key: key.id(), sealed_key: sealed.clone(), site }, key.for_footage_of(&site)))
    }

    pub(crate) fn encoder(&self, site: &SiteId) -> SegmentEncoder {
        self.for_new_file(site_hash(site))
            .map(|(head, key)| SegmentEncoder::encrypting(&head, key))
            .unwrap_or_default()
    }

    pub(crate) fn key(&self, head: &Head) -> Option<FileKey> {
        self.state.lock().key(head)
    }

    /// Blocks for a moment if the hub hasn't been asked for it yet. The error is [`Locked`].
    pub(crate) fn await_key(&self, head: &Head) -> io::Result<FileKey> {
        let mut state = self.state.lock();
        loop {
            if let Some(key) = state.key(head) {
                return Ok(key);
            }
            let left = ANSWER_TIME.saturating_sub(state.want(head).elapsed());
            self.changes.send_replace(());
            if self.arrived.wait_for(&mut state, left).timed_out() {
                return Err(io::Error::other(Locked));
            }
        }
    }

    /// The sealed keys that only the hub can open.
    pub fn wanted(&self) -> Vec<Vec<u8>> {
        self.state.lock().wanted.values().map(|(sealed, _)| sealed.clone()).collect()
    }

    /// Takes those that are wanted.
    pub fn unlock(&self, keys: Vec<SiteKey>) {
        let mut state = self.state.lock();
        for key in keys {
            if state.wanted.contains_key(&key.id()) {
                state.add(key);
            }
        }
        self.arrived.notify_all();
    }

    /// Tells when more may be [wanted](Self::wanted), and when files are sealed to another key.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    /// `others` are the heads of files that are no segments.
    pub(crate) fn note_survey(&self, stretches: Vec<Stretch>, others: &[Head]) {
        let mut state = self.state.lock();
        let in_use = stretches.iter().filter_map(|one| one.head.as_ref()).chain(others);
        let lacking =
            BTreeMap::from_iter(in_use.filter(|head| state.key(head).is_none()).map(|head| (head.key, head)));
        state.wanted.retain(|key, (_, since)| lacking.contains_key(key) || since.elapsed() < KEY_LIFETIME);
        for head in lacking.values() {
            state.want(head);
        }
        state.stretches = Some(stretches);
        self.changes.send_replace(());
    }

    /// An estimate. `None` before the first survey.
    pub fn plain_bytes(&self) -> Option<u64> {
        Some(
            self.state
                .lock()
                .stretches
                .as_ref()?
                .iter()
                .filter(|one| one.head.is_none())
                .map(|one| one.bytes)
                .sum(),
        )
    }

    /// Whether `is_meant` accepts the camera and the period of some plain footage of this site. Periods include their gaps.
    pub fn has_plain(&self, site: &SiteId, is_meant: impl Fn(&str, TimeRange) -> bool) -> bool {
        let state = self.state.lock();
        let mut plain =
            state.stretches.iter().flatten().filter(|one| one.head.is_none() && one.site == *site);
        plain.any(|one| is_meant(one.ledger.stream.camera(), one.period))
    }

    /// An estimate.
    pub fn locked_bytes(&self) -> u64 {
        self.state.lock().locked().map(|one| one.bytes).sum()
    }

    pub fn is_locked(&self, ledger: &LedgerId, seq: Seq) -> bool {
        self.state.lock().locked().any(|one| one.ledger == *ledger && one.seqs.contains(&seq))
    }

    /// Cut to the range, in order. They include the gaps between locked segments.
    pub fn locked_periods(&self, site: &SiteId, stream: &StreamId, range: TimeRange) -> Vec<TimeRange> {
        let state = self.state.lock();
        let own = state.locked().filter(|one| one.site == *site && one.ledger.stream == *stream);
        let mut periods = Vec::from_iter(own.filter_map(|one| one.period.intersect(range)));
        periods.sort();
        periods
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_new_each_day_and_the_earlier_one_stays_known() {
        let (keys, hub) = (FootageKeys::default(), HubSecret::try_from("11".repeat(32)).unwrap());
        keys.seal_to(Some((hub.fingerprint(), SiteId::new("shop-1").unwrap())));
        let head = || keys.for_new_file([1; 16]).unwrap().0;
        let first = head();
        assert_eq!(first, head());
        keys.state.lock().current.as_mut().unwrap().made -= KEY_LIFETIME;
        assert_ne!(first.key, head().key);
        assert!(keys.key(&first).is_some());
    }

    #[test]
    fn keys_are_remembered_only_in_memory() {
        let error = FootageKeys::default().remember_in(Path::new("/proc")).unwrap_err();
        assert!(error.to_string().contains("not in memory"), "{error}");
    }
}
