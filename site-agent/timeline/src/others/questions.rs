//! What one archive can ask another about a site, and its answers. Hub nodes of two releases talk, so members are only added.

use bytes::Bytes;
use prost::Message;
use serde::{Deserialize, Serialize};
use wire::proto::entry::Kind;
use wire::{LedgerId, SegmentNumber, SiteId, StreamId, TimeRange, proto};

use crate::runs::SiteRunIndex;
use crate::{Detail, FactsQuery, StreamFacts};
use archive::unfinished::UnfinishedSegments;
use archive::{ArchiveReader, ChainedEntry, StoredEntry};
use archive::{EventSearch, MarkSearch};

pub(super) const SEGMENTS_MAX: u64 = 256;
/// Bounds an answer and an export's proof, however often a camera has failed.
pub(super) const GAP_ENTRIES_MAX: usize = 4096;
pub(super) const READ_BYTES_MAX: u64 = 16 << 20;

#[derive(Serialize, Deserialize)]
pub(super) struct Question {
    pub(super) site: SiteId,
    pub(super) about: About,
}

#[derive(Serialize, Deserialize)]
pub(super) enum About {
    /// Answered with [`StreamFacts`], as JSON.
    Facts(FactsQuery),
    /// Answered with the [`Entries`] of those segments whose footage is there.
    Segments { ledger: LedgerId, first: SegmentNumber, count: u64 },
    /// Answered with the bytes.
    Bytes { ledger: LedgerId, number: SegmentNumber, offset: u64, length: u64 },
    /// Answered with [`Entries`].
    Events {
        #[serde(flatten)]
        query: EventQuery,
        /// Asks for the signed gaps and deletions in the range instead. It is no question of its own, since earlier releases
        /// would fail on that, and count as unreachable.
        #[serde(default)]
        gaps: bool,
    },
    /// About all of these sites. Answered with [`Indexed`] events, as JSON.
    TypedEvents { sites: Vec<SiteId>, search: EventSearch },
    /// Answered with the [`Indexed`] marks of cameras, as JSON.
    EventMarks(MarkSearch),
}

/// What the index of typed events has.
#[derive(Serialize, Deserialize)]
pub(super) struct Indexed<T> {
    pub(super) found: Vec<T>,
    /// The sites for which it isn't complete yet.
    pub(super) indexing: Vec<SiteId>,
    /// The search was [detailed](EventSearch::is_detailed), and was understood.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_detailed: bool,
}

impl<T> Indexed<T> {
    pub(super) fn read(
        archive: &ArchiveReader,
        sites: &[SiteId],
        find: impl FnOnce() -> archive::Result<Vec<T>>,
    ) -> archive::Result<Self> {
        // First, since it may become complete during the search.
        let indexing = sites.iter().filter(|site| archive.is_indexing_events(site)).cloned().collect();
        Ok(Self { found: find()?, indexing, is_detailed: false })
    }
}

/// The first events of a stream in a range.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct EventQuery {
    pub stream: StreamId,
    pub range: TimeRange,
    /// What their kind begins with.
    pub kind: String,
    pub limit: usize,
}

#[derive(Message)]
pub(super) struct Entries {
    #[prost(message, repeated, tag = "1")]
    pub(super) entries: Vec<SentEntry>,
}

#[derive(Message)]
pub(super) struct SentEntry {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) origin: Vec<u8>,
    #[prost(uint64, tag = "2")]
    pub(super) seq: u64,
    /// As first encoded.
    #[prost(bytes = "bytes", tag = "3")]
    pub(super) entry: Bytes,
    /// Not of events.
    #[prost(bytes = "bytes", tag = "4")]
    pub(super) head_before: Bytes,
    #[prost(message, optional, tag = "5")]
    pub(super) receipt: Option<proto::Receipt>,
}

/// Answers the question of another archive. Reads the index and files.
pub fn answer(
    archive: &ArchiveReader,
    tails: &dyn UnfinishedSegments,
    question: &[u8],
) -> anyhow::Result<Bytes> {
    let Question { site, about } = serde_json::from_slice(question)?;
    let is_of_site = |ledger| archive.ledger(ledger).is_some_and(|record| record.site == site.as_str());
    Ok(match &about {
        About::Facts(query) => {
            let mut facts = StreamFacts::read(&SiteRunIndex::of(archive, &site), tails, &site, query)?;
            if query.detail == Detail::Segments {
                facts.unreadable_tails = std::mem::take(&mut facts.tails);
            }
            serde_json::to_vec(&facts)?.into()
        }
        About::Segments { ledger, first, count } => {
            let count = if is_of_site(ledger) { SEGMENTS_MAX.min(*count) } else { 0 };
            let mut entries = Vec::new();
            for number in first.0..first.0.saturating_add(count) {
                let Some((seq, entry)) = archive.present_segment(ledger, SegmentNumber(number))? else {
                    continue;
                };
                let head_before =
                    archive.head_before(ledger, seq)?.map(|head| head.to_bytes()).unwrap_or_default();
                entries.push(SentEntry {
                    origin: ledger.origin.0.to_vec(),
                    seq: seq.0,
                    entry: entry.bytes().clone(),
                    head_before,
                    receipt: archive.receipt(ledger, seq)?,
                });
            }
            Entries { entries }.encode_to_vec().into()
        }
        About::Bytes { ledger, number, offset, length } => {
            anyhow::ensure!(is_of_site(ledger), "site {site} has no ledger {ledger}");
            anyhow::ensure!(*length <= READ_BYTES_MAX, "at most {READ_BYTES_MAX} bytes can be read at once");
            // What is read from the object store is compared with its entry.
            let known =
                archive.present_segment(ledger, *number)?.and_then(|(_, entry)| entry.segment().cloned());
            let segment = known.unwrap_or(proto::Segment { number: number.0, ..proto::Segment::default() });
            archive.reader(ledger, &segment)?.range(*offset, *length)?
        }
        About::TypedEvents { sites, search } => {
            let found = Indexed::read(archive, sites, || archive.search_events_of(sites, search))?;
            serde_json::to_vec(&Indexed { is_detailed: search.is_detailed(), ..found })?.into()
        }
        About::EventMarks(search) => {
            let marks =
                Indexed::read(archive, std::slice::from_ref(&site), || archive.event_marks(&site, search));
            serde_json::to_vec(&marks?)?.into()
        }
        About::Events { query, gaps: true } => {
            let sent = |gap: ChainedEntry| SentEntry {
                origin: gap.ledger.origin.0.to_vec(),
                seq: gap.seq.0,
                entry: gap.entry.bytes().clone(),
                head_before: gap.head_before.to_bytes(),
                receipt: gap.receipt,
            };
            let gaps = archive.signed_gaps((&site, &query.stream), query.range, GAP_ENTRIES_MAX)?;
            Entries { entries: gaps.into_iter().map(sent).collect() }.encode_to_vec().into()
        }
        About::Events { query, gaps: false } => {
            let sent = |event: StoredEntry| SentEntry {
                origin: event.ledger.origin.0.to_vec(),
                seq: event.seq.0,
                entry: event.entry.bytes().clone(),
                head_before: Bytes::new(),
                receipt: None,
            };
            Entries { entries: events(archive, &site, query)?.into_iter().map(sent).collect() }
                .encode_to_vec()
                .into()
        }
    })
}

pub(super) fn events(
    archive: &ArchiveReader,
    site: &SiteId,
    query: &EventQuery,
) -> archive::Result<Vec<StoredEntry>> {
    let is_wanted = |found: &StoredEntry| matches!(found.entry.kind(), Some(Kind::Event(event)) if event.kind.starts_with(&query.kind));
    let camera = archive.cameras_to_search(site, |name| name == query.stream.camera())?.pop();
    let (hidden, mut events) = (camera.map(|camera| camera.hidden).unwrap_or_default(), Vec::new());
    archive.query_in_chunks((site, &query.stream), query.range, |piece| {
        let room = query.limit.saturating_sub(events.len());
        let unless_expired = |found| {
            archive.is_expired_event(site, &found, &hidden).map(|is| (!is).then_some(found)).transpose()
        };
        events.extend(piece.into_iter().filter(is_wanted).filter_map(unless_expired).take(room));
    })?;
    events.into_iter().collect()
}
