//! The timeline of one drill, from the control log, by this node's wall clock. Pure.

use api::drills::{DrillTimeline, TakeoverDecision};
use decide::authority::AuthorityStage;
use decide::control::{ControlEvent, ControlState, Drill, OperatorAlert, RoundEndReason};
use wire::UnixMicros;

/// Notes an interruption if the leader has changed since the drill began.
pub(super) fn note_leader_change(course: &mut DrillTimeline, drill: &Drill, state: &ControlState) {
    if state.at().is_some_and(|at| drill.is_interrupted_at(at)) {
        course
            .interrupted
            .get_or_insert_with(|| "another leader was elected meanwhile and ended it".to_owned());
    }
}

/// Applies an event at `at`; `last_beat` is the time of the last heartbeat here.
pub(super) fn handle_event(
    course: &mut DrillTimeline,
    at: UnixMicros,
    event: &ControlEvent,
    last_beat: Option<UnixMicros>,
) {
    match event {
        ControlEvent::RoundOpened { .. } if course.suspect_us.is_none() => {
            (course.suspect_us, course.last_beat_us) = (Some(at), last_beat);
        }
        ControlEvent::RoundClosed { outcome: RoundEndReason::Heard { .. }, .. } => heard_again(course, at),
        ControlEvent::StageChanged { to: AuthorityStage::Recording, from, .. }
            if *from != AuthorityStage::Healing =>
        {
            course.moves += 1;
            decided(course, at, TakeoverDecision::RecorderLost);
        }
        ControlEvent::StageChanged { to: AuthorityStage::Healing, .. } => heard_again(course, at),
        ControlEvent::StageChanged { to: AuthorityStage::Failback, .. } => course.failback_us = Some(at),
        ControlEvent::StageChanged { to: AuthorityStage::Home, .. } => course.home_us = Some(at),
        ControlEvent::AuthorityMoved { host, .. } if course.host.is_none() => {
            course.host = Some(host.to_string())
        }
        ControlEvent::StandbyArmed { host, .. } => {
            decided(course, at, TakeoverDecision::Dark);
            course.host = course.host.take().or_else(|| host.as_ref().map(ToString::to_string));
        }
        ControlEvent::OperatorNeeded(OperatorAlert::ManySitesDark { .. }) => {
            decided(course, at, TakeoverDecision::Frozen)
        }
        ControlEvent::DrillChanged { drill, .. } => note_drill(course, at, drill.as_deref()),
        _ => {}
    }
}

/// Applies a new state of the drill.
pub(super) fn note_drill(course: &mut DrillTimeline, at: UnixMicros, drill: Option<&Drill>) {
    match drill {
        Some(drill) if drill.failure_over && course.over_us.is_none() => course.over_us = Some(at),
        None if course.ended_us.is_none() => course.ended_us = Some(at),
        _ => {}
    }
}

fn decided(course: &mut DrillTimeline, at: UnixMicros, verdict: TakeoverDecision) {
    if course.verdict.is_none() {
        (course.verdict_us, course.verdict) = (Some(at), Some(verdict));
    }
}

fn heard_again(course: &mut DrillTimeline, at: UnixMicros) {
    if course.verdict.is_some() {
        course.heard_us.get_or_insert(at);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use decide::control::{DrillKind, DrillSpec, LogPosition};
    use decide::{HostId, SiteId, Term};

    use super::*;

    fn stage(from: AuthorityStage, to: AuthorityStage) -> ControlEvent {
        ControlEvent::StageChanged { site: site(), from, to }
    }

    fn site() -> SiteId {
        SiteId::new("shop-1").unwrap()
    }

    fn opened() -> ControlEvent {
        let (round, holder) = (decide::VoteRound(9), HostId::new("shop-1").unwrap());
        ControlEvent::RoundOpened { site: site(), round, holder, answers: None }
    }

    #[test]
    fn the_first_timestamps_are_kept_and_a_relapse_is_not_a_second_move() {
        let mut course = DrillTimeline { begun_us: UnixMicros(1), ..DrillTimeline::default() };
        handle_event(&mut course, UnixMicros(2), &opened(), Some(UnixMicros(0)));
        handle_event(
            &mut course,
            UnixMicros(3),
            &stage(AuthorityStage::Suspect, AuthorityStage::Recording),
            Some(UnixMicros(0)),
        );
        handle_event(&mut course, UnixMicros(4), &opened(), None);
        handle_event(
            &mut course,
            UnixMicros(5),
            &stage(AuthorityStage::Recording, AuthorityStage::Healing),
            None,
        );
        handle_event(
            &mut course,
            UnixMicros(6),
            &stage(AuthorityStage::Healing, AuthorityStage::Recording),
            None,
        );
        handle_event(
            &mut course,
            UnixMicros(7),
            &stage(AuthorityStage::Recording, AuthorityStage::Healing),
            None,
        );
        handle_event(
            &mut course,
            UnixMicros(8),
            &stage(AuthorityStage::Healing, AuthorityStage::Failback),
            None,
        );
        handle_event(
            &mut course,
            UnixMicros(9),
            &stage(AuthorityStage::Failback, AuthorityStage::Home),
            None,
        );
        note_drill(&mut course, UnixMicros(10), None);
        note_drill(&mut course, UnixMicros(11), None);
        let expected = DrillTimeline {
            begun_us: UnixMicros(1),
            last_beat_us: Some(UnixMicros(0)),
            suspect_us: Some(UnixMicros(2)),
            verdict_us: Some(UnixMicros(3)),
            verdict: Some(TakeoverDecision::RecorderLost),
            heard_us: Some(UnixMicros(5)),
            failback_us: Some(UnixMicros(8)),
            home_us: Some(UnixMicros(9)),
            ended_us: Some(UnixMicros(10)),
            moves: 1,
            ..DrillTimeline::default()
        };
        assert_eq!(course, expected);
    }

    #[test]
    fn another_leader_interrupts_a_drill() {
        let order = DrillSpec {
            id: "x".into(),
            kind: DrillKind::Recorder,
            shadow: true,
            length: Duration::from_secs(30),
            by: "ada".into(),
        };
        let at = |term| LogPosition { index: 7 + term, term: Term(term), time: UnixMicros(0) };
        let drill = Drill { index: 7, order, begun: Some(at(1)), failure_over: false };
        let mut state = ControlState::default();
        let mut course = DrillTimeline { begun_us: UnixMicros(1), ..DrillTimeline::default() };
        for (term, interrupted) in [(1, false), (2, true)] {
            let membership = decide::control::Membership::of([decide::NodeId(1)]);
            state.apply(at(term), &decide::control::ControlCommand::Membership(membership)).unwrap();
            note_leader_change(&mut course, &drill, &state);
            assert_eq!(course.interrupted.is_some(), interrupted);
        }
    }

    #[test]
    fn a_heartbeat_before_the_decision_is_not_a_return() {
        let mut course = DrillTimeline { begun_us: UnixMicros(1), ..DrillTimeline::default() };
        let heard = ControlEvent::OperatorNeeded(OperatorAlert::ManySitesDark {
            sites: [site()].into(),
            total_sites: 3,
        });
        handle_event(&mut course, UnixMicros(2), &stage(AuthorityStage::Home, AuthorityStage::Healing), None);
        assert_eq!(course.heard_us, None);
        handle_event(&mut course, UnixMicros(3), &heard, None);
        assert_eq!(
            (course.verdict, course.verdict_us),
            (Some(TakeoverDecision::Frozen), Some(UnixMicros(3)))
        );
    }
}
