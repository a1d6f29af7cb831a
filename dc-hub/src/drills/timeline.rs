//! The timeline of one drill, from the control log, by this node's wall clock. Pure.

use decide::HostId;
use decide::authority::AuthorityStage;
use decide::control::{ControlEvent, ControlState, Drill, OperatorAlert, RoundEndReason};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

/// What was decided about the silent recorder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum TakeoverDecision {
    /// A standby took over.
    RecorderLost,
    /// The site couldn't be reached: a standby was armed.
    Dark,
    /// Too many sites were silent at once: an operator was alerted.
    Frozen,
}

/// The timeline of a drill. Steps that did not happen are `None`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DrillTimeline {
    /// When the drill began.
    #[schema(value_type = i64)]
    pub begun_us: UnixMicros,
    /// When this node received the last heartbeat before the round was opened.
    #[schema(value_type = Option<i64>)]
    pub last_beat_us: Option<UnixMicros>,
    #[schema(value_type = Option<i64>)]
    pub suspect_us: Option<UnixMicros>,
    /// When the decision was made.
    #[schema(value_type = Option<i64>)]
    pub verdict_us: Option<UnixMicros>,
    pub verdict: Option<TakeoverDecision>,
    /// The host that took over or was armed.
    #[schema(value_type = Option<String>)]
    pub host: Option<HostId>,
    /// When the simulated failure ended.
    #[schema(value_type = Option<i64>)]
    pub over_us: Option<UnixMicros>,
    /// When the site's recorder was heard again.
    #[schema(value_type = Option<i64>)]
    pub heard_us: Option<UnixMicros>,
    /// When the failback began.
    #[schema(value_type = Option<i64>)]
    pub failback_us: Option<UnixMicros>,
    /// When the site had its authority back.
    #[schema(value_type = Option<i64>)]
    pub home_us: Option<UnixMicros>,
    #[schema(value_type = Option<i64>)]
    pub ended_us: Option<UnixMicros>,
    /// How often a standby took over.
    pub moves: u32,
    /// Why the figures don't describe the simulated failure alone, for example because the leader changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interrupted: Option<String>,
}

impl DrillTimeline {
    /// For a drill that began at `at`.
    pub fn new(at: UnixMicros) -> Self {
        Self { begun_us: at, ..Self::default() }
    }

    /// Notes an interruption. Only the first one is kept.
    pub fn set_interrupted(&mut self, why: String) {
        self.interrupted.get_or_insert(why);
    }

    /// Notes an interruption if the leader has changed since the drill began.
    pub fn note_leader_change(&mut self, drill: &Drill, state: &ControlState) {
        if state.at().is_some_and(|at| drill.is_interrupted_at(at)) {
            self.set_interrupted("another leader was elected meanwhile and ended it".to_owned());
        }
    }

    /// Applies an event at `at`; `last_beat` is the time of the last heartbeat here.
    pub fn handle_event(&mut self, at: UnixMicros, event: &ControlEvent, last_beat: Option<UnixMicros>) {
        match event {
            ControlEvent::RoundOpened { .. } if self.suspect_us.is_none() => {
                (self.suspect_us, self.last_beat_us) = (Some(at), last_beat);
            }
            ControlEvent::RoundClosed { outcome: RoundEndReason::Heard { .. }, .. } => self.heard_again(at),
            ControlEvent::StageChanged { to: AuthorityStage::Recording, from, .. }
                if *from != AuthorityStage::Healing =>
            {
                self.moves += 1;
                self.decided(at, TakeoverDecision::RecorderLost);
            }
            ControlEvent::StageChanged { to: AuthorityStage::Healing, .. } => self.heard_again(at),
            ControlEvent::StageChanged { to: AuthorityStage::Failback, .. } => self.failback_us = Some(at),
            ControlEvent::StageChanged { to: AuthorityStage::Home, .. } => self.home_us = Some(at),
            ControlEvent::AuthorityMoved { host, .. } if self.host.is_none() => {
                self.host = Some(host.clone())
            }
            ControlEvent::StandbyArmed { host, .. } => {
                self.decided(at, TakeoverDecision::Dark);
                self.host = self.host.take().or_else(|| host.clone());
            }
            ControlEvent::OperatorNeeded(OperatorAlert::ManySitesDark { .. }) => {
                self.decided(at, TakeoverDecision::Frozen)
            }
            ControlEvent::DrillChanged { drill, .. } => self.drill(at, drill.as_deref()),
            _ => {}
        }
    }

    /// Applies a new state of the drill.
    pub fn drill(&mut self, at: UnixMicros, drill: Option<&Drill>) {
        match drill {
            Some(drill) if drill.failure_over && self.over_us.is_none() => self.over_us = Some(at),
            None if self.ended_us.is_none() => self.ended_us = Some(at),
            _ => {}
        }
    }

    fn decided(&mut self, at: UnixMicros, verdict: TakeoverDecision) {
        if self.verdict.is_none() {
            (self.verdict_us, self.verdict) = (Some(at), Some(verdict));
        }
    }

    fn heard_again(&mut self, at: UnixMicros) {
        if self.verdict.is_some() {
            self.heard_us.get_or_insert(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use decide::control::{DrillKind, DrillSpec, LogPosition};
    use decide::{SiteId, Term};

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
        let mut course = DrillTimeline::new(UnixMicros(1));
        course.handle_event(UnixMicros(2), &opened(), Some(UnixMicros(0)));
        course.handle_event(
            UnixMicros(3),
            &stage(AuthorityStage::Suspect, AuthorityStage::Recording),
            Some(UnixMicros(0)),
        );
        course.handle_event(UnixMicros(4), &opened(), None);
        course.handle_event(UnixMicros(5), &stage(AuthorityStage::Recording, AuthorityStage::Healing), None);
        course.handle_event(UnixMicros(6), &stage(AuthorityStage::Healing, AuthorityStage::Recording), None);
        course.handle_event(UnixMicros(7), &stage(AuthorityStage::Recording, AuthorityStage::Healing), None);
        course.handle_event(UnixMicros(8), &stage(AuthorityStage::Healing, AuthorityStage::Failback), None);
        course.handle_event(UnixMicros(9), &stage(AuthorityStage::Failback, AuthorityStage::Home), None);
        course.drill(UnixMicros(10), None);
        course.drill(UnixMicros(11), None);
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
        let mut course = DrillTimeline::new(UnixMicros(1));
        for (term, interrupted) in [(1, false), (2, true)] {
            let membership = decide::control::Membership::of([decide::NodeId(1)]);
            state.apply(at(term), &decide::control::ControlCommand::Membership(membership)).unwrap();
            course.note_leader_change(&drill, &state);
            assert_eq!(course.interrupted.is_some(), interrupted);
        }
    }

    #[test]
    fn a_heartbeat_before_the_decision_is_not_a_return() {
        let mut course = DrillTimeline::new(UnixMicros(1));
        let heard = ControlEvent::OperatorNeeded(OperatorAlert::ManySitesDark {
            sites: [site()].into(),
            total_sites: 3,
        });
        course.handle_event(UnixMicros(2), &stage(AuthorityStage::Home, AuthorityStage::Healing), None);
        assert_eq!(course.heard_us, None);
        course.handle_event(UnixMicros(3), &heard, None);
        assert_eq!(
            (course.verdict, course.verdict_us),
            (Some(TakeoverDecision::Frozen), Some(UnixMicros(3)))
        );
    }
}
