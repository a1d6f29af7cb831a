//! The shop's uplink, which may alternate between two rates.

use std::ops::Range;
use std::time::Duration;

use testbed::rig::Modem;
use wire::UnixMicros;
use wire::clock::wall;

/// The line, with the rates that it has had.
pub(super) struct Line {
    pub(super) modem: Modem,
    /// The rates that take turns, in Mbit/s.
    rates: Vec<f64>,
    turn: Duration,
    /// When each turn began.
    turns: Vec<UnixMicros>,
}

impl Line {
    pub(super) fn install(router: &str, rates: Vec<f64>, turn: Duration) -> anyhow::Result<Self> {
        let modem = Modem::install(router, "wan", kbit(rates.iter().copied().fold(0.0, f64::max)))?;
        modem.set_rate(kbit(rates[0]))?;
        Ok(Self { modem, rates, turn, turns: vec![wall()] })
    }

    /// Changes the rate if its turn is over.
    pub(super) fn advance(&mut self) -> anyhow::Result<()> {
        if self.rates.len() > 1 && self.turns.last().is_some_and(|began| wall().since(*began) >= self.turn) {
            self.modem.set_rate(kbit(self.rates[self.turns.len() % self.rates.len()]))?;
            self.turns.push(wall());
        }
        Ok(())
    }

    pub(super) fn lowest_mbit(&self) -> f64 {
        self.rates.iter().copied().fold(f64::MAX, f64::min)
    }

    /// The megabits that a part of the line could carry in a period. `part` gives its rate from that of the whole line.
    pub(super) fn megabits(&self, period: &Range<UnixMicros>, part: impl Fn(f64) -> f64) -> f64 {
        let ends = self.turns.iter().skip(1).chain([&UnixMicros::MAX]);
        let lengths = self
            .turns
            .iter()
            .zip(ends)
            .map(|(start, end)| period.end.min(*end).since(period.start.max(*start)));
        lengths.zip(self.rates.iter().cycle()).map(|(length, rate)| length.as_secs_f64() * part(*rate)).sum()
    }
}

fn kbit(mbit: f64) -> u32 {
    (mbit * 1e3).round() as u32
}
