//! The one way by which requests reach a server, both ours and those of `object_store`. It paces and repeats them.
//!
//! Every request may safely be repeated: at worst, a bucket with versions keeps the same content or marker twice.

use std::time::{Duration, Instant};

use async_trait::async_trait;
use futures::TryStreamExt;
use object_store::client::{HttpClient, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService};
use parking_lot::Mutex;
use reqwest::header::{DATE, RETRY_AFTER};
use reqwest::{Method, StatusCode};

use super::pace::{Attempts, Pace, Setback, asked_wait};
use crate::bucket::failure::{self, GaveUp};
use crate::bucket::transfer_timeout;

/// A page of a thousand versions with the longest names has less.
const DOCUMENT_BYTES_MAX: usize = 16 << 20;
const PATIENCE_MIN: Duration = Duration::from_secs(20);
/// A request is signed once, and its signature is valid for 15 minutes.
const PATIENCE_MAX: Duration = Duration::from_secs(600);

tokio::task_local! {
    static PATIENCE: Duration;
}

/// Each request of `work` waits so long for a store that says "slow down", within 20 s and 10 minutes. Other requests wait for 20 s.
/// Tasks that `work` spawns don't inherit it.
pub fn patiently<F: Future>(patience: Duration, work: F) -> impl Future<Output = F::Output> {
    PATIENCE.scope(patience.clamp(PATIENCE_MIN, PATIENCE_MAX), work)
}

/// No attempt begins later than this after a request was made.
pub(super) fn patience() -> Duration {
    PATIENCE.try_with(|patience| *patience).unwrap_or(PATIENCE_MIN)
}

/// Stores have separate quotas for reading and writing, and a full one for uploads must not stall playback.
#[derive(Debug)]
pub(super) struct Transport {
    http: HttpClient,
    reads: Lane,
    writes: Lane,
}

#[derive(Debug, Default)]
struct Lane {
    /// Requests go in the order in which they came, so that none starves.
    turn: tokio::sync::Mutex<()>,
    pace: Mutex<Pace>,
}

/// An attempt that has failed, and whether another may succeed.
type Failed = (GaveUp, Option<Setback>);

impl Lane {
    /// Returns when the request may go, or `None` if that is after `deadline`.
    async fn wait(&self, deadline: Instant) -> Option<Instant> {
        let next = || Some(self.pace.lock().next(wire::clock::now())).filter(|next| *next <= deadline);
        next()?;
        let _turn = tokio::time::timeout_at(deadline.into(), self.turn.lock()).await.ok()?;
        loop {
            // Another request may have been refused meanwhile.
            let (next, now) = (next()?, wire::clock::now());
            if next <= now {
                self.pace.lock().note_sent(now);
                return Some(now);
            }
            tokio::time::sleep_until(next.into()).await;
        }
    }
}

impl Transport {
    pub(super) fn over(http: HttpClient) -> HttpClient {
        HttpClient::new(Self { http, reads: Lane::default(), writes: Lane::default() })
    }

    async fn send(&self, request: &HttpRequest) -> Result<HttpResponse, GaveUp> {
        let lane = if request.method().is_safe() { &self.reads } else { &self.writes };
        let timeout = transfer_timeout(request.body().content_length() as u64);
        let (deadline, mut attempts) = (wire::clock::now() + patience(), Attempts::default());
        let mut last = GaveUp::HeldBack;
        while let Some(sent) = lane.wait(deadline).await {
            let attempt = tokio::time::timeout(timeout, self.send_once(request)).await;
            let (why, setback) = match attempt.map_err(|_| GaveUp::TimedOut(timeout))? {
                Ok(answer) => return Ok(answer),
                Err(failed) => failed,
            };
            let now = wire::clock::now();
            if let Some(Setback::SlowDown(asked_wait)) = setback {
                lane.pace.lock().slow_down(sent, now, asked_wait);
            }
            last = why;
            match setback.and_then(|setback| attempts.pause_after(setback, wire::clock::seed() as u8)) {
                Some(pause) if now + pause < deadline => tokio::time::sleep(pause).await,
                _ => break,
            }
        }
        Err(last)
    }

    /// An object's content is passed on as it arrives. Any other answer is read whole, since it may turn out to be an error.
    async fn send_once(&self, request: &HttpRequest) -> Result<HttpResponse, Failed> {
        let broken = |error: HttpError| (GaveUp::broken(&error), Some(Setback::Break));
        let (mut head, body) = self.http.execute(request.clone()).await.map_err(broken)?.into_parts();
        if head.status.is_success() && asks_for_content(request) {
            return Ok(HttpResponse::from_parts(head, body));
        }
        let (mut pieces, mut bytes) = (body.bytes_stream(), Vec::new());
        while let Some(piece) = pieces.try_next().await.map_err(broken)? {
            bytes.extend_from_slice(&piece);
            if bytes.len() > DOCUMENT_BYTES_MAX {
                return Err((GaveUp::TooLong(DOCUMENT_BYTES_MAX), None));
            }
        }
        let text = String::from_utf8_lossy(&bytes);
        if let Some(status) = failure::late_status(&text).filter(|_| head.status.is_success()) {
            head.status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        }
        let header = |name| head.headers.get(name)?.to_str().ok();
        let asked = header(RETRY_AFTER).and_then(|text| asked_wait(text, header(DATE), wire::clock::wall()));
        // MinIO asks for a minute while it starts, which takes it a moment.
        let asked = asked.filter(|_| !failure::is_starting(&text));
        let status = head.status.as_u16();
        match Setback::of(status, asked) {
            Some(setback) => Err((GaveUp::Refused { status, body: text.into_owned() }, Some(setback))),
            None => Ok(HttpResponse::from_parts(head, bytes.into())),
        }
    }
}

fn asks_for_content(request: &HttpRequest) -> bool {
    let mut pairs = request.uri().query().unwrap_or_default().split('&');
    request.method() == Method::GET && pairs.all(|pair| pair.is_empty() || pair.starts_with("versionId="))
}

#[async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        // The library doesn't repeat errors of this kind once more.
        self.send(&request).await.map_err(|gave_up| HttpError::new(HttpErrorKind::Unknown, gave_up))
    }
}
