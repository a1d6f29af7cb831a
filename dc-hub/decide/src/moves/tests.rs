use super::*;
use crate::fixtures::{Log, site};

const SECOND: Duration = Duration::from_secs(1);
const FIT: Option<NodeFitness> = with_index(IndexState::UpToDate);
const STALE: Option<NodeFitness> = with_index(IndexState::Stale);
const STARTING: Option<NodeFitness> = with_index(IndexState::NotLoaded);
const BROKEN: Option<NodeFitness> = Some(NodeFitness { disks_work: false, index: IndexState::UpToDate });
const SILENT: Option<NodeFitness> = None;

const fn with_index(index: IndexState) -> Option<NodeFitness> {
    Some(NodeFitness { disks_work: true, index })
}

/// Three nodes with two sites each, as their leader sees them.
struct Hub {
    log: Log,
    watch: KeeperWatch,
    now: BootInstant,
}

impl Hub {
    fn new() -> Self {
        let mut log = Log::fleet(6);
        for n in 1..=6u64 {
            log.must(ControlCommand::SetVault { site: site(n), node: NodeId(n.div_ceil(2)) });
        }
        let mut hub = Self { log, watch: KeeperWatch::new(BootInstant(0)), now: BootInstant(0) };
        assert_eq!(hub.run(1, [FIT; 3]), []);
        hub
    }

    /// Returns the reasons of the moves.
    fn run(&mut self, seconds: u32, answers: [Option<NodeFitness>; 3]) -> Vec<MoveReason> {
        let (end, mut reasons) = (self.now + seconds * SECOND, Vec::new());
        while self.now < end {
            self.now = self.now + ASK_INTERVAL;
            self.watch.handle_tick(self.now, &self.log.state);
            for (node, answer) in (1..).map(NodeId).zip(answers) {
                answer.into_iter().for_each(|fitness| self.watch.handle_answer(node, fitness));
            }
            if let Some(command) = self.watch.poll_move(&self.log.state, |_, _| UnixMicros(1)) {
                let ControlCommand::MoveVaults { reason, .. } = &command else { panic!("{command:?}") };
                reasons.push(*reason);
                self.log.must(command);
            }
        }
        reasons
    }

    fn has_read(&mut self, node: u64, sites: &[u64]) {
        let read = sites.iter().map(|n| (site(*n), IndexState::UpToDate)).collect();
        self.watch.handle_read_sites(NodeId(node), Some(read));
    }

    fn sites_kept(&self) -> [usize; 3] {
        let sites = self.log.state.sites();
        [1, 2, 3].map(|node| sites.values().filter(|site| site.vault == Some(NodeId(node))).count())
    }
}

#[test]
fn one_command_spreads_the_sites_of_a_failed_keeper_after_five_seconds() {
    for (fault, reason) in [(SILENT, MoveReason::Silent), (BROKEN, MoveReason::DiskFailed)] {
        let mut hub = Hub::new();
        assert_eq!(hub.run(4, [FIT, fault, FIT]), []);
        assert_eq!(hub.run(1, [FIT, fault, FIT]), [reason]);
        assert_eq!(hub.run(3600, [FIT, fault, FIT]), []);
        assert_eq!(hub.sites_kept(), [3, 0, 3]);
    }
}

#[test]
fn a_quick_restart_moves_nothing_unless_the_index_is_never_loaded() {
    let mut hub = Hub::new();
    assert_eq!(hub.run(4, [FIT, SILENT, FIT]), []);
    assert_eq!(hub.run(50, [FIT, STARTING, FIT]), []);
    assert_eq!(hub.run(10, [FIT, STARTING, FIT]), [MoveReason::NoIndex]);
}

#[test]
fn sites_go_to_the_nodes_that_know_the_store_best() {
    for (others, kept) in [
        ([FIT, STALE], [0, 4, 2]),
        ([STALE, STALE], [0, 3, 3]),
        ([STARTING, STALE], [0, 2, 4]),
        ([STARTING, STARTING], [2, 2, 2]),
    ] {
        let mut hub = Hub::new();
        hub.run(10, [SILENT, others[0], others[1]]);
        assert_eq!(hub.sites_kept(), kept, "{others:?}");
    }
}

#[test]
fn a_loading_node_takes_each_site_of_a_dead_keeper_once_it_has_read_that_one() {
    let mut hub = Hub::new();
    let answers = [SILENT, STARTING, STARTING];
    assert_eq!(hub.run(10, answers), []);
    for (read, kept) in [(&[5][..], [2, 2, 2]), (&[5, 2], [1, 3, 2]), (&[5, 2, 1], [0, 4, 2])] {
        hub.has_read(2, read);
        hub.run(1, answers);
        assert_eq!(hub.sites_kept(), kept, "{read:?}");
    }
}

#[test]
fn a_loading_node_keeps_the_sites_that_it_has_read_unless_it_fails() {
    let mut hub = Hub::new();
    hub.run(1, [FIT, STARTING, FIT]);
    hub.has_read(2, &[3]);
    assert_eq!(hub.run(300, [FIT, STARTING, FIT]), [MoveReason::NoIndex]);
    assert_eq!(hub.log.state.site(&site(3)).unwrap().vault, Some(NodeId(2)));
    assert_eq!(hub.sites_kept(), [3, 1, 2]);
    assert_eq!(hub.run(6, [FIT, SILENT, FIT]), [MoveReason::Silent]);
    assert_eq!(hub.watch.index_of_site(NodeId(2), &site(3)), None);
}

#[test]
fn a_loading_node_gets_back_only_sites_that_it_has_read() {
    let mut hub = Hub::new();
    hub.run(6, [FIT, SILENT, FIT]);
    hub.run(1, [FIT, STARTING, FIT]);
    hub.has_read(2, &[]);
    assert_eq!(hub.run(700, [FIT, STARTING, FIT]), []);
    hub.has_read(2, &[3]);
    assert_eq!(hub.run(700, [FIT, STARTING, FIT]), [MoveReason::Balance]);
    assert_eq!(hub.log.state.site(&site(3)).unwrap().vault, Some(NodeId(2)));
    assert_eq!(hub.run(11, [FIT; 3]), [MoveReason::Balance], "it doesn't wait again once it has read all");
}

#[test]
fn a_leader_does_not_count_its_own_pause_or_isolation() {
    let mut hub = Hub::new();
    hub.now = hub.now + 60 * SECOND;
    assert_eq!(hub.run(3, [FIT, FIT, SILENT]), [], "after a pause");
    assert_eq!(hub.run(1, [FIT; 3]), []);
    assert_eq!(hub.run(60, [FIT, SILENT, SILENT]), [], "alone");
    assert_eq!(hub.run(3, [FIT, FIT, SILENT]), [], "the third connection is slower to come back");
    assert_eq!(hub.run(3, [FIT, FIT, SILENT]), [MoveReason::Silent]);
}

#[test]
fn a_node_gets_sites_back_once_it_has_worked_for_ten_minutes() {
    let mut hub = Hub::new();
    assert_eq!(hub.run(6, [FIT, SILENT, FIT]), [MoveReason::Silent]);
    for _ in 0..3 {
        assert_eq!(hub.run(590, [FIT; 3]), []);
        assert_eq!(hub.run(6, [FIT, SILENT, FIT]), []);
    }
    assert_eq!(hub.run(3600, [FIT; 3]), [MoveReason::Balance; 2]);
    assert_eq!(hub.sites_kept(), [2, 2, 2]);
}

#[test]
fn what_an_operator_has_moved_stays() {
    let mut hub = Hub::new();
    for n in [3, 4] {
        hub.log.must(ControlCommand::MoveVault { site: site(n), from: NodeId(2), to: NodeId(1) });
    }
    assert_eq!(hub.run(3600, [FIT; 3]), []);
}
