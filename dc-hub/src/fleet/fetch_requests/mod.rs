//! Requests to fetch footage that only the site has: `holdfast fetch`.
//!
//! A request covers a range of one stream. It is stored until everything that the site has of the range is
//! here. When a site connects, missing segments are requested from it; the index tells which, since ledger
//! entries are always replicated.

pub mod http;
mod progress;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use archive::unfinished::UnfinishedSegments;
use archive::{Archive, Result};
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use tokio::sync::watch;
use wire::{LedgerId, RangeSet, ReplicationMode, Seq, SiteId, StreamId, UnixMicros, proto};

use crate::fleet::policies::SitePolicies;
use progress::FetchProgress;

/// The file with all requests.
const FILE: &str = "fetches";
/// The largest number of stored requests. Old completed ones are removed for new ones.
const FETCHES_MAX: usize = 64;
/// The longest range: 8,640 segments of ten seconds.
pub const RANGE_MAX: Duration = Duration::from_secs(24 * 3600);
/// Damaged segments that are requested at the beginning of a connection.
const DAMAGED_MAX: usize = 1000;

/// A requested range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FetchRequestRecord {
    /// Its number at this hub node.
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
    #[error("{FETCHES_MAX} fetches are in progress already: wait until one is done")]
    TooMany,
}

/// All stored requests, and the last id that was used.
#[derive(Debug, Default, Serialize, Deserialize)]
struct StoredFetches {
    last: u64,
    fetches: BTreeMap<u64, FetchRequestRecord>,
}

impl VersionedState for StoredFetches {}

pub struct FetchRequests {
    archive: Archive,
    tails: Arc<dyn UnfinishedSegments>,
    policies: Arc<SitePolicies>,
    file: StateFile<StoredFetches>,
    known: Mutex<StoredFetches>,
    changed: watch::Sender<u64>,
}

/// Segments to request, by ledger.
pub type SegmentsToFetch = BTreeMap<LedgerId, RangeSet>;

impl FetchRequests {
    /// Loads unfinished requests from `dir`.
    pub fn open(
        archive: Archive,
        tails: Arc<dyn UnfinishedSegments>,
        policies: Arc<SitePolicies>,
        dir: PathBuf,
    ) -> Self {
        let file = StateFile::new(dir.join(FILE));
        let known = file.load_or_set_aside("fetch requests were lost, submit them again (holdfast fetch)");
        let known = Mutex::new(known.unwrap_or_default());
        Self { archive, tails, policies, file, known, changed: watch::Sender::default() }
    }

    /// Adds a request, unless the same one is in progress. It is stored on disk when this returns.
    pub fn request(
        &self,
        site: &SiteId,
        stream: &StreamId,
        (from, to): (UnixMicros, UnixMicros),
    ) -> std::result::Result<FetchRequestRecord, FetchRefusal> {
        self.check_policy(site, stream)?;
        let at = wire::clock::wall();
        let mut known = self.lock();
        let same = |other: &&FetchRequestRecord| {
            !other.done
                && other.site == *site
                && other.stream == *stream
                && (other.from, other.to) == (from, to)
        };
        if let Some(same) = known.fetches.values().find(same) {
            return Ok(same.clone());
        }
        if known.fetches.len() >= FETCHES_MAX {
            let over = known.fetches.values().find(|fetch| fetch.done).map(|fetch| fetch.id);
            known.fetches.remove(&over.ok_or(FetchRefusal::TooMany)?);
        }
        known.last += 1;
        let (id, site, stream) = (known.last, site.clone(), stream.clone());
        let fetch = FetchRequestRecord { id, site, stream, from, to, at, done: false };
        known.fetches.insert(id, fetch.clone());
        self.save(&known);
        drop(known);
        self.changed.send_modify(|changes| *changes += 1);
        Ok(fetch)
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
        site: &SiteId,
        stream: &StreamId,
        (from, to): (UnixMicros, UnixMicros),
    ) -> std::result::Result<FetchRequestRecord, FetchRefusal> {
        self.check_policy(site, stream)?;
        if self.lock().fetches.values().filter(|fetch| !fetch.done).count() >= FETCHES_MAX {
            return Err(FetchRefusal::TooMany);
        }
        let (site, stream, at) = (site.clone(), stream.clone(), wire::clock::wall());
        Ok(FetchRequestRecord { id: 0, site, stream, from, to, at, done: false })
    }

    pub fn get(&self, id: u64) -> Option<FetchRequestRecord> {
        self.lock().fetches.get(&id).cloned()
    }

    /// All requests, oldest first.
    pub fn all(&self) -> Vec<FetchRequestRecord> {
        self.lock().fetches.values().cloned().collect()
    }

    /// Removes a request. Segments that were already requested from the site may still arrive.
    pub fn forget(&self, id: u64) -> Option<FetchRequestRecord> {
        let mut known = self.lock();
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
        let mut wanted = self.damaged(site)?;
        for fetch in self.pending(site) {
            for (ledger, seq) in self.progress(&fetch, None)?.missing {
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
    pub fn progress(&self, fetch: &FetchRequestRecord, late: Option<String>) -> Result<FetchProgress> {
        let replicate = self.policies.replicate(&fetch.site, &fetch.stream);
        let look = progress::measure(&self.archive, &*self.tails, fetch, replicate, late)?;
        if look.is_over() {
            self.mark_done(fetch.id);
        }
        Ok(look)
    }

    fn mark_done(&self, id: u64) {
        let mut known = self.lock();
        let news = known.fetches.get_mut(&id).is_some_and(|fetch| !std::mem::replace(&mut fetch.done, true));
        if news {
            self.save(&known);
        }
    }

    /// Damaged segments of streams that are replicated on demand only: the site may still have them.
    fn damaged(&self, site: &SiteId) -> Result<SegmentsToFetch> {
        let mut wanted = SegmentsToFetch::new();
        for placed in self.archive.damaged(None, DAMAGED_MAX)? {
            let theirs =
                |record: &archive::LedgerRecord| record.site == site.as_str() && record.is_recorded_by_site();
            let on_demand = self.policies.replicate(site, &placed.ledger.stream) == ReplicationMode::OnDemand;
            if on_demand && self.archive.ledger(&placed.ledger).is_some_and(|record| theirs(&record)) {
                wanted.entry(placed.ledger).or_default().insert_one(placed.seq.0);
            }
        }
        Ok(wanted)
    }

    fn pending(&self, site: &SiteId) -> Vec<FetchRequestRecord> {
        self.lock().fetches.values().filter(|fetch| !fetch.done && fetch.site == *site).cloned().collect()
    }

    /// If that fails, the requests are lost at the next restart.
    fn save(&self, known: &StoredFetches) {
        if let Err(error) = self.file.save(known) {
            let file = self.file.path().display();
            tracing::error!(%file, %error, "can't save the list of `holdfast fetch` requests");
        }
    }

    fn lock(&self) -> MutexGuard<'_, StoredFetches> {
        self.known.lock()
    }
}
