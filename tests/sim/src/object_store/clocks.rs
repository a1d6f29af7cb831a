//! The nodes' clocks, and the time that each trusts.

use wire::UnixMicros;
use wire::clock::TrustedTime;
use wire::clock::guard::{ClockGuard, ClockReading};
use wire::clock::witnesses::Witnesses;

use super::world::{Health, NODES, StoreWorld};
use super::wrong_clock::WrongClock;
use crate::mutant::Mutant;
use crate::time::Time;

impl StoreWorld {
    pub(super) fn tick_clocks(&mut self) {
        if self.wrong_clock.chance.permille(5) {
            self.wrong_clock.set();
            let WrongClock { node, ahead_us, .. } = self.wrong_clock;
            self.log_line(|| format!("the clock of h{node} is {ahead_us} µs ahead"));
        }
    }

    /// Never corrected here, which is the worst case.
    pub(super) fn clock_of(&self, node: usize) -> UnixMicros {
        UnixMicros(self.wall().0 + if node == self.wrong_clock.node { self.wrong_clock.ahead_us } else { 0 })
    }

    pub(super) fn trusted_time(&mut self, me: usize) -> Option<TrustedTime> {
        let is_connected = |node: &usize| self.nodes[*node].health == Health::Well;
        let heard = (0..NODES).filter(|node| *node != me && is_connected(node) && is_connected(&me));
        let twice = self.leader().filter(|_| self.mutant == Some(Mutant::ClockCountsTwice));
        let others: Vec<_> = heard.chain(twice).map(|node| self.clock_of(node)).collect();
        let boot_us = self.now.since(Time::ZERO).as_micros() as u64;
        let now = ClockReading { wall: self.clock_of(me), boot_us, boot_id: String::new(), by_hub: false };
        let guard = self.nodes[me].disks.clock_guard.get_or_insert_with(|| ClockGuard::new(None, &now));
        guard.judge(&now, Witnesses::Nodes { voters: NODES, is_voter: true, others: &others }).ok()
    }
}
