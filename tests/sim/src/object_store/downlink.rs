//! A node's end of a session: the daemon's session, vault and preparations, without QUIC.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use archive::{ArchiveEvent, LedgerSender};
use bytes::Bytes;
use media::read::fragment_info;
use tokio::sync::mpsc::UnboundedReceiver;
use vault::Vault;
use vault::journal::NewJournalPart;
use vault::salvage::salvage_unfinished_segments;
use wire::proto::{self, hub_message, site_message};
use wire::session::hub::{HubAction, HubSession, Peer, VaultView, ledgers_in_offer};
use wire::transport::SiteCertificate;
use wire::{LedgerId, OriginId, RangeSet, SegmentNumber, Seq, UnixMicros};

use super::event::{Event, Outbox, Up};
use super::machine::{TrueTime, in_no_time};
use super::node::Parts;

pub(super) struct Connection {
    pub(super) site: usize,
    pub(super) id: u64,
    pub(super) origin: OriginId,
    pub(super) peer: Peer,
    pub(super) outbox: Outbox,
    pub(super) site_clock: TrueTime,
}

struct Downlink {
    connection: Connection,
    by: LedgerSender,
    vault: Vault,
    session: HubSession,
    /// How many entries the site has offered. `None` once they are all here.
    offered: Option<BTreeMap<LedgerId, u64>>,
}

/// Until the site leaves, or has to begin again.
pub(super) async fn serve(
    node: Parts,
    connection: Connection,
    mut messages: UnboundedReceiver<Up>,
) -> Result<()> {
    let (site, turn) = &node.sessions[connection.site];
    let _turn = turn.lock().await;
    node.clock.note_site(
        &SiteCertificate { site: site.clone(), issued: UnixMicros(1) },
        connection.site_clock.wall(),
    );
    node.clock.settled().await;
    if let Some(keeper) = node.keepers.wait_for_keeper(site).await {
        bail!("redirected to {keeper}");
    }
    node.storage.prepare_site(site).await?;
    node.keepers.wait_for_salvage().await;
    node.keepers.ask_other_nodes(site).await;
    let mut outdated = std::pin::pin!(node.keepers.until_session_is_outdated(site));

    let (mut events, (id, generation)) = (node.vault.archive().events(), node.vault.archive().identity());
    let (by, session) = (LedgerSender::agent(site), HubSession::new(id, generation, connection.peer));
    let mut downlink =
        Downlink { connection, by, vault: node.vault.clone(), session, offered: Some(BTreeMap::new()) };
    let welcome = proto::Welcome { vault: Bytes::copy_from_slice(&id.0), generation, ..Default::default() };
    downlink.send(proto::HubMessage { kind: Some(hub_message::Kind::Welcome(welcome)) });
    loop {
        tokio::select! {
            biased;
            () = &mut outdated => bail!("other nodes have more or less of its footage"),
            event = events.recv() => {
                if let ArchiveEvent::Stored { ledger, seqs } | ArchiveEvent::Freed { ledger, seqs } = event? {
                    in_no_time(downlink.acknowledge(&ledger, &seqs)).await;
                }
            }
            message = messages.recv() => {
                let Some(message) = message else { return Ok(()) };
                in_no_time(downlink.receive(message)).await?;
            }
        }
    }
}

impl Downlink {
    async fn receive(&mut self, message: Up) -> Result<()> {
        let (vault, site) = (&self.vault.clone(), self.by.site.clone());
        match message {
            Up::Control(message) => {
                if let Some(site_message::Kind::Offer(offer)) = &message.kind {
                    self.offer(offer).await?;
                }
            }
            Up::Entries { ledger, first, entries } => {
                vault.store_entries(&site, &ledger, first, entries.clone()).await?;
                self.session.entries_stored(vault, &ledger, first, &entries);
            }
            Up::Part { ledger, number, part, data } => {
                let (start, end, key) = match fragment_info(&data) {
                    Ok(info) => (UnixMicros(info.first_arrival_us), UnixMicros(info.end_us), info.key),
                    Err(_) => (UnixMicros::MAX, UnixMicros::MIN, false),
                };
                let new = NewJournalPart {
                    site,
                    ledger: ledger.clone(),
                    segment: number,
                    part,
                    start,
                    end,
                    key,
                    data,
                };
                vault.store_part(&new).await?;
                let parts = RangeSet::from(u64::from(part)..u64::from(part) + 1);
                self.session.parts_stored(vault, &[(ledger.clone(), number, parts)]);
                self.forget_parts(&ledger, number, &vault.held(&ledger)).await;
            }
        }
        self.carry_out().await;
        let is_compared = |offered: &mut BTreeMap<LedgerId, u64>| {
            self.session.is_offer_complete()
                && offered.iter().all(|(ledger, next)| vault.ledger(ledger).0.0 >= *next)
        };
        if self.offered.take_if(is_compared).is_some() {
            salvage_unfinished_segments(vault, &self.by, self.connection.origin).await?;
        }
        Ok(())
    }

    async fn offer(&mut self, offer: &proto::Offer) -> Result<()> {
        let (vault, by, ledgers) = (&self.vault, &self.by, ledgers_in_offer(offer)?);
        for (ledger, state) in ledgers.iter().zip(&offer.ledgers) {
            vault.claim(by, ledger, state).await?;
            if let Some(offered) = &mut self.offered {
                offered.insert(ledger.clone(), state.next);
            }
        }
        let partial =
            Vec::from_iter(vault.unfinished_ledgers(by).into_iter().filter(|_| offer.settled.is_some()));
        self.session.handle_offer((vault, &vault.sender_view(by)), ledgers.clone(), partial, offer)?;
        if offer.settled.is_some() {
            vault.end_earlier_ledgers(by, self.connection.origin, &ledgers.into_iter().collect()).await?;
        }
        Ok(())
    }

    /// These are stored or have expired, by an index object of any node.
    async fn acknowledge(&mut self, ledger: &LedgerId, seqs: &RangeSet) {
        let Some(record) = self.vault.archive().ledger(ledger).filter(|_| self.session.knows(ledger)) else {
            return;
        };
        let stored = seqs.intersection(&record.stored().union(&record.expired()));
        self.session.on_stored(&self.vault, ledger, &stored);
        for (number, _) in self.vault.tails(ledger) {
            self.forget_parts(ledger, number, &stored).await;
        }
        self.carry_out().await;
    }

    /// If the segment is among `seqs`, it needs no parts.
    async fn forget_parts(&mut self, ledger: &LedgerId, number: SegmentNumber, seqs: &RangeSet) {
        if let Some(known) = self.vault.segment(ledger, number).filter(|known| seqs.contains(known.seq.0)) {
            self.assemble(ledger, number, known.seq).await;
        }
    }

    async fn assemble(&mut self, ledger: &LedgerId, number: SegmentNumber, seq: Seq) {
        let result = self.vault.assemble_segment(ledger, number, seq).await;
        self.session.handle_assembly_result(&self.vault, ledger, number, seq, result);
    }

    async fn carry_out(&mut self) {
        while let Some(action) = self.session.poll_output() {
            match action {
                HubAction::Control(message) => self.send(message),
                HubAction::Assemble { ledger, number, seq } => self.assemble(&ledger, number, seq).await,
            }
        }
    }

    fn send(&self, message: proto::HubMessage) {
        let Connection { site, id, outbox, .. } = &self.connection;
        let _ = outbox.send(Event::Down { site: *site, connection: *id, message: Box::new(message) }); // the run has ended
    }
}
