//! Looks at all clocks that this node has heard, and publishes what follows for the process.

use std::collections::BTreeMap;

use control_log::ControlLog;
use decide::NodeId;
use service::clock::{ClockWatch, Estimate};
use wire::UnixMicros;
use wire::clock::guard::{ClockReading, ClockTrust};
use wire::clock::witnesses::{ClockDoubt, Witnesses, is_near};
use wire::clock::{self, WallClockState};
use wire::time::ClockOffset;

use super::reference::{self, Ground};
use super::{FIRST_COMPARISON_US, HeardNode, NodeClock, Testimony};
use crate::relay::Relay;

const NODE_HEARD_FOR_US: u64 = 5_000_000;
const SITE_HEARD_FOR_US: u64 = 600_000_000;

pub(super) struct Judge {
    clock: NodeClock,
    log: ControlLog,
    relay: Relay,
    configured: usize,
    watch: ClockWatch,
    began_boot_us: Option<u64>,
}

/// The other machines' clocks at one moment.
struct Heard {
    voters: usize,
    is_voter: bool,
    nodes: BTreeMap<NodeId, HeardNode>,
    other_voters: Vec<HeardNode>,
    sites: Vec<Option<UnixMicros>>,
    store: Option<UnixMicros>,
}

impl Judge {
    pub(super) fn new(clock: &NodeClock, log: &ControlLog, relay: &Relay, configured: usize) -> Self {
        let last_known = log.state().at().map(|last| last.time);
        let watch = ClockWatch::open(&clock.0.dir, Some(log.dir()), last_known, &ClockReading::of_machine());
        Self {
            clock: clock.clone(),
            log: log.clone(),
            relay: relay.clone(),
            configured,
            watch,
            began_boot_us: None,
        }
    }

    fn heard(&self, boot_us: u64) -> Heard {
        let me = self.relay.me();
        let voters = self.log.state().membership().voters();
        let mut state = self.clock.0.state.lock();
        state.sites.retain(|_, (clock, _)| clock.age_us(boot_us) < SITE_HEARD_FOR_US);
        let mut nodes = state.nodes.clone();
        nodes.retain(|_, node| node.machine.age_us(boot_us) < NODE_HEARD_FOR_US);
        let is_founded = !voters.is_empty();
        Heard {
            voters: if is_founded { voters.len() } else { self.configured },
            is_voter: voters.contains(&me) || !is_founded,
            other_voters: voters.iter().filter_map(|node| nodes.get(node)).copied().collect(),
            nodes,
            sites: state
                .sites
                .values()
                .map(|(clock, is_lost)| (!is_lost).then(|| clock.reached(boot_us)))
                .collect(),
            store: state.store.map(|clock| clock.reached(boot_us)),
        }
    }

    pub(super) fn look(&mut self) {
        let now = ClockReading::of_machine();
        let is_first = self.began_boot_us.is_none();
        let has_waited = now.boot_us - *self.began_boot_us.get_or_insert(now.boot_us) >= FIRST_COMPARISON_US;
        let (heard, own) = (self.heard(now.boot_us), Estimate::exact(now.wall, now.boot_us));
        let is_alone = heard.voters == 1 && heard.is_voter;
        let sites: Vec<_> = heard.sites.iter().flatten().copied().collect();
        let others: Vec<_> = heard.other_voters.iter().map(|node| node.witness(now.boot_us)).collect();
        let witnesses = match is_alone {
            true => Witnesses::StoreAndSites { store: heard.store, sites: &sites },
            false => Witnesses::Nodes { voters: heard.voters, is_voter: heard.is_voter, others: &others },
        };
        let doubt = self.watch.look(&now, witnesses).err();

        let (trust, known) = (self.watch.guard().trust(), self.watch.guard().known());
        let is_seconded = reference::is_seconded_by_sites(now.wall, known.reading.wall, &heard.sites);
        let jumped_us = match trust {
            ClockTrust::Jumped(off) => Some(off),
            ClockTrust::Trusted | ClockTrust::Unconfirmed(_) => None,
        };
        let correction = &self.clock.0.correction;
        let (ground, is_vouched) = if is_alone {
            let is_vouched =
                doubt.is_none_or(|doubt| is_seconded && !matches!(doubt, ClockDoubt::DiffersFromSites(_)));
            // Its standbys go on by the time from before a jump.
            let before_jump = (!is_vouched && known.reading.boot_id == now.boot_id)
                .then(|| Estimate::exact(known.reading.wall, known.reading.boot_us));
            correction.follow(if is_vouched { Some(own) } else { before_jump });
            (if is_vouched { Ground::Compared } else { Ground::None }, is_vouched)
        } else {
            let has_past = self.watch.has_past() && trust == ClockTrust::Trusted;
            let ground = || match clock::wall_clock_state() {
                WallClockState::Unchecked if has_past => Ground::OwnPast,
                WallClockState::Unchecked => Ground::None,
                WallClockState::Correct | WallClockState::Wrong { .. } => Ground::Compared,
            };
            // Like a hub's only node, it ignores a jump that no site shares.
            let is_own_ignored = jumped_us.is_some() && !is_seconded;
            let counts = |node: &&HeardNode| {
                node.said.is_steady
                    || (node.said.is_unconfirmed && !is_own_ignored)
                    || (is_seconded && jumped_us.is_some())
            };
            let machines = heard.other_voters.iter().filter(counts).map(|node| node.machine);
            let machines = machines.chain((heard.is_voter && !is_own_ignored).then_some(own));
            let times = heard.other_voters.iter().map(|node| (node.said.ground, node.time));
            let confirmed = (is_first && known.is_confirmed && has_past).then_some(own);
            let agreed = reference::of_majority(heard.voters, machines.collect(), own);
            correction.follow(agreed.or_else(|| reference::of_surer_node(ground(), times)).or(confirmed));
            let has_ground = ground() == Ground::Compared || (has_waited && (has_past || is_seconded));
            // The time from before a jump may be the wrong one, as on a virtual machine that was paused.
            let goes_by_same = |node: &HeardNode| {
                node.said.is_steady && is_near(node.machine.reached(now.boot_us), clock::wall())
            };
            (ground(), has_ground && (!is_own_ignored || heard.other_voters.iter().any(goes_by_same)))
        };
        clock::set_vouched(is_vouched);
        self.clock.0.is_settled.send_replace(is_alone || is_vouched || has_waited);

        let is_steady = if is_alone { doubt.is_none() } else { trust == ClockTrust::Trusted };
        let (is_new, is_unconfirmed) = (known.is_new, matches!(trust, ClockTrust::Unconfirmed(_)));
        let wrong_clocks_s = self.wrong_clocks_s(&heard, own);
        let mut state = self.clock.0.state.lock();
        let (machine_us, time_us) = (now.wall, clock::wall());
        state.own = Testimony { machine_us, is_steady, is_new, is_unconfirmed, jumped_us, time_us, ground };
        state.looked_boot_us = now.boot_us;
        (state.is_alone, state.wrong_clocks_s) = (is_alone, wrong_clocks_s);
    }

    fn wrong_clocks_s(&self, heard: &Heard, own: Estimate) -> BTreeMap<String, f64> {
        let (wall, boot_us) = clock::wall_and_boot_time();
        let (time, before) = (Estimate::exact(wall, boot_us), self.clock.wrong_clocks_s());
        let clocks =
            heard.nodes.iter().map(|(node, heard)| (*node, heard.machine)).chain([(self.relay.me(), own)]);
        let wrong = |(node, clock): (NodeId, Estimate)| {
            let (name, off_us) = (self.relay.name_of(node)?, clock.middle_us() - time.middle_us());
            let certainly = ClockOffset((off_us.abs() - clock.error_us()).max(0));
            certainly
                .is_notable(before.contains_key(&name))
                .then_some((name, (off_us / 100_000) as f64 / 10.0))
        };
        clocks.filter_map(wrong).collect()
    }
}
