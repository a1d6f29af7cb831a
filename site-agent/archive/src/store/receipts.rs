//! Receipts: a hub node's signed word that it had an entry at some time. A node makes them, and a site asks for them.

use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use prost::Message;
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::signing::{EntryPlace, verify_receipt};
use wire::{LedgerId, Seq, SiteId, StreamId, TimeRange, proto};

use super::change::ArchiveChange;
use super::change_group::ChangeGroup;
use super::records::LedgerRecord;
use super::{Archive, ArchiveReader, Result, VaultArchive};

/// An entry with all that is needed to check its signature and its receipt.
#[derive(Clone, Debug, PartialEq)]
pub struct ChainedEntry {
    pub ledger: LedgerId,
    pub seq: Seq,
    pub entry: Entry,
    pub head_before: ChainHead,
    pub receipt: Option<proto::Receipt>,
}

/// The threads that wait for the hub's receipts. Each commit wakes them.
#[derive(Default)]
pub(super) struct Waiters {
    /// A waiter holds it from its look at the ledger until it sleeps, so that it misses no commit.
    looking: Mutex<()>,
    committed: Condvar,
}

impl Waiters {
    pub(super) fn wake(&self) {
        let _looking = self.looking.lock();
        self.committed.notify_all();
    }
}

/// The earlier one, or `known` if they are equal. But the writer's own gives way to any other, since it is worth nothing once
/// the writer is revoked.
pub fn better_receipt(
    entry: &Entry,
    known: Option<proto::Receipt>,
    other: Option<proto::Receipt>,
) -> Option<proto::Receipt> {
    let rank = |receipt: &proto::Receipt| {
        let writer = proto::Signature::decode(entry.signature().clone()).unwrap_or_default();
        let node = receipt.signature.as_ref().and_then(|signature| signature.certificates.first());
        (node == writer.certificates.first(), receipt.received_us)
    };
    let is_receipt = |receipt: &proto::Receipt| receipt.signature.is_some();
    match (known.filter(is_receipt), other.filter(is_receipt)) {
        (Some(known), Some(other)) => Some(if rank(&other) < rank(&known) { other } else { known }),
        (known, other) => known.or(other),
    }
}

impl ArchiveReader {
    pub fn receipt(&self, ledger: &LedgerId, seq: Seq) -> Result<Option<proto::Receipt>> {
        self.inner.index.receipt(ledger, seq)
    }

    /// At a site: the entry from which on the hub has to be asked for receipts.
    pub fn wanted_receipts(&self, ledger: &LedgerId) -> Option<Seq> {
        Some(Seq(self.inner.ledgers.read().get(ledger)?.awaiting_receipts.as_ref()?.start))
    }

    /// At a site: blocks until the hub has said whether it has a receipt for this entry, or until `patience` is over.
    pub fn await_receipt(&self, ledger: &LedgerId, seq: Seq, patience: Duration) {
        let Waiters { looking, committed } = &self.inner.receipt_waiters;
        let is_wanted = |_: &mut ()| self.wanted_receipts(ledger).is_some_and(|first| first <= seq);
        committed.wait_while_for(&mut looking.lock(), is_wanted, patience);
    }

    /// The first `most` signed gaps and deletions that overlap with the range.
    pub fn signed_gaps(
        &self,
        stream: (&SiteId, &StreamId),
        range: TimeRange,
        most: usize,
    ) -> Result<Vec<ChainedEntry>> {
        let mut found = Vec::new();
        self.query_in_chunks(stream, range, |piece| {
            let gaps = piece.into_iter().filter(|one| {
                matches!(one.entry.kind(), Some(Kind::Gap(_) | Kind::Tombstone(_)))
                    && !one.entry.signature().is_empty()
            });
            let room = most - found.len();
            found.extend(gaps.take(room));
        })?;
        let mut chained = Vec::new();
        for gap in found {
            // Missing if it was pruned a moment ago.
            let Some(head_before) = self.head_before(&gap.ledger, gap.seq)? else { continue };
            let receipt = self.receipt(&gap.ledger, gap.seq)?;
            chained.push(ChainedEntry {
                ledger: gap.ledger,
                seq: gap.seq,
                entry: gap.entry,
                head_before,
                receipt,
            });
        }
        Ok(chained)
    }
}

impl VaultArchive {
    /// In a vault: the answer to that question, with at most `most` receipts.
    pub fn receipts_from(&self, ledger: &LedgerId, first: Seq, most: usize) -> Result<proto::LedgerReceipts> {
        // Before the rows: an entry that is committed in between must not count as having none.
        let end = self.inner.ledgers.read().get(ledger).map_or(0, |record| record.next);
        let found = self.inner.index.receipts(ledger, first.0..end, most)?;
        let next = if found.len() < most { end } else { found.last().map_or(first.0, |(seq, _)| seq.0 + 1) };
        let numbered =
            |(seq, receipt): (Seq, _)| proto::NumberedReceipt { seq: seq.0, receipt: Some(receipt) };
        Ok(proto::LedgerReceipts {
            ledger: Some(ledger.to_proto()),
            next,
            receipts: found.into_iter().map(numbered).collect(),
        })
    }

    /// In a vault that has lost entries: empties those of the receipts that a site or host hands back with them which no trusted
    /// node has signed. Only new entries are looked at, and none after the first forgery, which bounds the work.
    pub fn genuine_receipts(
        &self,
        ledger: &LedgerId,
        first: Seq,
        entries: &[Entry],
        receipts: Vec<proto::Receipt>,
    ) -> Vec<proto::Receipt> {
        let mut genuine = vec![proto::Receipt::default(); entries.len()];
        let Some(record) = self.ledger(ledger).filter(|record| first <= record.next()) else {
            return genuine;
        };
        let Ok(site) = record.site() else { return genuine };
        let (signer, mut head_before) = (self.signer(), record.head());
        let sent = (first.0..).map(Seq).zip(entries).zip(receipts).zip(&mut genuine);
        for (((seq, entry), receipt), kept) in sent.skip((record.next - first.0) as usize) {
            let place = EntryPlace { site: &site, ledger, seq, head_before };
            head_before = head_before.after(entry.bytes());
            if receipt.signature.is_none() {
                continue;
            }
            match verify_receipt(place, entry, &receipt).ok().filter(|node| signer.vouches_for(node)) {
                Some(node) if signer.revocations().covers(&node.chain) => {}
                Some(_) => *kept = receipt,
                None => {
                    tracing::warn!(%site, %ledger, %seq, "ignored receipts from a site that this hub hasn't signed");
                    break;
                }
            }
        }
        genuine
    }
}

impl Archive {
    /// At a site: stores the hub's answers. Blocks. A receipt that isn't for the entry here is dropped, since it would make an
    /// honest export look forged.
    pub fn take_receipts(&self, answers: Vec<proto::LedgerReceipts>) -> Result<()> {
        let mut changes = Vec::new();
        for answer in answers {
            let Ok(ledger) = LedgerId::from_proto(answer.ledger.as_ref()) else { continue };
            let Some(record) = self.ledger(&ledger) else { continue };
            let Some(awaiting) = record.awaiting_receipts.as_ref().filter(|seqs| seqs.start < answer.next)
            else {
                continue;
            };
            let (site, mut receipts) = (record.site()?, Vec::new());
            for proto::NumberedReceipt { seq, receipt } in answer.receipts {
                let Some(receipt) = receipt.filter(|_| seq >= awaiting.start) else { continue };
                if self.is_receipt_of(&site, (&ledger, Seq(seq)), &receipt)? {
                    receipts.push((Seq(seq), receipt));
                }
            }
            // What is written after this look at the ledger is still to be asked for.
            changes.push(ArchiveChange::Receipts {
                ledger,
                receipts,
                next: Seq(answer.next.min(record.next)),
            });
        }
        self.submit_all_blocking(changes).into_iter().try_for_each(|done| done.map(drop))
    }

    fn is_receipt_of(
        &self,
        site: &SiteId,
        (ledger, seq): (&LedgerId, Seq),
        receipt: &proto::Receipt,
    ) -> Result<bool> {
        let Some((entry, head_before)) = self.entry(ledger, seq)?.zip(self.head_before(ledger, seq)?) else {
            return Ok(false);
        };
        let signer = self.signer();
        let is_valid = verify_receipt(EntryPlace { site, ledger, seq, head_before }, &entry, receipt)
            .is_ok_and(|node| signer.holder().is_none() || signer.vouches_for(&node));
        if !is_valid {
            tracing::warn!(%ledger, %seq, "dropped a receipt from the hub that isn't valid for the entry here");
        }
        Ok(is_valid)
    }
}

impl ChangeGroup<'_> {
    /// For a new entry. A hub node stores its receipt, unless that of another node is better. A site notes that it lacks one.
    pub(super) fn countersign(
        &mut self,
        place: EntryPlace<'_>,
        record: &mut LedgerRecord,
        entry: &Entry,
        theirs: Option<proto::Receipt>,
    ) -> Result<()> {
        if !entry.is_of_signed_kind() {
            return Ok(());
        }
        let signing = &self.inner.signing;
        if !signing.is_hub_node() {
            let start = record.awaiting_receipts.as_ref().map_or(place.seq.0, |seqs| seqs.start);
            record.awaiting_receipts = Some(proto::Range { start, end: place.seq.0 + 1 });
        }
        let ours = self.vouched.and_then(|now| signing.signer().sign_receipt(place, entry, now));
        match better_receipt(entry, theirs, ours) {
            Some(receipt) => {
                self.inner.index.put_receipt(&mut self.batch, (place.ledger, place.seq), receipt)
            }
            None => Ok(()),
        }
    }

    /// Stores a receipt from elsewhere, unless the one here is better.
    pub(super) fn adopt_receipt(
        &mut self,
        (ledger, seq): (&LedgerId, Seq),
        entry: &Entry,
        theirs: Option<proto::Receipt>,
    ) -> Result<()> {
        let Some(theirs) = theirs.filter(|receipt| receipt.signature.is_some()) else { return Ok(()) };
        let ours = self.inner.index.receipt(ledger, seq)?;
        match better_receipt(entry, ours.clone(), Some(theirs)).filter(|best| Some(best) != ours.as_ref()) {
            Some(best) => self.inner.index.put_receipt(&mut self.batch, (ledger, seq), best),
            None => Ok(()),
        }
    }

    pub(super) fn store_receipts(
        &mut self,
        ledger: LedgerId,
        receipts: Vec<(Seq, proto::Receipt)>,
        next: Seq,
    ) -> Result<()> {
        let mut record = self.require_record(&ledger)?;
        for (seq, receipt) in receipts.into_iter().filter(|(seq, _)| !record.is_pruned(*seq)) {
            if let Some((_, entry)) = self.inner.index.entry(&ledger, seq)? {
                self.adopt_receipt((&ledger, seq), &entry, Some(receipt))?;
            }
        }
        let rest = |seqs: proto::Range| proto::Range { start: seqs.start.max(next.0), end: seqs.end };
        record.awaiting_receipts =
            record.awaiting_receipts.take().map(rest).filter(|seqs| seqs.start < seqs.end);
        self.save(ledger, record)
    }
}
