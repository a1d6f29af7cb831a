//! Seeded randomness. The generator is implemented here so that library updates can't change what a seed produces.

use crate::settings::{GilbertElliott, PathSettings};

/// SplitMix64 (Steele, Lea, Flood 2014).
#[derive(Clone, Debug)]
pub(crate) struct Chance(u64);

impl Chance {
    /// Creates an independent stream per `purpose`, so that one stage's draws don't affect another's.
    pub(crate) fn new(seed: u64, purpose: u64) -> Self {
        Self(mix(seed ^ mix(purpose)))
    }

    pub(crate) fn draw(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        mix(self.0)
    }

    /// Returns true with probability `share`. Always consumes one draw.
    pub(crate) fn happens(&mut self, share: f64) -> bool {
        unit(self.draw()) < share
    }

    /// The stream's `index`-th value, without advancing it.
    pub(crate) fn at(&self, index: u64) -> u64 {
        mix(self.0.wrapping_add(index.wrapping_mul(0x9E37_79B9_7F4A_7C15)))
    }
}

fn mix(mut bits: u64) -> u64 {
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    bits ^ (bits >> 31)
}

/// Maps random bits to `0.0..1.0`.
pub(crate) fn unit(bits: u64) -> f64 {
    // 53 bits are what an f64 holds exactly.
    (bits >> 11) as f64 / (1_u64 << 53) as f64
}

/// The loss sequence of one direction: the n-th call decides whether the n-th packet is lost.
///
/// Every packet consumes a draw, even during an outage, so the sequence is independent of timing.
#[derive(Clone, Debug)]
pub struct Losses {
    random: Chance,
    state: Chance,
    in_state: Chance,
    bad: bool,
}

/// The loss model that dropped a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Loss {
    Random,
    Burst,
}

impl Losses {
    /// Creates the sequence for one direction's seed ([`crate::Way::seed`]).
    pub fn new(seed: u64) -> Self {
        Self {
            random: Chance::new(seed, 1),
            state: Chance::new(seed, 2),
            in_state: Chance::new(seed, 3),
            bad: false,
        }
    }

    /// Whether the next packet is lost.
    pub fn next(&mut self, settings: &PathSettings) -> bool {
        self.draw(settings.loss, settings.burst).is_some()
    }

    pub(crate) fn draw(&mut self, share: f64, burst: Option<GilbertElliott>) -> Option<Loss> {
        let random = self.random.happens(share);
        let in_burst = burst.is_some_and(|burst| {
            self.bad = match self.bad {
                false => self.state.happens(burst.to_bad),
                true => !self.state.happens(burst.to_good),
            };
            self.in_state.happens(if self.bad { burst.loss_bad } else { burst.loss_good })
        });
        match (random, in_burst) {
            (true, _) => Some(Loss::Random),
            (false, true) => Some(Loss::Burst),
            (false, false) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sequence_for_a_seed_is_stable() {
        let mut chance = Chance::new(1, 1);
        let drawn = [chance.draw(), chance.draw(), chance.draw()];
        assert_eq!(drawn, EXPECTED, "drops of recorded runs can no longer be reproduced");
    }

    const EXPECTED: [u64; 3] =
        [2_837_033_464_341_919_905, 41_079_744_128_078_654, 17_174_375_652_205_655_575];

    #[test]
    fn loss_rate_and_burst_length_match_the_settings() {
        let burst = GilbertElliott::bursts(0.05, 8.0);
        let mut losses = Losses::new(7);
        let fates: Vec<bool> = (0..400_000).map(|_| losses.draw(0.0, Some(burst)).is_some()).collect();
        let lost = fates.iter().filter(|lost| **lost).count();
        let bursts = fates.windows(2).filter(|pair| !pair[0] && pair[1]).count();
        let share = lost as f64 / fates.len() as f64;
        let length = lost as f64 / bursts as f64;
        assert!((share - 0.05).abs() < 0.003, "share {share}");
        assert!((length - 8.0).abs() < 0.3, "mean length {length}");
    }
}
