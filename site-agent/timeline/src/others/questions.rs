//! What one archive can ask another about a site, and its answers. Hub nodes of two releases talk, so members are only added.

use archive::unfinished::UnfinishedSegments;
use archive::{ArchiveReader, ChainedEntry, EventSearch, MarkSearch, StoredEntry};
use bytes::Bytes;
use prost::Message;
use serde::{Deserialize, Serialize};
use wire::proto::entry::Kind;
use wire::{LedgerId, SegmentNumber, SiteId, StreamId, TimeRange, proto};

use crate::runs::SiteRunIndex;
use crate::{Detail, FactsQuery, StreamFacts};

/// The most segments in one answer.
pub(super) const SEGMENTS_MAX: u64 = 256;
/// The most signed gaps and deletions in an answer and in an export's proof, however often a camera has failed.
pub(super) const GAP_ENTRIES_MAX: usize = 4096;
/// The most bytes of a segment that one question can ask for.
pub(super) const READ_BYTES_MAX: u64 = 16 << 20;

/// A question to another archive. It is sent as JSON.
#[derive(Serialize, Deserialize)]
pub(super) struct Question {
    pub(super) site: SiteId,
    pub(super) about: About,
}

/// What a question asks for.
#[derive(Serialize, Deserialize)]
pub(super) enum About {
    /// Asks what the archive knows about a stream. The answer is [`StreamFacts`], as JSON.
    Facts(FactsQuery),
    /// Asks for `count` consecutive segments. The answer has the [`Entries`] of those whose footage is in the archive.
    Segments { ledger: LedgerId, first: SegmentNumber, count: u64 },
    /// Asks for a part of a segment's file. The answer is the bytes themselves.
    Bytes { ledger: LedgerId, number: SegmentNumber, offset: u64, length: u64 },
    /// Asks for a stream's events. The answer is [`Entries`].
    Events {
        #[serde(flatten)]
        query: EventQuery,
        /// Asks for the signed gaps and deletions in the range instead.
        #[serde(default)]
        gaps: bool,
    },
    /// Searches the typed events of all of these sites. The answer is [`Indexed`] events, as JSON.
    TypedEvents { sites: Vec<SiteId>, search: EventSearch },
    /// Asks for the marks of the site's cameras. The answer is [`Indexed`] marks, as JSON.
    EventMarks(MarkSearch),
}

/// The result of a search in one archive's index of typed events.
#[derive(Serialize, Deserialize)]
pub(super) struct Indexed<T> {
    pub(super) found: Vec<T>,
    /// The sites whose index isn't complete yet.
    pub(super) indexing: Vec<SiteId>,
    /// Whether the search was [detailed](EventSearch::is_detailed). A node of the release before drops an answer without it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_detailed: bool,
}

impl<T> Indexed<T> {
    /// Runs the search `find`, and notes for which of the sites the index is incomplete.
    pub(super) fn read(
        archive: &ArchiveReader,
        sites: &[SiteId],
        find: impl FnOnce() -> archive::Result<Vec<T>>,
    ) -> archive::Result<Self> {
        // This is checked first, since an index may become complete during the search.
        let indexing = sites.iter().filter(|site| archive.is_indexing_events(site)).cloned().collect();
        Ok(Self { found: find()?, indexing, is_detailed: false })
    }
}

/// A request for the first `limit` events of a stream in a range.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct EventQuery {
    pub stream: StreamId,
    pub range: TimeRange,
    /// What the kind of a wanted event begins with.
    pub kind: String,
    pub limit: usize,
}

/// An answer that consists of entries. It is sent as Protocol Buffers.
#[derive(Message)]
pub(super) struct Entries {
    #[prost(message, repeated, tag = "1")]
    pub(super) entries: Vec<SentEntry>,
}

/// An entry in an answer, with its place in its ledger.
#[derive(Message)]
pub(super) struct SentEntry {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) origin: Vec<u8>,
    #[prost(uint64, tag = "2")]
    pub(super) seq: u64,
    /// The entry's bytes, as they were first encoded.
    #[prost(bytes = "bytes", tag = "3")]
    pub(super) entry: Bytes,
    /// The head of the ledger's hash chain before this entry. It is empty for events, and if it isn't known.
    #[prost(bytes = "bytes", tag = "4")]
    pub(super) head_before: Bytes,
    #[prost(message, optional, tag = "5")]
    pub(super) receipt: Option<proto::Receipt>,
}

/// Answers the question of another archive, by reading this archive's index and files.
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

/// Returns the first events in one archive that match `query`, without those that have expired.
pub(super) fn events(
    archive: &ArchiveReader,
    site: &SiteId,
    query: &EventQuery,
) -> archive::Result<Vec<StoredEntry>> {
    let is_wanted = |found: &StoredEntry| matches!(found.entry.kind(), Some(Kind::Event(event)) if event.kind.starts_with(&query.kind));
    let camera = archive.cameras_to_search(site, |name| name == query.stream.camera())?.pop();
    let hidden = camera.map(|camera| camera.hidden).unwrap_or_default();
    let mut events = Vec::new();
    archive.query_in_chunks((site, &query.stream), query.range, |chunk| {
        let room = query.limit.saturating_sub(events.len());
        let unless_expired = |found| {
            archive
                .is_expired_event(site, &found, &hidden)
                .map(|is_expired| (!is_expired).then_some(found))
                .transpose()
        };
        events.extend(chunk.into_iter().filter(is_wanted).filter_map(unless_expired).take(room));
    })?;
    events.into_iter().collect()
}
