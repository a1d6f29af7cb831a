//! Finds footage by its true time, if a wrong clock has stored it under another.
//!
//! A file's fragments are in the order of their stored times, as the verifiers of all releases demand. So the export is one of
//! another range of stored time, and its proof states both times.

use std::time::Duration;

use timeline::Timeline;
use timeline::coverage::{Span, SpanKind};
use wire::TimeRange;

use crate::footage::StreamFootage;

/// How much longer a range may become to include both times, if the export would otherwise have a gap.
const WIDENED_FOR_GAP_MAX: Duration = Duration::from_secs(24 * 3600);
/// The same if it has footage throughout, which may well be what was meant.
const WIDENED_MAX: Duration = Duration::from_secs(3600);

/// The range of stored time to export, with its timeline. Footage that is stored within `asked` is never given up.
pub(super) fn stored_range(
    footage: &StreamFootage<'_>,
    asked: TimeRange,
) -> archive::Result<(TimeRange, Timeline)> {
    let timeline = footage.timeline(asked)?;
    let Some(misdated) = timeline.misdated() else { return Ok((asked, timeline)) };
    let may_have_footage = |span: &&Span| !matches!(span.what, SpanKind::Gap { .. } | SpanKind::Future);
    if !timeline.spans.iter().any(|span| may_have_footage(&span)) {
        return Ok((misdated.stored, footage.stored_timeline(&misdated)?));
    }
    let both = asked.hull(misdated.stored);
    let most = if misdated.fills_gap { WIDENED_FOR_GAP_MAX } else { WIDENED_MAX };
    if both == asked || both.duration() > asked.duration() + most {
        return Ok((asked, timeline));
    }
    let wider = footage.timeline(both)?;
    let is_wanted = |span: &Span| match &span.what {
        _ if asked.start <= span.start && span.end <= asked.end => true,
        SpanKind::Recorded { ledger, seq: Some(seq), .. } => misdated.contains(ledger.origin, *seq),
        _ => false,
    };
    // Only footage of the wrong clock itself may lie between the two times.
    let adds_no_other = wider.spans.iter().filter(may_have_footage).all(is_wanted);
    Ok(if adds_no_other { (both, wider) } else { (asked, timeline) })
}
