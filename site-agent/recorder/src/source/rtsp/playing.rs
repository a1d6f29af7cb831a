//! A session that plays: hands packets to their tracks, and keeps it alive.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use bytes::Bytes;
use media::ArrivalTime;
use tokio::time::Sleep;

use super::client::Request;
use super::error::RtspError;
use super::keep_alive::{KeepAlive, Reaction};
use super::message::{Message, Response};
use super::replay_times::ReplayProgress;
use super::reports::{ReportTolerance, Reporter};
use super::teardown::{OpenSession, TURN_POLL};
use super::track::{Item, Track, TrackKind};
use super::transcript::Transcript;
use super::transport::Delivery;
use crate::source::device::login::SessionLogin;
use crate::source::stream::Quirks;
use crate::source::stream::quirks::UnassignedChannelData;

/// Half a session's timeout, but no more often than this.
const KEEP_ALIVE_MIN: Duration = Duration::from_secs(1);
const PACKETS_NOTED_MAX: usize = 40;

pub(crate) struct Playing {
    open: OpenSession,
    tracks: Vec<(Delivery, Track)>,
    quirks: Quirks,
    keep_alive: KeepAlive,
    keep_alive_due: Pin<Box<Sleep>>,
    /// `None` in a replay, whose pace no report could change.
    reports: Option<Reports>,
    /// What the answer to SETUP has given for [`Self::doubt`].
    pub(super) doubt: Option<&'static str>,
    /// Of the bytes that were read last.
    arrival: ArrivalTime,
    items: VecDeque<Item>,
    /// Comes after `items`.
    end: Option<RtspError>,
    packets_noted: usize,
}

pub(super) struct Reports {
    reporter: Reporter,
    due: Pin<Box<Sleep>>,
    tolerance: ReportTolerance,
    began: Instant,
    /// Whether one has gone into the RTSP connection.
    has_interleaved: bool,
}

impl Reports {
    pub(super) fn new(mut reporter: Reporter, tolerance: ReportTolerance) -> Self {
        let due = Box::pin(tokio::time::sleep(reporter.interval() / 2));
        Self { reporter, due, tolerance, began: wire::clock::now(), has_interleaved: false }
    }
}

impl Drop for Reports {
    fn drop(&mut self) {
        self.tolerance.session_ended(wire::clock::since(self.began), self.has_interleaved);
    }
}

async fn until_due(reports: &mut Option<Reports>) {
    match reports {
        Some(reports) => reports.due.as_mut().await,
        None => std::future::pending().await,
    }
}

/// Timestamps for something that arrives now.
pub(crate) fn arrival_now() -> ArrivalTime {
    let (wall, boot_us) = wire::clock::wall_and_boot_time();
    ArrivalTime { wall, boot_us }
}

impl Playing {
    pub(super) fn new(
        mut open: OpenSession,
        tracks: Vec<(Delivery, Track)>,
        quirks: Quirks,
        reports: Option<Reports>,
    ) -> Self {
        open.client().route.read_in_batches();
        Self {
            keep_alive_due: Box::pin(tokio::time::sleep(keep_alive_interval(&open))),
            open,
            tracks,
            quirks,
            keep_alive: KeepAlive::default(),
            reports,
            doubt: None,
            arrival: arrival_now(),
            items: VecDeque::new(),
            end: None,
            packets_noted: 0,
        }
    }

    pub(crate) fn uses_udp(&self) -> bool {
        self.tracks.iter().any(|(delivery, _)| matches!(delivery, Delivery::Udp(_)))
    }

    /// Why no packets may come. The text continues "perhaps because …".
    pub(crate) fn doubt(&self) -> Option<&'static str> {
        self.doubt.or(self.uses_udp().then_some("a firewall drops its UDP packets"))
    }

    /// A multicast session with viewers isn't ended at the camera, so that a recorder's restart doesn't interrupt them.
    pub(crate) fn set_has_viewers(&mut self, has_viewers: bool) {
        self.open.has_viewers = has_viewers;
    }

    /// Limits the bytes that the camera has under way. It has no effect on UDP or in a tunnel.
    pub(crate) fn limit_window(&mut self, bytes: Option<usize>) {
        self.open.client().route.limit_window(bytes);
    }

    pub(crate) fn transcript(&mut self) -> &Transcript {
        &self.open.client().route.transcript
    }

    /// After an error, or if this future is dropped, the session must be dropped too.
    pub(crate) async fn next(&mut self) -> Result<Item, RtspError> {
        loop {
            if let Some(item) = self.items.pop_front() {
                return Ok(item);
            }
            if let Some(error) = self.end.take() {
                return Err(error);
            }
            if self.has_replayed_all() {
                self.finish();
                self.end = Some(RtspError::Closed);
            } else if let Err(error) = self.step().await {
                self.finish();
                self.end = Some(error);
            }
        }
    }

    /// Of the video. Once all tracks have ended, [`Self::next`] fails with [`RtspError::Closed`].
    pub(crate) fn replay_progress(&self) -> ReplayProgress {
        let video = self.tracks.iter().find(|(_, track)| track.kind == TrackKind::Video);
        video.and_then(|(_, track)| track.replay.as_ref()).map(|replay| replay.progress).unwrap_or_default()
    }

    /// Since boot.
    pub(crate) fn last_video_packet_us(&self) -> Option<u64> {
        self.tracks.iter().find(|(_, track)| track.kind == TrackKind::Video)?.1.last_packet_us
    }

    fn has_replayed_all(&self) -> bool {
        let has_ended = |track: &Track| {
            track.replay.as_ref().is_some_and(|replay| replay.progress == ReplayProgress::Ended)
        };
        self.tracks.iter().all(|(_, track)| has_ended(track))
    }

    fn finish(&mut self) {
        self.tracks.iter_mut().for_each(|(_, track)| track.finish(&mut self.items));
    }

    async fn step(&mut self) -> Result<(), RtspError> {
        match self.open.client().buffered() {
            Some(Message::Packet { channel, bytes }) => return self.interleaved(channel, bytes),
            Some(Message::Response(answer)) => return self.handle_answer(&answer).await,
            // A gateway lets only requests through.
            Some(Message::Request(head)) if self.open.client().route.address().is_some() => {
                let answer = format!("RTSP/1.0 200 OK\r\nCSeq: {}\r\n\r\n", head.number("CSeq").unwrap_or(0));
                return self.open.client().write(&answer).await;
            }
            Some(Message::Request(_)) => return Ok(()),
            None => {}
        }
        tokio::select! {
            biased;
            () = &mut self.keep_alive_due => self.keep_alive_in_turn().await,
            () = until_due(&mut self.reports) => {
                self.send_reports().await;
                Ok(())
            }
            filled = self.open.client().fill() => {
                self.arrival = arrival_now();
                filled
            }
            (track, is_rtcp, bytes) = std::future::poll_fn(|context| poll_udp(&mut self.tracks, context)) => {
                self.arrival = arrival_now();
                self.packet(track, is_rtcp, bytes)
            }
        }
    }

    async fn send_reports(&mut self) {
        let Some(reports) = &mut self.reports else { return };
        let next = wire::clock::now() + reports.reporter.interval();
        reports.due.as_mut().reset(next.into());
        let client = self.open.client();
        let may_interleave = reports.tolerance.bears_reports() && client.carries_packets();
        for (delivery, track) in &mut self.tracks {
            let report = reports.reporter.report(track.reception.take_block(wire::clock::boot_us()));
            match delivery {
                Delivery::Udp(receiver) => receiver.send_report(&report),
                Delivery::Interleaved(channel) if may_interleave => {
                    reports.has_interleaved = true;
                    // Reading notices a broken connection, after the frames that have come before.
                    let _ = client.send_packet(channel.wrapping_add(1), &report).await;
                }
                Delivery::Interleaved(_) => {}
            }
        }
    }

    /// The sessions of a device take turns, so that a changed password fails in only one of them.
    async fn keep_alive_in_turn(&mut self) -> Result<(), RtspError> {
        let interval = keep_alive_interval(&self.open);
        let turn = self.open.client().turn_in_session(interval / 4);
        let next = wire::clock::now() + if turn == SessionLogin::Wait { TURN_POLL } else { interval };
        self.keep_alive_due.as_mut().reset(next.into());
        match turn {
            SessionLogin::Wait => Ok(()),
            SessionLogin::Send => self.send_keep_alive().await,
            // Most cameras take this without a login. Its answer can tell us nothing.
            SessionLogin::Withheld => self.send("OPTIONS").await.map(drop),
        }
    }

    async fn handle_answer(&mut self, answer: &Response) -> Result<(), RtspError> {
        let client = self.open.client();
        match self.keep_alive.answered(answer) {
            Reaction::Ignore => {}
            Reaction::Done(method) => client.note_accepted(method),
            Reaction::SendAgain => return self.send_keep_alive().await,
            Reaction::LogInAgain if client.renew_nonce(&answer.head) => return self.send_keep_alive().await,
            Reaction::LogInAgain | Reaction::Refused => client.note_refused(),
        }
        Ok(())
    }

    async fn send_keep_alive(&mut self) -> Result<(), RtspError> {
        let method = self.keep_alive.method();
        let sequence = self.send(method).await?;
        self.keep_alive.sent(method, sequence);
        Ok(())
    }

    async fn send(&mut self, method: &'static str) -> Result<u32, RtspError> {
        let url = self.open.url.clone();
        self.open.client().send(&Request { method, url: &url, headers: "" }).await
    }

    fn interleaved(&mut self, channel: u8, bytes: Bytes) -> Result<(), RtspError> {
        let is_rtp = |(delivery, _): &(Delivery, Track)| matches!(delivery, Delivery::Interleaved(own) if *own == channel);
        if let Some(track) = self.tracks.iter().position(is_rtp) {
            return self.packet(track, false, bytes);
        }
        if let Some(track) = self.tracks.iter().position(|(delivery, _)| delivery.has_channel(channel)) {
            return self.packet(track, true, bytes);
        }
        match self.quirks.unassigned_channel_data {
            UnassignedChannelData::Auto | UnassignedChannelData::Ignore => Ok(()),
            UnassignedChannelData::AssumeStaleSession | UnassignedChannelData::Error => {
                Err(RtspError::Faulty(
                    "sends on a channel that wasn't set up: take unassigned_channel_data out of its quirks"
                        .to_owned(),
                ))
            }
        }
    }

    fn packet(&mut self, track: usize, is_rtcp: bool, bytes: Bytes) -> Result<(), RtspError> {
        let track = &mut self.tracks[track].1;
        if self.packets_noted < PACKETS_NOTED_MAX {
            self.packets_noted += 1;
            self.open
                .client()
                .route
                .transcript
                .packet(if is_rtcp { "RTCP" } else { track.kind.name() }, &bytes);
        }
        match is_rtcp {
            true => track.rtcp(&bytes, self.arrival),
            false => track.rtp(bytes, self.arrival, &mut self.items),
        }
    }
}

fn keep_alive_interval(open: &OpenSession) -> Duration {
    (open.timeout / 2).max(KEEP_ALIVE_MIN)
}

/// The track, whether it is RTCP, and the packet. Pictures come last, since they would starve the others.
fn poll_udp(tracks: &mut [(Delivery, Track)], context: &mut Context<'_>) -> Poll<(usize, bool, Bytes)> {
    for (track, (delivery, _)) in tracks.iter_mut().enumerate().rev() {
        if let Delivery::Udp(receiver) = delivery
            && let Poll::Ready((is_rtcp, bytes)) = receiver.poll_packet(context)
        {
            return Poll::Ready((track, is_rtcp, bytes));
        }
    }
    Poll::Pending
}
