//! The one rule for deleting footage. Disks, the object store and previews all ask [`judge`], and differ only in what they
//! show it and in which order. Pure.
//!
//! A change that has to wait doesn't reach this rule before its time: until then the longer limits and the released holds
//! are the ones in force.

use std::time::Duration;

use crate::clock::TrustedTime;
use crate::{TimeRange, UnixMicros};

/// Footage outlasts its age limit while younger footage can't be decoded without it, but by no more than this.
pub const LEAD_IN_KEPT_MAX: Duration = Duration::from_secs(3600);

/// How long and how much footage of one camera is kept. `None` is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Limits {
    pub age_max: Option<Duration>,
    /// The size limit deletes nothing younger.
    pub age_min: Duration,
    pub bytes_max: Option<u64>,
}

/// The time that a legal hold keeps of one of its cameras.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeldPeriod {
    pub time: TimeRange,
    /// When the hold ends.
    pub until: UnixMicros,
}

/// A segment or a pack whose fate is to be decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Footage {
    /// The time under which it is stored.
    pub time: TimeRange,
    /// The true time of footage whose clock was wrong, or the times between which that lies. Holds keep it under both times,
    /// and its age counts from the later.
    pub other_time: Option<TimeRange>,
    /// The bytes that its camera has outside holds, once all that is deleted before it is gone. With 0, no size limit applies.
    pub camera_bytes: u64,
}

/// Whether footage stays, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It is under a hold, so nothing deletes it, not even a full disk.
    Held,
    /// Only a full disk deletes it.
    Kept,
    /// It is beyond the age limit.
    TooOld,
    /// Its camera is beyond the size limit.
    TooMuch,
}

impl Fate {
    /// Returns whether the limits call for its deletion.
    pub fn is_due(self) -> bool {
        matches!(self, Self::TooOld | Self::TooMuch)
    }
}

/// Returns whether a hold that ends at `until` is in force. Without a trusted time, none has ended.
pub fn is_in_force(until: UnixMicros, now: Option<TrustedTime>) -> bool {
    !now.is_some_and(|now| now.has_reached(until))
}

/// Decides what happens to footage: holds come first, then its age, then its camera's size. Without a trusted time, all footage
/// counts as young.
pub fn judge(
    footage: Footage,
    limits: Limits,
    holds: impl IntoIterator<Item = HeldPeriod>,
    now: Option<TrustedTime>,
) -> Fate {
    let times = || [Some(footage.time), footage.other_time].into_iter().flatten();
    let keeps =
        |hold: HeldPeriod| is_in_force(hold.until, now) && times().any(|time| time.overlaps(hold.time));
    let is_older_than =
        |age: Duration| now.is_some_and(|now| times().all(|time| now.is_older(time.end, age)));
    if holds.into_iter().any(keeps) {
        Fate::Held
    } else if limits.age_max.is_some_and(is_older_than) {
        Fate::TooOld
    } else if limits.bytes_max.is_some_and(|most| footage.camera_bytes > most)
        && (limits.age_min.is_zero() || is_older_than(limits.age_min))
    {
        Fate::TooMuch
    } else {
        Fate::Kept
    }
}

/// Returns whether one of the holds keeps any of this time.
pub fn is_held(
    time: TimeRange,
    holds: impl IntoIterator<Item = HeldPeriod>,
    now: Option<TrustedTime>,
) -> bool {
    judge(Footage { time, other_time: None, camera_bytes: 0 }, Limits::default(), holds, now) == Fate::Held
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holds_come_before_age_and_age_before_size() {
        let micros = Duration::from_micros;
        let footage = Footage { time: TimeRange::from_micros(10, 20), other_time: None, camera_bytes: 6 };
        let limits = Limits { age_max: Some(micros(100)), age_min: micros(30), bytes_max: Some(5) };
        let hold = HeldPeriod { time: TimeRange::from_micros(19, 40), until: UnixMicros(500) };
        let fate = |holds: &[HeldPeriod], now: Option<i64>| {
            judge(footage, limits, holds.to_vec(), now.map(|now| TrustedTime::assumed(UnixMicros(now))))
        };
        let by_time = [None, Some(50), Some(51), Some(120), Some(121)].map(|now| fate(&[], now));
        assert_eq!(by_time, [Fate::Kept, Fate::Kept, Fate::TooMuch, Fate::TooMuch, Fate::TooOld]);
        let held = [None, Some(499), Some(500)].map(|now| fate(&[hold], now));
        assert_eq!(held, [Fate::Held, Fate::Held, Fate::TooOld]);
        assert_eq!(
            fate(&[HeldPeriod { time: TimeRange::from_micros(20, 40), ..hold }], Some(121)),
            Fate::TooOld
        );

        let unspared = Limits { age_min: Duration::ZERO, ..limits };
        assert_eq!(judge(footage, unspared, [], None), Fate::TooMuch, "a size needs no clock");
        assert_eq!(judge(Footage { camera_bytes: 5, ..footage }, unspared, [], None), Fate::Kept);
    }

    /// After a stall, all frames of a segment can have one time. An export of the hold's range has that segment.
    #[test]
    fn a_hold_keeps_a_segment_without_a_duration_at_its_very_start() {
        let hold = HeldPeriod { time: TimeRange::from_micros(10, 20), until: UnixMicros::MAX };
        let held = [9, 10, 19, 20].map(|at| is_held(TimeRange::from_micros(at, at), [hold], None));
        assert_eq!(held, [false, true, true, false]);
    }

    #[test]
    fn footage_with_two_times_is_held_under_both_and_expires_by_the_later() {
        let limits = Limits { age_max: Some(Duration::from_micros(100)), ..Limits::default() };
        let early = TimeRange::from_micros(10, 20);
        let late = TimeRange::from_micros(510, 520);
        for (time, other) in [(early, late), (late, early)] {
            let footage = Footage { time, other_time: Some(other), camera_bytes: 0 };
            let fate = |held: Option<i64>, now: i64| {
                let hold =
                    |at| HeldPeriod { time: TimeRange::from_micros(at, at + 1), until: UnixMicros::MAX };
                judge(footage, limits, held.map(hold), Some(TrustedTime::assumed(UnixMicros(now))))
            };
            assert_eq!([fate(None, 620), fate(None, 621)], [Fate::Kept, Fate::TooOld]);
            assert_eq!([15, 300, 515].map(|at| fate(Some(at), 621)), [Fate::Held, Fate::TooOld, Fate::Held]);
        }
    }
}
