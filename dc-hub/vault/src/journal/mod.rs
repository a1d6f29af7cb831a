//! The segment journal: stores the parts of all sites' unfinished segments in one log, which is synced for many
//! parts at once.
//!
//! A part that comes here is written twice, here and later into the file of its segment. In return, one sync is enough
//! for all cameras. Synced records survive a power failure. An incomplete record at the end of a file is
//! ignored, and a damaged record affects no other. A file is deleted once nothing in it is needed. A
//! restarted hub begins a new file.

mod compaction;
mod file;
mod index;
mod writer;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use archive::layout;
use archive::transient::is_transient;
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use tokio::sync::{mpsc, oneshot};
use wire::{LedgerId, RangeSet, SegmentNumber, SiteId, StreamId, UnixMicros};

pub use compaction::JournalCompactor;
use index::{Index, Key};

/// Why the journal could not do something.
#[derive(Clone, Debug, thiserror::Error)]
pub enum JournalError {
    /// A file could not be read or written.
    #[error("{what} {path}: {source}")]
    Io { what: &'static str, path: PathBuf, source: Arc<std::io::Error> },
    /// The disk is full. Later parts can be written once there is room.
    #[error("the disk of the segment journal {0} is full: free some space; writing resumes automatically")]
    Full(PathBuf),
    /// Like [`Self::Full`], but the disk reports enough free space.
    #[error(
        "the disk of the segment journal {0} refuses writes: check its quota; writing resumes automatically"
    )]
    Refused(PathBuf),
    /// A write failed earlier. The journal accepts nothing more.
    #[error("the segment journal stopped after a failed write: {0}; restart the hub to recover")]
    Poisoned(String),
    /// A record is damaged.
    #[error("record at {offset} of {path} is damaged")]
    Damaged { path: PathBuf, offset: u64 },
    #[error("the segment journal is closed")]
    Closed,
}

impl JournalError {
    fn is_transient(&self) -> bool {
        matches!(self, Self::Io { source, .. } if is_transient(source))
    }

    fn is_out_of_space(&self) -> bool {
        let full = |source: &std::io::Error| {
            matches!(source.kind(), std::io::ErrorKind::StorageFull | std::io::ErrorKind::QuotaExceeded)
        };
        matches!(self, Self::Io { source, .. } if full(source))
    }
}

/// A part to store.
#[derive(Clone, Debug)]
pub struct NewJournalPart {
    pub site: SiteId,
    pub ledger: LedgerId,
    pub segment: SegmentNumber,
    pub part: u32,
    /// When its first frame arrived at the site.
    pub start: UnixMicros,
    /// When its recording ends.
    pub end: UnixMicros,
    /// Whether it begins with a keyframe.
    pub key: bool,
    /// The bytes.
    pub data: Bytes,
}

/// An unfinished segment in the journal.
#[derive(Clone, Debug, PartialEq)]
pub struct JournaledSegment {
    pub site: SiteId,
    pub ledger: LedgerId,
    pub segment: SegmentNumber,
    pub parts: RangeSet,
    /// Start of its first fragment.
    pub start: UnixMicros,
    pub end: UnixMicros,
    /// The available parts, in order.
    pub fragments: Vec<JournaledFragment>,
}

impl JournaledSegment {
    /// The part from which `part` can be decoded, or that one itself if the journal has no keyframe up to it. An export enters a
    /// segment only at a keyframe, so whatever is salvaged begins there.
    pub(crate) fn keyframe_before(&self, part: u32) -> u32 {
        self.fragments.iter().rfind(|one| one.key && one.part <= part).map_or(part, |key| key.part)
    }
}

/// A part of an unfinished segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JournaledFragment {
    /// Its number; 0 is the header.
    pub part: u32,
    pub start: UnixMicros,
    /// The first one after it.
    pub end: UnixMicros,
    /// Whether it begins with a keyframe.
    pub key: bool,
}

/// Whether a record that is read is compared with its checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Checksum {
    Verify,
    /// For a reader that checks a hash of its own.
    Skip,
}

/// The open journal. Clones share it.
#[derive(Clone)]
pub struct SegmentJournal {
    inner: Arc<Inner>,
    jobs: mpsc::Sender<writer::Job>,
    writer: Arc<Mutex<writer::Writer>>,
}

struct Inner {
    dir: PathBuf,
    index: RwLock<Index>,
    poison: OnceLock<String>,
    next_file: AtomicU64,
}

impl SegmentJournal {
    /// Opens the journal in `dir` and starts its writer thread. A new file is begun after `file_bytes`.
    /// `is_held` tells which parts of earlier runs are not needed any more.
    pub fn open(
        dir: &Path,
        file_bytes: u64,
        is_held: impl Fn(&LedgerId, SegmentNumber, u32) -> bool,
    ) -> Result<Self, JournalError> {
        let made = layout::create_folder_synced(dir.parent().unwrap_or(dir), dir);
        made.map_err(|error| io("make folder", dir, std::io::Error::other(error)))?;
        let mut index = Index::default();
        let mut last = 0;
        for (number, path) in file::list(dir)? {
            last = number;
            let replayed = file::replay(&path, |record, place| {
                if !is_held(&record.ledger, record.segment, record.part) {
                    index.insert(&record, number, place);
                }
            });
            match replayed {
                Ok(0) => {}
                Ok(damaged) => tracing::error!(
                    path = %path.display(), bytes = damaged,
                    "part of a journal file is damaged: check this disk. Requesting the lost footage from the sites",
                ),
                Err(error) => {
                    // The hub must start anyway, so that sites can send the data again.
                    tracing::error!(
                        %error,
                        "can't read a journal file (write-ahead log of incoming footage): asking the sites \
                         to resend its footage"
                    );
                    if index.is_unused(number) && !error.is_transient() {
                        file::set_aside(&path);
                    }
                    continue;
                }
            }
            if index.is_unused(number) {
                file::delete(&path);
            }
        }
        let (index, next_file) = (RwLock::new(index), AtomicU64::new(last + 1));
        let inner = Arc::new(Inner { dir: dir.to_owned(), index, poison: OnceLock::new(), next_file });
        let (jobs, writer) = writer::start(inner.clone(), file_bytes)?;
        Ok(Self { inner, jobs, writer })
    }

    /// Stores a part durably. Parts that arrive together are synced together.
    pub async fn append(&self, part: NewJournalPart) -> Result<(), JournalError> {
        self.enqueue(part, false).await
    }

    /// Likewise. A live part waits a moment for others.
    pub(crate) async fn enqueue(&self, part: NewJournalPart, is_live: bool) -> Result<(), JournalError> {
        let (reply, done) = oneshot::channel();
        self.jobs.send(writer::Job { part, is_live, reply }).await.map_err(|_| JournalError::Closed)?;
        done.await.map_err(|_| JournalError::Closed)?
    }

    /// The stored parts of a segment.
    pub fn parts(&self, ledger: &LedgerId, segment: SegmentNumber) -> RangeSet {
        self.inner.index.read().parts(&(ledger.clone(), segment))
    }

    /// Whether any part of a segment is stored.
    pub fn contains(&self, ledger: &LedgerId, segment: SegmentNumber) -> bool {
        self.inner.index.read().contains(&(ledger.clone(), segment))
    }

    pub fn segment(&self, ledger: &LedgerId, segment: SegmentNumber) -> Option<JournaledSegment> {
        self.inner.index.read().segment(&(ledger.clone(), segment))
    }

    /// All unfinished segments of a site.
    pub fn of_site(&self, site: &SiteId) -> Vec<JournaledSegment> {
        self.inner.index.read().of_site(site, |_| true)
    }

    /// All unfinished segments of a ledger.
    pub fn of_ledger(&self, ledger: &LedgerId) -> Vec<JournaledSegment> {
        self.inner.index.read().of_ledger(ledger)
    }

    /// All unfinished segments of one stream of a site.
    pub fn of_stream(&self, site: &SiteId, stream: &StreamId) -> Vec<JournaledSegment> {
        self.inner.index.read().of_site(site, |ledger| ledger.stream == *stream)
    }

    pub fn all(&self) -> Vec<JournaledSegment> {
        self.inner.index.read().all()
    }

    pub fn open_segments(&self) -> usize {
        self.inner.index.read().len()
    }

    /// The size of the files that are in use. One part keeps a whole file.
    pub(crate) fn file_bytes(&self) -> u64 {
        self.inner.index.read().file_bytes()
    }

    /// Bytes kept for a site.
    pub fn site_bytes(&self, site: &SiteId) -> u64 {
        self.inner.index.read().site_bytes(site)
    }

    /// The site of an unfinished segment, if any part of it is stored.
    pub fn site_of(&self, ledger: &LedgerId, segment: SegmentNumber) -> Option<SiteId> {
        self.inner.index.read().site(&(ledger.clone(), segment))
    }

    /// The stored bytes of an unfinished segment.
    pub fn bytes_of(&self, ledger: &LedgerId, segment: SegmentNumber) -> u64 {
        self.inner.index.read().bytes_of(&(ledger.clone(), segment))
    }

    /// Reads one part. A damaged part is forgotten, so that the site sends it again.
    pub fn read_intact(
        &self,
        ledger: &LedgerId,
        segment: SegmentNumber,
        part: u32,
    ) -> Result<Option<Bytes>, JournalError> {
        self.read_or_forget(ledger, segment, part, Checksum::Verify)
    }

    pub(crate) fn read_or_forget(
        &self,
        ledger: &LedgerId,
        segment: SegmentNumber,
        part: u32,
        checksum: Checksum,
    ) -> Result<Option<Bytes>, JournalError> {
        match self.read_record(&(ledger.clone(), segment), part, checksum) {
            Err(error @ JournalError::Damaged { .. }) => {
                tracing::error!(
                    %ledger, %segment, part, %error,
                    "part of an unfinished segment is damaged in the journal: check this disk"
                );
                let unused = self
                    .inner
                    .index
                    .write()
                    .remove_parts(&(ledger.clone(), segment), part..part.saturating_add(1));
                self.delete(unused);
                Ok(None)
            }
            read => read,
        }
    }

    pub fn read(
        &self,
        ledger: &LedgerId,
        segment: SegmentNumber,
        part: u32,
    ) -> Result<Option<Bytes>, JournalError> {
        self.read_record(&(ledger.clone(), segment), part, Checksum::Verify)
    }

    fn read_record(&self, key: &Key, part: u32, checksum: Checksum) -> Result<Option<Bytes>, JournalError> {
        let locate = || self.inner.index.read().part(key, part);
        while let Some(kept) = locate() {
            let read = file::read(&file::path(&self.inner.dir, kept.file), kept.place, checksum);
            // Its file may just have been rewritten.
            if read.is_ok() || locate().is_some_and(|now| now.file == kept.file) {
                return read.map(Some);
            }
        }
        Ok(None)
    }

    /// Forgets a segment. Deletes files that aren't needed any more.
    pub fn forget(&self, ledger: &LedgerId, segment: SegmentNumber) {
        let key: Key = (ledger.clone(), segment);
        let unused = self.inner.index.write().remove(&key);
        self.delete(unused);
    }

    /// Forgets the fragments before `part`, but keeps the header.
    pub fn forget_before(&self, ledger: &LedgerId, segment: SegmentNumber, part: u32) {
        let unused = self.inner.index.write().remove_parts(&(ledger.clone(), segment), 1..part);
        self.delete(unused);
    }

    fn delete(&self, unused: impl IntoIterator<Item = u64>) {
        for number in unused {
            file::delete(&file::path(&self.inner.dir, number));
        }
    }

    /// Why it accepts nothing more, if so.
    pub fn poisoned(&self) -> Option<&str> {
        self.inner.poison.get().map(String::as_str)
    }
}

impl Inner {
    fn take_file_number(&self) -> u64 {
        self.next_file.fetch_add(1, Ordering::Relaxed)
    }

    fn require_healthy(&self) -> Result<(), JournalError> {
        self.poison.get().map_or(Ok(()), |why| Err(JournalError::Poisoned(why.clone())))
    }

    /// For writes on which no acknowledgement depends.
    fn poison_unless_harmless(&self, error: &JournalError) {
        if !error.is_out_of_space() && !error.is_transient() {
            self.poison(error);
        }
    }

    /// After a failed write it is unknown what was written, so the journal stops.
    fn poison(&self, error: &JournalError) {
        if self.poison.set(error.to_string()).is_ok() {
            tracing::error!(
                %error,
                "stopped writing to the journal (write-ahead log of incoming footage) after a write \
                 error: check the disk. The daemon restarts once the disk recovers"
            );
        }
    }
}

fn io(what: &'static str, path: &Path, source: std::io::Error) -> JournalError {
    JournalError::Io { what, path: path.to_owned(), source: Arc::new(source) }
}

#[cfg(test)]
mod tests;
