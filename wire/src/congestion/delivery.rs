//! Observes what a connection delivers, whichever controller it has, so that its line can be measured and two ways to the hub
//! can be compared.

use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use quinn::congestion::{Controller, ControllerFactory, ControllerMetrics};

use super::controller::{HoldfastController, PathMetrics};

/// What is known of a connection's progress. Its controller and its user write it, from any thread.
#[derive(Debug, Default)]
pub struct Delivery {
    acked_bytes: AtomicU64,
    /// The value of `acked_bytes` at the last [`Self::take_progress`].
    taken_bytes: AtomicU64,
    idle_us: AtomicU64,
    /// Nothing waited to be sent at the last acknowledgement.
    is_dry: AtomicBool,
    ran_dry: AtomicBool,
    is_live_late: AtomicBool,
    is_way_new: AtomicBool,
}

/// What a connection has delivered since the last look.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Progress {
    /// Acknowledged bytes of UDP payload.
    pub(crate) bytes: u64,
    /// At some moment nothing waited to be sent, so the line wasn't what held the connection back.
    pub(crate) ran_dry: bool,
    pub(crate) is_live_late: bool,
}

/// What a connection has delivered since it began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeliveryTotals {
    /// Acknowledged bytes of UDP payload.
    pub bytes: u64,
    /// The time up to the last acknowledgement in which nothing waited for the line.
    pub idle: Duration,
    /// Nothing waited at that acknowledgement.
    pub is_idle: bool,
}

impl Delivery {
    /// `None` unless the connection can move between UDP and TCP.
    pub fn of(connection: &quinn::Connection) -> Option<Arc<Self>> {
        let observed = connection.congestion_state().into_any().downcast::<ObservedController>().ok()?;
        Some(observed.delivery)
    }

    /// While live footage is late, a slow way is left sooner.
    pub fn set_live_late(&self, is_late: bool) {
        self.is_live_late.store(is_late, Relaxed);
    }

    pub fn totals(&self) -> DeliveryTotals {
        DeliveryTotals {
            bytes: self.acked_bytes.load(Relaxed),
            idle: Duration::from_micros(self.idle_us.load(Relaxed)),
            is_idle: self.is_dry.load(Relaxed),
        }
    }

    pub(crate) fn take_progress(&self) -> Progress {
        let bytes = self.acked_bytes.load(Relaxed);
        Progress {
            bytes: bytes.saturating_sub(self.taken_bytes.swap(bytes, Relaxed)),
            ran_dry: self.ran_dry.swap(false, Relaxed) || self.is_dry.load(Relaxed),
            is_live_late: self.is_live_late.load(Relaxed),
        }
    }

    /// Makes our controller search for the rate anew. It would take the old way's rate for the new one's for many seconds.
    pub(crate) fn note_new_way(&self) {
        self.is_way_new.store(true, Relaxed);
    }
}

/// Builds the controllers of `inner`, and has them report to `delivery`.
pub(crate) struct ObservedFactory {
    pub(crate) inner: Arc<dyn ControllerFactory + Send + Sync>,
    pub(crate) delivery: Arc<Delivery>,
}

impl ControllerFactory for ObservedFactory {
    fn build(self: Arc<Self>, now: Instant, current_mtu: u16) -> Box<dyn Controller> {
        let inner = self.inner.clone().build(now, current_mtu);
        let is_ours = inner.clone_box().into_any().is::<HoldfastController>();
        Box::new(ObservedController { inner, is_ours, last_ack: now, delivery: self.delivery.clone() })
    }
}

struct ObservedController {
    inner: Box<dyn Controller>,
    is_ours: bool,
    last_ack: Instant,
    delivery: Arc<Delivery>,
}

/// The estimates for `connection`'s current path. `None` if another controller than ours is in use. Call it again
/// after a migration or `path_changed`.
pub fn metrics(connection: &quinn::Connection) -> Option<Arc<PathMetrics>> {
    let controller = match connection.congestion_state().into_any().downcast::<ObservedController>() {
        Ok(observed) => observed.inner.into_any(),
        Err(bare) => bare,
    };
    Some(controller.downcast::<HoldfastController>().ok()?.metrics())
}

impl Controller for ObservedController {
    fn on_sent(&mut self, now: Instant, bytes: u64, last_packet_number: u64) {
        self.inner.on_sent(now, bytes, last_packet_number);
    }

    fn on_ack(
        &mut self,
        now: Instant,
        sent: Instant,
        bytes: u64,
        app_limited: bool,
        rtt: &quinn_proto::RttEstimator,
    ) {
        self.delivery.acked_bytes.fetch_add(bytes, Relaxed);
        self.inner.on_ack(now, sent, bytes, app_limited, rtt);
    }

    fn on_end_acks(&mut self, now: Instant, in_flight: u64, app_limited: bool, largest: Option<u64>) {
        self.inner.on_end_acks(now, in_flight, app_limited, largest);
        let pause = now.saturating_duration_since(std::mem::replace(&mut self.last_ack, now));
        if self.delivery.is_dry.swap(app_limited, Relaxed) || app_limited {
            self.delivery.idle_us.fetch_add(pause.as_micros() as u64, Relaxed);
        }
        self.delivery.ran_dry.fetch_or(app_limited, Relaxed);
        // Our controller starts up again as it does after an outage. CUBIC would only shrink its window.
        if self.is_ours && self.delivery.is_way_new.swap(false, Relaxed) {
            self.inner.on_congestion_event(now, now, true, 1);
        }
    }

    fn on_congestion_event(&mut self, now: Instant, sent: Instant, persistent: bool, lost_bytes: u64) {
        self.inner.on_congestion_event(now, sent, persistent, lost_bytes);
    }

    fn on_mtu_update(&mut self, new_mtu: u16) {
        self.inner.on_mtu_update(new_mtu);
    }

    fn window(&self) -> u64 {
        self.inner.window()
    }

    fn metrics(&self) -> ControllerMetrics {
        self.inner.metrics()
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(Self {
            inner: self.inner.clone_box(),
            is_ours: self.is_ours,
            last_ack: self.last_ack,
            delivery: self.delivery.clone(),
        })
    }

    fn initial_window(&self) -> u64 {
        self.inner.initial_window()
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}
