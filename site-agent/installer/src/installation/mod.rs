//! The steps of an installation. Each phase is on disk before its first step, so that a power cut at any moment leads back to the
//! earlier version, unless the new one had passed its trial.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use serde::{Deserialize, Serialize};
use update::{Attempt, InstallerStatus, Outcome, State, Statement, Version};

const INTERRUPTED: &str = "the installation was interrupted, for example by a power cut";

/// What the installer publishes and remembers. Other versions read it, so members are only ever added, with a default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Record {
    #[serde(flatten)]
    pub(crate) status: InstallerStatus,
    /// How often each version was rolled back.
    #[serde(default)]
    pub(crate) failures: BTreeMap<Version, u32>,
}

/// An installation that is under way. Only the program that wrote it reads it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Journal {
    pub(crate) request: u64,
    pub(crate) earlier: Statement,
    pub(crate) new: Statement,
    pub(crate) trial_max: Duration,
    /// Without this installation.
    pub(crate) failures: BTreeMap<Version, u32>,
    /// Known from [`Phase::Installing`] on.
    pub(crate) before: AgentBefore,
    pub(crate) phase: Phase,
}

/// The agent that ran when the installation began.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct AgentBefore {
    pub(crate) invocation: String,
    pub(crate) recording: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Phase {
    /// Nothing has been changed yet.
    Preparing,
    Installing,
    OnTrial,
    GoingBack {
        why: String,
    },
    Over(Outcome),
}

/// What an installation does to the machine. A power cut may interrupt each of these, and each may be repeated.
pub(crate) trait Machine {
    /// From now on, the machine runs [`carry_out`] whenever it starts and has a journal.
    fn guard(&mut self) -> Result<()>;
    /// Atomic, like `publish`.
    fn save(&mut self, journal: &Journal) -> Result<()>;
    fn publish(&mut self, record: &Record) -> Result<()>;
    /// Makes the way back.
    fn prepare(&mut self, journal: &Journal) -> Result<AgentBefore>;
    fn install(&mut self, journal: &Journal) -> Result<()>;
    fn restart_agent(&mut self) -> Result<()>;
    /// Succeeds if the new agent works.
    fn watch(&mut self, journal: &Journal) -> Result<()>;
    fn put_back(&mut self, journal: &Journal) -> Result<()>;
    /// systemd's ID for the agent's present run.
    fn invocation(&mut self) -> Result<String>;
    /// Gives up the lock that `prepare` or `put_back` has taken.
    fn unlock_dpkg(&mut self);
    fn remove_journal(&mut self) -> Result<()>;
    /// Removes the guard and the way back.
    fn clean_up(&mut self) -> Result<()>;
}

impl Journal {
    fn record(&self) -> Record {
        let outcome = match &self.phase {
            Phase::Preparing | Phase::Installing => State::Installing.into(),
            Phase::OnTrial => State::OnTrial.into(),
            Phase::GoingBack { why } => Outcome::failed(State::GoingBack, why),
            Phase::Over(outcome) => outcome.clone(),
        };
        let installed = if outcome.state == State::Installed { &self.new } else { &self.earlier }.clone();
        let mut failures = self.failures.clone();
        if outcome.state == State::RolledBack {
            *failures.entry(self.new.version.clone()).or_default() += 1;
        }
        failures.retain(|version, _| *version > installed.version);
        let last = Some(Attempt { request: self.request, outcome });
        Record { status: InstallerStatus { installed, last }, failures }
    }
}

impl Phase {
    /// Nobody has watched the new version while the installer didn't run, and it may be why the machine went down.
    fn after_interruption(self) -> Self {
        match self {
            Self::Installing | Self::OnTrial => Self::GoingBack { why: INTERRUPTED.to_owned() },
            other => other,
        }
    }

    fn after_success(&self) -> Self {
        match self {
            Self::Preparing => Self::Installing,
            Self::Installing => Self::OnTrial,
            Self::OnTrial => Self::Over(State::Installed.into()),
            Self::GoingBack { why } => Self::Over(Outcome::failed(State::RolledBack, why)),
            Self::Over(_) => self.clone(),
        }
    }

    /// `None` if the only way on is to try again.
    fn after_failure(&self, why: String) -> Option<Self> {
        match self {
            Self::Preparing => Some(Self::Over(Outcome::failed(State::Refused, why))),
            Self::Installing | Self::OnTrial => Some(Self::GoingBack { why }),
            Self::GoingBack { .. } | Self::Over(_) => None,
        }
    }
}

/// Once the journal is saved, the installation will be carried out, also after a power cut.
pub(crate) fn begin(journal: &Journal, machine: &mut impl Machine) -> Result<()> {
    machine.guard()?;
    machine.save(journal)
}

/// Goes on from wherever the journal is. After an error it has to be called again.
pub(crate) fn carry_out(mut journal: Journal, machine: &mut impl Machine) -> Result<()> {
    journal.phase = journal.phase.after_interruption();
    loop {
        let is_over = matches!(journal.phase, Phase::Over(_));
        journal.phase = match perform(&mut journal, machine) {
            Ok(()) if is_over => return Ok(()),
            Ok(()) => journal.phase.after_success(),
            Err(error) => journal.phase.after_failure(format!("{error:#}")).ok_or(error)?,
        };
    }
}

fn perform(journal: &mut Journal, machine: &mut impl Machine) -> Result<()> {
    let noted = machine.save(journal).and_then(|()| {
        // Whoever reads the outcome may use dpkg at once, as some refusals tell them to.
        if matches!(journal.phase, Phase::Over(_)) {
            machine.unlock_dpkg();
        }
        machine.publish(&journal.record())
    });
    match &journal.phase {
        Phase::Preparing => {
            noted?;
            journal.before = machine.prepare(journal)?;
            // Here, so that nothing is changed unless a power cut would lead back.
            machine.save(&Journal { phase: Phase::Installing, ..journal.clone() })
        }
        Phase::Installing => noted.and_then(|()| machine.install(journal)),
        Phase::OnTrial => noted.and_then(|()| machine.restart_agent()).and_then(|()| machine.watch(journal)),
        // Also on a disk that is too full for the journal: the phases before lead here as well.
        Phase::GoingBack { why } => go_back(journal, machine).inspect_err(|error| {
            let why = format!("{why}; going back has failed, and is tried again: {error:#}");
            let _ = machine.publish(&Journal { phase: Phase::GoingBack { why }, ..journal.clone() }.record());
        }),
        Phase::Over(_) => noted.and_then(|()| machine.remove_journal()).and_then(|()| machine.clean_up()),
    }
}

fn go_back(journal: &Journal, machine: &mut impl Machine) -> Result<()> {
    machine.put_back(journal)?;
    // If dpkg has failed, the earlier agent has never stopped recording.
    if machine.invocation()? == journal.before.invocation { Ok(()) } else { machine.restart_agent() }
}
