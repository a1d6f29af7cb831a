//! The one deletion of evidence that is no problem: the maker of a case deletes it, while the hub keeps its footage for as long
//! as the case would have lasted.

use std::time::Duration;

use access::Principal;
use api::footage::Job;
use decide::CameraId;
use decide::control::storage::NodeRetention;
use decide::control::{ControlState, HoldSpec};
use timeline::TimelineContext;
use timeline::coverage::{SpanKind, Viewpoint};
use timeline::others::OwnStream;
use timeline::runs::SiteRunIndex;
use wire::{StreamId, TimeRange, UnixMicros};

use super::{Deletions, FootageView};

/// An export doesn't call the time between two frames a gap.
const BETWEEN_FRAMES_MAX: Duration = Duration::from_millis(100);

impl Deletions {
    /// `by` has deleted the case. False if anything of it isn't known.
    pub(super) async fn can_make_again(&self, state: &ControlState, id: &str, by: &str) -> bool {
        let Some(case) = state.cases().get(id) else { return false };
        let (Ok(job), Some(end)) = (serde_json::from_str::<Job>(&case.description), case.kept_until()) else {
            return false;
        };
        // The stated limits and holds, since a change of them that waits will be in force by then.
        let limits = state.retention_rules().of_site(&job.site, self.retention.configured(state));
        let (holds, period) =
            (state.holds_lasting(&job.site, Some(end)), TimeRange::new(job.from_us, job.to_us));
        let is_kept = |stream: &StreamId| {
            CameraId::new(format!("{}/{}", job.site, stream.camera())).is_ok_and(|camera| {
                let is_held = |hold: &HoldSpec| {
                    hold.is_of(Some(&camera)) && covers(vec![TimeRange::new(hold.from, hold.to)], period)
                };
                holds.iter().any(is_held) || keeps(limits.of(&camera), end.since(job.from_us))
            })
        };
        if !is_maker(&state.accounts().principal(by), &job) || !job.streams.iter().all(is_kept) {
            return false;
        }
        // Only the originals of the requested streams are checked below.
        if job.files.iter().any(|file| file.stand_in.is_some()) || !job.cut_copies.is_empty() {
            return false;
        }
        let view = self.view.clone();
        let has_all = move || job.streams.iter().all(|stream| has_footage(&view, &job, stream));
        tokio::task::spawn_blocking(has_all).await.unwrap_or(false)
    }
}

/// A namesake isn't. Nor is `root`, which is whoever has the token of any node.
fn is_maker(deleter: &Principal, job: &Job) -> bool {
    !deleter.is_local() && deleter.has_made(&job.by, job.by_created_us, job.created_us)
}

/// Whether footage is sure to reach this age. A limit on the size may be reached at any time.
fn keeps(limits: NodeRetention, age: Duration) -> bool {
    limits.age_max.is_none_or(|most| most >= age) && (limits.bytes_max.is_none() || limits.age_min >= age)
}

/// Whether the hub itself has all that the case has of this stream. Blocks.
fn has_footage(view: &FootageView, job: &Job, stream: &StreamId) -> bool {
    let (site, period) = (&job.site, TimeRange::new(job.from_us, job.to_us));
    let context = TimelineContext {
        now: wire::clock::wall(),
        viewpoint: Viewpoint::Vault { late: None },
        ..TimelineContext::default()
    };
    let own = OwnStream { runs: &SiteRunIndex::of(&view.archive, site), tails: &*view.tails, site, stream };
    let Ok(timeline) = view.other_nodes.archives(site).timeline(own, period, context) else { return false };
    let recorded = timeline.spans.iter().filter(|span| matches!(span.what, SpanKind::Recorded { .. }));
    let checks = job.files.iter().filter(|file| file.camera == stream.camera()).flat_map(|file| &file.check);
    let left_out = checks.flat_map(|check| &check.gaps).map(|gap| TimeRange::new(gap.from_us, gap.to_us));
    covers(recorded.map(|span| span.time()).chain(left_out).collect(), period)
}

fn covers(mut parts: Vec<TimeRange>, range: TimeRange) -> bool {
    parts.sort_unstable();
    let extend = |reached: UnixMicros, part: TimeRange| match part.start <= reached + BETWEEN_FRAMES_MAX {
        true => reached.max(part.end),
        false => reached,
    };
    let reached = parts.into_iter().fold(range.start, extend);
    reached > range.start && reached + BETWEEN_FRAMES_MAX >= range.end
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn footage_is_kept_only_if_neither_limit_can_reach_it_first() {
        let days = |days: u64| Duration::from_secs(days * 86_400);
        let kept = |age_max: Option<u64>, age_min, bytes_max| {
            keeps(NodeRetention { age_max: age_max.map(days), age_min: days(age_min), bytes_max }, days(8))
        };
        assert!(kept(None, 0, None) && kept(Some(8), 0, None) && kept(Some(30), 8, Some(1)));
        assert!(!kept(Some(7), 0, None) && !kept(None, 7, Some(u64::MAX)) && !kept(Some(7), 30, None));
    }

    #[test]
    fn a_period_is_covered_only_without_a_hole() {
        let ms = |(from, to): (i64, i64)| TimeRange::from_micros(from * 1000, to * 1000);
        let covered =
            |parts: &[(i64, i64)]| covers(parts.iter().copied().map(ms).collect(), ms((1000, 5000)));
        assert!(covered(&[(3040, 6000), (0, 3000)]));
        assert!(!covered(&[]) && !covered(&[(0, 4000)]) && !covered(&[(2000, 6000)]));
        assert!(!covered(&[(0, 3000), (3500, 6000)]));
    }
}
