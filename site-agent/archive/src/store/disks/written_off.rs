//! Disks that were written off: a person has confirmed that they won't come back.
//!
//! Their footage is still requested from the other side, and gaps are explained by the lost disk. But
//! segments without another copy are now recorded as lost with that cause. If the disk is connected again
//! nevertheless, it is rejected. This is stored in the index; if the index is lost, the disk would be
//! accepted again.

use wire::proto::GapCause;
use wire::{LedgerId, RangeSet, SegmentNumber};

use super::{Disk, DiskNumber, Disks, FIRST};
use crate::store::change_group::ChangeGroup;
use crate::store::{Archive, ArchiveError, ArchiveEvent, ArchiveReader, Result, SegmentEntry};

/// The result of writing off a disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrittenOffDisk {
    /// The last known folder of the disk.
    pub dir: String,
    /// Its number in the index.
    pub number: DiskNumber,
    /// Segments on the disk of which there is no other copy here.
    pub segments: u64,
}

/// Why a disk can't be written off.
#[derive(Debug, thiserror::Error)]
pub enum WriteOffError {
    #[error("the archive has no disk `{0}`; its disks are: {1}")]
    Unknown(String, String),
    /// It is the disk with the index.
    #[error("{0} is the archive's first disk, which contains the index and can't be written off")]
    First(String),
    #[error("the disk in {0} is in use, so it can't be written off")]
    InUse(String),
    #[error("the disk in {0} was already written off")]
    Already(String),
    #[error(transparent)]
    Archive(#[from] ArchiveError),
}

impl Disks {
    /// Was this disk written off?
    pub(crate) fn is_written_off(&self, number: DiskNumber) -> bool {
        self.registered.lock().iter().any(|one| one.number == number && one.given_up)
    }

    fn any_written_off(&self) -> bool {
        self.registered.lock().iter().any(|one| one.given_up)
    }

    /// Finds a disk by its number or folder. If several disks were in the same folder, those already
    /// written off come last.
    fn meant(&self, which: &str) -> Option<std::sync::Arc<Disk>> {
        let all = self.all();
        let number = which.parse().ok().and_then(|number: DiskNumber| self.get(number));
        let mut here: Vec<_> = all.into_iter().filter(|disk| disk.dir().as_os_str() == which).collect();
        here.sort_by_key(|disk| (self.is_written_off(disk.number()), disk.is_in_use()));
        number.or_else(|| here.into_iter().next())
    }
}

impl Archive {
    /// Writes off a disk, named by its folder or number.
    pub fn write_off_disk(&self, which: &str, dry_run: bool) -> Result<WrittenOffDisk, WriteOffError> {
        let disks = self.disks();
        // Waits until no disk is being restored.
        let _turn = disks.turn.lock();
        let disk = disks.meant(which).ok_or_else(|| {
            let all = disks.all();
            let all: Vec<_> = all.iter().map(|disk| disk.dir().display().to_string()).collect();
            WriteOffError::Unknown(which.to_owned(), all.join(", "))
        })?;
        let (number, dir) = (disk.number(), disk.dir().display().to_string());
        if number == FIRST {
            return Err(WriteOffError::First(dir));
        }
        if !disk.is_lost() {
            return Err(WriteOffError::InUse(dir));
        }
        if disks.is_written_off(number) {
            return Err(WriteOffError::Already(dir));
        }
        // The disk may have failed a moment ago.
        self.mark_away(&disk)?;
        let report = WrittenOffDisk { dir, number, segments: self.unavailable_segment_count(&disk)? };
        if !dry_run {
            disks.store_written_off(&self.inner.index, number)?;
            tracing::warn!(
                disk = report.dir,
                segments = report.segments,
                "a disk of the archive was marked as permanently lost: segments without another copy will be \
                 recorded as lost"
            );
            let _ = self.inner.events.send(ArchiveEvent::DiskChanged { back: false }); // there may be no receivers
        }
        Ok(report)
    }
}

impl ArchiveReader {
    /// Is this segment on a missing disk that may come back?
    pub fn is_temporarily_unavailable(&self, placed: &SegmentEntry) -> bool {
        self.is_on_missing_disk(placed) && !self.is_on_written_off_disk(placed)
    }

    /// The cause to record if there is no other copy.
    pub fn cause_of_loss(&self, placed: &SegmentEntry) -> GapCause {
        let lost = self.is_on_missing_disk(placed) && self.is_on_written_off_disk(placed);
        if lost { GapCause::DiskLost } else { GapCause::Corrupt }
    }

    fn is_on_written_off_disk(&self, placed: &SegmentEntry) -> bool {
        let number = SegmentNumber(placed.segment.number);
        self.disks().any_written_off()
            && self.disk_number(&placed.ledger, number).is_ok_and(|disk| self.disks().is_written_off(disk))
    }
}

impl ChangeGroup<'_> {
    /// Of the entries in `among`, those on missing disks that may come back.
    pub(in crate::store) fn entries_on_missing_disks(
        &self,
        ledger: &LedgerId,
        away: RangeSet,
        among: &RangeSet,
    ) -> Result<RangeSet> {
        let disks = &self.inner.disks;
        if away.is_empty() || !disks.any_written_off() {
            return Ok(away);
        }
        let mut lost = RangeSet::new();
        for range in among.intersection(&away).iter() {
            self.inner.index.walk(ledger, range, |seq, _, entry| {
                if let Some(segment) = entry.segment() {
                    let disk = self.inner.index.disk_of(ledger, SegmentNumber(segment.number))?;
                    if disks.is_written_off(disk) {
                        lost.insert_one(seq.0);
                    }
                }
                Ok(())
            })?;
        }
        Ok(away.difference(&lost))
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use wire::Seq;
    use wire::proto::entry::Kind;

    use super::super::tests::{OWN, Scene, checks, number_of, on_second, record, why};
    use super::*;
    use crate::fixtures::open_ledger;
    use crate::record_as_lost;
    use crate::store::ArchiveChange;

    /// An archive of two disks with one segment on the second, which is gone.
    fn without_second(scene: &Scene) -> (crate::VaultArchive, LedgerId, super::super::watcher::DiskChecks) {
        let archive = scene.open_at(&["second"]);
        let ledger = on_second(scene, &archive);
        open_ledger(&archive, &ledger);
        record(&archive, &ledger, 0).unwrap();
        let mut checks = checks(&archive);
        checks.run_once().unwrap();
        scene.mv("second", "unplugged");
        checks.run_once().unwrap();
        (archive, ledger, checks)
    }

    #[test]
    fn segments_on_a_written_off_disk_are_lost_with_that_cause() {
        let scene = Scene::new();
        let (archive, ledger, _looks) = without_second(&scene);
        let second = scene.path("second").display().to_string();
        let placed = archive.damaged(None, 9).unwrap().pop().unwrap();
        let preview = archive.write_off_disk(&second, true).unwrap();
        assert_eq!((preview.segments, preview.number), (1, number_of(&archive, &scene.path("second"))));
        assert!(archive.is_temporarily_unavailable(&placed), "that was no more than a question");
        record_as_lost(&archive, OWN, &placed, GapCause::Corrupt).unwrap();
        assert_eq!(archive.damaged(None, 9).unwrap().len(), 1, "nobody says so while it may come back");

        assert_eq!(archive.write_off_disk(&second, false).unwrap(), preview);
        assert!(!archive.is_temporarily_unavailable(&placed));
        record_as_lost(&archive, OWN, &placed, archive.cause_of_loss(&placed)).unwrap();
        assert!(archive.damaged(None, 9).unwrap().is_empty());
        assert!(archive.ledger(&ledger).unwrap().gone().contains(0));
        let gone = archive
            .ledgers()
            .into_iter()
            .flat_map(|(id, record)| archive.entries(&id, 0..record.next).unwrap());
        let causes: Vec<_> = gone
            .filter_map(|entry| match entry.kind() {
                Some(Kind::Tombstone(gone)) => Some(gone.cause()),
                _ => None,
            })
            .collect();
        assert_eq!(causes, [GapCause::DiskLost]);
        assert_eq!(archive.delete_freed_files(9).unwrap(), 0, "there is no file to be deleted");
        let shown = archive.disk_status();
        assert!(shown.iter().any(|disk| disk.given_up && disk.away == 0), "{shown:?}");
    }

    #[test]
    fn a_segment_is_not_given_up_once_its_disk_is_back() {
        let scene = Scene::new();
        let (archive, ledger, mut checks) = without_second(&scene);
        let placed = archive.damaged(None, 9).unwrap().pop().unwrap();
        scene.mv("unplugged", "second");
        checks.trouble.clear();
        checks.run_once().unwrap();
        record_as_lost(&archive, OWN, &placed, GapCause::Corrupt).unwrap();
        assert!(archive.is_present(&ledger, Seq(0)));
        assert_eq!(archive.delete_freed_files(9).unwrap(), 0);
    }

    #[test]
    fn a_segment_that_was_unreadable_because_its_disk_had_failed_is_present_again() {
        let scene = Scene::new();
        let archive = scene.open_at(&["second"]);
        let ledger = on_second(&scene, &archive);
        open_ledger(&archive, &ledger);
        record(&archive, &ledger, 0).unwrap();
        scene.mv("second", "unplugged");
        archive.submit_blocking(ArchiveChange::Damaged { ledger: ledger.clone(), seq: Seq(0) }).unwrap();
        let placed = archive.damaged(None, 9).unwrap().pop().unwrap();
        record_as_lost(&archive, OWN, &placed, GapCause::Corrupt).unwrap();
        assert_eq!(archive.damaged(None, 9).unwrap().len(), 1, "its disk may come back");

        scene.mv("unplugged", "second");
        let mut checks = checks(&archive);
        checks.run_once().unwrap();
        checks.trouble.clear();
        checks.run_once().unwrap();
        record_as_lost(&archive, OWN, &placed, GapCause::Corrupt).unwrap();
        assert!(archive.is_present(&ledger, Seq(0)));
    }

    #[test]
    fn a_written_off_disk_is_refused_until_emptied() {
        let scene = Scene::new();
        let (archive, ledger, mut checks) = without_second(&scene);
        let second = scene.path("second");
        let before = archive.write_off_disk(&second.display().to_string(), false).unwrap().number;
        scene.mv("unplugged", "second");
        checks.trouble.clear();
        checks.run_once().unwrap();
        assert!(why(&archive, &second).contains("written off"), "{}", why(&archive, &second));
        assert!(!archive.is_present(&ledger, Seq(0)));
        drop((checks, archive));
        let archive = scene.open_at(&["second"]);
        assert!(archive.disks().is_written_off(before), "a restart forgets nothing");
        let mut checks = super::super::tests::checks(&archive);
        checks.run_once().unwrap();
        assert!(archive.disks().in_use().len() == 1 && !archive.is_present(&ledger, Seq(0)));

        fs::remove_dir_all(&second).unwrap();
        fs::create_dir(&second).unwrap();
        checks.trouble.clear();
        checks.run_once().unwrap();
        let new: Vec<_> = archive.disks().in_use().iter().map(|disk| disk.number()).collect();
        assert!(new.len() == 2 && !new.contains(&before), "{new:?}");
        let more = on_second(&scene, &archive);
        open_ledger(&archive, &more);
        record(&archive, &more, 7).unwrap();
        let on = archive.disk_number(&more, SegmentNumber(7)).unwrap();
        assert!(on != before && archive.segment_path(&more, SegmentNumber(7)).unwrap().is_file());
    }

    #[test]
    fn only_an_offline_extra_disk_can_be_written_off_and_only_once() {
        let scene = Scene::new();
        let archive = scene.open_at(&["second"]);
        let say = |which: &str| archive.write_off_disk(which, false).unwrap_err();
        let path = |name: &str| scene.path(name).display().to_string();
        assert!(matches!(say("/nowhere"), WriteOffError::Unknown(..)));
        assert!(matches!(say(&path("first")), WriteOffError::First(_)));
        assert!(matches!(say(&path("second")), WriteOffError::InUse(_)));
        scene.mv("second", "unplugged");
        archive.write_off_disk(&path("second"), false).unwrap();
        assert!(matches!(say(&path("second")), WriteOffError::Already(_)));
    }
}
