//! Which parts of a range may have footage on a hub node that can't be asked.
//!
//! A timeline calls every time without footage `elsewhere` while such a node may have some. That includes the moment between two
//! consecutive frames where one recording ends and another begins. It stops no export, though the proof still lists it.

use std::time::Duration;

use media::VIDEO_TIMESCALE;
use timeline::Timeline;
use timeline::coverage::{Span, SpanKind};
use wire::proto::Segment;
use wire::{TimeRange, UnixMicros};

use crate::footage::StreamFootage;

/// The time between two frames that is assumed beside an unfinished segment, which has no entry to tell it.
const INTERVAL_MIN: Duration = Duration::from_millis(20);
/// Limits what an entry can claim.
const INTERVAL_MAX: Duration = Duration::from_secs(5);

/// The spans that are elsewhere and long enough to have frames.
pub(super) fn unseen(footage: &StreamFootage<'_>, timeline: &Timeline) -> Vec<Span> {
    let long = holes(footage, &timeline.spans).filter(|hole| !hole.is_between_frames);
    long.flat_map(|hole| hole.spans).filter(|span| is_elsewhere(span)).cloned().collect()
}

/// The time of the next frame, if `at` is elsewhere only because it lies between two frames.
pub(crate) fn next_frame(footage: &StreamFootage<'_>, at: UnixMicros) -> archive::Result<Option<UnixMicros>> {
    let timeline = footage.timeline(TimeRange::new(at - INTERVAL_MAX * 2, at + INTERVAL_MAX * 2))?;
    let mut short = holes(footage, &timeline.spans).filter(|hole| hole.is_between_frames);
    Ok(short.find(|hole| (hole.start..hole.end).contains(&at)).map(|hole| hole.end))
}

/// A time without footage, of which some is elsewhere.
struct Hole<'a> {
    spans: &'a [Span],
    start: UnixMicros,
    end: UnixMicros,
    is_between_frames: bool,
}

fn holes<'a>(footage: &StreamFootage<'_>, all: &'a [Span]) -> impl Iterator<Item = Hole<'a>> {
    let is_footage = |span: &Span| matches!(span.what, SpanKind::Recorded { .. });
    let mut next = 0_usize;
    all.chunk_by(move |one, other| is_footage(one) == is_footage(other)).filter_map(move |spans| {
        let before = next.checked_sub(1).and_then(|index| all.get(index));
        next += spans.len();
        let (start, end) = (spans.first()?.start, spans.last()?.end);
        spans.iter().any(is_elsewhere).then(|| {
            let interval = before.into_iter().chain(all.get(next)).map(|span| interval(footage, span)).max();
            // Frames don't arrive evenly, and two recorders give the same frame different times.
            let is_between_frames = interval.is_some_and(|interval| end.since(start) < interval * 3 / 2);
            Hole { spans, start, end, is_between_frames }
        })
    })
}

fn is_elsewhere(span: &Span) -> bool {
    matches!(span.what, SpanKind::Elsewhere { .. })
}

/// The mean time between two frames of the span's segment.
fn interval(footage: &StreamFootage<'_>, span: &Span) -> Duration {
    let of_entry = |segment: Segment| {
        let ticks: u64 = segment.fragments.iter().map(|one| u64::from(one.duration_90k)).sum();
        let frames: u64 = segment.fragments.iter().map(|one| u64::from(one.video_frames)).sum();
        Some(Duration::from_secs(ticks.checked_div(frames)?) / VIDEO_TIMESCALE)
    };
    let entry = match &span.what {
        SpanKind::Recorded { ledger, seq: Some(_), segment, .. } => {
            let elsewhere = || footage.held_elsewhere(ledger, *segment).ok()?;
            footage.held_here(ledger, *segment).ok().flatten().or_else(elsewhere)
        }
        _ => None,
    };
    entry.and_then(of_entry).unwrap_or_default().clamp(INTERVAL_MIN, INTERVAL_MAX)
}

#[cfg(test)]
mod tests {
    use archive::fixtures::{ledger, site};
    use archive::unfinished::{NoUnfinishedSegments, UnfinishedSegments, UnfinishedSpan};
    use archive::{Archive, ArchiveError};
    use media::proof::verify_export;
    use timeline::others::{ArchiveLink, OtherArchive, OtherArchives};
    use wire::{LedgerId, OriginKind, SegmentNumber, SiteId, StreamId};

    use super::*;
    use crate::error::PlaybackError;
    use crate::export::{Export, ExportError, Selection};
    use crate::still;
    use crate::tests::{FRAME_MS, at, frames_in, record};

    struct Down;

    impl ArchiveLink for Down {
        fn ask(&self, _: &[u8]) -> Result<bytes::Bytes, String> {
            Err("is down".to_owned())
        }
    }

    /// The site's last frame is at 3,750 ms, and its partner's first `hole_ms` later. The site's former keeper is down.
    fn after_a_theft(hole_ms: i64, check: impl FnOnce(&StreamFootage<'_>)) {
        let dir = tempfile::tempdir().unwrap();
        let (archive, site, own) = (Archive::open(dir.path()).unwrap(), site(), ledger(1));
        let partner = LedgerId { origin: ledger(2).origin.with_kind(OriginKind::Partner), ..ledger(2) };
        record(&archive, &own, 0..16, |frame| frame * FRAME_MS);
        record(&archive, &partner, 16..32, |frame| (frame - 1) * FRAME_MS + hole_ms);
        let (period, link) = (TimeRange::ALL, Box::new(Down));
        let keeper = OtherArchive { node: "hub-1".to_owned(), period, uploads_stalled: Some(at(3800)), link };
        let others = OtherArchives::new(&site, [keeper]);
        check(&StreamFootage {
            others,
            ..StreamFootage::new(&archive, &NoUnfinishedSegments, &site, &own.stream)
        });
    }

    #[test]
    fn the_time_between_two_consecutive_frames_stops_no_export_and_no_picture() {
        for hole_ms in [1, FRAME_MS, FRAME_MS + 40] {
            after_a_theft(hole_ms, |footage| {
                let selection = Selection::make(footage, TimeRange::new(at(0), at(7000)), None).unwrap();
                assert!(selection.timeline.elsewhere().is_some() && selection.unseen.is_empty());
                let plan = selection.plan(footage, false).unwrap();
                assert!(!plan.is_incomplete());
                let pieces = Export::begin(footage.archive, &NoUnfinishedSegments, plan);
                let file = pieces.collect::<Result<Vec<_>, _>>().unwrap().concat();
                assert!(verify_export(file.as_slice()).ok);
                assert_eq!(frames_in(&file)[..28], Vec::from_iter(0..28));
                assert!(frames_in(&still::read(footage, at(3750)).unwrap().0).contains(&16));
                for range in [TimeRange::new(at(0), at(3751)), TimeRange::new(at(3750), at(7000))] {
                    assert_eq!(Selection::make(footage, range, None).unwrap().unseen, []);
                }
            });
        }
    }

    struct Unfinished;

    impl UnfinishedSegments for Unfinished {
        fn tails(&self, _: &SiteId, _: &StreamId) -> Vec<UnfinishedSpan> {
            let (segment, start, end) = (SegmentNumber(9), at(20_000), at(22_000));
            vec![UnfinishedSpan { ledger: ledger(1), segment, start, end, fragments: Vec::new() }]
        }

        fn read(&self, _: &LedgerId, _: SegmentNumber, _: u32) -> Option<bytes::Bytes> {
            None
        }
    }

    #[test]
    fn a_segment_that_is_unfinished_here_may_be_finished_on_a_node_that_is_down() {
        after_a_theft(FRAME_MS, |footage| {
            let refusal = |others| {
                let footage = StreamFootage {
                    tails: &Unfinished,
                    others,
                    sight: footage.sight.clone(),
                    context: footage.context.clone(),
                    ..*footage
                };
                Selection::make(&footage, TimeRange::new(at(20_100), at(21_900)), None)
                    .unwrap()
                    .plan(&footage, false)
                    .err()
            };
            assert!(matches!(refusal(OtherArchives::default()), Some(ExportError::Nothing)));
            assert!(matches!(
                refusal(footage.others.clone()),
                Some(ExportError::Archive(ArchiveError::Elsewhere(_)))
            ));
        });
    }

    #[test]
    fn a_time_that_has_room_for_a_frame_is_missing() {
        after_a_theft(2 * FRAME_MS, |footage| {
            let selection = Selection::make(footage, TimeRange::new(at(0), at(7000)), None).unwrap();
            let unseen = selection.unseen.iter().map(|span| (span.start, span.end));
            assert_eq!(Vec::from_iter(unseen), [(at(3750), at(3800)), (at(3800), at(4250))]);
            assert!(selection.plan(footage, false).unwrap().is_incomplete());
            assert!(matches!(
                still::read(footage, at(3900)),
                Err(PlaybackError::Export(ExportError::Archive(ArchiveError::Elsewhere(_))))
            ));
        });
    }
}
