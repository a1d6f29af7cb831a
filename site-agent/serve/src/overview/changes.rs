//! One stream of server-sent events for all changes.
//!
//! While there are subscribers, the state is compared with the previous one twice a second. A client that reconnects resumes
//! where it left off, or is asked to reload everything.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use access::{Caller, Right};
use api::changes::{ChangedCamera, ChangedProblem, ChangedSite};
use api::status::Problem;
use axum::Extension;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::IntoResponse;
use axum::response::sse::{Event, KeepAlive, Sse};
use futures::{Stream, StreamExt, stream};
use serde_json::{Value, json};
use tokio::sync::broadcast;
use wire::SiteId;

use crate::context::app::{ApiState, App};
use crate::context::camera_info::{CameraInfo, SiteStatus};
use crate::context::change_log::{Change, Changes, TopicSnapshotFn};
use crate::guard::auth::Identity;
use crate::guard::revocation;
use crate::http::error::ApiError;
use crate::http::slots::Slot;
use crate::partner_rights::confine;

const INTERVAL: Duration = Duration::from_millis(500);
/// A large topic is compared less often, so that it takes a twentieth of a core at most and doesn't slow the others down.
const PAUSE_FACTOR: u32 = 20;
const PAUSE_MAX: Duration = Duration::from_secs(4);
/// Then the client connects again.
const LENGTH: Duration = Duration::from_secs(300);
/// Changes that are there already, and for which the caller's rights are looked up once.
const CHECKED_TOGETHER: usize = 64;

type ById = BTreeMap<String, Value>;
type ReadTopic = Box<dyn Fn(&ApiState) -> ById + Send>;

struct WatchedTopic {
    name: &'static str,
    read: ReadTopic,
    due: Instant,
}

/// Runs until the API has ended.
pub(crate) async fn watch(shared: Weak<ApiState>, of_daemon: Vec<(&'static str, TopicSnapshotFn)>) {
    let topic = |name, read: ReadTopic| WatchedTopic { name, read, due: wire::clock::now() };
    let mut topics = vec![
        topic("site", Box::new(sites)),
        topic("camera", Box::new(cameras)),
        topic("problem", Box::new(problems)),
        topic("export", Box::new(exports)),
    ];
    topics.extend(of_daemon.into_iter().map(|(name, read)| topic(name, Box::new(move |_| read()))));
    let mut ticks = tokio::time::interval(INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let Some(shared) = shared.upgrade() else { return };
        if shared.changes.sender.receiver_count() == 0 {
            continue;
        }
        let Ok(compared) = tokio::task::spawn_blocking(move || compare(&shared, topics)).await else {
            return;
        };
        topics = compared;
    }
}

fn compare(shared: &ApiState, mut topics: Vec<WatchedTopic>) -> Vec<WatchedTopic> {
    for topic in &mut topics {
        let began = wire::clock::now();
        if began >= topic.due {
            shared.changes.update(topic.name, (topic.read)(shared));
            topic.due = began + (began.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX);
        }
    }
    shared.changes.is_loaded.send_replace(true);
    topics
}

fn exports(shared: &ApiState) -> ById {
    shared.all_exports().into_iter().map(|job| (job.id.clone(), json!(job.without_events()))).collect()
}

fn sites(shared: &ApiState) -> ById {
    let site = |(site, SiteStatus { state, description, cameras, labels, .. }): (SiteId, _)| {
        (site.to_string(), json!(ChangedSite { site, state, description, cameras, labels }))
    };
    shared.served.cameras.site_statuses().into_iter().map(site).collect()
}

fn cameras(shared: &ApiState) -> ById {
    let camera = |CameraInfo { site, camera, name, streams }| {
        let state = streams.into_iter().next().map(|stream| stream.state);
        (format!("{site}/{camera}"), json!(ChangedCamera { site, camera, name, state }))
    };
    shared.served.cameras.cameras().into_iter().map(camera).collect()
}

fn problems(shared: &ApiState) -> ById {
    let problem = |Problem { id, kind, severity, site, camera, silenced, .. }| {
        let silenced = silenced.map(|silence| silence.id);
        (id, json!(ChangedProblem { kind, severity, site, camera, silenced }))
    };
    shared.status().problems().iter().cloned().map(problem).collect()
}

/// Everything that changes, as server-sent events
///
/// The name of an event is what has changed: `site`, `camera`, `problem` or `export`; at a hub also `authority`, `drill`,
/// `hold`, `fetch`, `node`, `user`, `token`, `join_token` or `camera_settings`. Its data are `{"id", "value"}`;
/// `value` is null if it is gone. First comes `ready`: load the lists then. With `Last-Event-ID`, which browsers send by
/// themselves, the stream continues where it was. If that isn't possible it begins with `reset`: load the lists anew.
/// Each event is for the rights that you have at that moment, and the stream ends with your session or token.
#[utoipa::path(
    get,
    path = "/changes",
    tag = "sites",
    responses((status = 200, body = String, content_type = "text/event-stream")),
)]
pub(crate) async fn follow_changes(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Extension(identity): Extension<Identity>,
    headers: HeaderMap,
) -> Result<impl IntoResponse, ApiError> {
    let slot = shared.changes.clients.take(&caller, Duration::ZERO).await?;
    // Listening first, so that nothing is missed after `ready`.
    let receiver = shared.changes.sender.subscribe();
    let _ = shared.changes.is_loaded.subscribe().wait_for(|is_loaded| *is_loaded).await; // the sender exists
    let last = headers.get("last-event-id").and_then(|id| id.to_str().ok());
    let (receiver_now, own) = (identity.clone(), shared.served.role.own_site().cloned());
    // Missed changes may be of a pair that has ended.
    let caller_now = move || {
        let caller = receiver_now.caller()?;
        Some(match &own {
            Some(own) => confine(caller, own),
            None => caller,
        })
    };
    let events = events(&shared.changes, caller_now, last, (slot, receiver));
    let may = move || identity.caller().is_some_and(|caller| caller.has_right_at_any_site(Right::View));
    let until = tokio::time::timeout(LENGTH, revocation::until_refused(may));
    Ok(Sse::new(events.take_until(until)).keep_alive(KeepAlive::default()))
}

fn events<F: Fn() -> Option<Caller>>(
    changes: &Arc<Changes>,
    caller_now: F,
    last: Option<&str>,
    (slot, earlier): (Slot, broadcast::Receiver<Arc<Change>>),
) -> impl Stream<Item = Result<Event, Infallible>> + use<F> {
    let (first, missed, receiver) = {
        let known = changes.state.lock();
        let missed = last.map(|last| changes.since(&known, last));
        let name = match missed {
            None => "ready",
            Some(None) => "reset",
            Some(Some(_)) => "resumed",
        };
        // The missed events are still to come, also for a client that is interrupted again.
        let seen = known.last - missed.iter().flatten().flatten().count() as u64;
        let first = Event::default().event(name).id(format!("{}-{seen}", changes.run)).data("{}");
        (first, missed.flatten().unwrap_or_default(), changes.sender.subscribe())
    };
    drop(earlier);
    // A client that is too slow is disconnected, and continues with the id of its last event.
    let new =
        stream::unfold(receiver, |mut receiver| async { Some((receiver.recv().await.ok()?, receiver)) });
    // Finding the caller costs a hash, and changes come by thousands.
    let permitted = move |mut burst: Vec<Arc<Change>>| {
        let caller = caller_now();
        burst.retain(|change| caller.as_ref().is_some_and(|caller| change.audience.includes(caller)));
        stream::iter(burst)
    };
    let changes = changes.clone();
    let all = stream::iter(missed).chain(new).ready_chunks(CHECKED_TOGETHER).flat_map(permitted);
    stream::iter([first]).chain(all.map(move |change| changes.event(&change))).map(move |event| {
        let _listening = &slot;
        Ok(event)
    })
}
