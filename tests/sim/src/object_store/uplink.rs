//! A site: it records, follows its keeper, and deletes what is acknowledged.

use tokio::sync::mpsc;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::session::hub::Peer;
use wire::session::site::{LivePart, SiteAction, SiteSession, SiteSessionLimits};
use wire::{LedgerId, OriginId, RangeSet, SegmentNumber, Seq, proto};

use super::downlink::{self, Connection};
use super::event::{Event, Up};
use super::site::{PARTS, SEGMENT, SiteLedger};
use super::world::{Health, StoreWorld, TICK, Uplink};
use crate::mutant::Mutant;
use crate::reach::State;
use crate::violation::Invariant;

const FRAGMENT_TICKS: u64 = (SEGMENT.as_millis() / TICK.as_millis() / 2) as u64;

impl StoreWorld {
    /// Ends the site's ledgers and its connection, and begins a new run.
    pub(super) fn restart_site(&mut self, index: usize) {
        self.log_line(|| format!("s{index} starts"));
        let site = &mut self.sites[index];
        site.origin = OriginId(self.fate.id());
        site.uplink = None;
        site.ledgers.values_mut().for_each(|ledger| ledger.ended = true);
        for stream in site.cameras.iter().filter_map(|camera| format!("{}/main", camera.local()).parse().ok())
        {
            let ledger = LedgerId { origin: site.origin, stream };
            site.ledgers.insert(ledger.clone(), SiteLedger::new(&ledger, self.time.wall()));
        }
    }

    pub(super) fn tick_site(&mut self, site: usize, count: u64) {
        self.follow_keeper(site);
        if count.is_multiple_of(FRAGMENT_TICKS) {
            let running = self.sites[site].ledgers.iter().filter(|(_, ledger)| !ledger.ended);
            for ledger in running.map(|(ledger, _)| ledger.clone()).collect::<Vec<_>>() {
                self.record(site, &ledger);
            }
        }
        if self.has_faults() && self.chance.permille(30) {
            self.delete_acked(site);
        }
        self.pump_site(site);
    }

    /// A site learns of a move late, so that two nodes keep it for a while.
    fn follow_keeper(&mut self, index: usize) {
        let keeper = self.keeper_of(index).filter(|_| self.chance.permille(150));
        let site = &mut self.sites[index];
        site.keeper = keeper.unwrap_or(site.keeper);
        let (keeper, node) = (site.keeper, &self.nodes[site.keeper]);
        site.uplink.take_if(|uplink| uplink.node != keeper || uplink.to.is_closed());
        let running =
            node.running.as_ref().filter(|_| site.uplink.is_none() && node.health != Health::Paused);
        let Some((runtime, parts)) =
            running.map(|running| (running.process.handle().clone(), running.parts.clone()))
        else {
            return;
        };
        let has_received = site
            .ledgers
            .keys()
            .filter_map(|ledger| parts.vault.archive().ledger(ledger))
            .any(|record| !record.received().is_empty());
        self.reach.note_if(has_received, State::ConnectedBeforeUpload);
        let peer = match self.mutant {
            Some(Mutant::AckOnReceipt) => Peer::Node,
            _ => Peer::Site,
        };
        let ledgers = site.ledgers.iter().map(|(name, ledger)| ledger.summary(name)).collect();
        let session = SiteSession::new(proto::Hello::default(), ledgers, SiteSessionLimits::default());
        let (origin, id, (to, messages)) = (site.origin, self.new_id(), mpsc::unbounded_channel());
        let connection = Connection {
            site: index,
            id,
            origin,
            peer,
            outbox: self.outbox.clone(),
            site_clock: self.time.clone(),
        };
        runtime.spawn(async move {
            if let Err(error) = downlink::serve(parts, connection, messages).await {
                tracing::info!("the session of s{index} ends: {error:#}");
            }
        });
        self.sites[index].uplink = Some(Uplink {
            connection: id,
            node: keeper,
            to,
            session,
            busy_until: self.now,
            hub_busy_until: self.now,
        });
        self.log_line(|| format!("s{index} connects to h{keeper}"));
    }

    /// A fragment has ended, which is the first or the last of its segment.
    fn record(&mut self, index: usize, ledger: &LedgerId) {
        let (now, since, goes_on) = (self.time.wall(), self.instant(), self.has_faults());
        let site = &mut self.sites[index];
        let Some(recorded) = site.ledgers.get_mut(ledger) else { return };
        let closed = recorded.open.take();
        let parts = match closed {
            Some(_) => PARTS - 1..PARTS,
            None if goes_on => {
                recorded.begin_segment(ledger, now - SEGMENT / 2);
                0..PARTS - 1
            }
            None => return,
        };
        let segment = SegmentNumber(recorded.parts.len() as u64 - 1);
        if let Some(Uplink { session, .. }) = &mut site.uplink {
            for part in parts {
                session.part_recorded(ledger, LivePart { segment, part, since });
            }
        }
        if let Some(closed) = closed {
            self.append(index, ledger, Kind::Segment(closed));
        }
    }

    fn delete_acked(&mut self, site: usize) {
        for ledger in Vec::from_iter(self.sites[site].ledgers.keys().cloned()) {
            let of_site = &mut self.sites[site];
            let running =
                of_site.ledgers.iter().find(|(other, state)| other.stream == ledger.stream && !state.ended);
            let Some(running) = running.map(|(other, _)| other.clone()) else { continue };
            let Some(state) = of_site.ledgers.get_mut(&ledger) else { continue };
            let with_file: RangeSet = (0..state.next())
                .filter(|seq| state.segment(*seq).is_some())
                .map(|seq| seq..seq + 1)
                .collect();
            let seqs = with_file.intersection(&state.acked).difference(&state.gone);
            if seqs.is_empty() {
                continue;
            }
            state.gone = state.gone.union(&seqs);
            if let Some(uplink) = &mut of_site.uplink {
                uplink.session.gone(&ledger, &seqs);
            }
            let tombstone = proto::Tombstone {
                ledger: Some(ledger.to_proto()),
                seqs: seqs.to_proto(),
                cause: proto::GapCause::Expired.into(),
                start_us: seqs.first().and_then(|seq| state.segment(seq)).map_or(0, |first| first.start_us),
                end_us: seqs
                    .values()
                    .next_back()
                    .and_then(|seq| state.segment(seq))
                    .map_or(0, |last| last.end_us),
            };
            self.append(site, &running, Kind::Tombstone(tombstone));
        }
    }

    fn append(&mut self, site: usize, ledger: &LedgerId, kind: Kind) {
        let (entry, site) = (Entry::new(self.time.wall(), kind), &mut self.sites[site]);
        let Some(state) = site.ledgers.get_mut(ledger) else { return };
        let segment = entry.segment().map(|segment| (SegmentNumber(segment.number), PARTS));
        let seq = state.append(entry);
        if let Some(uplink) = &mut site.uplink {
            uplink.session.committed(ledger, seq, state.head(), segment);
        }
    }

    pub(super) fn receive_at_site(&mut self, index: usize, connection: u64, message: proto::HubMessage) {
        let site = &mut self.sites[index];
        let Some(uplink) = site.uplink.as_mut().filter(|uplink| uplink.connection == connection) else {
            return;
        };
        let head_at =
            |ledger: &LedgerId, next: Seq| site.ledgers.get(ledger)?.heads.get(next.0 as usize).copied();
        if let Err(error) = uplink.session.handle_message(message, &head_at) {
            self.violate(Invariant::Equal, format!("s{index} can't read a message: {error}"));
        }
        self.pump_site(index);
    }

    fn pump_site(&mut self, site: usize) {
        while let Some(action) =
            self.sites[site].uplink.as_mut().and_then(|uplink| uplink.session.poll_output())
        {
            self.perform(site, action);
        }
        let (now, of_site, mut live) = (self.instant(), &mut self.sites[site], Vec::new());
        let Some(Uplink { session, .. }) = &mut of_site.uplink else { return };
        for ledger in of_site.ledgers.keys() {
            live.extend(
                std::iter::from_fn(|| session.next_live(ledger, now)).map(|part| (ledger.clone(), part)),
            );
        }
        for (ledger, LivePart { segment, part, .. }) in live {
            self.send_part(site, &ledger, segment, part);
        }
    }

    fn perform(&mut self, index: usize, action: SiteAction) {
        let site = &mut self.sites[index];
        match action {
            SiteAction::Control(message) => self.send_up(index, Up::Control(Box::new(message))),
            SiteAction::Entries { ledger, seqs } => {
                let entries = site.ledgers[&ledger].entries[seqs.start as usize..seqs.end as usize].to_vec();
                self.send_up(index, Up::Entries { ledger, first: Seq(seqs.start), entries });
            }
            SiteAction::Backlog { ledger, seq, .. } => {
                let Some(Uplink { session, .. }) = &mut site.uplink else { return };
                let segment = site.ledgers[&ledger].segment(seq.0);
                let missing =
                    segment.map(|segment| (SegmentNumber(segment.number), session.missing(&ledger, segment)));
                session.backlog_sent(&ledger, seq);
                let (number, parts) = missing.unwrap_or_default();
                parts.values().for_each(|part| self.send_part(index, &ledger, number, part as u32));
            }
            SiteAction::Acked { ledger, seqs, all } => {
                let Some(state) = site.ledgers.get_mut(&ledger) else { return };
                let new = seqs.difference(&state.ever_acked);
                state.ever_acked = state.ever_acked.union(&seqs);
                state.acked = if all { seqs } else { state.acked.union(&seqs) };
                if !new.is_empty() {
                    self.log_line(|| format!("s{index} has {ledger} {new:?} acked"));
                    self.check_acked(index, &ledger);
                }
            }
            SiteAction::Received { .. } | SiteAction::TailAcked { .. } => {}
            SiteAction::Quarantined { .. } | SiteAction::Refused(_) => {
                self.violate(Invariant::Equal, format!("s{index}: {action:?}"));
            }
        }
    }

    fn send_part(&mut self, site: usize, ledger: &LedgerId, number: SegmentNumber, at: u32) {
        let data = self.sites[site].ledgers[ledger].parts[number.0 as usize][at as usize].clone();
        self.send_up(site, Up::Part { ledger: ledger.clone(), number, part: at, data });
    }

    /// Parts overtake each other and the control stream.
    fn send_up(&mut self, site: usize, message: Up) {
        let mut at = self.now + self.latency();
        let Some(uplink) = &mut self.sites[site].uplink else { return };
        if !matches!(message, Up::Part { .. }) {
            at = at.max(uplink.busy_until);
            uplink.busy_until = at;
        }
        self.queue.put(at, Event::Up { to: uplink.to.clone(), message });
    }
}
