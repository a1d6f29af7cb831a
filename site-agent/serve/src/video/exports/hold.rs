//! Places the holds that keep the recordings of a case.

use std::collections::BTreeSet;
use std::time::Duration;

use access::{Caller, Right};
use api::footage::{Case, ExportHold, Job, NewExport};
use api::holds::NewHold;
use wire::TimeRange;
use wire::holds::HOLD_CAMERAS_MAX;
use wire::text::excerpt;

use crate::context::app::ApiState;
use crate::context::export_jobs::KEPT;
use crate::guard::auth::forbidden;
use crate::http::error::{ApiError, ErrorKind};

/// The longest time that a hold covers if nobody has asked for it. The days between two clips could fill a disk.
const UNASKED_SPAN_MAX: Duration = Duration::from_secs(24 * 3600);

/// What has become of the holds of a job.
#[derive(Default)]
pub(super) struct Holds {
    pub(super) hold: Option<ExportHold>,
    /// A message for each hold that was placed, or would be in a dry run.
    pub(super) placed: Vec<String>,
    /// Why the remaining holds weren't placed.
    refusal: Option<ApiError>,
}

impl Holds {
    /// Returns what the answer adds to its message.
    pub(super) fn describe(&self) -> String {
        let placed = self.placed.iter().map(|message| format!("; {}", message.trim_start_matches("would: ")));
        let what = if self.placed.is_empty() { "nothing is held" } else { "the later clips are not held" };
        let refused = self.refusal.iter().map(|why| format!("; {what}, so the recordings may expire: {why}"));
        placed.chain(refused).collect()
    }
}

/// Places the hold that was asked for, or else those that a case at a hub gets by default. The case's files keep the footage
/// too, so only the refusal of a hold that was asked for is an error.
pub(super) async fn place(
    shared: &ApiState,
    caller: &Caller,
    job: &Job,
    new: &NewExport,
) -> Result<Holds, ApiError> {
    let mut holds = Holds::default();
    if new.hold_until_us.is_some() {
        place_each(shared, caller, job, new, &mut holds).await?;
    } else if job.case.is_some() && shared.holds.is_some() && !new.no_hold {
        holds.refusal = place_each(shared, caller, job, new, &mut holds).await.err();
    }
    Ok(holds)
}

/// Enters each hold in `holds` once it is placed, and stops at the first refusal.
async fn place_each(
    shared: &ApiState,
    caller: &Caller,
    job: &Job,
    new: &NewExport,
    holds: &mut Holds,
) -> Result<(), ApiError> {
    let Some(Case { number, reason }) = &job.case else {
        return Err(ApiError::invalid("hold_until_us", "a hold needs a case with its number and reason"));
    };
    let Some(placer) = &shared.holds else {
        let detail = "holds are placed at the hub: make the case there, or make it here without a hold";
        return Err(ApiError::new(ErrorKind::Refused, detail));
    };
    if !caller.may(Right::Operate, &job.site) {
        return Err(forbidden(caller, &format!("place a hold at site {}", job.site)));
    }
    let is_asked_for = new.hold_until_us.is_some();
    let until_us = new.hold_until_us.unwrap_or(job.created_us + KEPT);
    // More people see a site's holds than its cases, so only a hold that was asked for tells what the case is about.
    let subject = if is_asked_for { format!(", case {number}: {reason}") } else { String::new() };
    let parts = Vec::from_iter(job.parts().map(|part| (part.stream.camera(), part.range)));
    for (cameras, range) in spans(&parts, if is_asked_for { Duration::MAX } else { UNASKED_SPAN_MAX }) {
        let hold = NewHold {
            // A hold that names none is for all cameras.
            cameras: if cameras.len() > HOLD_CAMERAS_MAX { BTreeSet::new() } else { cameras },
            from_us: range.start,
            to_us: range.end,
            until_us,
            // With the id, it differs from the hold of an earlier export of the same case, and so isn't refused as a duplicate.
            reason: excerpt(&format!("export {}{subject}", job.id)),
            by: job.exported_by.clone().unwrap_or_default(),
            dry_run: new.dry_run,
        };
        let placed = placer.place(job.site.clone(), hold).await?;
        match &mut holds.hold {
            Some(first) => first.further.extend(placed.hold),
            None => holds.hold = placed.hold.map(|hold| ExportHold { hold, further: Vec::new(), until_us }),
        }
        holds.placed.push(placed.message);
    }
    Ok(())
}

/// Joins cameras with their times, which are in order of their start, into spans of at most `span_max`. A site has few holds,
/// so there isn't one for each clip.
fn spans(parts: &[(&str, TimeRange)], span_max: Duration) -> Vec<(BTreeSet<String>, TimeRange)> {
    let mut spans: Vec<(BTreeSet<String>, TimeRange)> = Vec::new();
    for &(camera, time) in parts {
        match spans.last_mut().filter(|(_, span)| span.hull(time).duration() <= span_max) {
            Some((cameras, span)) => {
                cameras.insert(camera.to_owned());
                *span = span.hull(time);
            }
            None => spans.push((BTreeSet::from([camera.to_owned()]), time)),
        }
    }
    spans
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hours(from: i64, to: i64) -> TimeRange {
        TimeRange::from_micros(from * 3_600_000_000, to * 3_600_000_000)
    }

    #[test]
    fn every_clip_is_held_and_the_days_between_them_only_on_request() {
        let clips = [
            ("till", hours(0, 24)),
            ("door", hours(3, 4)),
            ("door", hours(23, 25)),
            ("yard", hours(200, 201)),
        ];
        let of = |cameras: &[&str]| BTreeSet::from_iter(cameras.iter().map(|camera| (*camera).to_owned()));
        assert_eq!(
            spans(&clips, UNASKED_SPAN_MAX),
            [
                (of(&["door", "till"]), hours(0, 24)),
                (of(&["door"]), hours(23, 25)),
                (of(&["yard"]), hours(200, 201))
            ]
        );
        assert_eq!(spans(&clips, Duration::MAX), [(of(&["door", "till", "yard"]), hours(0, 201))]);
    }

    #[test]
    fn the_answer_says_what_is_not_held() {
        let mut holds =
            Holds { refusal: Some(ApiError::new(ErrorKind::Refused, "no room")), ..Holds::default() };
        assert!(holds.describe().starts_with("; nothing is held, so the recordings may expire: "));
        holds.placed.push("placed hold 7".to_owned());
        assert!(holds.describe().starts_with("; placed hold 7; the later clips are not held"));
    }
}
