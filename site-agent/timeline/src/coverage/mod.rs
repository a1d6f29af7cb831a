//! The timeline of a camera stream: for each time, which recording there is, or why there is none.
//!
//! Recordings of several runs are merged. Footage in this archive is preferred to unfinished segments, and
//! those to footage that hasn't arrived yet. Then a recorder's is preferred to a partner's, and that to
//! a card's. Then the recording that this archive learned of first is
//! preferred, so that nobody can replace existing footage ([`precedence`]). If recordings are equal, the
//! timeline stays with the same ledger, so that it only switches where a recording ends. Times without a
//! recording are explained by gap entries, or else by the recorder's runs. If nothing explains them, their
//! cause is [`GapCause::Unspecified`], which is counted, since it is a bug.
//!
//! Guarantees: the spans of [`coverage_spans`] cover the range exactly and in order, and footage in this archive is
//! always shown as recorded. Pure: no disks, networks or clocks.

mod account;
mod bursts;
mod conflicts;
mod deletions;
mod elsewhere;
mod encoding;
mod explain;
mod losses;
mod precedence;
mod summary;
mod sweep;
#[cfg(test)]
mod tests;

use std::time::Duration;

use serde::{Deserialize, Serialize};
pub use wire::proto::GapCause;
use wire::{LedgerId, OriginKind, RangeSet, ReplicationMode, SegmentNumber, Seq, UnixMicros};

pub use account::{Counted, is_replaced_by};
pub(crate) use bursts::with_bursts;
pub use conflicts::{RecordingOverlap, conflicts};
pub(crate) use deletions::DeletedEntries;
pub(crate) use elsewhere::mark_unknown;
pub use elsewhere::{UnseenPeriod, mark_unseen};
pub use losses::{Losses, LostPeriod};
pub use summary::{CoverageState, CoverageTotals, SummarySpan, summary, totals};
pub use sweep::coverage_spans;

/// How long a running recorder may take to write an entry: it writes one per minute for a gap that
/// continues, and one together with the next segment for a gap that has ended.
pub const ENTRY_DELAY_MAX: Duration = Duration::from_secs(90);

/// If a standby began later than this after the site's last entry, the site was unreachable in between and may
/// have been recording. Allows for an unfinished segment and for the decision.
pub(crate) const TAKEOVER_WITHIN: Duration = Duration::from_secs(120);

/// Two machines never give a frame the same time. Where footage changes to or from a partner's or a card's, an export takes
/// this much more from both sides, and the card's time error.
pub const SEAM_OVERLAP: Duration = Duration::from_secs(1);

/// A part of the timeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    pub start: UnixMicros,
    pub end: UnixMicros,
    pub what: SpanKind,
}

/// The state of a span of the timeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SpanKind {
    /// Recorded, and available in this archive.
    Recorded {
        ledger: LedgerId,
        /// The seq of the segment's entry, or `None` for an unfinished segment.
        seq: Option<Seq>,
        segment: SegmentNumber,
        place: RecordingCompleteness,
        /// Whether the hub has acknowledged the segment. This is meant for a site's timeline.
        acked: bool,
    },
    /// Recorded, and will arrive here.
    Arriving {
        ledger: LedgerId,
        seq: Seq,
        /// Whether the footage comes from the hub. That is so at the site that recorded it, or should have.
        restoring: bool,
    },
    /// Recorded, but it stays at the site because of the stream's policy, or at a partner until it is needed.
    AtSite {
        ledger: LedgerId,
        seq: Seq,
        replicate: ReplicationMode,
    },
    /// Not recorded, or deleted.
    Gap {
        /// The reason for the gap, or `Unspecified` if nothing explains it.
        cause: GapCause,
        /// A message for people.
        detail: String,
    },
    /// Whatever there is of this time is in an archive that can't be asked.
    Elsewhere {
        /// Where that archive is: for example "on hub-1, which is down".
        detail: String,
    },
    /// It isn't known yet whether this time was recorded.
    Pending {
        /// A message for people.
        detail: String,
    },
    Future,
}

/// How a recording is stored here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordingCompleteness {
    /// A complete segment with its entry.
    Complete,
    /// Parts of a segment without an entry.
    Tail,
}

/// A segment's entry, with the state of its footage in an archive. In a condensed history it stands for adjoining segments with
/// the same state, and has the `seq` and number of the first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedSegment {
    pub ledger: LedgerId,
    pub seq: Seq,
    pub segment: SegmentNumber,
    pub start: UnixMicros,
    pub end: UnixMicros,
    /// Is the footage here?
    #[serde(rename = "held")]
    pub present: bool,
    /// Was the footage here, but is damaged?
    pub damaged: bool,
    /// Is the footage on a disk that is missing?
    pub away: bool,
    /// Has the hub acknowledged the footage?
    pub acked: bool,
    /// At a site: does the hub have the footage, and will it be fetched?
    pub missing: bool,
    /// The footage won't arrive here any more.
    pub gone: bool,
    /// When this archive learned of the entry. It is `None` for entries stored by early versions.
    pub received: Option<UnixMicros>,
    /// Was it written by the site's own recorder, rather than by a standby?
    pub by_site: bool,
    /// Was the recorder's clock compared with the hub's?
    pub clock_checked: bool,
}

/// Adjoining segments whose footage is gone and whose entries were pruned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PrunedFootage {
    pub ledger: LedgerId,
    pub seqs: std::ops::Range<u64>,
    pub start: UnixMicros,
    pub end: UnixMicros,
    /// Has the hub acknowledged the footage?
    pub acked: bool,
    /// Was it written by the site's own recorder, rather than by a standby?
    pub by_site: bool,
}

/// The available part of an unfinished segment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnfinishedSegment {
    pub ledger: LedgerId,
    pub segment: SegmentNumber,
    pub start: UnixMicros,
    /// The end of the available part.
    pub end: UnixMicros,
}

/// A gap's entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GapEntry {
    pub start: UnixMicros,
    pub end: UnixMicros,
    #[serde(with = "encoding::cause")]
    pub cause: GapCause,
    /// A message for people.
    pub detail: String,
    /// Was it written by the site's own recorder, rather than by a standby?
    pub by_site: bool,
}

impl RecordedSegment {
    /// Returns whether the site's own recorder received the segment live. `by_site` alone doesn't tell, since that recorder also
    /// writes the ledgers of cards.
    fn is_live_at_site(&self) -> bool {
        self.by_site && self.ledger.origin.kind() == OriginKind::Recorder
    }
}

impl GapEntry {
    /// Returns whether the gap only says that its recorder wasn't supposed to record, or was just starting. Then other recorders
    /// may know the real reason.
    fn is_absence(&self) -> bool {
        match self.cause {
            GapCause::Starting => true,
            GapCause::Stopped | GapCause::HandOver => !self.by_site,
            _ => false,
        }
    }
}

/// An entry that says that footage was deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tombstone {
    /// The ledger whose footage was deleted.
    pub ledger: LedgerId,
    #[serde(with = "encoding::ranges")]
    pub seqs: RangeSet,
    /// Start of the deleted footage.
    pub start: UnixMicros,
    /// End of the deleted footage.
    pub end: UnixMicros,
    #[serde(with = "encoding::cause")]
    pub cause: GapCause,
    /// Whether the hub has deleted its copy, rather than the site.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_hub: bool,
}

/// One run of a recorder, as far as it concerns this stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecorderRun {
    pub ledger: LedgerId,
    /// When the run began.
    pub opened: UnixMicros,
    /// The end of its last segment or gap, at least `opened`.
    pub last: UnixMicros,
    /// For a standby, the latest time in its ledgers of the camera's other streams. Its takeover goes on there when it gives up this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_of_other_streams: Option<UnixMicros>,
    /// How the run ended, or `None` if it may write more entries.
    pub end: Option<RunEndReason>,
    /// Is it a run of the site's own recorder, rather than of a standby?
    pub by_site: bool,
    /// Whether the run has ended later than `last`, and the site is still sending its entries.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_entries: bool,
    /// Who has had the recorder stopped, in the recorder's own words. It is `None` unless a person has asked for the stop through
    /// the hub.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop_note: Option<String>,
}

impl RecorderRun {
    /// Until when a standby is known to have stood in for the camera, in whichever stream.
    fn takeover_end(&self) -> UnixMicros {
        self.last.max(self.last_of_other_streams.unwrap_or(self.last))
    }
}

/// How a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunEndReason {
    /// The run ended without notice: the recorder crashed or was killed.
    Crashed,
    Stopped,
    /// The camera was removed from the configuration.
    CameraRemoved,
}

/// Where the timeline is calculated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Viewpoint {
    /// At the site. What a running recorder hasn't written after a short time, it never will.
    #[default]
    Recorder,
    /// At the hub. Entries of a running recorder may arrive at any time.
    Vault {
        /// Why entries may be late, for people; for example because the site isn't connected.
        late: Option<String>,
    },
}

/// Everything that is known about a stream around a certain range.
#[derive(Clone, Debug, Default)]
pub struct StreamHistory {
    pub recordings: Vec<RecordedSegment>,
    pub pruned: Vec<PrunedFootage>,
    /// The unfinished segments.
    pub tails: Vec<UnfinishedSegment>,
    pub gaps: Vec<GapEntry>,
    /// The deletions of footage.
    pub gone: Vec<Tombstone>,
    /// The times that the camera's card couldn't fill, and why. They only add to the explanation of a gap.
    pub card_gaps: Vec<GapEntry>,
    /// What a partner has deleted of its copy. That is no loss, and explains nothing.
    pub gone_at_partner: Vec<Tombstone>,
    /// All runs in the range, the last run before the range, and the last run of the site's own recorder before the range.
    pub runs: Vec<RecorderRun>,
    /// When runs of the site's own recorder began that didn't include this stream.
    pub runs_without: Vec<UnixMicros>,
    /// Why nothing is being recorded at the moment, according to the running recorder.
    pub current: Option<(GapCause, String)>,
    /// At the hub: since when and why nobody records the stream, if the site's recorder is known to be
    /// down.
    pub unrecorded: Option<(UnixMicros, GapCause, String)>,
    pub viewpoint: Viewpoint,
    /// At the hub: the stream's replication policy.
    pub replicate: ReplicationMode,
    /// At the hub: the footage that is known to be lost although no entry says so.
    pub losses: Losses,
    pub now: UnixMicros,
}

impl StreamHistory {
    /// Returns the times, in microseconds, whose footage the hub has kept until it expired.
    pub(crate) fn expired_at_hub(&self) -> RangeSet {
        let expired = self.gone.iter().filter(|gone| gone.by_hub && gone.cause == GapCause::Expired);
        expired.map(|gone| micros(gone.start)..micros(gone.end)).collect()
    }
}

/// Returns a time as a member of a [`RangeSet`]. No footage is from before 1970.
pub(crate) fn micros(at: UnixMicros) -> u64 {
    at.0.max(0).unsigned_abs()
}

/// Returns the name of a cause in the API, such as `camera_down`.
pub fn cause_name(cause: GapCause) -> String {
    let name = cause.as_str_name();
    name.strip_prefix("GAP_CAUSE_").unwrap_or(name).to_ascii_lowercase()
}
