//! Heartbeats, sent every half second to all hub nodes by each host that runs a recorder.
//!
//! They use QUIC, and fall back to TCP when UDP has been blocked for a second. After a partition they resume only after
//! a retransmission timeout, or a reconnect backoff and a handshake.

use std::sync::Arc;
use std::time::Duration;

use decide::Epoch;
use decide::heartbeat::{CameraReport, CameraState, FragmentPosition, Heartbeat};
use wire::SegmentNumber;
use wire::proto::GapCause;

use crate::event::Event;
use crate::indices::{HubIx, NodeIx, PlaceIx};
use crate::message::BeatMessage;
use crate::time::{micros, ms, secs};
use crate::world::World;

/// How long UDP is blocked before heartbeats fall back to TCP.
const FALLBACK: Duration = secs(1);

impl World {
    /// Sends a heartbeat if the place is active, and schedules the next one.
    pub fn beat(&mut self, ix: PlaceIx) {
        let incarnation = self.places[ix.index()].run.as_ref().map_or(0, |run| run.incarnation);
        self.stage.after(self.stage.params.beat_every, Event::Beat { place: ix, incarnation });
        let Some(message) = self.next_beat(ix) else { return };
        let from = self.places[ix.index()].node;
        for hub in self.hub_ixs() {
            self.send_beat(from, hub, &message);
        }
    }

    fn next_beat(&mut self, ix: PlaceIx) -> Option<Arc<BeatMessage>> {
        let place = &self.places[ix.index()];
        let (site, home) = (place.site, place.site.node() == place.node);
        let applied_index = match self.hub_of(place.node) {
            None => 0,
            Some(hub) => {
                let runner = self.hubs[hub.index()].runners.get(site.index())?;
                runner.authority().or_else(|| runner.recording().next().map(|_| Epoch::default()))?;
                runner.applied_index()
            }
        };
        let names = &self.names.cameras[site.index()];
        let over = self.stage.now >= self.stopped_at;
        let is_full = place.archive.disk.trouble.is_some();
        let run = self.places[ix.index()].run.as_mut().filter(|run| run.ready)?;
        run.beats += 1;
        let camera = |(index, camera): (usize, &decide::CameraId)| {
            let stream = run.streams.iter().rev().find(|stream| stream.camera == index && stream.is_wanted);
            let state = match stream {
                _ if over => CameraState::Idle,
                Some(stream) => match (&stream.on, stream.cause) {
                    (Some(_), _) if is_full => CameraState::DiskFull,
                    (Some(_), _) => CameraState::Recording,
                    (None, GapCause::CameraRefused) => CameraState::Refused,
                    (None, _) => CameraState::Down,
                },
                None if home => CameraState::Down,
                None => CameraState::Idle,
            };
            let durable = stream.and_then(|stream| stream.durable);
            let durable = durable
                .map(|(segment, fragment): (SegmentNumber, u32)| FragmentPosition { segment, fragment });
            let keyframes = stream.map_or(0, |stream| stream.keyframes);
            CameraReport { camera: camera.clone(), state, durable, keyframes }
        };
        let cameras = names.iter().enumerate().map(camera).collect();
        let beat =
            Heartbeat { origin: run.origin, number: run.beats, epoch: run.epoch, applied_index, cameras };
        Some(Arc::new(BeatMessage { place: ix, beat }))
    }

    fn send_beat(&mut self, from: NodeIx, hub: HubIx, message: &Arc<BeatMessage>) {
        let to = self.hub_node(hub);
        if from == to {
            self.stage.after(Duration::ZERO, Event::BeatArrives { hub, message: message.clone() });
            return;
        }
        let now = self.stage.now;
        let way = self.stage.net.way(from, to);
        let tcp = way.udp_blocks > 0 && now.since(way.stopped) >= FALLBACK;
        if now < way.beats_from || now < self.stage.net.way(to, from).beats_from {
            return;
        }
        let lag_us = micros(self.stage.node(to).lag);
        let unread = Duration::from_micros(now.0.checked_rem(lag_us).map_or(0, |since| lag_us - since));
        for delay in self.stage.net.datagram(from, to, !tcp).into_iter().flatten() {
            self.stage.after(delay + unread, Event::BeatArrives { hub, message: message.clone() });
        }
    }

    /// Delivers a heartbeat to a hub node, which replies with the current epoch if the sender's is stale.
    pub fn beat_arrives(&mut self, hub: HubIx, message: &BeatMessage) {
        let place = &self.places[message.place.index()];
        let (site, from) = (place.site, place.node);
        let home = site.node() == from;
        if home && !self.is_admitted(site, hub) {
            return;
        }
        let names = self.names.clone();
        let (name, host) = (&names.sites[site.index()], names.host(from));
        self.with_core(hub, |core, now, _| core.handle_heartbeat(now, name, host, &names.way, &message.beat));
        let now = self.boot(self.hub_node(hub));
        let state = &mut self.hubs[hub.index()];
        if home && let Some(runner) = state.runners.get_mut(site.index()) {
            let dropped = runner.handle_site_recorder_heartbeat(now);
            self.stage.reach.note_if(dropped.is_some(), crate::reach::State::FalseStart);
        }
        let Some(known) = state.state.site(name) else { return };
        if known.epoch > message.beat.epoch {
            let (epoch, holds) = (known.epoch, known.holder() == host);
            let there = self.hub_node(hub);
            let incarnation =
                self.places[message.place.index()].run.as_ref().map_or(0, |run| run.incarnation);
            if let [Some(delay), _] = self.stage.net.datagram(there, from, false) {
                let announcement = Box::new((epoch, holds));
                self.stage
                    .after(delay, Event::EpochAnnounced { place: message.place, incarnation, announcement });
            }
        }
    }

    /// Handles a hub node's announcement of the current epoch.
    pub fn epoch_announced(&mut self, ix: PlaceIx, epoch: Epoch, holds: bool) {
        if let Some(run) = &mut self.places[ix.index()].run
            && epoch > run.epoch
        {
            run.epoch = epoch;
            run.holds = holds;
        }
    }

    /// Sets when heartbeats resume after a partition has healed.
    pub fn beats_flow_again(&mut self, from: NodeIx, to: NodeIx, cut_for: Duration) {
        let redial = if cut_for >= self.stage.params.idle_timeout {
            // The backoff doubles from 250 ms to 5 s, and the partition heals at a random point in it.
            self.stage.chance.net.span(ms(50), secs(5)) + ms(600)
        } else {
            self.stage.chance.net.span(ms(20), cut_for.min(secs(4)).max(ms(20)))
        };
        let (mut back, hub) = (self.stage.now + redial, self.stage.node_mut(to));
        if !hub.lag.is_zero() {
            back = back.max(hub.handshakes_until) + hub.lag / 2;
            hub.handshakes_until = back;
        }
        self.stage.net.way_mut(from, to).beats_from = back;
    }
}
