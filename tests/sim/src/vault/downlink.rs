//! Drives the hub's replication session: receives messages, persists their contents and sends replies.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use prost::Message;
use wire::commit::CommitStep;
use wire::entry::Entry;
use wire::proto::{self, hub_message, site_message};
use wire::session::hub::{AssemblyResult, HubAction, HubSession, Peer, ledgers_in_offer};
use wire::{LedgerId, RangeSet, SegmentNumber, Seq};

use super::published::Published;
use crate::event::Event;
use crate::indices::{ConnIx, PlaceIx, VaultIx};
use crate::message::{PartMessage, Up};
use crate::mutant::Mutant;
use crate::reach::State;
use crate::state::conn::End;
use crate::state::store::PlaceView;
use crate::state::vault::{Downlink, Vault, VaultChange};
use crate::violation::Invariant;
use crate::world::World;

impl Vault {
    /// The downlink for `conn`, if the vault's end is still open.
    pub fn downlink(&mut self, conn: ConnIx) -> Option<&mut Downlink> {
        self.downlinks.values_mut().find(|downlink| downlink.conn == conn)
    }
}

impl World {
    /// Accepts a connection, replacing any existing one from the same place.
    pub fn accept(&mut self, ix: VaultIx, place: PlaceIx, conn: ConnIx) {
        let vault = &mut self.vaults[ix.index()];
        let session = HubSession::new(vault.id, vault.generation, Peer::Site);
        let new = Downlink { conn, session, early: VecDeque::new(), offers: Vec::new() };
        if let Some(replaced) = vault.downlinks.insert(place, new) {
            self.stage.reach.note(State::Replaced);
            self.stage.close(replaced.conn, End::Hub);
        }
    }

    /// Handles a message from a site.
    pub fn hub_receives(&mut self, conn: ConnIx, message: Up) {
        let ix = self.stage.conns[conn.0 as usize].vault;
        let vault = &mut self.vaults[ix.index()];
        let site = vault.site;
        let Some(downlink) = vault.downlinks.values_mut().find(|downlink| downlink.conn == conn) else {
            return;
        };
        match message {
            Up::Part(part) => {
                if downlink.session.knows(&part.ledger) {
                    self.journal_part(ix, conn, part);
                } else {
                    self.stage.reach.note(State::EarlyPart);
                    downlink.early.push_back(part);
                }
                self.free_send_slot(conn);
            }
            Up::Control(message) => match message.kind {
                Some(site_message::Kind::Hello(_)) => {
                    let welcome = proto::Welcome {
                        vault: Bytes::copy_from_slice(&vault.id.0),
                        generation: vault.generation,
                        ..Default::default()
                    };
                    let message = proto::HubMessage { kind: Some(hub_message::Kind::Welcome(welcome)) };
                    self.stage.send_down(conn, message);
                }
                Some(site_message::Kind::Offer(offer)) => {
                    downlink.offers.push(offer);
                    self.answer_offers(ix, self.stage.conns[conn.0 as usize].place);
                }
                Some(site_message::Kind::Opened(opened)) => {
                    let state = opened.ledger.and_then(|state| state.ledger);
                    let Ok(ledger) = LedgerId::from_proto(state.as_ref()) else { return };
                    let place = self.stage.conns[conn.0 as usize].place;
                    vault.store.claim(&ledger, self.stage.oracle.ledger(&ledger, site), place);
                    downlink.session.opened(ledger);
                    self.take_early(ix, conn);
                }
                Some(site_message::Kind::Entries(entries)) => self.receive_entries(ix, conn, &entries),
                _ => {}
            },
        }
        self.pump_hub(ix, conn);
    }

    /// Answers a place's offers once none of its segments are being assembled. Otherwise an assembly could consume
    /// parts that the answer reports as present.
    pub fn answer_offers(&mut self, ix: VaultIx, place: PlaceIx) {
        let vault = &mut self.vaults[ix.index()];
        let Some(downlink) = vault.downlinks.get_mut(&place) else { return };
        if vault.completing.contains_key(&place) {
            self.stage.reach.note_if(!downlink.offers.is_empty(), State::OfferWaits);
            return;
        }
        let (conn, policies) = (downlink.conn, self.stage.params.policies());
        for offer in std::mem::take(&mut downlink.offers) {
            let Ok(ledgers) = ledgers_in_offer(&offer) else { continue };
            for ledger in &ledgers {
                vault.store.claim(ledger, self.stage.oracle.ledger(ledger, vault.site), place);
            }
            let (store, partial_ledgers) = (&vault.store, vault.store.unfinished(place));
            let of_place = PlaceView { store, place, policies: &policies };
            if let Err(error) =
                downlink.session.handle_offer((store, &of_place), ledgers, partial_ledgers, &offer)
            {
                self.stage.violate(Invariant::Own, error.to_string());
            }
        }
        self.take_early(ix, conn);
        self.pump_hub(ix, conn);
    }

    /// Journals buffered parts whose ledger is now known.
    fn take_early(&mut self, ix: VaultIx, conn: ConnIx) {
        let Some(downlink) = self.vaults[ix.index()].downlink(conn) else { return };
        let (known, early) = downlink.early.drain(..).partition(|part| downlink.session.knows(&part.ledger));
        let known: VecDeque<PartMessage> = known;
        downlink.early = early;
        known.into_iter().for_each(|part| self.journal_part(ix, conn, part));
    }

    fn journal_part(&mut self, ix: VaultIx, conn: ConnIx, part: PartMessage) {
        let vault = &mut self.vaults[ix.index()];
        if vault.journal.write((conn, part)) {
            self.begin_journal_sync(ix);
        }
    }

    fn begin_journal_sync(&mut self, ix: VaultIx) {
        let node = self.vaults[ix.index()].node;
        let event = Event::Journal { vault: ix, incarnation: self.stage.node(node).incarnation };
        let wait = self.stage.sync_time(node);
        self.stage.after(wait, event);
    }

    /// Finishes a journal sync and notifies the sessions.
    pub fn journal_synced(&mut self, ix: VaultIx) {
        let vault = &mut self.vaults[ix.index()];
        let (parts, more) = vault.journal.synced();
        let mut stored: BTreeMap<ConnIx, BTreeMap<(LedgerId, SegmentNumber), RangeSet>> = BTreeMap::new();
        for (conn, part) in parts {
            vault.store.take_part(&part.ledger, part.number, part.part, part.data);
            let of_conn = stored.entry(conn).or_default();
            of_conn.entry((part.ledger, part.number)).or_default().insert_one(part.part.into());
        }
        for (conn, stored) in stored {
            let vault = &mut self.vaults[ix.index()];
            let stored: Vec<_> =
                stored.into_iter().map(|((ledger, number), parts)| (ledger, number, parts)).collect();
            if let Some(downlink) = vault.downlinks.values_mut().find(|downlink| downlink.conn == conn) {
                downlink.session.parts_stored(&vault.store, &stored);
            }
            self.pump_hub(ix, conn);
        }
        if more {
            self.begin_journal_sync(ix);
        }
    }

    fn receive_entries(&mut self, ix: VaultIx, conn: ConnIx, message: &proto::Entries) {
        let Ok(ledger) = LedgerId::from_proto(message.ledger.as_ref()) else { return };
        let Ok(batch) = proto::EntryBatch::decode(message.batch.clone()) else { return };
        let entries: Result<Vec<_>, _> = batch.entries.into_iter().map(Entry::decode).collect();
        let first = Seq(message.first_seq);
        match entries {
            Ok(entries) => self.index_change(ix, VaultChange::Entries { conn, ledger, first, entries }),
            Err(error) => {
                self.stage.violate(Invariant::Acked, format!("received a corrupt entry: {error}"));
            }
        }
    }

    /// Writes an index update.
    pub fn index_change(&mut self, ix: VaultIx, change: VaultChange) {
        // Even the mutant can't publish entries early, because the session looks them up in the index.
        if self.acks_before_sync() && matches!(change, VaultChange::Held { .. }) {
            self.publish_change(ix, &change);
        }
        if self.vaults[ix.index()].index.write(change) {
            self.begin_index_sync(ix);
        }
    }

    fn acks_before_sync(&self) -> bool {
        let order = Mutant::order_at_vaults(self.stage.mutant);
        order.iter().find(|step| matches!(step, CommitStep::Publish | CommitStep::WriteIndex))
            == Some(&CommitStep::Publish)
    }

    fn begin_index_sync(&mut self, ix: VaultIx) {
        let node = self.vaults[ix.index()].node;
        let event = Event::Index { vault: ix, incarnation: self.stage.node(node).incarnation };
        let wait = self.stage.sync_time(node);
        self.stage.after(wait, event);
    }

    /// Finishes an index sync, then applies and publishes its changes.
    pub fn index_synced(&mut self, ix: VaultIx) {
        let (changes, more) = self.vaults[ix.index()].index.synced();
        for change in &changes {
            self.apply_change(ix, change);
            self.publish_change(ix, change);
            if let VaultChange::Held { conn, .. } = change {
                self.finish_assembly(ix, *conn);
            }
        }
        if more {
            self.begin_index_sync(ix);
        }
    }

    /// Notifies the originating session that a change is stored.
    fn publish_change(&mut self, ix: VaultIx, change: &VaultChange) {
        let vault = &mut self.vaults[ix.index()];
        let conn = change.conn();
        let Some(downlink) = vault.downlinks.values_mut().find(|downlink| downlink.conn == conn) else {
            return;
        };
        match change {
            VaultChange::Entries { ledger, first, entries, .. } => {
                downlink.session.entries_stored(&vault.store, ledger, *first, entries);
            }
            VaultChange::Held { ledger, number, seq, .. } => {
                let view = Published { store: &vault.store, seq: *seq };
                downlink.session.handle_assembly_result(&view, ledger, *number, *seq, AssemblyResult::Held);
            }
        }
        self.pump_hub(ix, conn);
    }

    /// Applies a durable change to the store.
    pub fn apply_change(&mut self, ix: VaultIx, change: &VaultChange) {
        match change {
            VaultChange::Entries { ledger, first, entries, .. } => self.enter(ix, ledger, *first, entries),
            VaultChange::Held { ledger, number, seq, .. } => {
                let store = &mut self.vaults[ix.index()].store;
                if let Some(row) = store.rows.get_mut(ledger) {
                    row.hold(*seq, store.over_holes_of);
                }
                store.forget(ledger, *number);
            }
        }
    }

    fn enter(&mut self, ix: VaultIx, ledger: &LedgerId, first: Seq, entries: &[Entry]) {
        let vault = &mut self.vaults[ix.index()];
        let site = vault.site;
        let new = match vault.store.take_entries(ledger, first, entries) {
            Ok(new) => new,
            Err(conflict) => {
                let what =
                    format!("{ledger}: seq {} conflicts with a stored entry or follows a hole", conflict.0);
                return self.stage.violate(Invariant::Acked, what);
            }
        };
        for seq in new {
            let index = usize::try_from(seq.0 - first.0).unwrap_or(usize::MAX);
            if let Err(what) = self.stage.oracle.arrived(ledger, site, seq, entries[index].bytes()) {
                self.stage.violate(Invariant::Acked, what);
            }
        }
    }

    /// Executes the session's outputs.
    pub fn pump_hub(&mut self, ix: VaultIx, conn: ConnIx) {
        loop {
            let vault = &mut self.vaults[ix.index()];
            let Some(downlink) = vault.downlinks.values_mut().find(|downlink| downlink.conn == conn) else {
                return;
            };
            let Some(output) = downlink.session.poll_output() else { return };
            match output {
                HubAction::Control(message) => {
                    match &message.kind {
                        Some(hub_message::Kind::Ack(ack)) => self.stage.oracle.acked(vault.id, ack),
                        Some(hub_message::Kind::Resend(_)) => self.stage.reach.note(State::Resend),
                        _ => {}
                    }
                    self.stage.send_down(conn, message);
                }
                HubAction::Assemble { ledger, number, seq } => self.assemble(ix, conn, ledger, number, seq),
            }
        }
    }

    /// Closes the vault's end of a connection.
    pub fn downlink_lost(&mut self, conn: ConnIx) {
        let ix = self.stage.conns[conn.0 as usize].vault;
        self.stage.close(conn, End::Hub);
        self.vaults[ix.index()].downlinks.retain(|_, downlink| downlink.conn != conn);
    }
}
