//! Requests to fetch footage that only the site has: `holdfast fetch`.
//!
//! A request covers a range of one stream. It is stored until everything that the site has of the range is
//! here, and in the hub's object store if it has one. When a site connects, missing segments are requested from it; the index tells which, since ledger
//! entries are always replicated.
//!
//! While the object store fails, only files on this node count, so the site is also asked for stored footage. A request is
//! done only after this node has asked the store, which may have failed unnoticed.
//!
//! A request is first stored in a file of the node that takes it. In a hub of several nodes it moves from there into the
//! control log as soon as that can take it: see `hub`.

mod for_cases;
pub mod http;
mod hub;
mod progress;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use archive::unfinished::UnfinishedSegments;
use archive::{ArchiveReader, Result};
use custody::storage::Storage;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use timeline::coverage::Losses;
use tokio::sync::watch;
use wire::shares::{Refusal, SharedLimit};
use wire::{LedgerId, RangeSet, ReplicationMode, Seq, SiteId, StreamId, TimeRange, UnixMicros, proto};

use crate::policies::SitePolicies;
pub use for_cases::CaseFetcher;
pub use hub::HubFetches;
use progress::FetchProgress;

/// The file with all requests.
const FILE: &str = "fetches";
/// The largest number of requests in the file, and of those in progress at one node. Old completed ones are removed for new ones.
const FETCHES_MAX: usize = 64;
const IN_PROGRESS: SharedLimit = SharedLimit::new("fetches", FETCHES_MAX as u64);
/// The longest range: 8,640 segments of ten seconds.
pub const RANGE_MAX: Duration = Duration::from_secs(24 * 3600);
/// The damaged segments of each ledger that are requested at a time, the newest first.
const DAMAGED_MAX: usize = 1000;

/// A requested range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FetchRequestRecord {
    /// Changes if another node has given it to another request before both were in the control log.
    pub id: u64,
    pub site: SiteId,
    pub stream: StreamId,
    pub from: UnixMicros,
    /// End of the range, exclusive. Never later than the request.
    pub to: UnixMicros,
    pub at: UnixMicros,
    /// Everything that the site has of it is here.
    pub done: bool,
}

/// Why a request was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FetchRefusal {
    /// The stream's policy is `never`.
    #[error(
        "{stream} of {site} is never replicated (replicate = \"never\"): export it at the site, or change the site's configuration"
    )]
    NeverReplicated { site: SiteId, stream: StreamId },
    #[error("{0}: wait until one is done")]
    TooMany(Refusal),
}

/// All stored requests, and the last id that was used.
#[derive(Debug, Default, Serialize, Deserialize)]
struct StoredFetches {
    last: u64,
    fetches: BTreeMap<u64, FetchRequestRecord>,
}

impl VersionedState for StoredFetches {}

/// The requests in the control log.
#[derive(Debug, Default)]
struct LoggedFetches {
    last: u64,
    fetches: BTreeMap<u64, FetchRequestRecord>,
    /// Those of the sites that this node keeps.
    here: BTreeSet<u64>,
    /// Those that are done here, which the log doesn't know yet.
    finished: BTreeSet<u64>,
}

impl LoggedFetches {
    fn pending_here(&self) -> impl Iterator<Item = &FetchRequestRecord> {
        self.here.iter().filter_map(|id| self.fetches.get(id)).filter(|fetch| !fetch.done)
    }
}

pub struct FetchRequests {
    archive: ArchiveReader,
    tails: Arc<dyn UnfinishedSegments>,
    policies: Arc<SitePolicies>,
    file: StateFile<StoredFetches>,
    /// Locked before `logged`.
    known: Mutex<StoredFetches>,
    logged: Mutex<LoggedFetches>,
    /// Who asked for the requests in progress, by their time. After a restart they are in nobody's share. Locked last.
    askers: Mutex<BTreeMap<UnixMicros, String>>,
    changed: watch::Sender<u64>,
    /// Set as soon as the node has one.
    storage: OnceLock<Storage>,
}

/// Segments to request, by ledger.
pub type SegmentsToFetch = BTreeMap<LedgerId, RangeSet>;

impl FetchRequests {
    /// Loads unfinished requests from `dir`.
    pub fn open(
        archive: ArchiveReader,
        tails: Arc<dyn UnfinishedSegments>,
        policies: Arc<SitePolicies>,
        dir: PathBuf,
    ) -> Self {
        let file = StateFile::new(dir.join(FILE));
        let known = file.load_or_set_aside("fetch requests were lost, submit them again (holdfast fetch)");
        let known = Mutex::new(known.unwrap_or_default());
        Self {
            archive,
            tails,
            policies,
            file,
            known,
            logged: Mutex::default(),
            askers: Mutex::default(),
            changed: watch::Sender::default(),
            storage: OnceLock::new(),
        }
    }

    /// Adds a request, unless the same one is in progress. It is stored on disk when this returns.
    pub fn request(
        &self,
        caller: &str,
        site: &SiteId,
        stream: &StreamId,
        range: TimeRange,
    ) -> std::result::Result<FetchRequestRecord, FetchRefusal> {
        self.check_policy(site, stream)?;
        let at = wire::clock::wall();
        let mut known = self.known.lock();
        let same = |other: &&FetchRequestRecord| {
            !other.done
                && other.site == *site
                && other.stream == *stream
                && TimeRange::new(other.from, other.to) == range
        };
        let logged = self.logged.lock();
        if let Some(same) = known.fetches.values().chain(logged.fetches.values()).find(same) {
            return Ok(same.clone());
        }
        self.check_room(caller, &known, &logged)?;
        self.askers.lock().insert(at, caller.to_owned());
        known.last = known.last.max(logged.last);
        drop(logged);
        let over = known.fetches.values().find(|fetch| fetch.done).map(|fetch| fetch.id);
        if let Some(over) = over.filter(|_| known.fetches.len() >= FETCHES_MAX) {
            known.fetches.remove(&over);
        }
        known.last += 1;
        let (id, site, stream) = (known.last, site.clone(), stream.clone());
        let fetch =
            FetchRequestRecord { id, site, stream, from: range.start, to: range.end, at, done: false };
        known.fetches.insert(id, fetch.clone());
        self.save(&known);
        drop(known);
        self.changed.send_modify(|changes| *changes += 1);
        Ok(fetch)
    }

    fn check_room(
        &self,
        caller: &str,
        known: &StoredFetches,
        logged: &LoggedFetches,
    ) -> std::result::Result<(), FetchRefusal> {
        let pending = || known.fetches.values().filter(|fetch| !fetch.done).chain(logged.pending_here());
        let mut askers = self.askers.lock();
        askers.retain(|at, _| {
            known.fetches.values().chain(logged.fetches.values()).any(|fetch| fetch.at == *at)
        });
        let used = pending().map(|fetch| (askers.get(&fetch.at).map_or("", String::as_str), 1));
        IN_PROGRESS.admit(caller, 1, used).map_err(FetchRefusal::TooMany)
    }

    fn check_policy(&self, site: &SiteId, stream: &StreamId) -> std::result::Result<(), FetchRefusal> {
        if self.policies.replicate(site, stream) == ReplicationMode::Never {
            return Err(FetchRefusal::NeverReplicated { site: site.clone(), stream: stream.clone() });
        }
        Ok(())
    }

    /// The request that [`Self::request`] would add, with id 0.
    pub fn preview(
        &self,
        caller: &str,
        site: &SiteId,
        stream: &StreamId,
        range: TimeRange,
    ) -> std::result::Result<FetchRequestRecord, FetchRefusal> {
        self.check_policy(site, stream)?;
        self.check_room(caller, &self.known.lock(), &self.logged.lock())?;
        let (site, stream, at) = (site.clone(), stream.clone(), wire::clock::wall());
        Ok(FetchRequestRecord { id: 0, site, stream, from: range.start, to: range.end, at, done: false })
    }

    /// All requests, oldest first.
    pub fn all(&self) -> Vec<FetchRequestRecord> {
        let mut all = self.logged.lock().fetches.clone();
        all.extend(self.known.lock().fetches.clone());
        all.into_values().collect()
    }

    /// The requests in this node's file.
    fn unshared(&self) -> Vec<FetchRequestRecord> {
        self.known.lock().fetches.values().cloned().collect()
    }

    /// Removes a request from this node's file. Segments that were already requested from the site may still arrive.
    pub fn forget(&self, id: u64) -> Option<FetchRequestRecord> {
        let mut known = self.known.lock();
        let forgotten = known.fetches.remove(&id)?;
        self.save(&known);
        Some(forgotten)
    }

    /// Changes when there are new requests.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    /// The segments to request from a site, at the beginning of a connection and after new requests. Reads
    /// the index.
    pub fn wanted(&self, site: &SiteId) -> Result<SegmentsToFetch> {
        let mut wanted = self.damaged(site);
        for fetch in self.pending(site) {
            for (ledger, seq) in self.progress(&fetch, None, Losses::default())?.missing {
                wanted.entry(ledger).or_default().insert_one(seq.0);
            }
        }
        Ok(wanted)
    }

    /// Selects those of the new entries whose segments were requested.
    pub fn select_requested(
        &self,
        site: &SiteId,
        ledger: &LedgerId,
        first: Seq,
        entries: &[wire::entry::Entry],
    ) -> RangeSet {
        let fetches: Vec<_> =
            self.pending(site).into_iter().filter(|fetch| fetch.stream == ledger.stream).collect();
        let is_requested = |segment: &proto::Segment| {
            let (start, end) = (UnixMicros(segment.start_us), UnixMicros(segment.end_us));
            fetches.iter().any(|fetch| start < fetch.to && end > fetch.from)
        };
        let seqs = (first.0..).zip(entries);
        let wanted =
            seqs.filter(|(_, entry)| !fetches.is_empty() && entry.segment().is_some_and(is_requested));
        wanted.map(|(seq, _)| seq..seq + 1).collect()
    }

    /// The progress of a request; `late` tells why its site can't send, if so. Reads the index.
    pub fn progress(
        &self,
        fetch: &FetchRequestRecord,
        late: Option<String>,
        losses: Losses,
    ) -> Result<FetchProgress> {
        let replicate = self.policies.replicate(&fetch.site, &fetch.stream);
        let has_looked = self.storage.get().is_none_or(|storage| storage.has_looked_since(fetch.at));
        let is_store_unreadable = self.storage.get().is_some_and(Storage::is_unreadable);
        let look = progress::measure(
            &self.archive,
            &*self.tails,
            fetch,
            replicate,
            late,
            losses,
            is_store_unreadable,
        )?;
        let is_dry_run = fetch.id == 0;
        for (ledger, seqs) in look.needed_here.iter().filter(|_| !is_dry_run && !fetch.done) {
            // The store may have failed after the site was asked.
            if self.archive.pin(ledger, seqs) {
                self.changed.send_modify(|changes| *changes += 1);
            }
        }
        if look.is_over() && has_looked {
            self.mark_done(fetch);
        }
        Ok(look)
    }

    fn mark_done(&self, done: &FetchRequestRecord) {
        let is_open = |fetch: &&mut FetchRequestRecord| !fetch.done && fetch.at == done.at;
        let mut known = self.known.lock();
        if let Some(fetch) = known.fetches.get_mut(&done.id).filter(is_open) {
            fetch.done = true;
            return self.save(&known);
        }
        let logged = &mut *self.logged.lock();
        if let Some(fetch) = logged.fetches.get_mut(&done.id).filter(is_open)
            && logged.here.contains(&done.id)
        {
            fetch.done = true;
            logged.finished.insert(done.id);
        }
    }

    /// Damaged segments of streams that are replicated on demand only: the site may still have them.
    fn damaged(&self, site: &SiteId) -> SegmentsToFetch {
        let mut damaged = self.archive.map_site_ledgers(site, |ledger, record| {
            (record.is_recorded_by_site() && !record.damaged_ranges.is_empty())
                .then(|| (ledger.clone(), record.damaged()))
        });
        damaged.retain(|(ledger, _)| {
            self.policies.replicate(site, &ledger.stream).announced() == ReplicationMode::OnDemand
        });
        for (_, seqs) in &mut damaged {
            let left_out = seqs.values().nth_back(DAMAGED_MAX).map_or(0, |seq| seq + 1);
            seqs.remove(0..left_out);
        }
        damaged.into_iter().collect()
    }

    /// A site's requests that aren't done.
    pub fn pending(&self, site: &SiteId) -> Vec<FetchRequestRecord> {
        let (known, logged) = (self.known.lock(), self.logged.lock());
        let all = known.fetches.values().chain(logged.fetches.values());
        all.filter(|fetch| !fetch.done && fetch.site == *site).cloned().collect()
    }

    /// If that fails, the requests are lost at the next restart.
    fn save(&self, known: &StoredFetches) {
        if let Err(error) = self.file.save(known) {
            let file = self.file.path().display();
            tracing::error!(%file, %error, "can't save the list of `holdfast fetch` requests");
        }
    }
}
