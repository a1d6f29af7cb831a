//! One stream from a hub node, carried to one camera.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use quinn::{RecvStream, SendStream};
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::time::timeout;
use wire::gateway::{STREAMS_MAX, TUNNEL_MESSAGE_BYTES_MAX, UrlPathHash};
use wire::proto::{OpenTunnel, TunnelAnswer, TunnelKind};
use wire::{clock, frame};

use crate::access_log::Viewer;
use crate::camera::{CameraConnection, connect};
use crate::filter::{
    Request, ResponseReader, RtspFilter, Verdict, check_onvif, check_probe, check_report, check_search,
};
use crate::limits::TunnelPermit;
use crate::refusal::{Refusal, RefusalCode};
use crate::shared::{NodeLink, SharedRtspFilter};
use crate::state::{CameraService, TunnelDestination};
use crate::uplink::{ANSWER_PRIORITY, REPLAY_PRIORITY, VIDEO_PRIORITY, WaitingTime};

/// For the node's first message, and for the camera's last answer.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// Video that has waited this long is given up, which frees the camera's session.
const STALL_TIMEOUT: Duration = Duration::from_secs(20);
/// 4 Mbit/s. A card is read as fast as it can be, and would fill the send window that live video needs.
const REPLAY_TIME_PER_BYTE: Duration = Duration::from_micros(2);
const ANSWER_BUFFER_BYTES: usize = 1 << 10;
const VIDEO_BUFFER_BYTES: usize = 32 << 10;

/// Why a tunnel ends before the camera has closed it.
enum TunnelError {
    Refused(Refusal),
    /// A connection failed or timed out.
    Broken,
}

impl From<Refusal> for TunnelError {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

fn broken<E>(_: E) -> TunnelError {
    TunnelError::Broken
}

pub(crate) async fn serve(link: Arc<NodeLink>, mut send: SendStream, mut receive: RecvStream) {
    let first = frame::read::<OpenTunnel, _>(&mut receive, TUNNEL_MESSAGE_BYTES_MAX);
    let Ok(Ok(Some(open))) = timeout(STEP_TIMEOUT, first).await else { return };
    if let Err(error) = open_and_run(&link, &open, &mut send, receive).await {
        let mut code = RefusalCode::Unspecified;
        if let TunnelError::Refused(refusal) = error {
            link.report(&open.stream, &refusal);
            code = refusal.code;
        }
        // Discards the video that hasn't been sent yet. Fails if the stream is closed already.
        let _ = send.reset((code as u32).into());
    }
}

async fn open_and_run(
    link: &NodeLink,
    open: &OpenTunnel,
    send: &mut SendStream,
    receive: RecvStream,
) -> Result<(), TunnelError> {
    // A node gives up on a mute camera sooner than the gateway. Its abandoned tunnels must not use up its limit.
    let opened = tokio::select! {
        opened = Tunnel::open(link, open) => opened.inspect_err(|refusal| link.report(&open.stream, refusal)),
        _ = send.stopped() => return Err(TunnelError::Broken),
    };
    let refusal = opened.as_ref().err().map(|refusal| refusal.to_proto(&link.node, &open.stream));
    let answer = frame::encode(&TunnelAnswer { refusal }).map_err(broken)?;
    send.set_priority(ANSWER_PRIORITY).map_err(broken)?;
    write_answer(link, send, &answer).await?;
    let Ok((tunnel, camera)) = opened else { return Ok(()) };
    let (from_camera, to_camera) = tokio::io::split(camera);
    let abandoned = send.stopped();
    let reply = tokio::select! {
        // The permission may have ended while connecting.
        biased;
        () = tunnel.until_withdrawn() => return Err(TunnelError::Broken),
        reply = tunnel.forward_requests(receive, to_camera) => reply?,
        ended = tunnel.forward_answers(from_camera, send) => return ended,
        _ = abandoned => return Err(TunnelError::Broken),
    };
    write_answer(link, send, reply.as_bytes()).await
}

async fn write_answer(link: &NodeLink, send: &mut SendStream, bytes: &[u8]) -> Result<(), TunnelError> {
    timeout(STEP_TIMEOUT, link.uplink.write_with_priority(send, bytes)).await.map_err(broken)?.map_err(broken)
}

enum RequestFilter {
    Rtsp(SharedRtspFilter),
    Onvif { paths: Vec<String> },
    Search { paths: Vec<String> },
    Probe,
}

struct Tunnel<'a> {
    link: &'a NodeLink,
    open: &'a OpenTunnel,
    destination: TunnelDestination,
    permit: TunnelPermit,
    filter: RequestFilter,
    is_playing: AtomicBool,
    /// `None` until the tunnel is in the access log.
    video_bytes: Mutex<Option<u64>>,
}

impl<'a> Tunnel<'a> {
    async fn open(link: &'a NodeLink, open: &'a OpenTunnel) -> Result<(Self, CameraConnection), Refusal> {
        let destination = link.gateway.state.borrow().destination(&link.node, open)?;
        let permit = link.limits.admit_tunnel(&destination.camera)?;
        let camera = connect(link, &destination).await?;
        let filter = match &destination.service {
            CameraService::Rtsp(path) | CameraService::Replay(path) => {
                RequestFilter::Rtsp(rtsp_filter(link, open, &destination, *path))
            }
            CameraService::Search { paths } => RequestFilter::Search { paths: paths.clone() },
            CameraService::Onvif { paths } => RequestFilter::Onvif { paths: paths.clone() },
            CameraService::Probe => RequestFilter::Probe,
        };
        Ok((
            Self {
                link,
                open,
                destination,
                permit,
                filter,
                is_playing: false.into(),
                video_bytes: Mutex::new(None),
            },
            camera,
        ))
    }

    /// By a revocation, the off switch, or a newer list.
    async fn until_withdrawn(&self) {
        let NodeLink { gateway, node, .. } = self.link;
        gateway.until(|state| state.destination(node, self.open).as_ref() != Ok(&self.destination)).await;
    }

    /// Returns the gateway's own last words to the node, if any.
    async fn forward_requests(
        &self,
        mut node: RecvStream,
        mut camera: WriteHalf<CameraConnection>,
    ) -> Result<String, TunnelError> {
        // Bounded, because the parser refuses long requests.
        let mut input = Vec::new();
        while let Some(chunk) = node.read_chunk(ANSWER_BUFFER_BYTES, true).await.map_err(broken)? {
            input.extend_from_slice(&chunk.bytes);
            loop {
                if input.starts_with(b"$") && self.is_playing.load(Ordering::Relaxed) {
                    let Some((report, length)) = check_report(&input)? else { break };
                    self.permit.admit_request()?;
                    camera.write_all(&report).await.map_err(broken)?;
                    camera.flush().await.map_err(broken)?;
                    input.drain(..length);
                    continue;
                }
                let Some((request, length)) = Request::parse(&input)? else { break };
                let text = match self.check(&request)? {
                    Verdict::Forward(text) => text,
                    Verdict::Setup(text) => self.log_viewing().map(|()| text)?,
                    Verdict::Play(text) => {
                        self.log_viewing()?;
                        self.is_playing.store(true, Ordering::Relaxed);
                        text
                    }
                    Verdict::Reply(text) => return Ok(text),
                };
                camera.write_all(text.as_bytes()).await.map_err(broken)?;
                camera.flush().await.map_err(broken)?;
                input.drain(..length);
            }
        }
        camera.shutdown().await.map_err(broken)?;
        tokio::time::sleep(STEP_TIMEOUT).await;
        Ok(String::new())
    }

    fn check(&self, request: &Request<'_>) -> Result<Verdict, Refusal> {
        self.permit.admit_request()?;
        match &self.filter {
            RequestFilter::Rtsp(filter) => filter.lock().check(request),
            RequestFilter::Onvif { paths } => check_onvif(request, paths),
            RequestFilter::Search { paths } => check_search(request, paths),
            RequestFilter::Probe => check_probe(request),
        }
    }

    async fn forward_answers(
        &self,
        mut camera: ReadHalf<CameraConnection>,
        node: &mut SendStream,
    ) -> Result<(), TunnelError> {
        let (mut buffer, mut responses) = (vec![0; ANSWER_BUFFER_BYTES], ResponseReader::default());
        while !self.is_playing.load(Ordering::Relaxed) {
            let Some(bytes) = read(&mut camera, &mut buffer).await? else { return Ok(()) };
            if let RequestFilter::Rtsp(filter) = &self.filter {
                responses.feed(bytes).for_each(|response| filter.lock().handle_response(&response));
            }
            self.count(bytes);
            write_answer(self.link, node, bytes).await?;
        }
        buffer.resize(VIDEO_BUFFER_BYTES, 0);
        if self.open.kind() == TunnelKind::Replay {
            node.set_priority(REPLAY_PRIORITY).map_err(broken)?;
            while let Some(bytes) = read(&mut camera, &mut buffer).await? {
                self.count(bytes);
                timeout(STALL_TIMEOUT, self.link.uplink.write_replay(node, bytes))
                    .await
                    .map_err(broken)?
                    .map_err(broken)?;
                tokio::time::sleep(REPLAY_TIME_PER_BYTE * bytes.len() as u32).await;
            }
            return Ok(());
        }
        node.set_priority(VIDEO_PRIORITY).map_err(broken)?;
        let mut waiting = WaitingTime::new();
        while let Some(bytes) = read(&mut camera, &mut buffer).await? {
            self.count(bytes);
            let write = self.link.uplink.write_video(node, bytes, &mut waiting);
            timeout(STALL_TIMEOUT, write).await.map_err(broken)?.map_err(broken)?;
        }
        Ok(())
    }

    fn log_viewing(&self) -> Result<(), Refusal> {
        if self.video_bytes.lock().is_none() {
            let NodeLink { gateway, uplink, hub_time, .. } = self.link;
            let (from, hub_time) = (uplink.connection.remote_address(), hub_time.lock().get(clock::now()));
            gateway.access_log.lock().open(&self.viewer(), from, gateway.now(), hub_time).map_err(
                |error| {
                    Refusal::new(
                        RefusalCode::Storage,
                        format!("the gateway can't write its access log: {error}"),
                    )
                },
            )?;
            *self.video_bytes.lock() = Some(0);
        }
        Ok(())
    }

    fn count(&self, bytes: &[u8]) {
        if let Some(total) = &mut *self.video_bytes.lock() {
            *total += bytes.len() as u64;
        }
    }

    fn viewer(&self) -> Viewer {
        let suffix = if self.open.kind() == TunnelKind::Replay { ":card" } else { "" };
        Viewer { node: self.link.node.clone(), stream: format!("{}{suffix}", self.open.stream) }
    }
}

impl Drop for Tunnel<'_> {
    fn drop(&mut self) {
        if let Some(bytes) = *self.video_bytes.lock() {
            self.link.gateway.access_log.lock().close(&self.viewer(), bytes);
        }
    }
}

/// `None` if the camera has closed the connection.
async fn read<'a>(
    camera: &mut ReadHalf<CameraConnection>,
    buffer: &'a mut [u8],
) -> Result<Option<&'a [u8]>, TunnelError> {
    let length = match timeout(IDLE_TIMEOUT, camera.read(buffer)).await.map_err(broken)? {
        Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => 0, // few cameras say goodbye in TLS
        read => read.map_err(broken)?,
    };
    Ok((length > 0).then_some(&buffer[..length]))
}

/// What a filter has learnt is forgotten when the list changes the stream.
fn rtsp_filter(
    link: &NodeLink,
    open: &OpenTunnel,
    destination: &TunnelDestination,
    path: UrlPathHash,
) -> SharedRtspFilter {
    let (mut filters, key) = (link.rtsp_filters.lock(), (open.stream.clone(), open.kind()));
    if let Some((_, filter)) = filters.get(&key).filter(|(known, _)| known == destination) {
        return filter.clone();
    }
    if filters.len() >= 2 * STREAMS_MAX {
        filters.pop_first();
    }
    let new = if open.kind() == TunnelKind::Replay { RtspFilter::for_replay } else { RtspFilter::new };
    let filter = Arc::new(Mutex::new(new(link.gateway.site.clone(), path)));
    filters.insert(key, (destination.clone(), filter.clone()));
    filter
}
