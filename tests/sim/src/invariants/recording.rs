//! Invariant 4: the WAN, the hub and the quorum never cause a gap in a site's recording.
//!
//! The oracle knows when both the camera and the site's machine were working. All of that time must be on the site's
//! disk, except for connection setup and fragments that were unsynced at a crash.

use std::time::Duration;

use crate::content;
use crate::indices::SiteIx;
use crate::stage::Stage;
use crate::state::archive::{MEDIA, OPEN};
use crate::state::place::Place;
use crate::streams::camera_of;
use crate::time::Time;
use crate::violation::Invariant;

/// The sorted, merged time spans of `camera` on a place's disk.
pub fn recorded(stage: &Stage, place: &Place, camera: usize) -> Vec<(Time, Time)> {
    let disk = &place.archive.disk;
    let mut spans = Vec::new();
    for name in disk.list(OPEN).chain(disk.list(MEDIA)) {
        if camera_of(&stage.oracle.id_of(name.file.0).stream) == camera {
            let parts = disk.read(name).unwrap_or_default();
            spans.extend(parts.iter().filter_map(|part| content::fragment_span(part)));
        }
    }
    merged(spans)
}

/// Sorts spans and merges those that touch or overlap.
pub fn merged(mut spans: Vec<(Time, Time)>) -> Vec<(Time, Time)> {
    spans.sort_unstable();
    let mut merged: Vec<(Time, Time)> = Vec::new();
    for (start, end) in spans {
        match merged.last_mut() {
            Some(last) if start <= last.1 => last.1 = last.1.max(end),
            _ => merged.push((start, end)),
        }
    }
    merged
}

/// Checks that the recorded spans in `have` cover each span in `could`, during which machine and camera both worked,
/// less `slack` at either end.
pub fn check(
    stage: &mut Stage,
    site: SiteIx,
    camera: usize,
    have: &[(Time, Time)],
    could: &[(Time, Time)],
    slack: Slack,
) {
    for (start, end) in could {
        let (from, to) = (*start + slack.beginning, *end - slack.end);
        let covered = from >= to || have.iter().any(|(start, end)| *start <= from && to <= *end);
        if !covered {
            let what = format!(
                "{site} camera {camera}: the recording has a gap between {from} and {to} that no fault explains"
            );
            stage.violate(Invariant::Recording, what);
            return;
        }
    }
}

/// Tolerance at the ends of a span.
#[derive(Clone, Copy, Debug)]
pub struct Slack {
    /// For connecting, and for the first keyframe.
    pub beginning: Duration,
    /// For the fragment in progress and the sync of the previous one.
    pub end: Duration,
}
