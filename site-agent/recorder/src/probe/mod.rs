//! Checks continuously whether cameras are reachable, for machines that may have to record them.
//!
//! Each camera gets an RTSP request every 500 ms over a persistent connection. Each is probed by its own task, so that a
//! camera that doesn't respond delays no other. In calm times one camera is enough to show that the line holds, and the others
//! that answer are asked less often ([`Pace`]).
//!
//! Whether a camera would deliver its stream is tested separately and rarely ([`CameraTester`]), since that requires a
//! login.

mod schedule;
mod tester;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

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

/// With [`TIMEOUT`], a camera's death is known before the hub takes its stalled recording for a fault of the recorder.
const CALM_INTERVAL: Duration = Duration::from_secs(3);
/// The longest wait for an answer on a machine that is late itself.
const LATE_TIMEOUT: Duration = Duration::from_secs(4);

/// How often a site's cameras are asked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Pace<I> {
    #[default]
    Urgent,
    /// Only this camera, and those that don't answer, are asked at every [`INTERVAL`].
    Calm(I),
    /// No camera answers. Each attempt costs a connection, so only this one is tried at every [`INTERVAL`].
    LineDown(I),
}

impl<I: PartialEq> Pace<I> {
    fn is_urgent_for(&self, camera: &I, has_answered: bool) -> bool {
        match self {
            Self::Urgent => true,
            Self::Calm(sentinel) => sentinel == camera || !has_answered,
            Self::LineDown(sentinel) => sentinel == camera,
        }
    }
}

/// Says whether this machine is late with its own work, so that a missing answer may be its own fault.
pub type IsLate = Arc<dyn Fn() -> bool + Send + Sync>;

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

/// Probes all targets until the returned set is dropped. The first requests are spread evenly over [`INTERVAL`].
pub fn spawn_camera_probes<I>(
    targets: &[Arc<ProbeTarget<I>>],
    results: &mpsc::Sender<ProbeResult<I>>,
    pace: &watch::Sender<Pace<I>>,
    is_late: &IsLate,
) -> JoinSet<()>
where
    I: Clone + PartialEq + Send + Sync + 'static,
{
    let mut tasks = JoinSet::new();
    for (at, target) in targets.iter().enumerate() {
        let wait = INTERVAL.mul_f64(at as f64 / targets.len() as f64);
        tasks.spawn(probe_continuously(
            target.clone(),
            wait,
            results.clone(),
            pace.subscribe(),
            is_late.clone(),
        ));
    }
    tasks
}

/// Sends the first request after `wait`. Ends when the receiver is dropped.
async fn probe_continuously<I>(
    target: Arc<ProbeTarget<I>>,
    wait: Duration,
    results: mpsc::Sender<ProbeResult<I>>,
    mut pace: watch::Receiver<Pace<I>>,
    is_late: IsLate,
) where
    I: Clone + PartialEq + Send + Sync + 'static,
{
    sleep(wait).await;
    let mut prober = Prober::new(target.address.clone());
    loop {
        let asked = Instant::from_std(wire::clock::now());
        let answer = prober.probe_until(out_of_patience(asked, &is_late)).await;
        let answer = answer.inspect_err(|why| tracing::trace!(%why)).ok();
        if results.send((target.id.clone(), answer)).await.is_err() {
            return;
        }
        let is_urgent = |pace: &Pace<I>| pace.is_urgent_for(&target.id, answer.is_some());
        if !is_urgent(&pace.borrow()) {
            let _ = tokio::time::timeout_at(asked + CALM_INTERVAL, pace.wait_for(is_urgent)).await;
        }
        sleep_until(asked + INTERVAL).await;
    }
}

async fn out_of_patience(asked: Instant, is_late: &IsLate) {
    sleep_until(asked + TIMEOUT).await;
    while is_late() && asked.elapsed() < LATE_TIMEOUT {
        sleep(TIMEOUT / 2).await;
    }
}
