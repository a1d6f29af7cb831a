//! Asks whether a camera's RTSP server answers, without a login.

mod rtsp;

use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::{JoinHandle, JoinSet};
use wire::StreamId;
use wire::proto::TunnelKind;

use super::access::AllowedAddresses;
use super::access::tunnel::{ByteStream, CameraEndpoint};
use super::stream::{Stream, address_of, uses_tls};

/// Small cameras take seconds for a TLS handshake, so it goes on over several probes.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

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
}

/// Keeps its connection from one probe to the next.
pub(crate) struct Prober {
    target: Arc<ProbeAddress>,
    /// A DNS lookup in progress; never two per camera.
    lookup: Option<JoinHandle<std::io::Result<CameraEndpoint>>>,
    /// At most one.
    handshake: JoinSet<std::io::Result<Box<dyn ByteStream>>>,
    connection: Option<Box<dyn ByteStream>>,
    cseq: u32,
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
        if answer.is_err() {
            self.connection = None; // a late response would be taken for that of the next request
        }
        answer
    }

    async fn ask(&mut self) -> std::io::Result<ProbeAnswer> {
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
async fn secure(
    mut connection: Box<dyn ByteStream>,
    endpoint: CameraEndpoint,
    target: Arc<ProbeAddress>,
) -> std::io::Result<Box<dyn ByteStream>> {
    if endpoint.address().is_some() {
        return Ok(Box::new(wire::camera_tls::handshake(connection).await.map_err(std::io::Error::other)?.0));
    }
    // The first answer shows that the other end of the tunnel has finished its handshake.
    exchange(&mut connection, &target, 0).await?;
    Ok(connection)
}

async fn look_up(target: Arc<ProbeAddress>) -> std::io::Result<CameraEndpoint> {
    let found = target.addresses.endpoints(&target.stream, &target.host, target.port).await;
    found.map(|found| found[0].clone()).map_err(std::io::Error::other)
}

async fn exchange(
    connection: &mut Box<dyn ByteStream>,
    target: &ProbeAddress,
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
            Err(rtsp::NotRtsp) => {
                return Err(std::io::Error::new(std::io::ErrorKind::InvalidData, "the response isn't RTSP"));
            }
        }
    }
}

fn bracketed(host: &str) -> String {
    if host.contains(':') { format!("[{host}]") } else { host.to_owned() }
}
