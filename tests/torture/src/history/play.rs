//! Carries out a history step by step, and asks the nodes in between.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use rand::rngs::Xoshiro256PlusPlus;
use testbed::rig::{Cables, Switches};

use super::levels::Levels;
use super::model::{Case, DAY, Rule, SiteModel, Time, Violation};
use super::past::Past;
use super::people::People;
use super::plan::{Fault, History, Machine, Operation, SITES, Step, What};
use super::stage::{LONG_DAYS, Lines, Stage};
use super::vendor::Vendor;

/// Between two rounds of questions.
const PAUSE: Duration = Duration::from_millis(700);
/// Further violations of a rule say nothing new.
const VIOLATIONS_OF_A_RULE_MAX: usize = 3;

pub(super) struct Played {
    pub(super) violations: Vec<Violation>,
    /// Of what was done and checked, so that a history which has tried nothing shows.
    pub(super) counts: BTreeMap<&'static str, usize>,
}

pub(super) struct Player<N: Lines> {
    pub(super) stage: Stage<N>,
    pub(super) sites: [SiteModel; SITES],
    pub(super) levels: Levels,
    /// Whether the history sets retention by levels alone. Otherwise `levels` doesn't know what applies.
    pub(super) has_levels: bool,
    pub(super) cases: Vec<Case>,
    pub(super) people: People,
    pub(super) vendor: Vendor,
    pub(super) past: Past,
    pub(super) chance: Xoshiro256PlusPlus,
    /// From then on all cameras were recorded.
    pub(super) began: Time,
    /// When a node last lost its disk.
    pub(super) disk_lost: Option<Time>,
    /// When all clocks were last wrong.
    pub(super) clocks_jumped: Option<Time>,
    /// Of [`super::plan::Plant::HiddenFault`].
    pub(super) hidden_since: Option<Instant>,
    /// The history's own clock stands still while an operator works, so that its steps stay apart.
    at: Duration,
    played: Played,
}

pub(super) fn now() -> Time {
    wire::clock::wall().0
}

pub(super) fn play(history: &History, seed: u64, release: Option<&Path>) -> anyhow::Result<Played> {
    match history.layout.pair_and_gateway {
        true => play_on(
            Stage::new(Cables::new(history.layout.nodes.try_into()?)?, history, release)?,
            history,
            seed,
        ),
        false => play_on(Stage::new(Switches::new(false)?, history, release)?, history, seed),
    }
}

fn play_on<N: Lines>(stage: Stage<N>, history: &History, seed: u64) -> anyhow::Result<Played> {
    let mut player = Player {
        vendor: Vendor::new(&stage)?,
        stage,
        sites: Default::default(),
        levels: Levels::new(Time::from(LONG_DAYS) * DAY),
        has_levels: history.operations().any(|operation| matches!(operation, Operation::Set { .. })),
        cases: Vec::new(),
        people: People::default(),
        past: Past::default(),
        chance: crate::chance(seed),
        began: 0,
        disk_lost: None,
        clocks_jumped: None,
        hidden_since: None,
        at: Duration::ZERO,
        played: Played { violations: Vec::new(), counts: BTreeMap::new() },
    };
    let result = player.run(history);
    if result.is_err() || !player.played.violations.is_empty() {
        player.stage.keep_evidence();
    }
    result.map(|()| player.played)
}

impl<N: Lines> Player<N> {
    fn run(&mut self, history: &History) -> anyhow::Result<()> {
        for operation in history.operations() {
            if let Operation::Join { site } = operation {
                self.sites[site].is_to_come = true;
                self.sites[site].is_gone = true;
                self.stage.retired.push(Machine::Site(site));
            }
        }
        self.stage.start_all()?;
        self.began = now();
        let (mut steps, mut ends) = (history.steps.iter().peekable(), Vec::<(Duration, Fault)>::new());
        while steps.peek().is_some() || !ends.is_empty() {
            for (_, fault) in ends.extract_if(.., |(end, _)| *end <= self.at).collect::<Vec<_>>() {
                self.tell(format_args!("{fault:?} ends"));
                self.note_faults();
                if let Fault::BootWithWrongClock { site, hours } = fault {
                    self.note_misdated(site, hours);
                }
                self.stage.mend(fault)?;
            }
            while let Some(Step { what, .. }) =
                steps.next_if(|step| u64::from(step.at_s) <= self.at.as_secs())
            {
                match *what {
                    What::Break { fault, for_s } if self.stage.inflict(fault)? => {
                        self.tell(format_args!("{fault:?} begins"));
                        self.count("faults");
                        if let Fault::BootWithWrongClock { site, .. } = fault {
                            self.past.wrong_boots.insert(site, self.stage.last_boot(Machine::Site(site)));
                        }
                        ends.push((self.at + Duration::from_secs(for_s.into()), fault));
                    }
                    What::Break { .. } => {}
                    What::Do { operation, via } => self.operate(operation, via)?,
                    What::Plant(plant) => self.plant(plant)?,
                }
            }
            self.play_a_round()?;
        }
        if self.has_levels {
            self.end_settings()?;
        }
        self.end()
    }

    /// Looks after the machines, and asks one node.
    pub(super) fn play_a_round(&mut self) -> anyhow::Result<()> {
        let round = wire::clock::now();
        self.stage.restart_ended();
        self.stage.change_line()?;
        self.note_faults();
        self.install_packages();
        self.ask_a_node();
        std::thread::sleep(PAUSE.saturating_sub(round.elapsed()));
        self.at += round.elapsed();
        Ok(())
    }

    /// Tells the model what the faults that last allow. A full site makes room, and so does a full vault without a store.
    pub(super) fn note_faults(&mut self) {
        for (fault, _) in &self.stage.faults {
            match *fault {
                Fault::FullDisk(Machine::Node(_)) if !self.stage.layout.store => {
                    self.sites.iter_mut().for_each(|site| site.at_hub.allow_deletion(now()));
                }
                Fault::FullDisk(Machine::Site(site)) => self.sites[site].at_site.allow_deletion(now()),
                Fault::ClocksJump { .. } => self.clocks_jumped = Some(now()),
                Fault::OneWayCut(_, unheard) => self.past.note_trouble(unheard),
                _ => {}
            }
            fault.subject().into_iter().for_each(|machine| self.past.note_trouble(machine));
        }
        self.note_settings_delivered();
    }

    pub(super) fn tell(&self, what: std::fmt::Arguments<'_>) {
        eprintln!("{} {:3} s: {what}", wire::time::rfc3339(wire::clock::wall()), self.at.as_secs());
    }

    pub(super) fn count(&mut self, what: &'static str) {
        *self.played.counts.entry(what).or_default() += 1;
    }

    pub(super) fn has_broken(&self, rule: Rule) -> bool {
        self.played.violations.iter().any(|one| one.rule == rule)
    }

    pub(super) fn violate(&mut self, rule: Rule, what: String) {
        if self.played.violations.iter().filter(|one| one.rule == rule).count() < VIOLATIONS_OF_A_RULE_MAX {
            self.tell(format_args!("VIOLATION of {rule:?}: {what}"));
            self.played.violations.push(Violation { rule, at_s: self.at.as_secs() as u32, what });
        }
    }
}
