//! One node has any clock, which is set anew now and then.

use std::time::Duration;

use crate::chance::Chance;
use crate::time::secs;

const YEAR: Duration = secs(365 * 24 * 3600);

pub(super) struct WrongClock {
    pub(super) chance: Chance,
    pub(super) node: usize,
    pub(super) ahead_us: i64,
}

impl WrongClock {
    pub(super) fn new(seed: u64, nodes: usize) -> Self {
        let mut chance = Chance::of(seed, "wrong clock");
        let mut clock = Self { node: chance.below(nodes), chance, ahead_us: 0 };
        clock.set();
        clock
    }

    /// Small errors pass the node's own guard unnoticed.
    pub(super) fn set(&mut self) {
        let most = *self.chance.pick(&[Duration::ZERO, secs(100), secs(3600), YEAR]);
        let off_us = self.chance.span(most / 10, most).as_micros() as i64;
        self.ahead_us = if self.chance.coin() { off_us } else { -off_us };
    }
}
