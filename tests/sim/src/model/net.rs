//! The network model, with separate state for each ordered pair of nodes.
//!
//! Datagrams can be lost, duplicated and reordered. Streams ([`crate::conn`]) are only delayed, and break after a long
//! outage. A link can be cut in one direction, slowed down, or blocked for UDP only.

use std::time::Duration;

use crate::chance::Chance;
use crate::indices::NodeIx;
use crate::params::Params;
use crate::time::{Time, ms};

/// One direction of a link.
#[derive(Clone, Debug)]
pub struct Direction {
    /// Base delay.
    pub delay: Duration,
    /// Maximum random extra delay.
    pub jitter: Duration,
    /// Number of active partitions.
    pub cuts: u8,
    /// Number of active UDP blocks.
    pub udp_blocks: u8,
    /// Extra delay from active faults.
    pub clog: Duration,
    pub loss_permille: u32,
    /// Datagram duplication rate.
    pub twice_permille: u32,
    /// When QUIC last became blocked.
    pub stopped: Time,
    /// When it was last cut.
    pub cut_at: Time,
    /// When heartbeats resume after the last partition.
    pub beats_from: Time,
}

impl Direction {
    pub fn is_cut(&self) -> bool {
        self.cuts > 0
    }

    /// Whether QUIC is blocked.
    pub fn stops_quic(&self) -> bool {
        self.cuts > 0 || self.udp_blocks > 0
    }
}

#[derive(Debug)]
pub struct Net {
    nodes: usize,
    directions: Vec<Direction>,
    chance: Chance,
}

impl Net {
    /// Creates a network of `nodes` nodes. `quality` returns the initial state of each direction.
    pub fn new(nodes: usize, chance: Chance, quality: impl Fn(NodeIx, NodeIx) -> Direction) -> Self {
        let pair = |ix: usize| quality(NodeIx::at(ix / nodes), NodeIx::at(ix % nodes));
        Self { nodes, directions: (0..nodes * nodes).map(pair).collect(), chance }
    }

    /// The link from one node to another.
    pub fn way(&self, from: NodeIx, to: NodeIx) -> &Direction {
        &self.directions[from.index() * self.nodes + to.index()]
    }

    pub fn way_mut(&mut self, from: NodeIx, to: NodeIx) -> &mut Direction {
        &mut self.directions[from.index() * self.nodes + to.index()]
    }

    /// Whether QUIC works in both directions.
    pub fn quic_flows(&self, a: NodeIx, b: NodeIx) -> bool {
        !self.way(a, b).stops_quic() && !self.way(b, a).stops_quic()
    }

    /// Whether neither direction is cut.
    pub fn flows(&self, a: NodeIx, b: NodeIx) -> bool {
        !self.way(a, b).is_cut() && !self.way(b, a).is_cut()
    }

    /// Draws the delay of a stream message. Loss adds a retransmission delay.
    pub fn delay(&mut self, from: NodeIx, to: NodeIx) -> Duration {
        if from == to {
            return Duration::from_micros(50);
        }
        let way = &self.directions[from.index() * self.nodes + to.index()];
        let mut delay = way.delay + self.chance.span(Duration::ZERO, way.jitter) + way.clog;
        if self.chance.permille(way.loss_permille) {
            delay += 2 * way.delay + ms(25);
        }
        delay
    }

    /// Draws the delays of zero, one or two copies of a datagram. UDP blocks apply only if `udp` is set.
    pub fn datagram(&mut self, from: NodeIx, to: NodeIx, udp: bool) -> [Option<Duration>; 2] {
        let way = self.way(from, to);
        let (loss, twice) = (way.loss_permille, way.twice_permille);
        if way.is_cut() || (udp && way.udp_blocks > 0) || self.chance.permille(loss) {
            return [None, None];
        }
        let first = Some(self.delay(from, to));
        let second = self.chance.permille(twice).then(|| self.delay(from, to));
        [first, second]
    }
}

/// Builds a run's initial, fault-free network.
pub fn healthy(params: &Params) -> Net {
    let sites = params.sites;
    let wan = params.wan_delay;
    let hubs = sites..sites + params.hubs;
    let gateways = params.gateways.map_or(0, |_| sites);
    Net::new(hubs.end + gateways, Chance::of(params.seed, "network"), move |from, to| {
        let wide = !hubs.contains(&from.index()) || !hubs.contains(&to.index());
        let delay = if wide { wan } else { ms(2) };
        Direction {
            delay,
            jitter: delay / 4,
            cuts: 0,
            udp_blocks: 0,
            clog: Duration::ZERO,
            loss_permille: 0,
            twice_permille: if wide { 5 } else { 0 },
            stopped: Time::ZERO,
            cut_at: Time::ZERO,
            beats_from: Time::ZERO,
        }
    })
}
