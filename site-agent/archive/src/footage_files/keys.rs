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

/// How long new files use one key. A key that no surveyed file needs is also wanted for this long.
const KEY_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// How long readers wait for a key, counted from when it was first missed. A hub that gives the key does so within this time.
const ANSWER_TIME: Duration = Duration::from_secs(3);

/// The error of reading an encrypted file whose key this machine lacks.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error(
    "this footage is locked: it is encrypted, and the hub hasn't given its key back since this machine started. It is not lost, and \
     plays at the hub once it has arrived there"
)]
pub struct Locked;

/// Returns whether the error is [`Locked`].
pub fn is_locked(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<Locked>())
}

/// Segments of one ledger whose files have one key, as far as samples tell.
pub(crate) struct Stretch {
    pub(crate) site: SiteId,
    pub(crate) ledger: LedgerId,
    pub(crate) seqs: RangeInclusive<Seq>,
    pub(crate) period: TimeRange,
    /// The estimated size of the files.
    pub(crate) bytes: u64,
    /// The head that the files share. Plain files have none.
    pub(crate) head: Option<Head>,
}

/// The keys with which an archive encrypts new files and opens existing ones. The default writes plain files.
#[derive(Default)]
pub struct FootageKeys {
    state: Mutex<State>,
    /// Wakes the readers that wait for a key.
    arrived: Condvar,
    changes: watch::Sender<()>,
}

#[derive(Default)]
struct State {
    /// The hub's key to which new keys are sealed, and this machine's site. With `None`, new files are plain.
    sealing: Option<(RecoveryFingerprint, SiteId)>,
    current: Option<CurrentKey>,
    known: BTreeMap<KeyId, SiteKey>,
    /// The keys that files need and this machine lacks: each in its sealed form, and since when it is missed.
    wanted: BTreeMap<KeyId, (Vec<u8>, Instant)>,
    /// The secret that [`FootageKeys::pass`] returns. It encrypts nothing.
    pass: Option<SiteKey>,
    /// Where keys are kept for the next run.
    memory: Option<KeyMemory>,
    /// The hub's key, which opens every sealed key.
    recovery: Option<HubSecret>,
    /// What the last survey of the archive's files has found. It is `None` before the first.
    stretches: Option<Vec<Stretch>>,
}

/// The key with which new files are encrypted.
struct CurrentKey {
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

    /// Returns the key of a file, if it is known or the hub's key is here to open it.
    fn key(&mut self, head: &Head) -> Option<FileKey> {
        if !self.known.contains_key(&head.key) {
            self.add(self.recovery.as_ref()?.open(&head.sealed_key)?.0);
        }
        Some(self.known.get(&head.key)?.for_footage_of(&head.site))
    }

    /// Notes that a file's key is wanted, and returns when it was first missed.
    fn want(&mut self, head: &Head) -> Instant {
        self.wanted.entry(head.key).or_insert_with(|| (head.sealed_key.clone(), clock::now())).1
    }

    /// Returns the stretches whose keys are wanted.
    fn locked(&self) -> impl Iterator<Item = &Stretch> {
        let candidates = self.stretches.iter().filter(|_| !self.wanted.is_empty()).flatten();
        candidates
            .filter(|stretch| stretch.head.as_ref().is_some_and(|head| self.wanted.contains_key(&head.key)))
    }
}

impl FootageKeys {
    /// Takes the keys of earlier runs from `folder`, and keeps all later ones there. Call it before the first key is used.
    pub fn remember_in(&self, folder: &Path) -> io::Result<()> {
        let (mut memory, keys) = KeyMemory::open(folder)?;
        let mut state = self.state.lock();
        // The first secret in the file is the pass.
        match keys.first() {
            Some(pass) => state.pass = Some(pass.clone()),
            None => memory.add(state.pass.get_or_insert_with(SiteKey::random)),
        }
        keys.into_iter().skip(1).for_each(|key| state.add(key));
        state.memory = Some(memory);
        Ok(())
    }

    /// Returns the *pass*: a secret that is lost together with the keys, so it shows the hub that this machine has kept its memory.
    pub fn pass(&self) -> [u8; 32] {
        self.state.lock().pass.get_or_insert_with(SiteKey::random).0
    }

    /// Takes the hub's key, with which every file that is sealed to it opens from now on. A site never has this key.
    pub fn open_with(&self, hub: HubSecret) {
        self.state.lock().recovery = Some(hub);
    }

    /// Sets the hub's key to which keys are sealed, and this machine's site. The next file gets a new key, or is plain with `None`.
    pub(crate) fn seal_to(&self, sealing: Option<(RecoveryFingerprint, SiteId)>) {
        let mut state = self.state.lock();
        state.sealing = sealing;
        state.current = None;
        self.changes.send_replace(());
    }

    /// Returns the fingerprint of the hub's key to which new files are sealed, or `None` while they are plain.
    pub fn sealed_to(&self) -> Option<RecoveryFingerprint> {
        self.state.lock().sealing.clone().map(|(to, _)| to)
    }

    /// Returns the head and the key for a new file with footage of `site`, or `None` while new files are plain. It makes a new key if
    /// there is none yet, or the current one is too old.
    pub(super) fn for_new_file(&self, site: SiteHash) -> Option<(Head, FileKey)> {
        let mut state = self.state.lock();
        let now = clock::now();
        if state.current.as_ref().is_none_or(|current| now - current.made >= KEY_LIFETIME) {
            let (to, machine) = state.sealing.as_ref()?;
            let key = SiteKey::random();
            let sealed = key.seal(to, machine).expect("a fingerprint is a valid key");
            state.add(key.clone());
            state.current = Some(CurrentKey { key, sealed, made: now });
        }
        let CurrentKey { key, sealed, .. } = state.current.as_ref()?;
        Some((Head { key: key.id(), sealed_key: sealed.clone(), site }, key.for_footage_of(&site)))
    }

    pub(crate) fn encoder(&self, site: &SiteId) -> SegmentEncoder {
        self.for_new_file(site_hash(site))
            .map(|(head, key)| SegmentEncoder::encrypting(&head, key))
            .unwrap_or_default()
    }

    /// Returns the key of a file if it is here. It neither asks for it nor waits.
    pub(crate) fn key(&self, head: &Head) -> Option<FileKey> {
        self.state.lock().key(head)
    }

    /// Returns the key of a file. A key that isn't here becomes wanted, and this blocks until it arrives or [`ANSWER_TIME`] has passed
    /// since it was first missed. The error is [`Locked`].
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

    /// Returns the keys that this machine lacks, in their sealed form, which only the hub can open.
    pub fn wanted(&self) -> Vec<Vec<u8>> {
        self.state.lock().wanted.values().map(|(sealed, _)| sealed.clone()).collect()
    }

    /// Takes keys that the hub has opened, and wakes the readers that wait for them. Keys that are not wanted are ignored.
    pub fn unlock(&self, keys: Vec<SiteKey>) {
        let mut state = self.state.lock();
        for key in keys {
            if state.wanted.contains_key(&key.id()) {
                state.add(key);
            }
        }
        self.arrived.notify_all();
    }

    /// Returns a receiver that tells when more keys may be [wanted](Self::wanted), and when files are sealed to another key.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    /// Takes the result of a survey of the archive's files, and wants the keys that they need and this machine lacks. `others` are the
    /// heads of files that are no segments.
    pub(crate) fn note_survey(&self, stretches: Vec<Stretch>, others: &[Head]) {
        let mut state = self.state.lock();
        let in_use = stretches.iter().filter_map(|stretch| stretch.head.as_ref()).chain(others);
        let lacking =
            BTreeMap::from_iter(in_use.filter(|head| state.key(head).is_none()).map(|head| (head.key, head)));
        state.wanted.retain(|key, (_, since)| lacking.contains_key(key) || since.elapsed() < KEY_LIFETIME);
        for head in lacking.values() {
            state.want(head);
        }
        state.stretches = Some(stretches);
        self.changes.send_replace(());
    }

    /// Returns the estimated size of the segments that aren't encrypted, or `None` before the first survey.
    pub fn plain_bytes(&self) -> Option<u64> {
        let state = self.state.lock();
        let plain = state.stretches.as_ref()?.iter().filter(|stretch| stretch.head.is_none());
        Some(plain.map(|stretch| stretch.bytes).sum())
    }

    /// Returns whether `is_meant` accepts the camera and the period of some plain footage of this site. Periods include their gaps.
    pub fn has_plain(&self, site: &SiteId, is_meant: impl Fn(&str, TimeRange) -> bool) -> bool {
        let state = self.state.lock();
        let mut plain = state
            .stretches
            .iter()
            .flatten()
            .filter(|stretch| stretch.head.is_none() && stretch.site == *site);
        plain.any(|stretch| is_meant(stretch.ledger.stream.camera(), stretch.period))
    }

    /// Returns the estimated size of the segments whose keys this machine lacks.
    pub fn locked_bytes(&self) -> u64 {
        self.state.lock().locked().map(|stretch| stretch.bytes).sum()
    }

    /// Returns whether this machine lacks the key of a segment, as far as the last survey tells.
    pub fn is_locked(&self, ledger: &LedgerId, seq: Seq) -> bool {
        self.state.lock().locked().any(|stretch| stretch.ledger == *ledger && stretch.seqs.contains(&seq))
    }

    /// Returns the periods in which a stream is locked, cut to the range and in order. They include the gaps between locked segments.
    pub fn locked_periods(&self, site: &SiteId, stream: &StreamId, range: TimeRange) -> Vec<TimeRange> {
        let state = self.state.lock();
        let own = state.locked().filter(|stretch| stretch.site == *site && stretch.ledger.stream == *stream);
        let mut periods = Vec::from_iter(own.filter_map(|stretch| stretch.period.intersect(range)));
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
