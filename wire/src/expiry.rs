//! The one rule for deleting footage. Disks, the object store and previews all ask [`judge`], and differ only in what they
//! show it and in which order. Pure.
//!
//! A change that has to wait doesn't reach this rule before its time: until then the longer limits and the released holds
//! are the ones in force.

use std::time::Duration;

use crate::clock::TrustedTime;
use crate::time::UnixMicros;

/// For one camera. `None` is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Limits {
    pub age_max: Option<Duration>,
    /// The size limit deletes nothing younger.
    pub age_min: Duration,
    pub bytes_max: Option<u64>,
}

/// A hold, for one of its cameras.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeldPeriod {
    pub from: UnixMicros,
    pub to: UnixMicros,
    pub until: UnixMicros,
}

/// A segment or a pack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Footage {
    pub start: UnixMicros,
    pub end: UnixMicros,
    /// If its clock was wrong: when it was really recorded, or the times between which that was. Holds keep it under both times,
    /// and its age counts from the later.
    pub other_time: Option<(UnixMicros, UnixMicros)>,
    /// What its camera has outside holds, once all that goes before it is gone. With 0, its size is no reason.
    pub camera_bytes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// Nothing deletes it, not even a full disk.
    Held,
    /// Only a full disk deletes it.
    Kept,
    TooOld,
    TooMuch,
}

impl Fate {
    pub fn is_due(self) -> bool {
        matches!(self, Self::TooOld | Self::TooMuch)
    }
}

/// Whether a hold that ends at `until` is in force. Without a time, none has ended.
pub fn is_in_force(until: UnixMicros, now: Option<TrustedTime>) -> bool {
    !now.is_some_and(|now| now.has_reached(until))
}

/// Without a time, everything is young.
pub fn judge(
    footage: Footage,
    limits: Limits,
    holds: impl IntoIterator<Item = HeldPeriod>,
    now: Option<TrustedTime>,
) -> Fate {
    let times = || [Some((footage.start, footage.end)), footage.other_time].into_iter().flatten();
    let keeps = |hold: HeldPeriod| {
        is_in_force(hold.until, now) && times().any(|(start, end)| start < hold.to && end > hold.from)
    };
    let is_older_than = |age: Duration| now.is_some_and(|now| times().all(|(_, end)| now.is_older(end, age)));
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

/// Whether one of the holds keeps any of this time.
pub fn is_held(
    (start, end): (UnixMicros, UnixMicros),
    holds: impl IntoIterator<Item = HeldPeriod>,
    now: Option<TrustedTime>,
) -> bool {
    judge(Footage { start, end, other_time: None, camera_bytes: 0 }, Limits::default(), holds, now)
        == Fate::Held
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holds_come_before_age_and_age_before_size() {
        let micros = Duration::from_micros;
        let footage =
            Footage { start: UnixMicros(10), end: UnixMicros(20), other_time: None, camera_bytes: 6 };
        let limits = Limits { age_max: Some(micros(100)), age_min: micros(30), bytes_max: Some(5) };
        let hold = HeldPeriod { from: UnixMicros(19), to: UnixMicros(40), until: UnixMicros(500) };
        let fate = |holds: &[HeldPeriod], now: Option<i64>| {
            judge(footage, limits, holds.to_vec(), now.map(|now| TrustedTime::assumed(UnixMicros(now))))
        };
        let by_time = [None, Some(50), Some(51), Some(120), Some(121)].map(|now| fate(&[], now));
        assert_eq!(by_time, [Fate::Kept, Fate::Kept, Fate::TooMuch, Fate::TooMuch, Fate::TooOld]);
        let held = [None, Some(499), Some(500)].map(|now| fate(&[hold], now));
        assert_eq!(held, [Fate::Held, Fate::Held, Fate::TooOld]);
        assert_eq!(fate(&[HeldPeriod { from: UnixMicros(20), ..hold }], Some(121)), Fate::TooOld);

        let unspared = Limits { age_min: Duration::ZERO, ..limits };
        assert_eq!(judge(footage, unspared, [], None), Fate::TooMuch, "a size needs no clock");
        assert_eq!(judge(Footage { camera_bytes: 5, ..footage }, unspared, [], None), Fate::Kept);
    }

    #[test]
    fn footage_with_two_times_is_held_under_both_and_expires_by_the_later() {
        let limits = Limits { age_max: Some(Duration::from_micros(100)), ..Limits::default() };
        let (early, late) = ((UnixMicros(10), UnixMicros(20)), (UnixMicros(510), UnixMicros(520)));
        for ((start, end), other) in [(early, late), (late, early)] {
            let footage = Footage { start, end, other_time: Some(other), camera_bytes: 0 };
            let fate = |held: Option<i64>, now: i64| {
                let hold =
                    |at| HeldPeriod { from: UnixMicros(at), to: UnixMicros(at + 1), until: UnixMicros::MAX };
                judge(footage, limits, held.map(hold), Some(TrustedTime::assumed(UnixMicros(now))))
            };
            assert_eq!([fate(None, 620), fate(None, 621)], [Fate::Kept, Fate::TooOld]);
            assert_eq!([15, 300, 515].map(|at| fate(Some(at), 621)), [Fate::Held, Fate::TooOld, Fate::Held]);
        }
    }
}
