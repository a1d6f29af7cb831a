//! Puts the earlier segments into a plan that a segment without a keyframe needs. See [`media::lead_in`].

use media::lead_in::{EarlierSegment, HOLE_MAX, has_hole};
use media::proof::TAIL;
use timeline::coverage::{Span, SpanKind};
use wire::proto::GapCause;
use wire::{LedgerId, SegmentNumber, TimeRange, UnixMicros};

use super::{CandidateFragment, ExportGap, ExportPlan, FragmentRange, segment_choices};
use crate::footage::StreamFootage;

/// A lead-in can't be had. It has the state of the footage that is missing, if the timeline tells that.
pub(super) struct Lacking(Option<SpanKind>);

impl Lacking {
    /// For a lead-in of which nothing can be read before this time.
    fn before(footage: &StreamFootage<'_>, at: UnixMicros) -> Self {
        use GapCause::{Corrupt, DiskLost, Expired, LostBeforeReplication};
        let is_missing = |what: &SpanKind| match what {
            SpanKind::Gap { cause, .. } => {
                matches!(cause, Corrupt | DiskLost | Expired | LostBeforeReplication)
            }
            what => matches!(
                what,
                SpanKind::AtSite { .. } | SpanKind::Arriving { .. } | SpanKind::Elsewhere { .. }
            ),
        };
        let spans = footage.timeline(TimeRange::new(at - HOLE_MAX, at)).map(|timeline| timeline.spans);
        Self(spans.into_iter().flatten().map(|span| span.what).rfind(is_missing))
    }
}

impl ExportPlan {
    /// Returns the lead-in of a segment whose earliest usable fragment is `first`. It is empty if the file ends with it already.
    pub(super) fn find_lead_in(
        &self,
        footage: &StreamFootage<'_>,
        (ledger, number): (&LedgerId, SegmentNumber),
        first: &CandidateFragment,
    ) -> Result<Vec<EarlierSegment>, Lacking> {
        let continuation =
            footage.continuation(ledger, number).filter(|_| first.part == 1).ok_or(Lacking(None))?;
        if let Some(before) = self.pieces.last()
            && let Some(previous) = footage.previous(&continuation)
            && (&before.ledger, before.seq) == (&previous.ledger, Some(previous.seq))
            && before.last as usize == previous.segment.fragments.len()
        {
            return Ok(Vec::new());
        }
        let lead_in = footage.lead_in(continuation);
        let is_seen = |piece: FragmentRange| self.sight.covers(TimeRange::new(piece.start, piece.end));
        match lead_in.first() {
            None => Err(Lacking::before(footage, first.start)),
            Some(earliest) if earliest.last_keyframe().is_none() => {
                Err(Lacking::before(footage, UnixMicros(earliest.segment.start_us)))
            }
            // What the file ends with may have filled a hole in the lead-in, and must not give way then.
            Some(_) if !self.pieces.is_empty() && has_hole(&lead_in, first.start) => Err(Lacking(None)),
            Some(_) if lead_in.iter().all(|earlier| needed_of(earlier).is_some_and(is_seen)) => Ok(lead_in),
            Some(_) => Err(Lacking(None)),
        }
    }

    /// Names the part of a span that can't be decoded: up to its first keyframe, or all of it if it has none.
    pub(super) fn leave_out_until_keyframe(
        &mut self,
        span: &Span,
        keyframe: Option<UnixMicros>,
        lacking: Lacking,
    ) {
        let end = keyframe.map_or(span.end, |keyframe| keyframe.min(span.end));
        match lacking.0 {
            Some(what) if span.start < end => {
                let (cause, why) = what.reason();
                let separator = if why.is_empty() { "" } else { ": " };
                let detail =
                    format!("it needs a keyframe in earlier footage, which isn't here{separator}{why}");
                self.leave_out(&Span { end, ..span.clone() }, what.state().name(), cause, &detail);
            }
            _ if keyframe.is_none() => self.leave_out(span, TAIL, None, "there is no keyframe to start with"),
            _ if span.start < end => {
                let detail = "it needs an earlier keyframe, which can't be put into this file";
                self.leave_out(&Span { end, ..span.clone() }, "undecodable", None, detail);
            }
            _ => {}
        }
    }

    /// Inserts a lead-in before the last piece.
    pub(super) fn insert_lead_in(&mut self, lead_in: &[EarlierSegment]) -> Option<()> {
        let keyframe = needed_of(lead_in.first()?)?;
        let mut own = self.pieces.pop()?;
        self.go_back_to(&keyframe);
        own.shown.start = own.start;
        let mut end = keyframe.start;
        for earlier in lead_in {
            let Some(piece) = needed_of(earlier) else { continue };
            self.name_hole(TimeRange::new(end, piece.start));
            self.lengthen(piece.lasts_90k(&earlier.segment));
            end = piece.end;
            self.pieces.push(piece);
        }
        self.name_hole(TimeRange::new(end, own.start));
        self.pieces.push(own);
        Some(())
    }

    /// Lets a lead-in take the place of what the file has since its keyframe, because a proof's pieces can't go back in time.
    fn go_back_to(&mut self, keyframe: &FragmentRange) {
        if self.pieces.is_empty() {
            return;
        }
        self.lasts_90k = None;
        while self.pieces.pop_if(|piece| piece.start >= keyframe.start).is_some() {}
        for piece in self.pieces.iter_mut().rev().take_while(|piece| piece.shown.end > keyframe.start) {
            piece.shown = TimeRange::new(piece.shown.start.min(keyframe.start), keyframe.start);
        }
        if let Some(piece) = self.pieces.last_mut()
            && (&piece.ledger, piece.number) == (&keyframe.ledger, keyframe.number)
            && (piece.first + 1..=piece.last).contains(&keyframe.first)
        {
            piece.last = keyframe.first - 1;
            piece.end = keyframe.start;
        }
    }

    /// Lists a hole within a lead-in, as far as it lies before the range and so isn't in the timeline.
    fn name_hole(&mut self, hole: TimeRange) {
        let gap = ExportGap {
            start: hole.start,
            end: hole.end.min(self.asked.start),
            state: "gap",
            cause: Some(GapCause::LostPackets),
            detail: "the stream had a hole between the keyframe and the start of the range".to_owned(),
        };
        if gap.start < gap.end && !self.not_exported.contains(&gap) {
            self.not_exported.push(gap);
        }
    }
}

/// Returns the fragments of a segment from its last keyframe on, or all if it has none.
fn needed_of(earlier: &EarlierSegment) -> Option<FragmentRange> {
    let choices = segment_choices(&earlier.segment);
    let ends = [choices.get(earlier.last_keyframe().unwrap_or(0))?, choices.last()?];
    FragmentRange::of(&earlier.ledger, (earlier.seq, &earlier.segment), ends)
}
