//! The faults of a run, and when they happen. Pure.

use std::fmt;
use std::time::Duration;

use wire::TimeRange;

/// The lines have their faults again after this long.
const LINE_ROUND_MIN: u64 = 40;
/// The machines lose their power again after this long. In between, each runs for long enough to show whether it grows.
const POWER_ROUND_MIN: u64 = 120;
/// A recorder gets its cameras back ten minutes after its return.
const POWER_AFTERMATH_MIN: u64 = 12;
/// A shop needs about as long as its line was cut to send its sub streams again.
const LINE_AFTERMATH_MIN: u64 = 6;

/// Something that happens to the chain. Shops and nodes go by their index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// The lines are thinner than the cameras, and nobody has told the hub yet that they are meant to be.
    LinesNotAccepted,
    LineChanges {
        shop: usize,
        mbit: u32,
    },
    LineCut {
        shop: usize,
    },
    RecorderOff {
        shop: usize,
    },
    NodeOff {
        node: usize,
    },
}

/// A fault that has happened.
#[derive(Clone, Copy, Debug)]
pub(super) struct Trouble {
    pub(super) fault: Fault,
    pub(super) period: TimeRange,
}

/// A fault that will happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) after: Duration,
    pub(super) length: Duration,
    pub(super) fault: Fault,
}

impl Fault {
    /// Returns how long the chain may need to get over it.
    pub(super) fn aftermath(self) -> Duration {
        minutes(match self {
            Self::RecorderOff { .. } | Self::NodeOff { .. } => POWER_AFTERMATH_MIN,
            Self::LinesNotAccepted => 0,
            _ => LINE_AFTERMATH_MIN,
        })
    }

    /// Returns the shop that it strikes, unless it strikes the whole chain.
    pub(super) fn shop(self) -> Option<usize> {
        match self {
            Self::LineChanges { shop, .. } | Self::LineCut { shop } | Self::RecorderOff { shop } => {
                Some(shop)
            }
            Self::LinesNotAccepted | Self::NodeOff { .. } => None,
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LinesNotAccepted => formatter.write_str("the thin lines aren't accepted"),
            Self::LineChanges { shop, mbit } => write!(formatter, "shop-{} has {mbit} Mbit/s", shop + 1),
            Self::LineCut { shop } => write!(formatter, "the line of shop-{} is cut", shop + 1),
            Self::RecorderOff { shop } => write!(formatter, "the recorder of shop-{} has no power", shop + 1),
            Self::NodeOff { node } => write!(formatter, "hub-{} has no power", node + 1),
        }
    }
}

/// Returns the faults of a run, in order. It has only those that the chain can get over before its end.
pub(super) fn steps(length: Duration, shops: usize) -> Vec<Step> {
    // The node dies while standbys have the cameras of two shops.
    let mut first_steps = vec![(POWER_ROUND_MIN, 20, 5, Fault::NodeOff { node: 0 })];
    for shop in 0..shops {
        let [changes, cut, off] = [[4, 30, 10], [35, 4, 14], [25, 33, 5]][shop % 3];
        first_steps.extend([
            (LINE_ROUND_MIN, changes, 4, Fault::LineChanges { shop, mbit: [5, 6, 40][shop % 3] }),
            (LINE_ROUND_MIN, cut, 4, Fault::LineCut { shop }),
            (POWER_ROUND_MIN, off, 3, Fault::RecorderOff { shop }),
        ]);
    }
    let mut steps = Vec::new();
    for (round_min, first_min, length_min, fault) in first_steps {
        let step = |round| Step {
            after: minutes(first_min + round * round_min),
            length: minutes(length_min),
            fault,
        };
        steps.extend(
            (0..).map(step).take_while(|step| step.after + step.length + fault.aftermath() <= length),
        );
    }
    steps.sort_by_key(|step| step.after);
    steps
}

fn minutes(count: u64) -> Duration {
    Duration::from_secs(60 * count)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A cut line beside a dead recorder would leave a gap that nobody could fill.
    #[test]
    fn a_shop_has_one_fault_at_a_time_also_in_a_run_of_days() {
        let all = steps(minutes(3 * 24 * 60), 3);
        for shop in 0..3 {
            let own = Vec::from_iter(all.iter().filter(|step| step.fault.shop() == Some(shop)));
            assert!(own.len() > 200);
            assert!(own.windows(2).all(|pair| pair[0].after + pair[0].length < pair[1].after), "shop {shop}");
        }
    }

    #[test]
    fn every_fault_fits_into_45_minutes_and_none_into_two() {
        assert_eq!(steps(minutes(45), 3).len(), 10);
        assert_eq!(steps(minutes(2), 3), []);
    }
}
