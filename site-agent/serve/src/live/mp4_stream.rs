//! Live video as an endless MP4.
//!
//! It starts with the header and the latest keyframe of the current segment. It ends when the parameters change, or when another
//! recorder takes over, because the header is then no longer valid. Clients that are too slow miss frames and continue at the
//! next keyframe.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use access::Caller;
use archive::live::{LivePart, RecvError};
use axum::Extension;
use axum::body::Body;
use axum::extract::{Path, Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::StreamExt;
use serde::Deserialize;
use tokio::sync::broadcast::Receiver;
use tokio::time::Instant;
use utoipa::IntoParams;
use wire::{LedgerId, SegmentNumber, SiteId, StreamId};

use super::admission::Admission;
use super::messages::Recorder;
use crate::app::{ApiState, App, blocking};
use crate::error::{ApiError, ErrorKind};
use crate::params::{StreamQuery, resolve_stream};
use crate::slots::Slots;

/// How long to wait for a segment to start before responding with an error.
const PATIENCE: Duration = Duration::from_secs(15);
const STREAMS_MAX: usize = 512;
const STREAMS_PER_CALLER_MAX: usize = 128;

pub(super) fn slots() -> Slots {
    Slots::new("live streams", STREAMS_MAX, STREAMS_PER_CALLER_MAX)
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct LiveQuery {
    /// Whose picture, while both record: by default the one that came last.
    #[param(inline)]
    recorder: Option<Recorder>,
}

/// Watch a camera live: an endless MP4
///
/// It ends when the recorder or the parameters change: ask again. If nothing is being recorded, the answer is an error
/// after 15 seconds.
#[utoipa::path(
    get,
    path = "/sites/{site}/cameras/{camera}/live.mp4",
    tag = "footage",
    params(StreamQuery, LiveQuery),
    responses((status = 200, body = String, content_type = "video/mp4")),
)]
pub(super) async fn watch_live(
    State(shared): App,
    Extension(slots): Extension<Arc<Slots>>,
    Extension(caller): Extension<Caller>,
    admission: Admission,
    Path((site, camera)): Path<(String, String)>,
    Query(stream): Query<StreamQuery>,
    Query(LiveQuery { recorder }): Query<LiveQuery>,
) -> Result<Response, ApiError> {
    let slot = slots.take(&caller, Duration::ZERO).await?;
    let (site, stream) =
        blocking(&shared, move |shared| resolve_stream(shared, &site, &camera, &stream)).await?;
    let waiting =
        tokio::time::timeout(PATIENCE, Viewer::join(&shared, site.clone(), stream.clone(), recorder));
    let Ok(Some((viewer, first))) = waiting.await else {
        let detail = "the camera isn't being recorded at the moment; the timeline says why";
        return Err(ApiError::new(ErrorKind::NotLive, detail));
    };
    admission.check(&site, stream.camera()).await?;
    let withdrawn = async move {
        let _slot = slot;
        admission.until_access_revoked(&site, stream.camera()).await;
    };
    let first = futures::stream::iter(first.into_iter().map(Ok::<_, Infallible>));
    let rest = futures::stream::unfold(viewer, |mut viewer| async move {
        viewer.next().await.map(|data| (Ok(data), viewer))
    });
    let body = Body::from_stream(first.chain(rest).take_until(withdrawn));
    let headers = [(header::CONTENT_TYPE, "video/mp4"), (header::CACHE_CONTROL, "no-store")];
    Ok((headers, body).into_response())
}

/// How long the current recorder must be silent before the stream ends because of another recorder.
const SILENT_AFTER: Duration = Duration::from_secs(3);

struct Viewer {
    shared: Arc<ApiState>,
    site: SiteId,
    stream: StreamId,
    parts: Receiver<Arc<LivePart>>,
    ledger: LedgerId,
    header: Bytes,
    /// The last segment for which the header is valid.
    segment: SegmentNumber,
    /// Since when only another recorder has sent parts.
    other_since: Option<Instant>,
    /// Parts were missed, so decoding must restart at a keyframe.
    wants_key: bool,
}

impl Viewer {
    /// Waits until a segment is open. Also returns the data with which to start.
    async fn join(
        shared: &Arc<ApiState>,
        site: SiteId,
        stream: StreamId,
        recorder: Option<Recorder>,
    ) -> Option<(Self, Vec<Bytes>)> {
        let is_wanted = |part: &Arc<LivePart>| {
            let is_standby =
                || shared.served.archive.ledger(&part.ledger).is_some_and(|record| record.standby);
            recorder.is_none_or(|recorder| (recorder == Recorder::Standby) == is_standby())
        };
        let (mut open, mut parts) = shared.served.live.follow(&site, &stream);
        if !open.first().is_some_and(is_wanted) {
            open = shared.served.live.open(&site, &stream);
            open.retain(is_wanted);
            let newest = open.iter().rposition(|part| part.part == 0).unwrap_or(0);
            open.drain(..newest);
        }
        while open.first().is_none_or(|first| first.part != 0) {
            open = match parts.recv().await {
                Ok(part) if !is_wanted(&part) => continue,
                Ok(part) => vec![part],
                Err(RecvError::Lagged(_)) => Vec::new(),
                Err(RecvError::Closed) => return None,
            };
        }
        let header = open.first()?;
        let from = open.iter().rposition(|part| part.key);
        let latest = from.and_then(|from| open.get(from..)).unwrap_or_default();
        let first = std::iter::once(header).chain(latest).map(|part| part.data.clone()).collect();
        let viewer = Self {
            shared: shared.clone(),
            ledger: header.ledger.clone(),
            header: header.data.clone(),
            segment: header.segment,
            other_since: None,
            wants_key: from.is_none(),
            site,
            stream,
            parts,
        };
        Some((viewer, first))
    }

    /// `None` at the end of the stream.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            let received = match self.other_since {
                Some(since) => tokio::time::timeout_at(since + SILENT_AFTER, self.parts.recv()).await.ok()?,
                None => self.parts.recv().await,
            };
            match received {
                Ok(part) if part.ledger != self.ledger => {
                    self.other_since.get_or_insert_with(|| Instant::from_std(wire::clock::now()));
                }
                Ok(part) => {
                    self.other_since = None;
                    if !self.fits(&part) {
                        return None;
                    }
                    if part.part > 0 && (part.key || !self.wants_key) {
                        self.wants_key = false;
                        return Some(part.data.clone());
                    }
                }
                Err(RecvError::Lagged(_)) => self.wants_key = true,
                Err(RecvError::Closed) => return None,
            }
        }
    }

    /// Whether the header that was sent is also valid for this part.
    fn fits(&mut self, part: &LivePart) -> bool {
        if part.segment == self.segment {
            return true;
        }
        let fits = if part.part == 0 {
            part.data == self.header
        } else {
            // The part with the new header was missed.
            let open = self.shared.served.live.open(&self.site, &self.stream);
            open.iter().any(|first| {
                first.part == 0
                    && (&first.ledger, first.segment) == (&part.ledger, part.segment)
                    && first.data == self.header
            })
        };
        if fits {
            self.segment = part.segment;
        }
        fits
    }
}
