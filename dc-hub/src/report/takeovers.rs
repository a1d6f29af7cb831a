//! Takeovers from what standbys have recorded. Unlike the decisions that a node remembers, that outlasts a restart.

use std::collections::BTreeSet;
use std::time::Duration;

use api::footage::Period;
use api::report::ReportedTakeover;
use takeover::drills::PastDrill;
use wire::UnixMicros;

/// A standby that reconnects to a camera within this time is still in the same takeover.
const PAUSE_MAX: Duration = Duration::from_secs(15);
/// While both record, the standby's footage is a few frames ahead of the site's.
const LENGTH_MIN: Duration = Duration::from_secs(1);
/// Footage begins at a keyframe, and the standby stops only after the site has resumed.
const AROUND_DRILL: Duration = Duration::from_secs(30);

/// A time in which only a standby has recorded a camera.
pub(super) struct StandbyFootage {
    pub(super) from: UnixMicros,
    pub(super) to: UnixMicros,
    pub(super) camera: String,
}

/// In order, without those that began and ended in a drill.
pub(super) fn find(mut footage: Vec<StandbyFootage>, drills: &[&PastDrill]) -> Vec<ReportedTakeover> {
    footage.sort_by_key(|one| one.from);
    let mut joined: Vec<(UnixMicros, UnixMicros, BTreeSet<String>)> = Vec::new();
    for StandbyFootage { from, to, camera } in footage {
        match joined.last_mut().filter(|(_, end, _)| from.since(*end) <= PAUSE_MAX) {
            Some((_, end, cameras)) => {
                *end = to.max(*end);
                cameras.insert(camera);
            }
            None => joined.push((from, to, BTreeSet::from([camera]))),
        }
    }
    let takeover = |(from, to, cameras): (UnixMicros, UnixMicros, BTreeSet<String>)| {
        let is_in = |drill: &&PastDrill| {
            drill.shown.begun_us - AROUND_DRILL <= from && to <= drill.ended + AROUND_DRILL
        };
        (to.since(from) >= LENGTH_MIN && !drills.iter().any(is_in))
            .then(|| ReportedTakeover { period: Period::new(from, to), cameras: cameras.len() })
    };
    joined.into_iter().filter_map(takeover).collect()
}

#[cfg(test)]
mod tests {
    use api::report::ReportedDrill;

    use super::*;

    #[test]
    fn cameras_share_a_takeover_and_one_that_outlasts_a_drill_counts() {
        let at = |seconds: i64| UnixMicros(seconds * 1_000_000);
        let drill = |from: i64| PastDrill {
            shown: ReportedDrill { id: "x".to_owned(), begun_us: at(from), ok: Some(true) },
            ended: at(from + 60),
        };
        let footage =
            [("a", 100, 150), ("a", 155, 200), ("b", 102, 190), ("a", 1005, 1062), ("a", 2005, 2500)];
        let footage = footage.map(|(camera, from, to)| StandbyFootage {
            from: at(from),
            to: at(to),
            camera: camera.to_owned(),
        });
        let found = find(footage.into(), &[&drill(1000), &drill(2000)]);
        let found: Vec<_> =
            found.iter().map(|one| (one.period.from_us, one.period.to_us, one.cameras)).collect();
        assert_eq!(found, [(at(100), at(200), 2), (at(2005), at(2500), 1)]);
    }
}
