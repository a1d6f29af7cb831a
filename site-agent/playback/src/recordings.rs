//! Collects the fragments of a range, from committed and from unfinished segments.

use std::time::Duration;

use access::Sight;
use media::lead_in::has_hole;
use media::proof::{MIN_DURATION, fragment_times};
use media::read::fragment_info;
use timeline::coverage::{RecordingCompleteness, Span, SpanKind};
use timeline::{MisdatedFootage, Timeline};
use wire::{LedgerId, SegmentNumber, TimeRange, UnixMicros, proto};

use crate::edges::distinct_starts;
use crate::footage::StreamFootage;
use crate::playlist::{File, Fragment, Recording};

/// An unfinished segment without a new fragment for this long is listed to its end: its recorder may have died.
const ABANDONED_AFTER: Duration = Duration::from_secs(5);
/// A clock's error isn't measured exactly, so its last fragment may seem to end this much after the next recording has begun.
const OVERLAP_MAX: Duration = Duration::from_millis(100);

/// The hash of a file's header, and its fragments.
type Contents = ([u8; 32], Vec<Fragment>);

/// What is stored under the range, and in its gaps what a wrong clock has stored under other times.
pub(crate) fn recordings(footage: &StreamFootage<'_>, range: TimeRange) -> archive::Result<Vec<Recording>> {
    let timeline = footage.timeline(range)?;
    let mut recordings = of_timeline(footage, &timeline)?;
    for misdated in timeline.misdated_in_gaps() {
        let start = misdated.true_time(misdated.stored.start);
        let place = recordings.partition_point(|one| one.shown.start < start);
        let room = TimeRange::new(
            recordings[..place].last().map_or(UnixMicros::MIN, |before| before.shown.end),
            recordings.get(place).map_or(UnixMicros::MAX, |after| after.shown.start + OVERLAP_MAX),
        );
        let found = of_timeline(footage, &footage.stored_timeline(&misdated)?)?;
        recordings.splice(place..place, found.into_iter().map(|one| at_true_time(one, &misdated, room)));
    }
    Ok(recordings)
}

/// Requests still name its fragments by their stored times. Those outside `room` are left out, since a playlist would drop
/// other footage for them.
fn at_true_time(mut recording: Recording, misdated: &MisdatedFootage, room: TimeRange) -> Recording {
    for fragment in &mut recording.fragments {
        fragment.alias.get_or_insert(fragment.start);
        fragment.start = misdated.true_time(fragment.start);
        fragment.end = misdated.true_time(fragment.end);
    }
    recording.fragments.retain(|fragment| room.start <= fragment.start && fragment.end <= room.end);
    recording.shown =
        TimeRange::new(misdated.true_time(recording.shown.start), misdated.true_time(recording.shown.end));
    recording
}

fn of_timeline(footage: &StreamFootage<'_>, timeline: &Timeline) -> archive::Result<Vec<Recording>> {
    let mut recordings: Vec<Recording> = Vec::new();
    let mut has_locked = false;
    for span in timeline.spans_to_play() {
        let SpanKind::Recorded { ledger, segment: number, place, seq, .. } = &span.what else { continue };
        if seq.is_some_and(|seq| footage.archive.footage_keys().is_locked(ledger, seq)) {
            has_locked = true;
            continue;
        }
        let open = if *place == RecordingCompleteness::Tail {
            unfinished(footage, ledger, *number, &span)
        } else {
            None
        };
        let is_open = open.is_some();
        // An unfinished segment may have been committed in the meantime.
        let contents = match open {
            Some(open) => Some(open),
            None => match footage.held_here(ledger, *number)? {
                None if *place == RecordingCompleteness::Complete => {
                    footage.held_elsewhere(ledger, *number)?
                }
                here => here,
            }
            .as_ref()
            .and_then(committed),
        };
        let Some(contents) = contents else { continue };
        let is_open = is_open && wire::clock::wall().since(span.end) < ABANDONED_AFTER;
        let mut own =
            Recording { is_open, ..recording(footage, timeline, (ledger, *number), contents, span.time()) };
        let mut lead_in = lead_in(footage, timeline, ledger, &own, recordings.last());
        let mut has_key = true;
        lead_in.retain_mut(|earlier| keep_in_sight(earlier, &footage.sight, &mut has_key));
        if let Some(first) = lead_in.first() {
            own.shown.start = own.fragments.first().map_or(own.shown.start, |fragment| fragment.start);
            // The lead-in takes the place of what another recorder has of its time.
            recordings.retain(|other| other.shown.start < first.shown.start);
            if let Some(last) = recordings.last_mut() {
                last.shown.end = last.shown.end.min(first.shown.start);
            }
        }
        recordings.extend(lead_in);
        recordings.push(own);
        recordings.pop_if(|own| !keep_in_sight(own, &footage.sight, &mut has_key));
    }
    if has_locked && recordings.is_empty() { Err(archive::ArchiveError::NoKey) } else { Ok(recordings) }
}

fn recording(
    footage: &StreamFootage<'_>,
    timeline: &Timeline,
    (ledger, number): (&LedgerId, SegmentNumber),
    (header_hash, mut fragments): Contents,
    shown: TimeRange,
) -> Recording {
    let names: Vec<_> = distinct_starts(fragments.iter().map(|fragment| fragment.start)).collect();
    for (fragment, name) in fragments.iter_mut().zip(names) {
        fragment.alias = (name != fragment.start).then_some(name);
    }
    let by_standby = footage.others.is_standby(ledger.origin);
    let time_error_us = timeline.time_error_us(shown);
    let continues = fragments.first().is_some_and(|first| !first.key);
    let file = File { origin: ledger.origin, number, header_hash, by_standby, time_error_us, continues };
    Recording { file, fragments, shown, is_open: false }
}

/// Removes the fragments that are out of sight, and those that depend on them. `has_key` says whether the next fragment can be
/// decoded. Returns false if that has removed all.
fn keep_in_sight(recording: &mut Recording, sight: &Sight, has_key: &mut bool) -> bool {
    let was_empty = recording.fragments.is_empty();
    recording.fragments.retain(|fragment| {
        *has_key = (*has_key || fragment.key) && sight.covers(TimeRange::new(fragment.start, fragment.end));
        *has_key
    });
    was_empty || !recording.fragments.is_empty()
}

/// Returns the earlier segments that a recording needs to be decoded from its start, unless it continues the one `before` it.
fn lead_in(
    footage: &StreamFootage<'_>,
    timeline: &Timeline,
    ledger: &LedgerId,
    own: &Recording,
    before: Option<&Recording>,
) -> Vec<Recording> {
    let is_continued = |earlier: &Recording| {
        let end_90k = |last: &Fragment| last.decode_time_90k.saturating_add(last.duration_90k.into());
        earlier.fragments.last().map(end_90k) == own.fragments.first().map(|first| first.decode_time_90k)
    };
    let mut begun = own
        .fragments
        .iter()
        .enumerate()
        .take_while(|(index, one)| *index == 0 || one.start <= own.shown.start);
    if begun.any(|(_, fragment)| fragment.key) || before.is_some_and(is_continued) {
        return Vec::new();
    }
    let earlier =
        footage.continuation(ledger, own.file.number).map(|found| footage.lead_in(found)).unwrap_or_default();
    let found = Vec::from_iter(earlier.iter().filter_map(|one| {
        let contents = committed(&one.segment)?;
        let shown =
            TimeRange::new(contents.1.get(one.last_keyframe().unwrap_or(0))?.start, contents.1.last()?.end);
        Some(recording(footage, timeline, (&one.ledger, SegmentNumber(one.segment.number)), contents, shown))
    }));
    let is_whole = earlier.first().is_some_and(|first| first.last_keyframe().is_some())
        && found.last().is_some_and(is_continued);
    // What was played before may have filled a hole in it, and must not give way then.
    let is_filled =
        before.is_some() && own.fragments.first().is_some_and(|first| has_hole(&earlier, first.start));
    if is_whole && !is_filled { found } else { Vec::new() }
}

fn committed(segment: &proto::Segment) -> Option<Contents> {
    let mut next_90k = segment.decode_time_90k;
    let fragments =
        segment.fragments.iter().zip(fragment_times(segment)).map(|(fragment, TimeRange { start, end })| {
            let proto::Fragment { duration_90k, bytes, key, frames_lost, .. } = *fragment;
            let decode_time_90k = next_90k;
            next_90k = next_90k.saturating_add(duration_90k.into());
            Fragment {
                start,
                end,
                alias: None,
                decode_time_90k,
                duration_90k,
                bytes: bytes.into(),
                key,
                frames_lost,
            }
        });
    Some((segment.header_hash.as_ref().try_into().ok()?, fragments.collect()))
}

fn unfinished(
    footage: &StreamFootage<'_>,
    ledger: &LedgerId,
    number: SegmentNumber,
    span: &Span,
) -> Option<Contents> {
    let StreamFootage { tails, site, .. } = *footage;
    let mut runs = tails.tails(site, &ledger.stream).into_iter();
    let run = runs
        .find(|run| run.ledger == *ledger && run.segment == number && span.start <= run.end + MIN_DURATION)?;
    let fragments = run.fragments.iter().map(|fragment| {
        let data = tails.read(ledger, number, fragment.part)?;
        let proto::FragmentBox { decode_time_90k, duration_90k, key, frames_lost, end_us, .. } =
            fragment_info(&data).ok()?;
        let (start, end) = (fragment.start, UnixMicros(end_us).max(fragment.start + MIN_DURATION));
        Some(Fragment {
            start,
            end,
            alias: None,
            decode_time_90k,
            duration_90k,
            bytes: data.len() as u64,
            key,
            frames_lost,
        })
    });
    Some((blake3::hash(&tails.read(ledger, number, 0)?).into(), fragments.collect::<Option<_>>()?))
}

/// How a range is divided by what may be seen of it.
pub(crate) struct RangeInSight {
    /// The part whose fragments and their keyframe are in sight. If there is none, it is the whole range.
    pub(crate) range: TimeRange,
    /// The recorded times at its ends that are stored together with footage out of sight.
    pub(crate) withheld: Vec<TimeRange>,
}

/// Footage begins at the keyframe before a range, and ends with a whole fragment, so a range that is in sight can need footage
/// that isn't.
pub(crate) fn range_in_sight(footage: &StreamFootage<'_>, range: TimeRange) -> archive::Result<RangeInSight> {
    if footage.sight.is_unlimited() {
        return Ok(RangeInSight { range, withheld: Vec::new() });
    }
    let fragments = |sight: Sight| -> archive::Result<Vec<TimeRange>> {
        let all = recordings(&StreamFootage { sight, ..footage.clone() }, range)?;
        let times = all
            .into_iter()
            .flat_map(|recording| recording.fragments)
            .map(|one| TimeRange::new(one.start, one.end));
        Ok(times.filter(|time| time.start < range.end && range.start < time.end).collect())
    };
    Ok(divide(range, &fragments(Sight::unlimited())?, &fragments(footage.sight.around(range))?))
}

/// `all` are the fragments that overlap the range, and `seen` those of them that can be played.
fn divide(range: TimeRange, all: &[TimeRange], seen: &[TimeRange]) -> RangeInSight {
    let extent = |fragments: &mut dyn Iterator<Item = &TimeRange>| fragments.copied().reduce(TimeRange::hull);
    let within = |time: TimeRange| time.cut_to(range);
    let Some(seen) = extent(&mut seen.iter()) else {
        return RangeInSight { range, withheld: Vec::from_iter(extent(&mut all.iter()).map(within)) };
    };
    // A gap beside them stays a part of the range.
    let from = extent(&mut all.iter().filter(|one| one.start < seen.start))
        .map_or(range.start, |before| before.end.min(seen.start));
    let to = extent(&mut all.iter().filter(|one| one.end > seen.end))
        .map_or(range.end, |after| after.start.max(seen.end));
    let in_sight = within(TimeRange::new(from, to));
    let ends = [TimeRange::new(range.start, in_sight.start), TimeRange::new(in_sight.end, range.end)];
    RangeInSight { range: in_sight, withheld: ends.into_iter().filter(|end| !end.is_empty()).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recorded_times_at_the_ends_are_withheld() {
        let period = TimeRange::from_micros;
        let divided = |all: &[TimeRange], seen: &[TimeRange]| {
            let RangeInSight { range, withheld } = divide(period(15, 75), all, seen);
            (range, withheld)
        };
        let all = [period(10, 20), period(40, 50), period(70, 80)];
        assert_eq!(divided(&all, &all[1..2]), (period(20, 70), vec![period(15, 20), period(70, 75)]));
        assert_eq!(divided(&all, &all), (period(15, 75), vec![]));
        assert_eq!(divided(&all[..1], &[]), (period(15, 75), vec![period(15, 20)]));
        assert_eq!(divided(&[], &[]), (period(15, 75), vec![]));
    }
}
