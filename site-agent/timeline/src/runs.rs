//! Finds out from the archive which runs have recorded a site's streams.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use archive::extent::ExtentKind;
use archive::ledger_ending::{LedgerEnding, STOPPED};
use archive::{ArchiveReader, LedgerRecord, Result};
use wire::{LedgerId, OriginId, OriginKind, Seq, SiteId, StreamId, TimeRange, UnixMicros};

use crate::coverage::{ENTRY_DELAY_MAX, RecorderRun, RunEndReason, TAKEOVER_WITHIN};

/// How many entries to search backwards for the last segment or gap; there may be other events after it.
const LOOK_BACK: u64 = 512;
/// How long before a ledger's latest entry to search for the last segment or gap, if more than [`LOOK_BACK`] entries follow it.
const RECENT: Duration = Duration::from_secs(600);
/// When a recorder is stopped, its streams write their last entries within this time.
const STOPPING: Duration = Duration::from_secs(10);

/// The ledgers of a site's own recorder and its standbys, as of the creation of this value.
pub struct SiteRunIndex<'a> {
    archive: &'a ArchiveReader,
    site: SiteId,
    ledgers: BTreeMap<StreamId, Vec<LedgerSummary>>,
    own: BTreeMap<OriginId, OwnRun>,
    /// Caches the results of [`Self::stopped_at`].
    stopped: RefCell<BTreeMap<OriginId, Option<UnixMicros>>>,
}

/// The part of a ledger's record that is needed to describe its run.
#[derive(Clone)]
struct LedgerSummary {
    id: LedgerId,
    /// The seq of the next entry.
    next: u64,
    opened: UnixMicros,
    /// The latest time in any entry since the clock was last adjusted.
    last: UnixMicros,
    ended: bool,
    /// Whether the site's own recorder has written the ledger.
    by_site: bool,
}

/// A run of the site's own recorder, over the ledgers of all its streams.
#[derive(Clone, Copy)]
struct OwnRun {
    opened: UnixMicros,
    last: UnixMicros,
    ended: bool,
}

/// The runs that explain a range of a stream.
pub struct RecorderRuns {
    /// The runs that have recorded the stream.
    pub of_stream: Vec<RecorderRun>,
    /// When runs of the site's own recorder began that didn't include the stream. See
    /// [`crate::coverage::StreamHistory::runs_without`].
    pub without: Vec<UnixMicros>,
}

impl LedgerSummary {
    /// Returns `None` for the ledgers of salvaged footage and of cards, which aren't a recorder's run. A partner's ledger counts
    /// as a run only at the partner.
    fn of(id: &LedgerId, record: &LedgerRecord) -> Option<Self> {
        let is_run = match id.origin.kind() {
            OriginKind::Recorder => !record.salvage,
            OriginKind::Partner => record.is_from_local_standby(),
            OriginKind::Card => false,
        };
        is_run.then(|| Self {
            id: id.clone(),
            next: record.next,
            opened: record.opened(),
            last: UnixMicros(record.last_us),
            ended: record.ended,
            by_site: record.is_recorded_by_site(),
        })
    }
}

impl<'a> SiteRunIndex<'a> {
    pub fn of(archive: &'a ArchiveReader, site: &SiteId) -> Self {
        let mut own: BTreeMap<OriginId, OwnRun> = BTreeMap::new();
        let mut ledgers: BTreeMap<StreamId, Vec<LedgerSummary>> = BTreeMap::new();
        for ledger in archive.map_site_ledgers(site, LedgerSummary::of) {
            if ledger.by_site {
                let new = OwnRun { opened: ledger.opened, last: ledger.last, ended: ledger.ended };
                let run = own.entry(ledger.id.origin).or_insert(new);
                run.opened = run.opened.min(ledger.opened);
                run.last = run.last.max(ledger.last);
                run.ended &= ledger.ended;
            }
            ledgers.entry(ledger.id.stream.clone()).or_default().push(ledger);
        }
        Self { archive, site: site.clone(), ledgers, own, stopped: RefCell::default() }
    }

    pub(crate) fn archive(&self) -> &'a ArchiveReader {
        self.archive
    }

    /// Returns the stream's runs in the range, and the last ones before it. `configured` says whether the site currently records
    /// this stream, according to its configuration.
    pub fn of_stream(
        &self,
        stream: &StreamId,
        range: TimeRange,
        configured: bool,
        now: UnixMicros,
    ) -> Result<RecorderRuns> {
        let mut ledgers: Vec<_> = self.ledgers.get(stream).into_iter().flatten().collect();
        // A takeover explains the time before it.
        ledgers.retain(|ledger| {
            ledger.opened < if ledger.by_site { range.end } else { range.end + TAKEOVER_WITHIN }
        });
        let mut origins: BTreeSet<_> = ledgers.iter().map(|ledger| ledger.id.origin).collect();
        let (before, reaching): (Vec<_>, Vec<_>) =
            ledgers.into_iter().partition(|ledger| ledger.ended && ledger.last < range.start);
        let mut runs = Vec::new();
        let mut add = |ledger: &LedgerSummary| -> Result<bool> {
            let run = self.run(ledger, now)?;
            let is_run = run.is_some();
            if !is_run {
                origins.remove(&ledger.id.origin);
            }
            runs.extend(run);
            Ok(is_run)
        };
        for ledger in reaching {
            add(ledger)?;
        }
        // Of the site's own runs, the one that began last explains why nobody recorded; of the others, the
        // one that ended last.
        let (mut own, mut others): (Vec<_>, Vec<_>) = before.into_iter().partition(|ledger| ledger.by_site);
        own.sort_by_key(|ledger| ledger.opened);
        others.sort_by_key(|ledger| ledger.last);
        for last_first in [own.into_iter().rev(), others.into_iter().rev()] {
            for ledger in last_first {
                if add(ledger)? {
                    break;
                }
            }
        }
        let mut without = Vec::new();
        for (origin, run) in &self.own {
            // A run that goes on may record the stream without a ledger here, since some of its ledgers may have been rejected.
            let may_record = configured && !run.ended;
            let is_absent = run.opened < range.end && !may_record && !origins.contains(origin);
            if is_absent && !self.crashed_while_starting(*origin, run)? {
                without.push(run.opened);
            }
        }
        Ok(RecorderRuns { of_stream: runs, without })
    }

    /// Returns whether a run ended without being stopped, within [`ENTRY_DELAY_MAX`] of its start. Such a run may have had
    /// streams that wrote no entry, and the hub never learns of those streams.
    fn crashed_while_starting(&self, origin: OriginId, run: &OwnRun) -> Result<bool> {
        Ok(run.ended && run.last.since(run.opened) < ENTRY_DELAY_MAX && self.stopped_at(origin)?.is_none())
    }

    /// Describes the run that wrote a ledger. Returns `None` if the ledger has never recorded: retention also opens ledgers, for
    /// cameras that don't exist any more.
    fn run(&self, ledger: &LedgerSummary, now: UnixMicros) -> Result<Option<RecorderRun>> {
        let ending = self.read_ending(ledger)?;
        // A recorder has written its first entry by then.
        let is_silent = ledger.ended || now.since(ledger.opened) > ENTRY_DELAY_MAX;
        if !ending.by_recorder && ledger.next > 0 && is_silent && !self.begins_with_recorder(ledger)? {
            return Ok(None);
        }
        let last = match ending.last_us {
            Some(last_us) => UnixMicros(last_us),
            // There may be a segment or gap further back. If it isn't recent, use the time of the latest event.
            None if ledger.next > LOOK_BACK => self.recent_end(ledger)?.unwrap_or(ledger.last),
            // Without a segment or gap, the run explains nothing yet.
            None => ledger.opened,
        };
        let last = last.max(ledger.opened);
        // All streams of a run are stopped at the same time, so a stream that reports this also speaks for the
        // streams that couldn't.
        let run_stopped = match ledger.ended && ledger.by_site && ending.stopped_us.is_none() {
            true => self.stopped_at(ledger.id.origin)?.filter(|at| *at + STOPPING >= last),
            false => None,
        };
        let end = match ending.stopped_us.map(UnixMicros).or(run_stopped) {
            _ if ending.removed => Some(RunEndReason::CameraRemoved),
            Some(_) => Some(RunEndReason::Stopped),
            None => ledger.ended.then_some(RunEndReason::Crashed),
        };
        Ok(Some(RecorderRun {
            ledger: ledger.id.clone(),
            opened: ledger.opened,
            last,
            last_of_other_streams: self.last_of_other_streams(ledger),
            end,
            by_site: ledger.by_site,
            awaits_entries: self.archive.awaits_entries(&self.site, &ledger.id),
            stop_note: if end == Some(RunEndReason::Stopped) && ledger.by_site {
                self.stop_note(ledger)?
            } else {
                None
            },
        }))
    }

    /// See [`RecorderRun::last_of_other_streams`].
    fn last_of_other_streams(&self, ledger: &LedgerSummary) -> Option<UnixMicros> {
        if ledger.by_site {
            return None;
        }
        let LedgerId { origin, stream } = &ledger.id;
        let others =
            self.ledgers.iter().filter(|(other, _)| *other != stream && other.camera() == stream.camera());
        let of_run = others.flat_map(|(_, ledgers)| ledgers).filter(|other| other.id.origin == *origin);
        of_run.map(|other| other.last).max()
    }

    /// Returns the text of the event with which the recorder has stopped, if that event is the ledger's last entry and has a
    /// text.
    fn stop_note(&self, ledger: &LedgerSummary) -> Result<Option<String>> {
        let last = self.archive.entry(&ledger.id, Seq(ledger.next.saturating_sub(1)))?;
        Ok(match last.as_ref().and_then(|entry| entry.kind()) {
            Some(wire::proto::entry::Kind::Event(event))
                if event.kind == STOPPED && !event.body.is_empty() =>
            {
                Some(wire::text::excerpt(&String::from_utf8_lossy(&event.body)))
            }
            _ => None,
        })
    }

    /// Returns the latest time at which any stream of a run was stopped without writing anything afterwards.
    fn stopped_at(&self, origin: OriginId) -> Result<Option<UnixMicros>> {
        if let Some(known) = self.stopped.borrow().get(&origin) {
            return Ok(*known);
        }
        let mut stopped = None;
        for ledger in self.ledgers.values().flatten().filter(|ledger| ledger.id.origin == origin) {
            stopped = stopped.max(self.read_ending(ledger)?.stopped_us.map(UnixMicros));
        }
        self.stopped.borrow_mut().insert(origin, stopped);
        Ok(stopped)
    }

    /// Reads how a ledger ends, by searching backwards for the last segment or gap, for at most [`LOOK_BACK`] steps.
    fn read_ending(&self, ledger: &LedgerSummary) -> Result<LedgerEnding> {
        let mut ending = LedgerEnding::default();
        let mut next = ledger.next;
        for _ in 0..LOOK_BACK {
            let Some(seq) = next.checked_sub(1).filter(|_| ending.last_us.is_none()) else { break };
            let Some((first, earlier)) = self.archive.ending_at(&ledger.id, Seq(seq))? else { break };
            ending = earlier.followed_by(ending);
            next = first.0;
        }
        Ok(ending)
    }

    /// Finds the end of the last segment or gap by its time, since an import can put thousands of events after it.
    fn recent_end(&self, ledger: &LedgerSummary) -> Result<Option<UnixMicros>> {
        let recent = TimeRange::new(ledger.last - RECENT, ledger.last);
        let extents = self.archive.extents((&self.site, &ledger.id.stream), recent)?;
        let recorded = extents.iter().filter(|(origin, extent)| {
            *origin == ledger.id.origin && !matches!(extent.kind, Some(ExtentKind::Deletion(_)))
        });
        Ok(recorded.map(|(_, extent)| extent.end()).max())
    }

    /// Was the ledger written by a recorder, although its last entries are all about deletions?
    fn begins_with_recorder(&self, ledger: &LedgerSummary) -> Result<bool> {
        if ledger.next <= LOOK_BACK {
            return Ok(false);
        }
        let entries = self.archive.remaining_entries(&ledger.id, 0..LOOK_BACK)?;
        Ok(entries.iter().any(|(_, entry)| LedgerEnding::of(entry).by_recorder)
            || self.archive.ending_at(&ledger.id, Seq(0))?.is_some_and(|(_, ending)| ending.by_recorder))
    }
}
