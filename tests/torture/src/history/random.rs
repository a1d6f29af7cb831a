//! How a seed chooses a history. Pure.

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};

use super::plan::{Copies, Fault, History, Layout, Machine, Operation, SITES, Step, What};

const FAULTS_AT_ONCE_MAX: usize = 2;
/// So that there is footage before anything happens.
const FIRST_STEP_S: u32 = 8;
/// An hour behind, further behind or ahead than footage is kept, and back in the 1970s.
const BOOT_ERRORS_H: [i32; 4] = [-1, -960, 960, -480_000];
/// Each carries the heartbeats, but not the camera.
const THIN_LINES_KBIT: [u32; 3] = [150, 220, 300];

impl Machine {
    fn random(layout: Layout, chance: &mut impl RngExt) -> Self {
        match chance.random_bool(0.6) {
            true => Self::Node(chance.random_range(0..layout.nodes)),
            false => Self::Site(chance.random_range(0..SITES)),
        }
    }
}

impl Fault {
    fn random(layout: Layout, chance: &mut impl RngExt) -> Option<Self> {
        let (site, node) = (chance.random_range(0..SITES), chance.random_range(0..layout.nodes));
        let (one, other) = (Machine::random(layout, chance), Machine::random(layout, chance));
        let can_cut = !layout.pair_and_gateway || matches!(one, Machine::Site(_));
        match chance.random_range(0..60) {
            0..8 => Some(Self::Kill(one)),
            8..12 => Some(Self::Pause(one)),
            12..16 => Some(Self::FullDisk(one)),
            16..24 => can_cut.then_some(Self::CutOff(one)),
            24..28 => (!layout.pair_and_gateway && one != other).then_some(Self::OneWayCut(one, other)),
            28..32 => Some(Self::WrongClock { node, days: *[-40, 40, 365].choose(chance)? }),
            // A longer jump would end the gateway's certificate, and one back would come before every certificate.
            32..34 | 52..54 => Some(Self::ClocksJump { days: 40 }),
            34..37 => Some(Self::HungDisk { site }),
            37..40 => Some(Self::ReadOnlyDisk { site }),
            40..44 => Some(Self::BootWithWrongClock { site, hours: *BOOT_ERRORS_H.choose(chance)? }),
            44..48 => Some(Self::ThinLine { site, kbit: *THIN_LINES_KBIT.choose(chance)? }),
            48..52 => Some(Self::ChangingLine { site, kbit: *THIN_LINES_KBIT.choose(chance)? }),
            _ => layout.store.then_some(Self::StoreAway),
        }
    }
}

impl Operation {
    fn random(layout: Layout, chance: &mut impl RngExt) -> Option<Self> {
        let (site, node) = (chance.random_range(0..SITES), chance.random_range(0..layout.nodes));
        let of_several = |operation| (layout.nodes > 1).then_some(operation);
        let copies = *[Copies::Hub, Copies::Site, Copies::Both].choose(chance)?;
        match chance.random_range(0..81) {
            0..6 => Some(Self::Hold { site }),
            6..9 => Some(Self::Dismiss),
            9..12 => Some(Self::Release { site }),
            12..18 => Some(Self::Case { site }),
            18..21 => Some(Self::Fetch { site }),
            21..25 => Some(Self::Event { site }),
            25..27 => Some(Self::Alarm { site }),
            27 => Some(Self::Restart { site }),
            28 => Some(Self::AcceptLine { site }),
            29..31 => Some(Self::Drill { site }),
            31..34 => Some(Self::Shorten { site }),
            34..38 => Some(Self::Apply { site, short: true, copies }),
            38..43 => Some(Self::Lengthen { site }),
            43..46 => Some(Self::Apply { site, short: false, copies }),
            46..52 => of_several(Self::Move { site, to: node }),
            52..54 => of_several(Self::Drain { node }),
            54..57 => of_several(Self::EndDrain { node }),
            57..60 => Some(Self::NewDisk { node }),
            60..62 => of_several(Self::Replace { node }),
            62 => layout.store.then_some(Self::Rebuild),
            63 => Some(Self::Steal { site }),
            64 => Some(Self::Remove { site }),
            65..67 => Some(Self::Enrol),
            67..69 => Some(Self::RollOut { site }),
            69..71 => layout.waits.then_some(Self::Cancel),
            71..75 => Some(Self::Snapshot(Machine::random(layout, chance))),
            75..77 => Some(Self::Backup),
            _ => Some(Self::Approve),
        }
    }
}

impl What {
    /// Whether it leads to a rebuild or a restore. The `dc-hub` of this build does those, so only updated nodes may follow it.
    fn needs_updated_nodes(self) -> bool {
        matches!(self, Self::Do { operation: Operation::Rebuild | Operation::Backup, .. })
    }
}

/// A history while it is chosen.
struct Draft {
    layout: Layout,
    seconds: u32,
    steps: Vec<Step>,
    /// With their ends.
    lasting: Vec<(Fault, u32)>,
    /// No fault begins before then, since a restore needs all machines.
    calm_until_s: u32,
}

impl Draft {
    fn add(&mut self, at_s: u32, operation: Operation, chance: &mut impl RngExt) {
        let via = chance.random_range(0..self.layout.nodes);
        self.steps.push(Step { at_s: at_s.min(self.seconds), what: What::Do { operation, via } });
    }

    /// Often with a reboot in its course, or on a slow line with a takeover.
    fn add_fault(&mut self, at_s: u32, chance: &mut impl RngExt) {
        self.lasting.retain(|(_, until_s)| *until_s > at_s);
        let has_room = |fault: &Fault| {
            at_s > self.calm_until_s
                && self.lasting.len() < FAULTS_AT_ONCE_MAX
                && self.lasting.iter().all(|(other, _)| !other.collides_with(*fault))
        };
        let Some(fault) = Fault::random(self.layout, chance).filter(has_room) else { return };
        let lengths_s = if fault.slowed_site().is_some() { 20..70 } else { 3..45 };
        let for_s = chance.random_range(lengths_s).min(self.seconds - at_s);
        self.lasting.push((fault, at_s + for_s));
        self.steps.push(Step { at_s, what: What::Break { fault, for_s } });
        if let Fault::ThinLine { site, .. } = fault
            && chance.random_bool(0.3)
        {
            self.add(at_s + for_s / 2, Operation::AcceptLine { site }, chance);
        }
        if let Some(site) = fault.slowed_site()
            && self.lasting.len() < FAULTS_AT_ONCE_MAX
            && chance.random_bool(0.7)
        {
            let fault = Fault::Kill(Machine::Site(site));
            let after_s = chance.random_range(0..=for_s / 2);
            self.lasting.push((fault, at_s + for_s));
            self.steps
                .push(Step { at_s: at_s + after_s, what: What::Break { fault, for_s: for_s - after_s } });
        } else if chance.random_bool(if matches!(fault, Fault::ClocksJump { .. }) { 0.8 } else { 0.25 }) {
            let subject = fault.subject().filter(|_| chance.random_bool(0.6));
            let machine = subject.unwrap_or_else(|| Machine::random(self.layout, chance));
            self.add(at_s + chance.random_range(0..for_s), Operation::Reboot(machine), chance);
        }
    }

    /// With the steps that give it its meaning, such as going back to a snapshot.
    fn add_operation(&mut self, at_s: u32, chance: &mut impl RngExt) {
        let Some(operation) = Operation::random(self.layout, chance) else { return };
        let (soon_s, later_s) = (at_s + chance.random_range(1..8), at_s + chance.random_range(8..40));
        // Between a copy and its return, somebody loses access and some footage is held.
        let is_copy = matches!(operation, Operation::Snapshot(Machine::Node(_)) | Operation::Backup);
        if is_copy {
            self.add(at_s, Operation::Admit, chance);
        }
        self.add(at_s, operation, chance);
        if is_copy {
            self.add(soon_s, Operation::Hold { site: chance.random_range(0..SITES) }, chance);
            self.add(
                soon_s,
                [Operation::Dismiss, Operation::Dismiss, Operation::Enrol, Operation::Approve]
                    [chance.random_range(0..4)],
                chance,
            );
        }
        match operation {
            Operation::Snapshot(machine) => self.add(later_s, Operation::GoBack(machine), chance),
            Operation::Backup => {
                let calm_s = self.lasting.iter().map(|(_, until_s)| until_s + 2).fold(soon_s + 6, u32::max);
                self.calm_until_s = self.calm_until_s.max(calm_s);
                let node = chance.random_range(0..self.layout.nodes);
                self.add(calm_s, Operation::Restore { node }, chance);
            }
            Operation::Apply { site, short: true, .. } if self.layout.waits => {
                match chance.random_range(0..5) {
                    0..3 => self.add(soon_s, Operation::Cancel, chance),
                    3 => self.add(soon_s, Operation::Remove { site }, chance),
                    _ => {}
                }
            }
            _ => {}
        }
    }
}

impl History {
    pub(super) fn random(seed: u64, seconds: u32) -> Self {
        let chance = &mut crate::chance(seed);
        let layout = Layout {
            nodes: if chance.random_bool(0.75) { 3 } else { 1 },
            store: chance.random_bool(0.6),
            locked: false,
            encrypt: false,
            pair_and_gateway: chance.random_bool(0.3),
            waits: chance.random_bool(0.35),
        };
        let mut draft = Draft { layout, seconds, steps: Vec::new(), lasting: Vec::new(), calm_until_s: 0 };
        let mut at_s = FIRST_STEP_S;
        while at_s < seconds {
            match chance.random_bool(0.35) {
                true => draft.add_fault(at_s, chance),
                false => draft.add_operation(at_s, chance),
            }
            at_s += chance.random_range(1..7);
        }
        draft.steps.sort_by_key(|step| step.at_s);
        Self { layout, steps: draft.steps }
    }

    /// All machines begin with the last release, and are updated one at a time, in any order, during the first two thirds.
    pub(super) fn with_updates(mut self, seed: u64, seconds: u32) -> Self {
        let mut machines: Vec<_> = self.layout.machines().collect();
        machines.shuffle(&mut crate::chance(seed));
        let updated_s = seconds * 2 / 3;
        self.steps.retain(|step| step.at_s > updated_s || !step.what.needs_updated_nodes());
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
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forty_seeds_break_the_disks_clocks_and_lines_of_sites() {
        let all: String = (1..=40).map(|seed| History::random(seed, 180).to_string()).collect();
        for fault in ["hung_disk", "read_only_disk", "boot_with_wrong_clock", "thin_line", "changing_line"] {
            assert!(all.matches(fault).count() >= 8, "{fault}: {}", all.matches(fault).count());
        }
    }

    #[test]
    fn forty_seeds_send_machines_back_in_time_in_every_way() {
        let all: String = (1..=40).map(|seed| History::random(seed, 180).to_string()).collect();
        for step in [r#"go_back":{"node"#, r#"go_back":{"site"#, "clocks_jump", "reboot", "restore", "cancel"]
        {
            assert!(all.matches(step).count() >= 8, "{step}: {}", all.matches(step).count());
        }
    }
}
