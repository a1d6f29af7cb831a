//! The true time of footage that was recorded before its clock had been compared with the hub's. Pure.
//!
//! All of it is a site's claim, and whoever has stolen the recorder can make one. So a claim changes no stored time, never makes
//! footage expire before its stored time would, and can't replace the confirmation of which an archive has learned first.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use media::proof::{ClockFinding, DeclaredClock};
use serde::{Deserialize, Serialize};
use wire::clock::WRONG_US;
use wire::proto::ClockSetting;
use wire::{OriginId, Seq, TimeRange, UnixMicros};

use super::clock_notes::Stretch;
use super::records::LedgerRecord;
use super::store_messages::Pack;

/// Nothing is recorded after an archive has learned of it. This allows for that archive's own clock.
const CLAIMED_AHEAD_MAX: Duration = Duration::from_secs(24 * 3600);

/// What a confirmation says of one boot.
#[derive(Clone, Copy, Debug)]
pub(super) struct ConfirmedBoot {
    /// `None` for an earlier boot than the confirmation's own.
    pub(super) booted_us: Option<i64>,
    pub(super) at_us: i64,
    pub(super) checked_until_us: Option<i64>,
    /// When this archive learned of it.
    pub(super) noted: UnixMicros,
}

pub(super) type ConfirmedBoots = BTreeMap<u64, ConfirmedBoot>;

/// A stretch of footage whose stored times are wrong, or may be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DoubtedFootage {
    /// Of the ledger that has its entries.
    pub origin: OriginId,
    pub seqs: Range<u64>,
    /// The run that has recorded it.
    pub run: OriginId,
    pub stored: TimeRange,
    pub true_time: TrueTime,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TrueTime {
    /// No confirmation has arrived yet. Meanwhile retention goes by `assumed` as well as by the stored time.
    Unchecked { assumed: Option<TimeRange> },
    /// The clock was this far ahead.
    Measured { error_us: i64 },
    /// The machine was switched off before it heard the hub.
    Unknown { after: Option<UnixMicros>, before: UnixMicros },
}

impl DoubtedFootage {
    pub fn contains(&self, origin: OriginId, seq: Seq) -> bool {
        self.origin == origin && self.seqs.contains(&seq.0)
    }

    pub fn error_us(&self) -> Option<i64> {
        match self.true_time {
            TrueTime::Measured { error_us } => Some(error_us),
            TrueTime::Unchecked { .. } | TrueTime::Unknown { .. } => None,
        }
    }

    /// When it was recorded, if that is known.
    pub fn true_period(&self) -> Option<TimeRange> {
        Some(moved(self.stored, self.error_us()?.saturating_neg()))
    }

    /// The stored times of what was recorded in this range of true time.
    pub fn stored_within(&self, range: TimeRange) -> Option<TimeRange> {
        Some(moved(self.true_period()?.intersect(range)?, self.error_us()?))
    }

    /// Whether somebody who asks for this range may mean it.
    pub fn concerns(&self, range: TimeRange) -> bool {
        let other = match self.true_time {
            TrueTime::Unknown { after, before } => Some(TimeRange::new(after.unwrap_or(before), before)),
            TrueTime::Unchecked { .. } | TrueTime::Measured { .. } => self.true_period(),
        };
        [Some(self.stored), other].into_iter().flatten().any(|time| time.overlaps(range))
    }

    /// What is said about the part with these stored times.
    pub fn declared(&self, part: TimeRange) -> DeclaredClock {
        let (state, true_from, true_to) = match self.true_time {
            TrueTime::Unchecked { .. } => (ClockFinding::Unchecked, None, None),
            TrueTime::Measured { error_us } => {
                let true_time = moved(part, error_us.saturating_neg());
                (ClockFinding::Measured, Some(true_time.start), Some(true_time.end))
            }
            TrueTime::Unknown { after, before } => (ClockFinding::Unknown, after, Some(before)),
        };
        DeclaredClock {
            from_us: part.start.0,
            to_us: part.end.0,
            origin: self.run,
            state,
            true_from_us: true_from.map(|at| at.0),
            true_to_us: true_to.map(|at| at.0),
        }
    }

    fn other_time(&self, time: TimeRange) -> Option<TimeRange> {
        match self.true_time {
            TrueTime::Unchecked { assumed } => assumed,
            TrueTime::Measured { error_us } => {
                Some(moved(time.cut_to(self.stored), error_us.saturating_neg()))
            }
            TrueTime::Unknown { after, before } => {
                Some(TimeRange::new(after.unwrap_or(UnixMicros::MIN), before))
            }
        }
    }
}

fn moved(time: TimeRange, by_us: i64) -> TimeRange {
    TimeRange::from_micros(time.start.0.saturating_add(by_us), time.end.0.saturating_add(by_us))
}

/// The times of one ledger's footage besides the stored ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Dating {
    doubted: Vec<DoubtedFootage>,
    /// The entries before this seq were written before the clock was last set, in a run that began at this time.
    clock_set: Option<(u64, UnixMicros)>,
}

impl Dating {
    pub(super) fn new(
        origin: OriginId,
        record: &LedgerRecord,
        boots: &ConfirmedBoots,
        present: Option<ClockSetting>,
    ) -> Self {
        let doubted = record.stretches().into_iter().filter_map(|stretch| {
            let true_time = match boots.get(&stretch.setting.boot) {
                Some(boot) => judged(stretch, boot)?,
                None => TrueTime::Unchecked { assumed: assumed(stretch, record.boot().is_some(), present) },
            };
            Some(DoubtedFootage {
                origin,
                seqs: stretch.first_seq..stretch.next_seq,
                run: OriginId::from_bytes(&stretch.recovered_from).unwrap_or(origin),
                stored: TimeRange::from_micros(stretch.start_us, stretch.end_us),
                true_time,
            })
        });
        let clock_set = (record.clock_set_seq > 0).then_some((record.clock_set_seq, record.opened()));
        Self { doubted: doubted.collect(), clock_set }
    }

    /// See [`wire::expiry::Footage::other_time`]. `stored` are the times of the segments `seqs`.
    pub fn other_time(&self, seqs: Range<u64>, stored: TimeRange) -> Option<TimeRange> {
        let own = || self.doubted.iter().filter(|one| one.seqs.start < seqs.end && seqs.start < one.seqs.end);
        let times = own().filter_map(|one| one.other_time(stored));
        let by_stretches = times.reduce(TimeRange::hull);
        // Without a stretch, it is only known that footage isn't older than its run.
        let by_run = self.clock_set.filter(|(seq, opened)| seqs.start < *seq && stored.end < *opened);
        by_stretches.or(by_run.map(|(_, opened)| TimeRange::new(stored.start, opened)))
    }

    /// The same for a pack in the object store.
    pub fn other_time_of_pack(&self, pack: &Pack) -> Option<TimeRange> {
        let seqs = pack.segments.first()?.seq..pack.segments.last()?.seq.saturating_add(1);
        self.other_time(seqs, TimeRange::from_micros(pack.start_us, pack.end_us))
    }

    pub fn doubted(&self) -> &[DoubtedFootage] {
        &self.doubted
    }

    /// Whether it can change without a change of the ledger.
    pub fn awaits_confirmation(&self) -> bool {
        self.doubted.iter().any(|one| matches!(one.true_time, TrueTime::Unchecked { .. }))
    }
}

/// `None` if the clock was right.
fn judged(stretch: &Stretch, boot: &ConfirmedBoot) -> Option<TrueTime> {
    let ConfirmedBoot { booted_us, at_us, checked_until_us, noted } = *boot;
    let believable = 0..=(noted + CLAIMED_AHEAD_MAX).0.max(0);
    if let Some(booted_us) = booted_us.filter(|_| !stretch.is_mixed) {
        let error_us = stretch.setting.booted_us.saturating_sub(booted_us);
        if error_us.unsigned_abs() <= WRONG_US.unsigned_abs() {
            return None;
        }
        let true_times = [stretch.start_us, stretch.end_us].map(|at| at.saturating_sub(error_us));
        if true_times.iter().all(|at| believable.contains(at)) {
            return Some(TrueTime::Measured { error_us });
        }
    }
    let before = Some(at_us).filter(|at| believable.contains(at)).map_or(noted, UnixMicros);
    let after = checked_until_us.filter(|at| (0..=before.0).contains(at)).map(UnixMicros);
    Some(TrueTime::Unknown { after, before })
}

fn assumed(stretch: &Stretch, is_recorded_here: bool, present: Option<ClockSetting>) -> Option<TimeRange> {
    if !is_recorded_here {
        // At any time before it arrived.
        return Some(TimeRange::new(UnixMicros::MIN, UnixMicros(stretch.noted_us)));
    }
    // Only the clock that has dated it can tell its age.
    let has_age = !stretch.is_mixed && present.is_some_and(|now| now.agrees_with(stretch.setting));
    (!has_age).then_some(TimeRange::new(UnixMicros::MAX, UnixMicros::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn until_the_confirmation_only_the_clock_that_dated_footage_gives_it_an_age_at_its_site() {
        let setting = ClockSetting { boot: 1, booted_us: 0 };
        let stretch = Stretch { setting, noted_us: 50, ..Stretch::default() };
        assert_eq!(assumed(&stretch, true, Some(setting)), None);
        for other in [ClockSetting { boot: 2, ..setting }, ClockSetting { booted_us: 9_000_000, ..setting }] {
            assert_eq!(
                assumed(&stretch, true, Some(other)),
                Some(TimeRange::new(UnixMicros::MAX, UnixMicros::MAX))
            );
        }
        assert_eq!(assumed(&stretch, false, None), Some(TimeRange::new(UnixMicros::MIN, UnixMicros(50))));
    }
}
