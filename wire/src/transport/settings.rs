//! All parameters of the transport, with their reasons.

use std::sync::Arc;
use std::time::Duration;

use quinn::congestion::{ControllerFactory, CubicConfig};
use quinn::{IdleTimeout, MtuDiscoveryConfig, TransportConfig, VarInt};

use super::carrier::Carrier;
use crate::congestion::{HoldfastControllerFactory, PacingRate};

/// The congestion controller of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CongestionAlgorithm {
    /// Our model of the delivery rate; see `docs/design/congestion.md`.
    Holdfast {
        /// A contracted rate that is never exceeded over a round trip, in bytes of UDP payload per second.
        ceiling: Option<u64>,
    },
    /// quinn's CUBIC, for lines without losses.
    Cubic,
}

impl Default for CongestionAlgorithm {
    /// At 100 Mbit/s, 100 ms and 0.1 % loss, CUBIC only uses 5 % of the line.
    fn default() -> Self {
        Self::Holdfast { ceiling: None }
    }
}

/// The parameters of a connection, the same on both sides. [`TransportSettings::default`] is what is tested and
/// released.
///
/// These are left at quinn's defaults:
/// * segmentation offload in both directions (GSO, GRO): quinn uses it where the kernel supports it, and
///   stops if a network card doesn't;
/// * the assumed initial round trip (333 ms): the first handshake packet is repeated after a second, and
///   attempts to connect overlap anyway;
/// * MTU discovery from 1,200 bytes, repeated every 10 min, and back to 1,200 if larger packets are lost;
/// * fairness among streams of the same priority: without it, quinn doesn't interrupt a stream that has
///   data, not even for a higher priority, and live parts would wait for backlog;
/// * the frequency of acknowledgements (every second packet, or one for all packets that the kernel
///   delivers together, within 25 ms): fewer would make the congestion controller less precise.
#[derive(Clone, Debug, PartialEq)]
pub struct TransportSettings {
    pub congestion: CongestionAlgorithm,
    /// The only way that a connection to a hub node takes. `None`: whichever gets through, and is faster.
    pub carrier: Option<Carrier>,
    /// The longest pause between packets. It keeps NAT bindings open (some forget UDP after 30 s, the worst
    /// after 10 s). It is a third of the idle timeout, so that one or two lost packets don't end the
    /// connection.
    pub keep_alive: Duration,
    /// The connection is closed after this time without packets. It is longer than a short reboot of a
    /// router or a resynchronization of the line, and short enough that reconnecting begins before anybody
    /// notices.
    pub idle_timeout: Duration,
    /// Bytes in flight on one stream. quinn closes the connection if a stream has more than 1,024 chunks
    /// out of order. 1 MiB is at most about 900 packets, so this can't happen. High throughput over long
    /// paths is achieved with several streams, not with a larger window.
    pub stream_receive_window: u32,
    /// Bytes in flight on all streams; all of them may be in memory, waiting for a slow disk. Twice what
    /// the backlog's streams can use, so that there is room for live streams. Enough for 5 Gbit/s at 100
    /// ms.
    pub receive_window: u32,
    /// Bytes written but not acknowledged yet, per connection. A smaller value than the receive window
    /// would throttle it, a larger one would only add a hidden queue.
    pub send_window: u64,
    /// The number of streams for a site's backlog. Each loss blocks its stream until the data is sent
    /// again, at the earliest 1.3 round trips after it was first sent (`time_threshold`). So a stream
    /// transfers 1 MiB in 2.3 round trips, or in 3.6 if the repetition is lost, too. 500 Mbit/s at 200 ms
    /// with 1 % loss, where every stream has losses in every round trip, needs 28 streams. 32 streams still
    /// reach 75 % of it if every second loss is a double one. The number of streams in use depends on the
    /// line.
    pub backlog_streams: u16,
    /// Data streams that the other side may open: 32 for backlog, the others for live parts, one for each
    /// stream of each camera. They stay open, because each new stream would allocate its buffers again.
    pub uni_streams: u32,
    /// Control streams that the other side may open. Only one is used so far.
    pub bidi_streams: u32,
    /// The largest UDP payload: an IPv6 packet in Ethernet's 1,500 bytes. Loopback and jumbo frames would
    /// allow more, but then tests would say nothing about a WAN.
    pub udp_payload_max: u16,
    /// A missing packet counts as lost after this many later packets have arrived. The RFCs suggest three.
    /// But if one packet in a hundred arrives 5 ms late, it is overtaken by 43 others at 100 Mbit/s, and by
    /// 215 at 500 Mbit/s. Sending those again would waste bandwidth and, with CUBIC, halve the rate. So
    /// normally `time_threshold` decides, and this value is for even faster lines.
    pub packet_threshold: u32,
    /// A missing packet counts as lost this many round trips after it was sent, if a later one has arrived.
    /// It is slightly more than the quarter of a round trip in RFC 8985: packets that are 5 ms late aren't
    /// treated as lost if the round trip is at least 20 ms. Compared with quinn's 9/8, repairing a real
    /// loss takes a sixth of a round trip longer; with few packets in flight (9 at 5 Mbit/s and 20 ms),
    /// that is still less than waiting for three more packets.
    pub time_threshold: f32,
    /// The socket's kernel buffers, in both directions. One task of quinn reads the socket; the default of
    /// about 200 KiB overflows if that task is delayed by 2 ms at 1 Gbit/s. See `buffers`.
    pub socket_buffer_bytes: usize,
    /// Handshakes that are neither accepted nor refused yet. Each site only has one; more than this is an
    /// attack, and further ones are refused immediately.
    pub handshakes_max: usize,
    /// Bytes buffered for each of these handshakes. A ClientHello is less than 2 KiB.
    pub handshake_bytes: u64,
    /// The shortest interval between two resets for unknown connections. A restarted hub has to send one to
    /// each site. At quinn's default of 20 ms, the last of 1,000 sites would receive it after 20 s, when
    /// its idle timeout has already ended the connection. A reset is shorter than the packet it answers,
    /// which must contain a valid connection id, so it is no use for an attack.
    pub reset_interval: Duration,
    /// The sockets for sites on a hub node's port, which has one more for nodes; see `lanes`. Each is read by one thread at a time.
    pub lanes: u8,
}

impl Default for TransportSettings {
    fn default() -> Self {
        Self {
            congestion: CongestionAlgorithm::default(),
            carrier: None,
            keep_alive: Duration::from_secs(4),
            idle_timeout: Duration::from_secs(12),
            stream_receive_window: 1 << 20,
            receive_window: 64 << 20,
            send_window: 64 << 20,
            backlog_streams: 32,
            uni_streams: 256,
            bidi_streams: 4,
            udp_payload_max: 1452,
            packet_threshold: 1024,
            time_threshold: 1.3,
            socket_buffer_bytes: 8 << 20,
            handshakes_max: 1024,
            handshake_bytes: 64 << 10,
            reset_interval: Duration::from_millis(1),
            lanes: 2,
        }
    }
}

/// Bytes that IPv6 and UDP add to a packet. IPv4 adds 28. DSL and tunnels add more, which isn't known here.
const PACKET_HEADERS: f64 = 48.0;
/// Bytes that QUIC adds to a stream's data in each packet: header, frame and authentication.
const QUIC_OVERHEAD: f64 = 36.0;

impl TransportSettings {
    /// For a gateway, which has little memory and receives only requests. Its send window is all the video that
    /// it holds for a hub node: enough for 48 Mbit/s at 170 ms.
    pub fn gateway() -> Self {
        Self {
            stream_receive_window: 16 << 10,
            receive_window: 512 << 10,
            send_window: 1 << 20,
            uni_streams: 0,
            bidi_streams: 256,
            socket_buffer_bytes: 192 << 10,
            ..Self::default()
        }
    }

    /// The rate of UDP payload, in bytes per second, that fills a line of `bits` per second with full
    /// packets.
    pub fn udp_rate(&self, bits: f64) -> f64 {
        let payload = f64::from(self.udp_payload_max);
        bits / 8.0 * payload / (payload + PACKET_HEADERS)
    }

    /// The bits per second on the line, including headers, for a rate of UDP payload in bytes per second.
    pub fn line_rate_bits(&self, udp: f64) -> f64 {
        let payload = f64::from(self.udp_payload_max);
        udp * 8.0 * (payload + PACKET_HEADERS) / payload
    }

    /// The bytes of stream data in this many bytes of UDP payload.
    pub fn stream_rate(&self, udp: f64) -> f64 {
        let payload = f64::from(self.udp_payload_max);
        udp * (payload - QUIC_OVERHEAD) / payload
    }

    /// quinn's configuration. The congestion controller stores its pace in `pace`.
    pub fn transport(&self, pace: &Arc<PacingRate>) -> TransportConfig {
        let mut mtu = MtuDiscoveryConfig::default();
        mtu.upper_bound(self.udp_payload_max);
        let idle_ms = u32::try_from(self.idle_timeout.as_millis()).unwrap_or(u32::MAX);
        let mut config = TransportConfig::default();
        config
            .keep_alive_interval(Some(self.keep_alive))
            .max_idle_timeout(Some(IdleTimeout::from(VarInt::from_u32(idle_ms))))
            .stream_receive_window(VarInt::from_u32(self.stream_receive_window))
            .receive_window(VarInt::from_u32(self.receive_window))
            .send_window(self.send_window)
            .max_concurrent_uni_streams(VarInt::from_u32(self.uni_streams))
            .max_concurrent_bidi_streams(VarInt::from_u32(self.bidi_streams))
            .mtu_discovery_config(Some(mtu))
            .packet_threshold(self.packet_threshold)
            .time_threshold(self.time_threshold)
            // Datagrams can be lost, so they aren't used.
            .datagram_receive_buffer_size(None);
        config.congestion_controller_factory(self.controller(pace));
        config
    }

    pub(super) fn controller(&self, pace: &Arc<PacingRate>) -> Arc<dyn ControllerFactory + Send + Sync> {
        match self.congestion {
            CongestionAlgorithm::Cubic => Arc::new(CubicConfig::default()),
            CongestionAlgorithm::Holdfast { ceiling } => {
                Arc::new(HoldfastControllerFactory { ceiling, pace: Arc::clone(pace) })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_settings_are_consistent() {
        let settings = TransportSettings::default();
        // The smallest packet QUIC sends in bulk carries some 1,150 bytes of a stream.
        assert!(settings.stream_receive_window / 1150 < 1024, "a stream could gather too many gaps");
        assert!(settings.keep_alive * 3 <= settings.idle_timeout, "two lost packets would end a connection");
        let backlog = u32::from(settings.backlog_streams);
        assert!(backlog * settings.stream_receive_window * 2 <= settings.receive_window);
        assert!(u64::from(settings.receive_window) <= settings.send_window);
        assert!(settings.uni_streams >= backlog + 128, "64 cameras with two streams each");
    }

    /// Backlog throughput in Mbit/s if each stream's window is filled once every `round_trips`.
    fn carried_mbit(settings: &TransportSettings, rtt_ms: f64, round_trips: f64) -> f64 {
        let window = f64::from(settings.backlog_streams) * f64::from(settings.stream_receive_window);
        window * 8.0 / 1e6 / (round_trips * rtt_ms / 1e3)
    }

    #[test]
    fn long_fast_lossy_lines_are_not_limited_by_windows() {
        let settings = TransportSettings::default();
        let mended = 1.0 + f64::from(settings.time_threshold);
        // Without loss, and with a loss in every stream's every window.
        assert!(carried_mbit(&settings, 200.0, 1.0) >= 500.0 * 1.25);
        assert!(carried_mbit(&settings, 200.0, mended) >= 500.0);
        // With every other of these lost twice.
        assert!(carried_mbit(&settings, 200.0, mended + 1.3 / 2.0) >= 500.0 * 0.75);
        // The slow ends of what is promised.
        assert!(carried_mbit(&settings, 600.0, mended + 1.3) >= 50.0);
    }

    #[test]
    fn rate_conversions_account_for_packet_overhead() {
        let settings = TransportSettings::default();
        // 1,500 bytes of each packet are on the line, 1,452 of them UDP's payload, and 1,416 ours.
        assert!((settings.udp_rate(12e6) - 1.452e6).abs() < 1.0);
        assert!((settings.line_rate_bits(1.452e6) - 12e6).abs() < 10.0);
        assert!((settings.stream_rate(1.452e6) - 1.416e6).abs() < 1.0);
    }

    #[test]
    fn slight_reordering_is_not_loss() {
        let settings = TransportSettings::default();
        let late = Duration::from_millis(5);
        for (mbit, rtt_ms) in [(100.0, 20), (500.0, 20), (100.0, 100), (500.0, 200)] {
            let overtaking = mbit * 1e6 / 8.0 / f64::from(settings.udp_payload_max) * late.as_secs_f64();
            assert!(overtaking < f64::from(settings.packet_threshold), "{overtaking} packets overtake");
            let rtt = Duration::from_millis(rtt_ms);
            assert!(rtt + late < rtt.mul_f32(settings.time_threshold), "at {rtt:?}");
        }
    }
}
