//! A light site with a standby. Like an agent, it has a session with its keeper, sends heartbeats to every node over QUIC and TLS,
//! and connects again whenever a connection ends.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use futures::future::join_all;
use parking_lot::{Mutex, MutexGuard};
use prost::Message;
use tokio::sync::SetOnce;
use wire::dial::ReconnectBackoff;
use wire::proto::{hub_message, site_message};
use wire::session::site::{SiteAction, SiteSession, SiteSessionLimits};
use wire::{LedgerId, SegmentNumber, frame, proto};

use super::recording::Recording;
use crate::fleet::site::{Hub, Site, say};

/// As an agent's.
const CONTROL_PRIORITY: i32 = 20;
const LIVE_PRIORITY: i32 = 10;

pub(super) struct LightSite {
    pub(super) site: Site,
    /// One for each camera. Their fragments are spread over the second.
    pub(super) recordings: Vec<Mutex<Recording>>,
    pub(super) catching_up: Mutex<CatchUp>,
    frozen: SetOnce<()>,
}

/// How a site has caught up since this was last reset.
#[derive(Clone, Copy, Default)]
pub(super) struct CatchUp {
    /// The segments that were complete at the reset.
    pub(super) segments: u64,
    /// When a later part was first acknowledged.
    pub(super) live_at: Option<Instant>,
    /// When all those segments were.
    pub(super) backlog_at: Option<Instant>,
}

/// The streams of a session.
struct Streams {
    control: quinn::SendStream,
    /// Live and backlog. The hub allows them once it has welcomed the site.
    data: Option<[quinn::SendStream; 2]>,
}

/// Waits after a connection as long as an agent does.
async fn then_pause(backoff: &mut ReconnectBackoff, connection: impl Future<Output = anyhow::Result<()>>) {
    let began = wire::clock::now();
    let _ = connection.await;
    backoff.connection_ended(wire::clock::now(), began.elapsed());
    tokio::time::sleep(backoff.pause(wire::clock::now(), wire::clock::seed() as f64 / u64::MAX as f64)).await;
}

impl LightSite {
    pub(super) fn new(site: Site, number: u32, nodes: usize, kbit: u32) -> anyhow::Result<Self> {
        let ledgers = site.ledgers()?;
        let step = Duration::from_secs(1) / u32::try_from(ledgers.len())?;
        let begin =
            |(at, ledger)| Recording::begin(&site.id, ledger, number + at, step * at, kbit).map(Mutex::new);
        let recordings = (0..).zip(ledgers).map(begin).collect::<anyhow::Result<_>>()?;
        site.keeper.send_replace(number as usize % nodes);
        Ok(Self { site, recordings, catching_up: Mutex::default(), frozen: SetOnce::new() })
    }

    /// Gaps and catching up are measured at this camera.
    pub(super) fn first(&self) -> MutexGuard<'_, Recording> {
        self.recordings[0].lock()
    }

    /// The first if the hub names a ledger that the site hasn't.
    fn recording(&self, ledger: &LedgerId) -> MutexGuard<'_, Recording> {
        self.recordings
            .iter()
            .map(Mutex::lock)
            .find(|one| one.ledger == *ledger)
            .unwrap_or_else(|| self.first())
    }

    /// Makes it send nothing more, without closing a connection.
    pub(super) fn freeze(&self) {
        let _ = self.frozen.set(());
    }

    /// Runs until it is dropped, which closes its connections as the death of a process does.
    pub(super) async fn run(self: Arc<Self>, nodes: Arc<[Hub]>) {
        let mut connections = pin!(self.keep_connected(&nodes));
        tokio::select! {
            biased;
            _ = self.frozen.wait() => std::future::pending().await,
            () = &mut connections => {}
        }
    }

    async fn keep_connected(&self, nodes: &[Hub]) {
        let over_tls = nodes.iter().map(async |node| {
            let mut backoff = ReconnectBackoff::new(wire::clock::now());
            loop {
                then_pause(&mut backoff, self.site.over_tls(node)).await;
            }
        });
        tokio::join!(
            join_all(over_tls),
            join_all(nodes.iter().enumerate().map(|(at, node)| self.over_quic(at, node)))
        );
    }

    async fn over_quic(&self, at: usize, node: &Hub) {
        let (mut keeper, mut backoff) =
            (self.site.keeper.subscribe(), ReconnectBackoff::new(wire::clock::now()));
        loop {
            let is_keeper = *keeper.borrow_and_update() == at;
            let connection = then_pause(&mut backoff, async {
                if is_keeper { self.session(node).await.map(drop) } else { self.heartbeats(node).await }
            });
            tokio::select! {
                () = connection => {}
                _ = keeper.wait_for(|keeper| (*keeper == at) != is_keeper) => {}
            }
        }
    }

    async fn heartbeats(&self, node: &Hub) -> anyhow::Result<()> {
        let connection = self.site.connect(node).await?;
        let (mut send, receive) = connection.open_bi().await?;
        say(&mut send, site_message::Kind::Hello(self.site.hello(proto::Purpose::Beats))).await?;
        let mut answers = frame::Reader::new(receive, frame::CONTROL_BYTES_MAX);
        let first: proto::HubMessage = answers.next().await?.context("the hub hung up")?;
        let Some(hub_message::Kind::Welcome(welcome)) = first.kind else { bail!("refused: {first:?}") };
        self.site.configure_and_beat(node, (send, answers), &welcome.sealing_key).await
    }

    async fn session(&self, node: &Hub) -> anyhow::Result<Infallible> {
        let (connection, sealing_key) = (self.site.connect(node).await?, SetOnce::new());
        let beats = async { self.site.over_quic(node, &connection, sealing_key.wait().await).await };
        tokio::select! {
            ended = beats => ended.and_then(|()| bail!("the heartbeats have ended")),
            ended = self.replicate(&connection, &sealing_key) => ended,
        }
    }

    async fn replicate(
        &self,
        connection: &quinn::Connection,
        sealing_key: &SetOnce<bytes::Bytes>,
    ) -> anyhow::Result<Infallible> {
        let (control, receive) = connection.open_bi().await?;
        control.set_priority(CONTROL_PRIORITY)?;
        let (mut streams, mut answers) =
            (Streams { control, data: None }, frame::Reader::new(receive, frame::CONTROL_BYTES_MAX));
        let mut session = self.begin_session()?;
        loop {
            if session.is_running() && streams.data.is_none() {
                let data = [connection.open_uni().await?, connection.open_uni().await?];
                data[0].set_priority(LIVE_PRIORITY)?;
                streams.data = Some(data);
            }
            self.send(&mut session, &mut streams).await?;
            let due = self
                .recordings
                .iter()
                .map(|one| one.lock().next_fragment_at())
                .min()
                .context("a site has a camera")?;
            let message: proto::HubMessage = tokio::select! {
                message = answers.next() => message?.context("the hub hung up")?,
                () = tokio::time::sleep_until(due.into()) => {
                    self.recordings.iter().try_for_each(|one| one.lock().catch_up(Some(&mut session)))?;
                    continue;
                }
            };
            if let Some(hub_message::Kind::Welcome(welcome)) = &message.kind {
                self.site.handle_standing(&welcome.standing.clone().unwrap_or_default())?;
                let _ = sealing_key.set(welcome.sealing_key.clone());
            }
            session.handle_message(message, &|ledger, next| self.recording(ledger).head_before(next))?;
        }
    }

    fn begin_session(&self) -> anyhow::Result<SiteSession> {
        let mut recordings = Vec::from_iter(self.recordings.iter().map(Mutex::lock));
        recordings.iter_mut().try_for_each(|recording| recording.catch_up(None))?;
        let (hello, ledgers) =
            (self.site.hello(proto::Purpose::Session), recordings.iter().map(|one| one.summary()));
        let mut session = SiteSession::new(hello, ledgers.collect(), SiteSessionLimits::default());
        for recording in recordings {
            recording
                .open_parts()
                .into_iter()
                .for_each(|part| _ = session.part_recorded(&recording.ledger, part));
        }
        Ok(session)
    }

    async fn send(&self, session: &mut SiteSession, streams: &mut Streams) -> anyhow::Result<()> {
        for ledger in self.recordings.iter().map(|one| one.lock().ledger.clone()) {
            while let Some(part) =
                streams.data.as_ref().and_then(|_| session.next_live(&ledger, wire::clock::now()))
            {
                self.send_part(streams, &ledger, (part.segment, part.part), true).await?;
            }
        }
        while let Some(action) = session.poll_output() {
            match action {
                SiteAction::Control(message) => frame::write(&mut streams.control, &message).await?,
                SiteAction::Entries { ledger, seqs, .. } => {
                    say(&mut streams.control, self.entries(&ledger, seqs)?).await?
                }
                SiteAction::Backlog { ledger, seq, .. } => {
                    let entry = self.recording(&ledger).entries[usize::try_from(seq.0)?].0.clone();
                    let missing =
                        session.missing(&ledger, entry.segment().context("all entries are segments")?);
                    for part in missing.values() {
                        self.send_part(streams, &ledger, (SegmentNumber(seq.0), u32::try_from(part)?), false)
                            .await?;
                    }
                    session.backlog_sent(&ledger, seq);
                }
                SiteAction::Acked { ledger, seqs, .. } => {
                    self.recording(&ledger).acknowledge(&seqs);
                    let mut progress = self.catching_up.lock();
                    if self.first().acked.contains_all(0..progress.segments) {
                        progress.backlog_at.get_or_insert_with(wire::clock::now);
                    }
                }
                SiteAction::TailAcked { ledger, segment, .. } => {
                    let mut progress = self.catching_up.lock();
                    if ledger == self.first().ledger && segment.0 >= progress.segments {
                        progress.live_at.get_or_insert_with(wire::clock::now);
                    }
                }
                SiteAction::Received { .. } => {}
                SiteAction::Quarantined { detail, .. }
                | SiteAction::Refused(proto::Refuse { detail, .. }) => {
                    eprintln!("site {}: {detail}", self.site.id);
                    bail!(detail);
                }
            }
        }
        Ok(())
    }

    async fn send_part(
        &self,
        streams: &mut Streams,
        ledger: &LedgerId,
        (segment, part): (SegmentNumber, u32),
        live: bool,
    ) -> anyhow::Result<()> {
        let Some(part) = self.recording(ledger).part(segment, part, live) else { return Ok(()) };
        let stream = &mut streams.data.as_mut().context("the session isn't running")?[usize::from(!live)];
        Ok(stream.write_all_chunks(&mut frame::encode_part(part)?).await?)
    }

    fn entries(&self, ledger: &LedgerId, seqs: std::ops::Range<u64>) -> anyhow::Result<site_message::Kind> {
        let recording = self.recording(ledger);
        let entries = &recording.entries[usize::try_from(seqs.start)?..usize::try_from(seqs.end)?];
        let bytes = entries.iter().map(|(entry, _)| entry.bytes().clone()).collect();
        let batch = proto::EntryBatch { entries: bytes, receipts: Vec::new() }.encode_to_vec();
        Ok(site_message::Kind::Entries(proto::Entries {
            ledger: Some(recording.ledger.to_proto()),
            first_seq: seqs.start,
            count: u32::try_from(entries.len())?,
            encoding: proto::Encoding::Plain.into(),
            batch_bytes: u32::try_from(batch.len())?,
            batch: batch.into(),
            received_us: Vec::new(),
        }))
    }
}
