//! Checks continuously whether cameras are reachable, for machines that may have to record them.
//!
//! Each camera gets an RTSP request every 500 ms over a persistent connection. Each is probed by its own task, so that a
//! camera that doesn't respond delays no other.
//!
//! Whether a camera would deliver its stream is tested separately and rarely ([`CameraTester`]), since that requires a
//! login.

mod rtsp;
mod schedule;
mod tester;

use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, MissedTickBehavior};
use wire::StreamId;
use wire::proto::TunnelKind;

use crate::settings::Camera;
use crate::source::access::AllowedAddresses;
use crate::source::access::tunnel::{ByteStream, CameraEndpoint};
use crate::source::stream::{address_of, uses_tls};

pub use schedule::StreamTestRecord;
pub use tester::CameraTester;

pub const INTERVAL: Duration = Duration::from_millis(500);
/// Later responses count as missing, so that a broken network path is noticed within a second.
pub const TIMEOUT: Duration = Duration::from_millis(500);
/// Small cameras take seconds for a TLS handshake, so it goes on over several probes.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// For `tests/fuzz`.
#[doc(hidden)]
pub fn is_rtsp_response(bytes: &[u8]) -> bool {
    matches!(rtsp::parse_response(bytes), Ok(Some(_)))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeAnswer {
    /// The camera is reachable.
    Free,
    /// The camera is reachable but has no free session.
    Busy,
}

/// `id` is chosen by the caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbeTarget<I> {
    id: I,
    stream: StreamId,
    host: String,
    port: u16,
    uses_tls: bool,
    addresses: AllowedAddresses,
}

impl<I> ProbeTarget<I> {
    /// Probes the address of the camera's first stream.
    pub fn of(id: I, camera: &Camera) -> Option<Self> {
        let main = camera.streams.first()?;
        let (stream, (host, port)) = (main.id.clone(), address_of(&main.url));
        let host = host.trim_matches(['[', ']']).to_owned();
        Some(Self {
            id,
            stream,
            host,
            port,
            uses_tls: uses_tls(&main.url),
            addresses: camera.addresses.clone(),
        })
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
    let mut prober =
        Prober { target: target.clone(), lookup: None, handshake: JoinSet::new(), connection: None, cseq: 0 };
    loop {
        ticks.tick().await;
        let answer = tokio::time::timeout(TIMEOUT, prober.probe()).await;
        let answer = answer.ok().and_then(|answer| answer.inspect_err(|why| tracing::trace!(%why)).ok());
        if answer.is_none() {
            prober.connection = None; // a late response would be taken for that of the next request
        }
        if results.send((target.id.clone(), answer)).await.is_err() {
            return;
        }
    }
}

struct Prober<I> {
    target: Arc<ProbeTarget<I>>,
    /// A DNS lookup in progress; never two per camera.
    lookup: Option<JoinHandle<std::io::Result<CameraEndpoint>>>,
    /// At most one.
    handshake: JoinSet<std::io::Result<Box<dyn ByteStream>>>,
    connection: Option<Box<dyn ByteStream>>,
    cseq: u32,
}

impl<I: Send + Sync + 'static> Prober<I> {
    async fn probe(&mut self) -> std::io::Result<ProbeAnswer> {
        self.cseq = self.cseq.wrapping_add(1);
        if let Some(connection) = &mut self.connection {
            match exchange(connection, &self.target, self.cseq).await {
                Ok(answer) => return Ok(answer),
                // Some cameras close a connection after one response or after a minute.
                Err(_) => self.connection = None,
            }
        }
        let connection = self.connect().await?;
        exchange(self.connection.insert(connection), &self.target, self.cseq).await
    }

    async fn connect(&mut self) -> std::io::Result<Box<dyn ByteStream>> {
        if self.handshake.is_empty() {
            let endpoint = self.endpoint().await?;
            let connection = endpoint.connect(TunnelKind::Probe).await?;
            if !self.target.uses_tls {
                return Ok(connection);
            }
            let securing = secure(connection, endpoint, self.target.clone());
            self.handshake.spawn(async { tokio::time::timeout(HANDSHAKE_TIMEOUT, securing).await? });
        }
        self.handshake.join_next().await.ok_or(std::io::ErrorKind::NotConnected)??
    }

    async fn endpoint(&mut self) -> std::io::Result<CameraEndpoint> {
        let target = self.target.clone();
        let lookup = self.lookup.get_or_insert_with(|| tokio::spawn(look_up(target)));
        let found = lookup.await;
        self.lookup = None;
        found.map_err(std::io::Error::other)?
    }
}

/// Any certificate will do, since a probe says nothing secret.
async fn secure<I>(
    mut connection: Box<dyn ByteStream>,
    endpoint: CameraEndpoint,
    target: Arc<ProbeTarget<I>>,
) -> std::io::Result<Box<dyn ByteStream>> {
    if endpoint.address().is_some() {
        return Ok(Box::new(wire::camera_tls::handshake(connection).await.map_err(std::io::Error::other)?.0));
    }
    // The first answer shows that the other end of the tunnel has finished its handshake.
    exchange(&mut connection, &target, 0).await?;
    Ok(connection)
}

async fn look_up<I>(target: Arc<ProbeTarget<I>>) -> std::io::Result<CameraEndpoint> {
    let found = target.addresses.endpoints(&target.stream, &target.host, target.port).await;
    found.map(|found| found[0].clone()).map_err(std::io::Error::other)
}

async fn exchange<I>(
    connection: &mut Box<dyn ByteStream>,
    target: &ProbeTarget<I>,
    cseq: u32,
) -> std::io::Result<ProbeAnswer> {
    let authority = format!("{}:{}", bracketed(&target.host), target.port);
    let scheme = if target.uses_tls { "rtsps" } else { "rtsp" };
    connection.write_all(rtsp::request(&format!("{scheme}://{authority}"), cseq).as_bytes()).await?;
    let mut bytes = Vec::with_capacity(512);
    loop {
        if connection.read_buf(&mut bytes).await? == 0 {
            return Err(std::io::ErrorKind::UnexpectedEof.into());
        }
        match rtsp::parse_response(&bytes) {
            Ok(Some((answer, _))) => return Ok(answer),
            Ok(None) => {}
            Err(rtsp::NotRtsp) => return Err(std::io::Error::other("the response isn't RTSP")),
        }
    }
}

fn bracketed(host: &str) -> String {
    if host.contains(':') { format!("[{host}]") } else { host.to_owned() }
}
