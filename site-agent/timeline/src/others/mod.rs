//! Reads a site's footage from the archives of several hub nodes as if they were one.
//!
//! Guarantee: what an archive that doesn't answer may have is never reported as missing. Timelines call that time
//! [elsewhere](crate::coverage::SpanKind::Elsewhere), and reading fails with [`ArchiveError::Elsewhere`].
//!
//! Unfinished segments of other archives count as footage in overviews. They can't be read, so timelines call them elsewhere.
//! This module doesn't know how questions travel.

#[cfg(test)]
mod event_tests;
mod evidence;
#[cfg(test)]
mod evidence_tests;
mod link;
mod questions;
mod typed_events;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use archive::unfinished::UnfinishedSegments;
use archive::{ArchiveError, ArchiveReader, Result, SegmentReader};
use bytes::Bytes;
use parking_lot::Mutex;
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::{LedgerId, OriginId, SegmentNumber, Seq, SiteId, StreamId, TimeRange};

use crate::coverage::{Losses, UnseenPeriod};
use crate::runs::SiteRunIndex;
use crate::{Detail, FactsQuery, Overview, StreamFacts, Timeline, TimelineContext, borders};
use link::ArchiveClient;
pub use link::{ArchiveLink, OtherArchive, Stretch};
use questions::{About, READ_BYTES_MAX, SEGMENTS_MAX};
pub use questions::{EventQuery, answer};
pub use typed_events::{FoundMarks, FoundPage, search_events};

/// An unfinished segment that has grown within this time is on its way here, and mustn't make an export up to now fail.
const GROWING_WITHIN: Duration = Duration::from_secs(5);

/// The other archives with footage of one site, for the time of one request. By default there are none.
#[derive(Clone, Default)]
pub struct OtherArchives(Arc<Inner>);

#[derive(Default)]
struct Inner {
    archives: Vec<Arc<ArchiveClient>>,
    /// The footage that no archive has any more.
    losses: Losses,
    /// How far back each archive went when it last answered, by the name of its node.
    stretches: BTreeMap<String, Stretch>,
    /// The segments of the last answer, which were asked for in advance. Playlists and exports read them in order.
    read_ahead: Mutex<BTreeMap<(LedgerId, SegmentNumber), OtherSegment>>,
    /// The standbys' runs in all timelines that were calculated so far.
    standbys: Mutex<BTreeSet<OriginId>>,
}

impl std::fmt::Debug for OtherArchives {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.0.archives.iter().map(|archive| archive.node())).finish()
    }
}

/// A segment whose file is in another archive.
#[derive(Clone)]
pub struct OtherSegment {
    pub seq: Seq,
    pub entry: Entry,
    /// The head of the ledger's hash chain before this entry, if the other archive knows it.
    pub head_before: Option<ChainHead>,
    receipt: Option<wire::proto::Receipt>,
    archive: Arc<ArchiveClient>,
}

/// The events that were found in all archives.
pub struct FoundEvents {
    /// The events, in order of time.
    pub events: Vec<(OriginId, Seq, Entry)>,
    /// Where there may be more events: for example "on hub-1, which is down".
    pub elsewhere: Option<String>,
}

/// A stream in this node's own archive.
#[derive(Clone, Copy)]
pub struct OwnStream<'a> {
    pub runs: &'a SiteRunIndex<'a>,
    pub tails: &'a dyn UnfinishedSegments,
    pub site: &'a SiteId,
    pub stream: &'a StreamId,
}

impl OtherArchives {
    pub fn new(site: &SiteId, archives: impl IntoIterator<Item = OtherArchive>) -> Self {
        let archives = archives.into_iter().map(|archive| ArchiveClient::new(archive, site)).collect();
        Self(Arc::new(Inner { archives, ..Inner::default() }))
    }

    /// Adds one more archive.
    #[must_use]
    pub fn with(self, site: &SiteId, archive: OtherArchive) -> Self {
        let archives = self.0.archives.iter().cloned().chain([ArchiveClient::new(archive, site)]).collect();
        Self(Arc::new(Inner { archives, ..self.settings() }))
    }

    /// Sets the losses that timelines and overviews show.
    #[must_use]
    pub fn with_losses(self, losses: Losses) -> Self {
        Self(Arc::new(Inner { losses, ..self.settings() }))
    }

    /// Sets how far back the archives of these nodes go.
    #[must_use]
    pub fn with_stretches(self, stretches: BTreeMap<String, Stretch>) -> Self {
        Self(Arc::new(Inner { stretches, ..self.settings() }))
    }

    /// Returns a copy without what was read so far.
    fn settings(&self) -> Inner {
        let Inner { archives, losses, stretches, .. } = &*self.0;
        Inner {
            archives: archives.clone(),
            losses: losses.clone(),
            stretches: stretches.clone(),
            ..Inner::default()
        }
    }

    pub fn losses(&self) -> &Losses {
        &self.0.losses
    }

    /// Calculates a stream's timeline from this node's archive and all others.
    pub fn timeline(
        &self,
        own: OwnStream<'_>,
        range: TimeRange,
        context: TimelineContext,
    ) -> Result<Timeline> {
        let context = TimelineContext { losses: self.0.losses.clone(), ..context };
        let (all, tails) =
            self.facts(own, &FactsQuery::new(own.stream, range, Detail::Segments, &context))?;
        let facts = StreamFacts::merge(all, Detail::Segments);
        self.0.standbys.lock().extend(&facts.standbys);
        let stalled_tails: Vec<_> =
            tails.into_iter().filter(|tail| tail.time.end < context.now - GROWING_WITHIN).collect();
        let unseen = self.unseen(range, facts.told_by_site());
        Ok(Timeline::of(facts, &unseen, range, context).with_gaps_filled_by(&stalled_tails))
    }

    /// Calculates a stream's overview from this node's archive and all others. It asks them a second time if one of them knows of
    /// a loss inside a recording of another.
    pub fn overview(
        &self,
        own: OwnStream<'_>,
        range: TimeRange,
        context: TimelineContext,
    ) -> Result<Overview> {
        let context = TimelineContext { losses: self.0.losses.clone(), ..context };
        let mut query = FactsQuery::new(own.stream, range, Detail::Condensed, &context);
        let (mut all, _) = self.facts(own, &query)?;
        query.borders = borders::missed(&all);
        if !query.borders.is_empty() {
            (all, _) = self.facts(own, &query)?;
        }
        let facts = StreamFacts::merge(all, Detail::Condensed);
        let unseen = self.unseen(range, facts.told_by_site());
        Ok(Overview::of(facts, &unseen, range, context))
    }

    /// Returns whether a run is a standby's. It knows only the runs of the timelines that it has calculated so far.
    pub fn is_standby(&self, origin: OriginId) -> bool {
        self.0.standbys.lock().contains(&origin)
    }

    /// Returns the facts of each archive that answers, with this node's own last, and the times of the other archives' unfinished
    /// segments that can't be read from here.
    fn facts(&self, own: OwnStream<'_>, query: &FactsQuery) -> Result<(Vec<StreamFacts>, Vec<UnseenPeriod>)> {
        let mut tails = Vec::new();
        let of_other = |archive: &Arc<ArchiveClient>| {
            let answer = archive.ask(About::Facts(query.clone()))?;
            let facts: StreamFacts =
                serde_json::from_slice(&answer).map_err(|error| archive.fail_unreadable(error))?;
            tails.extend(facts.unreadable_tails.iter().map(|tail| UnseenPeriod {
                time: TimeRange::new(tail.start, tail.end),
                detail: archive.describe_place("has yet to complete a segment"),
            }));
            Ok::<_, ArchiveError>(facts)
        };
        // The others are asked first: a segment that is copied here in between is then in both answers, not in neither.
        let mut all: Vec<StreamFacts> = self.0.archives.iter().flat_map(of_other).collect();
        all.push(StreamFacts::read(own.runs, own.tails, own.site, query)?);
        Ok((all, tails))
    }

    /// Returns the parts of `range` of which an archive that has failed to answer may know more than the others. Those have the
    /// entries of the site's recorder for the time `told`.
    fn unseen(&self, range: TimeRange, told: Option<TimeRange>) -> Vec<UnseenPeriod> {
        let of_archive = |archive: &Arc<ArchiveClient>| match self.0.stretches.get(archive.node()) {
            Some(stretch) => {
                let parts = stretch.beyond(told).into_iter().filter_map(|time| time.intersect(range));
                parts.flat_map(|part| archive.unseen(part)).collect()
            }
            None => archive.unseen(range),
        };
        self.0.archives.iter().flat_map(of_archive).collect()
    }

    /// Returns the first events that match `query` in this node's archive and all others.
    pub fn events(&self, own: &ArchiveReader, site: &SiteId, query: &EventQuery) -> Result<FoundEvents> {
        let here = questions::events(own, site, query)?.into_iter();
        let mut events: Vec<_> = here.map(|event| (event.ledger.origin, event.seq, event.entry)).collect();
        let sent = self
            .0
            .archives
            .iter()
            .flat_map(|archive| archive.entries(About::Events { query: query.clone(), gaps: false }))
            .flatten();
        events.extend(sent.filter_map(|sent| {
            Some((
                OriginId::from_bytes(&sent.origin).ok()?,
                Seq(sent.seq),
                Entry::decode_stored(sent.entry).ok()?,
            ))
        }));
        events.sort_by_key(|(origin, seq, entry)| (event_time(entry), *origin, *seq));
        events.dedup_by_key(|(origin, seq, _)| (*origin, *seq));
        events.truncate(query.limit);
        Ok(FoundEvents {
            events,
            elsewhere: self.unseen(query.range, None).into_iter().next().map(|period| period.detail),
        })
    }

    /// Finds a segment in the other archives. It returns `None` only if all of them have answered that they lack it.
    pub fn segment(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<Option<OtherSegment>> {
        let mut read_ahead = self.0.read_ahead.lock();
        let key = (ledger.clone(), number);
        if let Some(segment) = read_ahead.get(&key).filter(|segment| !segment.archive.has_failed()) {
            return Ok(Some(segment.clone()));
        }
        // A player asks for one segment, an export for thousands.
        let count = (read_ahead.len() as u64 * 4).clamp(1, SEGMENTS_MAX);
        let mut failure = None;
        for archive in &self.0.archives {
            match ask_segments(archive, About::Segments { ledger: ledger.clone(), first: number, count }) {
                Ok(found) if found.contains_key(&number) => {
                    *read_ahead = found
                        .into_iter()
                        .map(|(number, segment)| ((ledger.clone(), number), segment))
                        .collect();
                    return Ok(read_ahead.get(&key).cloned());
                }
                Ok(_) => {}
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(None), Err)
    }

    /// Reads a segment from `own` if it is there, and else from another archive.
    pub fn reader(
        &self,
        own: &ArchiveReader,
        ledger: &LedgerId,
        segment: &wire::proto::Segment,
    ) -> Result<SegmentReader> {
        let number = SegmentNumber(segment.number);
        let not_here = match own.reader(ledger, segment) {
            Ok(reader) => return Ok(reader),
            Err(error) => error,
        };
        let archive = self.segment(ledger, number)?.ok_or(not_here)?.archive;
        let others = self.clone();
        let ledger = ledger.clone();
        Ok(SegmentReader::of_other_archive(segment, move |start, length| {
            let end = start.saturating_add(length);
            let piece = |offset: u64| {
                let length = READ_BYTES_MAX.min(end - offset);
                others.bytes(archive.clone(), (&ledger, number), offset, length)
            };
            let pieces: Vec<Bytes> =
                (start..end).step_by(READ_BYTES_MAX as usize).map(piece).collect::<Result<_>>()?;
            Ok(match <[Bytes; 1]>::try_from(pieces) {
                Ok([whole]) => whole,
                Err(pieces) => pieces.concat().into(),
            })
        }))
    }

    /// Reads a part of a segment's file from `archive`, or if that fails, from the next one that has the segment.
    fn bytes(
        &self,
        mut archive: Arc<ArchiveClient>,
        (ledger, number): (&LedgerId, SegmentNumber),
        offset: u64,
        length: u64,
    ) -> Result<Bytes> {
        // This ends, since an archive that has failed is never found again.
        loop {
            match archive.ask(About::Bytes { ledger: ledger.clone(), number, offset, length }) {
                Ok(bytes) => return Ok(bytes),
                Err(error) => archive = self.segment(ledger, number).ok().flatten().ok_or(error)?.archive,
            }
        }
    }
}

fn ask_segments(archive: &Arc<ArchiveClient>, about: About) -> Result<BTreeMap<SegmentNumber, OtherSegment>> {
    let read = |sent: questions::SentEntry| -> std::result::Result<_, ArchiveError> {
        let entry = Entry::decode_stored(sent.entry).map_err(|error| archive.fail_unreadable(error))?;
        let number =
            entry.segment().ok_or_else(|| archive.fail_unreadable("the entry is no segment"))?.number;
        let head_before = ChainHead::from_bytes(&sent.head_before);
        Ok((
            SegmentNumber(number),
            OtherSegment {
                seq: Seq(sent.seq),
                entry,
                head_before,
                receipt: sent.receipt,
                archive: archive.clone(),
            },
        ))
    };
    archive.entries(about)?.into_iter().map(read).collect()
}

fn event_time(entry: &Entry) -> Option<i64> {
    match entry.kind()? {
        wire::proto::entry::Kind::Event(event) => Some(event.at_us),
        _ => None,
    }
}
