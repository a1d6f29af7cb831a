//! The numbers that order decisions: epochs, generations, rounds and terms.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The fencing token of one site's recorder. A host with authority presents the epoch it was given, and lower
/// epochs are rejected. It protects authority; recording itself is never fenced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Epoch {
    /// The history of the control log that issued it.
    pub generation: Generation,
    /// Counts the changes of authority within that history.
    pub n: u64,
}

impl Epoch {
    /// The next epoch of the same history.
    pub fn next(self) -> Self {
        Self { n: self.n + 1, ..self }
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}:{}", self.generation.count, self.generation.salt, self.n)
    }
}

/// A history of the control log. Restoring the log from a backup begins a new one.
///
/// If one backup is restored twice independently, both reach the same count; the random salt keeps their
/// epochs apart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Generation {
    /// One more than the highest count seen before.
    pub count: u64,
    /// Random, drawn once for this history.
    pub salt: u64,
}

impl Generation {
    /// A generation that orders after this one.
    pub fn successor(self, salt: u64) -> Self {
        Self { count: self.count.saturating_add(1), salt }
    }
}

/// A vote on whether a recorder is silent, identified by the log index of the entry that opened it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct VoteRound(pub u64);

/// A leader's term in the control log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Term(pub u64);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_generation_orders_after_all_earlier_epochs() {
        let old = Epoch { generation: Generation { count: 1, salt: u64::MAX }, n: 1_000_000 };
        let new = Epoch { generation: old.generation.successor(0), n: 0 };
        assert!(new > old && old.next() > old && old.next() < new);
    }

    #[test]
    fn two_restores_of_one_backup_never_give_the_same_epoch() {
        let backup = Generation { count: 1, salt: 7 };
        assert_ne!(backup.successor(11), backup.successor(12));
    }
}
