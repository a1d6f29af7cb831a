//! Finds footage from times at which a camera was meant to be off.
//!
//! It reads what an archive has, so the cause doesn't matter, nor who has recorded it.

use std::collections::BTreeSet;
use std::time::Duration;

use api::status::FootageOutsideHours;
use archive::ArchiveReader;
use timeline::condensed_history;
use timeline::coverage::RecordedSegment;
use wire::{OriginKind, SiteId, StreamId, TimeRange, UnixMicros};

use crate::settings::Schedule;

/// Older footage is no longer reported, since nobody can erase it. This lets a Monday see the weekend.
const REPORTED_FOR: Duration = Duration::from_secs(3 * 24 * 3600);
/// The time that new hours get to reach every machine that records.
const DELIVERY_TIME: Duration = Duration::from_secs(30);
/// So much at either end of a pause is put down to clocks and to frames on their way.
const BORDER: Duration = Duration::from_secs(10);
const CAMERAS_NAMED: usize = 3;

/// A camera's hours, and since when they have excluded all that they exclude now.
#[derive(Clone, Debug)]
pub struct HoursSince {
    pub schedule: Schedule,
    pub since: UnixMicros,
}

/// Looks at the site's footage of the last three days. `hours_of` returns `None` for a camera that may always be recorded.
pub fn find(
    archive: &ArchiveReader,
    site: &SiteId,
    hours_of: impl Fn(&str) -> Option<HoursSince>,
    now: UnixMicros,
) -> archive::Result<Option<FootageOutsideHours>> {
    let streams =
        BTreeSet::from_iter(archive.map_site_ledgers(site, |ledger, _| Some(ledger.stream.clone())));
    let mut found = None;
    let mut cameras = BTreeSet::new();
    let mut recorders = BTreeSet::new();
    for stream in &streams {
        let Some(HoursSince { schedule, since }) = hours_of(stream.camera()) else { continue };
        let judged = TimeRange::new((since + DELIVERY_TIME).max(now - REPORTED_FOR), now);
        if judged.is_empty() {
            continue;
        }
        let pauses = schedule.pauses(judged);
        for (recorder, recorded) in recordings(archive, (site, stream), judged)? {
            let forbidden = pauses.iter().map(|pause| {
                TimeRange::new(pause.start + BORDER, pause.end - BORDER).cut_to(judged).cut_to(recorded)
            });
            for part in forbidden.filter(|part| !part.is_empty()) {
                let all = found.get_or_insert_with(|| FootageOutsideHours {
                    site: site.to_string(),
                    hours: schedule.describe(),
                    from_us: part.start,
                    ..FootageOutsideHours::default()
                });
                all.from_us = all.from_us.min(part.start);
                all.to_us = all.to_us.max(part.end);
                cameras.insert(stream.camera());
                recorders.insert(recorder);
            }
        }
    }
    Ok(found.map(|found| FootageOutsideHours {
        camera_count: cameras.len(),
        cameras: cameras.into_iter().take(CAMERAS_NAMED).map(str::to_owned).collect(),
        recorded_by: recorders.into_iter().map(str::to_owned).collect(),
        ..found
    }))
}

/// Who has recorded when, by the true time. Footage that is deleted, or whose true time isn't known, is left out.
fn recordings(
    archive: &ArchiveReader,
    stream: (&SiteId, &StreamId),
    period: TimeRange,
) -> archive::Result<Vec<(&'static str, TimeRange)>> {
    let stored_in = |range| -> archive::Result<Vec<RecordedSegment>> {
        let all = condensed_history(archive, stream, range)?.recordings;
        Ok(all.into_iter().filter(|one| !one.gone).collect())
    };
    let doubted = archive.doubted_footage(stream);
    let mut found = Vec::new();
    for one in stored_in(period)? {
        let mut parts = Vec::from([TimeRange::new(one.start, one.end)]);
        for misdated in doubted.iter().filter(|it| it.origin == one.ledger.origin).map(|it| it.stored) {
            let around = |part: TimeRange| {
                [
                    TimeRange::new(part.start, part.end.min(misdated.start)),
                    TimeRange::new(part.start.max(misdated.end), part.end),
                ]
            };
            parts = parts.into_iter().flat_map(around).filter(|part| !part.is_empty()).collect();
        }
        found.extend(parts.into_iter().map(|part| (recorder_of(&one), part)));
    }
    for misdated in &doubted {
        let stored = misdated.stored_within(period);
        let Some((stored, error_us)) = stored.zip(misdated.error_us()) else { continue };
        let true_time = |at: UnixMicros| UnixMicros(at.0.saturating_sub(error_us));
        for one in stored_in(stored)?.iter().filter(|one| one.ledger.origin == misdated.origin) {
            found.push((
                "a recorder with a wrong clock",
                TimeRange::new(true_time(one.start.max(stored.start)), true_time(one.end.min(stored.end))),
            ));
        }
    }
    Ok(found)
}

fn recorder_of(recording: &RecordedSegment) -> &'static str {
    match recording.ledger.origin.kind() {
        OriginKind::Card => "a camera's card",
        OriginKind::Partner => "the partner",
        OriginKind::Recorder if recording.by_site => "the site's recorder",
        OriginKind::Recorder => "a standby",
    }
}

#[cfg(test)]
mod tests {
    use archive::Archive;
    use archive::fixtures::{ledger, open_ledger, record, site};
    use wire::LedgerId;

    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);
    const MIDNIGHT: UnixMicros = UnixMicros(0);

    /// The segment with the number `n` begins `10 n` seconds after midnight. The camera is off from 0:02 to 0:05.
    fn look(
        kind: OriginKind,
        segments: &[u64],
        since: UnixMicros,
        now: UnixMicros,
    ) -> Option<FootageOutsideHours> {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::open(dir.path()).unwrap();
        let ledger = LedgerId { origin: ledger(1).origin.with_kind(kind), ..ledger(1) };
        open_ledger(&archive, &ledger);
        for number in segments {
            record(&archive, &ledger, *number);
        }
        let schedule = Schedule::in_zone("except 00:02-00:05", "UTC").unwrap();
        find(&archive, &site(), |_| Some(HoursSince { schedule: schedule.clone(), since }), now).unwrap()
    }

    #[test]
    fn footage_in_a_pause_is_found_whoever_has_recorded_it() {
        for (kind, words) in [
            (OriginKind::Recorder, "the site's recorder"),
            (OriginKind::Partner, "the partner"),
            (OriginKind::Card, "a camera's card"),
        ] {
            let found = look(kind, &[6, 18, 33], MIDNIGHT, MIDNIGHT + 10 * MINUTE).unwrap();
            assert_eq!(found.cameras, ["till-1"]);
            assert_eq!(found.recorded_by, [words]);
            assert_eq!(found.from_us, MIDNIGHT + 3 * MINUTE);
            assert!(found.to_us < MIDNIGHT + 4 * MINUTE);
        }
    }

    #[test]
    fn footage_at_a_border_from_before_the_hours_or_of_long_ago_is_no_finding() {
        let soon = MIDNIGHT + 10 * MINUTE;
        assert_eq!(look(OriginKind::Recorder, &[11, 12, 29, 30], MIDNIGHT, soon), None);
        assert_eq!(look(OriginKind::Recorder, &[15, 19], MIDNIGHT + 3 * MINUTE, soon), None);
        assert!(look(OriginKind::Recorder, &[22], MIDNIGHT + 3 * MINUTE, soon).is_some());
        assert!(look(OriginKind::Recorder, &[18], MIDNIGHT, MIDNIGHT + REPORTED_FOR).is_some());
        assert_eq!(look(OriginKind::Recorder, &[18], MIDNIGHT, soon + REPORTED_FOR), None);
    }
}
