//! Connections between an uplink and its vault, modelled as ordered, reliable lanes.
//!
//! Messages wait while QUIC is blocked. If the outage lasts, each end times out independently, so one end may still
//! hold a connection that the other has already replaced.

use wire::proto;

use crate::event::Event;
use crate::indices::{ConnIx, NodeIx};
use crate::message::Up;
use crate::stage::Stage;
use crate::state::conn::{End, Lane};
use crate::time::ms;

impl Stage {
    /// Sends to the vault.
    pub fn send_up(&mut self, ix: ConnIx, lane: u8, message: Up) {
        let conn = &mut self.conns[ix.0 as usize];
        let delay = self.net.delay(conn.site_node, conn.hub_node);
        let at = conn.lanes[usize::from(lane)].put(message, self.now + delay);
        self.queue.put(at, Event::ToHub { conn: ix, lane });
    }

    /// Sends to the site.
    pub fn send_down(&mut self, ix: ConnIx, message: proto::HubMessage) {
        let conn = &mut self.conns[ix.0 as usize];
        let delay = self.net.delay(conn.hub_node, conn.site_node);
        let at = conn.down.put(message, self.now + delay);
        self.queue.put(at, Event::ToSite { conn: ix });
    }

    /// Returns the message due at the vault, unless the lane is stalled or the vault's end is closed.
    pub fn arrives_up(&mut self, ix: ConnIx, lane: u8) -> Option<Up> {
        let conn = &mut self.conns[ix.0 as usize];
        let stopped = self.net.way(conn.site_node, conn.hub_node).stops_quic();
        conn.lanes[usize::from(lane)].arrive(stopped).filter(|_| conn.hub_open)
    }

    /// Like [`Self::arrives_up`], for the site.
    pub fn arrives_down(&mut self, ix: ConnIx) -> Option<proto::HubMessage> {
        let conn = &mut self.conns[ix.0 as usize];
        let stopped = self.net.way(conn.hub_node, conn.site_node).stops_quic();
        conn.down.arrive(stopped).filter(|_| conn.site_open)
    }

    /// Schedules idle timeouts after QUIC has become blocked in one direction.
    pub fn on_quic_blocked(&mut self, from: NodeIx, to: NodeIx) {
        self.net.way_mut(from, to).stopped = self.now;
        for ix in self.between(from, to) {
            for end in [End::Site, End::Hub] {
                let later = self.chance.net.span(ms(0), ms(2_000));
                self.after(self.params.idle_timeout + later, Event::Idle { conn: ix, end });
            }
        }
    }

    /// Reschedules stalled messages after QUIC has become unblocked.
    pub fn on_quic_unblocked(&mut self, from: NodeIx, to: NodeIx) {
        for ix in self.between(from, to) {
            let conn = &mut self.conns[ix.0 as usize];
            let delay = self.net.delay(from, to);
            if conn.site_node == from {
                for (lane, number) in conn.lanes.iter_mut().zip(0..) {
                    lane.last = lane.last.max(self.now + delay);
                    for _ in 0..std::mem::take(&mut lane.stalled) {
                        self.queue.put(lane.last, Event::ToHub { conn: ix, lane: number });
                    }
                }
            }
            if conn.hub_node == from {
                conn.down.last = conn.down.last.max(self.now + delay);
                for _ in 0..std::mem::take(&mut conn.down.stalled) {
                    self.queue.put(conn.down.last, Event::ToSite { conn: ix });
                }
            }
        }
    }

    /// Whether `end` should time out, because of a long outage or because its peer has closed.
    pub fn is_idle(&self, ix: ConnIx, end: End) -> bool {
        let conn = &self.conns[ix.0 as usize];
        let other = if end == End::Site { End::Hub } else { End::Site };
        let silent = |from, to| {
            let way = self.net.way(from, to);
            way.stops_quic() && self.now.since(way.stopped) >= self.params.idle_timeout
        };
        let (site, hub) = (conn.site_node, conn.hub_node);
        conn.is_open(end) && (!conn.is_open(other) || silent(site, hub) || silent(hub, site))
    }

    /// Closes one end. The peer finds out through its idle timeout.
    pub fn close(&mut self, ix: ConnIx, end: End) {
        let conn = &mut self.conns[ix.0 as usize];
        let other = match end {
            End::Site => {
                conn.site_open = false;
                End::Hub
            }
            End::Hub => {
                conn.hub_open = false;
                End::Site
            }
        };
        if conn.is_open(other) {
            self.after(self.params.idle_timeout, Event::Idle { conn: ix, end: other });
        } else {
            conn.lanes = Default::default();
            conn.down = Lane::default();
            self.open_conns.retain(|open| *open != ix);
        }
    }

    fn between(&self, a: NodeIx, b: NodeIx) -> Vec<ConnIx> {
        let of_pair = |ix: &&ConnIx| {
            let conn = &self.conns[ix.0 as usize];
            (conn.site_node, conn.hub_node) == (a, b) || (conn.site_node, conn.hub_node) == (b, a)
        };
        self.open_conns.iter().filter(of_pair).copied().collect()
    }
}
