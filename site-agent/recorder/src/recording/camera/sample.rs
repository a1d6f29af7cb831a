//! Tests a stream that isn't recorded: receives one picture, and measures it.

use std::time::Duration;

use api::status::StreamVideo;
use media::{Segmenter, SegmenterConfig, SegmenterOutput, VideoFrame, VideoTrack};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use wire::{LedgerId, OriginId, StreamId};

use super::failure::CameraFailureKind;
use super::prepare::CameraUnavailable;
use super::run::run;
use super::{CameraEvent, CameraSessionOptions};

/// "Smart" codecs take this long between keyframes.
const TIMEOUT: Duration = Duration::from_secs(20);
/// After the keyframe, for the first measurement.
const MEASURING_MAX: Duration = Duration::from_secs(4);

pub struct StreamSample {
    pub video: StreamVideo,
    /// As defined by RFC 6381.
    pub rfc6381: String,
    /// A file with one keyframe.
    pub mp4: Vec<u8>,
}

/// Plays a stream until its first keyframe, and for up to three more seconds to measure it. Doesn't retry. The camera's
/// session is free again when this returns.
pub async fn sample(task: CameraSessionOptions) -> Result<StreamSample, CameraUnavailable> {
    let (stream, observer, (sender, mut events)) =
        (task.stream.id.clone(), task.observer.clone(), mpsc::channel(1));
    // The session ends when the receiver is dropped.
    let session = tokio::spawn(run(
        CameraSessionOptions { is_trial: true, ..task },
        None,
        sender,
        CancellationToken::new(),
    ));
    let received = timeout(TIMEOUT, first_keyframe(&mut events)).await.ok().flatten();
    if let Some(Ok(_)) = received {
        let is_measured = || observer.findings().video.is_some_and(|video| video.fps.is_some());
        let measuring = async {
            while !is_measured() && !matches!(events.recv().await, None | Some(CameraEvent::Down { .. })) {}
        };
        let _ = timeout(MEASURING_MAX, measuring).await; // the picture counts without figures, too
    }
    drop(events);
    let _ = session.await; // it catches its panics
    match (received, observer.findings().video) {
        (Some(Err(unavailable)), _) => Err(unavailable),
        (Some(Ok((track, frame))), Some(video)) => {
            Ok(StreamSample { video, rfc6381: track.rfc6381.clone(), mp4: to_mp4(stream, track, frame) })
        }
        _ => {
            let seconds = TIMEOUT.as_secs();
            let detail =
                format!("the camera sent no keyframe within {seconds} s: shorten its keyframe interval");
            Err(CameraUnavailable { problem: CameraFailureKind::Down, detail })
        }
    }
}

async fn first_keyframe(
    events: &mut mpsc::Receiver<CameraEvent>,
) -> Option<Result<(VideoTrack, VideoFrame), CameraUnavailable>> {
    let mut track = None;
    loop {
        match events.recv().await? {
            CameraEvent::Connected { video, .. } => track = Some(video),
            CameraEvent::Video(frame) if frame.key => return Some(Ok((track?, frame))),
            CameraEvent::Down { problem, detail, .. } => {
                return Some(Err(CameraUnavailable { problem, detail }));
            }
            _ => {}
        }
    }
}

fn to_mp4(stream: StreamId, video: VideoTrack, frame: VideoFrame) -> Vec<u8> {
    let config = SegmenterConfig { segment: TIMEOUT, fragment: TIMEOUT, first_segment: TIMEOUT };
    let mut segmenter = Segmenter::new(LedgerId { origin: OriginId([0; 16]), stream }, config, 0);
    let mut mp4 = Vec::new();
    for output in [segmenter.connected(video, None), segmenter.video(frame), segmenter.cut()].concat() {
        if let SegmenterOutput::Part(part) = output {
            mp4.extend_from_slice(&part.data);
        }
    }
    mp4
}
