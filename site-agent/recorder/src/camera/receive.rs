//! Converts what a playing session delivers to events, until the session ends.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::StreamExt;
use media::nal::begins_picture;
use media::{ArrivalTime, AudioFrame, AudioTrack, SenderReport, VideoFrame, VideoTrack};
use retina::codec::CodecItem;
use retina::rtcp::ReceivedCompoundPacket;
use tokio::sync::mpsc;
use wire::clock;
use wire::gateway::MacAddress;

use super::connect::Playing;
use super::failure::{Failure, FailureContext, Step};
use super::{CameraEvent, CameraSessionOptions, StreamEndpoint, arrival_now, track};
use crate::access::onvif::KeyframeRequester;

/// A camera that sends no video frame for this long is considered dead. TCP alone would notice only after minutes. The
/// slowest time-lapse settings of common cameras send a frame every few seconds.
const FRAME_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait for parameter sets. Cameras that send them only in band do so with each keyframe, which "smart"
/// codecs delay by up to 20 s.
const PARAMETERS_TIMEOUT: Duration = Duration::from_secs(30);
/// An unreadable video packet costs one frame. The session ends when there was no complete frame for this long.
const UNREADABLE_MAX: Duration = Duration::from_secs(1);

pub(super) struct SessionEnd {
    pub(super) failure: Failure,
    /// Whether there were frames.
    pub(super) connected: bool,
    /// For how long there were frames.
    pub(super) healthy_for: Duration,
}

/// Sends events until the session ends.
pub(super) async fn receive(
    playing: Playing,
    (task, context): (&CameraSessionOptions, &FailureContext),
    keyframes: &mut KeyframeRequester,
    events: &mpsc::Sender<CameraEvent>,
) -> SessionEnd {
    let now = clock::now();
    let mut receiver = Receiver {
        playing,
        task,
        keyframes,
        context,
        events,
        track: None,
        report: None,
        connected: None,
        began: now,
        last_frame: now,
        blocked: Duration::ZERO,
        unreadable_streams: BTreeSet::new(),
        frame_incomplete: false,
        frames_lost: false,
    };
    let failure = receiver.run().await;
    let connected = receiver.connected;
    let healthy_for =
        connected.map_or(Duration::ZERO, |since| receiver.last_frame.saturating_duration_since(since));
    SessionEnd { failure, connected: connected.is_some(), healthy_for }
}

struct Receiver<'a> {
    playing: Playing,
    task: &'a CameraSessionOptions,
    keyframes: &'a mut KeyframeRequester,
    context: &'a FailureContext,
    events: &'a mpsc::Sender<CameraEvent>,
    /// As in the last `Connected` event.
    track: Option<VideoTrack>,
    report: Option<SenderReport>,
    connected: Option<Instant>,
    began: Instant,
    last_frame: Instant,
    /// How long sending events has blocked since the last frame. Doesn't count as the camera's silence.
    blocked: Duration,
    /// Streams with an unreadable packet. Each is logged once.
    unreadable_streams: BTreeSet<usize>,
    /// Whether a packet of the next frame was unreadable.
    frame_incomplete: bool,
    /// Whether frames were lost since the last keyframe.
    frames_lost: bool,
}

impl Receiver<'_> {
    async fn run(&mut self) -> Failure {
        loop {
            let deadline = self.last_frame + self.blocked + FRAME_TIMEOUT;
            // If the camera keeps sending audio, the timeout below never fires.
            if clock::now() > deadline {
                return self.context.silent(FRAME_TIMEOUT);
            }
            let item = match tokio::time::timeout_at(deadline.into(), self.playing.items.next()).await {
                Ok(Some(Ok(item))) => item,
                Ok(Some(Err(error))) if self.can_skip(&error) => continue,
                Ok(Some(Err(error))) => return self.context.failed(Step::Receive, &error),
                Ok(None) => return self.context.hung_up(),
                Err(_) => return self.context.silent(FRAME_TIMEOUT),
            };
            if let Err(failure) = self.item(item).await {
                return failure;
            }
        }
    }

    /// Whether the session can continue without the packet that caused this error.
    fn can_skip(&mut self, error: &retina::Error) -> bool {
        let Some(stream) = error.stream_id() else { return false };
        let pictures = stream == self.playing.video;
        let since_frame = clock::now().saturating_duration_since(self.last_frame + self.blocked);
        if pictures && since_frame > UNREADABLE_MAX {
            return false;
        }
        self.frame_incomplete |= pictures;
        if self.unreadable_streams.insert(stream) {
            let what = if pictures { "video" } else { "audio or metadata" };
            self.context.log_skipped_packets(what, error);
        }
        true
    }

    async fn item(&mut self, item: CodecItem) -> Result<(), Failure> {
        let arrival = arrival_now();
        match item {
            CodecItem::VideoFrame(frame) if frame.stream_id() == self.playing.video => {
                self.video(frame, arrival).await
            }
            CodecItem::AudioFrame(frame) => {
                if let (Some((_, audio)), true) = (&self.playing.audio, self.connected.is_some()) {
                    let frame = audio_frame(&frame, audio, arrival);
                    self.send(CameraEvent::Audio(frame)).await;
                }
                Ok(())
            }
            CodecItem::MessageFrame(message) => {
                if let Some((_, content_type)) = self.playing.metadata {
                    let body = Bytes::copy_from_slice(message.data());
                    self.send(CameraEvent::Metadata { arrival, content_type, body }).await;
                }
                Ok(())
            }
            CodecItem::Rtcp(packet) if packet.stream_id() == self.playing.video => {
                self.report = sender_report(&packet).or(self.report);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    async fn video(&mut self, frame: retina::codec::VideoFrame, arrival: ArrivalTime) -> Result<(), Failure> {
        self.last_frame = clock::now();
        self.blocked = Duration::ZERO;
        let lost = frame.loss() > 0 || std::mem::take(&mut self.frame_incomplete);
        if lost && self.connected.is_some() {
            self.frames_lost = true;
            let detail = match frame.loss() {
                0 => "a video packet could not be read".to_owned(),
                packets => format!("{packets} video packets were lost"),
            };
            self.send(CameraEvent::FramesLost { detail }).await;
        }
        if self.track.is_none() || frame.has_new_parameters() {
            self.check_parameters().await?;
        }
        // Without parameter sets no decoder can use the frame. Without data it has only parameter sets and no picture.
        if self.track.is_none() || frame.data().is_empty() {
            return Ok(());
        }
        if lost && self.track.as_ref().is_some_and(|track| !begins_picture(track.codec, frame.data())) {
            return Ok(()); // the beginning of the picture is missing
        }
        self.frames_lost &= !frame.is_random_access_point();
        if self.frames_lost {
            self.keyframes.request(self.task.onvif());
        }
        let time = frame.timestamp();
        let frame = VideoFrame {
            pts_90k: track::pts_90k(time),
            rtp: track::rtp(time),
            key: frame.is_random_access_point(),
            data: frame.into_data().into(),
            arrival,
            sender_report: self.report,
        };
        self.send(CameraEvent::Video(frame)).await;
        Ok(())
    }

    /// Sends `Connected` if there are parameter sets that differ from the last ones.
    async fn check_parameters(&mut self) -> Result<(), Failure> {
        let stream = &self.playing.items.streams()[self.playing.video];
        let found = track::video(stream)
            .map_err(|why| self.context.unsupported(&format!("sends video that can't be recorded: {why}")))?;
        let Some(video) = found else {
            if self.last_frame.saturating_duration_since(self.began) > PARAMETERS_TIMEOUT {
                return Err(self.context.unsupported(
                    "sends video without parameter sets, which no decoder can use: restart it, or shorten its keyframe interval",
                ));
            }
            return Ok(());
        };
        if self.track.as_ref() == Some(&video) {
            return Ok(());
        }
        let new_session = self.track.replace(video.clone()).is_none();
        self.connected.get_or_insert(self.last_frame);
        let audio = self.playing.audio.as_ref().map(|(_, track)| track.clone());
        let source = self.playing.address.map(|address| {
            let mac = MacAddress::of_neighbor(address.ip()).ok().flatten();
            Arc::new(StreamEndpoint { url: self.task.stream.url.clone(), address, mac })
        });
        self.send(CameraEvent::Connected { video, audio, new_session, source }).await;
        Ok(())
    }

    async fn send(&mut self, event: CameraEvent) {
        let since = clock::now();
        send_event(self.events, event).await;
        self.blocked += clock::now().saturating_duration_since(since);
    }
}

fn audio_frame(frame: &retina::codec::AudioFrame, track: &AudioTrack, arrival: ArrivalTime) -> AudioFrame {
    AudioFrame {
        pts: track::pts_in(frame.timestamp(), track.clock_rate),
        data: Bytes::copy_from_slice(frame.data()),
        arrival,
    }
}

fn sender_report(packet: &ReceivedCompoundPacket) -> Option<SenderReport> {
    let report = packet.pkts().next()?.as_sender_report().ok()??;
    Some(SenderReport { ntp: report.ntp_timestamp().0, rtp: report.rtp_timestamp() })
}

/// Sends an event, waiting for room in the channel. Never returns if the channel is closed: [`super::run`] ends then.
pub(super) async fn send_event(events: &mpsc::Sender<CameraEvent>, event: CameraEvent) {
    if events.send(event).await.is_err() {
        std::future::pending::<()>().await;
    }
}
