//! How a site's session handles messages of the hub.

use super::site::{OwnHead, Phase, SiteAction, SiteSession, ledgers_in_have};
use crate::chain::ChainHead;
use crate::id::{LedgerId, NameError, SegmentNumber, Seq, VaultId};
use crate::proto;
use crate::range::RangeSet;

/// The highest number of ranges read from one Want.
pub(super) const WANT_RANGES_MAX: usize = 1000;

/// How often a segment is sent again in one connection. The first time repairs a damaged copy at the hub;
/// if the site's own file is damaged, it must not use up the uplink.
const RESENDS_MAX: u32 = 3;

impl SiteSession {
    /// Handles a message of the hub. `head_at(ledger, next)` returns the site's chain head before entry
    /// `next`.
    pub fn handle_message<H: Into<OwnHead>>(
        &mut self,
        message: proto::HubMessage,
        head_at: &dyn Fn(&LedgerId, Seq) -> H,
    ) -> Result<(), NameError> {
        use proto::hub_message::Kind;
        match message.kind {
            Some(Kind::Welcome(welcome)) => self.handle_welcome(&welcome)?,
            Some(Kind::Have(have)) => {
                self.handle_have(&have, &|ledger, next| head_at(ledger, next).into())?
            }
            Some(Kind::TailAck(ack)) => self.handle_tail_ack(&ack)?,
            Some(Kind::Ack(ack)) => self.handle_ack(&ack)?,
            Some(Kind::Received(received)) => self.handle_received(&received)?,
            Some(Kind::Resend(resend)) => self.handle_resend(&resend)?,
            Some(Kind::Lost(lost)) => self.handle_lost(&lost)?,
            Some(Kind::Want(want)) => self.handle_want(&want)?,
            Some(Kind::Refuse(refuse)) => self.handle_refuse(refuse)?,
            Some(
                Kind::BeatAck(_)
                | Kind::Standing(_)
                | Kind::ScrubRequest(_)
                | Kind::Pairings(_)
                | Kind::Compressed(_)
                | Kind::Receipts(_),
            ) => {} // handled elsewhere
            None => {} // sent by a later version, which must also work without an answer
        }
        Ok(())
    }

    fn handle_welcome(&mut self, welcome: &proto::Welcome) -> Result<(), NameError> {
        self.vault = Some((VaultId::from_bytes(&welcome.vault)?, welcome.generation));
        self.phase = Phase::Offering;
        let offers = self.settled.initial_offers(self.ledgers.values().map(|ledger| &ledger.facts));
        self.offer(offers);
        Ok(())
    }

    fn handle_have(
        &mut self,
        have: &proto::Have,
        head_at: &dyn Fn(&LedgerId, Seq) -> OwnHead,
    ) -> Result<(), NameError> {
        for (ledger, held) in ledgers_in_have(have)?.into_iter().zip(&have.ledgers) {
            self.handle_held(ledger, held, head_at);
        }
        have.splits.iter().for_each(|split| self.settled.handle_split(split));
        if have.last && self.phase == Phase::Offering {
            self.phase = Phase::Running;
            let ledgers: Vec<_> = self.ledgers.keys().cloned().collect();
            ledgers.iter().for_each(|ledger| self.queue_entries(ledger));
        }
        if have.last
            && let Some((found, offers)) = self.settled.next_offers()
        {
            self.add_ledgers(found);
            self.offer(offers);
        }
        Ok(())
    }

    fn handle_held(
        &mut self,
        ledger: LedgerId,
        held: &proto::LedgerHeld,
        head_at: &dyn Fn(&LedgerId, Seq) -> OwnHead,
    ) {
        // The hub may also report ledgers that weren't offered, because it has parts of them.
        let settled = self.settled.take(&ledger);
        self.add_ledgers(settled);
        let Some(view) = self.ledgers.get_mut(&ledger) else { return };
        // If the hub has more entries, this site was restored from an older copy, and the hub misses
        // nothing.
        if held.next <= view.facts.next.0 {
            let differs = match head_at(&ledger, Seq(held.next)) {
                OwnHead::Known(ours) => Some(ours) != ChainHead::from_bytes(&held.head),
                OwnHead::Pruned => false,
                OwnHead::Unknown => true,
            };
            if differs {
                (view.quarantined, view.differs) = (true, true);
                view.live.clear();
                let detail = format!("the hub has different entries at or before seq {}", held.next);
                self.out.push_back(SiteAction::Quarantined { ledger, detail });
                return;
            }
        }
        view.entries_sent = held.next.min(view.facts.next.0);
        // Segments that the hub has deleted were acknowledged, and aren't needed there again.
        view.acked = RangeSet::from_proto(&held.held).union(&RangeSet::from_proto(&held.gone));
        view.requested = view.requested.difference(&view.acked);
        view.owed = view.owed.difference(&view.acked);
        view.owe(self.owed.of(&ledger));
        for tail in &held.tails {
            let parts = view.parts.entry(SegmentNumber(tail.segment)).or_default();
            *parts = parts.union(&RangeSet::from_proto(&tail.parts));
        }
        // Removes queued parts that the hub already has.
        let known: Vec<(u64, RangeSet)> =
            held.tails.iter().map(|tail| (tail.segment, RangeSet::from_proto(&tail.parts))).collect();
        view.live.retain(|part| {
            !known
                .iter()
                .any(|(segment, parts)| *segment == part.segment.0 && parts.contains(part.part.into()))
        });
        let seqs = view.acked.clone();
        self.out.push_back(SiteAction::Acked { ledger: ledger.clone(), seqs, all: true });
        self.change_received(&ledger, |_| RangeSet::from_proto(&held.received));
        if self.phase == Phase::Running {
            self.queue_entries(&ledger);
        }
    }

    fn handle_tail_ack(&mut self, ack: &proto::TailAck) -> Result<(), NameError> {
        for acked in &ack.acked {
            let ledger = LedgerId::from_proto(acked.ledger.as_ref())?;
            let parts = RangeSet::from_proto(&acked.parts);
            self.out.push_back(SiteAction::TailAcked {
                ledger,
                segment: SegmentNumber(acked.segment),
                parts,
            });
        }
        Ok(())
    }

    fn handle_ack(&mut self, ack: &proto::Ack) -> Result<(), NameError> {
        let named = (VaultId::from_bytes(&ack.vault)?, ack.generation);
        if self.vault != Some(named) {
            return Ok(()); // an acknowledgement of another vault doesn't count
        }
        let ledger = LedgerId::from_proto(ack.ledger.as_ref())?;
        let Some(view) = self.ledgers.get_mut(&ledger).filter(|view| !view.differs) else { return Ok(()) };
        let seqs = RangeSet::from_proto(&ack.seqs);
        view.acked = view.acked.union(&seqs);
        view.requested = view.requested.difference(&seqs);
        view.owed = view.owed.difference(&seqs);
        view.forget_arrived(&seqs);
        self.out.push_back(SiteAction::Acked { ledger: ledger.clone(), seqs, all: false });
        self.change_received(&ledger, RangeSet::clone);
        Ok(())
    }

    fn handle_received(&mut self, received: &proto::Received) -> Result<(), NameError> {
        let ledger = LedgerId::from_proto(received.ledger.as_ref())?;
        let seqs = RangeSet::from_proto(&received.seqs);
        self.change_received(&ledger, |known| known.union(&seqs));
        if let Some(view) = self.ledgers.get_mut(&ledger) {
            view.forget_arrived(&seqs);
        }
        Ok(())
    }

    /// Sets what is received, without what is acknowledged, and tells the caller if that is different now.
    fn change_received(&mut self, ledger: &LedgerId, change: impl FnOnce(&RangeSet) -> RangeSet) {
        let Some(view) = self.ledgers.get_mut(ledger).filter(|view| !view.differs) else { return };
        let seqs = change(&view.received).difference(&view.acked);
        if seqs != view.received {
            view.received = seqs.clone();
            self.out.push_back(SiteAction::Received { ledger: ledger.clone(), seqs });
        }
    }

    fn take_back_received(&mut self, ledger: &LedgerId, seq: Seq) {
        self.change_received(ledger, |known| known.difference(&RangeSet::from(seq.0..seq.0 + 1)));
    }

    fn handle_resend(&mut self, resend: &proto::Resend) -> Result<(), NameError> {
        let ledger = LedgerId::from_proto(resend.ledger.as_ref())?;
        if let Some(view) = self.ledgers.get_mut(&ledger) {
            let number = SegmentNumber(resend.segment);
            let times = view.resends.entry(number).or_default();
            *times += 1;
            if *times > RESENDS_MAX {
                return Ok(()); // the site's own file is probably damaged: it stays unacknowledged, and the next session tries again
            }
            view.parts.remove(&number);
            view.sent_whole.remove(number.0..number.0 + 1);
            view.live.retain(|part| part.segment != number);
            match view.seqs.get(&number).copied() {
                Some(seq) => {
                    view.mark_unsent(seq);
                    self.take_back_received(&ledger, seq);
                }
                // The segment was committed before this session began. Check all entries again; nothing is
                // sent for those that the hub has.
                None => {
                    view.sent = RangeSet::new();
                    view.send_again = view.under_way.clone();
                }
            }
        }
        Ok(())
    }

    /// The hub has lost a segment that it had acknowledged or received. It counts as never sent, under both of
    /// its names.
    fn handle_lost(&mut self, lost: &proto::Lost) -> Result<(), NameError> {
        let ledger = LedgerId::from_proto(lost.ledger.as_ref())?;
        let (seq, number) = (Seq(lost.seq), SegmentNumber(lost.segment));
        let Some(view) = self.ledgers.get_mut(&ledger).filter(|view| seq < view.facts.next) else {
            return Ok(());
        };
        view.acked.remove(seq.0..seq.0 + 1);
        view.parts.remove(&number);
        view.sent_whole.remove(number.0..number.0 + 1);
        view.live.retain(|part| part.segment != number);
        view.resends.entry(number).or_default();
        if !view.facts.gone.contains(seq.0) {
            view.seqs.insert(number, seq);
            view.mark_unsent(seq);
            // The hub may have requested it before.
            view.request(&RangeSet::from(seq.0..seq.0 + 1));
        }
        let seqs = view.acked.clone();
        self.out.push_back(SiteAction::Acked { ledger: ledger.clone(), seqs, all: true });
        self.take_back_received(&ledger, seq);
        Ok(())
    }

    /// The hub requests footage. This has no effect for ledgers that it doesn't know from this site, or
    /// that are never sent.
    fn handle_want(&mut self, want: &proto::Want) -> Result<(), NameError> {
        let ledger = LedgerId::from_proto(want.ledger.as_ref())?;
        if let Some(view) = self.ledgers.get_mut(&ledger) {
            let ranges = &want.seqs[..want.seqs.len().min(WANT_RANGES_MAX)];
            view.request(&RangeSet::from_proto(ranges));
        }
        Ok(())
    }

    fn handle_refuse(&mut self, refuse: proto::Refuse) -> Result<(), NameError> {
        if refuse.ledger.is_none() {
            self.out.push_back(SiteAction::Refused(refuse));
            return Ok(());
        }
        let ledger = LedgerId::from_proto(refuse.ledger.as_ref())?;
        if let Some(view) = self.ledgers.get_mut(&ledger) {
            view.quarantined = true;
            view.live.clear();
        }
        self.out.push_back(SiteAction::Quarantined { ledger, detail: refuse.detail });
        Ok(())
    }
}
