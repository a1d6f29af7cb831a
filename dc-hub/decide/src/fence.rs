//! Fencing: rejects actions of a host that has lost its authority.
//!
//! Never accepts an epoch lower than one accepted before, nor the same epoch from two hosts. Store it as
//! durably as the effect that it guards.

use serde::{Deserialize, Serialize};

use crate::epoch::Epoch;
use crate::ids::HostId;
use crate::mutant::{BugInjection, Mutant};

/// The fence of one site's recorder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EpochFence {
    highest: Option<(Epoch, HostId)>,
    #[serde(skip)]
    rules: BugInjection,
}

/// Why an action was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FenceError {
    #[error("epoch {shown} is outdated: {highest} was accepted before")]
    StaleEpoch { shown: Epoch, highest: Epoch },
    /// Two hosts use the same epoch. This can't happen unless there is a bug or a second control log.
    #[error("host {shown} uses epoch {epoch}, which belongs to host {given}")]
    ConflictingHosts { epoch: Epoch, given: HostId, shown: HostId },
}

impl EpochFence {
    /// With one rule switched off, for the simulator.
    pub fn with_injected_bug(rules: BugInjection) -> Self {
        Self { highest: None, rules }
    }

    /// Accepts an action of `host` under `epoch`, or rejects it.
    pub fn accept(&mut self, epoch: Epoch, host: &HostId) -> Result<(), FenceError> {
        if self.rules.injects(Mutant::SkipEpochCheck) {
            return Ok(());
        }
        match &self.highest {
            Some((highest, _)) if epoch < *highest => {
                return Err(FenceError::StaleEpoch { shown: epoch, highest: *highest });
            }
            Some((highest, given)) if epoch == *highest && given != host => {
                return Err(FenceError::ConflictingHosts {
                    epoch,
                    given: given.clone(),
                    shown: host.clone(),
                });
            }
            _ => self.highest = Some((epoch, host.clone())),
        }
        Ok(())
    }

    /// The highest accepted epoch.
    pub fn highest(&self) -> Option<Epoch> {
        self.highest.as_ref().map(|(epoch, _)| *epoch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stale_epochs_and_conflicting_hosts_are_rejected() {
        let (old, new) = (HostId::new("hub-1").unwrap(), HostId::new("hub-2").unwrap());
        let first = Epoch::default().next();
        let mut gate = EpochFence::default();
        assert_eq!(gate.accept(first, &old), Ok(()));
        assert_eq!(gate.accept(first.next(), &new), Ok(()));
        assert_eq!(
            gate.accept(first, &old),
            Err(FenceError::StaleEpoch { shown: first, highest: first.next() })
        );
        assert!(matches!(gate.accept(first.next(), &old), Err(FenceError::ConflictingHosts { .. })));
        assert_eq!(gate.highest(), Some(first.next()));
    }
}
