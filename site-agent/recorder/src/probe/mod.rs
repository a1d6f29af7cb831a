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
mod timeout;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use crate::settings::Camera;
use crate::source::probe::{ProbeAddress, Prober};
use timeout::ProbeTimeout;

pub use crate::source::probe::ProbeAnswer;
#[doc(hidden)]
pub use crate::source::probe::is_rtsp_response;
pub use schedule::StreamTestRecord;
pub use tester::CameraTester;
pub use timeout::{ROUND_TRIP_MAX, TIMEOUT};

pub const INTERVAL: Duration = Duration::from_millis(500);

/// With [`TIMEOUT`], a camera's death is known before the hub takes its stalled recording for a fault of the recorder.
const CALM_INTERVAL: Duration = Duration::from_secs(3);
/// For a camera that the site's recorder is recording. It keeps the connection, which some cameras close after 30 idle seconds.
const RECORDED_INTERVAL: Duration = Duration::from_secs(25);
/// The longest wait for an answer on a machine that is late itself.
const LATE_TIMEOUT: Duration = Duration::from_secs(4);

/// How often a site's cameras are asked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Pace<I> {
    #[default]
    Urgent,
    /// Only the sentinel, and cameras that don't answer, are asked at every [`INTERVAL`].
    Calm {
        sentinel: I,
        /// The cameras of which the site's recorder reports nothing new. The rest are known to work, and are asked rarely.
        stalled: Vec<I>,
    },
    /// No camera answers. Each attempt costs a connection, so only this one is tried at every [`INTERVAL`].
    LineDown(I),
}

impl<I: PartialEq> Pace<I> {
    fn interval(&self, camera: &I, has_answered: bool) -> Duration {
        match self {
            Self::Urgent => INTERVAL,
            Self::Calm { sentinel, .. } if sentinel == camera || !has_answered => INTERVAL,
            Self::Calm { stalled, .. } if !stalled.contains(camera) => RECORDED_INTERVAL,
            Self::LineDown(sentinel) if sentinel == camera => INTERVAL,
            Self::Calm { .. } | Self::LineDown(_) => CALM_INTERVAL,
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
/// A result, and how long the probe has taken.
pub type TimedProbeResult<I> = (ProbeResult<I>, Duration);

/// Probes all targets until the returned set is dropped. The first requests are spread evenly over [`INTERVAL`].
pub fn spawn_camera_probes<I>(
    targets: &[Arc<ProbeTarget<I>>],
    results: &mpsc::Sender<TimedProbeResult<I>>,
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
    results: mpsc::Sender<TimedProbeResult<I>>,
    mut pace: watch::Receiver<Pace<I>>,
    is_late: IsLate,
) where
    I: Clone + PartialEq + Send + Sync + 'static,
{
    sleep(wait).await;
    let mut prober = Prober::new(target.address.clone());
    let mut timeout = ProbeTimeout::default();
    loop {
        let asked = Instant::from_std(wire::clock::now());
        let limit = timeout.limit(prober.is_connected());
        let answer = prober.probe_until(out_of_patience(asked, limit, &is_late)).await;
        let answer = answer.inspect_err(|why| tracing::trace!(%why)).ok();
        let took = asked.elapsed();
        timeout.handle_result(answer.map(|_| took));
        if results.send(((target.id.clone(), answer), took)).await.is_err() {
            return;
        }
        loop {
            let due = asked + pace.borrow_and_update().interval(&target.id, answer.is_some());
            tokio::select! {
                () = sleep_until(due) => break,
                Ok(()) = pace.changed() => {}
            }
        }
    }
}

async fn out_of_patience(asked: Instant, limit: Duration, is_late: &IsLate) {
    sleep_until(asked + limit).await;
    while is_late() && asked.elapsed() < LATE_TIMEOUT {
        sleep(TIMEOUT / 2).await;
    }
}
