//! Decides when a change may go ahead while the files of others are being placed. Pure.
//!
//! The changes of a ledger keep their order. The one exception is footage for a known entry: neither other footage nor
//! [`Access::IndexOnly`] waits for it. So from the check of a file to its commit, nothing can happen to its ledger that would
//! have the file refused, replaced or deleted.

use std::collections::BTreeMap;

use wire::{LedgerId, Seq};

use crate::store::change::{ArchiveChange, VaultChange};

/// How a change uses its ledgers, which decides for which earlier changes of those ledgers it waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Access {
    /// The change waits for all earlier ones, and all later ones wait for it.
    Exclusive,
    /// The change brings the file of this entry. It doesn't wait for the files of other entries.
    Footage(Seq),
    /// The change touches no file and removes no entry, so it doesn't wait for [`Self::Footage`].
    IndexOnly,
}

impl Access {
    fn waits_for(self, earlier: Self) -> bool {
        match (self, earlier) {
            (Self::Footage(own), Self::Footage(other)) => own == other,
            (Self::IndexOnly, Self::Footage(_)) => false,
            _ => true,
        }
    }
}

/// What a change needs before it can be committed: access to its ledgers, and perhaps the placement of a file.
pub(super) struct Claim {
    ledgers: Vec<LedgerId>,
    access: Access,
    has_file_to_place: bool,
}

impl Claim {
    pub(super) fn of(change: &VaultChange) -> Self {
        use VaultChange as Change;
        let (ledgers, access) = match change {
            Change::Common(change) => return Self::of_common(change),
            Change::OpenHosted { ledger, .. }
            | Change::OpenCopy { ledger, .. }
            | Change::AtOtherNode { ledger, .. }
            | Change::ReceivedEarlier { ledger, .. }
            | Change::Entries { ledger, .. } => (vec![ledger.clone()], Access::IndexOnly),
            Change::Returned { ledger, .. } | Change::Evict { ledger, .. } => {
                (vec![ledger.clone()], Access::Exclusive)
            }
            Change::Stored { update, .. } => {
                (LedgerId::from_proto(update.ledger.as_ref()).into_iter().collect(), Access::Exclusive)
            }
            Change::BeginStore
            | Change::Applied { .. }
            | Change::Replaced { .. }
            | Change::Listed { .. }
            | Change::Summarised { .. } => (Vec::new(), Access::IndexOnly),
        };
        Self { ledgers, access, has_file_to_place: false }
    }

    fn of_common(change: &ArchiveChange) -> Self {
        use ArchiveChange as Change;
        let (ledgers, access) = match change {
            Change::Bytes { ledger, seq, .. } => (vec![ledger.clone()], Access::Footage(*seq)),
            Change::Open { ledger, .. }
            | Change::OpenSalvage { ledger, .. }
            | Change::Receipts { ledger, .. }
            | Change::Acked { ledger, .. } => (vec![ledger.clone()], Access::IndexOnly),
            Change::OpenStandby { ledger, .. }
            | Change::End { ledger }
            | Change::RemoveEmpty { ledger }
            | Change::Append { ledger, .. }
            | Change::Pruned { ledger, .. }
            | Change::MarkForPruning { ledger, .. }
            | Change::Prune { ledger, .. }
            | Change::Restored { ledger, .. }
            | Change::Unwanted { ledger, .. }
            | Change::Damaged { ledger, .. }
            | Change::ReplaceTooLong { ledger, .. }
            | Change::Away { ledger, .. }
            | Change::Back { ledger, .. } => (vec![ledger.clone()], Access::Exclusive),
            Change::Free { ledger, of, .. } | Change::GiveUp { ledger, of, .. } => {
                (vec![ledger.clone(), of.clone()], Access::Exclusive)
            }
            Change::Scrubbed { .. } | Change::Deleted { .. } | Change::ExpireEvents(_) => {
                (Vec::new(), Access::IndexOnly)
            }
            #[cfg(test)]
            Change::Test(_) => (Vec::new(), Access::IndexOnly),
        };
        let has_file_to_place = matches!(change, Change::Bytes { .. } | Change::Append { file: Some(_), .. });
        Self { ledgers, access, has_file_to_place }
    }
}

/// A change's place in the order. It must go back to [`Lineup::resume`] or [`Lineup::leave`].
pub(super) struct Turn {
    number: u64,
    claim: Claim,
}

/// The changes that the writer has received, and has neither taken for a commit nor refused.
pub(super) struct Lineup<T> {
    /// The changes by the numbers of their turns, except those whose files are being placed.
    waiting: BTreeMap<u64, (Turn, T)>,
    /// The access that changes need to each ledger, by the numbers of their turns. A claim stays while its file is being placed.
    claims: BTreeMap<LedgerId, BTreeMap<u64, Access>>,
    /// How many changes have ever entered, which is also the number of the next turn.
    entered: u64,
    /// How many changes have ever left.
    left: u64,
}

impl<T> Lineup<T> {
    pub(super) fn new() -> Self {
        Self { waiting: BTreeMap::new(), claims: BTreeMap::new(), entered: 0, left: 0 }
    }

    /// Returns the number of changes, including those whose files are being placed.
    pub(super) fn count(&self) -> u64 {
        self.entered - self.left
    }

    /// Adds a change behind all others.
    pub(super) fn enter(&mut self, claim: Claim, change: T) {
        let number = self.entered;
        self.entered += 1;
        for ledger in &claim.ledgers {
            self.claims.entry(ledger.clone()).or_default().insert(number, claim.access);
        }
        self.waiting.insert(number, (Turn { number, claim }, change));
    }

    /// Takes the changes whose files may be placed now. Every group that was taken before must have been committed.
    pub(super) fn take_unplaced(&mut self) -> Vec<(Turn, T)> {
        let numbers = self.numbers_where(|claim| claim.has_file_to_place);
        numbers.into_iter().filter_map(|number| self.take_if_free(number)).collect()
    }

    /// Puts a change back at its place in the order, once its file is placed or it turns out to need no placement.
    pub(super) fn resume(&mut self, mut turn: Turn, change: T) {
        turn.claim.has_file_to_place = false;
        self.waiting.insert(turn.number, (turn, change));
    }

    /// Ends a change's turn, so that later changes no longer wait for it.
    pub(super) fn leave(&mut self, turn: Turn) {
        self.left += 1;
        for ledger in turn.claim.ledgers {
            let Some(claims) = self.claims.get_mut(&ledger) else { continue };
            claims.remove(&turn.number);
            if claims.is_empty() {
                self.claims.remove(&ledger);
            }
        }
    }

    /// Takes at most `most` changes that may be committed now, in their order, and ends their turns.
    pub(super) fn take_group(&mut self, most: usize) -> Vec<T> {
        let mut group = Vec::new();
        for number in self.numbers_where(|claim| !claim.has_file_to_place) {
            if group.len() < most
                && let Some((turn, change)) = self.take_if_free(number)
            {
                self.leave(turn);
                group.push(change);
            }
        }
        group
    }

    fn numbers_where(&self, wanted: impl Fn(&Claim) -> bool) -> Vec<u64> {
        self.waiting.values().filter(|(turn, _)| wanted(&turn.claim)).map(|(turn, _)| turn.number).collect()
    }

    /// Takes a change unless it has to wait for an earlier change of one of its ledgers.
    fn take_if_free(&mut self, number: u64) -> Option<(Turn, T)> {
        let claim = &self.waiting.get(&number)?.0.claim;
        let claims = claim.ledgers.iter().filter_map(|ledger| self.claims.get(ledger));
        let must_wait = claims
            .flat_map(|claims| claims.range(..number))
            .any(|(_, earlier)| claim.access.waits_for(*earlier));
        if must_wait { None } else { self.waiting.remove(&number) }
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use wire::UnixMicros;
    use wire::proto::GapCause;

    use super::*;
    use crate::fixtures::{gap, ledger, site};

    fn bytes(origin: u8, seq: u64) -> VaultChange {
        ArchiveChange::Bytes { ledger: ledger(origin), seq: Seq(seq), file: PathBuf::new() }.into()
    }

    fn append(origin: u8, file: Option<PathBuf>) -> VaultChange {
        ArchiveChange::Append { ledger: ledger(origin), at: UnixMicros(0), kind: gap(0, 1), file }.into()
    }

    fn free(origin: u8, of: u8) -> VaultChange {
        let (at, seqs, cause) = (UnixMicros(0), (0..1).into(), GapCause::Expired);
        ArchiveChange::Free { ledger: ledger(origin), at, of: ledger(of), seqs, cause }.into()
    }

    fn entries(origin: u8) -> VaultChange {
        VaultChange::Entries {
            site: site(),
            ledger: ledger(origin),
            first: Seq(0),
            entries: Vec::new(),
            receipts: vec![],
        }
    }

    /// Each change is known by its position.
    fn lined_up(changes: &[VaultChange]) -> Lineup<usize> {
        let mut lineup = Lineup::new();
        changes.iter().enumerate().for_each(|(at, change)| lineup.enter(Claim::of(change), at));
        lineup
    }

    fn positions(taken: &[(Turn, usize)]) -> Vec<usize> {
        taken.iter().map(|(_, at)| *at).collect()
    }

    #[test]
    fn a_ledger_waits_for_its_segment_and_others_do_not() {
        let file = || Some(PathBuf::new());
        let mut lineup = lined_up(&[append(1, file()), append(1, None), append(1, file()), append(2, None)]);
        let mut placing = lineup.take_unplaced();
        assert_eq!((positions(&placing), lineup.take_group(9)), (vec![0], vec![3]));
        let (turn, at) = placing.remove(0);
        lineup.resume(turn, at);
        assert!(lineup.take_unplaced().is_empty());
        assert_eq!(lineup.take_group(9), [0, 1]);
        assert_eq!(positions(&lineup.take_unplaced()), [2]);
    }

    #[test]
    fn footage_of_different_entries_is_placed_at_once_and_entries_pass_it() {
        let mut lineup = lined_up(&[bytes(1, 0), bytes(1, 1), bytes(1, 0), entries(1), bytes(1, 2)]);
        let mut placing = lineup.take_unplaced();
        assert_eq!((positions(&placing), lineup.take_group(9)), (vec![0, 1], vec![3]));
        assert_eq!(positions(&lineup.take_unplaced()), [4]);
        let (turn, at) = placing.remove(1);
        lineup.resume(turn, at);
        assert_eq!(lineup.take_group(9), [1]);
        lineup.leave(placing.remove(0).0);
        assert_eq!(positions(&lineup.take_unplaced()), [2]);
    }

    #[test]
    fn a_deletion_waits_for_footage_and_later_changes_of_both_its_ledgers_wait_for_it() {
        let mut lineup = lined_up(&[bytes(1, 0), free(2, 1), bytes(1, 1), append(2, None)]);
        let mut placing = lineup.take_unplaced();
        assert_eq!((positions(&placing), lineup.take_group(9)), (vec![0], vec![]));
        let (turn, at) = placing.remove(0);
        lineup.resume(turn, at);
        assert_eq!((lineup.take_group(2), lineup.take_group(2)), (vec![0, 1], vec![3]));
        let mut placing = lineup.take_unplaced();
        assert_eq!((positions(&placing), lineup.count()), (vec![2], 1));
        lineup.leave(placing.remove(0).0);
        assert!(lineup.count() == 0 && lineup.claims.is_empty());
    }
}
