//! Chooses the segments that are sent live when the line can't carry all streams. Pure.
//!
//! The choice is made when a segment begins, and stands until its end, since the hub can export only whole segments. It also
//! stands for the segments that continue that one without a keyframe, which are of no use alone. The smallest
//! stream of each camera comes first, then streams with an event, then the others by priority. Rates are in payload bytes per second.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use wire::{LedgerId, SegmentNumber, UnixMicros};

use super::stream_meter::StreamMeter;

/// The share of the line that live streams may take. The rest lets them catch up after a keyframe or a loss.
const LIVE_SHARE: f64 = 0.95;
/// A stream that isn't live yet needs this much more room than its rate, so that it doesn't come and go.
const NEWCOMER_MARGIN: f64 = 1.05;
/// A stream without a part for this long has ended.
const ENDED_AFTER: Duration = Duration::from_secs(15);

/// How urgent the live parts of a stream are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rank {
    /// The smallest stream of its camera.
    Smallest,
    /// A stream that fits a thin line, and shows an event.
    Event,
    /// A stream that fits a thin line by its priority.
    Chosen,
    /// Any other stream. On a thin line it only finishes the segment that it has begun.
    Other,
}

/// A part that has just been recorded, and what applies to its stream.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordedPart {
    /// The part's number within its segment. The header is part 0.
    pub(crate) number: u32,
    pub(crate) bytes: usize,
    /// When the part's last frame arrived. For a segment's header, it is when the segment's first frame arrived.
    pub(crate) end: UnixMicros,
    pub(crate) priority: u8,
    /// The stream is configured to be sent live all the time.
    pub(crate) is_continuous: bool,
    pub(crate) has_event: bool,
    /// The part's segment begins without a keyframe.
    pub(crate) continues: bool,
}

/// What the line offers at present.
#[derive(Clone, Debug, Default)]
pub(crate) struct Conditions {
    /// The rate at which live streams may send, or `None` if no limit is known.
    pub(crate) capacity: Option<f64>,
    /// Some live part has waited much longer than usual.
    pub(crate) is_late: bool,
    /// The ledgers that are still sending parts of several seconds ago.
    pub(crate) behind: BTreeSet<LedgerId>,
    /// The rate that fetched footage and footage under a hold can use. Only the smallest streams come before such footage.
    pub(crate) for_requests: f64,
    /// The rate that preferred backlog can use. The smallest streams and those with an event come before that backlog.
    pub(crate) for_backlog: f64,
}

/// How many of a site's cameras fit its line.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Fit {
    /// The rate of all continuous streams.
    pub(crate) wanted: f64,
    /// The number of cameras that have a continuous stream.
    pub(crate) cameras: usize,
    /// The number of cameras whose smallest stream fits.
    pub(crate) live: usize,
    /// The number of cameras whose continuous streams all fit.
    pub(crate) in_full: usize,
}

/// The measured rate of one stream, and what was decided about its latest segment.
#[derive(Debug)]
struct Stream {
    latest: RecordedPart,
    /// When the latest part was observed.
    last_part_at: Instant,
    meter: StreamMeter,
    /// The stream's policy lets its open segment go live.
    is_offered: bool,
    /// The latest segment that was admitted or refused.
    decided: Option<SegmentNumber>,
    /// The next part of the `decided` segment, or `None` if that segment wasn't admitted.
    next_part: Option<u32>,
    /// When a segment of the stream was last admitted.
    last_turn: Option<Instant>,
    rank: Rank,
}

impl Stream {
    fn rate(&self) -> f64 {
        self.meter.rate()
    }

    /// Returns the rate that must be free for this stream to be chosen, which includes a margin unless it is live already.
    fn room_needed(&self) -> f64 {
        self.rate() * if self.next_part.is_some() { 1.0 } else { NEWCOMER_MARGIN }
    }
}

type Streams<'a> = Vec<(&'a LedgerId, &'a Stream)>;

/// The streams of one site, and which of them are live. This state outlasts connections.
#[derive(Debug, Default)]
pub(crate) struct Admission {
    streams: BTreeMap<LedgerId, Stream>,
    conditions: Conditions,
    is_thin: bool,
}

impl Admission {
    /// Updates a stream's rate with a recorded part. Call it for every part, whether that may be sent or not.
    pub(crate) fn observe(&mut self, now: Instant, ledger: &LedgerId, part: RecordedPart) {
        let stream = self.streams.entry(ledger.clone()).or_insert(Stream {
            latest: part,
            last_part_at: now,
            meter: StreamMeter::default(),
            is_offered: false,
            decided: None,
            next_part: None,
            last_turn: None,
            rank: Rank::Other,
        });
        // A pause, or a step of the clock, says nothing about the rate.
        if (stream.latest.end..stream.latest.end + ENDED_AFTER).contains(&part.end) {
            stream.meter.add(part.bytes, part.end.since(stream.latest.end));
        }
        if part.number == 0 && !part.continues {
            stream.meter.begin_segment();
        }
        stream.is_offered &= part.number > 0;
        stream.latest = part;
        stream.last_part_at = now;
    }

    /// Prepares for a new connection, which offers the open segments again from their beginning.
    pub(crate) fn reconnect(&mut self) {
        self.conditions.behind.clear();
        for stream in self.streams.values_mut() {
            stream.next_part = stream.next_part.map(|_| 0);
        }
    }

    /// Takes the line's present conditions, forgets the streams that have ended, and ranks the others again.
    ///
    /// A line counts as thin only once live footage is really late, so that a wrong measurement alone delays nothing.
    pub(crate) fn set_conditions(&mut self, now: Instant, conditions: Conditions) {
        self.streams.retain(|_, stream| now.saturating_duration_since(stream.last_part_at) < ENDED_AFTER);
        self.conditions = conditions;
        let offered: f64 = self.streams.values().filter(|stream| stream.is_offered).map(Stream::rate).sum();
        self.is_thin = offered > self.room() && (self.is_thin || self.conditions.is_late);
        self.rank_streams();
    }

    pub(crate) fn is_thin(&self) -> bool {
        self.is_thin
    }

    pub(crate) fn rank(&self, ledger: &LedgerId) -> Rank {
        self.streams.get(ledger).map_or(Rank::Other, |stream| stream.rank)
    }

    /// Returns whether to send this part live. Call it only if the stream's policy allows that. No part is admitted twice.
    pub(crate) fn admit(
        &mut self,
        now: Instant,
        ledger: &LedgerId,
        segment: SegmentNumber,
        part: u32,
    ) -> bool {
        if self.streams.get(ledger).is_some_and(|stream| stream.decided < Some(segment)) {
            self.decide(now, ledger, segment);
        }
        let Some(stream) = self.streams.get_mut(ledger).filter(|stream| stream.decided == Some(segment))
        else {
            return !self.is_thin;
        };
        stream.is_offered = true;
        let is_admitted = stream.next_part.is_some_and(|next| next <= part);
        if is_admitted {
            stream.next_part = Some(part + 1);
        }
        is_admitted
    }

    /// Admits an open segment that was refused, if it has an event by now or the line has room again. Returns whether it did, and
    /// the caller then offers the segment from its beginning.
    pub(crate) fn reconsider(&mut self, now: Instant, ledger: &LedgerId, segment: SegmentNumber) -> bool {
        let is_due = |stream: &Stream| {
            stream.decided == Some(segment)
                && stream.next_part.is_none()
                && (stream.latest.has_event || !self.is_thin)
        };
        self.streams.get(ledger).is_some_and(is_due) && self.decide(now, ledger, segment)
    }

    /// Admits or refuses a segment, and returns whether it was admitted.
    fn decide(&mut self, now: Instant, ledger: &LedgerId, segment: SegmentNumber) -> bool {
        if let Some(stream) = self.streams.get_mut(ledger) {
            stream.is_offered = true;
        }
        let continued = self.streams.get(ledger).filter(|stream| {
            stream.latest.continues && stream.decided.is_some_and(|before| before.0 + 1 == segment.0)
        });
        let as_before = continued.map(|stream| stream.next_part.is_some());
        let is_admitted = !self.is_thin || as_before.unwrap_or_else(|| self.fits(ledger));
        if let Some(stream) = self.streams.get_mut(ledger) {
            stream.decided = Some(segment);
            stream.next_part = is_admitted.then_some(0);
            stream.last_turn = is_admitted.then_some(now).or(stream.last_turn);
        }
        is_admitted
    }

    /// Ranks the streams again, and returns whether this ledger's stream may begin a segment on a thin line.
    fn fits(&mut self, ledger: &LedgerId) -> bool {
        self.rank_streams();
        match self.rank(ledger) {
            Rank::Smallest => self.has_turn(ledger),
            Rank::Event | Rank::Chosen => !self.conditions.behind.contains(ledger),
            Rank::Other => false,
        }
    }

    /// Returns the rate that all live streams together may take, which is infinite if no limit is known.
    fn room(&self) -> f64 {
        self.conditions.capacity.map_or(f64::INFINITY, |capacity| capacity * LIVE_SHARE)
    }

    /// Divides the streams that `include` accepts into the smallest continuous stream of each camera and the others. Both lists are
    /// sorted by priority, the highest first.
    fn split(&self, include: impl Fn(&Stream) -> bool) -> (Streams<'_>, Streams<'_>) {
        let mut streams: Streams<'_> = self.streams.iter().filter(|(_, stream)| include(stream)).collect();
        streams.sort_by(|(_, one), (_, other)| one.rate().total_cmp(&other.rate()));
        let mut cameras = BTreeSet::new();
        let (mut smallest, mut others): (Streams<'_>, Streams<'_>) =
            streams.into_iter().partition(|&(ledger, stream)| {
                stream.latest.is_continuous && cameras.insert(ledger.stream.camera())
            });
        for streams in [&mut smallest, &mut others] {
            streams.sort_by_key(|&(ledger, stream)| (Reverse(stream.latest.priority), &ledger.stream));
        }
        (smallest, others)
    }

    /// Gives every stream its [`Rank`]. On a thin line, the room that the smallest streams and requests leave goes first to streams
    /// with an event, and then to the others by priority.
    fn rank_streams(&mut self) {
        let (smallest, mut others) = self.split(|stream| stream.is_offered);
        let mut ranks: BTreeMap<LedgerId, Rank> =
            smallest.iter().map(|&(ledger, _)| (ledger.clone(), Rank::Smallest)).collect();
        let mut left = self.room() - total_rate(&smallest) - self.conditions.for_requests;
        others.sort_by_key(|(_, stream)| !stream.latest.has_event);
        for (ledger, stream) in others.into_iter().filter(|_| self.is_thin) {
            let reserved = if stream.latest.has_event { 0.0 } else { self.conditions.for_backlog };
            if stream.room_needed() + reserved <= left {
                left -= stream.rate();
                let rank = if stream.latest.has_event { Rank::Event } else { Rank::Chosen };
                ranks.insert(ledger.clone(), rank);
            }
        }
        for (ledger, stream) in &mut self.streams {
            stream.rank = ranks.get(ledger).copied().unwrap_or(Rank::Other);
        }
    }

    /// Returns whether a camera's smallest stream may begin a segment.
    ///
    /// If the smallest streams don't all fit, room is kept for those that have waited longer, and requests get up to half of the
    /// line. A stream that is larger than the line gets the whole line until its segment is through.
    fn has_turn(&self, asking: &LedgerId) -> bool {
        let (smallest, _) = self.split(|stream| stream.is_offered);
        if total_rate(&smallest) <= self.room() {
            return true;
        }
        let (sending, mut waiting): (Streams<'_>, Streams<'_>) =
            smallest.into_iter().partition(|&(ledger, stream)| {
                self.conditions.behind.contains(ledger) || (ledger != asking && stream.next_part.is_some())
            });
        waiting.sort_by_key(|(_, stream)| stream.last_turn);
        let Some(place) = waiting.iter().position(|&(ledger, _)| ledger == asking) else { return false };
        let room = self.room() - self.conditions.for_requests.min(self.room() / 2.0);
        total_rate(&sending) + total_rate(&waiting[..=place]) <= room || (place == 0 && sending.is_empty())
    }

    /// Returns the total rate of all streams, including those that stay at the site.
    pub(crate) fn recorded_rate(&self) -> f64 {
        self.streams.values().map(Stream::rate).sum()
    }

    /// Returns the continuous streams, and whether each is the smallest of a camera that has several.
    pub(crate) fn continuous(&self) -> impl Iterator<Item = (&LedgerId, bool)> {
        let (smallest, others) = self.split(|stream| stream.latest.is_continuous);
        let with_several: BTreeSet<&str> = others.iter().map(|&(ledger, _)| ledger.stream.camera()).collect();
        let smallest = smallest
            .into_iter()
            .map(move |(ledger, _)| (ledger, with_several.contains(ledger.stream.camera())));
        smallest.chain(others.into_iter().map(|(ledger, _)| (ledger, false)))
    }

    /// Returns how many cameras fit a line of this capacity while there are neither events nor requests. Unless the line counts as
    /// thin, they all fit.
    pub(crate) fn fit(&self, capacity: Option<f64>) -> Fit {
        let (smallest, others) = self.split(|stream| stream.latest.is_continuous);
        let mut left =
            capacity.filter(|_| self.is_thin).map_or(f64::INFINITY, |capacity| capacity * LIVE_SHARE);
        let mut incomplete = BTreeSet::new();
        let mut live = 0;
        for (place, (ledger, stream)) in smallest.iter().chain(&others).enumerate() {
            let is_smallest = place < smallest.len();
            if stream.rate() <= left && (is_smallest || live == smallest.len()) {
                left -= stream.rate();
                live += usize::from(is_smallest);
            } else {
                incomplete.insert(ledger.stream.camera());
            }
        }
        Fit {
            wanted: total_rate(&smallest) + total_rate(&others),
            cameras: smallest.len(),
            live,
            in_full: smallest.len() - incomplete.len(),
        }
    }
}

fn total_rate(streams: &[(&LedgerId, &Stream)]) -> f64 {
    streams.iter().map(|(_, stream)| stream.rate()).sum()
}
