//! Rounds and what may follow from one.

use super::*;
use crate::authority::{AuthorityStage, StandbyMode};
use crate::control::{
    AuthorityReason, CommandRefusal, Membership, NodeRole, OperatorAlert, RoundEndReason, VoteTally,
};
use crate::fixtures::no_answers;

fn stage(log: &Log, n: u64) -> AuthorityStage {
    log.state.site(&site(n)).unwrap().authority.stage()
}

#[test]
fn a_majority_with_answering_cameras_moves_authority_and_records_the_reason() {
    let mut log = Log::fleet(1);
    let (round, before) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, round, 2));
    log.must(silent(1, round, 3));
    let events = log.must(lost(1, round, before));
    assert_eq!(authorities(&events), [(before.next(), hub(1))]);
    assert!(events.contains(&ControlEvent::RoundClosed {
        site: site(1),
        round,
        outcome: RoundEndReason::AuthorityMoved
    }));
    let why = log.state.site(&site(1)).unwrap().last_decision.clone().unwrap();
    let AuthorityReason::RecorderSilent(silence) = why.reason else { panic!("{why:?}") };
    assert_eq!(silence.votes.keys().copied().collect::<Vec<_>>(), [NodeId(2), NodeId(3)]);
    assert_eq!(silence.tallies, [VoteTally { said: 2, voters: 3 }]);
    assert_eq!((silence.proposer, silence.holder), (NodeId(1), home(1)));
    assert!(silence.answers.is_some());
}

#[test]
fn the_proposer_counts_only_if_it_voted() {
    let mut log = Log::fleet(1);
    let (round, epoch) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, round, 2));
    let refused = log.apply(lost(1, round, epoch));
    assert_eq!(refused, Err(CommandRefusal::NoMajority(vec![VoteTally { said: 1, voters: 3 }])));
    log.must(silent(1, round, 1));
    log.must(lost(1, round, epoch));
}

#[test]
fn a_duplicate_vote_counts_once() {
    let mut log = Log::fleet(1);
    let (round, epoch) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, round, 2));
    assert_eq!(log.apply(silent(1, round, 2)), Err(CommandRefusal::NoChange));
    assert!(matches!(log.apply(lost(1, round, epoch)), Err(CommandRefusal::NoMajority(_))));
}

#[test]
fn a_heartbeat_prevents_a_takeover_only_before_the_verdict() {
    let mut log = Log::fleet(2);
    let (round, epoch) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, round, 1));
    log.must(silent(1, round, 2));
    log.must(heard(1, round, 3));
    assert_eq!(log.apply(lost(1, round, epoch)), Err(CommandRefusal::RoundNotOpen(round)));
    assert_eq!((stage(&log, 1), log.epoch(1)), (AuthorityStage::Home, epoch));

    let round = suspect(&mut log, 2);
    log.must(silent(2, round, 1));
    log.must(silent(2, round, 2));
    log.must(lost(2, round, epoch));
    assert_eq!(log.apply(heard(2, round, 3)), Err(CommandRefusal::RoundNotOpen(round)));
    assert_eq!(stage(&log, 2), AuthorityStage::Recording);
}

#[test]
fn votes_from_an_earlier_round_do_not_count() {
    let mut log = Log::fleet(1);
    let (old, epoch) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, old, 1));
    log.must(heard(1, old, 2));
    let new = suspect(&mut log, 1);
    assert_eq!(log.apply(silent(1, old, 1)), Err(CommandRefusal::RoundNotOpen(old)));
    log.must(silent(1, new, 3));
    assert!(matches!(log.apply(lost(1, new, epoch)), Err(CommandRefusal::NoMajority(_))));
    assert_eq!(
        log.apply(heard(1, old, 2)),
        Err(CommandRefusal::RoundNotOpen(old)),
        "a late word doesn't close it either"
    );
}

#[test]
fn a_round_from_an_earlier_term_has_no_effect() {
    let mut log = Log::fleet(1);
    let (round, epoch) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, round, 1));
    log.must(silent(1, round, 2));
    log.term += 1;
    assert!(matches!(log.apply(lost(1, round, epoch)), Err(CommandRefusal::StaleTerm { .. })));
    let again = suspect(&mut log, 1);
    assert_eq!(log.apply(silent(1, round, 3)), Err(CommandRefusal::RoundNotOpen(round)));
    assert!(matches!(log.apply(lost(1, again, epoch)), Err(CommandRefusal::NoMajority(_))), "asked anew");
    let reopened = log.apply(ControlCommand::OpenRound { site: site(1), holder: home(1), answers: None });
    assert_eq!(reopened, Err(CommandRefusal::RoundAlreadyOpen(again)), "one round of a reign at a time");
}

#[test]
fn a_verdict_decided_under_another_epoch_is_refused() {
    let mut log = Log::fleet(1);
    let old = log.epoch(1);
    let away = activate(&mut log, 1);
    // hub-1 falls silent too; a verdict of the first leader's arrives again under the old epoch.
    log.must(ControlCommand::OpenRound { site: site(1), holder: hub(1), answers: None });
    let round = log.state.site(&site(1)).unwrap().round.as_ref().unwrap().round;
    log.must(silent(1, round, 2));
    log.must(silent(1, round, 3));
    let refused = log.apply(lost_to(1, round, old, hub(2)));
    assert_eq!(refused, Err(CommandRefusal::EpochMoved { expected: old, now: away }));
    let events = log.must(lost_to(1, round, away, hub(2)));
    assert_eq!(authorities(&events), [(away.next(), hub(2))], "its host died: another takes over");
}

#[test]
fn a_verdict_under_joint_membership_needs_both_majorities() {
    let mut log = Log::fleet(1);
    for n in 4..=5 {
        log.must(ControlCommand::AddNode { node: NodeId(n), role: NodeRole::Witness });
    }
    let (round, epoch) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, round, 1));
    log.must(silent(1, round, 2));
    let joint = Membership::joint([1, 2, 3].map(NodeId), [3, 4, 5].map(NodeId));
    log.must(ControlCommand::Membership(joint));
    assert!(
        matches!(log.apply(lost(1, round, epoch)), Err(CommandRefusal::NoMajority(_))),
        "none of the new ones"
    );
    log.must(silent(1, round, 4));
    log.must(silent(1, round, 5));
    log.must(lost(1, round, epoch));
}

#[test]
fn membership_is_evaluated_at_the_verdict_not_at_the_vote() {
    let mut log = Log::fleet(1);
    log.must(ControlCommand::AddNode { node: NodeId(4), role: NodeRole::Full });
    let (round, epoch) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, round, 1));
    log.must(silent(1, round, 2));
    log.must(ControlCommand::Membership(Membership::of([1, 3, 4].map(NodeId))));
    let refused = log.apply(lost(1, round, epoch));
    assert_eq!(refused, Err(CommandRefusal::NoMajority(vec![VoteTally { said: 1, voters: 3 }])));
    assert_eq!(log.apply(silent(1, round, 2)), Err(CommandRefusal::NodeRemoved(NodeId(2))));
    assert_eq!(log.apply(heard(1, round, 2)), Err(CommandRefusal::NodeRemoved(NodeId(2))), "nor can it veto");
}

#[test]
fn a_reused_node_id_counts_as_a_voter_but_its_votes_are_refused() {
    let mut log = Log::fleet(1);
    log.must(ControlCommand::Membership(Membership::of([1, 2].map(NodeId))));
    let events = log.must(ControlCommand::Membership(Membership::of([1, 2, 3].map(NodeId))));
    assert_eq!(events, [ControlEvent::OperatorNeeded(OperatorAlert::NodeIdReused { node: NodeId(3) })]);
    let (round, epoch) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, round, 1));
    assert_eq!(log.apply(silent(1, round, 3)), Err(CommandRefusal::NodeRemoved(NodeId(3))));
    assert!(matches!(log.apply(lost(1, round, epoch)), Err(CommandRefusal::NoMajority(_))));
}

#[test]
fn a_takeover_is_refused_if_no_camera_answers() {
    let mut log = Log::fleet(1);
    let (round, epoch) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, round, 1));
    log.must(silent(1, round, 2));
    for seen in [no_answers(1, hub(1)), answers(2, hub(1))] {
        let finding = RoundOutcome::RecorderLost { answers: seen };
        let verdict = RoundVerdict { site: site(1), round, expected: epoch, proposer: NodeId(1), finding };
        assert_eq!(
            log.apply(ControlCommand::Verdict(verdict)),
            Err(CommandRefusal::NoCameraAnswers(site(1)))
        );
    }
}

#[test]
fn a_dark_site_keeps_its_epoch_until_a_camera_answers() {
    // A site behind a cut WAN for 20 s: armed, then the WAN heals. Nothing it did meanwhile may be fenced.
    let mut log = Log::fleet(1);
    let (round, epoch) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, round, 1));
    log.must(silent(1, round, 2));
    let events = log.must(dark(1, round, epoch, Some(hub(1))));
    assert!(authorities(&events).is_empty());
    let known = log.state.site(&site(1)).unwrap();
    assert!(known.is_armed() && known.epoch == epoch && known.holder() == &home(1));
    assert_eq!(log.apply(dark(1, round, epoch, Some(hub(1)))), Err(CommandRefusal::NoChange));
    let mut healed = log.clone();
    healed.must(heard(1, round, 2));
    assert_eq!((stage(&healed, 1), healed.epoch(1)), (AuthorityStage::Home, epoch));
    log.must(lost(1, round, epoch));
    assert_eq!((stage(&log, 1), log.epoch(1)), (AuthorityStage::Recording, epoch.next()));
}

#[test]
fn an_armed_host_that_died_is_replaced() {
    let mut log = Log::fleet(1);
    let (round, epoch) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, round, 1));
    log.must(silent(1, round, 2));
    log.must(dark(1, round, epoch, Some(hub(1))));
    log.must(dark(1, round, epoch, Some(hub(2))));
    let life = &log.state.site(&site(1)).unwrap().authority;
    assert!(
        matches!(life, crate::authority::AuthorityState::Standby { host, mode: StandbyMode::Armed, .. } if *host == hub(2))
    );
}

#[test]
fn a_dark_site_without_a_host_alerts_once_per_round() {
    let mut log = Log::fleet(1);
    let (round, epoch) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, round, 1));
    log.must(silent(1, round, 2));
    let events = log.must(dark(1, round, epoch, None));
    assert!(events.contains(&ControlEvent::OperatorNeeded(OperatorAlert::NoStandbyFree { site: site(1) })));
    assert_eq!(log.apply(dark(1, round, epoch, None)), Err(CommandRefusal::NoChange));
    log.must(lost(1, round, epoch));
}

#[test]
fn frozen_sites_are_not_armed_but_are_taken_over_if_cameras_answer() {
    let mut log = Log::fleet(3);
    log.must(ControlCommand::Freeze { sites: (1..=3).map(site).collect(), total_sites: 3 });
    let (round, epoch) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, round, 1));
    log.must(silent(1, round, 2));
    assert_eq!(log.apply(dark(1, round, epoch, Some(hub(1)))), Err(CommandRefusal::Frozen(site(1))));
    log.must(lost(1, round, epoch));
    let round = suspect(&mut log, 2);
    log.must(heard(2, round, 1));
    assert!(!log.state.frozen().contains(&site(2)), "one that beats is frozen no more");
    assert!(log.state.frozen().contains(&site(3)));
}

#[test]
fn a_round_opens_only_for_the_recorder_with_authority() {
    let mut log = Log::fleet(1);
    let refused = log.apply(ControlCommand::OpenRound { site: site(1), holder: hub(1), answers: None });
    assert!(matches!(refused, Err(CommandRefusal::NoAuthority { .. })));
    activate(&mut log, 1);
    let refused = log.apply(ControlCommand::OpenRound { site: site(1), holder: home(1), answers: None });
    assert!(matches!(refused, Err(CommandRefusal::NoAuthority { .. })));
}
