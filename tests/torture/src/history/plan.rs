//! What a history consists of, and how a seed chooses one. Pure.

use std::fmt;

use rand::Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use serde::{Deserialize, Serialize};

pub(super) const SITES: usize = 3;
const FAULTS_AT_ONCE_MAX: usize = 2;
/// So that there is footage before anything happens.
const FIRST_STEP_S: u32 = 8;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct History {
    pub(super) layout: Layout,
    /// In the order of their beginnings.
    pub(super) steps: Vec<Step>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Layout {
    pub(super) nodes: usize,
    pub(super) store: bool,
    /// The store is a locked bucket of MinIO instead of a folder, and a rebuild follows a theft there.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) locked: bool,
    /// The second site is the first one's partner, and the third is behind a gateway. Only the lines of sites can be cut then.
    pub(super) pair_and_gateway: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Step {
    pub(super) at_s: u32,
    #[serde(flatten)]
    pub(super) what: What,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum What {
    Break {
        fault: Fault,
        for_s: u32,
    },
    /// `via` is the node that is asked, if it answers.
    Do {
        operation: Operation,
        via: usize,
    },
    Plant(Plant),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Machine {
    Node(usize),
    Site(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Fault {
    Kill(Machine),
    Pause(Machine),
    FullDisk(Machine),
    /// From all other machines. A node's API can still be asked, and it reaches the store.
    CutOff(Machine),
    /// The first doesn't hear the second.
    OneWayCut(Machine, Machine),
    WrongClock {
        node: usize,
        days: i32,
    },
    StoreAway,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Operation {
    /// Of the latest acknowledged footage, like a case and a fetch.
    Hold {
        site: usize,
    },
    Release {
        site: usize,
    },
    /// With a link.
    Case {
        site: usize,
    },
    /// A new token makes a link to a case, and is removed at the next node with all that it has made.
    Dismiss,
    Fetch {
        site: usize,
    },
    Event {
        site: usize,
    },
    Drill {
        site: usize,
    },
    Shorten {
        site: usize,
    },
    Lengthen {
        site: usize,
    },
    /// A fleet file that shortens or lengthens the site's retention at the hub, and changes its priority.
    Apply {
        site: usize,
        short: bool,
    },
    Move {
        site: usize,
        to: usize,
    },
    Drain {
        node: usize,
    },
    EndDrain {
        node: usize,
    },
    /// It restarts with an empty vault, and keeps its control log.
    NewDisk {
        node: usize,
    },
    /// It is lost with all its disks, removed, and added under a new id.
    Replace {
        node: usize,
    },
    /// All nodes are lost, and one is made anew from the store.
    Rebuild,
    /// Its machine is gone for good, and is revoked.
    Steal {
        site: usize,
    },
    /// It runs the earlier release until then.
    Update(Machine),
}

/// Goes wrong without the model being told.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "snake_case")]
pub(super) enum Plant {
    /// Footage expires although nobody has asked for it
    EarlyExpiry,
    /// A hold doesn't protect
    WeakHold,
    /// The store loses its packs
    LostPacks,
    /// A case is deleted
    LostCase,
    /// A fault shows in no status
    HiddenFault,
}

impl What {
    fn needs_this_release(self) -> bool {
        use Operation::{Dismiss, NewDisk, Rebuild, Replace};
        matches!(
            self,
            Self::Break { fault: Fault::WrongClock { .. }, .. }
                | Self::Do { operation: Dismiss | NewDisk { .. } | Replace { .. } | Rebuild, .. }
        )
    }
}

impl Fault {
    /// Two faults of one thing can't be told apart, or undone separately.
    pub(super) fn subject(self) -> Option<Machine> {
        match self {
            Self::Kill(machine) | Self::Pause(machine) | Self::FullDisk(machine) => Some(machine),
            Self::CutOff(machine) | Self::OneWayCut(machine, _) => Some(machine),
            Self::WrongClock { node, .. } => Some(Machine::Node(node)),
            Self::StoreAway => None,
        }
    }

    fn random(layout: Layout, chance: &mut impl Rng) -> Option<Self> {
        let node = chance.random_range(0..layout.nodes);
        let mut machine = || match chance.random_bool(0.6) {
            true => Machine::Node(chance.random_range(0..layout.nodes)),
            false => Machine::Site(chance.random_range(0..SITES)),
        };
        let (one, other) = (machine(), machine());
        let can_cut = !layout.pair_and_gateway || matches!(one, Machine::Site(_));
        match chance.random_range(0..10) {
            0 | 1 => Some(Self::Kill(one)),
            2 => Some(Self::Pause(one)),
            3 => Some(Self::FullDisk(one)),
            4 | 5 => can_cut.then_some(Self::CutOff(one)),
            6 => (!layout.pair_and_gateway && one != other).then_some(Self::OneWayCut(one, other)),
            7 => Some(Self::WrongClock { node, days: *[-40, 40, 365].choose(chance)? }),
            _ => layout.store.then_some(Self::StoreAway),
        }
    }
}

impl Operation {
    fn random(layout: Layout, chance: &mut impl Rng) -> Option<Self> {
        let (site, node) = (chance.random_range(0..SITES), chance.random_range(0..layout.nodes));
        let of_several = |operation| (layout.nodes > 1).then_some(operation);
        match chance.random_range(0..60) {
            0..6 => Some(Self::Hold { site }),
            6..8 => Some(Self::Dismiss),
            8..11 => Some(Self::Release { site }),
            11..17 => Some(Self::Case { site }),
            17..20 => Some(Self::Fetch { site }),
            28..30 => Some(Self::Drill { site }),
            20..28 => Some(Self::Event { site }),
            30..33 => Some(Self::Shorten { site }),
            33 => Some(Self::Apply { site, short: true }),
            34..39 => Some(Self::Lengthen { site }),
            39..42 => Some(Self::Apply { site, short: false }),
            42..48 => of_several(Self::Move { site, to: node }),
            48..50 => of_several(Self::Drain { node }),
            50..53 => of_several(Self::EndDrain { node }),
            53..56 => Some(Self::NewDisk { node }),
            56..58 => of_several(Self::Replace { node }),
            58 => layout.store.then_some(Self::Rebuild),
            _ => Some(Self::Steal { site }),
        }
    }
}

impl History {
    pub(super) fn random(seed: u64, seconds: u32) -> Self {
        let chance = &mut crate::chance(seed);
        let nodes = if chance.random_bool(0.75) { 3 } else { 1 };
        let layout = Layout {
            nodes,
            store: chance.random_bool(0.6),
            locked: false,
            pair_and_gateway: chance.random_bool(0.3),
        };
        let (mut steps, mut lasting, mut at_s) = (Vec::new(), Vec::<(Fault, u32)>::new(), FIRST_STEP_S);
        while at_s < seconds {
            lasting.retain(|(_, until_s)| *until_s > at_s);
            let what = if chance.random_bool(0.35) {
                let for_s = chance.random_range(3..45).min(seconds - at_s);
                let has_room = |fault: &Fault| {
                    lasting.len() < FAULTS_AT_ONCE_MAX
                        && lasting.iter().all(|(other, _)| other.subject() != fault.subject())
                };
                let fault = Fault::random(layout, chance).filter(has_room);
                lasting.extend(fault.map(|fault| (fault, at_s + for_s)));
                fault.map(|fault| What::Break { fault, for_s })
            } else {
                let via = chance.random_range(0..nodes);
                Operation::random(layout, chance).map(|operation| What::Do { operation, via })
            };
            steps.extend(what.map(|what| Step { at_s, what }));
            at_s += chance.random_range(1..7);
        }
        Self { layout, steps }
    }

    /// All machines begin with an earlier release, and are updated one at a time, in any order, during the first two thirds.
    /// Clocks stay right, and nodes keep their disks, until then: 4acab18f is known to fail at both.
    pub(super) fn with_updates(mut self, seed: u64, seconds: u32) -> Self {
        let mut machines: Vec<_> =
            (0..self.layout.nodes).map(Machine::Node).chain((0..SITES).map(Machine::Site)).collect();
        machines.shuffle(&mut crate::chance(seed));
        let updated_s = seconds * 2 / 3;
        self.steps.retain(|step| step.at_s > updated_s || !step.what.needs_this_release());
        for (machine, turn) in machines.iter().zip(1..) {
            let at_s = updated_s * turn / machines.len() as u32;
            self.steps.retain(|step| match step.what {
                What::Break { fault, for_s } if fault.subject() == Some(*machine) => {
                    !(step.at_s..=step.at_s + for_s).contains(&at_s)
                }
                _ => true,
            });
            self.steps.push(Step { at_s, what: What::Do { operation: Operation::Update(*machine), via: 0 } });
        }
        self.steps.sort_by_key(|step| step.at_s);
        self
    }

    pub(super) fn planted(plant: Plant) -> Self {
        let operation = |at_s, operation| Step { at_s, what: What::Do { operation, via: 0 } };
        let steps = vec![
            operation(10, Operation::Hold { site: 0 }),
            operation(11, Operation::Case { site: 1 }),
            Step { at_s: 18, what: What::Plant(plant) },
            operation(19, Operation::Shorten { site: 0 }),
            operation(50, Operation::Lengthen { site: 0 }),
        ];
        Self { layout: Layout { nodes: 1, store: true, locked: false, pair_and_gateway: false }, steps }
    }

    /// Without the steps that begin later.
    pub(super) fn until(mut self, at_s: u32) -> Self {
        self.steps.retain(|step| step.at_s <= at_s);
        self
    }

    /// The reverse of printing it.
    pub(super) fn parse(text: &str) -> serde_json::Result<Self> {
        let mut lines = text.lines().filter(|line| !line.trim().is_empty());
        let layout = serde_json::from_str(lines.next().unwrap_or_default())?;
        Ok(Self { layout, steps: lines.map(serde_json::from_str).collect::<Result<_, _>>()? })
    }
}

/// A line of JSON for the layout, and one for each step.
impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", serde_json::json!(self.layout))?;
        self.steps.iter().try_for_each(|step| write!(f, "\n{}", serde_json::json!(step)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_printed_history_can_be_played_again() {
        for history in (0..50).map(|seed| History::random(seed, 180)) {
            assert_eq!(History::parse(&history.to_string()).unwrap(), history);
        }
    }
}
