//! Drives the site's replication session: sends its messages, reads parts from disk and stores acks. As in the real
//! sender, the data in flight is bounded.

use std::collections::VecDeque;

use prost::Message;
use wire::session::site::{LivePart, SiteAction, SiteSession, SiteSessionLimits, ledgers_in_have};
use wire::{LedgerId, SegmentNumber, proto};

use crate::event::Event;
use crate::indices::{ConnIx, PlaceIx};
use crate::message::{PartMessage, Up};
use crate::reach::State;
use crate::state::conn::{BACKLOG_LANE, BACKLOG_LANES, Conn, End, LIVE_LANE};
use crate::state::place::{Job, Uplink};
use crate::time::secs;
use crate::violation::Invariant;
use crate::world::World;

impl World {
    /// Dials the vault, retrying until it is reachable.
    pub fn dial(&mut self, ix: PlaceIx) {
        let place = &self.places[ix.index()];
        let Some(run) = place.run.as_ref().filter(|run| run.uplink.is_none()) else { return };
        let vault = &self.vaults[self.vault_of(place.site).index()];
        let (node, hub, incarnation) = (place.node, vault.node, run.incarnation);
        let there = self.stage.node(hub);
        let admitted =
            node != place.site.node() || self.hub_of(hub).is_none_or(|hub| self.is_admitted(place.site, hub));
        if there.up && !there.paused && admitted && self.stage.net.quic_flows(node, hub) {
            let hub_incarnation = there.incarnation;
            let wait = 2 * self.stage.net.delay(node, hub) + self.stage.net.delay(hub, node);
            self.stage.after(wait, Event::Connected { place: ix, incarnation, hub_incarnation });
        } else {
            let wait = self.stage.chance.record.span(secs(1), secs(4));
            self.stage.after(wait, Event::Dial { place: ix, incarnation });
        }
    }

    /// Completes the handshake, or redials if the hub has restarted or become unreachable.
    pub fn connected(&mut self, ix: PlaceIx, hub_incarnation: u32) {
        let place = &self.places[ix.index()];
        let vault_ix = self.vault_of(place.site);
        let (node, hub) = (place.node, self.vaults[vault_ix.index()].node);
        if !self.stage.is_alive(hub, hub_incarnation) || !self.stage.net.quic_flows(node, hub) {
            return self.dial(ix);
        }
        let conn = ConnIx(u32::try_from(self.stage.conns.len()).unwrap_or(u32::MAX));
        self.stage.conns.push(Conn::new(ix, vault_ix, node, hub));
        self.stage.open_conns.push(conn);
        self.accept(vault_ix, ix, conn);
        let params = &self.stage.params;
        let limits = SiteSessionLimits {
            live_age_max: params.live_age_max,
            backlog_jobs: params.backlog_jobs,
            entries_per_message: params.entries_per_message,
        };
        let place = &mut self.places[ix.index()];
        let since = self.stage.instant(place.node);
        let Some(run) = &mut place.run else { return };
        let facts = place.archive.rows.keys().filter_map(|ledger| place.archive.facts(ledger)).collect();
        let hello = proto::Hello { policies: params.policies().to_proto(), ..Default::default() };
        let mut session = SiteSession::new(hello, facts, limits);
        session.set_window(true);
        for stream in &run.streams {
            for (number, file) in &stream.files {
                for part in 0..file.synced {
                    session.part_recorded(&stream.ledger, LivePart { segment: *number, part, since });
                }
            }
        }
        run.uplink = Some(Uplink { conn, session, jobs: VecDeque::new(), in_flight: 0, turn: 0 });
        let host = self.name_of(ix);
        self.stage.log(|| format!("{host} is connected to its vault"));
        self.pump_site(ix);
    }

    /// Handles a message from the vault.
    pub fn site_receives(&mut self, conn: ConnIx, message: proto::HubMessage) {
        let ix = self.stage.conns[conn.0 as usize].place;
        let place = &mut self.places[ix.index()];
        let archive = &place.archive;
        let Some(uplink) = place.run.as_mut().and_then(|run| run.uplink.as_mut()) else { return };
        if let Some(proto::hub_message::Kind::Have(have)) = &message.kind {
            let reported = ledgers_in_have(have).unwrap_or_default();
            let knows_more = reported.iter().zip(&have.ledgers).any(|(ledger, held)| {
                archive.rows.get(ledger).is_some_and(|row| held.next > row.entries.len() as u64)
            });
            self.stage.reach.note_if(knows_more, State::HubKnowsMore);
        }
        let handled = uplink.session.handle_message(message, &|ledger, next| archive.head_at(ledger, next));
        if let Err(error) = handled {
            self.stage.violate(Invariant::Own, format!("invalid message from the vault: {error}"));
        }
        self.pump_site(ix);
    }

    /// Executes the session's outputs and sends parts.
    pub fn pump_site(&mut self, ix: PlaceIx) {
        self.drain_site_outputs(ix);
        self.send_parts(ix);
    }

    fn drain_site_outputs(&mut self, ix: PlaceIx) {
        loop {
            let place = &mut self.places[ix.index()];
            let Some(uplink) = place.run.as_mut().and_then(|run| run.uplink.as_mut()) else { return };
            let Some(output) = uplink.session.poll_output() else { return };
            let conn = uplink.conn;
            match output {
                SiteAction::Control(message) => self.stage.send_up(conn, 0, Up::Control(message)),
                SiteAction::Entries { ledger, seqs } => {
                    let Some(row) = place.archive.rows.get(&ledger) else { continue };
                    let message = entries(&ledger, seqs, &row.entries);
                    self.stage.send_up(conn, 0, Up::Control(message));
                }
                SiteAction::Backlog { ledger, seq, .. } => {
                    uplink.jobs.push_back(Job { ledger, seq, parts: None })
                }
                SiteAction::Acked { ledger, seqs, all } => {
                    if let Some(row) = place.archive.rows.get_mut(&ledger) {
                        row.acked = if all { seqs } else { row.acked.union(&seqs) };
                    }
                }
                SiteAction::Received { .. } | SiteAction::TailAcked { .. } => {}
                SiteAction::Quarantined { ledger, detail } => {
                    self.stage.violate(Invariant::Acked, format!("{ledger} is quarantined: {detail}"));
                }
                SiteAction::Refused(refuse) => {
                    self.stage.violate(Invariant::Own, format!("refused: {}", refuse.detail));
                }
            }
        }
    }

    /// Sends parts until the window is full, live parts first.
    pub fn send_parts(&mut self, ix: PlaceIx) {
        while let Some((lane, conn, message)) = self.next_part(ix) {
            self.stage.send_up(conn, lane, Up::Part(message));
        }
    }

    fn next_part(&mut self, ix: PlaceIx) -> Option<(u8, ConnIx, PartMessage)> {
        let window = self.stage.params.window;
        loop {
            let place = &mut self.places[ix.index()];
            let now = self.stage.instant(place.node);
            let run = place.run.as_mut()?;
            let uplink = run.uplink.as_mut().filter(|uplink| uplink.in_flight < window)?;
            for turn in 0..run.streams.len() {
                let index = (uplink.turn + turn) % run.streams.len();
                let ledger = &run.streams[index].ledger;
                let Some(row) = place.archive.rows.get(ledger) else { continue };
                let Some(live) = uplink.session.next_live(ledger, now) else { continue };
                let parts = place.archive.parts(row.known, live.segment);
                let Some(data) = parts.and_then(|parts| parts.get(live.part as usize)) else {
                    uplink.session.on_live_send_failed(ledger, &live);
                    continue;
                };
                uplink.turn = index + 1;
                uplink.in_flight += 1;
                let ledger = ledger.clone();
                let lane = LIVE_LANE + u8::try_from(index).unwrap_or(0) % (BACKLOG_LANE - LIVE_LANE);
                let part = live.part;
                let message = PartMessage { ledger, number: live.segment, part, data: data.clone() };
                return Some((lane, uplink.conn, message));
            }
            let job = uplink.jobs.front_mut()?;
            let row = place.archive.rows.get(&job.ledger)?;
            if job.parts.is_none() {
                let entry = row.entries.get(usize::try_from(job.seq.0).unwrap_or(usize::MAX));
                let parts = entry.and_then(|entry| entry.segment()).map(|segment| {
                    let missing = uplink.session.missing(&job.ledger, segment);
                    (SegmentNumber(segment.number), missing.values().collect())
                });
                job.parts = Some(parts.unwrap_or_default());
            }
            let next = job.parts.as_mut().and_then(|(number, parts)| Some((*number, parts.pop_front()?)));
            let Some((number, part)) = next else {
                uplink.session.backlog_sent(&job.ledger, job.seq);
                uplink.jobs.pop_front();
                self.drain_site_outputs(ix);
                continue;
            };
            let parts = place.archive.parts(row.known, number);
            let Some(data) = usize::try_from(part).ok().and_then(|part| parts?.get(part)) else { continue };
            uplink.in_flight += 1;
            let lane = BACKLOG_LANE + u8::try_from(job.seq.0 % u64::from(BACKLOG_LANES)).unwrap_or(0);
            let part = u32::try_from(part).unwrap_or(u32::MAX);
            let message = PartMessage { ledger: job.ledger.clone(), number, part, data: data.clone() };
            return Some((lane, uplink.conn, message));
        }
    }

    /// Frees a slot in the send window after a part has arrived.
    pub fn free_send_slot(&mut self, conn: ConnIx) {
        let ix = self.stage.conns[conn.0 as usize].place;
        let run = self.places[ix.index()].run.as_mut();
        let Some(uplink) = run.and_then(|run| run.uplink.as_mut()).filter(|uplink| uplink.conn == conn)
        else {
            return;
        };
        uplink.in_flight = uplink.in_flight.saturating_sub(1);
        self.send_parts(ix);
    }

    /// Closes the site's end and schedules a reconnect.
    pub fn uplink_lost(&mut self, conn: ConnIx) {
        let ix = self.stage.conns[conn.0 as usize].place;
        self.stage.close(conn, End::Site);
        let Some(run) = self.places[ix.index()].run.as_mut() else { return };
        let incarnation = run.incarnation;
        if run.uplink.take_if(|uplink| uplink.conn == conn).is_some() {
            let host = self.name_of(ix);
            self.stage.log(|| format!("{host} drops its connection"));
            let wait = self.stage.chance.record.span(secs(0), secs(2));
            self.stage.after(wait, Event::Dial { place: ix, incarnation });
        }
    }
}

/// Builds an `Entries` message from the entries' original bytes.
fn entries(ledger: &LedgerId, seqs: std::ops::Range<u64>, all: &[wire::entry::Entry]) -> proto::SiteMessage {
    let index = |seq: u64| usize::try_from(seq).unwrap_or(usize::MAX).min(all.len());
    let entries = &all[index(seqs.start)..index(seqs.end)];
    let batch = proto::EntryBatch {
        entries: entries.iter().map(|entry| entry.bytes().clone()).collect(),
        receipts: Vec::new(),
    };
    let message = proto::Entries {
        ledger: Some(ledger.to_proto()),
        first_seq: seqs.start,
        count: u32::try_from(entries.len()).unwrap_or(u32::MAX),
        batch: batch.encode_to_vec().into(),
        ..Default::default()
    };
    proto::SiteMessage { kind: Some(proto::site_message::Kind::Entries(message)) }
}
