//! Sends a site the entries of its ledgers that it doesn't have: those written by standbys at the hub,
//! those that were salvaged and, after a machine was replaced, those of earlier runs at the site.
//!
//! Only entries are sent, in order, ledger by ledger. The site then fetches the footage that it wants. If
//! the digests of both sides are equal, nothing more is exchanged; otherwise the site lists what it has.
//! New entries are sent as long as the stream is open. Pure: no clock, no archive.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::chain::ChainHead;
use crate::id::{LedgerId, NameError, Seq};
use crate::proto;

use super::settled::{LedgerNameCodec, LedgerSetDigest, SettledLedgers};

/// Ledgers in one Recall message, to stay far below the frame limit.
const LEDGERS_MAX: usize = 1000;
/// Entries in one step.
const ENTRIES_MAX: u64 = 512;

/// A digest of all ledgers' heads.
pub fn digest<'a>(ledgers: impl IntoIterator<Item = (&'a LedgerId, ChainHead)>) -> LedgerSetDigest {
    let mut all = SettledLedgers::default();
    ledgers.into_iter().for_each(|(ledger, head)| all.insert(ledger, &head));
    all.digest()
}

/// The messages in which a site lists what it has. The last one is marked as such.
pub fn known_ledger_messages(ledgers: &[(LedgerId, Seq)]) -> Vec<proto::Recall> {
    let one = |ledgers: &[(LedgerId, Seq)]| {
        let mut names = LedgerNameCodec::default();
        let state = |(ledger, next): &(LedgerId, Seq)| proto::RecallState {
            ledger: Some(names.write(ledger)),
            next: next.0,
        };
        proto::Recall { known: ledgers.iter().map(state).collect(), ..Default::default() }
    };
    let mut messages: Vec<_> = ledgers.chunks(LEDGERS_MAX).map(one).collect();
    if messages.is_empty() {
        messages.push(proto::Recall::default());
    }
    if let Some(last) = messages.last_mut() {
        last.last = true;
    }
    messages
}

/// What to send next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecallBatch {
    pub ledger: LedgerId,
    /// Is this the first step for this ledger? Then its description is sent before its entries.
    pub new: bool,
    pub seqs: Range<u64>,
}

/// The hub's side.
#[derive(Debug, Default)]
pub struct RecallSender {
    ledgers: BTreeMap<LedgerId, LedgerProgress>,
    /// Ledgers with entries left to send.
    due: BTreeSet<LedgerId>,
}

#[derive(Debug, Default)]
struct LedgerProgress {
    /// The number of entries in the ledger.
    next: u64,
    /// The number of entries that the site has, or that were sent.
    sent: u64,
    /// Has the ledger's description been sent?
    described: bool,
}

impl RecallSender {
    /// Handles the site's list of what it has. Ledgers that the hub doesn't send are ignored.
    pub fn handle_inventory(&mut self, recall: &proto::Recall) -> Result<(), NameError> {
        let mut names = LedgerNameCodec::default();
        for state in &recall.known {
            let ledger = names.read(state.ledger.as_ref())?;
            if let Some(progress) = self.ledgers.get_mut(&ledger) {
                progress.sent = progress.sent.max(state.next);
                progress.described = true;
                if progress.sent >= progress.next {
                    self.due.remove(&ledger);
                }
            }
        }
        Ok(())
    }

    /// The site has all entries.
    pub fn mark_site_up_to_date(&mut self) {
        for progress in self.ledgers.values_mut() {
            progress.sent = progress.next;
            progress.described = true;
        }
        self.due.clear();
    }

    /// The ledger, which may be new, has `next` entries.
    pub fn set_ledger_length(&mut self, ledger: LedgerId, next: Seq) {
        let progress = self.ledgers.entry(ledger.clone()).or_default();
        progress.next = progress.next.max(next.0);
        if progress.sent < progress.next {
            self.due.insert(ledger);
        }
    }

    /// The entries before `next` need no further step: a `Pruned` has taken their place.
    pub fn skip_to(&mut self, ledger: &LedgerId, next: Seq) {
        let Some(progress) = self.ledgers.get_mut(ledger) else { return };
        progress.sent = progress.sent.max(next.0);
        if progress.sent >= progress.next {
            self.due.remove(ledger);
        }
    }

    pub fn next_step(&mut self) -> Option<RecallBatch> {
        let ledger = self.due.first().cloned()?;
        let progress = self.ledgers.get_mut(&ledger)?;
        let seqs = progress.sent..progress.next.min(progress.sent.saturating_add(ENTRIES_MAX));
        let new = !std::mem::replace(&mut progress.described, true);
        progress.sent = seqs.end;
        if progress.sent >= progress.next {
            self.due.remove(&ledger);
        }
        Some(RecallBatch { ledger, new, seqs })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::id::OriginId;

    fn ledger(run: u8) -> LedgerId {
        LedgerId { origin: OriginId([run; 16]), stream: "till-1/main".parse().unwrap() }
    }

    fn steps(recall_sender: &mut RecallSender) -> Vec<RecallBatch> {
        std::iter::from_fn(|| recall_sender.next_step()).collect()
    }

    #[test]
    fn an_empty_site_receives_everything_in_order() {
        let mut recall_sender = RecallSender::default();
        recall_sender.set_ledger_length(ledger(1), Seq(1000));
        recall_sender.set_ledger_length(ledger(2), Seq(3));
        known_ledger_messages(&[]).iter().for_each(|recall| recall_sender.handle_inventory(recall).unwrap());
        let step = |run, new, seqs| RecallBatch { ledger: ledger(run), new, seqs };
        assert_eq!(
            steps(&mut recall_sender),
            [step(1, true, 0..512), step(1, false, 512..1000), step(2, true, 0..3)]
        );
        recall_sender.set_ledger_length(ledger(2), Seq(5));
        assert_eq!(steps(&mut recall_sender), [step(2, false, 3..5)]);
    }

    #[test]
    fn a_site_that_is_ahead_receives_nothing() {
        let mut recall_sender = RecallSender::default();
        recall_sender.set_ledger_length(ledger(1), Seq(3));
        known_ledger_messages(&[(ledger(1), Seq(7)), (ledger(9), Seq(2))])
            .iter()
            .for_each(|r| recall_sender.handle_inventory(r).unwrap());
        assert!(steps(&mut recall_sender).is_empty());
        recall_sender.set_ledger_length(ledger(1), Seq(8));
        assert_eq!(steps(&mut recall_sender).len(), 1, "but what comes then");
    }

    #[test]
    fn a_pruned_range_takes_one_step() {
        let mut recall_sender = RecallSender::default();
        let end = 1 << 40;
        recall_sender.set_ledger_length(ledger(2), Seq(end + 2));
        let step = |run, new, seqs| Some(RecallBatch { ledger: ledger(run), new, seqs });
        assert_eq!(recall_sender.next_step(), step(2, true, 0..512));
        recall_sender.skip_to(&ledger(2), Seq(end));
        assert_eq!(recall_sender.next_step(), step(2, false, end..end + 2));
        assert_eq!(recall_sender.next_step(), None);
    }

    #[test]
    fn the_digest_changes_with_ledgers_and_heads() {
        let heads = |next: u8| [(ledger(1), ChainHead([next; 32])), (ledger(2), ChainHead([7; 32]))];
        let of = |heads: &[(LedgerId, ChainHead)]| digest(heads.iter().map(|(ledger, head)| (ledger, *head)));
        assert_eq!(of(&heads(1)), of(&heads(1)));
        assert_ne!(of(&heads(1)), of(&heads(2)));
        assert_ne!(of(&heads(1)), of(&heads(1)[..1]));
    }

    proptest! {
        /// A site receives every entry that it lacks once and in order, including those added meanwhile. An unknown ledger
        /// is announced before its first entry.
        #[test]
        fn sent_and_known_entries_add_up_to_all(
            there in proptest::collection::btree_map(0u8..40, 0u64..1500, 0..20),
            knows in proptest::collection::btree_map(0u8..40, 0u64..1500, 0..20),
            grows in proptest::collection::vec((0u8..40, 0u64..1500), 0..20),
        ) {
            let mut recall_sender = RecallSender::default();
            there.iter().for_each(|(run, next)| recall_sender.set_ledger_length(ledger(*run), Seq(*next)));
            let list: Vec<_> = knows.iter().map(|(run, next)| (ledger(*run), Seq(*next))).collect();
            for recall in known_ledger_messages(&list) {
                recall_sender.handle_inventory(&recall).unwrap();
            }
            let mut has: BTreeMap<_, u64> = list.iter()
                .filter(|(id, _)| there.keys().any(|run| ledger(*run) == *id))
                .map(|(id, next)| (id.clone(), next.0)).collect();
            let mut want: BTreeMap<_, u64> = there.iter().map(|(run, next)| (ledger(*run), *next)).collect();
            let mut grows = grows.into_iter();
            loop {
                while let Some(step) = recall_sender.next_step() {
                    prop_assert_eq!(step.new, !has.contains_key(&step.ledger));
                    let next = has.entry(step.ledger).or_default();
                    prop_assert_eq!(step.seqs.start, *next);
                    prop_assert!(step.seqs.end > step.seqs.start);
                    *next = step.seqs.end;
                }
                let Some((run, next)) = grows.next() else { break };
                recall_sender.set_ledger_length(ledger(run), Seq(next));
                let known = want.entry(ledger(run)).or_default();
                *known = (*known).max(next);
            }
            for (ledger, next) in want {
                prop_assert!(has.get(&ledger).copied().unwrap_or(0) >= next);
            }
        }
    }
}
