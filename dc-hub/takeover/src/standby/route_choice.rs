//! Chooses how one camera is reached. Pure.
//!
//! Only pictures prove that a route works: a gateway or a wrong device may answer probes and trials, and still send
//! none. So a recording stays on its route while pictures arrive, and otherwise tries the others in turn.

use std::collections::BTreeMap;
use std::time::Duration;

use decide::BootInstant;

/// A recording leaves a route that has stopped answering probes after this time without pictures.
const SILENT_ROUTE_TIMEOUT: Duration = Duration::from_secs(3);
/// The same for a route that answers. The first keyframe can take 20 s.
const STALLED_ROUTE_TIMEOUT: Duration = Duration::from_secs(25);
/// For this long, a route on which a recording has stalled is the last resort.
const STALL_PENALTY: Duration = Duration::from_secs(3600);

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RouteId {
    /// Through this machine's own network, including VPNs.
    #[default]
    Direct,
    Gateway(String),
}

/// What is known about one camera on one route.
pub(super) struct RouteCandidate<'a> {
    pub(super) id: &'a RouteId,
    pub(super) answers: bool,
    pub(super) trial_failed: bool,
    /// It uses another line than the site's main one, which is often metered.
    pub(super) is_backup_line: bool,
}

#[derive(Debug, Default)]
pub(super) struct RouteChoice {
    current: RouteId,
    /// The recording's frame count, and since when it has had this count on the current route.
    progress: Option<(u64, BootInstant)>,
    stalled_at: BTreeMap<RouteId, BootInstant>,
}

impl RouteChoice {
    pub(super) fn current(&self) -> &RouteId {
        &self.current
    }

    /// `frames` is the number recorded so far, or `None` if the camera isn't being recorded.
    pub(super) fn handle_progress(&mut self, now: BootInstant, frames: Option<u64>) {
        if self.progress.map(|(known, _)| known) != frames {
            self.progress = frames.map(|frames| (frames, now));
        }
    }

    /// Returns whether the route has changed.
    pub(super) fn update(&mut self, now: BootInstant, candidates: &[RouteCandidate<'_>]) -> bool {
        self.stalled_at.retain(|_, at| now.since(*at) < STALL_PENALTY);
        let current = candidates.iter().find(|route| *route.id == self.current);
        if let (Some(current), Some((_, since))) = (current, self.progress) {
            if now.since(since) < if current.answers { STALLED_ROUTE_TIMEOUT } else { SILENT_ROUTE_TIMEOUT } {
                return false;
            }
            if current.answers {
                self.stalled_at.insert(self.current.clone(), now);
            }
        }
        let usable = candidates.iter().filter(|route| route.answers || current.is_none());
        let best = usable.min_by_key(|route| {
            (
                !route.answers,
                self.stalled_at.get(route.id),
                route.trial_failed,
                route.is_backup_line,
                route.id,
            )
        });
        if best.is_none() {
            // An outage of the camera or the whole site is not the fault of this route.
            self.progress = self.progress.map(|(frames, _)| (frames, now));
        }
        let Some(best) = best.filter(|best| *best.id != self.current) else { return false };
        self.current = best.id.clone();
        self.progress = self.progress.map(|(frames, _)| (frames, now));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> BootInstant {
        BootInstant(1) + Duration::from_secs(seconds)
    }

    fn working(id: &RouteId) -> RouteCandidate<'_> {
        RouteCandidate { id, answers: true, trial_failed: false, is_backup_line: false }
    }

    fn silent(id: &RouteId) -> RouteCandidate<'_> {
        RouteCandidate { answers: false, ..working(id) }
    }

    fn routes() -> [RouteId; 3] {
        [RouteId::Direct, RouteId::Gateway("a".into()), RouteId::Gateway("b".into())]
    }

    #[test]
    fn an_idle_camera_gets_the_best_route_that_works() {
        let ([direct, a, b], mut choice) = (routes(), RouteChoice::default());
        for (candidates, expected) in [
            ([silent(&direct), working(&a)], &a),
            ([silent(&direct), silent(&a)], &a),
            ([working(&direct), working(&a)], &direct),
            ([RouteCandidate { trial_failed: true, ..working(&direct) }, working(&a)], &a),
            ([RouteCandidate { is_backup_line: true, ..working(&a) }, working(&b)], &b),
        ] {
            choice.update(at(0), &candidates);
            assert_eq!(choice.current(), expected);
        }
    }

    #[test]
    fn a_recording_moves_only_when_its_pictures_stop() {
        let ([direct, a, _], mut choice) = (routes(), RouteChoice::default());
        choice.update(at(0), &[working(&a)]);
        let candidates = [working(&direct), silent(&a)];
        for second in 0..=60 {
            choice.handle_progress(at(second), Some(second));
            assert!(!choice.update(at(second), &candidates));
        }
        assert!(choice.update(at(63), &candidates));
    }

    #[test]
    fn a_gateway_that_answers_but_sends_no_pictures_is_avoided() {
        let ([_, liar, honest], mut choice) = (routes(), RouteChoice::default());
        let candidates = [working(&liar), working(&honest)];
        choice.update(at(0), &candidates);
        choice.handle_progress(at(0), Some(0));
        assert!(!choice.update(at(24), &candidates));
        assert!(choice.update(at(25), &candidates));
        assert!(!choice.update(at(26), &candidates), "the next route gets its own time");
        choice.handle_progress(at(30), None);
        choice.update(at(30), &candidates);
        assert_eq!(choice.current(), &honest);
    }
}
