//! A site: it records, follows its keeper, and deletes what is acknowledged.

use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::session::site::{LivePart, SiteAction, SiteSession, SiteSessionLimits};
use wire::{LedgerId, OriginId, RangeSet, SegmentNumber, Seq, proto};

use super::event::{Event, NodeEvent, Up};
use super::site::{PARTS, SiteLedger, part};
use super::world::{CAMERAS, StoreWorld, TICK, Uplink, keeper_in};
use crate::violation::Invariant;

const SEGMENT_TICKS: u32 = 12;

impl StoreWorld {
    /// Ends the site's ledgers and its connection, and begins a new run.
    pub(super) fn restart_site(&mut self, site: usize) {
        let (origin, site) = (OriginId(self.chance.id()), &mut self.sites[site]);
        site.uplink = None;
        site.ledgers.values_mut().for_each(|ledger| ledger.ended = true);
        for stream in (0..CAMERAS).filter_map(|camera| format!("c{camera}/main").parse().ok()) {
            let ledger = LedgerId { origin, stream };
            site.ledgers.insert(ledger.clone(), SiteLedger::new(&ledger));
        }
    }

    pub(super) fn tick_site(&mut self, site: usize, count: u64) {
        self.follow_keeper(site);
        if self.is_calm() {
            return;
        }
        if count.is_multiple_of(SEGMENT_TICKS.into()) {
            let running = self.sites[site].ledgers.iter().filter(|(_, ledger)| !ledger.ended);
            for ledger in running.map(|(ledger, _)| ledger.clone()).collect::<Vec<_>>() {
                self.record(site, &ledger);
            }
        }
        if self.chance.permille(30) {
            self.delete_acked(site);
        }
        self.pump_site(site);
    }

    /// A site learns of a move late, so that two nodes keep it for a while.
    fn follow_keeper(&mut self, index: usize) {
        let site = &mut self.sites[index];
        if self.chance.permille(150) {
            site.keeper = keeper_in(&self.log, &self.names.sites[index]).unwrap_or(site.keeper);
        }
        let (keeper, node) = (site.keeper, &self.nodes[site.keeper]);
        site.uplink.take_if(|uplink| uplink.to.node != keeper || uplink.to.run != node.run);
        let accepts = node.is_running() && node.disks.has_listed;
        if site.uplink.is_some()
            || !accepts
            || keeper_in(&node.state, &self.names.sites[index]) != Some(keeper)
        {
            return;
        }
        let ledgers = site.ledgers.iter().map(|(name, ledger)| ledger.summary(name)).collect();
        let session = SiteSession::new(proto::Hello::default(), ledgers, SiteSessionLimits::default());
        let (connection, to) = (self.new_id(), self.process(keeper));
        self.sites[index].uplink = Some(Uplink { connection, to, session, busy_until: self.now });
        self.log_line(|| format!("s{index} connects to h{keeper}"));
        self.pump_site(index);
    }

    fn record(&mut self, site: usize, ledger: &LedgerId) {
        let (end, since) = (self.wall(), self.instant());
        let Some(recorded) = self.sites[site].ledgers.get_mut(ledger) else { return };
        let segment = recorded.record(ledger, end - TICK * SEGMENT_TICKS, end);
        let number = SegmentNumber(segment.number);
        for part in 0..PARTS {
            let Some(Uplink { session, .. }) = &mut self.sites[site].uplink else { break };
            session.part_recorded(ledger, LivePart { segment: number, part, since });
        }
        self.append(site, ledger, Kind::Segment(segment));
    }

    fn delete_acked(&mut self, site: usize) {
        for ledger in Vec::from_iter(self.sites[site].ledgers.keys().cloned()) {
            let of_site = &mut self.sites[site];
            let running =
                of_site.ledgers.iter().find(|(other, state)| other.stream == ledger.stream && !state.ended);
            let Some(running) = running.map(|(other, _)| other.clone()) else { continue };
            let Some(state) = of_site.ledgers.get_mut(&ledger) else { continue };
            let with_file: RangeSet = state.files.keys().map(|seq| *seq..seq + 1).collect();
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
                ..Default::default()
            };
            self.append(site, &running, Kind::Tombstone(tombstone));
        }
    }

    fn append(&mut self, site: usize, ledger: &LedgerId, kind: Kind) {
        let (entry, site) = (Entry::new(self.wall(), kind), &mut self.sites[site]);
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
            SiteAction::Control(mut message) => {
                if let Some(proto::site_message::Kind::Hello(hello)) = &mut message.kind {
                    hello.knows_received &= site.knows_received;
                }
                self.send_up(index, Up::Control(message));
            }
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
        self.send_up(
            site,
            Up::Part { ledger: ledger.clone(), number, part: at, data: part(ledger, number, at) },
        );
    }

    /// Parts overtake each other and the control stream.
    fn send_up(&mut self, site: usize, message: Up) {
        let mut at = self.now + self.latency();
        let Some(uplink) = &mut self.sites[site].uplink else { return };
        if !matches!(message, Up::Part { .. }) {
            at = at.max(uplink.busy_until);
            uplink.busy_until = at;
        }
        let event = NodeEvent::Up { site, connection: uplink.connection, message: Box::new(message) };
        self.queue.put(at, Event::Node { to: uplink.to, event });
    }
}
