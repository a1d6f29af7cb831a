//! The WebSocket: takes requests, checks rights and writes the audit log for each camera, and sends the tiles in turn.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use access::Caller;
use api::live::{LiveEvent, Preferences, Request, TileId};
use axum::Extension;
use axum::extract::State;
use axum::extract::ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade, close_code};
use axum::response::Response;
use playback::live::tile::{Subscription, TileMessage};
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{StreamExt, StreamMap};
use wire::SiteId;
use wire::shares::{current_caller, on_behalf_of};

use super::tiles;
use crate::context::app::{ApiState, App, blocking};
use crate::http::error::{ApiError, ErrorKind};
use crate::http::slots::Slots;
use crate::viewing::admission::{Admission, CHECK_INTERVAL, SESSION_ENDED, Watch};

const CONNECTIONS_MAX: usize = 128;
const CONNECTIONS_PER_CALLER_MAX: usize = 32;
const TILES_MAX: usize = 16;
/// Of one camera.
const STREAMS_MAX: usize = 8;
const REQUEST_BYTES_MAX: usize = 1024;
/// A tile begins at the last keyframe. For the audit log, its later pictures are of the time at which they are sent.
const FIRST_PICTURE_AGE_MAX: Duration = Duration::from_secs(15);
/// A client that takes no message for this long is disconnected.
const SEND_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone)]
pub(super) struct Limits {
    connections: Arc<Slots>,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: Arc::new(Slots::new(
                "live connections",
                CONNECTIONS_MAX,
                CONNECTIONS_PER_CALLER_MAX,
            )),
        }
    }
}

/// Watch up to 16 cameras live: a WebSocket
///
/// Send `{"type": "watch", "tile": 1, "site": "shop-1", "camera": "till-1"}`, optionally with `recorder` (preferred while several
/// record), `source` (`site` or `partner`: only that picture), `h265` (the client can decode it), `small` (the smallest
/// stream is enough) and `sound`; later `{"type": "stop", "tile": 1}`.
/// Text messages of the server are events. Binary messages contain the tile (4 bytes), the Unix time of the video's time 0 in
/// microseconds (8 bytes), both big-endian, and the next bytes of a fragmented MP4 without sound.
#[utoipa::path(get, path = "/live", tag = "footage", responses((status = 101, body = LiveEvent)))]
pub(super) async fn watch_cameras(
    State(shared): App,
    Extension(limits): Extension<Limits>,
    admission: Admission,
    Extension(caller): Extension<Caller>,
    upgrade: WebSocketUpgrade,
) -> Result<Response, ApiError> {
    let slot = limits.connections.take(&caller, Duration::ZERO).await?;
    let (cameras, tiles) = (BTreeMap::new(), StreamMap::new());
    let viewer = Viewer { shared, admission, cameras, watches: BTreeMap::new(), tiles };
    let upgrade = upgrade.max_message_size(REQUEST_BYTES_MAX).max_frame_size(REQUEST_BYTES_MAX);
    Ok(upgrade.read_buffer_size(REQUEST_BYTES_MAX).on_upgrade(|socket| async move {
        on_behalf_of(caller.name().into(), viewer.serve(socket)).await;
        drop(slot);
    }))
}

struct Viewer {
    shared: Arc<ApiState>,
    admission: Admission,
    cameras: BTreeMap<TileId, (SiteId, String)>,
    watches: BTreeMap<TileId, Watch>,
    tiles: StreamMap<TileId, ReceiverStream<TileMessage>>,
}

impl Viewer {
    async fn serve(mut self, mut socket: WebSocket) {
        let mut checks = tokio::time::interval(CHECK_INTERVAL);
        loop {
            let messages = tokio::select! {
                received = socket.recv() => match received {
                    Some(Ok(Message::Text(text))) => Vec::from_iter(self.handle_request(&text).await),
                    Some(Ok(_)) => continue,
                    Some(Err(_)) | None => return,
                },
                Some((tile, message)) = self.tiles.next() => vec![self.deliver(tile, message).await],
                _ = checks.tick() => self.check_rights().await,
            };
            for message in messages {
                let is_last = matches!(message, Message::Close(_));
                let sent = tokio::time::timeout(SEND_TIMEOUT, socket.send(message)).await;
                if is_last || !matches!(sent, Ok(Ok(()))) {
                    return;
                }
            }
        }
    }

    async fn handle_request(&mut self, text: &str) -> Option<Message> {
        match serde_json::from_str(text) {
            Ok(Request::Watch { tile, site, camera, preferences }) => {
                self.stop(tile);
                self.watch(tile, (site, camera), preferences).await.err().map(|error| refusal(tile, &error))
            }
            Ok(Request::Stop { tile }) => {
                self.stop(tile);
                None
            }
            Err(_) => Some(close(close_code::INVALID, "invalid request; see /api/v1/openapi.json")),
        }
    }

    async fn watch(
        &mut self,
        tile: TileId,
        (site, camera): (String, String),
        preferences: Preferences,
    ) -> Result<(), ApiError> {
        if self.cameras.len() >= TILES_MAX {
            return Err(ApiError::invalid(
                "tile",
                format!("at most {TILES_MAX} tiles are allowed per connection"),
            ));
        }
        let site = SiteId::new(site).map_err(|error| ApiError::invalid("site", error))?;
        wire::id::check_slug(&camera).map_err(|error| ApiError::invalid("camera", error))?;
        let watch = self.admission.check(&site, &camera, None).await?;
        let known = blocking(&self.shared, |shared| Ok(shared.known())).await?;
        let of_camera = known.into_iter().filter(|(at, stream)| *at == site && stream.camera() == camera);
        let streams: Vec<_> = of_camera.map(|(_, stream)| stream).take(STREAMS_MAX).collect();
        if streams.is_empty() {
            return Err(ApiError::new(ErrorKind::UnknownCamera, format!("{site}/{camera} is unknown")));
        }
        self.watches.insert(tile, watch);
        self.cameras.insert(tile, (site.clone(), camera));
        let subscription =
            Subscription { tile, site, streams, preferences, viewer: current_caller().to_string() };
        let messages = tiles::of_any_node(&self.shared, subscription);
        self.tiles.insert(tile, ReceiverStream::new(messages));
        Ok(())
    }

    async fn deliver(&mut self, tile: TileId, message: TileMessage) -> Message {
        if let (TileMessage::Video { epoch, .. }, Some(watch)) = (&message, self.watches.get_mut(&tile)) {
            let now = wire::clock::wall();
            let from = Some(now.min(*epoch)).filter(|first| now.since(*first) < FIRST_PICTURE_AGE_MAX);
            if let Err(error) = watch.deliver(from.unwrap_or(now), now).await {
                self.stop(tile);
                return refusal(tile, &error);
            }
        }
        encode(tile, message)
    }

    fn stop(&mut self, tile: TileId) {
        self.watches.remove(&tile);
        self.cameras.remove(&tile);
        self.tiles.remove(&tile);
    }

    async fn check_rights(&mut self) -> Vec<Message> {
        if !self.admission.is_signed_in() {
            return vec![close(close_code::POLICY, SESSION_ENDED)];
        }
        let mut messages = vec![text(&LiveEvent::Alive)];
        for (tile, (site, camera)) in self.cameras.clone() {
            if let Err(error) = self.admission.check(&site, &camera, None).await {
                self.stop(tile);
                messages.push(refusal(tile, &error));
            }
        }
        messages
    }
}

fn encode(tile: TileId, message: TileMessage) -> Message {
    match message {
        TileMessage::Event(event) => text(&event),
        TileMessage::Video { epoch, mp4 } => {
            Message::binary([&tile.to_be_bytes()[..], &epoch.0.to_be_bytes(), &mp4].concat())
        }
    }
}

fn text(event: &LiveEvent) -> Message {
    Message::text(serde_json::json!(event).to_string())
}

fn refusal(tile: TileId, error: &ApiError) -> Message {
    let cause = if error.kind() == ErrorKind::TooManyRequests { "rate_limited" } else { "refused" };
    text(&LiveEvent::Unavailable { tile, cause: cause.to_owned(), detail: error.to_string(), since_us: None })
}

fn close(code: u16, reason: &'static str) -> Message {
    Message::Close(Some(CloseFrame { code, reason: reason.into() }))
}
