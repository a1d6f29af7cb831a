//! Keeps a stream connected.

use std::convert::Infallible;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::OptionFuture;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use wire::proto::GapCause;

use super::backoff::{CameraBackoff, HEALTHY_AFTER, RetryDelay};
use super::comeback::Comeback;
use super::connect::{Playing, ROUND_TRIPS_MAX, connect, play};
use super::failure::{Failure, FailureContext};
use super::identity::IdentityWatch;
use super::multicast::TransportChoice;
use super::prepare::ROOM_LEASE;
use super::receive::{FRAME_TIMEOUT, SessionEnd, receive, send_event};
use super::udp_fallback::UdpFallback;
use super::{CameraEvent, CameraFailureKind, CameraSessionOptions, DescribedSession, LineFault};
use crate::onvif::KeyframeRequester;
use crate::settings::Schedule;
use crate::settings::defaults::CONNECT_TIMEOUT;
use crate::source::device::{ConnectionUse, RoomFor};
use crate::source::rtsp::Teardowns;
use crate::source::stream::quirks::Transport;

/// How long to wait for TEARDOWN before a stop or a new attempt. It goes on in the background.
const TEARDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// If a connection that was opened in advance doesn't play by then, it is dead.
const PREPARED_TIMEOUT: Duration = Duration::from_secs(1);

/// Receives a stream until `cancel`, reconnecting whenever a session ends. Returns within about a second after `cancel`
/// or after all receivers of `events` were dropped.
///
/// The first attempt uses the `prepared` connection, if given.
pub async fn run(
    task: CameraSessionOptions,
    prepared: Option<DescribedSession>,
    events: mpsc::Sender<CameraEvent>,
    cancel: CancellationToken,
) {
    let (_constant, tasks) = watch::channel(Arc::new(task));
    run_reconfigurable(tasks, prepared, events, cancel).await;
}

/// Like [`run`], but follows changes of the stream's configuration. A running session continues unless the change
/// requires a new one; without a session, a new login is tried immediately.
pub async fn run_reconfigurable(
    mut tasks: watch::Receiver<Arc<CameraSessionOptions>>,
    prepared: Option<DescribedSession>,
    events: mpsc::Sender<CameraEvent>,
    cancel: CancellationToken,
) {
    let teardowns = Teardowns::default();
    let identity = IdentityWatch::default();
    let configurations = tasks.clone();
    tokio::select! {
        biased;
        () = cancel.cancelled() => {}
        () = events.closed() => {}
        never = identity.report(configurations, &events) => match never {},
        never = follow_schedule(&mut tasks, prepared, &teardowns, &identity, &events) => match never {},
    }
    // The session was dropped, which has started its TEARDOWN.
    wait_until_closed(&teardowns).await;
}

/// Everything that has frames gets them from here: the disk, a head start, modules and live viewers.
async fn follow_schedule(
    tasks: &mut watch::Receiver<Arc<CameraSessionOptions>>,
    mut prepared: Option<DescribedSession>,
    teardowns: &Teardowns,
    identity: &IdentityWatch,
    events: &mpsc::Sender<CameraEvent>,
) -> Infallible {
    let (mut schedules, mut pause) = (tasks.clone(), None::<String>);
    loop {
        let (prepared, observer) = (prepared.take(), tasks.borrow().observer.clone());
        if let Some(detail) = pause.clone() {
            observer.end_session(&detail, false, None);
            observer.set_turned_away(false);
            let (cause, problem) = (GapCause::NotScheduled, CameraFailureKind::Down);
            send_event(events, CameraEvent::Down { cause, problem, detail }).await;
        }
        let is_paused = pause.is_some();
        pause = tokio::select! {
            biased;
            next = next_pause(&mut schedules, pause) => next,
            never = keep_connected(tasks, prepared, teardowns, identity, events), if !is_paused => match never {},
        };
    }
}

/// Waits until a pause begins, ends, or gets another reason.
async fn next_pause(
    tasks: &mut watch::Receiver<Arc<CameraSessionOptions>>,
    known: Option<String>,
) -> Option<String> {
    loop {
        let task = tasks.borrow_and_update().clone();
        let (check, pause) = (Schedule::next_check(), task.pause());
        if pause != known {
            return pause;
        }
        tokio::select! {
            () = tokio::time::sleep(check), if task.schedule.is_some() => {}
            () = reconfigured(tasks) => {}
        }
    }
}

async fn keep_connected(
    tasks: &mut watch::Receiver<Arc<CameraSessionOptions>>,
    mut prepared: Option<DescribedSession>,
    teardowns: &Teardowns,
    identity: &IdentityWatch,
    events: &mpsc::Sender<CameraEvent>,
) -> Infallible {
    let mut backoff = CameraBackoff::new(tasks.borrow().seed);
    let mut reported: Option<(GapCause, String)> = None;
    let mut keyframes = KeyframeRequester::new();
    let mut transports = TransportChoice::default();
    let mut udp = UdpFallback::default();
    let mut comeback = Comeback::default();
    let mut is_first = true;
    let mut has_played = false;
    loop {
        let configured = tasks.borrow_and_update().clone();
        let task = transports.next_session(&configured);
        let may_fall_back = configured.may_change_to_udp() && configured.stream.memory().is_some();
        let is_udp_fallback = may_fall_back && udp.is_due();
        let task = if is_udp_fallback { task.with_transport(Transport::Udp) } else { task };
        let context = FailureContext::new(&task.stream.url, task.stream.credentials.is_some());
        let device = task.device();
        device.until_free(ConnectionUse::Session).await;
        let session = async {
            let first = OptionFuture::from(
                prepared.take().map(|ready| play_prepared(&task, &context, ready, teardowns)),
            );
            let playing = match first.await.flatten() {
                Some(playing) => playing,
                None => match connect_to_restarting(&task, &context, teardowns, &mut comeback).await {
                    Ok(playing) => playing,
                    Err(failure) => {
                        return SessionEnd {
                            failure,
                            connected: false,
                            healthy_for: Duration::ZERO,
                            was_silent: false,
                        };
                    }
                },
            };
            let _held = device.track_connection(ConnectionUse::Session);
            let keyframe = keyframes.request(task.onvif());
            let address = playing.address;
            let ended_by_us = |failure| SessionEnd {
                failure,
                connected: true,
                healthy_for: HEALTHY_AFTER,
                was_silent: false,
            };
            tokio::select! {
                never = identity.ask(&task, address, keyframe) => match never {},
                ended = receive(playing, (&task, &context), is_udp_fallback, &mut keyframes, events) => ended,
                () = needs_another_session(tasks, &configured) => ended_by_us(context.reconfigured()),
                () = device.until_wanted_by_others(ConnectionUse::Session) => ended_by_us(context.gave_way()),
            }
        };
        // A panic over what a camera sent must not end its recording for good.
        let ended = AssertUnwindSafe(session).catch_unwind().await;
        let ended = ended.unwrap_or_else(|_| SessionEnd {
            failure: context.panicked(),
            connected: true,
            healthy_for: Duration::ZERO,
            was_silent: false,
        });
        if tasks.borrow().can_continue(&configured) {
            udp.session_ended(ended.delivered(), &task.stream.facts());
        } else {
            udp = UdpFallback::default();
        }
        // A try of UDP that fails changes neither the reported cause nor the delays, unless it has cost a login.
        if is_udp_fallback && !ended.connected && ended.failure.problem != CameraFailureKind::LogInRefused {
            wait_until_closed(teardowns).await;
            continue;
        }
        let is_accident = ended.failure != context.reconfigured() && ended.failure != context.gave_way();
        has_played |= ended.connected;
        // A standby that takes over goes by the site's experience.
        let is_proven = has_played || task.devices.budget().is_takeover();
        let failure = if is_proven { ended.failure } else { ended.failure.of_unproven_stream() };
        let Failure {
            cause,
            problem,
            retry,
            detail,
            unconfirmed_certificate,
            of_multicast,
            is_turned_away,
            lacks_connection,
            is_slow,
        } = blame_line(failure, &task);
        task.observer.end_session(&detail, is_accident, unconfirmed_certificate);
        task.observer.set_turned_away(is_turned_away);
        if problem == CameraFailureKind::NoSession && is_turned_away {
            teardowns.note_no_session();
        }
        if lacks_connection {
            device.ask_for_room(RoomFor::Other, ROOM_LEASE);
        }
        // A trial ends at its first failure, so a slow device gets its longer wait before that.
        if std::mem::take(&mut is_first) && task.is_trial && is_slow {
            continue;
        }
        if ended.connected {
            reported = None;
        }
        comeback.session_ended(ended.connected, ended.healthy_for);
        let wait = match transports.session_ended(of_multicast, ended.connected) {
            true => Duration::ZERO,
            false => backoff.wait(retry, ended.healthy_for),
        };
        tracing::debug!(stream = %task.stream.id, ?cause, %detail, retry_in = ?wait, "camera session ended");
        let why = Some((cause, detail.clone()));
        if reported != why {
            reported = why;
            send_event(events, CameraEvent::Down { cause, problem, detail }).await;
        }
        let may_be_restarting = matches!(retry, RetryDelay::Short | RetryDelay::NoSession);
        let waited = async {
            tokio::select! {
                () = tokio::time::sleep(wait) => false,
                () = task.connect_now.notified(), if retry != RetryDelay::AfterRefusal => false,
                () = comeback.ends_wait(&task), if may_be_restarting => false,
                () = reconfigured(tasks) => true,
            }
        };
        let (reconfigured, ()) = tokio::join!(waited, wait_until_closed(teardowns));
        if reconfigured {
            backoff = CameraBackoff::new(task.seed); // earlier failures were due to the old configuration
            comeback = Comeback::default();
            udp = UdpFallback::default();
        }
    }
}

/// Plays a connection that was opened in advance. `None` if the camera has closed it, so that a new one is needed.
async fn play_prepared(
    task: &CameraSessionOptions,
    context: &FailureContext,
    prepared: DescribedSession,
    teardowns: &Teardowns,
) -> Option<Playing> {
    let slowness = task.device().timeout(&task.stream).saturating_sub(CONNECT_TIMEOUT);
    let limit = PREPARED_TIMEOUT + slowness + ROUND_TRIPS_MAX * task.observer.round_trip();
    tokio::time::timeout(limit, play(task, context, prepared.fresh()?, teardowns)).await.ok()?.ok()
}

/// A camera isn't blamed for its silence if the whole site was silent meanwhile.
fn blame_line(failure: Failure, task: &CameraSessionOptions) -> Failure {
    let down_us = task.observer.line_state().and_then(|line| line.down_us);
    let age = down_us.map(|us| Duration::from_micros(wire::clock::boot_us().saturating_sub(us)));
    if failure.cause == GapCause::CameraDown && age.is_some_and(|age| age < FRAME_TIMEOUT) {
        Failure { cause: GapCause::LostPackets, detail: LineFault::Down.detail().to_owned(), ..failure }
    } else {
        failure
    }
}

/// Begins anew if the camera comes back while the attempt hangs.
async fn connect_to_restarting(
    task: &CameraSessionOptions,
    context: &FailureContext,
    teardowns: &Teardowns,
    comeback: &mut Comeback,
) -> Result<Playing, Failure> {
    loop {
        tokio::select! {
            outcome = connect(task, context, teardowns) => return outcome,
            () = comeback.overtakes_attempt(task) => {}
        }
    }
}

/// Waits for a change of the stream's configuration.
async fn reconfigured(tasks: &mut watch::Receiver<Arc<CameraSessionOptions>>) {
    if tasks.changed().await.is_err() {
        std::future::pending::<()>().await; // the sender is gone, so there are no more changes
    }
}

/// Waits for a configuration with which the session that was started for `task` can't continue.
async fn needs_another_session(
    tasks: &mut watch::Receiver<Arc<CameraSessionOptions>>,
    task: &CameraSessionOptions,
) {
    if tasks.wait_for(|now| !now.can_continue(task)).await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Gives the camera time to close the old session, so that it can accept a new one.
async fn wait_until_closed(teardowns: &Teardowns) {
    // Whether the camera has confirmed doesn't matter.
    let _ = tokio::time::timeout(TEARDOWN_TIMEOUT, teardowns.finished()).await;
}
