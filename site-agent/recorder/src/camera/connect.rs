//! Opens a session with a camera: DESCRIBE, SETUP, PLAY.

use std::future::Future;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures::FutureExt;
use media::AudioTrack;
use retina::client::{
    Credentials, Demuxed, PlayOptions, Session, SessionGroup, SessionOptions, SetupOptions,
};
use retina::codec::FrameFormat;
use wire::proto::TunnelKind;

use super::CameraSessionOptions;
use super::failure::{Failure, FailureContext, Step};
use super::track;
use crate::access::login_limiter::LoginAttempt;
use crate::access::tunnel::CameraEndpoint;

const RTSP_PORT: u16 = 554;

/// A playing session, with the indexes of its streams.
pub(super) struct Playing {
    pub(super) items: Demuxed,
    pub(super) address: Option<SocketAddr>,
    pub(super) video: usize,
    pub(super) audio: Option<(usize, AudioTrack)>,
    pub(super) metadata: Option<(usize, &'static str)>,
}

/// DESCRIBE, SETUP for each wanted stream, PLAY; each within the stream's `connect_timeout`.
///
/// Fails if there is no video. Audio and metadata are optional: the camera is recorded without them if it refuses them.
pub(super) async fn connect(
    task: &CameraSessionOptions,
    context: &FailureContext,
    group: &Arc<SessionGroup>,
) -> Result<Playing, Failure> {
    play(task, context, describe(task, context, group).await?).await
}

/// A session after DESCRIBE.
pub(super) struct Described {
    session: Session<retina::client::Described>,
    address: Option<SocketAddr>,
    log_in: Arc<LoginAttempt>,
}

impl Described {
    /// The index of the first video stream that can be recorded.
    pub(super) fn video(&self, context: &FailureContext) -> Result<usize, Failure> {
        let streams = self.session.streams();
        streams.iter().position(track::is_video).ok_or_else(|| {
            let offered: Vec<_> = streams.iter().map(|stream| stream.encoding_name()).collect();
            context.no_video(&offered)
        })
    }
}

/// Sends DESCRIBE to the first of the camera's addresses that accepts a connection. The session stays at that address.
pub(super) async fn describe(
    task: &CameraSessionOptions,
    context: &FailureContext,
    group: &Arc<SessionGroup>,
) -> Result<Described, Failure> {
    let url = &task.stream.url;
    let log_in = LoginAttempt::new(&task.login_limiter, &task.stream, task.addresses.tunnels())
        .map_err(|why| context.denied(why))?;
    let (host, port) = (url.host_str().unwrap_or_default(), url.port().unwrap_or(RTSP_PORT));
    let limit = task.stream.connect_timeout;
    let describe = async {
        let endpoints = task
            .addresses
            .endpoints(&task.stream.id, host, port)
            .await
            .map_err(|why| context.address_error(&why))?;
        let mut failure = context.hung_up();
        for endpoint in endpoints {
            let address = endpoint.address();
            let options = session_options(task, group, endpoint).login_check(log_in.check());
            let error = match answered(&log_in, Session::describe(url.clone(), options)).await {
                Ok(session) => return Ok((session, address)),
                Err(error) => error,
            };
            failure = context.failed_with(&log_in, Step::Describe, &error);
            if !FailureContext::is_unreachable(&error) {
                break;
            }
        }
        Err(failure)
    };
    // The SDP parser panics on some invalid input, which must not end the recorder.
    let session = AssertUnwindSafe(tokio::time::timeout(limit, describe)).catch_unwind().await;
    let session = session.unwrap_or_else(|_| {
        let what = "sent a stream description that can't be parsed: update its firmware";
        Ok(Err(context.unsupported(what)))
    });
    let (session, address) = session.unwrap_or_else(|_| Err(context.timed_out(Step::Describe, limit)))?;
    Ok(Described { session, address, log_in })
}

/// Sends a request and records whether the camera accepted the password, if the request carried it.
async fn answered<T>(
    log_in: &LoginAttempt,
    request: impl Future<Output = Result<T, retina::Error>>,
) -> Result<T, retina::Error> {
    let answer = request.await;
    log_in.handle_response(answer.as_ref().map_or_else(retina::Error::status_code, |_| Some(200))).await;
    answer
}

pub(super) async fn play(
    task: &CameraSessionOptions,
    context: &FailureContext,
    described: Described,
) -> Result<Playing, Failure> {
    let video = described.video(context)?;
    let Described { mut session, address, log_in } = described;
    let limit = TimedSteps { task, context, log_in: &log_in };
    limit.step(Step::Setup, session.setup(video, setup_options(task))).await?;

    let mut audio = task.audio.then(|| wanted_audio(&session, task)).flatten();
    if let Some((index, _)) = audio
        && !limit.set_up_extra(&mut session, index).await?
    {
        audio = None;
    }
    let mut metadata = task.metadata.then(|| wanted_metadata(&session)).flatten();
    if let Some((index, _)) = metadata
        && !limit.set_up_extra(&mut session, index).await?
    {
        metadata = None;
    }

    let playing = session.play(task.quirks().play(PlayOptions::default()));
    let playing = limit.step(Step::Play, playing).await?;
    let items = playing.demuxed().map_err(|error| context.failed(Step::Parse, &error))?;
    Ok(Playing { items, address, video, audio, metadata })
}

struct TimedSteps<'a> {
    task: &'a CameraSessionOptions,
    context: &'a FailureContext,
    log_in: &'a LoginAttempt,
}

impl TimedSteps<'_> {
    async fn step<T>(
        &self,
        step: Step,
        action: impl Future<Output = Result<T, retina::Error>>,
    ) -> Result<T, Failure> {
        let limit = self.task.stream.connect_timeout;
        match tokio::time::timeout(limit, answered(self.log_in, action)).await {
            Ok(done) => done.map_err(|error| self.context.failed_with(self.log_in, step, &error)),
            Err(_) => Err(self.context.timed_out(step, limit)),
        }
    }

    /// `false` if the camera refused this stream; the session is still usable then.
    async fn set_up_extra(
        &self,
        session: &mut Session<retina::client::Described>,
        index: usize,
    ) -> Result<bool, Failure> {
        let limit = self.task.stream.connect_timeout;
        let name = session.streams()[index].encoding_name().to_owned();
        let set_up = answered(self.log_in, session.setup(index, setup_options(self.task)));
        let error = match tokio::time::timeout(limit, set_up).await {
            Ok(Ok(())) => return Ok(true),
            Ok(Err(error)) => error,
            Err(_) => return Err(self.context.timed_out(Step::Setup, limit)),
        };
        // A refused login concerns the whole session.
        if error.status_code().is_some_and(|code| code >= 400 && !matches!(code, 401 | 403)) {
            tracing::warn!(
                stream = %self.task.stream.id, encoding = %name,
                "camera rejected RTSP SETUP for one track; recording without that track"
            );
            return Ok(false);
        }
        Err(self.context.failed_with(self.log_in, Step::Setup, &error))
    }
}

fn wanted_audio(
    session: &Session<retina::client::Described>,
    task: &CameraSessionOptions,
) -> Option<(usize, AudioTrack)> {
    let (index, stream) = session.streams().iter().enumerate().find(|(_, stream)| track::is_audio(stream))?;
    match track::audio(stream) {
        Ok(track) => Some((index, track)),
        Err(why) => {
            tracing::warn!(stream = %task.stream.id, %why, "can't record the camera's audio; recording without it");
            None
        }
    }
}

fn wanted_metadata(session: &Session<retina::client::Described>) -> Option<(usize, &'static str)> {
    let streams = session.streams().iter().enumerate();
    streams.filter_map(|(index, stream)| Some((index, track::metadata_type(stream)?))).next()
}

fn session_options(
    task: &CameraSessionOptions,
    group: &Arc<SessionGroup>,
    endpoint: CameraEndpoint,
) -> SessionOptions {
    let credentials = task.stream.credentials.as_ref().map(|known| Credentials {
        username: known.username.clone(),
        password: known.password.reveal().to_owned(),
    });
    let options = SessionOptions::default()
        .creds(credentials)
        .session_group(group.clone())
        .user_agent(concat!("holdfast/", env!("CARGO_PKG_VERSION")).to_owned());
    task.quirks().session(match endpoint {
        CameraEndpoint::Socket(address) => options.address(address),
        CameraEndpoint::Tunnel(dialer, stream) => {
            options.connector(Arc::new(move || dialer.open(&stream, TunnelKind::Rtsp)))
        }
    })
}

fn setup_options(task: &CameraSessionOptions) -> SetupOptions {
    task.quirks().setup(SetupOptions::default().frame_format(FrameFormat::MP4))
}
