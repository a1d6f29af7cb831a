//! Opens a session with a camera. Each step may take as long as its device is known to need.

use std::sync::atomic::{AtomicBool, Ordering};

use wire::clock;

use super::CameraSessionOptions;
use super::backoff::RetryDelay;
use super::failure::{Failure, FailureContext, Step};
use crate::source::device::ConnectionUse;
use crate::source::device::login::{LoginAttempt, LoginDenied};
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
    let log_in = LoginAttempt::new(&task.devices, &task.stream, &task.addresses)
        .map_err(|why| context.failed(Step::Describe, RtspError::Denied(why)))?;
    let transcript = task.observer.begin_session(&task.stream);
    let has_connected = AtomicBool::default();
    let options = SessionOptions {
        stream: &task.stream,
        quirks: task.quirks(),
        addresses: &task.addresses,
        log_in: log_in.clone(),
        transcript,
        has_connected: &has_connected,
    };
    let opening = async {
        Described::open(options).await.map_err(|error| match error {
            RtspError::Status(401) if log_in.is_only_channel_refused() => {
                RtspError::Denied(LoginDenied::ChannelRefused)
            }
            error => error,
        })
    };
    let step = StepInProgress { step: Step::Describe, log_in: Some(&log_in), has_connected: &has_connected };
    step.run(task, context, opening).await.map_err(|failure| match failure.retry {
        // Some devices hang up on a wrong password, and count it.
        RetryDelay::NoSession if log_in.is_unanswered() => Failure { retry: RetryDelay::Short, ..failure },
        _ => failure,
    })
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

/// Runs a step on a connection that is open already.
async fn in_time<T>(
    task: &CameraSessionOptions,
    context: &FailureContext,
    step: Step,
    action: impl Future<Output = Result<T, RtspError>>,
) -> Result<T, Failure> {
    StepInProgress { step, log_in: None, has_connected: &AtomicBool::new(true) }
        .run(task, context, action)
        .await
}

struct StepInProgress<'a> {
    step: Step,
    /// The time in which it waits for the logins of other streams doesn't count.
    log_in: Option<&'a LoginAttempt>,
    has_connected: &'a AtomicBool,
}

impl StepInProgress<'_> {
    async fn run<T>(
        self,
        task: &CameraSessionOptions,
        context: &FailureContext,
        action: impl Future<Output = Result<T, RtspError>>,
    ) -> Result<T, Failure> {
        let device = task.device();
        let on_the_line = ROUND_TRIPS_MAX * task.observer.round_trip();
        let limit = device.timeout(&task.stream) + on_the_line;
        let began = clock::now();
        let counted_from = || self.log_in.and_then(LoginAttempt::last_wait).unwrap_or(began);
        let mut action = std::pin::pin!(action);
        while clock::since(counted_from()) < limit {
            if let Ok(done) = tokio::time::timeout_at((counted_from() + limit).into(), &mut action).await {
                let done = done.map_err(|error| context.failed(self.step, error))?;
                device.note_answer(&task.stream, clock::since(counted_from()).saturating_sub(on_the_line));
                return Ok(done);
            }
        }
        let is_slow = self.has_connected.load(Ordering::Relaxed);
        if is_slow {
            device.note_timeout(&task.stream);
        }
        // A device that is full may leave further connections waiting.
        let is_turned_away = is_slow || device.has(ConnectionUse::Session);
        let lacks_connection = is_turned_away && self.step == Step::Describe;
        Err(Failure { is_slow, is_turned_away, lacks_connection, ..context.timed_out(self.step, limit) })
    }
}
