//! Opens a session with a camera, each step within the stream's `connect_timeout`.

use super::CameraSessionOptions;
use super::failure::{Failure, FailureContext, Step};
use crate::source::access::login_limiter::LoginAttempt;
use crate::source::rtsp::{
    self, Described, MulticastSession, RtspError, SessionOptions, SoundOffer, Teardowns, TrackIndex,
    TrackKind,
};

/// The most round trips of one step: TCP, TLS, a challenge and the request itself.
pub(super) const ROUND_TRIPS_MAX: u32 = 5;

pub(super) struct Playing {
    pub(super) session: rtsp::Playing,
    pub(super) address: Option<std::net::SocketAddr>,
    /// `None` unless it is set up.
    pub(super) sound: Option<SoundOffer>,
    pub(super) multicast: Option<MulticastSession>,
}

/// Fails if there is no video. Audio and metadata are optional: the camera is recorded without them if it refuses them.
pub(super) async fn connect(
    task: &CameraSessionOptions,
    context: &FailureContext,
    teardowns: &Teardowns,
) -> Result<Playing, Failure> {
    play(task, context, describe(task, context).await?, teardowns).await
}

pub(super) async fn describe(
    task: &CameraSessionOptions,
    context: &FailureContext,
) -> Result<Described, Failure> {
    let log_in = LoginAttempt::new(&task.login_limiter, &task.stream, task.addresses.tunnels())
        .map_err(|why| context.failed(Step::Describe, RtspError::Denied(why)))?;
    let transcript = task.observer.begin_session(&task.stream);
    let options = SessionOptions {
        stream: &task.stream,
        quirks: task.quirks(),
        addresses: &task.addresses,
        log_in,
        transcript,
    };
    in_time(task, context, Step::Describe, Described::open(options)).await
}

pub(super) fn video(session: &Described, context: &FailureContext) -> Result<TrackIndex, Failure> {
    session.find(TrackKind::Video).ok_or_else(|| context.no_video(&session.encodings()))
}

pub(super) async fn play(
    task: &CameraSessionOptions,
    context: &FailureContext,
    mut session: Described,
    teardowns: &Teardowns,
) -> Result<Playing, Failure> {
    let video = video(&session, context)?;
    in_time(task, context, Step::Setup, session.set_up(video, teardowns)).await?;
    // Further streams often have no sound although their camera has.
    let silent = task.is_main.then(|| Err("the camera offers none".to_owned()));
    let mut sound = session.sound().or(silent).filter(|_| task.audio).transpose();
    if let Ok(Some(SoundOffer { index, codec, .. })) = &sound
        && !in_time(task, context, Step::Setup, set_up_extra(&mut session, *index, teardowns)).await?
    {
        sound = Err(format!("the camera refuses to send its {codec}"));
    }
    task.observer.set_missing_sound(&task.stream.id, sound.as_ref().err().cloned());
    if let Some(index) = session.find(TrackKind::Metadata).filter(|_| task.metadata)
        && !in_time(task, context, Step::Setup, set_up_extra(&mut session, index, teardowns)).await?
    {
        tracing::warn!(stream = %task.stream.id, "camera rejected RTSP SETUP for its metadata; recording without it");
    }
    let (address, multicast) = (session.address(), session.multicast().cloned());
    Ok(Playing {
        session: in_time(task, context, Step::Play, session.play(task.observer.report_tolerance.clone()))
            .await?,
        address,
        sound: sound.unwrap_or_default(),
        multicast,
    })
}

/// `false` if the camera refused this track. A refused login concerns the whole session.
async fn set_up_extra(
    session: &mut Described,
    index: TrackIndex,
    teardowns: &Teardowns,
) -> Result<bool, RtspError> {
    match session.set_up(index, teardowns).await {
        Err(RtspError::Status(code)) if !matches!(code, 401 | 403) => Ok(false),
        Err(RtspError::NoMulticast(_)) => Ok(false),
        done => done.map(|()| true),
    }
}

async fn in_time<T>(
    task: &CameraSessionOptions,
    context: &FailureContext,
    step: Step,
    action: impl Future<Output = Result<T, RtspError>>,
) -> Result<T, Failure> {
    let limit = task.stream.connect_timeout + ROUND_TRIPS_MAX * task.observer.round_trip();
    match tokio::time::timeout(limit, action).await {
        Ok(done) => done.map_err(|error| context.failed(step, error)),
        Err(_) => Err(context.timed_out(step, limit)),
    }
}
