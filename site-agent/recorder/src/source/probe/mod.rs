//! Asks whether a camera's RTSP server answers, without a login.

mod rtsp;

use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::{JoinHandle, JoinSet};
use wire::StreamId;
use wire::camera_tls::HandshakeError;
use wire::proto::TunnelKind;

use super::access::AllowedAddresses;
use super::access::tunnel::{ByteStream, CameraEndpoint};
use super::stream::{Stream, address_of, uses_tls};

/// Small cameras take seconds for a TLS handshake, so it goes on over several probes.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// A connection is kept through so many late answers in a row. Connecting anew costs a slow camera several times as much as
/// answering, and would keep it slow.
const LATE_ANSWERS_MAX: u32 = 3;

/// A device needs a moment to notice that a probe's connection is closed, and to have room for another.
pub(crate) const CLOSING_TIME: Duration = Duration::from_millis(100);

/// For `tests/fuzz`.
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

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ProbeAddress {
    stream: StreamId,
    host: String,
    port: u16,
    uses_tls: bool,
    addresses: AllowedAddresses,
}

impl ProbeAddress {
    pub(crate) fn of(stream: &Stream, addresses: &AllowedAddresses) -> Arc<Self> {
        let (host, port) = address_of(&stream.url);
        Arc::new(Self {
            stream: stream.id.clone(),
            host: host.trim_matches(['[', ']']).to_owned(),
            port,
            uses_tls: uses_tls(&stream.url),
            addresses: addresses.clone(),
        })
    }

    /// Whether a probe of one says as much about the other, given that both are at one device.
    pub(crate) fn speaks_for(&self, other: &Self) -> bool {
        let is_passed =
            |stream: &StreamId| self.addresses.tunnels().is_none_or(|dialer| dialer.passes(stream));
        self.uses_tls == other.uses_tls
            && self.addresses == other.addresses
            && is_passed(&self.stream)
            && is_passed(&other.stream)
    }
}

/// Keeps its connection from one probe to the next.
pub(crate) struct Prober {
    target: Arc<ProbeAddress>,
    /// A DNS lookup in progress; never two per camera.
    lookup: Option<JoinHandle<std::io::Result<CameraEndpoint>>>,
    /// At most one.
    handshake: JoinSet<std::io::Result<Box<dyn ByteStream>>>,
    connection: Option<Connection>,
    cseq: u32,
}

struct Connection {
    stream: Box<dyn ByteStream>,
    /// What has arrived of the response that is owed.
    response: Option<Vec<u8>>,
    /// Probes in a row for which nothing has arrived in time.
    missed: u32,
}

impl Prober {
    pub(crate) fn new(target: Arc<ProbeAddress>) -> Self {
        Self { target, lookup: None, handshake: JoinSet::new(), connection: None, cseq: 0 }
    }

    /// The error is `InvalidData` if something other than RTSP has answered.
    pub(crate) async fn probe(&mut self, limit: Duration) -> std::io::Result<ProbeAnswer> {
        self.probe_until(tokio::time::sleep(limit)).await
    }

    pub(crate) async fn probe_until(
        &mut self,
        deadline: impl Future<Output = ()>,
    ) -> std::io::Result<ProbeAnswer> {
        let answer = tokio::select! {
            biased;
            answer = self.ask() => answer,
            () = deadline => Err(std::io::ErrorKind::TimedOut.into()),
        };
        if let Err(error) = &answer {
            self.connection.take_if(|connection| {
                connection.missed += 1;
                error.kind() != std::io::ErrorKind::TimedOut || connection.missed > LATE_ANSWERS_MAX
            });
        }
        answer
    }

    pub(crate) fn disconnect(&mut self) {
        self.connection = None;
        self.handshake = JoinSet::new();
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.connection.is_some()
    }

    async fn ask(&mut self) -> std::io::Result<ProbeAnswer> {
        self.cseq = self.cseq.wrapping_add(1);
        if let Some(connection) = &mut self.connection {
            match connection.exchange(&self.target, self.cseq).await {
                Ok(answer) => return Ok(answer),
                // Some cameras close a connection after one response or after a minute.
                Err(_) => self.connection = None,
            }
        }
        let connection = self.connect().await?;
        self.connection.insert(Connection::new(connection)).exchange(&self.target, self.cseq).await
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
async fn secure(
    connection: Box<dyn ByteStream>,
    endpoint: CameraEndpoint,
    target: Arc<ProbeAddress>,
) -> std::io::Result<Box<dyn ByteStream>> {
    if endpoint.address().is_some() {
        return match wire::camera_tls::handshake(connection).await {
            Ok((secured, _)) => Ok(Box::new(secured)),
            Err(HandshakeError::Broken) => Err(std::io::ErrorKind::UnexpectedEof.into()),
            Err(error) => Err(std::io::Error::other(error)),
        };
    }
    // The first answer shows that the other end of the tunnel has finished its handshake.
    let mut connection = Connection::new(connection);
    connection.exchange(&target, 0).await?;
    Ok(connection.stream)
}

async fn look_up(target: Arc<ProbeAddress>) -> std::io::Result<CameraEndpoint> {
    let found = target.addresses.endpoints(&target.stream, &target.host, target.port).await;
    found.map(|found| found[0].clone()).map_err(std::io::Error::other)
}

impl Connection {
    fn new(stream: Box<dyn ByteStream>) -> Self {
        Self { stream, response: None, missed: 0 }
    }

    /// The late response to an earlier request is read first, and doesn't count: it says nothing about the present.
    async fn exchange(&mut self, target: &ProbeAddress, cseq: u32) -> std::io::Result<ProbeAnswer> {
        if self.response.is_some() {
            self.read_response().await?;
        }
        let authority = format!("{}:{}", bracketed(&target.host), target.port);
        let scheme = if target.uses_tls { "rtsps" } else { "rtsp" };
        self.response = Some(Vec::with_capacity(512));
        self.stream.write_all(rtsp::request(&format!("{scheme}://{authority}"), cseq).as_bytes()).await?;
        self.read_response().await
    }

    async fn read_response(&mut self) -> std::io::Result<ProbeAnswer> {
        loop {
            let bytes = self.response.get_or_insert_default();
            if self.stream.read_buf(bytes).await? == 0 {
                return Err(std::io::ErrorKind::UnexpectedEof.into());
            }
            let parsed = rtsp::parse_response(bytes).map_err(|rtsp::NotRtsp| {
                std::io::Error::new(std::io::ErrorKind::InvalidData, "the response isn't RTSP")
            })?;
            if let Some((answer, _)) = parsed {
                (self.response, self.missed) = (None, 0);
                return Ok(answer);
            }
        }
    }
}

fn bracketed(host: &str) -> String {
    if host.contains(':') { format!("[{host}]") } else { host.to_owned() }
}

#[cfg(test)]
mod tests {
    use tokio::io::DuplexStream;

    use super::*;

    /// It may not connect anywhere, so it has only this connection.
    fn connected() -> (Prober, DuplexStream) {
        let (stream, addresses) = ("till/main".parse().unwrap(), AllowedAddresses::none());
        let target =
            ProbeAddress { stream, host: "127.0.0.1".to_owned(), port: 1, uses_tls: false, addresses };
        let (ours, cameras) = tokio::io::duplex(4096);
        (
            Prober { connection: Some(Connection::new(Box::new(ours))), ..Prober::new(Arc::new(target)) },
            cameras,
        )
    }

    async fn at_once(prober: &mut Prober) -> Option<ProbeAnswer> {
        prober.probe_until(std::future::ready(())).await.ok()
    }

    #[tokio::test]
    async fn a_slow_camera_keeps_its_connection_and_its_late_answers_do_not_count() {
        let ((mut prober, mut camera), answer) = (connected(), b"RTSP/1.0 200 OK\r\nCSeq: 1\r\n\r\n");
        for _ in 0..2 * LATE_ANSWERS_MAX {
            assert_eq!(at_once(&mut prober).await, None);
            assert!(camera.read(&mut [0; 4096]).await.unwrap() > 0);
            camera.write_all(answer).await.unwrap();
        }
        let in_time = async {
            assert!(camera.read(&mut [0; 4096]).await.unwrap() > 0);
            camera.write_all(answer).await.unwrap();
        };
        assert_eq!(
            tokio::join!(prober.probe_until(std::future::pending()), in_time).0.ok(),
            Some(ProbeAnswer::Free)
        );
    }

    #[tokio::test]
    async fn a_connection_that_stays_silent_is_given_up() {
        let (mut prober, _camera) = connected();
        for _ in 0..=LATE_ANSWERS_MAX {
            assert!(prober.connection.is_some());
            assert_eq!(at_once(&mut prober).await, None);
        }
        assert!(prober.connection.is_none());
    }
}
