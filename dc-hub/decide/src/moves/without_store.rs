//! When sites move in a hub without an object store. Each move divides a site's footage between two disks, so sites wait longer for
//! their keeper than with a store, and go back to it afterwards.

use std::time::Duration;

use super::{BALANCE_INTERVAL, KeeperWatch, STEADY_AFTER, Watched};
use crate::control::{ControlCommand, ControlState, MoveReason};
use crate::ids::NodeId;

/// Longer than a restart of the daemon takes.
const MOVE_AFTER: Duration = Duration::from_secs(20);

impl Watched {
    pub(super) fn works(&self) -> bool {
        self.fitness().is_some_and(|fitness| fitness.disks_work)
    }
}

impl KeeperWatch {
    /// Whether the node answers, and says that its disks work.
    pub fn works(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(Watched::works)
    }

    /// A keeper whose sites in service should send their new footage to other nodes.
    pub fn failed_keeper(&self, state: &ControlState) -> Option<(NodeId, MoveReason)> {
        state.full_voters().find_map(|node| {
            let watched = self.nodes.get(&node).filter(|watched| watched.missed_for >= MOVE_AFTER)?;
            let reason =
                if watched.fitness().is_some() { MoveReason::DiskFailed } else { MoveReason::Silent };
            (state.streams_kept_by(node) > 0).then_some((node, reason))
        })
    }

    /// Moves one displaced site back to the node with its oldest footage, once that has worked for a while. It then stays there.
    pub fn poll_return(&mut self, state: &ControlState) -> Option<ControlCommand> {
        if self.ticked.since(self.balanced) < BALANCE_INTERVAL {
            return None;
        }
        self.balanced = self.ticked;
        let is_steady = |node: &NodeId| {
            !state.is_draining(*node)
                && self.nodes.get(node).is_some_and(|watched| watched.working_for >= STEADY_AFTER)
        };
        state.sites().iter().filter(|(_, site)| site.displaced && !site.revoked).find_map(|(name, site)| {
            let (oldest, _) = site.elsewhere.iter().min_by_key(|(_, period)| (period.from, period.until))?;
            let (from, to) = (site.vault?, Some(*oldest).filter(is_steady)?);
            Some(ControlCommand::MoveVault { site: name.clone(), from, to })
        })
    }
}

#[cfg(test)]
mod tests {
    use wire::UnixMicros;

    use super::super::{ASK_INTERVAL, IndexState, NodeFitness};
    use super::*;
    use crate::control::VaultMove;
    use crate::fixtures::{Log, site};
    use crate::time::BootInstant;

    /// Three nodes, of which the first keeps the only site.
    fn hub() -> (Log, KeeperWatch) {
        let mut log = Log::fleet(1);
        log.must(ControlCommand::SetVault { site: site(1), node: NodeId(1) });
        (log, KeeperWatch::new(BootInstant(0)))
    }

    /// Each node says whether its disks work, or is silent.
    fn run(log: &mut Log, watch: &mut KeeperWatch, seconds: u32, answers: [Option<bool>; 3]) {
        for _ in 0..4 * seconds {
            watch.handle_tick(watch.ticked + ASK_INTERVAL, &log.state);
            for (node, disks_work) in (1..).zip(answers).filter_map(|(n, works)| Some((NodeId(n), works?))) {
                watch.handle_answer(node, NodeFitness { disks_work, index: IndexState::NotLoaded });
            }
            if let Some(command) = watch.poll_return(&log.state) {
                log.must(command);
            }
        }
    }

    #[test]
    fn a_keeper_has_failed_after_twenty_seconds_in_which_a_majority_was_heard() {
        for (fault, reason) in [(None, MoveReason::Silent), (Some(false), MoveReason::DiskFailed)] {
            let (mut log, mut watch) = hub();
            run(&mut log, &mut watch, 60, [None, None, Some(true)]);
            run(&mut log, &mut watch, 19, [fault, Some(true), Some(true)]);
            assert_eq!(watch.failed_keeper(&log.state), None);
            run(&mut log, &mut watch, 2, [fault, Some(true), Some(true)]);
            assert_eq!(watch.failed_keeper(&log.state), Some((NodeId(1), reason)));
        }
    }

    #[test]
    fn a_site_goes_back_once_its_keeper_has_worked_for_ten_minutes_and_stays() {
        let (mut log, mut watch) = hub();
        let sites = [(site(1), VaultMove { to: NodeId(2), unstored_since: UnixMicros(0) })].into();
        log.must(ControlCommand::MoveVaults { from: NodeId(1), sites, reason: MoveReason::Silent });
        let mut keeper_after = |seconds, first| {
            run(&mut log, &mut watch, seconds, [first, Some(true), Some(true)]);
            assert_eq!(watch.failed_keeper(&log.state), None);
            log.state.sites()[&site(1)].vault.unwrap().0
        };
        let well = Some(true);
        let course = [(700, None), (590, well), (3, None), (590, well), (21, well), (10, well), (3600, well)];
        assert_eq!(course.map(|(seconds, first)| keeper_after(seconds, first)), [2, 2, 2, 2, 1, 1, 1]);
    }
}
