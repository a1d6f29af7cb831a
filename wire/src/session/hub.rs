//! The hub's side of a replication session.
//!
//! It has no access to the archive: it asks a [`VaultView`] what is durable, and returns messages to send
//! and segments to assemble. It only acknowledges what the view reports as held, and to a site only what isn't
//! waiting for the object store.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use prost::Message;

use super::hub_messages::WANT_RANGES_MAX;
use super::overflow::Overflow;
pub use super::peer::Peer;
use super::settled::{
    FAN_OUT, LedgerBucket, LedgerNameCodec, LedgerSetDigest, SettledLedgers, UNSPLIT_BUCKET_LEDGERS_MAX,
};
pub use super::vault_view::{KnownSegment, SiteVaultView, VaultView};
use crate::entry::Entry;
use crate::id::{LedgerId, NameError, SegmentNumber, Seq, VaultId};
use crate::proto;
use crate::range::{MESSAGE_RANGES_MAX, RangeSet};

/// The approximate size of a Have message. One ledger alone may exceed it.
const HAVE_BYTES: usize = 1 << 20;

/// The largest size of a ledger's name in a message.
const NAME_BYTES_MAX: usize = 160;

/// Splits in one Have message: about 1 KiB each, and a count.
const SPLITS_PER_HAVE: usize = HAVE_BYTES / (FAN_OUT * 24);

/// Splits in one connection, however many ledgers the site claims to have.
const SPLITS_MAX: u64 = 1 << 18;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the site has requested too many digests while comparing ledgers")]
pub struct TooManyBucketSplits;

/// What the caller has to do.
#[derive(Clone, Debug, PartialEq)]
#[allow(clippy::large_enum_variant)] // one at a time, and sent at once
pub enum HubAction {
    /// Send this on the control stream.
    Control(proto::HubMessage),
    /// All parts of this segment are durable: assemble the file, then call [`HubSession::handle_assembly_result`].
    Assemble { ledger: LedgerId, number: SegmentNumber, seq: Seq },
}

/// The result of assembling a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AssemblyResult {
    /// The complete segment is durable.
    Held,
    /// Parts are damaged or don't match the entry. The caller has dropped them.
    Mismatch,
    /// The vault could not store it. It is tried again when the site connects next.
    Failed,
}

/// The hub's side of one connection.
#[derive(Debug)]
pub struct HubSession {
    vault: VaultId,
    generation: u64,
    peer: Peer,
    /// Ledgers that messages may refer to.
    ledgers: BTreeSet<LedgerId>,
    /// Ledgers that the site has offered individually, so that they aren't part of its digest.
    offered: BTreeSet<LedgerId>,
    /// The hub's set of all other ledgers, once the digests were found to differ.
    settled: Option<SettledLedgers>,
    /// How many more digests the site may request.
    splits_left: u64,
    /// Has the site offered everything?
    complete: bool,
    completing: BTreeSet<(LedgerId, SegmentNumber)>,
    /// What was requested from the site in this connection.
    wanted: BTreeMap<LedgerId, RangeSet>,
    /// Recovered segments that wait for parts under their old name.
    aliases: BTreeMap<(LedgerId, SegmentNumber), (LedgerId, SegmentNumber)>,
    out: VecDeque<HubAction>,
}

impl HubSession {
    /// Begins a session. The caller has checked the Hello and sends the Welcome.
    pub fn new(vault: VaultId, generation: u64, peer: Peer) -> Self {
        Self {
            vault,
            generation,
            peer,
            ledgers: BTreeSet::new(),
            offered: BTreeSet::new(),
            settled: None,
            splits_left: 0,
            complete: false,
            completing: BTreeSet::new(),
            wanted: BTreeMap::new(),
            aliases: BTreeMap::new(),
            out: VecDeque::new(),
        }
    }

    /// The next thing to do, if any.
    pub fn poll_output(&mut self) -> Option<HubAction> {
        self.out.pop_front()
    }

    /// Has the site offered or opened this ledger? It may only refer to those.
    pub fn knows(&self, ledger: &LedgerId) -> bool {
        self.ledgers.contains(ledger)
    }

    /// Has the site offered all ledgers in which the two sides differ?
    pub fn is_offer_complete(&self) -> bool {
        self.complete
    }

    /// Handles an offer. The caller has checked that the ledgers belong to the site. The answer says what
    /// the hub has, and where the digests of all other ledgers differ. `partial_ledgers` are other ledgers of the
    /// site with incomplete segments; they are reported with the answer to the first offer.
    pub fn handle_offer(
        &mut self,
        (view, site): (&dyn VaultView, &dyn SiteVaultView),
        mut ledgers: Vec<LedgerId>,
        partial_ledgers: Vec<LedgerId>,
        offer: &proto::Offer,
    ) -> Result<(), TooManyBucketSplits> {
        self.offered.extend(ledgers.iter().cloned());
        if offer.settled.is_some() {
            ledgers.extend(partial_ledgers.into_iter().filter(|ledger| !self.offered.contains(ledger)));
        }
        let splits = self.splits(site, offer)?;
        self.complete = offer.last && splits.is_empty();
        self.have(view, &ledgers, splits, offer.last);
        for ledger in ledgers {
            self.ledgers.insert(ledger.clone());
            // The connection may have been lost when a segment had all its parts but wasn't assembled yet.
            for (number, _) in view.tails(&ledger) {
                self.check_complete(view, &ledger, number);
            }
            self.check_recovered(view, &ledger);
        }
        Ok(())
    }

    /// The digests that the site needs to find differences.
    fn splits(
        &mut self,
        site: &dyn SiteVaultView,
        offer: &proto::Offer,
    ) -> Result<Vec<proto::Split>, TooManyBucketSplits> {
        let mut splits = Vec::new();
        if let Some(theirs) = &offer.settled
            && LedgerSetDigest::from_proto(theirs) != Some(site.digest(&self.offered))
            && theirs.count > 0
        {
            let ours = site.settled(&self.offered);
            let whole = ours.digest().count == 0 || theirs.count <= UNSPLIT_BUCKET_LEDGERS_MAX;
            splits.push(ours.split(LedgerBucket::ALL, whole));
            // Each level of the tree has at most as many buckets as the site has ledgers.
            self.splits_left = theirs.count.min(SPLITS_MAX);
            self.settled = Some(ours);
        }
        for bucket in &offer.split {
            let Some(ours) = &self.settled else { break };
            let Some(bucket) = LedgerBucket::from_proto(bucket) else { continue };
            self.splits_left = self.splits_left.checked_sub(1).ok_or(TooManyBucketSplits)?;
            splits.push(ours.split(bucket, false));
        }
        Ok(splits)
    }

    /// Answers an offer, in messages far below the frame limit.
    fn have(&mut self, view: &dyn VaultView, ledgers: &[LedgerId], splits: Vec<proto::Split>, last: bool) {
        let (mut have, mut bytes, mut names) = (proto::Have::default(), 0, LedgerNameCodec::default());
        for ledger in ledgers {
            let mut held = self.peer.ledger_held(view, ledger);
            let overflow = Overflow::split_off(&mut held);
            let more = held.encoded_len() + NAME_BYTES_MAX;
            if bytes + more > HAVE_BYTES && !have.ledgers.is_empty() {
                self.send_control(proto::hub_message::Kind::Have(std::mem::take(&mut have)));
                (bytes, names) = (0, LedgerNameCodec::default());
            }
            bytes += more;
            held.ledger = Some(names.write(ledger));
            have.ledgers.push(held);
            if let Some(Overflow { acked, received }) = overflow {
                self.send_control(proto::hub_message::Kind::Have(std::mem::take(&mut have)));
                bytes = 0;
                names = LedgerNameCodec::default();
                self.ack(ledger, &acked, proto::Durability::Node);
                self.tell_received(ledger, &received);
            }
        }
        for some in splits.chunks(SPLITS_PER_HAVE) {
            if !have.ledgers.is_empty() || !have.splits.is_empty() {
                self.send_control(proto::hub_message::Kind::Have(std::mem::take(&mut have)));
            }
            have.splits = some.to_vec();
        }
        have.last = last;
        self.send_control(proto::hub_message::Kind::Have(have));
    }

    /// All parts of a recovered segment may be stored under its old name, so that none will arrive under
    /// the new one. Recovered segments are always the first ones of a ledger.
    fn check_recovered(&mut self, view: &dyn VaultView, ledger: &LedgerId) {
        let held = view.held(ledger);
        if held.contains_all(0..view.ledger(ledger).0.0) {
            return;
        }
        for number in (0..).map(SegmentNumber) {
            let Some(known) = view.segment(ledger, number) else { return };
            let Some(before) = known.recovered_from else { return };
            if !held.contains(known.seq.0) {
                self.aliases.insert(before, (ledger.clone(), number));
                self.check_complete(view, ledger, number);
            }
        }
    }

    /// The site opened a ledger while connected.
    pub fn opened(&mut self, ledger: LedgerId) {
        self.ledgers.insert(ledger);
    }

    /// The entries from `first` on are durable.
    pub fn entries_stored(&mut self, view: &dyn VaultView, ledger: &LedgerId, first: Seq, entries: &[Entry]) {
        let (mut done, mut without_footage) = (RangeSet::new(), RangeSet::new());
        let held = view.held(ledger);
        for (seq, entry) in (first.0..).zip(entries) {
            let Some(segment) = entry.segment() else {
                without_footage.insert_one(seq);
                continue;
            };
            if held.contains(seq) {
                done.insert_one(seq);
                continue;
            }
            let number = SegmentNumber(segment.number);
            match view.segment(ledger, number).and_then(|known| known.recovered_from) {
                Some(before) => {
                    self.resend_if_used_up(view, &before, ledger, number);
                    self.aliases.insert(before, (ledger.clone(), number));
                }
                // The old name isn't usable, so the parts that the site assumes to be here aren't.
                None if segment.recovered_from.is_some() => self.resend(ledger, number),
                None => {}
            }
            self.check_complete(view, ledger, number);
        }
        self.confirm(view, ledger, &done, &without_footage);
    }

    /// A `Pruned` for these entries is durable.
    pub fn pruned_stored(&mut self, view: &dyn VaultView, ledger: &LedgerId, seqs: &RangeSet) {
        let settled = self.peer.durable(view, ledger).union(&view.gone(ledger));
        let safe = seqs.intersection(&settled).difference(&self.peer.received(view, ledger));
        self.ack(ledger, &safe, proto::Durability::Node);
    }

    /// These entries are in the object store now, whichever node has uploaded them. Naming more does no harm: only what is
    /// durable is acknowledged.
    pub fn on_stored(&mut self, view: &dyn VaultView, ledger: &LedgerId, seqs: &RangeSet) {
        if self.peer != Peer::Node && self.ledgers.contains(ledger) {
            self.ack(ledger, &seqs.intersection(&view.durable(ledger)), proto::Durability::Shared);
        }
    }

    /// Parts of segments are durable in the tail journal.
    pub fn parts_stored(&mut self, view: &dyn VaultView, stored: &[(LedgerId, SegmentNumber, RangeSet)]) {
        let acked = stored
            .iter()
            .map(|(ledger, segment, parts)| proto::TailAcked {
                ledger: Some(ledger.to_proto()),
                segment: segment.0,
                parts: parts.to_proto(),
            })
            .collect();
        self.send_control(proto::hub_message::Kind::TailAck(proto::TailAck { acked }));
        for (ledger, number, _) in stored {
            self.check_complete(view, ledger, *number);
            if let Some((ledger, number)) = self.aliases.get(&(ledger.clone(), *number)).cloned() {
                self.check_complete(view, &ledger, number);
            }
        }
    }

    /// Parts of an unfinished segment were salvaged, and have left the journal. The site sends them again if it completes the
    /// segment after all.
    pub fn on_parts_salvaged(&mut self, ledger: &LedgerId, number: SegmentNumber) {
        if self.ledgers.contains(ledger) {
            self.resend(ledger, number);
        }
        // A recovered segment was counting on these parts.
        if let Some((later, number)) = self.aliases.get(&(ledger.clone(), number)).cloned() {
            self.resend(&later, number);
        }
    }

    /// The vault's copy of a segment is damaged. The site may still have it.
    pub fn on_segment_damaged(
        &mut self,
        view: &dyn VaultView,
        ledger: &LedgerId,
        number: SegmentNumber,
        seq: Seq,
    ) {
        if self.ledgers.insert(ledger.clone()) {
            // The ledger was part of a digest until now: send the site what is left of it.
            self.have(view, std::slice::from_ref(ledger), Vec::new(), false);
        } else {
            let lost = proto::Lost { ledger: Some(ledger.to_proto()), seq: seq.0, segment: number.0 };
            self.send_control(proto::hub_message::Kind::Lost(lost));
        }
    }

    /// Requests footage from the site. Call it after the site's offer is complete. Nothing is requested
    /// twice in one connection.
    pub fn want(&mut self, view: &dyn VaultView, ledger: &LedgerId, seqs: &RangeSet) {
        let known = self.wanted.entry(ledger.clone()).or_default();
        let new = seqs.difference(known);
        if new.is_empty() {
            return;
        }
        *known = known.union(&new);
        if self.ledgers.insert(ledger.clone()) {
            // The ledger was part of a digest: send the site what the vault has of it.
            self.have(view, std::slice::from_ref(ledger), Vec::new(), false);
        }
        for seqs in new.to_proto().chunks(WANT_RANGES_MAX) {
            let want = proto::Want { ledger: Some(ledger.to_proto()), seqs: seqs.to_vec() };
            self.send_control(proto::hub_message::Kind::Want(want));
        }
    }

    /// The caller has assembled a segment, or failed to.
    pub fn handle_assembly_result(
        &mut self,
        view: &dyn VaultView,
        ledger: &LedgerId,
        number: SegmentNumber,
        seq: Seq,
        completion: AssemblyResult,
    ) {
        self.completing.remove(&(ledger.clone(), number));
        match completion {
            AssemblyResult::Held => {
                self.aliases.retain(|_, current| current != &(ledger.clone(), number));
                self.confirm(view, ledger, &RangeSet::from(seq.0..seq.0 + 1), &RangeSet::new());
                if let Some((later, number)) = self.aliases.get(&(ledger.clone(), number)).cloned() {
                    self.resend(&later, number);
                }
            }
            AssemblyResult::Mismatch => self.resend(ledger, number),
            AssemblyResult::Failed => {}
        }
    }

    fn send_control(&mut self, kind: proto::hub_message::Kind) {
        self.out.push_back(HubAction::Control(proto::HubMessage { kind: Some(kind) }));
    }

    /// These entries were written to this node's disk. Segments that were damaged since are in neither answer.
    fn confirm(&mut self, view: &dyn VaultView, ledger: &LedgerId, segments: &RangeSet, others: &RangeSet) {
        if segments.is_empty() && others.is_empty() {
            return;
        }
        let received = segments.union(others).intersection(&self.peer.received(view, ledger));
        let safe =
            segments.intersection(&self.peer.durable(view, ledger)).union(&others.difference(&received));
        self.ack(ledger, &safe, proto::Durability::Node);
        self.tell_received(ledger, &received.difference(&safe));
    }

    fn tell_received(&mut self, ledger: &LedgerId, seqs: &RangeSet) {
        for seqs in seqs.to_proto().chunks(MESSAGE_RANGES_MAX) {
            let received = proto::Received { ledger: Some(ledger.to_proto()), seqs: seqs.to_vec() };
            self.send_control(proto::hub_message::Kind::Received(received));
        }
    }

    fn ack(&mut self, ledger: &LedgerId, seqs: &RangeSet, class: proto::Durability) {
        for seqs in seqs.to_proto().chunks(MESSAGE_RANGES_MAX) {
            let ack = proto::Ack {
                ledger: Some(ledger.to_proto()),
                seqs: seqs.to_vec(),
                vault: bytes::Bytes::copy_from_slice(&self.vault.0),
                generation: self.generation,
                class: class.into(),
            };
            self.send_control(proto::hub_message::Kind::Ack(ack));
        }
    }

    fn resend(&mut self, ledger: &LedgerId, number: SegmentNumber) {
        let resend = proto::Resend { ledger: Some(ledger.to_proto()), segment: number.0 };
        self.send_control(proto::hub_message::Kind::Resend(resend));
    }

    /// A site that was restored from an older copy of its disk may recover a segment a second time. The
    /// parts under the old name then belong to the segment that was recovered first, and have to be sent
    /// again.
    fn resend_if_used_up(
        &mut self,
        view: &dyn VaultView,
        (before, old): &(LedgerId, SegmentNumber),
        ledger: &LedgerId,
        number: SegmentNumber,
    ) {
        let used = view.segment(before, *old).is_some_and(|known| view.held(before).contains(known.seq.0));
        if used {
            self.resend(ledger, number);
        }
    }

    fn check_complete(&mut self, view: &dyn VaultView, ledger: &LedgerId, number: SegmentNumber) {
        let Some(known) = view.segment(ledger, number) else { return };
        if view.held(ledger).contains(known.seq.0) {
            return;
        }
        let mut parts = view.tail(ledger, number);
        if let Some((before, number)) = &known.recovered_from {
            parts = parts.union(&view.tail(before, *number));
        }
        let complete = parts.contains_all(0..u64::from(known.parts));
        if complete && self.completing.insert((ledger.clone(), number)) {
            self.out.push_back(HubAction::Assemble { ledger: ledger.clone(), number, seq: known.seq });
        }
    }
}

pub fn ledgers_in_offer(offer: &proto::Offer) -> Result<Vec<LedgerId>, NameError> {
    let mut names = LedgerNameCodec::default();
    offer.ledgers.iter().map(|state| names.read(state.ledger.as_ref())).collect()
}
