//! A node's end of a session.

use bytes::Bytes;
use wire::proto::{self, hub_message, site_message};
use wire::session::hub::{HubAction, HubSession, Peer, VaultView, ledgers_in_offer};
use wire::{LedgerId, RangeSet, SegmentNumber};

use super::event::{Assembly, Event, NodeEvent, Up};
use super::world::{Downlink, Node, StoreWorld};
use crate::mutant::Mutant;
use crate::reach::State;
use crate::violation::Invariant;

const GENERATION: u64 = 1;

impl StoreWorld {
    pub(super) fn receive_at_node(&mut self, node: usize, site: usize, connection: u64, message: Up) {
        if let Up::Control(proto::SiteMessage { kind: Some(site_message::Kind::Hello(hello)) }) = &message {
            return self.accept(node, site, connection, hello);
        }
        let Node { disks, downlinks, .. } = &mut self.nodes[node];
        let downlink = downlinks.get_mut(&site).filter(|downlink| downlink.connection == connection);
        let (Some(Downlink { session, .. }), index) = (downlink, &mut disks.sites[site]) else { return };
        match message {
            Up::Control(proto::SiteMessage { kind: Some(site_message::Kind::Offer(offer)) }) => {
                let ledgers = ledgers_in_offer(&offer).unwrap_or_default();
                for ledger in &ledgers {
                    let is_received = !index.open(ledger).record.received().is_empty();
                    self.reach.note_if(is_received && !self.sites[site].knows_received, State::ToldAsTails);
                }
                if let Err(error) = session.handle_offer((index, index), ledgers, Vec::new(), &offer) {
                    self.violate(Invariant::Equal, format!("h{node} refuses s{site}: {error}"));
                }
            }
            Up::Control(_) => {}
            Up::Entries { ledger, first, entries } => {
                index.take_entries(&ledger, first, &entries);
                session.entries_stored(index, &ledger, first, &entries);
            }
            Up::Part { ledger, number, part, data } => {
                index.journal.entry((ledger.clone(), number)).or_default().insert(part, data);
                let parts = RangeSet::from(u64::from(part)..u64::from(part) + 1);
                session.parts_stored(index, &[(ledger.clone(), number, parts)]);
                let held = index.held(&ledger);
                self.forget_parts(node, site, (&ledger, number), &held);
            }
        }
        self.pump_node(node, site);
    }

    fn accept(&mut self, node: usize, site: usize, connection: u64, hello: &proto::Hello) {
        let Node { disks, downlinks, .. } = &mut self.nodes[node];
        if downlinks.get(&site).is_some_and(|newer| newer.connection > connection) {
            return;
        }
        let peer = if self.mutant == Some(Mutant::AckOnReceipt) { Peer::Node } else { Peer::site(hello) };
        let session = HubSession::new(disks.vault, GENERATION, peer);
        downlinks.insert(site, Downlink { connection, session, busy_until: self.now });
        let vault = Bytes::copy_from_slice(&disks.vault.0);
        let welcome = proto::Welcome { vault, generation: GENERATION, ..Default::default() };
        self.send_down(node, site, proto::HubMessage { kind: Some(hub_message::Kind::Welcome(welcome)) });
    }

    /// These are stored or have expired, by an index object of any node.
    pub(super) fn acknowledge(&mut self, node: usize, site: usize, ledger: &LedgerId, seqs: &RangeSet) {
        let Node { disks, downlinks, .. } = &mut self.nodes[node];
        let (Some(downlink), index) = (downlinks.get_mut(&site), &disks.sites[site]) else { return };
        downlink.session.on_stored(index, ledger, seqs);
        for (number, _) in index.tails(ledger) {
            self.forget_parts(node, site, (ledger, number), seqs);
        }
        self.pump_node(node, site);
    }

    /// If the segment is among `seqs`, it needs no parts.
    fn forget_parts(
        &mut self,
        node: usize,
        site: usize,
        (ledger, number): (&LedgerId, SegmentNumber),
        seqs: &RangeSet,
    ) {
        let segment = self.nodes[node].disks.sites[site].segment(ledger, number);
        let Some(seq) = segment.map(|segment| segment.seq).filter(|seq| seqs.contains(seq.0)) else { return };
        let Some(connection) = self.nodes[node].downlinks.get(&site).map(|downlink| downlink.connection)
        else {
            return;
        };
        let assembly = Assembly { site, connection, ledger: ledger.clone(), number, seq };
        self.tell(self.process(node), NodeEvent::Assembled(assembly));
    }

    pub(super) fn finish_assembly(&mut self, node: usize, assembly: &Assembly) {
        let &Assembly { site, connection, ref ledger, number, seq } = assembly;
        let Node { disks, downlinks, .. } = &mut self.nodes[node];
        let result = disks.sites[site].assemble(ledger, number, seq);
        if let Some(downlink) = downlinks.get_mut(&site).filter(|downlink| downlink.connection == connection)
        {
            downlink.session.handle_assembly_result(&disks.sites[site], ledger, number, seq, result);
        }
        self.check_stays_expired(node, site, ledger);
        self.pump_node(node, site);
    }

    fn pump_node(&mut self, node: usize, site: usize) {
        while let Some(downlink) = self.nodes[node].downlinks.get_mut(&site) {
            match downlink.session.poll_output() {
                None => return,
                Some(HubAction::Control(message)) => self.send_down(node, site, message),
                Some(HubAction::Assemble { ledger, number, seq }) => {
                    let assembly = Assembly { site, connection: downlink.connection, ledger, number, seq };
                    self.tell(self.process(node), NodeEvent::Assembled(assembly));
                }
            }
        }
    }

    fn send_down(&mut self, node: usize, site: usize, message: proto::HubMessage) {
        let earliest = self.now + self.latency();
        let Some(downlink) = self.nodes[node].downlinks.get_mut(&site) else { return };
        downlink.busy_until = downlink.busy_until.max(earliest);
        let event = Event::Down { site, connection: downlink.connection, message: Box::new(message) };
        self.queue.put(downlink.busy_until, event);
    }
}
