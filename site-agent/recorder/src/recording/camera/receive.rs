//! Converts what a playing session delivers to events, until the session ends.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::status::{LossCause, StreamVideo};
use media::nal::begins_picture;
use media::{ArrivalTime, AudioTrack, VIDEO_TIMESCALE, VideoFrame, VideoTrack};
use tokio::sync::mpsc;
use wire::clock;
use wire::gateway::MacAddress;

use super::connect::Playing;
use super::failure::{Failure, FailureContext, Step};
use super::meter::Meter;
use super::multicast::SendingRequest;
use super::sound_watch::SoundWatch;
use super::standstill::{READING_INTERVAL, StandstillWatch};
use super::transit::{Received, Transit};
use super::udp_fallback::SessionYield;
use super::{CameraEvent, CameraSessionOptions, StreamEndpoint};
use crate::onvif::KeyframeRequester;
use crate::source::device::CameraDevice;
use crate::source::rtsp::{Item, Picture, RtspError, TrackKind};
use crate::source::stream::quirks::Transport;
use crate::source::stream::uses_tls;

/// A camera that sends no video frame for this long is considered dead. TCP alone would notice only after minutes. The
/// slowest time-lapse settings of common cameras send a frame every few seconds.
pub(super) const FRAME_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait for parameter sets. Cameras that send them only in band do so with each keyframe, which "smart"
/// codecs delay by up to 20 s.
const PARAMETERS_TIMEOUT: Duration = Duration::from_secs(25);
/// If a packet is this recent when the frames are overdue, the camera is still sending.
const SENDING_WITHIN_US: u64 = 2_000_000;
/// Losses soon after the recorder has kept us waiting this long are its fault.
const STALL_MIN: Duration = Duration::from_millis(500);
const FAULTS_NOTED_MAX: usize = 20;

pub(super) struct SessionEnd {
    pub(super) failure: Failure,
    /// Whether there were frames.
    pub(super) connected: bool,
    /// For how long there were frames.
    pub(super) healthy_for: Duration,
    /// Whether it has played for [`FRAME_TIMEOUT`] without a single video packet.
    pub(super) was_silent: bool,
}

impl SessionEnd {
    pub(super) fn delivered(&self) -> SessionYield {
        if self.connected {
            SessionYield::Frames
        } else if self.was_silent {
            SessionYield::Silence
        } else {
            SessionYield::Nothing
        }
    }
}

/// Sends events until the session ends.
pub(super) async fn receive(
    playing: Playing,
    (task, context): (&CameraSessionOptions, &FailureContext),
    is_udp_fallback: bool,
    keyframes: &mut KeyframeRequester,
    events: &mpsc::Sender<CameraEvent>,
) -> SessionEnd {
    let now = clock::now();
    let group = playing.multicast.as_ref().map(|session| session.group());
    let device = task.device();
    task.observer.set_turned_away(false);
    let mut receiver = Receiver {
        // A group or a try of UDP that stays silent is given up for TCP, however slow its device is.
        first_frame_timeout: Some(if group.is_some() || is_udp_fallback {
            FRAME_TIMEOUT
        } else {
            device.timeout(&task.stream).max(FRAME_TIMEOUT)
        }),
        is_udp_fallback,
        device,
        sending: group.and_then(|group| SendingRequest::new(task, group, now)),
        may_begin_midway: group.is_some(),
        sound: playing.sound.as_ref().map(|offer| SoundWatch::new(offer.codec.clone(), now)),
        audio: playing.sound.as_ref().and_then(|offer| offer.track.clone()),
        next_audio: None,
        last_video_fault: String::new(),
        playing,
        task,
        keyframes,
        context,
        events,
        track: None,
        next_track: None,
        connected: None,
        began: now,
        last_frame: now,
        blocked: Duration::ZERO,
        standstills: StandstillWatch::new(clock::boot_us()),
        unreadable_tracks: BTreeSet::new(),
        unreadable_packets: 0,
        meter: Meter::default(),
        transit: Transit::default(),
        last_pts_90k: 0,
        last_stall: None,
        faults_noted: 0,
        frames_lost: false,
    };
    let failure = receiver.run().await;
    let connected = receiver.connected;
    let healthy_for =
        connected.map_or(Duration::ZERO, |since| receiver.last_frame.saturating_duration_since(since));
    let was_silent =
        receiver.playing.session.last_video_packet_us().is_none() && clock::since(now) >= FRAME_TIMEOUT;
    SessionEnd { failure, connected: connected.is_some(), healthy_for, was_silent }
}

struct Receiver<'a> {
    playing: Playing,
    task: &'a CameraSessionOptions,
    device: CameraDevice,
    /// How long to wait for the first frame, until that has come. A device may only start its source when it is asked to play.
    first_frame_timeout: Option<Duration>,
    /// Whether the session has asked for UDP because TCP has stayed silent.
    is_udp_fallback: bool,
    keyframes: &'a mut KeyframeRequester,
    context: &'a FailureContext,
    events: &'a mpsc::Sender<CameraEvent>,
    /// As in the last `Connected` event.
    track: Option<VideoTrack>,
    /// Parameters that the next picture brings.
    next_track: Option<VideoTrack>,
    /// `None` unless sound is set up.
    sound: Option<SoundWatch>,
    /// As in the last `Connected` event, or the first.
    audio: Option<AudioTrack>,
    /// Sound is left out until a keyframe, at which these parameters can begin.
    next_audio: Option<AudioTrack>,
    last_video_fault: String,
    connected: Option<Instant>,
    began: Instant,
    last_frame: Instant,
    /// How long sending events has blocked, or the recorder has stood still, since the last frame. Doesn't count as the camera's silence.
    blocked: Duration,
    standstills: StandstillWatch,
    /// Tracks with an unreadable packet. Each is logged once.
    unreadable_tracks: BTreeSet<TrackKind>,
    /// Of the video since the last frame.
    unreadable_packets: u32,
    meter: Meter,
    transit: Transit,
    last_pts_90k: i64,
    /// When sending an event last blocked for [`STALL_MIN`].
    last_stall: Option<Instant>,
    faults_noted: usize,
    /// Whether frames were lost since the last keyframe.
    frames_lost: bool,
    sending: Option<SendingRequest>,
    /// Until the first picture of a group, which may have been under way when we joined.
    may_begin_midway: bool,
}

impl Receiver<'_> {
    async fn run(&mut self) -> Failure {
        self.limit_window();
        loop {
            let item = match self.next_item().await {
                Some(Ok(item)) => item,
                Some(Err(error)) => return self.context.failed(Step::Receive, error),
                None => return self.silent(),
            };
            if let Err(failure) = self.item(item).await {
                return failure;
            }
        }
    }

    /// Returns `None` when the next frame is overdue, even if the camera keeps sending sound.
    async fn next_item(&mut self) -> Option<Result<Item, RtspError>> {
        let due = self.last_frame + self.first_frame_timeout.unwrap_or(FRAME_TIMEOUT);
        let mut next = std::pin::pin!(self.playing.session.next());
        let mut item = None;
        loop {
            let standstill = self.standstills.read(clock::boot_us());
            // The clock of timeouts leaves out the time for which a machine was suspended.
            self.blocked = (self.blocked + standstill).min(clock::since(self.last_frame));
            if item.is_some() || clock::now() > due + self.blocked {
                return item;
            }
            item = tokio::time::timeout(READING_INTERVAL, &mut next).await.ok();
        }
    }

    fn silent(&mut self) -> Failure {
        if let Some(multicast) = self.playing.multicast.as_ref().filter(|_| self.unreadable_packets == 0) {
            let what = format!(
                "multicasts to {}, but no frame has arrived for {} s: check the firewall, and IGMP at the switches",
                multicast.group(),
                FRAME_TIMEOUT.as_secs()
            );
            // The next session may need its place at the camera.
            self.playing.session.set_has_viewers(false);
            return self.context.failed(Step::Receive, RtspError::NoMulticast(what));
        }
        let last_packet_us = self.playing.session.last_video_packet_us();
        let hint = if self.unreadable_packets > 0 {
            format!(", only video packets that can't be read ({:.120})", self.last_video_fault)
        } else if last_packet_us.is_some_and(|at| clock::boot_us().saturating_sub(at) < SENDING_WITHIN_US) {
            ", only video packets that make no picture".to_owned()
        } else if let Some(doubt) = self.playing.session.doubt().filter(|_| self.connected.is_none()) {
            format!(", perhaps because {doubt}")
        } else {
            String::new()
        };
        if self.first_frame_timeout.is_some() && last_packet_us.is_none() {
            self.device.note_timeout(&self.task.stream);
        }
        self.context.silent(self.first_frame_timeout.unwrap_or(FRAME_TIMEOUT), &hint)
    }

    async fn item(&mut self, item: Item) -> Result<(), Failure> {
        match item {
            Item::Parameters(found) => {
                let unsupported =
                    |why| self.context.unsupported(&format!("sends video that can't be recorded: {why}"));
                self.next_track = Some(found.map_err(unsupported)?);
            }
            Item::Picture(picture) => self.picture(picture).await?,
            Item::Sound(track) => {
                self.next_audio = Some(track).filter(|track| self.audio.as_ref() != Some(track))
            }
            Item::Audio(mut frame) => {
                frame.arrival = self.dated_back(frame.arrival);
                self.meter.add_sound(frame.data.len());
                self.sound.iter_mut().for_each(SoundWatch::add_frame);
                if self.connected.is_some() && self.next_audio.is_none() {
                    self.send(CameraEvent::Audio(frame)).await;
                }
            }
            Item::Metadata { arrival, content_type, body } => {
                if content_type == "application/xml" {
                    self.task.observer.add_metadata(super::observer::Metadata::Xml(body.clone()));
                }
                self.send(CameraEvent::Metadata { arrival, content_type, body }).await;
            }
            Item::Unreadable { kind, why } => {
                self.unreadable_packets =
                    self.unreadable_packets.saturating_add((kind == TrackKind::Video).into());
                self.note_fault(format_args!("an unreadable {} packet: {why}", kind.name()));
                if self.unreadable_tracks.insert(kind) {
                    self.context.log_skipped_packets(kind.name(), &why);
                }
                match (kind, &mut self.sound) {
                    (TrackKind::Video, _) => self.last_video_fault = why,
                    (TrackKind::Audio, Some(sound)) => sound.add_fault(why),
                    _ => {}
                }
            }
        }
        Ok(())
    }

    async fn picture(&mut self, Picture { mut frame, lost_packets }: Picture) -> Result<(), Failure> {
        self.last_frame = clock::now();
        self.note_pace();
        self.blocked = Duration::ZERO;
        let unreadable_packets = std::mem::take(&mut self.unreadable_packets);
        let lost = unreadable_packets > 0 || lost_packets > 0;
        let step_90k = frame.pts_90k.saturating_sub(std::mem::replace(&mut self.last_pts_90k, frame.pts_90k));
        let has_skipped = self.follow_line(&frame, lost_packets).await;
        frame.arrival = self.dated_back(frame.arrival);
        if lost && !has_skipped && self.connected.is_some() {
            self.frames_lost = true;
            let detail = match lost_packets {
                0 => "a video packet could not be read".to_owned(),
                packets => format!("{packets} video packets were lost"),
            };
            let pause = Duration::from_secs_f64(step_90k.max(0) as f64 / f64::from(VIDEO_TIMESCALE));
            self.task.observer.add_loss(
                self.loss_cause(lost_packets),
                pause,
                lost_packets.saturating_add(unreadable_packets),
            );
            self.note_fault(&detail);
            self.send(CameraEvent::FramesLost { detail }).await;
        }
        let may_lack_beginning = std::mem::take(&mut self.may_begin_midway) || lost;
        if let Some(sending) = &mut self.sending {
            sending.send_if_due(self.task, self.last_frame);
        }
        if let Some(heard) = self.sound.as_mut().and_then(|sound| sound.judge(self.last_frame)) {
            self.task.observer.set_missing_sound(&self.task.stream.id, heard.err());
        }
        let mut changed = self.next_track.take().filter(|next| self.track.as_ref() != Some(next));
        if let Some(audio) = self.next_audio.take_if(|_| frame.key) {
            (self.audio, changed) = (Some(audio), changed.or_else(|| self.track.clone()));
        }
        if let Some(track) = changed {
            self.change_track(track).await;
        }
        let Some(track) = &self.track else {
            if self.last_frame.saturating_duration_since(self.began) > PARAMETERS_TIMEOUT {
                return Err(self.context.unsupported(
                    "sends video without parameter sets, which no decoder can use: restart it, or shorten its keyframe interval",
                ));
            }
            return Ok(());
        };
        // Without data it has no picture. After a loss, the beginning of the picture may be missing.
        if frame.data.is_empty() || may_lack_beginning && !begins_picture(track.codec, &frame.data) {
            return Ok(());
        }
        self.frames_lost &= !frame.key;
        if self.frames_lost {
            self.keyframes.request(self.task.onvif());
        }
        self.measure(&frame);
        self.send(CameraEvent::Video(frame)).await;
        Ok(())
    }

    /// Tells the device that a frame has come, and how long the first one has taken.
    fn note_pace(&mut self) {
        self.device.note_frame();
        if self.first_frame_timeout.take().is_some() {
            let took = clock::since(self.began).saturating_sub(self.blocked);
            if took > FRAME_TIMEOUT {
                self.device.note_answer(&self.task.stream, took);
            }
            self.device.note_success(&self.task.stream);
        }
    }

    /// Reports the frames that the site's line has cost before this one. Returns whether there are any.
    async fn follow_line(&mut self, frame: &VideoFrame, lost_packets: u32) -> bool {
        let observer = &self.task.observer;
        let received = Received {
            pts_90k: frame.pts_90k,
            boot_us: frame.arrival.boot_us,
            is_key: frame.key,
            follows_lost_packets: lost_packets > 0,
            follows_standstill: self.standstills.is_first_after(frame.arrival.boot_us),
        };
        let Some(line) = observer.line_state() else {
            self.transit.add_local(received);
            return false;
        };
        let skip = self.transit.add(received, &line, &mut observer.delivery.lock());
        self.limit_window();
        let Some(skip) = skip.filter(|_| self.connected.is_some()) else { return false };
        observer.add_skipped_frames(skip.frames);
        self.frames_lost = true;
        self.note_fault(skip.fault.detail());
        self.send(match skip.is_gap {
            true => CameraEvent::Skipped { detail: skip.fault.detail() },
            false => CameraEvent::FramesLost { detail: skip.fault.detail().to_owned() },
        })
        .await;
        true
    }

    /// Makes a keyframe wait in the camera instead of the site's modem. A stream that is behind has no limit, so that a wrong rate
    /// or round trip costs no frame.
    fn limit_window(&mut self) {
        let line = self.task.observer.line_state().filter(|line| !self.transit.is_pressed(line));
        self.playing.session.limit_window(line.and_then(|line| line.window_bytes(self.task.stream.rate_bps)));
    }

    fn dated_back(&self, arrival: ArrivalTime) -> ArrivalTime {
        let waited = self.transit.waited();
        ArrivalTime {
            wall: arrival.wall - waited,
            boot_us: arrival.boot_us.saturating_sub(waited.as_micros() as u64),
        }
    }

    fn measure(&mut self, frame: &VideoFrame) {
        let CameraSessionOptions { observer, stream, .. } = self.task;
        observer.add_frame(self.last_frame, frame.key);
        let Some(measured) = self.meter.add(frame) else { return };
        observer.set_measurement(measured);
        if let Some(memory) = stream.memory().filter(|_| measured.is_reliable) {
            memory.note_rate(&stream.id, &stream.url, measured.rate_bps + measured.sound_bps);
        }
    }

    fn loss_cause(&self, lost_packets: u32) -> LossCause {
        match lost_packets {
            0 => LossCause::Unreadable,
            _ if self.last_stall.is_some_and(|at| at.elapsed() < FRAME_TIMEOUT) => LossCause::Recorder,
            _ if self.playing.session.uses_udp() || self.transit.is_behind() => LossCause::Network,
            _ => LossCause::Camera,
        }
    }

    fn note_fault(&mut self, what: impl Display) {
        if self.faults_noted < FAULTS_NOTED_MAX {
            self.faults_noted += 1;
            self.playing.session.transcript().note(what);
        }
    }

    async fn change_track(&mut self, video: VideoTrack) {
        let new_session = self.track.replace(video.clone()).is_none();
        self.connected.get_or_insert(self.last_frame);
        let (stream, udp) = (&self.task.stream, self.playing.session.uses_udp());
        if let Some(memory) = stream.memory() {
            memory.note_transport(
                &stream.id,
                &stream.url,
                udp && (self.is_udp_fallback || self.task.quirks().transport == Transport::Tcp),
            );
        }
        self.task.observer.set_video(StreamVideo {
            codec: video.codec.name().to_owned(),
            width: video.width.into(),
            height: video.height.into(),
            fps: None,
            rate_bps: None,
            udp,
            certificate: stream.facts().certificate.filter(|_| uses_tls(&stream.url)),
        });
        if let Some(multicast) = &self.playing.multicast {
            self.task.observer.set_multicast(Some(Ok(multicast.clone())));
            self.playing.session.set_has_viewers(!self.task.is_trial);
        }
        let source = self.playing.address.map(|address| {
            let mac = MacAddress::of_neighbor(address.ip()).ok().flatten();
            Arc::new(StreamEndpoint { url: self.task.stream.url.clone(), address, mac })
        });
        self.send(CameraEvent::Connected { video, audio: self.audio.clone(), new_session, source }).await;
    }

    async fn send(&mut self, event: CameraEvent) {
        let since = clock::now();
        send_event(self.events, event).await;
        let waited = since.elapsed();
        self.blocked += waited;
        self.standstills.excuse(waited);
        self.last_stall = (waited >= STALL_MIN).then(clock::now).or(self.last_stall);
    }
}

/// Sends an event, waiting for room in the channel. Never returns if the channel is closed: [`super::run`] ends then.
pub(super) async fn send_event(events: &mpsc::Sender<CameraEvent>, event: CameraEvent) {
    if events.send(event).await.is_err() {
        std::future::pending::<()>().await;
    }
}
