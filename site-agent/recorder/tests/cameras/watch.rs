//! Runs a camera task and collects its events.

use std::sync::Arc;
use std::time::Duration;

use media::{AudioFrame, AudioTrack, VideoFrame, VideoTrack};
use recorder::recording::camera::{
    self, AllowedAddresses, CameraEvent, CameraSessionOptions, DeviceRegistry, FailedLoginLimit,
};
use recorder::settings::{Credentials, Quirks, Stream};
use service::config::Secret;
use tokio::sync::mpsc;
use tokio_util::sync::{CancellationToken, DropGuard};
use wire::StreamId;
use wire::proto::GapCause;

use crate::common::camera::{LoggedFrame, slices_sha256};

/// No single event takes longer, even on a busy machine.
pub(crate) const SOON: Duration = Duration::from_secs(20);

/// A running camera task, and what it said.
pub(crate) struct Watch {
    pub(crate) events: mpsc::Receiver<CameraEvent>,
    pub(crate) task: tokio::task::JoinHandle<()>,
    pub(crate) cancel: DropGuard,
}

impl Watch {
    pub(crate) fn of(url: url::Url) -> Self {
        Self::start(task(url), 16)
    }

    pub(crate) fn start(task: CameraSessionOptions, capacity: usize) -> Self {
        let (sender, events) = mpsc::channel(capacity);
        let cancel = CancellationToken::new();
        let running = tokio::spawn(camera::run(task, None, sender, cancel.clone()));
        Self { events, task: running, cancel: cancel.drop_guard() }
    }

    pub(crate) async fn next(&mut self) -> CameraEvent {
        let event = tokio::time::timeout(SOON, self.events.recv()).await;
        event.expect("an event in time").expect("the task runs")
    }

    pub(crate) async fn connected(&mut self) -> (VideoTrack, Option<AudioTrack>, bool) {
        loop {
            match self.next().await {
                CameraEvent::Connected { video, audio, new_session, .. } => {
                    return (video, audio, new_session);
                }
                CameraEvent::Down { detail, .. } => panic!("down instead of connected: {detail}"),
                _ => {}
            }
        }
    }

    pub(crate) async fn down(&mut self) -> (GapCause, String) {
        loop {
            if let CameraEvent::Down { cause, detail, .. } = self.next().await {
                return (cause, detail);
            }
        }
    }

    /// Goes on until `enough`; no failure may come in between.
    pub(crate) async fn collect(&mut self, enough: impl Fn(&Collected) -> bool) -> Collected {
        let mut collected = Collected::default();
        while !enough(&collected) {
            match self.next().await {
                CameraEvent::Video(frame) => collected.video.push(frame),
                CameraEvent::Audio(frame) => collected.audio.push(frame),
                CameraEvent::Metadata { content_type, body, .. } => {
                    assert_eq!(content_type, "application/xml");
                    collected.metadata.push(String::from_utf8(body.into()).expect("XML"));
                }
                other => panic!("unexpected {other:?}"),
            }
        }
        collected
    }

    pub(crate) async fn stop(self) {
        drop(self.cancel);
        tokio::time::timeout(SOON, self.task).await.expect("stops in time").expect("does not panic");
    }
}

#[derive(Default)]
pub(crate) struct Collected {
    pub(crate) video: Vec<VideoFrame>,
    pub(crate) audio: Vec<AudioFrame>,
    pub(crate) metadata: Vec<String>,
}

pub(crate) fn task(url: url::Url) -> CameraSessionOptions {
    CameraSessionOptions {
        stream: Stream {
            id: StreamId::new("cam", "main").expect("a stream"),
            url,
            rate_bps: 4_000_000,
            is_rate_stated: false,
            knowledge: Default::default(),
            replicate: wire::ReplicationMode::Live,
            credentials: None,
            connect_timeout: Duration::from_secs(10),
            quirks: Quirks::default(),
        },
        audio: false,
        metadata: false,
        onvif: None,
        onvif_events: false,
        is_main: true,
        is_trial: false,
        schedule: None,
        addresses: AllowedAddresses::Any,
        devices: Arc::new(DeviceRegistry::in_memory(FailedLoginLimit::Site)),
        seed: 1,
        connect_now: Arc::default(),
        observer: Arc::default(),
    }
}

pub(crate) fn with_password(url: url::Url, password: &str) -> CameraSessionOptions {
    let mut task = task(url);
    task.stream.credentials =
        Some(Credentials { username: "recorder".to_owned(), password: Secret::new(password) });
    task
}

pub(crate) fn digests(frames: &[VideoFrame], h265: bool) -> Vec<String> {
    frames.iter().map(|frame| slices_sha256(&frame.data, h265)).collect()
}

/// Checks that `digests` are consecutive frames of the log, and returns those.
pub(crate) fn contiguous<'a>(digests: &[String], log: &'a [LoggedFrame]) -> &'a [LoggedFrame] {
    let first = log.iter().position(|frame| frame.sha256 == digests[0]).expect("the first frame was logged");
    let run = &log[first..first + digests.len()];
    for (index, (digest, logged)) in digests.iter().zip(run).enumerate() {
        assert_eq!(digest, &logged.sha256, "frame {index} of {}", digests.len());
    }
    run
}
