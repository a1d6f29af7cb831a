//! Mutants: deliberately disabled rules, which show that the invariant checks catch real bugs.
//!
//! They alter the code that the daemons run, either by passing it different arguments or, in the decision cores,
//! through a feature that only the simulator's build enables. The hub's jobs have no such switch, so their mutants break what
//! the jobs rely on: the store, the clocks, or the operator's answer.

use std::fmt;
use std::str::FromStr;

use wire::commit::{COMMIT_ORDER, CommitStep};

/// A disabled rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutant {
    /// The vault acks what it has written and not synced.
    AckBeforeSync,
    /// The vault's held ranges bridge holes of one entry.
    Ranges,
    /// Neither the log nor the epoch fences compare epochs.
    EpochCheck,
    /// One silent voter is enough.
    Majority,
    /// Rounds from earlier terms and votes for earlier rounds count.
    StaleRound,
    /// A Heard vote does not close the round.
    HealRace,
    /// The proposer of a verdict counts as a Silent vote.
    ProposerCounts,
    /// An entry is committed before its file is durable.
    IndexBeforeFile,
    /// A run appends to the previous run's ledgers.
    OriginReuse,
    /// Hub nodes refresh the camera status only once a minute.
    StaleStatus,
    /// A proof counts whatever its nonce.
    AnyNonce,
    /// Proofs through gateways are ignored.
    NoWitness,
    /// Sites are acked without waiting for the object store.
    AckOnReceipt,
    /// The store answers for a pack before it has it, so that the index object is there first.
    IndexBeforePack,
    /// A hold is promised without a word to the control log.
    UncommittedHold,
    /// The store keeps a day's packs under one name.
    ShortNames,
    /// One node never sees the index objects by which footage expires.
    HiddenExpiry,
    /// A standby stores its head start without waiting for the quorum.
    StoreBeforeQuorum,
    /// Two of three nodes have the same wrong clock.
    ClockCountsTwice,
    /// An overloaded node counts silence like any other.
    BusyAccuses,
}

impl Mutant {
    /// All mutants, with their command-line names.
    pub const ALL: [(&'static str, Self); 20] = [
        ("epoch-check", Self::EpochCheck),
        ("majority", Self::Majority),
        ("ack-before-sync", Self::AckBeforeSync),
        ("index-before-file", Self::IndexBeforeFile),
        ("ranges", Self::Ranges),
        ("stale-round", Self::StaleRound),
        ("heal-race", Self::HealRace),
        ("proposer-counts", Self::ProposerCounts),
        ("origin-reuse", Self::OriginReuse),
        ("stale-status", Self::StaleStatus),
        ("any-nonce", Self::AnyNonce),
        ("no-witness", Self::NoWitness),
        ("ack-on-receipt", Self::AckOnReceipt),
        ("index-before-pack", Self::IndexBeforePack),
        ("uncommitted-hold", Self::UncommittedHold),
        ("short-names", Self::ShortNames),
        ("hidden-expiry", Self::HiddenExpiry),
        ("store-before-quorum", Self::StoreBeforeQuorum),
        ("clock-counts-twice", Self::ClockCountsTwice),
        ("busy-accuses", Self::BusyAccuses),
    ];

    /// The commit order of recorders' archives: [`COMMIT_ORDER`], unless the mutant changes it.
    pub fn order_at_places(mutant: Option<Self>) -> [CommitStep; 4] {
        match mutant {
            Some(Self::IndexBeforeFile) => {
                [CommitStep::WriteIndex, CommitStep::PlaceFiles, CommitStep::SyncFolders, CommitStep::Publish]
            }
            _ => COMMIT_ORDER,
        }
    }

    /// The commit order of vaults.
    pub fn order_at_vaults(mutant: Option<Self>) -> [CommitStep; 4] {
        match mutant {
            Some(Self::AckBeforeSync) => {
                [CommitStep::PlaceFiles, CommitStep::SyncFolders, CommitStep::Publish, CommitStep::WriteIndex]
            }
            _ => COMMIT_ORDER,
        }
    }

    /// What the decision cores are given.
    pub fn rules(mutant: Option<Self>) -> decide::BugInjection {
        mutant.and_then(Self::rule).map_or_else(Default::default, decide::BugInjection::with_mutant)
    }

    /// The corresponding mutant of the decision cores, if any.
    pub fn rule(self) -> Option<decide::Mutant> {
        match self {
            Self::EpochCheck => Some(decide::Mutant::SkipEpochCheck),
            Self::Majority => Some(decide::Mutant::OneVoteIsEnough),
            Self::StaleRound => Some(decide::Mutant::StaleRound),
            Self::HealRace => Some(decide::Mutant::IgnoreHeard),
            Self::ProposerCounts => Some(decide::Mutant::ProposerCounts),
            Self::StoreBeforeQuorum => Some(decide::Mutant::StoreBeforeQuorum),
            Self::AckBeforeSync
            | Self::IndexBeforeFile
            | Self::Ranges
            | Self::OriginReuse
            | Self::AnyNonce
            | Self::NoWitness
            | Self::AckOnReceipt
            | Self::IndexBeforePack
            | Self::UncommittedHold
            | Self::ShortNames
            | Self::HiddenExpiry
            | Self::ClockCountsTwice
            | Self::BusyAccuses
            | Self::StaleStatus => None,
        }
    }
}

impl fmt::Display for Mutant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = Self::ALL.iter().find(|(_, mutant)| mutant == self).map_or("", |(name, _)| name);
        f.write_str(name)
    }
}

impl FromStr for Mutant {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.iter().find(|(name, _)| *name == text);
        let names: Vec<_> = Self::ALL.iter().map(|(name, _)| *name).collect();
        found
            .map(|(_, mutant)| *mutant)
            .ok_or_else(|| format!("unknown mutant `{text}`: expected one of {}", names.join(", ")))
    }
}
