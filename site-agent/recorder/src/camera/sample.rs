//! Receives one picture from a camera that isn't recorded.

use std::time::Duration;

use media::{Segmenter, SegmenterConfig, SegmenterOutput, VideoFrame, VideoTrack};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use wire::{LedgerId, OriginId, StreamId};

use super::failure::CameraFailureKind;
use super::prepare::CameraUnavailable;
use super::run::run;
use super::{CameraEvent, CameraSessionOptions};

/// "Smart" codecs take this long between keyframes.
const TIMEOUT: Duration = Duration::from_secs(20);

pub struct StreamSample {
    pub video: VideoTrack,
    /// A file with one keyframe.
    pub mp4: Vec<u8>,
}

/// Plays a stream until its first keyframe. Doesn't retry.
pub async fn sample(task: CameraSessionOptions) -> Result<StreamSample, CameraUnavailable> {
    let (stream, (sender, events)) = (task.stream.id.clone(), mpsc::channel(1));
    // The session ends when the receiver is dropped.
    tokio::spawn(run(task, None, sender, CancellationToken::new()));
    let received = tokio::time::timeout(TIMEOUT, first_keyframe(stream, events)).await;
    received.ok().flatten().unwrap_or_else(|| {
        let detail = format!(
            "the camera sent no keyframe within {} s: shorten its keyframe interval",
            TIMEOUT.as_secs()
        );
        Err(CameraUnavailable { problem: CameraFailureKind::Down, detail })
    })
}

async fn first_keyframe(
    stream: StreamId,
    mut events: mpsc::Receiver<CameraEvent>,
) -> Option<Result<StreamSample, CameraUnavailable>> {
    let mut track = None;
    loop {
        match events.recv().await? {
            CameraEvent::Connected { video, .. } => track = Some(video),
            CameraEvent::Video(frame) if frame.key => return Some(Ok(to_sample(stream, track?, frame))),
            CameraEvent::Down { problem, detail, .. } => {
                return Some(Err(CameraUnavailable { problem, detail }));
            }
            _ => {}
        }
    }
}

fn to_sample(stream: StreamId, video: VideoTrack, frame: VideoFrame) -> StreamSample {
    let config = SegmenterConfig { segment: TIMEOUT, fragment: TIMEOUT, first_segment: TIMEOUT };
    let mut segmenter = Segmenter::new(LedgerId { origin: OriginId([0; 16]), stream }, config, 0);
    let mut mp4 = Vec::new();
    for output in [segmenter.connected(video.clone(), None), segmenter.video(frame), segmenter.cut()].concat()
    {
        if let SegmenterOutput::Part(part) = output {
            mp4.extend_from_slice(&part.data);
        }
    }
    StreamSample { video, mp4 }
}
