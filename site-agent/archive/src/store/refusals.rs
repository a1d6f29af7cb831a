//! What is known about a disk that answers "no space" although it reports enough. Pure.
//!
//! A pool such as mergerfs does that, and so does a quota of bytes or files. Nobody knows how much such a disk lacks, or
//! whether deleting helps at all. So each refusal is answered by deleting one portion, and only footage that the disk has
//! taken since permits more than [`PORTIONS_MAX`] of them.

use std::time::{Duration, Instant};

/// So many portions are deleted for a disk that stores nothing in return.
pub(crate) const PORTIONS_MAX: u64 = 4;
/// A portion is at most one part of so many of the footage on a disk, unless that is less than a round of segments.
const PORTION_PART: u64 = 40;
/// Once a disk has refused nothing for this long, deleting has helped. Each stored byte then permits deleting two, so that the archive
/// can give way to other programs. Until then it permits one, so a disk that refuses only some files loses no more than it takes.
const HELPED_AFTER: Duration = Duration::from_secs(120);
/// Some file systems free space only a moment after a file is deleted, so refusals count as hopeless only after this long.
const HOPELESS_AFTER: Duration = Duration::from_secs(3);
/// A disk for which nothing more could be deleted gets no new files for this long, unless no other has room.
const AVOIDED_FOR: Duration = Duration::from_secs(60);
/// After this long without a refusal, a disk is trusted again.
const REMEMBERED_FOR: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug, Default)]
pub struct Refusals {
    /// When the disk last refused a write.
    latest: Option<Instant>,
    /// Whether retention has yet to answer that refusal.
    is_pending: bool,
    /// The bytes deleted in the current or latest answer.
    deleted: u64,
    /// The bytes deleted in all answers that stored footage hasn't made up for.
    debt: u64,
    /// The first refusal for which nothing could be deleted, unless the disk has stored a segment since.
    unanswered: Option<Instant>,
}

/// The sizes that decide how much is deleted for a refusal.
#[derive(Clone, Copy, Debug)]
pub struct DiskSizes {
    /// One segment of each stream. A disk can exceed its limit by this much, since files that are open go on growing.
    pub round: u64,
    /// All footage on the disk.
    pub stored: u64,
    /// What the configuration wants to stay free.
    pub free_low: u64,
}

/// The bytes that are still to be deleted for a refusal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RoomWanted {
    /// Footage that exists only here is deleted for no more than this.
    pub least: u64,
    pub most: u64,
}

impl Refusals {
    pub fn note_refusal(&mut self, now: Instant) {
        if !self.is_pending {
            self.deleted = 0;
        }
        self.is_pending = true;
        self.latest = Some(now);
    }

    pub(crate) fn note_stored(&mut self, bytes: u64, now: Instant) {
        let repaid = if self.is_within(HELPED_AFTER, now) { bytes } else { bytes.saturating_mul(2) };
        self.debt = self.debt.saturating_sub(repaid);
        self.unanswered = None;
    }

    /// Returns `None` if no refusal waits for an answer.
    pub fn wanted(&self, sizes: DiskSizes) -> Option<RoomWanted> {
        let portion = (sizes.stored / PORTION_PART).min(sizes.free_low).max(sizes.round);
        let permitted = portion.saturating_mul(PORTIONS_MAX).saturating_sub(self.debt);
        let left_of = |bytes: u64| bytes.saturating_sub(self.deleted).min(permitted);
        self.is_pending.then(|| RoomWanted { least: left_of(sizes.round), most: left_of(portion) })
    }

    /// Notes what a step of retention has deleted for the pending refusal. The answer ends with a step that deletes nothing.
    pub fn note_step(&mut self, deleted: u64) {
        self.deleted += deleted;
        self.debt += deleted;
        self.is_pending = deleted > 0;
        self.unanswered = self.unanswered.or(self.latest).filter(|_| self.deleted == 0);
    }

    pub fn is_pending(&self) -> bool {
        self.is_pending
    }

    /// Whether stored footage changes anything here.
    pub(crate) fn awaits_footage(&self) -> bool {
        self.debt > 0 || self.unanswered.is_some()
    }

    /// Whether a new file would probably be refused.
    pub(crate) fn is_refusing(&self, now: Instant) -> bool {
        self.is_pending || self.unanswered.is_some() && self.is_within(AVOIDED_FOR, now)
    }

    /// Whether the disk goes on refusing, and nothing more may be deleted for it.
    pub(crate) fn is_hopeless(&self, now: Instant) -> bool {
        let lasts =
            |(first, latest): (Instant, Instant)| latest.saturating_duration_since(first) >= HOPELESS_AFTER;
        self.unanswered.zip(self.latest).is_some_and(lasts) && self.is_within(REMEMBERED_FOR, now)
    }

    /// Returns the most that the disk can be expected to take, or `None` if the free space that it reports can be trusted.
    pub(crate) fn room(&self, now: Instant) -> Option<u64> {
        self.is_within(REMEMBERED_FOR, now).then_some(self.deleted)
    }

    fn is_within(&self, period: Duration, now: Instant) -> bool {
        self.latest.is_some_and(|latest| now.saturating_duration_since(latest) < period)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GB: u64 = 1_000_000_000;
    /// Eight cameras, on a disk of 4 TB.
    const SHOP: DiskSizes = DiskSizes { round: GB / 4, stored: 4000 * GB, free_low: 2 * GB };

    /// Returns what is deleted for one refusal.
    fn refuse(refusals: &mut Refusals, at: Instant, sizes: DiskSizes) -> u64 {
        refusals.note_refusal(at);
        let mut deleted = 0;
        while let Some(wanted) = refusals.wanted(sizes) {
            let step = wanted.most.min(GB);
            refusals.note_step(step);
            deleted += step;
        }
        deleted
    }

    #[test]
    fn deleting_stops_if_it_does_not_help_and_goes_on_once_the_disk_stores_again() {
        let start = wire::clock::now();
        let after = |seconds| start + Duration::from_secs(seconds);
        let mut refusals = Refusals::default();
        let at_once: u64 = (0..9).map(|_| refuse(&mut refusals, start, SHOP)).sum();
        assert_eq!(at_once, 8 * GB);
        assert!(
            refusals.is_refusing(start) && !refusals.is_hopeless(after(9)),
            "the space may yet come free"
        );
        assert_eq!(refuse(&mut refusals, after(10), SHOP), 0);
        assert!(refusals.is_hopeless(after(10)));
        assert!(!refusals.is_refusing(after(70)) && refusals.is_hopeless(after(70)), "it is tried again");
        assert_eq!(refuse(&mut refusals, after(86_400), SHOP), 0, "time alone permits nothing");

        refusals.note_stored(GB / 4, after(87_000));
        assert!(!refusals.is_hopeless(after(87_000)));
        assert_eq!(refuse(&mut refusals, after(87_001), SHOP), GB / 2);
    }

    #[test]
    fn a_disk_that_keeps_refusing_one_camera_loses_only_four_portions_more_than_it_takes() {
        let start = wire::clock::now();
        let mut refusals = Refusals::default();
        let round = |number: u64| {
            let now = start + Duration::from_secs(10 * number);
            let deleted = refuse(&mut refusals, now, SHOP);
            refusals.note_stored(SHOP.round, now);
            deleted
        };
        assert!((0..1000).map(round).sum::<u64>() <= 1000 * SHOP.round + 8 * GB);
    }

    #[test]
    fn a_small_archive_loses_a_small_portion_and_only_one_round_of_what_is_unsent() {
        let mut refusals = Refusals::default();
        refusals.note_refusal(wire::clock::now());
        for (stored, most) in [(4000 * GB, 2 * GB), (40 * GB, GB), (GB, GB / 4)] {
            assert_eq!(
                refusals.wanted(DiskSizes { stored, ..SHOP }),
                Some(RoomWanted { least: GB / 4, most })
            );
        }
    }
}
