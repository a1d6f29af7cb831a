//! One feed and one packetizer for each stream that is being watched, shared by its viewers.
//!
//! A viewer who joins long after a keyframe gets a new feed, which begins at that keyframe. Later viewers share the newest feed.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use playback::feed::FeedItem;
use serve::Viewing;
use tokio::sync::{mpsc, watch};
use tokio_util::task::AbortOnDropHandle;
use wire::{SiteId, StreamId};

use super::backlog::{Backlog, Place};
use super::{Beginning, FEED_CLOSED};
use crate::metrics::Metrics;
use crate::rtp::{Mode, Packetizer, Packets, Track};

/// Longer than a feed takes to say why it has no picture. MediaMTX gives up after 10 s.
const OPENING_MAX: Duration = Duration::from_millis(6500);
/// An older picture isn't given to a newcomer as live.
const PICTURE_AGE_MAX: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct Broadcasts(Mutex<HashMap<(SiteId, StreamId), Weak<Broadcast>>>);

struct Broadcast {
    state: watch::Receiver<State>,
    _pump: AbortOnDropHandle<()>,
}

struct State {
    packetizer: Option<Packetizer>,
    backlog: Backlog<Packets>,
    last_picture: Option<Instant>,
    /// Why the latest picture couldn't be sent.
    trouble: Option<String>,
    ended: Option<String>,
}

/// One viewer's share of a broadcast.
pub(crate) struct Live {
    _broadcast: Arc<Broadcast>,
    state: watch::Receiver<State>,
    place: Place,
    /// Sound comes late, so some that follows the first picture belongs before it.
    sound_from: Duration,
    metrics: Metrics,
}

impl Broadcasts {
    pub(crate) fn join(
        &self,
        viewing: &Viewing,
        site: &SiteId,
        stream: &StreamId,
        metrics: &Metrics,
    ) -> Live {
        let (mut all, key) = (self.0.lock(), (site.clone(), stream.clone()));
        let running = all.get(&key).and_then(Weak::upgrade).filter(|known| {
            let state = known.state.borrow();
            state.ended.is_none() && state.backlog.suits_newcomer(wire::clock::now())
        });
        let broadcast = running.unwrap_or_else(|| {
            let (sender, state) = watch::channel(State::new());
            let pump =
                tokio::spawn(pump(viewing.live(site.clone(), stream.clone()), sender, metrics.clone()));
            let broadcast = Arc::new(Broadcast { state, _pump: AbortOnDropHandle::new(pump) });
            all.retain(|_, known| known.strong_count() > 0);
            all.insert(key, Arc::downgrade(&broadcast));
            broadcast
        });
        Live {
            state: broadcast.state.clone(),
            _broadcast: broadcast,
            place: Place::default(),
            sound_from: Duration::ZERO,
            metrics: metrics.clone(),
        }
    }
}

async fn pump(mut feed: mpsc::Receiver<FeedItem>, state: watch::Sender<State>, metrics: Metrics) {
    let mut items = Vec::new();
    while state.borrow().ended.is_none() {
        // Frames that came together wake the viewers once.
        if feed.recv_many(&mut items, 64).await == 0 {
            items.push(FeedItem::End(FEED_CLOSED.to_owned()));
        }
        state.send_modify(|state| {
            state.ended = items.drain(..).find_map(|item| state.take(item, &metrics).err())
        });
    }
}

impl State {
    fn new() -> Self {
        let backlog = Backlog::new(wire::clock::now());
        Self { packetizer: None, backlog, last_picture: None, trouble: None, ended: None }
    }

    /// The error says why the broadcast ends.
    fn take(&mut self, item: FeedItem, metrics: &Metrics) -> Result<(), String> {
        let now = wire::clock::now();
        match (item, &mut self.packetizer) {
            (FeedItem::End(reason), _) => return Err(reason),
            (FeedItem::Start(tracks), Some(packetizer)) => {
                packetizer.start(&tracks).map_err(|error| error.to_string())?
            }
            (FeedItem::Start(tracks), None) => {
                let packetizer = Packetizer::new(&tracks, Mode::Live, wire::clock::random_id());
                self.packetizer = Some(packetizer.map_err(|error| error.to_string())?);
            }
            (FeedItem::Video(frame), Some(packetizer)) => match packetizer.video(&frame, now) {
                Ok(packets) => {
                    self.backlog.push(packets, now);
                    (self.last_picture, self.trouble) = (Some(now), None);
                }
                Err(error) => {
                    metrics.count_dropped(1);
                    self.trouble = Some(error.to_string());
                }
            },
            (FeedItem::Audio(frame), Some(packetizer)) => {
                if let Some(packets) = packetizer.audio(&frame) {
                    self.backlog.push(packets, now);
                }
            }
            (_, None) => {}
        }
        Ok(())
    }
}

impl Live {
    /// Waits for a recent picture. The error says why there is none.
    pub(super) async fn ready(&mut self) -> Result<(), String> {
        let is_recent = |came| wire::clock::now().saturating_duration_since(came) <= PICTURE_AGE_MAX;
        let is_settled = |state: &State| state.ended.is_some() || state.last_picture.is_some_and(is_recent);
        let _ = tokio::time::timeout(OPENING_MAX, self.state.wait_for(is_settled)).await;
        let state = self.state.borrow();
        match &state.ended {
            Some(reason) => Err(reason.clone()),
            None if is_settled(&state) => Ok(()),
            None => Err(state
                .trouble
                .clone()
                .unwrap_or_else(|| "no live picture arrives from this camera".to_owned())),
        }
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.state.borrow().ended.is_some()
    }

    pub(super) fn with_packetizer<T>(&self, read: impl FnOnce(&Packetizer) -> T) -> Option<T> {
        self.state.borrow().packetizer.as_ref().map(read)
    }

    /// Goes to the latest keyframe. `None` if the next has to be awaited.
    pub(super) fn begin(&mut self) -> Option<Beginning> {
        let state = self.state.borrow();
        state.backlog.skip_to_key(&mut self.place);
        let mut ahead = state.backlog.ahead_of(self.place);
        let picture = ahead.next()?;
        self.sound_from = picture.at;
        let sound = ahead.find(|frame| frame.track == Track::Audio && frame.at >= picture.at);
        Some(Beginning::new(state.packetizer.as_ref()?, picture, sound))
    }

    pub(super) async fn next(&mut self) -> Result<Vec<Packets>, String> {
        loop {
            {
                let (state, mut batch) = (self.state.borrow_and_update(), Vec::new());
                let lost = state.backlog.read(&mut self.place, &mut batch);
                if lost > 0 {
                    self.metrics.count_dropped(lost);
                }
                if !batch.is_empty() {
                    batch.retain(|frame| frame.track == Track::Video || frame.at >= self.sound_from);
                    return Ok(batch);
                }
                if let Some(reason) = &state.ended {
                    return Err(reason.clone());
                }
            }
            self.state.changed().await.map_err(|_| FEED_CLOSED)?;
        }
    }
}
