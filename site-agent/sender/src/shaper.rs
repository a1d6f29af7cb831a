//! Shapes traffic: enforces the configured rate limits and measures the link's capacity.

use std::sync::Arc;

use api::status::LinkMetrics;
use bytes::Bytes;
use parking_lot::Mutex;
use wire::congestion::{self, PathMetrics};
use wire::dial::PathIndex;

use super::limits::{LinkCapacity, rate_limit};
use super::link_metrics;
use crate::replication::ReplicationRulesWatch;
use crate::settings::TrafficClass;

/// Parts are sent in chunks of this size, which take a quarter of a second at 2 Mbit/s. A whole part would delay other
/// traffic for a second.
const CHUNK_BYTES: usize = 64 << 10;

/// On a fast link, opening a file and changing threads for each part costs much of what sending it does. So parts go together
/// if the link carries them in this time, which is all that a requested segment waits longer.
const BATCH_TIME: std::time::Duration = std::time::Duration::from_millis(10);
/// A stream's window.
const BATCH_BYTES_MAX: u64 = 1 << 20;

/// The traffic shaper of one connection.
pub(crate) struct TrafficShaper {
    connection: quinn::Connection,
    path: PathIndex,
    /// Present if our own congestion controller is in use.
    metrics: Option<Arc<PathMetrics>>,
    replication: Arc<ReplicationRulesWatch>,
    capacity: Mutex<LinkCapacity>,
}

impl TrafficShaper {
    pub(crate) fn new(
        connection: quinn::Connection,
        path: PathIndex,
        replication: Arc<ReplicationRulesWatch>,
    ) -> Self {
        let metrics = congestion::metrics(&connection);
        Self { connection, path, metrics, replication, capacity: Mutex::default() }
    }

    /// How many bytes of the class may be written together. None under a limit, where they would take long.
    pub(crate) fn batch_bytes(&self, class: TrafficClass) -> u64 {
        let bytes = (self.measured_rate() * BATCH_TIME.as_secs_f64()) as u64;
        if self.limits(class) { 0 } else { bytes.min(BATCH_BYTES_MAX) }
    }

    /// Whether a rate limit is configured for the class, at any hour.
    fn limits(&self, class: TrafficClass) -> bool {
        self.replication.limits_on(self.path).iter().any(|limit| limit.class == class)
    }

    /// Writes the pieces one after the other, at the rate allowed for their class.
    pub(crate) async fn write(
        &self,
        stream: &mut quinn::SendStream,
        class: TrafficClass,
        mut pieces: Vec<Bytes>,
    ) -> Result<(), quinn::WriteError> {
        if !self.limits(class) {
            return stream.write_all_chunks(&mut pieces).await;
        }
        for chunk in pieces.iter().flat_map(|piece| piece.chunks(CHUNK_BYTES)) {
            while let Err(wait) = self.take(class, chunk.len()) {
                tokio::time::sleep(wait).await;
            }
            stream.write_all(chunk).await?;
        }
        Ok(())
    }

    /// Writes a preview with what live parts leave of their limit.
    pub(crate) async fn write_preview(
        &self,
        stream: &mut quinn::SendStream,
        message: &Bytes,
    ) -> Result<(), quinn::WriteError> {
        for chunk in message.chunks(CHUNK_BYTES) {
            while let Err(wait) = self.take_spare(chunk.len()) {
                tokio::time::sleep(wait).await;
            }
            stream.write_all(chunk).await?;
        }
        Ok(())
    }

    fn take_spare(&self, bytes: usize) -> Result<(), std::time::Duration> {
        let rate = self.write_rate(TrafficClass::Live);
        self.replication.buckets().of(TrafficClass::Live).take_spare(wire::clock::now(), rate, bytes)
    }

    fn take(&self, class: TrafficClass, bytes: usize) -> Result<(), std::time::Duration> {
        let rate = self.write_rate(class);
        let taken = self.replication.buckets().of(class).take(wire::clock::now(), rate, bytes);
        if taken.is_err() {
            self.capacity.lock().throttled(wire::clock::now());
        }
        taken
    }

    /// Whether nothing new of the class may begin.
    pub(crate) fn is_stopped(&self, class: TrafficClass) -> bool {
        self.rate(class) == Some(0.0)
    }

    /// The rate limit of a class, in payload bytes per second. A budget that is used up, or a drill on a thin line, leaves only
    /// what people ask for.
    pub(crate) fn rate(&self, class: TrafficClass) -> Option<f64> {
        let is_held_back = self.replication.is_used_up(self.path) || self.replication.gives_way();
        if is_held_back && class != TrafficClass::Fetch { Some(0.0) } else { self.configured_rate(class) }
    }

    /// For what has begun. It is finished beyond a budget, or it would block the streams that requested footage needs. So is
    /// a live part, behind which others would pile up in memory.
    fn write_rate(&self, class: TrafficClass) -> Option<f64> {
        self.configured_rate(class).filter(|rate| *rate > 0.0 || class != TrafficClass::Live)
    }

    fn configured_rate(&self, class: TrafficClass) -> Option<f64> {
        let (rules, measured) = (self.replication.uplink().rules(), self.measured_rate());
        let capacity = self.capacity.lock().add_measurement(wire::clock::now(), measured);
        rate_limit(&self.replication.limits_on(self.path), class, rules.local(wire::clock::wall()), capacity)
    }

    /// The link's capacity in bytes of UDP payload per second; zero if unknown.
    fn measured_rate(&self) -> f64 {
        match &self.metrics {
            Some(metrics) => metrics.get().rate,
            None => {
                let path = self.connection.stats().path;
                path.cwnd as f64 / path.rtt.as_secs_f64().max(1e-3)
            }
        }
    }

    /// Whether the congestion controller is still searching for the line's rate.
    pub(crate) fn is_starting_up(&self) -> bool {
        // A connection that has moved to another address has a new controller.
        congestion::metrics(&self.connection)
            .is_some_and(|metrics| metrics.get().phase == congestion::Phase::Startup)
    }

    /// Current metrics of the link.
    pub(crate) fn link_metrics(&self) -> LinkMetrics {
        let [live, backlog] = [TrafficClass::Live, TrafficClass::Backlog].map(|class| self.rate(class));
        let estimate = self.metrics.as_ref().map(|metrics| metrics.get());
        link_metrics::measure(
            &self.connection.stats().path,
            self.measured_rate(),
            estimate.as_ref(),
            live,
            backlog,
        )
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::path::Path;
    use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
    use std::time::{Duration, Instant};

    use jiff::tz::TimeZone;
    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa};
    use wire::SiteId;
    use wire::transport::{
        Egress, Identity, QuicHandle, TransportSettings, bind_hub_endpoint, bind_site_endpoint, connect,
        hub_dns_names, site_dns_name,
    };

    use super::super::context::priority;
    use super::*;
    use crate::replication::ReplicationConfig;
    use crate::settings::{RateAllowance, TrafficClassLimit};

    /// The limit on the backlog in this test.
    const MBIT: f64 = 2.0;
    const LENGTH: Duration = Duration::from_secs(8);

    fn certificates(dir: &Path) -> [Identity; 2] {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let authority = CertifiedIssuer::self_signed(params, wire::new_key().unwrap()).unwrap();
        std::fs::write(dir.join("ca.pem"), authority.pem()).unwrap();
        let hub = hub_dns_names("hub-1").unwrap().to_vec();
        let site = vec![site_dns_name(&SiteId::new("shop-1").unwrap())];
        [("hub", hub), ("site", site)].map(|(name, names)| {
            let key = wire::new_key().unwrap();
            let cert = CertificateParams::new(names).unwrap().signed_by(&key, &authority).unwrap();
            let path = |end: &str| dir.join(format!("{name}{end}"));
            std::fs::write(path(".pem"), cert.pem()).unwrap();
            std::fs::write(path("-key.pem"), key.serialize_pem()).unwrap();
            Identity::load(&dir.join("ca.pem"), &path(".pem"), &path("-key.pem")).unwrap()
        })
    }

    fn limited() -> ReplicationRulesWatch {
        let limit = TrafficClassLimit {
            class: TrafficClass::Backlog,
            path: None,
            hours: None,
            most: RateAllowance::Rate(MBIT * 1e6),
        };
        let (streams, windows, zone) = (BTreeMap::new(), Vec::new(), TimeZone::UTC);
        ReplicationRulesWatch::from_config(&ReplicationConfig {
            streams,
            event_rules: Default::default(),
            limits: vec![limit],
            windows,
            zone,
        })
    }

    async fn count(mut stream: quinn::RecvStream, bytes: &AtomicU64) -> quinn::RecvStream {
        while let Ok(Some(chunk)) = stream.read_chunk(usize::MAX, true).await {
            bytes.fetch_add(chunk.bytes.len() as u64, SeqCst);
        }
        stream
    }

    async fn open(connection: &quinn::Connection, priority: i32) -> quinn::SendStream {
        let mut stream = connection.open_uni().await.unwrap();
        stream.set_priority(priority).unwrap();
        stream.write_all(&[0]).await.unwrap();
        stream
    }

    #[tokio::test]
    async fn a_limit_on_backlog_holds_and_delays_nothing_live() {
        let dir = tempfile::tempdir().unwrap();
        let [hub, site] = certificates(dir.path());
        let quic: QuicHandle = tokio::runtime::Handle::current().into();
        let settings = TransportSettings::default();
        let hub = bind_hub_endpoint(([127, 0, 0, 1], 0).into(), &hub, &settings, &quic).unwrap();
        let site = bind_site_endpoint(&Egress::default(), &site, &settings, &quic).unwrap();
        let accept = async { hub.accept().await.unwrap().await.unwrap() };
        let dial = connect(&site, hub.local_addr().unwrap(), Duration::from_secs(5));
        let (near, far) = tokio::join!(accept, dial);
        let far = far.unwrap();
        let shaper = TrafficShaper::new(far.clone(), PathIndex::default(), Arc::new(limited()));

        let mut backlog = open(&far, priority::BACKLOG).await;
        let backlog_in = near.accept_uni().await.unwrap();
        let mut live = open(&far, priority::LIVE).await;
        let live_in = near.accept_uni().await.unwrap();
        let (backlog_bytes, live_bytes) = (AtomicU64::new(0), AtomicU64::new(0));
        let (part, fragment) = (Bytes::from(vec![1; 200_000]), Bytes::from(vec![2; 50_000]));
        let mut lags = Vec::new();
        let began = wire::clock::now();
        let send_backlog = async {
            while shaper.write(&mut backlog, TrafficClass::Backlog, vec![part.clone()]).await.is_ok() {}
        };
        let send_live = async {
            let mut sent = 1;
            while began.elapsed() < LENGTH {
                let since = wire::clock::now();
                shaper.write(&mut live, TrafficClass::Live, vec![fragment.clone()]).await.unwrap();
                sent += fragment.len() as u64;
                lags.push(arrived(&live_bytes, sent, since).await);
                tokio::time::sleep(Duration::from_millis(250)).await;
            }
        };
        tokio::select! {
            () = send_live => {}
            () = send_backlog => unreachable!("the connection ended"),
            _ = count(backlog_in, &backlog_bytes) => unreachable!("the stream ended"),
            _ = count(live_in, &live_bytes) => unreachable!("the stream ended"),
        }
        let bytes = backlog_bytes.load(SeqCst) as f64 / began.elapsed().as_secs_f64();
        let mbit = settings.line_rate_bits(bytes / settings.stream_rate(1.0)) / 1e6;
        assert!((mbit / MBIT - 1.0).abs() < 0.1, "{mbit} Mbit/s");
        // With a shared bucket, each would wait for two chunks of the backlog, half a second.
        lags.sort_unstable();
        let median = lags[lags.len() / 2];
        assert!(lags.len() > 15 && median < Duration::from_millis(100), "{lags:?}");
    }

    /// Returns how long after `since` `wanted` bytes had arrived.
    async fn arrived(bytes: &AtomicU64, wanted: u64, since: Instant) -> Duration {
        while bytes.load(SeqCst) < wanted {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        since.elapsed()
    }
}
