//! The table, line by line and against each other.

use std::collections::BTreeSet;
use std::time::Duration;

use super::*;
use crate::authority::AuthorityStage;
use crate::control::{PlannedOutage, VoteTally};
use crate::detector::{AbstainReason, ObservedSilence, SilenceEvidence};
use crate::epoch::VoteRound;
use crate::fixtures::{answers, camera, home, hub, origin, quiet, secs, site};
use crate::heartbeat::ShutdownNotice;
use crate::ids::NodeId;
use crate::quorum::{HeartbeatHeardBy, SiteVerdict, VerdictInputs, site_verdict};

/// Silent to two of three, cameras answering.
fn lost() -> VerdictInputs {
    VerdictInputs {
        holder: home(1),
        planned_outage: None,
        abstain_reason: None,
        heard_by: HeartbeatHeardBy::Nobody,
        stalled: BTreeSet::new(),
        round: Some(VoteRound(7)),
        votes: [1, 2].map(|n| (NodeId(n), quiet())).into(),
        tallies: vec![VoteTally { said: 2, voters: 3 }],
        answers: Some(answers(1, hub(1))),
        candidate_silent: true,
        path_settled: true,
        voters_had_time: true,
        long_silence: false,
    }
}

#[test]
fn the_first_matching_rule_decides() {
    let plan = |goodbye| Some(PlannedOutage::Goodbye { origin: origin(1), goodbye });
    let stalled = BTreeSet::from([camera(&site(1), 1)]);
    let long = VerdictInputs { answers: None, long_silence: true, ..lost() };
    for (facts, line) in [
        (
            VerdictInputs {
                planned_outage: plan(ShutdownNotice::Shutdown),
                abstain_reason: Some(AbstainReason::Disk(Duration::MAX)),
                ..lost()
            },
            SiteVerdict::PlannedOutage,
        ),
        (
            VerdictInputs { planned_outage: plan(ShutdownNotice::Restart { back_in: secs(9) }), ..lost() },
            SiteVerdict::Undecided,
        ),
        (
            VerdictInputs {
                abstain_reason: Some(AbstainReason::Disk(Duration::MAX)),
                heard_by: HeartbeatHeardBy::ThisNode,
                ..lost()
            },
            SiteVerdict::Abstain,
        ),
        (VerdictInputs { heard_by: HeartbeatHeardBy::ThisNode, ..lost() }, SiteVerdict::Healthy),
        (VerdictInputs { heard_by: HeartbeatHeardBy::OtherNode, ..lost() }, SiteVerdict::PathFault),
        (VerdictInputs { heard_by: HeartbeatHeardBy::Gateway, ..lost() }, SiteVerdict::Isolated),
        (
            VerdictInputs { heard_by: HeartbeatHeardBy::OtherNode, stalled, ..lost() },
            SiteVerdict::SomeCamerasStalled,
        ),
        (lost(), SiteVerdict::RecorderLost),
        (VerdictInputs { candidate_silent: false, ..lost() }, SiteVerdict::Undecided),
        (VerdictInputs { candidate_silent: false, long_silence: true, ..lost() }, SiteVerdict::RecorderLost),
        (long.clone(), SiteVerdict::SiteDark),
        (VerdictInputs { long_silence: false, ..long.clone() }, SiteVerdict::Undecided),
        (VerdictInputs { tallies: vec![VoteTally { said: 1, voters: 3 }], ..lost() }, SiteVerdict::Undecided),
        (VerdictInputs { voters_had_time: false, ..lost() }, SiteVerdict::Undecided),
        (
            VerdictInputs {
                voters_had_time: false,
                tallies: vec![VoteTally { said: 3, voters: 3 }],
                ..lost()
            },
            SiteVerdict::RecorderLost,
        ),
        (VerdictInputs { tallies: Vec::new(), ..long }, SiteVerdict::Undecided),
    ] {
        assert_eq!(site_verdict(&facts), line, "{facts:?}");
    }
}

#[test]
fn the_verdict_is_undecided_without_both_joint_majorities() {
    let tallies = vec![VoteTally { said: 2, voters: 3 }, VoteTally { said: 1, voters: 3 }];
    assert_eq!(site_verdict(&VerdictInputs { tallies, ..lost() }), SiteVerdict::Undecided);
}

#[test]
fn silence_alone_is_undecided_on_a_path_that_has_just_reopened() {
    // Two voters said Silent after 15 s of nothing; one second later the WAN is back, and cameras answer first.
    let alone = ObservedSilence { evidence: SilenceEvidence::SilenceOnly, ..quiet() };
    let votes = [(NodeId(1), quiet()), (NodeId(2), alone)].into();
    let facts = VerdictInputs { votes, path_settled: false, ..lost() };
    assert_eq!(site_verdict(&facts), SiteVerdict::Undecided);
    assert_eq!(site_verdict(&VerdictInputs { path_settled: true, ..facts }), SiteVerdict::RecorderLost);
}

#[test]
fn a_camera_that_stalls_is_recorded_by_the_standby_and_authority_stays() {
    let mut world = World::new(1, 1);
    world.places.get_mut(&1).unwrap().stuck = [2].into();
    let assisted = |world: &World| world.log.state.site(&site(1)).unwrap().assisted.clone();
    let took = world.until(secs(30), |world| !assisted(world).is_empty());
    assert!(took <= secs(7), "{took:?}");
    assert_eq!(world.last_verdicts[&1], SiteVerdict::SomeCamerasStalled);
    world.advance(secs(600));
    assert_eq!((world.stage(1), world.authority_changes(1).len()), (AuthorityStage::Home, 0));
    world.places.get_mut(&1).unwrap().stuck.clear();
    let took = world.until(secs(60), |world| assisted(world).is_empty());
    assert!(took >= secs(9), "it must have been well for a while: {took:?}");
}

#[test]
fn a_verdict_report_can_be_serialized() {
    let facts = lost();
    let telling = crate::quorum::VerdictReport { site: site(1), verdict: site_verdict(&facts), facts };
    let text = serde_json::to_string(&telling).unwrap();
    assert_eq!(serde_json::from_str::<crate::quorum::VerdictReport>(&text).unwrap(), telling);
}
