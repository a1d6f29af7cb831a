//! Opens a session with a camera, each step within the stream's `connect_timeout`.

use media::AudioTrack;

use super::CameraSessionOptions;
use super::failure::{Failure, FailureContext, Step};
use crate::source::access::login_limiter::LoginAttempt;
use crate::source::rtsp::{
    self, Described, MulticastSession, RtspError, SessionOptions, Teardowns, TrackIndex, TrackKind,
};

pub(super) struct Playing {
    pub(super) session: rtsp::Playing,
    pub(super) address: Option<std::net::SocketAddr>,
    pub(super) audio: Option<AudioTrack>,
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
    let mut audio = None;
    for (kind, is_wanted) in [(TrackKind::Audio, task.audio), (TrackKind::Metadata, task.metadata)] {
        let Some(index) = session.find(kind).filter(|_| is_wanted) else { continue };
        let (stream, track) = (&task.stream.id, kind.name());
        let found = match (kind == TrackKind::Audio).then(|| session.audio(index)).transpose() {
            Ok(found) => found,
            Err(why) => {
                tracing::warn!(%stream, %why, "can't record the camera's audio; recording without it");
                continue;
            }
        };
        if in_time(task, context, Step::Setup, set_up_extra(&mut session, index, teardowns)).await? {
            audio = audio.or(found);
        } else {
            tracing::warn!(%stream, track, "camera rejected RTSP SETUP for one track; recording without that track");
        }
    }
    let (address, multicast) = (session.address(), session.multicast().cloned());
    Ok(Playing {
        session: in_time(task, context, Step::Play, session.play()).await?,
        address,
        audio,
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
    let limit = task.stream.connect_timeout;
    match tokio::time::timeout(limit, action).await {
        Ok(done) => done.map_err(|error| context.failed(step, error)),
        Err(_) => Err(context.timed_out(step, limit)),
    }
}
