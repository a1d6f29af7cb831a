//! The evidence behind a site's state, in sentences with times. Pure.

use std::collections::BTreeMap;

use api::control::EvidenceStep;
use api::names::SiteNames;
use cluster::cameras::RecordingSnapshot;
use decide::authority::AuthorityStage;
use decide::control::{
    AuthorityDecision, AuthorityReason, ControlEvent, ControlState, GaveWay, PlannedOutage, SiteRecord,
    VoteRoundRecord,
};
use decide::recording::{CameraStatus, RecordedBy};
use decide::{CameraId, HostId, NodeId, SiteId};
use wire::UnixMicros;

use super::history::AppliedEvent;

/// The events that led to the site's present state, oldest first. `decided`: recent decisions about the site.
pub(super) fn evidence(
    state: &ControlState,
    name: &SiteId,
    site: &SiteRecord,
    decided: &[AppliedEvent],
    snapshot: &RecordingSnapshot,
    names: &SiteNames,
) -> Vec<EvidenceStep> {
    let mut steps = Vec::new();
    if let Some(decision) = &site.last_decision {
        steps.extend(of_decision(site, decision));
    }
    // The vote on a recorder that is still dead replaces that decision within seconds.
    let earlier =
        |gave_way: &&GaveWay| site.last_decision.as_ref().is_none_or(|last| last.decided_at != gave_way.at);
    steps.extend(
        site.gave_way.iter().filter(earlier).map(|gave_way| of_giving_way(gave_way.at, &gave_way.host)),
    );
    let cameras = snapshot.sites.get(name);
    let records = cameras.into_iter().flatten().any(|(_, camera)| camera.recorded_by == RecordedBy::Site);
    steps.extend(of_return(site, records, decided, snapshot.wall(snapshot.began)));
    steps.extend(last_move(state, site, decided));
    steps.extend(cameras.into_iter().flat_map(|cameras| of_cameras(cameras, snapshot, names)));
    steps.sort_by_key(|step| step.at_us);
    steps
}

/// A recorder's return changes the stage without a decision. A node that didn't see it gives the time of its own start.
fn of_return(
    site: &SiteRecord,
    records: bool,
    decided: &[AppliedEvent],
    started: UnixMicros,
) -> Option<EvidenceStep> {
    use AuthorityStage::{Failback, Healing, Home};
    let decision = site.last_decision.as_ref()?;
    let (stage, then) = match site.authority.stage() {
        Home if records && decision.epoch_before == decision.epoch_after => {
            (Home, "no standby had to record")
        }
        Healing if site.pinned => (Healing, "an operator has to hand the recording back to it"),
        Healing => (Healing, "it records again once it has been stable for a while"),
        Failback => (Healing, "the standby is handing the recording back to it"),
        _ => return None,
    };
    let is_back = |one: &&AppliedEvent| matches!(&one.event, ControlEvent::StageChanged { from, to, .. } if *to == stage && *from != AuthorityStage::Suspect);
    let at = decided.iter().rev().find(is_back).map_or(started, |back| back.at_us);
    Some(EvidenceStep::new(at.max(decision.decided_at), format!("The site's recorder is back; {then}")))
}

/// The move that gave the site its present keeper, if the hub made it by itself.
fn last_move(state: &ControlState, site: &SiteRecord, decided: &[AppliedEvent]) -> Option<EvidenceStep> {
    let name = |node: NodeId| state.host_of_node(node).map_or(node.to_string(), |(host, _)| host.to_string());
    decided.iter().rev().filter(|_| site.displaced).find_map(|one| {
        let ControlEvent::VaultMoved { from, to, reason, .. } = &one.event else { return None };
        let text = format!("{} {}: the site uploads to {}", name(*from), reason.description(), name(*to));
        Some(EvidenceStep::decision(one.at_us, text))
    })
}

fn of_decision(site: &SiteRecord, decision: &AuthorityDecision) -> Vec<EvidenceStep> {
    let at = decision.decided_at;
    let moved = decision.epoch_before != decision.epoch_after;
    let outcome = match site.authority.delegated_to() {
        Some(host) if moved => format!("{host} takes over"),
        _ if moved => "the site records again".to_owned(),
        _ => "a standby waits until a camera answers".to_owned(),
    };
    match &decision.reason {
        AuthorityReason::RecorderSilent(round) => {
            let recorder = match round.holder == site.spec.home {
                true => "the site's recorder".to_owned(),
                false => format!("the standby {}", round.holder),
            };
            of_silence(at, round, &recorder, &outcome)
        }
        AuthorityReason::PlannedOutage(PlannedOutage::Maintenance { by, .. }) => {
            vec![EvidenceStep::decision(at, format!("{by} has announced an outage: {outcome}"))]
        }
        AuthorityReason::PlannedOutage(plan) if plan.is_update() => {
            vec![EvidenceStep::decision(
                at,
                format!("The site's recorder was stopped for an update or a requested restart: {outcome}"),
            )]
        }
        AuthorityReason::PlannedOutage(PlannedOutage::Goodbye { .. }) => {
            vec![EvidenceStep::decision(at, format!("The site's recorder was shut down: {outcome}"))]
        }
        AuthorityReason::Person { by, reason } => {
            vec![EvidenceStep::decision(at, format!("{by} requested it ({reason}): {outcome}"))]
        }
        AuthorityReason::Failback { from, by } => {
            let text = match by {
                Some(by) => format!("{from} returned the recording to the site, as {by} requested"),
                None => format!("The site's recorder was stable again: {from} returned the recording to it"),
            };
            vec![EvidenceStep::decision(at, text)]
        }
        AuthorityReason::GaveWay { from } => vec![of_giving_way(at, from)],
    }
}

fn of_giving_way(at: UnixMicros, host: &HostId) -> EvidenceStep {
    EvidenceStep::decision(
        at,
        format!("{host} stopped recording, to make room for a site of higher priority"),
    )
}

fn of_silence(at: UnixMicros, round: &VoteRoundRecord, recorder: &str, outcome: &str) -> Vec<EvidenceStep> {
    let longest = round.votes.values().map(|silence| silence.silent_for).max().unwrap_or_default();
    let answering = round.answers.as_ref().map_or(0, |answers| answers.cameras.len());
    let cameras = match (&round.answers, answering) {
        (Some(answers), 1) => {
            format!("1 camera still answers {}, so the connection to the site works", answers.host)
        }
        (Some(answers), 2..) => {
            format!("{answering} cameras still answer {}, so the connection to the site works", answers.host)
        }
        _ => "No camera answers either".to_owned(),
    };
    let votes: Vec<_> =
        round.tallies.iter().map(|tally| format!("{} of {}", tally.said, tally.voters)).collect();
    let agreement = match &round.tallies[..] {
        [only] if only.voters == 1 => "The hub finds".to_owned(),
        _ => format!("{} hub nodes agree", votes.join(" and ")),
    };
    vec![
        EvidenceStep::new(at - longest, format!("The hub last heard from {recorder}")),
        EvidenceStep::new(at, cameras),
        EvidenceStep::decision(at, format!("{agreement} that {recorder} is silent: {outcome}")),
    ]
}

/// Cameras that the site doesn't record.
fn of_cameras(
    cameras: &BTreeMap<CameraId, CameraStatus>,
    snapshot: &RecordingSnapshot,
    names: &SiteNames,
) -> Vec<EvidenceStep> {
    let (mut steps, mut by_standby) = (Vec::new(), Vec::new());
    for (camera, status) in cameras {
        let (name, since) = (names.of_camera(camera.local()), snapshot.wall(status.since));
        match &status.recorded_by {
            RecordedBy::Site => {}
            RecordedBy::Standby(host) => by_standby.push((since, host)),
            RecordedBy::Nobody(why) => {
                let text = format!("Camera {name} stopped being recorded: {}", why.cause);
                steps.push(EvidenceStep::new(since, text));
            }
            RecordedBy::Unknown(why) => {
                let text = format!("Camera {name} may not be recorded since then: {}", why.cause);
                steps.push(EvidenceStep::new(since, text));
            }
        }
    }
    if let Some((last, host)) = by_standby.iter().max() {
        let text = match by_standby.len() {
            1 if cameras.len() == 1 => format!("{host} records the camera"),
            some if some == cameras.len() => format!("{host} records all {some} cameras"),
            some => format!("{host} records {some} of {} cameras", cameras.len()),
        };
        steps.push(EvidenceStep::new(*last, text));
    }
    steps
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use decide::control::VoteTally;
    use decide::detector::{ObservedSilence, SilenceEvidence};
    use decide::{BootInstant, HostId, NodeId, VoteRound};

    use super::*;

    const AT: UnixMicros = UnixMicros(1_700_000_000_000_000);

    #[test]
    fn takeover_evidence_spans_the_last_heartbeat_to_the_last_camera() {
        let silent_for = Duration::from_millis(1_800);
        let evidence = SilenceEvidence::PathUnbroken { gap_p999: Duration::from_millis(510) };
        let silence = ObservedSilence { silent_for, required: silent_for, evidence };
        let round = VoteRoundRecord {
            round: VoteRound(1),
            holder: HostId::new("shop-1").unwrap(),
            votes: BTreeMap::from([(NodeId(1), silence), (NodeId(2), silence)]),
            tallies: vec![VoteTally { said: 2, voters: 3 }],
            proposer: NodeId(1),
            answers: None,
        };
        let steps = of_silence(AT, &round, "the site's recorder", "hub-1 takes over");
        assert_eq!(
            steps[0],
            EvidenceStep::new(AT - silent_for, "The hub last heard from the site's recorder")
        );
        assert_eq!(steps[1].text, "No camera answers either");
        let agreed = "2 of 3 hub nodes agree that the site's recorder is silent: hub-1 takes over";
        assert_eq!(steps[2], EvidenceStep::decision(AT, agreed));

        let at = (BootInstant(10_000_000), AT);
        let snapshot = RecordingSnapshot::new(at, BootInstant(1), BTreeMap::new());
        let by_hub = |ago: u64| CameraStatus {
            recorded_by: RecordedBy::Standby(HostId::new("hub-1").unwrap()),
            since: at.0 - Duration::from_secs(ago),
            last_durable: None,
        };
        let camera = |name: &str| CameraId::new(format!("shop-1/{name}")).unwrap();
        let cameras = BTreeMap::from([(camera("a"), by_hub(3)), (camera("b"), by_hub(2))]);
        let all = EvidenceStep::new(AT - Duration::from_secs(2), "hub-1 records all 2 cameras");
        assert_eq!(of_cameras(&cameras, &snapshot, &SiteNames::default()), [all]);
    }
}
