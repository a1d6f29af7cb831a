//! Safety rules that can be switched off one at a time, to prove that the simulator notices.
//!
//! Without the feature `mutants` no rule can be switched off, and the checks are removed at compile time.

/// A bug to inject, named after what goes wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutant {
    /// Neither the log's compare-and-set on epochs nor [`EpochFence`](crate::fence::EpochFence) is checked.
    SkipEpochCheck,
    /// One silent voter is enough.
    OneVoteIsEnough,
    /// Votes of earlier rounds and rounds of earlier terms count.
    StaleRound,
    /// A vote that the recorder was heard doesn't close the round.
    IgnoreHeard,
    /// The proposer of a verdict counts as a vote for silence.
    ProposerCounts,
    /// A standby stores its head start without waiting for the quorum.
    StoreBeforeQuorum,
}

/// Which rule is switched off, if any. Must be the same on all replicas.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BugInjection {
    #[cfg(feature = "mutants")]
    off: Option<Mutant>,
}

impl BugInjection {
    /// Switches one rule off.
    #[cfg(feature = "mutants")]
    pub fn with_mutant(rule: Mutant) -> Self {
        Self { off: Some(rule) }
    }

    /// Whether this bug is injected. Always false outside the simulator.
    #[cfg(feature = "mutants")]
    pub fn injects(self, mutant: Mutant) -> bool {
        self.off == Some(mutant)
    }

    /// Whether this bug is injected. Always false outside the simulator.
    #[cfg(not(feature = "mutants"))]
    pub const fn injects(self, _: Mutant) -> bool {
        false
    }
}
