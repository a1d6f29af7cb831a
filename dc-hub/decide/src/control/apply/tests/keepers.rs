use wire::UnixMicros;

use crate::control::losses::{DiskReport, ForgottenTime, LossCommand, NodeLoss};
use crate::control::{
    CommandRefusal, ControlCommand, ControlEvent, FootagePeriod, Membership, MoveReason, VaultMove,
};
use crate::fixtures::{Log, hub, site};
use crate::ids::NodeId;

fn kept_by_first() -> Log {
    let mut log = Log::fleet(1);
    log.must(ControlCommand::SetVault { site: site(1), node: NodeId(1) });
    log
}

fn moved(from: u64, to: u64) -> ControlCommand {
    ControlCommand::MoveVault { site: site(1), from: NodeId(from), to: NodeId(to) }
}

fn has_footage(node: u64) -> ControlCommand {
    let period = Some(FootagePeriod { from: UnixMicros(5), until: None });
    ControlCommand::SetElsewhere { site: site(1), node: NodeId(node), period }
}

fn elsewhere(log: &Log) -> Vec<u64> {
    log.state.site(&site(1)).unwrap().elsewhere.keys().map(|node| node.0).collect()
}

#[test]
fn former_keepers_are_noted_and_the_present_one_never_is() {
    let mut log = kept_by_first();
    log.must(moved(1, 2));
    assert_eq!(log.apply(moved(1, 2)), Err(CommandRefusal::NoChange));
    assert_eq!(log.apply(moved(1, 3)), Err(CommandRefusal::KeeperChanged(site(1))));
    assert_eq!(log.apply(has_footage(2)), Err(CommandRefusal::KeeperChanged(site(1))));
    log.must(moved(2, 3));
    assert_eq!(elsewhere(&log), [1, 2]);
    log.must(moved(3, 1));
    assert_eq!(elsewhere(&log), [2, 3]);
}

#[test]
fn the_footage_of_a_removed_site_can_move() {
    let mut log = kept_by_first();
    let (until, by, reason) = (UnixMicros(1), "ada".to_owned(), "closed".to_owned());
    log.must(ControlCommand::RemoveSite { site: site(1), until, by, reason });
    log.must(moved(1, 2));
    assert_eq!(elsewhere(&log), [1]);
}

#[test]
fn a_removed_or_revoked_node_has_no_footage() {
    let remove = ControlCommand::Membership(Membership::of([NodeId(1), NodeId(2)]));
    for loss in [remove, ControlCommand::RevokeHost { host: hub(3) }] {
        let mut log = kept_by_first();
        log.must(has_footage(2));
        log.must(has_footage(3));
        log.must(loss);
        assert_eq!(elsewhere(&log), [2]);
        assert_eq!(log.apply(has_footage(3)), Err(CommandRefusal::NodeRemoved(NodeId(3))));
    }
}

#[test]
fn the_sites_of_a_lost_keeper_move_all_or_none_and_only_once() {
    let mut log = Log { time: UnixMicros(9), ..Log::fleet(2) };
    log.must(ControlCommand::SetVault { site: site(1), node: NodeId(1) });
    log.must(ControlCommand::SetVault { site: site(2), node: NodeId(2) });
    let (from, reason, unstored_since) = (NodeId(1), MoveReason::Silent, UnixMicros(1));
    let move_all = |sites: &[u64]| {
        let sites = sites.iter().map(|n| (site(*n), VaultMove { to: NodeId(3), unstored_since })).collect();
        ControlCommand::MoveVaults { from, sites, reason }
    };
    assert_eq!(log.apply(move_all(&[1, 2])), Err(CommandRefusal::KeeperChanged(site(2))));
    assert_eq!(log.apply(move_all(&[])), Err(CommandRefusal::NoChange));
    let event = ControlEvent::VaultMoved { site: site(1), from, to: NodeId(3), reason };
    assert_eq!(log.apply(move_all(&[1])), Ok(vec![event]));
    assert_eq!(log.apply(move_all(&[1])), Err(CommandRefusal::KeeperChanged(site(1))));

    let known = log.state.site(&site(1)).unwrap();
    assert_eq!((known.vault, known.elsewhere[&from].from), (Some(NodeId(3)), unstored_since));
    assert!(known.displaced);
    log.must(moved(3, 2));
    assert!(!log.state.site(&site(1)).unwrap().displaced, "an operator has chosen");
}

fn disk_report(keeper: u64, runs: &[u8], complete_since: i64, removed: &[u64]) -> ControlCommand {
    let report = DiskReport {
        lost_runs: runs.iter().map(|run| wire::OriginId([*run; 16])).collect(),
        cut_runs: Default::default(),
        complete_since: UnixMicros(complete_since),
        removed_nodes: removed.iter().copied().map(NodeId).collect(),
        forgotten: None,
    };
    ControlCommand::Losses(LossCommand::Disk { site: site(1), keeper: NodeId(keeper), report })
}

#[test]
fn the_keepers_last_report_says_which_runs_are_lost() {
    let mut log = kept_by_first();
    let runs =
        |log: &Log| Vec::from_iter(log.state.site(&site(1)).unwrap().losses.runs.iter().map(|run| run.0[0]));
    log.must(disk_report(1, &[7, 8], 0, &[]));
    assert_eq!(log.apply(disk_report(2, &[], 0, &[])), Err(CommandRefusal::KeeperChanged(site(1))));
    assert_eq!(runs(&log), [7, 8]);
    log.must(disk_report(1, &[9], 0, &[]));
    assert_eq!(runs(&log), [9], "the earlier disk is back");
}

#[test]
fn a_forgotten_time_stays_as_it_was_first_reported() {
    let mut log = kept_by_first();
    for (from, until) in [(10, 20), (10, 30), (40, 50)] {
        let mut command = disk_report(1, &[], until, &[]);
        let ControlCommand::Losses(LossCommand::Disk { report, .. }) = &mut command else { unreachable!() };
        report.forgotten = Some(ForgottenTime { from: UnixMicros(from), until: UnixMicros(until) });
        log.must(command);
    }
    log.must(disk_report(1, &[], 60, &[]));
    let noted = &log.state.site(&site(1)).unwrap().losses.forgotten;
    assert_eq!(Vec::from_iter(noted.iter().map(|time| (time.from.0, time.until.0))), [(10, 20), (40, 50)]);
}

#[test]
fn a_vault_that_is_lost_twice_is_noted_twice_and_leaves_the_lost_runs() {
    let mut log = kept_by_first();
    log.must(disk_report(1, &[7], 0, &[]));
    let losses = |log: &Log| log.state.site(&site(1)).unwrap().losses.clone();
    for until in [20, 50] {
        let time = ForgottenTime { from: UnixMicros(10), until: UnixMicros(until) };
        let report = losses(&log).report_forgotten(time).unwrap();
        log.must(ControlCommand::Losses(LossCommand::Disk { site: site(1), keeper: NodeId(1), report }));
        assert_eq!(losses(&log).report_forgotten(time), None);
    }
    let noted = Vec::from_iter(losses(&log).forgotten.iter().map(|time| (time.from.0, time.until.0)));
    assert_eq!((noted, losses(&log).runs.len()), (vec![(10, 20), (20, 50)], 1));
}

#[test]
fn the_loss_of_a_removed_node_shrinks_to_what_the_site_cannot_send_again() {
    let mut log = kept_by_first();
    let loss = NodeLoss { from: UnixMicros(10), until: UnixMicros(50), is_site_heard: false };
    let lost =
        || ControlCommand::Losses(LossCommand::Node { node: NodeId(3), sites: [(site(1), loss)].into() });
    let noted = |log: &Log| {
        let loss = log.state.site(&site(1)).unwrap().losses.nodes.get(&NodeId(3)).copied();
        loss.map(|loss| (loss.until.0, loss.is_site_heard))
    };
    assert_eq!(log.apply(lost()), Err(CommandRefusal::NoChange), "the node is still a member");
    log.must(ControlCommand::RevokeHost { host: hub(3) });
    log.must(lost());
    log.must(disk_report(1, &[], 0, &[]));
    assert_eq!(noted(&log), Some((50, false)), "that report is older than the loss");
    for (complete_since, expected) in [(30, Some((30, true))), (40, Some((30, true))), (10, None)] {
        log.must(disk_report(1, &[], complete_since, &[3]));
        assert_eq!(noted(&log), expected);
    }
}
