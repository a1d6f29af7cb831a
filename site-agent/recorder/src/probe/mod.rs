//! Checks continuously whether cameras are reachable, for machines that may have to record them.
//!
//! Each camera gets an RTSP request every 500 ms over a persistent connection. Each is probed by its own task, so that a
//! camera that doesn't respond delays no other.
//!
//! Whether a camera would deliver its stream is tested separately and rarely ([`CameraTester`]), since that requires a
//! login.

mod schedule;
mod tester;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior};

use crate::settings::Camera;
use crate::source::probe::{ProbeAddress, Prober};

pub use crate::source::probe::ProbeAnswer;
#[doc(hidden)]
pub use crate::source::probe::is_rtsp_response;
pub use schedule::StreamTestRecord;
pub use tester::CameraTester;

pub const INTERVAL: Duration = Duration::from_millis(500);
/// Later responses count as missing, so that a broken network path is noticed within a second.
pub const TIMEOUT: Duration = Duration::from_millis(500);

/// `id` is chosen by the caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbeTarget<I> {
    id: I,
    address: Arc<ProbeAddress>,
}

impl<I> ProbeTarget<I> {
    /// Probes the address of the camera's first stream.
    pub fn of(id: I, camera: &Camera) -> Option<Self> {
        Some(Self { id, address: ProbeAddress::of(camera.streams.first()?, &camera.addresses) })
    }

    pub fn id(&self) -> &I {
        &self.id
    }
}

/// `None` if there was no response in time.
pub type ProbeResult<I> = (I, Option<ProbeAnswer>);

/// Probes all targets until the returned set is dropped. Requests are spread evenly over [`INTERVAL`].
pub fn spawn_camera_probes<I>(
    targets: &[Arc<ProbeTarget<I>>],
    results: &mpsc::Sender<ProbeResult<I>>,
) -> JoinSet<()>
where
    I: Clone + Send + Sync + 'static,
{
    let mut tasks = JoinSet::new();
    for (at, target) in targets.iter().enumerate() {
        let wait = INTERVAL.mul_f64(at as f64 / targets.len() as f64);
        tasks.spawn(probe_continuously(target.clone(), wait, results.clone()));
    }
    tasks
}

/// Sends the first request after `wait`. Ends when the receiver is dropped.
async fn probe_continuously<I>(
    target: Arc<ProbeTarget<I>>,
    wait: Duration,
    results: mpsc::Sender<ProbeResult<I>>,
) where
    I: Clone + Send + Sync + 'static,
{
    let mut ticks = tokio::time::interval_at(Instant::from_std(wire::clock::now()) + wait, INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut prober = Prober::new(target.address.clone());
    loop {
        ticks.tick().await;
        let answer = prober.probe(TIMEOUT).await.inspect_err(|why| tracing::trace!(%why)).ok();
        if results.send((target.id.clone(), answer)).await.is_err() {
            return;
        }
    }
}
