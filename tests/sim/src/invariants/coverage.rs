//! Invariant 6: every scheduled instant of a camera is either recorded or explained.
//!
//! Footage that was never recorded must be distinguishable from footage that was lost. Within one origin, each segment
//! starts where the previous one ended, or a gap entry gives the cause. Time between two origins implies that the host
//! was down.

use wire::proto;
use wire::proto::entry::Kind;

use crate::stage::Stage;
use crate::state::place::Place;
use crate::violation::Invariant;

/// Looks for holes inside the ledgers of a place.
pub fn check(stage: &mut Stage, place: &Place) {
    let mut holes = Vec::new();
    for (id, row) in &place.archive.rows {
        let mut covered = None;
        for entry in &row.entries {
            let (start, end) = match entry.kind() {
                Some(Kind::Segment(segment)) if segment.recovered_from.is_none() => {
                    (segment.start_us, segment.end_us)
                }
                Some(Kind::Gap(gap)) if gap.cause() != proto::GapCause::Unspecified => {
                    (gap.start_us, gap.end_us)
                }
                _ => continue, // recovered footage predates this run
            };
            if covered.is_some_and(|covered| covered < start) {
                holes.push(format!("{id}: unexplained gap from {covered:?} to {start}"));
            }
            covered = covered.max(Some(end));
        }
    }
    for what in holes.into_iter().take(1) {
        stage.violate(Invariant::Coverage, what);
    }
}
