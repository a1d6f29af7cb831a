//! Measures a drill by the footage in the vault: who recorded which camera when, and whether the frames of
//! site and standby are the same.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use anyhow::Context;
use api::drills::{FrameComparison, RecordedSpans, Span};
use archive::{ArchiveReader, StoredEntry};
use media::read::{picture_hash, segment_frames};
use timeline::coverage::RecorderRun;
use timeline::runs::SiteRunIndex;
use wire::proto::Fragment;
use wire::{LedgerId, OriginKind, SiteId, StreamId, TimeRange, UnixMicros};

/// The longest gap between consecutive segments of one recorder: the duration of a frame or two.
pub(super) const SEGMENT_GAP_MAX: Duration = Duration::from_millis(500);
/// Frames reach two recorders at different times, so their numbers within a span differ by up to this much video.
const COUNT_ERROR_MAX: Duration = Duration::from_secs(1);

/// Removes what the standby recorded before its last pause before `at`: that had another reason. Returns
/// when that pause began.
pub(super) fn drop_earlier_takeover(recorded: &mut RecordedSpans, at: UnixMicros) -> Option<UnixMicros> {
    let paused = |index: usize| {
        let (end, next) = (recorded.standby[index].1, recorded.standby.get(index + 1));
        end <= at && next.is_none_or(|next| next.0.since(end) > SEGMENT_GAP_MAX)
    };
    let last = (0..recorded.standby.len()).rev().find(|index| paused(*index))?;
    recorded.standby.drain(..=last).next_back().map(|(_, end)| end)
}

/// All streams of a site that were recorded in this time.
pub(super) fn recorded(
    archive: &ArchiveReader,
    site: &SiteId,
    within: Span,
) -> anyhow::Result<BTreeMap<StreamId, RecordedSpans>> {
    let mut found = BTreeMap::new();
    for stream in archive.streams().into_iter().filter(|(of, _)| of == site).map(|(_, stream)| stream) {
        let mut recorded = RecordedSpans::default();
        for (located, standby) in segments(archive, site, &stream, within)? {
            let spans = if standby { &mut recorded.standby } else { &mut recorded.site };
            spans.push((located.start, located.end));
        }
        (recorded.site, recorded.standby) = (merge_spans(recorded.site), merge_spans(recorded.standby));
        found.insert(stream, recorded);
    }
    Ok(found)
}

/// Compares the recordings of site and standby frame by frame, ignoring what the standby recorded before
/// `earlier`. Needs the site's footage here.
pub(super) fn compare(
    archive: &ArchiveReader,
    site: &SiteId,
    stream: &StreamId,
    within: Span,
    earlier: Option<UnixMicros>,
) -> anyhow::Result<FrameComparison> {
    let (mut ours, mut theirs) = (Vec::new(), Vec::new());
    for (located, standby) in segments(archive, site, stream, within)? {
        if !located.present || (standby && earlier.is_some_and(|earlier| located.end <= earlier)) {
            continue;
        }
        let Some(segment) = located.entry.segment() else { continue };
        let file = archive.reader(&located.ledger, segment)?.whole()?;
        let read = segment_frames(segment, &file).context("read a segment")?;
        let hashes = if standby { &mut theirs } else { &mut ours };
        for sample in read.fragments.iter().flat_map(|fragment| &fragment.video) {
            hashes.push(*picture_hash(read.codec, &sample.data).as_bytes());
        }
    }
    Ok(frames(&ours, &theirs))
}

/// How many frames the site recorded in a span. Frames are taken to be evenly spaced within a fragment.
pub(super) fn site_frames(
    archive: &ArchiveReader,
    site: &SiteId,
    stream: &StreamId,
    span: Span,
) -> anyhow::Result<u64> {
    Ok(frames_within(&fragments(&segments(archive, site, stream, span)?, false), span))
}

/// For each of the site's own segments in a span, whether its footage is here.
pub(super) fn arrived(
    archive: &ArchiveReader,
    site: &SiteId,
    stream: &StreamId,
    span: Span,
) -> anyhow::Result<Vec<bool>> {
    let segments = segments(archive, site, stream, span)?;
    Ok(segments.iter().filter(|(_, standby)| !standby).map(|(located, _)| located.present).collect())
}

/// Compares the numbers of frames where both have recorded, for a stream of which the site has sent only entries.
pub(super) fn count(
    archive: &ArchiveReader,
    site: &SiteId,
    stream: &StreamId,
    recorded: &RecordedSpans,
) -> anyhow::Result<FrameComparison> {
    let mut found = FrameComparison::default();
    let Some(whole) = extent(&recorded.standby) else { return Ok(found) };
    let segments = segments(archive, site, stream, whole)?;
    let of_site = fragments(&segments, false);
    let of_standby = fragments(&segments, true);
    for both in recorded.site.iter().filter_map(|span| shared(*span, whole)) {
        let part = count_within(&of_site, &of_standby, both);
        found.compared += part.compared;
        found.lost += part.lost;
    }
    Ok(found)
}

/// Counts the frames of a span that both have recorded. A small difference is a loss only if the standby has noticed one, and the
/// site hasn't.
fn count_within(of_site: &[&Fragment], of_standby: &[&Fragment], both: Span) -> FrameComparison {
    let expected = frames_within(of_site, both);
    let missing = expected.saturating_sub(frames_within(of_standby, both));
    let has_loss = |fragments: &[&Fragment]| {
        fragments.iter().any(|fragment| fragment.frames_lost && share_within(fragment, both) > 0.0)
    };
    let is_many = both.1.since(both.0).mul_f64(missing as f64 / expected.max(1) as f64) > COUNT_ERROR_MAX;
    let is_loss = is_many || (has_loss(of_standby) && !has_loss(of_site));
    FrameComparison { compared: expected, lost: if is_loss { missing.max(1) } else { 0 }, altered: 0 }
}

/// From the start of the first span to the end of the last.
pub(super) fn extent(spans: &[Span]) -> Option<Span> {
    Some((spans.first()?.0, spans.last()?.1))
}

pub(super) fn shared(one: Span, other: Span) -> Option<Span> {
    Some((one.0.max(other.0), one.1.min(other.1))).filter(|(from, to)| from < to)
}

fn fragments(segments: &[(StoredEntry, bool)], of_standby: bool) -> Vec<&Fragment> {
    let own = segments.iter().filter(|(_, standby)| *standby == of_standby);
    own.filter_map(|(located, _)| located.entry.segment()).flat_map(|segment| &segment.fragments).collect()
}

fn frames_within(fragments: &[&Fragment], span: Span) -> u64 {
    let frames =
        fragments.iter().map(|fragment| f64::from(fragment.video_frames) * share_within(fragment, span));
    frames.sum::<f64>().round() as u64
}

/// How much of a fragment lies within a span, from 0 to 1.
fn share_within(fragment: &Fragment, span: Span) -> f64 {
    let length = f64::from(fragment.duration_90k.max(1)) / 90_000.0;
    let share_before =
        |at: UnixMicros| (at.since(UnixMicros(fragment.start_us)).as_secs_f64() / length).min(1.0);
    share_before(span.1) - share_before(span.0)
}

/// Compares two recordings.
fn frames(site: &[[u8; 32]], standby: &[[u8; 32]]) -> FrameComparison {
    let (of_site, of_standby) = (counted(site), counted(standby));
    let missing = |from: &[[u8; 32]], other: &HashMap<[u8; 32], u32>| {
        let common = |hash: &[u8; 32]| other.contains_key(hash);
        let first = from.iter().position(common)?;
        let last = from.iter().rposition(common)?;
        let both = &from[first..=last];
        Some((both.len() as u64, both.iter().filter(|hash| !common(hash)).count() as u64))
    };
    let (compared, lost) = missing(site, &of_standby).unwrap_or_default();
    let (_, altered) = missing(standby, &of_site).unwrap_or_default();
    FrameComparison { compared, lost, altered }
}

fn counted(hashes: &[[u8; 32]]) -> HashMap<[u8; 32], u32> {
    let mut counts = HashMap::new();
    hashes.iter().for_each(|hash| *counts.entry(*hash).or_default() += 1);
    counts
}

/// Whether a standby on another machine has sent all that it recorded in this time.
pub(super) fn is_forwarded(archive: &ArchiveReader, site: &SiteId, (from, to): Span) -> bool {
    let ledgers = archive.map_site_ledgers(site, |ledger, record| {
        let is_of_drill = record.standby && !record.host.is_empty() && record.last_us >= from.0;
        (is_of_drill && is_measured(ledger))
            .then(|| (ledger.clone(), record.present().union(&record.gone()).contains_all(0..record.next)))
    });
    let runs = SiteRunIndex::of(archive, site);
    let is_over = |ledger: &LedgerId| {
        let found = runs.of_stream(&ledger.stream, TimeRange::new(from, to), true, wire::clock::wall());
        let goes_on = |run: &RecorderRun| run.ledger == *ledger && run.end.is_none() && run.last < to;
        found.is_ok_and(|found| !found.of_stream.iter().any(goes_on))
    };
    !ledgers.is_empty() && ledgers.iter().all(|(ledger, has_all)| *has_all && is_over(ledger))
}

/// A drill is about the standby: what a partner or a camera's card has must not hide that it failed.
fn is_measured(ledger: &LedgerId) -> bool {
    ledger.origin.kind() == OriginKind::Recorder
}

/// Segments in the order of time, and whether a standby recorded them. The site's own count even if only their entries are here,
/// since their policy or a thin line may keep them at the site.
fn segments(
    archive: &ArchiveReader,
    site: &SiteId,
    stream: &StreamId,
    (from, to): Span,
) -> anyhow::Result<Vec<(StoredEntry, bool)>> {
    let mut found = Vec::new();
    for located in archive.query(site, stream, TimeRange::new(from, to))? {
        if is_measured(&located.ledger) && located.entry.segment().is_some() {
            let standby = archive.ledger(&located.ledger).is_some_and(|record| record.standby);
            found.extend((located.present || !standby).then_some((located, standby)));
        }
    }
    found.sort_by_key(|(located, _)| (located.start, located.ledger.clone(), located.seq));
    Ok(found)
}

/// Merges adjacent spans.
pub(super) fn merge_spans(mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort_unstable();
    let mut joined: Vec<Span> = Vec::with_capacity(spans.len());
    for (from, to) in spans {
        match joined.last_mut() {
            Some((_, end)) if from <= *end => *end = to.max(*end),
            _ => joined.push((from, to)),
        }
    }
    joined
}

/// The longest gap between spans that begins or ends within a time.
pub(super) fn longest_gap(spans: Vec<Span>, (from, to): Span) -> Option<Span> {
    let joined = merge_spans(spans);
    let holes = joined.windows(2).map(|pair| (pair[0].1, pair[1].0));
    holes.filter(|hole| hole.0 < to && hole.1 > from).max_by_key(|hole| hole.1.since(hole.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hashes(of: &[u8]) -> Vec<[u8; 32]> {
        of.iter().map(|one| [*one; 32]).collect()
    }

    fn at(second: i64) -> UnixMicros {
        UnixMicros(second * 1_000_000)
    }

    #[test]
    fn frames_are_compared_where_both_recorded() {
        let site = hashes(&[1, 2, 3, 4, 5, 6, 7]);
        let found = frames(&site, &hashes(&[3, 4, 5, 6]));
        assert_eq!(found, FrameComparison { compared: 4, lost: 0, altered: 0 });
        let found = frames(&site, &hashes(&[3, 9, 6, 8]));
        assert_eq!(found, FrameComparison { compared: 4, lost: 2, altered: 1 });
        assert_eq!(frames(&site, &hashes(&[9])), FrameComparison::default());
        assert_eq!(frames(&[], &[]), FrameComparison::default());
    }

    #[test]
    fn earlier_takeovers_are_excluded_but_hot_standby_footage_is_kept() {
        let left = |standby: &[(i64, i64)], drill| {
            let standby = standby.iter().map(|(from, to)| (at(*from), at(*to))).collect();
            let mut recorded = RecordedSpans { site: Vec::new(), standby };
            let earlier = drop_earlier_takeover(&mut recorded, at(drill));
            (earlier, recorded.standby.first().map(|span| span.0))
        };
        assert_eq!(left(&[(0, 4), (4, 9), (15, 30)], 13), (Some(at(9)), Some(at(15))));
        assert_eq!(left(&[(0, 10), (10, 20), (20, 30)], 13), (None, Some(at(0))), "hot");
        assert_eq!(left(&[(0, 9)], 13), (Some(at(9)), None), "it did not take over again");
        assert_eq!(left(&[(15, 30)], 13), (None, Some(at(15))));
        assert_eq!(left(&[], 13), (None, None));
    }

    #[test]
    fn spans_are_merged_and_the_longest_gap_is_found() {
        let spans = vec![(at(20), at(30)), (at(0), at(10)), (at(8), at(12)), (at(30), at(40))];
        assert_eq!(merge_spans(spans.clone()), [(at(0), at(12)), (at(20), at(40))]);
        assert_eq!(longest_gap(spans.clone(), (at(5), at(35))), Some((at(12), at(20))));
        assert_eq!(longest_gap(spans, (at(25), at(35))), None);
    }

    #[test]
    fn counting_finds_a_large_loss_and_a_small_one_that_only_the_standby_has_noticed() {
        // Thirty seconds of 25 frames, of which two seconds lack `missing` each.
        let recording = |missing: u32, is_noticed: bool| {
            Vec::from_iter((0..30).map(|second| {
                let is_hit = (10..12).contains(&second);
                Fragment {
                    start_us: at(second).0,
                    duration_90k: 90_000,
                    video_frames: if is_hit { 25 - missing } else { 25 },
                    frames_lost: is_hit && is_noticed,
                    ..Fragment::default()
                }
            }))
        };
        let lost = |site: &[Fragment], standby: &[Fragment], end: i64| {
            count_within(&Vec::from_iter(site), &Vec::from_iter(standby), (at(0), at(end))).lost
        };
        let whole = recording(0, false);
        let noticed = recording(4, true);
        assert_eq!(lost(&whole, &recording(20, false), 30), 40);
        assert_eq!(lost(&whole, &noticed, 30), 8);
        assert_eq!(lost(&whole, &noticed, 10), 0, "the loss came later");
        assert_eq!(lost(&noticed, &noticed, 30), 0, "the camera has lost them");
        assert_eq!(lost(&whole, &recording(1, false), 30), 0, "frames reach the two at different times");
    }
}
