//! The latest frames of a live stream. Viewers have only a place in it, so a slow one holds no memory and delays nobody.
//! Pure.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crate::rtp::{Packets, Track};

/// Frames before the latest keyframe are kept this long.
const LAG_MAX: Duration = Duration::from_secs(4);
const BYTES_MAX: usize = 16 << 20;
const FRAMES_MAX: usize = 8192;
/// A feed begins with all frames since the latest keyframe, which may be a minute old. So that its first viewers can catch up,
/// the limits are [`OPENING_FACTOR`] times as high for this long.
const OPENING: Duration = Duration::from_secs(30);
const OPENING_FACTOR: usize = 4;
/// The time that a newcomer has to get from joining to its first frames.
const JOINING: Duration = Duration::from_secs(10);
/// What one read returns, besides its last frame.
const BATCH_BYTES: usize = 128 << 10;
const BATCH_FRAMES: usize = 64;

/// What a backlog needs to know of a frame.
pub(super) trait Frame: Clone {
    fn is_key(&self) -> bool;
    fn bytes(&self) -> usize;
}

impl Frame for Packets {
    fn is_key(&self) -> bool {
        self.key && self.track == Track::Video
    }

    fn bytes(&self) -> usize {
        self.burst.bytes()
    }
}

pub(super) struct Backlog<F> {
    frames: VecDeque<(Instant, F)>,
    /// The number of the oldest frame.
    first: u64,
    /// The number of the latest keyframe, while it is kept.
    key: Option<u64>,
    bytes: usize,
    opened: Instant,
}

#[derive(Clone, Copy, Default)]
pub(super) struct Place {
    next: u64,
    is_decoding: bool,
}

impl<F: Frame> Backlog<F> {
    pub(super) fn new(opened: Instant) -> Self {
        Self { frames: VecDeque::new(), first: 0, key: None, bytes: 0, opened }
    }

    /// Whether a newcomer is served as well here as by a new feed. It isn't once the latest keyframe is gone, or soon may be.
    pub(super) fn suits_newcomer(&self, now: Instant) -> bool {
        let has_room = |key| {
            let group = || self.ahead_of(Place { next: key, is_decoding: true });
            group().count() <= FRAMES_MAX / 2 && group().map(F::bytes).sum::<usize>() <= BYTES_MAX / 2
        };
        self.frames.is_empty() || now + JOINING < self.opened + OPENING || self.key.is_some_and(has_room)
    }

    fn end(&self) -> u64 {
        self.first + self.frames.len() as u64
    }

    pub(super) fn push(&mut self, frame: F, now: Instant) {
        if frame.is_key() {
            self.key = Some(self.end());
        }
        self.bytes += frame.bytes();
        self.frames.push_back((now, frame));
        let factor = if now < self.opened + OPENING { OPENING_FACTOR } else { 1 };
        while let Some((came, oldest)) = self.frames.front().filter(|_| self.frames.len() > 1) {
            let is_old = now.saturating_duration_since(*came) > LAG_MAX && self.key != Some(self.first);
            if !is_old && self.bytes <= factor * BYTES_MAX && self.frames.len() <= factor * FRAMES_MAX {
                break;
            }
            self.bytes -= oldest.bytes();
            self.frames.pop_front();
            self.first += 1;
            self.key = self.key.filter(|key| *key >= self.first);
        }
    }

    /// Moves to the latest keyframe that lies ahead, or else waits for the next. Returns how many frames that skips.
    pub(super) fn skip_to_key(&self, place: &mut Place) -> u64 {
        let key = self.key.filter(|key| *key >= place.next);
        let next = key.unwrap_or(self.end());
        next - std::mem::replace(place, Place { next, is_decoding: key.is_some() }).next
    }

    pub(super) fn ahead_of(&self, place: Place) -> impl Iterator<Item = &F> {
        let passed = place.next.saturating_sub(self.first) as usize;
        self.frames.range(passed..).map(|(_, frame)| frame)
    }

    /// Fills an empty batch, and returns how many frames the viewer has lost.
    pub(super) fn read(&self, place: &mut Place, batch: &mut Vec<F>) -> u64 {
        let lost = if place.is_decoding && place.next >= self.first { 0 } else { self.skip_to_key(place) };
        let mut bytes = 0;
        for frame in self.ahead_of(*place).take(BATCH_FRAMES) {
            batch.push(frame.clone());
            place.next += 1;
            bytes += frame.bytes();
            if bytes >= BATCH_BYTES {
                break;
            }
        }
        lost
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Its number and size. Every tenth is a keyframe.
    impl Frame for (u32, usize) {
        fn is_key(&self) -> bool {
            self.0.is_multiple_of(10)
        }

        fn bytes(&self) -> usize {
            self.1
        }
    }

    /// An empty backlog, and the time from which its usual limits hold.
    fn after_opening() -> (Backlog<(u32, usize)>, Instant) {
        let opened = wire::clock::now();
        (Backlog::new(opened), opened + OPENING)
    }

    /// One frame a second.
    fn push(
        backlog: &mut Backlog<(u32, usize)>,
        start: Instant,
        numbers: std::ops::Range<u32>,
        bytes: usize,
    ) {
        numbers.for_each(|number| backlog.push((number, bytes), start + Duration::from_secs(number.into())));
    }

    fn read(backlog: &Backlog<(u32, usize)>, place: &mut Place) -> (Vec<u32>, u64) {
        let mut batch = Vec::new();
        let lost = backlog.read(place, &mut batch);
        (batch.into_iter().map(|frame| frame.0).collect(), lost)
    }

    #[test]
    fn a_slow_viewer_skips_to_a_keyframe_and_a_quick_one_loses_nothing() {
        let (mut backlog, start) = after_opening();
        let (mut slow, mut quick) = (Place::default(), Place::default());
        push(&mut backlog, start, 0..8, 1);
        assert_eq!(read(&backlog, &mut slow), ((0..8).collect(), 0), "the whole group is kept");
        read(&backlog, &mut quick);
        for number in 8..23 {
            push(&mut backlog, start, number..number + 1, 1);
            assert_eq!(read(&backlog, &mut quick), (vec![number], 0));
        }
        assert_eq!(read(&backlog, &mut slow), (vec![20, 21, 22], 12));
        assert_eq!(backlog.frames.len(), 5);
    }

    #[test]
    fn a_group_beyond_the_limit_is_not_kept() {
        let (mut backlog, start) = after_opening();
        let mut place = Place::default();
        push(&mut backlog, start, 0..4, BYTES_MAX / 3);
        assert!(backlog.bytes <= BYTES_MAX);
        assert_eq!(read(&backlog, &mut place), (vec![], 4));
        push(&mut backlog, start, 4..12, 1);
        assert_eq!(read(&backlog, &mut place), (vec![10, 11], 6));
    }

    #[test]
    fn after_a_pause_no_frame_comes_twice() {
        let (mut backlog, start) = after_opening();
        let mut place = Place::default();
        push(&mut backlog, start, 0..3, 1);
        read(&backlog, &mut place);
        push(&mut backlog, start, 3..5, 1);
        backlog.skip_to_key(&mut place);
        assert!(read(&backlog, &mut place).0.is_empty());
        push(&mut backlog, start, 5..11, 1);
        assert_eq!(read(&backlog, &mut place).0, [10]);
    }

    #[test]
    fn a_newcomer_needs_a_new_feed_from_half_of_the_limit_until_the_next_keyframe() {
        let (mut backlog, start) = after_opening();
        assert!(backlog.suits_newcomer(start));
        let suits = Vec::from_iter((0..11).map(|number| {
            push(&mut backlog, start, number..number + 1, BYTES_MAX / 4);
            backlog.suits_newcomer(start + Duration::from_secs(number.into()))
        }));
        assert_eq!(suits, [true, true, false, false, false, false, false, false, false, false, true]);
    }

    #[test]
    fn a_new_feed_keeps_a_long_group_while_its_first_viewers_catch_up() {
        let opened = wire::clock::now();
        let mut backlog = Backlog::new(opened);
        (0..8).for_each(|number| backlog.push((number, BYTES_MAX / 4), opened));
        assert_eq!(read(&backlog, &mut Place::default()), (vec![0], 0));
        assert!(backlog.suits_newcomer(opened + Duration::from_secs(19)));
        assert!(!backlog.suits_newcomer(opened + Duration::from_secs(20)));
        backlog.push((8, 1), opened + OPENING);
        assert_eq!(backlog.bytes, 1);
    }
}
