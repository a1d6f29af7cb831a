//! Each guard, with the schedule that it stops; then random logs.

mod cases;
mod certificate;
mod drill;
mod failback;
mod holds;
mod join;
mod keepers;
mod members;
mod newer;
mod random;
mod request_holds;
mod restore;
mod rounds;
mod site_waits;
mod updates;
mod waits;

use crate::control::{ControlCommand, ControlEvent, RoundOutcome, RoundVerdict, TakeoverReason};
use crate::epoch::{Epoch, VoteRound};
use crate::fixtures::{Log, answers, home, hub, quiet, site};
use crate::ids::{HostId, NodeId};

/// Opens a round on the home of site `n`.
fn suspect(log: &mut Log, n: u64) -> VoteRound {
    log.must(ControlCommand::OpenRound { site: site(n), holder: home(n), answers: None });
    log.state.site(&site(n)).unwrap().round.as_ref().unwrap().round
}

fn silent(n: u64, round: VoteRound, voter: u64) -> ControlCommand {
    ControlCommand::VoteSilent { site: site(n), round, voter: NodeId(voter), quiet: quiet() }
}

fn heard(n: u64, round: VoteRound, voter: u64) -> ControlCommand {
    let path = crate::fixtures::wan();
    ControlCommand::VoteHeard { site: site(n), round, voter: NodeId(voter), path }
}

/// Verdict recorder-lost: hub-1 takes over.
fn lost(n: u64, round: VoteRound, expected: Epoch) -> ControlCommand {
    lost_to(n, round, expected, hub(1))
}

fn lost_to(n: u64, round: VoteRound, expected: Epoch, to: HostId) -> ControlCommand {
    let finding = RoundOutcome::RecorderLost { answers: answers(n, to) };
    ControlCommand::Verdict(RoundVerdict { site: site(n), round, expected, proposer: NodeId(1), finding })
}

fn dark(n: u64, round: VoteRound, expected: Epoch, to: Option<HostId>) -> ControlCommand {
    let finding = RoundOutcome::SiteDark { host: to };
    ControlCommand::Verdict(RoundVerdict { site: site(n), round, expected, proposer: NodeId(1), finding })
}

/// Site `n` loses its recorder; hub-1 takes over by a majority.
fn activate(log: &mut Log, n: u64) -> Epoch {
    let (round, epoch) = (suspect(log, n), log.epoch(n));
    log.must(silent(n, round, 1));
    log.must(silent(n, round, 3));
    log.must(lost(n, round, epoch));
    log.epoch(n)
}

fn person(n: u64, expected: Epoch, to: HostId) -> ControlCommand {
    let reason = TakeoverReason::Person { by: "ada".into(), reason: "a drill".into() };
    ControlCommand::TakeOver { site: site(n), expected, host: to, reason }
}

/// The hosts that were given authority, with their epochs.
fn authorities(events: &[ControlEvent]) -> Vec<(Epoch, HostId)> {
    let given = |event: &ControlEvent| match event {
        ControlEvent::AuthorityMoved { epoch, host, .. } => Some((*epoch, host.clone())),
        _ => None,
    };
    events.iter().filter_map(given).collect()
}
