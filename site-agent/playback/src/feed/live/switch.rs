//! Decides at which frame a live feed changes from one recorder to another. Pure.
//!
//! [`Sources`] says whose picture is wanted. The feed changes to it at its first keyframe that the viewer hasn't seen, and
//! until then stays with the recorder that it has.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::live::Recorder;
use archive::live::LivePart;
use bytes::Bytes;
use media::preview::FragmentPreview;
use media::read::{Header, picture_hash};
use wire::{LedgerId, StreamId, UnixMicros};

use super::pieces::{Piece, Pieces};
use super::playhead::Playhead;
use crate::feed::{FeedItem, Tracks};
use crate::live::sources::{Source, Sources};

/// After a break this long, the latest keyframe will do, even if frames are repeated: the next may be 20 s away, or the
/// recorders' clocks may differ.
const PATIENCE: Duration = Duration::from_millis(2500);
/// How much the times may differ at which two recorders get, or deliver, the same frame.
const SKEW: Duration = Duration::from_secs(1);
/// What has waited this long for a recorder that says nothing more is dropped.
const STALE_AFTER: Duration = Duration::from_secs(30);

pub(super) struct Switch {
    stream: StreamId,
    sources: Sources,
    ledgers: BTreeMap<LedgerId, Pieces>,
    shown: Option<Shown>,
    seen: Option<Seen>,
}

struct Shown {
    ledger: LedgerId,
    playhead: Playhead,
}

/// How far the viewer has come.
struct Seen {
    /// The time of the last picture, by its recorder's clock.
    until: UnixMicros,
    /// When that picture came.
    received: Instant,
    /// The last one, with its time.
    keyframe: Option<(UnixMicros, Bytes)>,
}

impl Seen {
    /// Whether the piece begins with a keyframe that the viewer hasn't seen.
    fn precedes(&self, piece: &Piece) -> bool {
        let Some(keyframe) = piece.keyframe() else { return false };
        let (time, hash) = (piece.frames.start, |data: &[u8]| picture_hash(piece.tracks.video.codec, data));
        let is_same =
            |(seen, data): &(UnixMicros, Bytes)| time < *seen + SKEW && hash(data) == hash(&keyframe.data);
        time > self.until
            && piece.received + SKEW >= self.received
            && !self.keyframe.as_ref().is_some_and(is_same)
    }
}

impl Switch {
    /// `after` is the time of the last picture, if the viewer has had any.
    pub(super) fn new(stream: StreamId, after: Option<UnixMicros>, now: Instant) -> Self {
        let seen = after.map(|until| Seen { until, received: now, keyframe: None });
        let sources = Sources::of_stream(stream.clone());
        Self { stream, sources, ledgers: BTreeMap::new(), shown: None, seen }
    }

    /// If the site records, but not this stream, that is an outage and must look like one.
    pub(super) fn may_show(&self, ledger: &LedgerId, recorder: Recorder) -> bool {
        recorder != Recorder::Site || ledger.stream == self.stream
    }

    pub(super) fn handle_part(&mut self, part: &LivePart, recorder: Recorder, heard: Instant) {
        if !self.may_show(&part.ledger, recorder) {
            return;
        }
        if part.part == 0 {
            let Ok(Header { video, audio, .. }) = Header::parse(&part.data) else { return };
            self.sources
                .handle_header(Source { ledger: part.ledger.clone(), recorder, track: video.clone() }, heard);
            self.ledgers.retain(|ledger, _| self.sources.contains(ledger));
            let pieces = self.ledgers.entry(part.ledger.clone()).or_default();
            pieces.handle_header(part.segment, Tracks { video, audio }, heard);
        } else if let Some(pieces) = self.ledgers.get_mut(&part.ledger)
            && let Ok(fragment) = FragmentPreview::of_fragment(&part.data)
        {
            self.sources.handle_fragment(&part.ledger, part.end.since(part.start), heard);
            pieces.handle_fragment(&fragment, heard);
        }
    }

    pub(super) fn handle_preview(&mut self, ledger: &LedgerId, preview: Arc<FragmentPreview>, now: Instant) {
        if let Some(pieces) = self.ledgers.get_mut(ledger) {
            self.sources.handle_preview(ledger, now);
            pieces.handle_preview(preview, now);
        }
    }

    pub(super) fn wants_partner(&self, now: Instant) -> bool {
        self.sources.wants_partner(now)
    }

    /// The next recorder needs them too, or its keyframes would always come after the same frames of the present one.
    pub(super) fn wanted_previews(&self, now: Instant) -> Vec<&LedgerId> {
        self.shown_ledger().into_iter().chain(self.best(now)).collect()
    }

    /// Call it after each event, and several times a second.
    pub(super) fn take_items(&mut self, now: Instant) -> Vec<FeedItem> {
        let mut items = Vec::new();
        self.trim(now);
        if let Some(next) = self.next(now) {
            items.push(next.playhead.start());
            self.shown = Some(next);
        }
        let Some(Shown { ledger, playhead }) = &mut self.shown else { return items };
        for piece in self.ledgers.get_mut(ledger).into_iter().flat_map(|pieces| pieces.waiting.drain(..)) {
            playhead.play(&piece, &mut items);
            if !piece.frames.video.is_empty() {
                let keyframe = piece.keyframe().map(|keyframe| (piece.frames.start, keyframe.data.clone()));
                let keyframe = keyframe.or_else(|| self.seen.take()?.keyframe);
                self.seen = Some(Seen { until: playhead.last_arrival(), received: piece.received, keyframe });
            }
        }
        items
    }

    fn shown_ledger(&self) -> Option<&LedgerId> {
        self.shown.as_ref().map(|shown| &shown.ledger)
    }

    fn best(&self, now: Instant) -> Option<&LedgerId> {
        self.sources.best(self.shown_ledger(), now).map(|source| &source.ledger)
    }

    /// Leaves each other ledger what a change to it would begin with: its first unseen keyframe, else its latest.
    fn trim(&mut self, now: Instant) {
        let shown = self.shown.as_ref().map(|shown| &shown.ledger);
        let others = self.ledgers.iter_mut().filter(|(ledger, _)| Some(*ledger) != shown);
        for waiting in others.map(|(_, pieces)| &mut pieces.waiting) {
            let unseen =
                self.seen.as_ref().and_then(|seen| waiting.iter().position(|piece| seen.precedes(piece)));
            let first = unseen.or_else(|| waiting.iter().rposition(|piece| piece.keyframe().is_some()));
            let is_fresh = waiting.back().is_some_and(|last| now < last.received + STALE_AFTER);
            waiting.drain(..first.filter(|_| is_fresh).unwrap_or(waiting.len()));
        }
    }

    /// The ledger to change to at this moment.
    fn next(&self, now: Instant) -> Option<Shown> {
        let ledger = self.best(now).filter(|best| Some(*best) != self.shown_ledger())?;
        let waiting = &self.ledgers.get(ledger)?.waiting;
        let (first, last) = (waiting.front()?, waiting.back()?);
        // If both have stopped together, it is the camera, and the other has nothing more to show.
        let has_outlived =
            |seen: &Seen| now >= seen.received + PATIENCE && last.received > seen.received + SKEW;
        let is_due = self.seen.as_ref().is_none_or(|seen| seen.precedes(first) || has_outlived(seen));
        Some(Shown { ledger: ledger.clone(), playhead: Playhead::begin(first).filter(|_| is_due)? })
    }
}
