//! Sends one camera to one viewer. A viewer who can't keep up misses frames; no recorder waits for a viewer.

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::live::{LiveEvent, LiveFallback, Preferences, Recorder, TileId};
use archive::live::{KeptPart, LivePart, load_for_viewer};
use archive::previews::PreviewSubscription;
use bytes::Bytes;
use futures::StreamExt;
use futures::stream::SelectAll;
use media::preview::FragmentPreview;
use media::read::Header;
use media::remux::init_segment;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use tokio_stream::wrappers::BroadcastStream;
use wire::{LedgerId, SiteId, StreamId, UnixMicros};

use super::footage::LiveFootage;
use super::partner::Partner;
use super::sound::Sound;
use super::source_muxer::SourceMuxer;
use super::sources::{Source, Sources};
use crate::transcoder::{self, Transcoder, Transcoders};

/// Messages that wait for the connection.
const QUEUED_MAX: usize = 8;
/// More than the sources that a camera has at one time.
const SOUNDS_MAX: usize = 16;
/// How often silence is checked for.
const TICK: Duration = Duration::from_millis(250);
/// How often the cause of an outage is looked up, and a transcoder is tried.
const RETRY: Duration = Duration::from_secs(2);

/// A camera that the viewer may see.
#[derive(Clone, Serialize, Deserialize)]
pub struct Subscription {
    pub tile: TileId,
    pub site: SiteId,
    pub streams: Vec<StreamId>,
    pub preferences: Preferences,
    /// Whose share of the limits it uses.
    #[serde(default)]
    pub viewer: String,
}

pub enum TileMessage {
    Event(LiveEvent),
    /// The next bytes of an MP4 stream. `epoch` is the time of day that belongs to its time 0.
    Video {
        epoch: UnixMicros,
        mp4: Bytes,
    },
}

/// Why a camera has no picture.
#[derive(Clone)]
pub struct Outage {
    pub cause: String,
    pub detail: String,
    /// The time of the last picture.
    pub since: Option<UnixMicros>,
}

/// What the daemon knows about cameras without a picture.
pub trait Outages: Send + Sync + 'static {
    /// `earlier` is the last answer during the same outage. `None` if there is no answer at the moment.
    fn explain(
        &self,
        camera: Arc<Subscription>,
        earlier: Option<Outage>,
    ) -> impl Future<Output = Option<Outage>> + Send;
}

/// Sends the camera until the receiver is dropped.
pub fn spawn(
    footage: LiveFootage,
    outages: impl Outages,
    transcoders: Transcoders,
    camera: Subscription,
) -> mpsc::Receiver<TileMessage> {
    let (viewer, messages) = mpsc::channel(QUEUED_MAX);
    let tile = Tile {
        footage,
        outages,
        transcoders,
        sources: Sources::new(camera.preferences),
        partner: Partner::new(camera.site.clone(), camera.streams.clone()),
        camera: Arc::new(camera),
        viewer,
        shown: None,
        recorders: Vec::new(),
        outage: None,
        sounds: Vec::new(),
    };
    tokio::spawn(tile.run());
    messages
}

struct Tile<O> {
    footage: LiveFootage,
    outages: O,
    transcoders: Transcoders,
    camera: Arc<Subscription>,
    viewer: mpsc::Sender<TileMessage>,
    sources: Sources,
    shown: Option<ActiveSource>,
    /// As last reported.
    recorders: Vec<Recorder>,
    /// With the time of its last report.
    outage: Option<(Outage, Instant)>,
    partner: Partner,
    /// Of each source, the latest first, if the viewer wants sound.
    sounds: Vec<(LedgerId, Sound)>,
}

struct ActiveSource {
    source: Source,
    is_fallback: bool,
    pieces: SourceMuxer,
    transcoder: Option<Transcoder>,
    previews: PreviewSubscription,
}

enum SourceEvent {
    Preview(LedgerId, Arc<FragmentPreview>),
    /// With its epoch.
    Transcoded(UnixMicros, Vec<u8>),
    TranscoderEnded,
}

impl<O: Outages> Tile<O> {
    async fn run(mut self) {
        let (live, camera) = (self.footage.live.clone(), self.camera.clone());
        let mut parts = SelectAll::new();
        for stream in &camera.streams {
            parts.push(BroadcastStream::new(live.follow(&camera.site, stream).1));
            let open = live.open(&camera.site, stream);
            open.iter().map(KeptPart::description).for_each(|part| self.observe(part, part.since));
        }
        while !self.viewer.is_closed() {
            self.choose_source().await;
            tokio::select! {
                // The end of a fragment comes before the preview of the next one.
                biased;
                Some(part) = parts.next() => if let Ok(part) = part {
                    self.observe(&part, wire::clock::now());
                    self.forward(&part.ledger, |pieces| pieces.handle_fragment(&part));
                    self.forward_sound(&part.ledger, || FragmentPreview::of_fragment(&part.data).ok().map(Arc::new));
                },
                Some(event) = next_event(&mut self.shown) => match event {
                    SourceEvent::Preview(ledger, frames) => {
                        self.forward(&ledger, |pieces| pieces.handle_preview(&frames));
                        self.forward_sound(&ledger, || Some(frames));
                    }
                    SourceEvent::Transcoded(epoch, mp4) => self.send(TileMessage::Video { epoch, mp4: mp4.into() }).await,
                    SourceEvent::TranscoderEnded => self.report_transcoder("the transcoder has ended".to_owned()).await,
                },
                () = self.viewer.closed() => {}
                () = tokio::time::sleep(TICK) => {}
            }
        }
    }

    fn observe(&mut self, part: &LivePart, heard: Instant) {
        if part.part > 0 {
            self.sources.handle_fragment(&part.ledger, part.end.since(part.start), heard);
        } else if let Ok(header) = Header::parse(&part.data) {
            self.sounds.retain(|(ledger, _)| *ledger != part.ledger);
            self.sounds.truncate(SOUNDS_MAX - 1);
            if let Some(track) = header.audio.filter(|_| self.camera.preferences.sound) {
                self.sounds.insert(0, (part.ledger.clone(), Sound::new(track)));
            }
            let recorder = self.footage.recorder(&part.ledger);
            self.sources
                .handle_header(Source { ledger: part.ledger.clone(), recorder, track: header.video }, heard);
        }
    }

    /// Makes a piece only if there is room for it, so that [`SourceMuxer`] knows what the viewer has missed.
    fn forward(&mut self, ledger: &LedgerId, make: impl FnOnce(&mut SourceMuxer) -> Option<Bytes>) {
        let Some(shown) = self.shown.as_mut().filter(|shown| shown.source.ledger == *ledger) else { return };
        if let Some(transcoder) = &shown.transcoder {
            if let Ok(room) = transcoder.input.try_reserve()
                && let Some(piece) = make(&mut shown.pieces)
            {
                room.send(piece);
            }
        } else if let Ok(room) = self.viewer.try_reserve()
            && let Some(piece) = make(&mut shown.pieces)
        {
            room.send(TileMessage::Video { epoch: shown.pieces.epoch(), mp4: piece });
        }
    }

    /// Sound leaves half of the queue to the picture.
    fn forward_sound(&mut self, ledger: &LedgerId, frames: impl FnOnce() -> Option<Arc<FragmentPreview>>) {
        if self.shown.as_ref().is_some_and(|shown| shown.source.ledger == *ledger)
            && self.viewer.capacity() > QUEUED_MAX / 2
            && let Some((_, sound)) = self.sounds.iter_mut().find(|(of, _)| of == ledger)
            && let Some(event) = frames().and_then(|frames| sound.advance(self.camera.tile, &frames))
        {
            let _ = self.viewer.try_send(TileMessage::Event(event)); // `run` ends if the viewer is gone
        }
    }

    async fn choose_source(&mut self) {
        if self
            .shown
            .as_ref()
            .and_then(|shown| shown.transcoder.as_ref())
            .is_some_and(Transcoder::is_recalled)
        {
            self.report_transcoder("this server now converts another viewer's picture instead".to_owned())
                .await;
        }
        let now = wire::clock::now();
        self.partner.watch(&self.footage, self.sources.wants_partner(now), now);
        let shown = self.shown.as_ref().map(|shown| &shown.source);
        let is_due = self.outage.as_ref().is_none_or(|(_, reported)| now >= *reported + RETRY);
        match self.sources.best(shown.map(|shown| &shown.ledger), now) {
            Some(best) => {
                let fallback = self.sources.fallback(best, now);
                // The H.265 stream may become known after the sub stream that replaces it.
                let is_announced = |shown: &ActiveSource| shown.is_fallback || fallback.is_none();
                let is_new = Some(best) != shown || !self.shown.as_ref().is_some_and(is_announced);
                if is_new && (is_due || fallback != Some(LiveFallback::Transcoded)) {
                    self.show(best.clone(), fallback).await;
                }
            }
            None if is_due => self.report_outage().await,
            None => {}
        }
        let mut recorders = self.sources.recorders(now);
        if self.partner.is_unasked() && !recorders.contains(&Recorder::Partner) {
            recorders.push(Recorder::Partner);
        }
        if recorders != self.recorders {
            self.recorders.clone_from(&recorders);
            self.send(TileMessage::Event(LiveEvent::Recorders { tile: self.camera.tile, recorders })).await;
        }
    }

    /// Starts a new MP4 stream at the source's latest keyframe.
    async fn show(&mut self, source: Source, fallback: Option<LiveFallback>) {
        (self.shown, self.outage) = (None, None);
        let is_transcoded = fallback == Some(LiveFallback::Transcoded);
        let transcoder = match is_transcoded {
            true => match Transcoder::start(&self.transcoders, &self.camera.viewer).await {
                Ok(transcoder) => Some(transcoder),
                Err(error) => return self.report_transcoder(error.to_string()).await,
            },
            false => None,
        };
        let codec = if is_transcoded { transcoder::CODEC.to_owned() } else { source.track.rfc6381.clone() };
        let (tile, stream) = (self.camera.tile, source.ledger.stream.stream().to_owned());
        self.send(TileMessage::Event(LiveEvent::Start {
            tile,
            codec,
            recorder: source.recorder,
            stream,
            fallback,
        }))
        .await;
        // Nobody else sends, so the room remains for the header, which must not be dropped.
        drop(self.viewer.reserve().await);

        let previews = self.footage.live.previews(&self.camera.site).subscribe(&source.ledger);
        let mut open = self.footage.live.open(&self.camera.site, &source.ledger.stream);
        open.retain(|kept| kept.description().ledger == source.ledger);
        let open = load_for_viewer(open).await;
        let keyframe = open.iter().rposition(|part| part.key).unwrap_or(open.len());
        let (ledger, mut mp4) = (source.ledger.clone(), vec![init_segment(&source.track, None)]);
        self.shown = Some(ActiveSource {
            source,
            is_fallback: fallback.is_some(),
            pieces: SourceMuxer::default(),
            transcoder,
            previews,
        });
        self.forward(&ledger, |pieces| {
            mp4.extend(open.iter().skip(keyframe).filter_map(|part| pieces.handle_fragment(part)));
            Some(mp4.concat().into())
        });
    }

    async fn report_outage(&mut self) {
        let earlier = self.outage.as_ref().map(|(outage, _)| outage.clone());
        if let Some(outage) = self.outages.explain(self.camera.clone(), earlier).await {
            self.report(outage).await;
        }
    }

    async fn report_transcoder(&mut self, detail: String) {
        self.report(Outage { cause: "no_transcoder".to_owned(), detail, since: None }).await;
    }

    async fn report(&mut self, outage: Outage) {
        (self.shown, self.outage) = (None, Some((outage.clone(), wire::clock::now())));
        let Outage { cause, detail, since } = outage;
        let (tile, since_us) = (self.camera.tile, since.map(|since| since.0));
        self.send(TileMessage::Event(LiveEvent::Unavailable { tile, cause, detail, since_us })).await;
    }

    async fn send(&self, message: TileMessage) {
        let _ = self.viewer.send(message).await; // `run` ends if the viewer is gone
    }
}

/// `None` if nothing is shown. Cancel safe.
async fn next_event(shown: &mut Option<ActiveSource>) -> Option<SourceEvent> {
    let ActiveSource { source, pieces, transcoder, previews, .. } = shown.as_mut()?;
    let transcoded = async { Some(transcoder.as_mut()?.read().await) };
    Some(tokio::select! {
        frames = previews.recv() => SourceEvent::Preview(source.ledger.clone(), frames),
        Some(output) = transcoded => match output {
            Some(mp4) => SourceEvent::Transcoded(pieces.epoch(), mp4),
            None => SourceEvent::TranscoderEnded,
        },
    })
}
