//! Checks continuously whether cameras are reachable, for machines that may have to record them.
//!
//! Each device gets an RTSP request every 500 ms over one persistent connection, whose answer counts for all of its cameras.
//! Each is probed by its own task, so that a device that doesn't respond delays no other. In calm times one is enough to show that
//! the line holds, and the others that answer are asked less often ([`Pace`]). A probe gives its connection up to a recording that
//! needs it ([`CameraDevice::ask_for_room`]).
//!
//! Whether a camera would deliver its stream is tested separately and rarely ([`CameraTester`]), since that requires a
//! login.

mod schedule;
mod tester;
mod timeout;

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use crate::settings::Camera;
use crate::source::device::{CameraDevice, ConnectionUse};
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
    fn interval(&self, camera: &I, last: ProbeOutcome) -> Duration {
        match self {
            Self::Urgent => INTERVAL,
            // Each attempt costs a connection, and the site's heartbeats show that the line holds.
            Self::Calm { stalled, .. } if last == ProbeOutcome::HungUp && !stalled.contains(camera) => {
                CALM_INTERVAL
            }
            Self::Calm { sentinel, .. } if sentinel == camera || last.answer().is_none() => INTERVAL,
            Self::Calm { stalled, .. } if !stalled.contains(camera) => RECORDED_INTERVAL,
            Self::LineDown(sentinel) if sentinel == camera => INTERVAL,
            Self::Calm { .. } | Self::LineDown(_) => CALM_INTERVAL,
        }
    }
}

/// Says whether this machine is late with its own work, so that a missing answer may be its own fault.
pub type IsLate = Arc<dyn Fn() -> bool + Send + Sync>;

/// One device, and the cameras for which its probe speaks. Their ids are chosen by the caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbeTarget<I> {
    ids: Vec<I>,
    address: Arc<ProbeAddress>,
    device: CameraDevice,
}

impl<I> ProbeTarget<I> {
    /// Groups cameras by the device that serves their first stream.
    pub fn of_all<'a>(cameras: impl IntoIterator<Item = (I, &'a Camera)>) -> Vec<Arc<Self>> {
        let mut targets: Vec<Self> = Vec::new();
        for (id, camera) in cameras {
            let Some((stream, device)) = camera.streams.first().zip(camera.device()) else { continue };
            let address = ProbeAddress::of(stream, &camera.addresses);
            match targets
                .iter_mut()
                .find(|known| known.device == device && known.address.speaks_for(&address))
            {
                Some(known) => known.ids.push(id),
                None => targets.push(Self { ids: vec![id], address, device }),
            }
        }
        targets.into_iter().map(Arc::new).collect()
    }

    pub fn ids(&self) -> &[I] {
        &self.ids
    }

    /// Whether both are at one device.
    pub fn is_at(&self, other: &Self) -> bool {
        self.device == other.device
    }
}

/// What one probe has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeOutcome {
    /// The device has answered after this time.
    Answered(ProbeAnswer, Duration),
    /// It has no connection for the probe, but has just sent this machine a frame.
    Streaming,
    /// It wasn't asked, because its connections are left to a recording.
    GaveWay,
    /// It has closed the connection without an answer. A full device does so, but so does a proxy in front of a dead one.
    HungUp,
    Silent,
}

impl ProbeOutcome {
    /// `None` unless the device has shown that it is there.
    pub fn answer(self) -> Option<ProbeAnswer> {
        match self {
            Self::Answered(answer, _) => Some(answer),
            Self::Streaming => Some(ProbeAnswer::Free),
            Self::GaveWay | Self::HungUp | Self::Silent => None,
        }
    }
}

/// A camera's id, and what the probe of its device has found.
pub type ProbeResult<I> = (I, ProbeOutcome);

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
    let device = &target.device;
    let mut prober = Prober::new(target.address.clone());
    let mut timeout = ProbeTimeout::default();
    let mut held = None;
    loop {
        let asked = Instant::from_std(wire::clock::now());
        let mut outcome = tokio::select! {
            biased;
            () = device.until_wanted_by_others(ConnectionUse::Probe) => ProbeOutcome::GaveWay,
            outcome = probe(&mut prober, &mut timeout, asked, &is_late) => outcome,
        };
        let gives_way = outcome == ProbeOutcome::GaveWay;
        if gives_way {
            prober.disconnect();
        }
        held = prober
            .is_connected()
            .then(|| held.take().unwrap_or_else(|| device.track_connection(ConnectionUse::Probe)));
        if (gives_way || outcome == ProbeOutcome::HungUp)
            && device.has(ConnectionUse::Session)
            && tokio::time::timeout(TIMEOUT, device.next_frame()).await.is_ok()
        {
            outcome = ProbeOutcome::Streaming;
        }
        for id in &target.ids {
            if results.send((id.clone(), outcome)).await.is_err() {
                return;
            }
        }
        loop {
            let interval = {
                let pace = pace.borrow_and_update();
                target.ids.iter().map(|id| pace.interval(id, outcome)).min().unwrap_or(INTERVAL)
            };
            tokio::select! {
                () = sleep_until(asked + interval) => break,
                () = device.until_wanted_by_others(ConnectionUse::Probe), if held.is_some() => break,
                () = device.until_free(ConnectionUse::Probe), if gives_way => break,
                Ok(()) = pace.changed() => {}
            }
        }
    }
}

async fn probe(
    prober: &mut Prober,
    timeout: &mut ProbeTimeout,
    asked: Instant,
    is_late: &IsLate,
) -> ProbeOutcome {
    let limit = timeout.limit(prober.is_connected());
    let answer = prober.probe_until(out_of_patience(asked, limit, is_late)).await;
    let took = asked.elapsed();
    timeout.handle_result(answer.is_ok().then_some(took));
    match answer.inspect_err(|why| tracing::trace!(%why)).map_err(|why| why.kind()) {
        Ok(answer) => ProbeOutcome::Answered(answer, took),
        Err(ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe) => {
            ProbeOutcome::HungUp
        }
        Err(_) => ProbeOutcome::Silent,
    }
}

async fn out_of_patience(asked: Instant, limit: Duration, is_late: &IsLate) {
    sleep_until(asked + limit).await;
    while is_late() && asked.elapsed() < LATE_TIMEOUT {
        sleep(TIMEOUT / 2).await;
    }
}
