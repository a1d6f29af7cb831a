//! Writes into the audit log who changed something, saw footage, or was refused.
//!
//! A caller who exceeds their quota of records is refused, so nothing happens without a record.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use access::{Caller, Right};
use audit::{AuditLog, Outcome, Record, View};
use axum::RequestExt;
use axum::extract::{MatchedPath, RawPathParams, Request, State};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use parking_lot::Mutex;
use wire::UnixMicros;
use wire::shares::for_same_caller;
use wire::text::excerpt;
use wire::token_bucket::TokenBucket;

use crate::guard::audit_quota::{Activity, AuditQuotas};
use crate::guard::audit_views::{RecentViews, ViewKey};
use crate::guard::relayed::AuditedByOtherNode;
use crate::http::audit_details::{AuditDetails, recorded_parts};
use crate::http::client::RemoteClient;
use crate::http::error::{ApiError, ErrorKind};

/// An event names its sender itself, and a till sends one for each sale. So these requests share a record, as those of one view do.
pub(crate) const POST_EVENT: &str = "/api/v1/sites/{site}/cameras/{camera}/events";

const LINKS: &str = "/api/v1/links/";
/// A player asks for a video in many parts, which are one view.
const PLAY_FROM_LINK: &str = "/api/v1/links/{secret}/videos/{name}";

/// Records of refused tokens and links: so many at once, then one in this time.
const STRANGERS_BURST: u32 = 100;
const STRANGERS_INTERVAL: Duration = Duration::from_secs(60);

/// A playback has ended once its player has fetched no segment for this long.
const PLAYBACK_IDLE: Duration = Duration::from_secs(15);
const SEGMENT_GAP_MAX: Duration = Duration::from_secs(1);

/// Records requests.
pub(crate) struct Auditor {
    log: Option<AuditLog>,
    /// Names of operations by method and path.
    operations: BTreeMap<String, String>,
    views: Mutex<RecentViews>,
    /// With the time of their last segment.
    playbacks: Mutex<BTreeMap<ViewKey, (View, Instant)>>,
    quotas: Mutex<AuditQuotas>,
    strangers: Mutex<TokenBucket>,
}

pub(crate) async fn record(State(auditor): State<Arc<Auditor>>, request: Request, next: Next) -> Response {
    if !is_change(request.method()) {
        return handle_and_record(auditor, request, next).await;
    }
    // The server drops this future when the client disconnects, which may be after the change and before its record.
    let handling = tokio::spawn(for_same_caller(handle_and_record(auditor, request, next)));
    handling.await.unwrap_or_else(|error| ApiError::internal(error).into_response())
}

async fn handle_and_record(auditor: Arc<Auditor>, mut request: Request, next: Next) -> Response {
    request.extensions_mut().insert(auditor.clone());
    let Some(log) = &auditor.log else { return next.run(request).await };
    let route = request.extract_parts::<(MatchedPath, RawPathParams)>().await;
    let Ok((path, parameters)) = route else { return next.run(request).await };
    let parameter =
        |wanted: &str| parameters.iter().find(|(name, _)| *name == wanted).map(|(_, value)| excerpt(value));
    let is_event = is_posted_event(&request);
    // Nothing is changed through a link, and what fails there has no quota.
    let is_change = is_change(request.method()) && !is_event && !path.as_str().starts_with(LINKS);
    let operation = format!("{} {}", request.method(), path.as_str());
    let mut record = Record {
        from: request.extensions().get::<RemoteClient>().and_then(|client| client.address),
        action: auditor.operations.get(&operation).cloned().unwrap_or(operation),
        site: parameter("site"),
        camera: parameter("camera"),
        ..Record::default()
    };
    let response = next.run(request).await;
    if response.extensions().get::<AuditedByOtherNode>().is_some() {
        return response;
    }
    let note = response.extensions().get::<AuditDetails>().cloned().unwrap_or_default();
    let caller = response.extensions().get::<Caller>().cloned();
    // Otherwise, a rate-limited client could flood the log until its oldest records are deleted.
    if response.status() == StatusCode::TOO_MANY_REQUESTS {
        return response;
    }
    record.outcome = outcome(response.status());
    // Single sign-on ends with a GET.
    let is_change = is_change
        || (note.who.is_some() && record.outcome == Outcome::Done && path.as_str() != PLAY_FROM_LINK);
    // Anonymous clients could fill the log.
    let Some(who) = note.who.or_else(|| Some(caller.as_ref()?.name().to_owned())) else { return response };
    let is_refused = record.outcome == Outcome::Refused;
    if !is_change && !is_event && note.footage.or(note.listed).is_none() && !is_refused {
        return response;
    }
    record.who = who;
    record.detail = note.detail;
    record.footage_us = note.footage.map(Into::into);
    record.listed_us = note.listed.map(Into::into);
    record.parts = recorded_parts(note.parts);
    record.site = record.site.or(note.site.map(|site| site.to_string()));
    record.camera = record.camera.or(note.camera);
    if record.outcome != Outcome::Done {
        record.detail = excerpt(&record.detail); // it may quote a request of any length
    }
    if is_event && !is_refused {
        let what =
            if record.outcome == Outcome::Done { "posts events" } else { "posts events that are not taken" };
        record.detail = format!("{what}; this record stands for ten minutes");
    }
    // An ended link has no quota, and can be tried from any number of addresses.
    if is_refused && path.as_str().starts_with(LINKS) {
        auditor.record_stranger(record).await;
        return response;
    }
    if let (Some(caller), Some(piece), "getSegment") = (&caller, record.footage_us, record.action.as_str()) {
        return auditor.record_segment(caller, record, piece).await.map(|()| response).into_response();
    }
    let admitted = match (is_change, &caller, record.outcome) {
        (false, ..) => auditor.admit_view(caller.as_ref(), &mut record).await,
        // A sign-in. Failed ones have their own limit, and must not use up the quota of the account that they name.
        (true, None, Outcome::Done) => auditor.charge(&record.who, Activity::Changing).await.map(|()| true),
        (true, ..) => Ok(true),
    };
    match admitted {
        Ok(true) => log.append(record).await,
        Ok(false) => {}
        Err(refusal) => return refusal.into_response(),
    }
    response
}

fn is_change(method: &Method) -> bool {
    !matches!(*method, Method::GET | Method::HEAD)
}

pub(crate) fn is_posted_event(request: &Request) -> bool {
    let route = request.extensions().get::<MatchedPath>();
    request.method() == Method::POST && route.is_some_and(|route| route.as_str() == POST_EVENT)
}

/// Administrators of the whole installation could create further accounts anyway.
fn has_quota(caller: &Caller) -> bool {
    !caller.has_right_globally(Right::Administer)
}

fn outcome(status: StatusCode) -> Outcome {
    match status {
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => Outcome::Refused,
        status if status.is_client_error() || status.is_server_error() => Outcome::Failed,
        _ => Outcome::Done,
    }
}

impl Auditor {
    pub(crate) fn new(log: Option<AuditLog>, operations: BTreeMap<String, String>) -> Self {
        let strangers =
            Mutex::new(TokenBucket::full(wire::clock::now(), STRANGERS_BURST, STRANGERS_INTERVAL));
        Self {
            log,
            operations,
            views: Mutex::default(),
            playbacks: Mutex::default(),
            quotas: Mutex::default(),
            strangers,
        }
    }

    /// Must be called before a request is handled: unlike footage, a change can't be withheld afterwards.
    pub(crate) async fn admit_request(&self, caller: &Caller, method: &Method) -> Result<(), ApiError> {
        if is_change(method) && has_quota(caller) {
            self.charge(caller.name(), Activity::Changing).await?;
        }
        Ok(())
    }
    /// Records that a view was refused.
    pub(crate) async fn record_refusal(&self, caller: &Caller, mut record: Record) -> Result<(), ApiError> {
        if let Some(log) = &self.log
            && self.admit_view(Some(caller), &mut record).await?
        {
            log.append(record).await;
        }
        Ok(())
    }

    /// After an error the piece must not be delivered.
    pub(crate) async fn record_piece(
        &self,
        caller: &Caller,
        view: &mut View,
        piece: (UnixMicros, UnixMicros),
    ) -> Result<(), ApiError> {
        self.write_due(caller, self.due(caller, view, piece)).await
    }

    pub(crate) fn end_view(&self, view: &mut View) {
        if let Some((log, record)) = self.log.as_ref().zip(view.end()) {
            log.append_later(record);
        }
    }

    /// Each jump of a playback costs a record. A program that fetches a day out of order would soon be refused for that, so its
    /// playbacks are summarised once its quota runs low.
    async fn record_segment(
        self: &Arc<Self>,
        caller: &Caller,
        record: Record,
        piece: (UnixMicros, UnixMicros),
    ) -> Result<(), ApiError> {
        let due = {
            let (mut playbacks, now) = (self.playbacks.lock(), wire::clock::now());
            let (view, fetched) = playbacks.entry(ViewKey::new(&record)).or_insert_with_key(|key| {
                tokio::spawn(Self::end_when_idle(Arc::downgrade(self), key.clone()));
                (View::new(record, SEGMENT_GAP_MAX), now)
            });
            *fetched = now;
            if !view.allows(piece) && self.quotas.lock().is_low(caller.name(), Activity::Viewing, now) {
                view.summarise();
            }
            self.due(caller, view, piece)
        };
        self.write_due(caller, due).await
    }

    async fn end_when_idle(auditor: Weak<Self>, key: ViewKey) -> Option<()> {
        let mut idle = Duration::ZERO;
        while idle < PLAYBACK_IDLE {
            tokio::time::sleep(PLAYBACK_IDLE - idle).await;
            idle = auditor.upgrade()?.playbacks.lock().get(&key)?.1.elapsed();
        }
        let auditor = auditor.upgrade()?;
        auditor.end_view(&mut auditor.playbacks.lock().remove(&key)?.0);
        Some(())
    }

    /// `None` if the caller's quota is used up. The view is then as before.
    fn due(&self, caller: &Caller, view: &mut View, piece: (UnixMicros, UnixMicros)) -> Option<Vec<Record>> {
        let is_free = view.allows(piece) || self.log.is_none() || !has_quota(caller);
        (is_free || self.quotas.lock().try_take(caller.name(), Activity::Viewing, wire::clock::now()))
            .then(|| view.deliver(piece, || wire::clock::seed() as u32))
    }

    async fn write_due(&self, caller: &Caller, due: Option<Vec<Record>>) -> Result<(), ApiError> {
        let Some(log) = &self.log else { return Ok(()) };
        let Some(records) = due else { return Err(self.over_quota(log, caller.name()).await) };
        for record in records {
            log.append(record).await;
        }
        Ok(())
    }

    /// Records a refused token. All strangers share one quota, so that they can't fill the log.
    pub(crate) async fn record_stranger(&self, mut record: Record) {
        let (Some(log), now) = (&self.log, wire::clock::wall()) else { return };
        let is_covered = self.views.lock().covers(&record, now);
        if is_covered || !self.strangers.lock().try_take(wire::clock::now()) {
            return;
        }
        self.views.lock().insert(&mut record, now);
        log.append(record).await;
    }

    /// Returns whether the record has to be written, because no earlier one stands for it.
    async fn admit_view(&self, caller: Option<&Caller>, record: &mut Record) -> Result<bool, ApiError> {
        let now = wire::clock::wall();
        if self.views.lock().covers(record, now) {
            return Ok(false);
        }
        // Without an account, only a link gives footage, and it can be used from any number of addresses.
        if caller.map_or(record.outcome == Outcome::Done, has_quota) {
            self.charge(&record.who, Activity::Viewing).await?;
        }
        self.views.lock().insert(record, now);
        Ok(true)
    }

    /// Takes one record from a quota.
    async fn charge(&self, who: &str, activity: Activity) -> Result<(), ApiError> {
        let Some(log) = &self.log else { return Ok(()) };
        if self.quotas.lock().try_take(who, activity, wire::clock::now()) {
            return Ok(());
        }
        Err(self.over_quota(log, who).await)
    }

    /// Refusals share one record, like the requests of one view.
    async fn over_quota(&self, log: &AuditLog, who: &str) -> ApiError {
        let detail = format!(
            "{who} has sent too many requests that the audit log must record; slow down to one a second"
        );
        let refusal = ApiError::new(ErrorKind::TooManyRequests, &detail);
        let (who, action, now) = (who.to_owned(), "exceedRateLimit".to_owned(), wire::clock::wall());
        let mut record = Record { who, action, outcome: Outcome::Refused, detail, ..Record::default() };
        if !self.views.lock().covers(&record, now) {
            self.views.lock().insert(&mut record, now);
            log.append(record).await;
        }
        refusal
    }
}

impl Drop for Auditor {
    fn drop(&mut self) {
        self.playbacks.lock().values_mut().for_each(|(view, _)| self.end_view(view));
    }
}
