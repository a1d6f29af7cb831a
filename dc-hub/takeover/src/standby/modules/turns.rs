//! Whether this node runs the modules of a site's cameras, and which states it owes the site. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use wire::UnixMicros;

/// A site that was silent for so long no longer counts as running its modules: three of its reports.
const SILENCE_MAX: Duration = Duration::from_millis(1500);
/// On a full line heartbeats overtake reports, and prolong the last one up to this age.
const REPORT_AGE_MAX: Duration = Duration::from_secs(30);
/// After this time a state replaces the site's only if it is newer.
const OWED_MAX: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Turns {
    /// The cameras that the site records, by its last report.
    at_site: BTreeSet<String>,
    reported: Option<Instant>,
    heard: Option<Instant>,
    runs: BTreeMap<String, Run>,
}

struct Run {
    since: UnixMicros,
    modules: usize,
    /// From then on the run is only kept until the site has its states.
    stopped: Option<Instant>,
}

impl Turns {
    pub(super) fn handle_report(&mut self, now: Instant, cameras: BTreeSet<String>) {
        (self.at_site, self.reported) = (cameras, Some(now));
    }

    pub(super) fn handle_heartbeat(&mut self, now: Instant) {
        self.heard = Some(now);
    }

    /// The agent's process has died. A takeover may then be faster than its silence is long.
    pub(super) fn handle_death(&mut self) {
        self.reported = None;
    }

    fn is_report_valid(&self, now: Instant) -> bool {
        let within = |at: Option<Instant>, age| at.is_some_and(|at| now.saturating_duration_since(at) < age);
        within(self.reported, if within(self.heard, SILENCE_MAX) { REPORT_AGE_MAX } else { SILENCE_MAX })
    }

    pub(super) fn is_at_site(&self, now: Instant, camera: &str) -> bool {
        self.is_report_valid(now) && self.at_site.contains(camera)
    }

    /// For a camera that is recorded here. Without authority, silence isn't enough: only this node may be cut off.
    pub(super) fn is_due_here(&self, now: Instant, camera: &str, has_authority: bool) -> bool {
        if self.is_report_valid(now) { !self.at_site.contains(camera) } else { has_authority }
    }

    pub(super) fn begin(&mut self, camera: &str, wall: UnixMicros, modules: usize) {
        let since = self.runs.get(camera).map_or(wall, |run| run.since);
        self.runs.insert(camera.to_owned(), Run { since, modules, stopped: None });
    }

    /// The camera's modules have ended, so their states are final.
    pub(super) fn end(&mut self, camera: &str, now: Instant) {
        if let Some(run) = self.runs.get_mut(camera) {
            run.stopped.get_or_insert(now);
        }
    }

    /// The site has the states of the run that began then.
    pub(super) fn settle(&mut self, camera: &str, since: UnixMicros) {
        if self.runs.get(camera).is_some_and(|run| run.since == since && run.stopped.is_some()) {
            self.runs.remove(camera);
        }
    }

    pub(super) fn expire(&mut self, now: Instant) {
        self.runs.retain(|_, run| run.stopped.is_none_or(|at| now < at + OWED_MAX));
    }

    pub(super) fn running(&self) -> impl Iterator<Item = &String> {
        self.runs.iter().filter(|(_, run)| run.stopped.is_none()).map(|(camera, _)| camera)
    }

    /// The cameras whose final states the site lacks, and when their modules began here.
    pub(super) fn owed(&self) -> impl Iterator<Item = (&String, UnixMicros)> {
        self.runs.iter().filter(|(_, run)| run.stopped.is_some()).map(|(camera, run)| (camera, run.since))
    }

    /// Then no state from elsewhere may replace the one here, however new it is.
    pub(super) fn has_latest_state(&self, camera: &str) -> bool {
        self.runs.contains_key(camera)
    }

    /// Without those of one camera.
    pub(super) fn count_modules(&self, except: Option<&str>) -> usize {
        let counts =
            |(camera, run): &(&String, &Run)| run.stopped.is_none() && except != Some(camera.as_str());
        self.runs.iter().filter(counts).map(|(_, run)| run.modules).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_standby_runs_modules_only_where_the_site_does_not() {
        let (start, mut turns) = (wire::clock::now(), Turns::default());
        let due = |turns: &Turns, second, camera| {
            [true, false]
                .map(|authority| turns.is_due_here(start + Duration::from_secs(second), camera, authority))
        };
        turns.handle_report(start, ["door".to_owned()].into());
        assert_eq!(due(&turns, 1, "door"), [false, false], "a shadow drill, or a hot standby");
        assert_eq!(due(&turns, 1, "till"), [true, true], "the site has lost this camera");
        assert_eq!(due(&turns, 2, "door"), [true, false], "the site is silent");
        turns.handle_heartbeat(start + Duration::from_secs(9));
        assert_eq!(due(&turns, 10, "door"), [false, false], "its report is only late");
        turns.handle_heartbeat(start + Duration::from_secs(40));
        assert_eq!(due(&turns, 40, "door"), [true, false]);
        turns.handle_death();
        assert_eq!(due(&turns, 1, "door"), [true, false]);
    }

    #[test]
    fn a_state_is_guarded_until_the_site_has_it() {
        let (now, mut turns) = (wire::clock::now(), Turns::default());
        turns.begin("door", UnixMicros(5), 2);
        turns.settle("door", UnixMicros(5));
        assert_eq!((turns.count_modules(None), turns.owed().count()), (2, 0));
        turns.end("door", now);
        turns.begin("door", UnixMicros(9), 2);
        turns.end("door", now);
        assert_eq!(Vec::from_iter(turns.owed()), [(&"door".to_owned(), UnixMicros(5))]);
        assert!(turns.has_latest_state("door") && turns.count_modules(None) == 0);
        turns.settle("door", UnixMicros(5));
        assert!(!turns.has_latest_state("door"));

        turns.begin("door", UnixMicros(11), 1);
        turns.end("door", now);
        turns.expire(now + OWED_MAX);
        assert!(!turns.has_latest_state("door"));
    }
}
