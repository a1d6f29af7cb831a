//! Finds the lead-in of a segment that begins without a keyframe: the segments before it, back to the one with that keyframe.
//!
//! A segment continues another if it has the next number, and its media time begins where the other's ends. So entries need no
//! field for it, and a segment that was cut short is continued by none.

use std::time::Duration;

use wire::entry::Entry;
use wire::proto::Segment;
use wire::{LedgerId, SegmentNumber, Seq, UnixMicros};

use crate::FRAGMENTS_MAX;
use crate::proof::original_segment_name;
use crate::read::fragment_info;
use crate::timeline::JUMP_SECONDS;

/// No segment continues another across a longer hole. It includes a margin, since frames arrive unevenly.
pub const HOLE_MAX: Duration = Duration::from_secs(JUMP_SECONDS as u64 + 2);

/// The beginning of a segment whose first frame is no keyframe.
pub struct Continuation {
    /// The segment's name as it was recorded and, if it was salvaged or recovered, its present one. The one before it may be
    /// under either.
    names: Vec<(LedgerId, SegmentNumber)>,
    decode_time_90k: i64,
}

/// A segment of a lead-in.
pub struct EarlierSegment {
    pub ledger: LedgerId,
    pub seq: Seq,
    pub segment: Segment,
    continuation: Option<Continuation>,
}

impl EarlierSegment {
    /// Returns the index of the last fragment that begins with a keyframe. Only the first segment of a whole lead-in has one.
    pub fn last_keyframe(&self) -> Option<usize> {
        self.segment.fragments.iter().rposition(|fragment| fragment.key)
    }
}

impl Continuation {
    /// Returns `None` if the entry is no segment, or one that begins with a keyframe.
    pub fn of(ledger: &LedgerId, entry: &Entry) -> Option<Self> {
        let segment = entry.segment()?;
        segment.fragments.first().filter(|first| !first.key)?;
        let mut names = Vec::from_iter(original_segment_name(ledger, entry));
        names.push((ledger.clone(), SegmentNumber(segment.number)));
        names.dedup();
        Some(Self { names, decode_time_90k: segment.decode_time_90k })
    }

    /// Does the same for a segment without an entry, by its first fragment.
    pub fn of_fragment(fragment: &[u8]) -> Option<Self> {
        let info = fragment_info(fragment).ok().filter(|info| !info.key)?;
        let name = (LedgerId::from_proto(info.ledger.as_ref()).ok()?, SegmentNumber(info.segment));
        Some(Self { names: vec![name], decode_time_90k: info.decode_time_90k })
    }

    /// Returns the segment that it continues, if `find` has that.
    pub fn previous<E>(
        &self,
        find: impl Fn(&LedgerId, SegmentNumber) -> Result<Option<(Seq, Entry)>, E>,
    ) -> Result<Option<EarlierSegment>, E> {
        for (ledger, number) in &self.names {
            let Some(number) = number.0.checked_sub(1) else { continue };
            let Some((seq, entry)) = find(ledger, SegmentNumber(number))? else { continue };
            if let Some(segment) = entry.segment().filter(|segment| end_90k(segment) == self.decode_time_90k)
            {
                let continuation = Self::of(ledger, &entry);
                return Ok(Some(EarlierSegment {
                    ledger: ledger.clone(),
                    seq,
                    segment: segment.clone(),
                    continuation,
                }));
            }
        }
        Ok(None)
    }

    /// Returns its lead-in in the order of recording, as far back as `find` has it.
    pub fn lead_in<E>(
        self,
        find: impl Fn(&LedgerId, SegmentNumber) -> Result<Option<(Seq, Entry)>, E>,
    ) -> Result<Vec<EarlierSegment>, E> {
        let mut found = Vec::new();
        let mut next = Some(self);
        // No recorder writes a longer one, but entries may claim anything.
        while let Some(continuation) = next.take().filter(|_| found.len() < FRAGMENTS_MAX)
            && let Some(mut earlier) = continuation.previous(&find)?
        {
            next = earlier.continuation.take().filter(|_| earlier.last_keyframe().is_none());
            found.push(earlier);
        }
        found.reverse();
        Ok(found)
    }
}

/// Returns whether there is a hole within a lead-in, or between it and the segment that needs it, which begins at `next_start`.
pub fn has_hole(lead_in: &[EarlierSegment], next_start: UnixMicros) -> bool {
    let starts = lead_in.iter().skip(1).map(|next| next.segment.start_us).chain([next_start.0]);
    lead_in.iter().zip(starts).any(|(one, next_us)| one.segment.end_us < next_us)
}

/// Returns the media time at which a segment ends.
fn end_90k(segment: &Segment) -> i64 {
    let lasts = segment.fragments.iter().map(|fragment| i64::from(fragment.duration_90k));
    segment.decode_time_90k.saturating_add(lasts.sum())
}
