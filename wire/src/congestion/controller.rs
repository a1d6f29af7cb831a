//! Connects the [`PathModel`] to quinn, and publishes its estimates for status pages.
//!
//! It only converts times and forwards calls. All decisions are made by the model.

use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use quinn::congestion::{Controller, ControllerFactory, ControllerMetrics};

use super::model::{INITIAL_PACKETS, PathEstimate, PathModel, Phase};
use super::pace::PacingRate;
use crate::clock;

/// Creates the controller for each connection and path, for
/// `TransportConfig::congestion_controller_factory`.
#[derive(Clone, Debug, Default)]
pub struct HoldfastControllerFactory {
    /// A contracted rate that is never exceeded over a round trip, in bytes of UDP payload per second.
    pub ceiling: Option<u64>,
    /// Where the controller stores the pace at which packets should leave.
    pub pace: Arc<PacingRate>,
}

impl ControllerFactory for HoldfastControllerFactory {
    fn build(self: Arc<Self>, now: Instant, current_mtu: u16) -> Box<dyn Controller> {
        Box::new(HoldfastController {
            model: PathModel::new(u64::from(current_mtu), self.ceiling),
            began: now,
            metrics: Arc::default(),
            pace: Arc::clone(&self.pace),
        })
    }
}

/// The controller of one path.
#[derive(Clone, Debug)]
pub struct HoldfastController {
    model: PathModel,
    began: Instant,
    metrics: Arc<PathMetrics>,
    pace: Arc<PacingRate>,
}

impl HoldfastController {
    /// The current estimates. The handle stays valid and up to date as long as the path exists.
    pub fn metrics(&self) -> Arc<PathMetrics> {
        self.metrics.clone()
    }

    fn publish(&self) {
        self.metrics.publish(&self.model.estimate());
        self.pace.set(self.model.pace());
    }

    fn since(&self, instant: Instant) -> Duration {
        instant.saturating_duration_since(self.began)
    }
}

impl Controller for HoldfastController {
    fn on_sent(&mut self, now: Instant, bytes: u64, _last_packet_number: u64) {
        self.model.on_sent(self.since(now), bytes);
    }

    fn on_ack(
        &mut self,
        now: Instant,
        sent: Instant,
        bytes: u64,
        app_limited: bool,
        _rtt: &quinn_proto::RttEstimator,
    ) {
        self.model.on_ack(self.since(now), self.since(sent), bytes, app_limited);
    }

    fn on_end_acks(&mut self, now: Instant, in_flight: u64, app_limited: bool, _largest: Option<u64>) {
        self.model.on_end_acks(self.since(now), in_flight, app_limited);
        self.publish();
    }

    fn on_congestion_event(&mut self, now: Instant, sent: Instant, persistent: bool, lost_bytes: u64) {
        if lost_bytes == 0 {
            self.model.on_ecn_mark(self.since(now));
        } else {
            self.model.on_loss(self.since(now), self.since(sent), lost_bytes, persistent);
        }
        self.publish();
    }

    fn on_mtu_update(&mut self, new_mtu: u16) {
        self.model.set_packet_size(u64::from(new_mtu));
    }

    /// quinn doesn't pass the time here, but silence must be detected here: no other method is called while
    /// nothing arrives.
    fn window(&self) -> u64 {
        self.model.window_at(self.since(clock::now()))
    }

    fn metrics(&self) -> ControllerMetrics {
        let mut metrics = ControllerMetrics::default();
        metrics.congestion_window = self.model.window();
        metrics.pacing_rate = Some((self.model.estimate().rate * 8.0) as u64);
        metrics
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(self.clone())
    }

    fn initial_window(&self) -> u64 {
        INITIAL_PACKETS as u64 * 1200
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

/// The estimates for a path. They are written by the connection's driver and can be read from any thread.
///
/// The values are stored individually, so a reader may see values from two consecutive acknowledgements.
#[derive(Debug, Default)]
pub struct PathMetrics {
    rate: AtomicU64,
    min_rtt_us: AtomicU64,
    queue_us: AtomicU64,
    loss_ppm: AtomicU64,
    window: AtomicU64,
    phase: AtomicU8,
}

impl PathMetrics {
    fn publish(&self, estimate: &PathEstimate) {
        let micros = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        self.rate.store(estimate.rate as u64, Relaxed);
        self.min_rtt_us.store(micros(estimate.min_rtt), Relaxed);
        self.queue_us.store(micros(estimate.queue), Relaxed);
        self.loss_ppm.store((estimate.loss * 1e6) as u64, Relaxed);
        self.window.store(estimate.window, Relaxed);
        self.phase.store(estimate.phase as u8, Relaxed);
    }

    /// The last published values. All are zero before the first acknowledgement.
    pub fn get(&self) -> PathEstimate {
        PathEstimate {
            rate: self.rate.load(Relaxed) as f64,
            min_rtt: Duration::from_micros(self.min_rtt_us.load(Relaxed)),
            queue: Duration::from_micros(self.queue_us.load(Relaxed)),
            loss: self.loss_ppm.load(Relaxed) as f64 / 1e6,
            window: self.window.load(Relaxed),
            phase: phase(self.phase.load(Relaxed)),
        }
    }
}

fn phase(number: u8) -> Phase {
    let all = [Phase::Startup, Phase::Drain, Phase::Cruise, Phase::Probe, Phase::Compete];
    all.into_iter().find(|&phase| phase as u8 == number).unwrap_or(Phase::Startup)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_controller_handles_quinn_events_and_publishes_metrics() {
        let now = clock::now();
        let factory = Arc::new(HoldfastControllerFactory {
            ceiling: Some(1_000_000),
            ..HoldfastControllerFactory::default()
        });
        let mut controller = factory.build(now, 1200);
        assert_eq!(controller.window(), controller.initial_window());
        let handle = controller.clone_box().into_any().downcast::<HoldfastController>().unwrap().metrics();
        controller.on_sent(now, 12_000, 9);
        controller.on_end_acks(now + Duration::from_millis(50), 0, false, Some(9));
        controller.on_congestion_event(now + Duration::from_millis(60), now, false, 1200);
        controller.on_mtu_update(1452);
        assert_eq!(handle.get().window, controller.window());
        assert!(handle.get().loss > 0.0);
        assert_eq!(handle.get().phase, Phase::Startup);
    }
}
