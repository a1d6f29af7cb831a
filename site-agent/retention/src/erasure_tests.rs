//! Nothing of expired footage stays on the disk, and nothing else goes.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use std::{fs, iter};

use archive::fixtures::{append_event, event, ledger, open_ledger, record, site};
use archive::{Archive, ArchiveChange, EventSearch, MarkSearch, layout};
use timeline::others::{EventQuery, OtherArchives};
use wire::clock::TrustedTime;
use wire::proto::GapCause;
use wire::{RangeSet, SegmentNumber, Seq, TimeRange, UnixMicros};

use super::erasure::Erasure;
use super::plan::{DeletionRules, Hold, RetentionPolicy};
use super::{
    DailySchedule, Holds, OwedLedgers, PruningRules, RetentionSettings, TombstoneDestination, delete_due,
    hidden_events, leftovers, prune,
};

const DAY: Duration = Duration::from_secs(24 * 3600);
const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);

fn at(seconds: i64) -> UnixMicros {
    UnixMicros(seconds * 1_000_000)
}

fn hold(from: i64, to: i64) -> Hold {
    let (from, to, until) = (at(from), at(to), UnixMicros::MAX);
    Hold { site: site(), cameras: [].into(), time: TimeRange::new(from, to), until, reason: String::new() }
}

/// Segment n is from 10 n s to 10 n + 4 s, and an event with a text of its own is in each.
struct Scene {
    archive: Archive,
    settings: RetentionSettings,
    dir: tempfile::TempDir,
}

impl Scene {
    fn new(segments: u64, age_max: Option<Duration>) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        for number in 0..segments {
            let second = number as i64 * 10 + 2;
            let mut sale = event(number, "sale", second..second);
            sale.details.text = Some(format!("receipt-{number}-of-ada"));
            append_event(&archive, &ledger(1), &sale);
            record(&archive, &ledger(1), number);
        }
        let policy = RetentionPolicy { age_max, bytes_max: None };
        let rules = Arc::new(move || DeletionRules { policy, ..DeletionRules::default() });
        let writer = TombstoneDestination::Run(ledger(9).origin);
        Self {
            archive,
            settings: RetentionSettings { rules, holds: Arc::default(), ballast_bytes: 0, writer },
            dir,
        }
    }

    fn seq(&self, number: u64) -> Seq {
        self.archive.seq_of(&ledger(1), SegmentNumber(number)).unwrap().unwrap()
    }

    fn damage(&self, number: u64) {
        let file = self.archive.segment_path(&ledger(1), SegmentNumber(number)).unwrap();
        let mut bytes = std::fs::read(&file).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        std::fs::write(file, bytes).unwrap();
        self.archive
            .submit_blocking(ArchiveChange::Damaged { ledger: ledger(1), seq: self.seq(number) })
            .unwrap();
    }

    fn free(&self, number: u64, cause: GapCause) {
        let own = self.settings.writer.ledger_about(&self.archive, &site(), &ledger(1), at(99)).unwrap();
        let seqs = RangeSet::from(self.seq(number).0..self.seq(number).0 + 1);
        let free = ArchiveChange::Free { ledger: own, at: at(99), of: ledger(1), seqs, cause };
        self.archive.submit_blocking(free).unwrap();
        self.archive.delete_freed_files(99).unwrap();
    }

    fn discard(&self, number: u64) {
        self.damage(number);
        self.free(number, GapCause::Corrupt);
    }

    fn prune(&self, now: UnixMicros) {
        let pruning = Some(PruningRules { margin: Duration::ZERO, owed: OwedLedgers::None });
        let rules = DeletionRules { pruning, holds: self.settings.holds.now(), ..(self.settings.rules)() };
        assert!(prune(&self.archive, &rules, TrustedTime::assumed(now)).unwrap() > 0);
    }

    fn plant(&self, name: &str, written: UnixMicros) -> PathBuf {
        let path = self.dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, "pictures").unwrap();
        for changed in [&*path, path.parent().unwrap()] {
            fs::File::open(changed).unwrap().set_modified(UNIX_EPOCH + written.since(at(0))).unwrap();
        }
        path
    }

    /// Returns the numbers of the segments that are in `discarded/` afterwards.
    fn erase(&self, now: UnixMicros) -> Vec<u64> {
        for _ in 0..2 {
            leftovers::delete_expired(&self.archive, &self.settings, TrustedTime::assumed(now)).unwrap();
            self.archive.delete_freed_files(99).unwrap();
        }
        let files = layout::list_files(&self.dir.path().join("discarded")).unwrap();
        let number = |file: &PathBuf| file.to_str()?.strip_suffix(".mp4")?.rsplit('_').next()?.parse().ok();
        files.iter().filter_map(number).collect()
    }

    /// The seconds of the events, on which searches, marks and the list of entries must agree.
    fn found(&self) -> Vec<i64> {
        let search = EventSearch::within(TimeRange::new(at(0), at(100_000)));
        let found = self.archive.search_events(&site(), &search).unwrap();
        let found: Vec<_> = found.iter().rev().map(|event| event.start_us.0 / 1_000_000).collect();
        let marks = |step| {
            let marks = self
                .archive
                .event_marks(&site(), &MarkSearch { with_amounts: false, events: search.clone(), step })
                .unwrap();
            marks
                .iter()
                .flat_map(|camera| &camera.marks)
                .map(|mark| mark.from_us.0 / 1_000_000)
                .collect::<Vec<_>>()
        };
        assert_eq!((&marks(Duration::ZERO), marks(DAY).first()), (&found, found.first()));
        let range = TimeRange::new(at(0), at(100_000));
        let query = EventQuery { stream: ledger(1).stream, range, kind: String::new(), limit: 99 };
        let listed = OtherArchives::default().events(&self.archive, &site(), &query).unwrap();
        assert_eq!(listed.events.len(), found.len());
        found
    }
}

fn is_on_disk(dir: &Path, text: &str) -> bool {
    let has_it = |bytes: Vec<u8>| bytes.windows(text.len()).any(|bytes| bytes == text.as_bytes());
    layout::list_files(dir).unwrap().iter().any(|file| fs::read(file).is_ok_and(has_it))
}

#[test]
fn a_discarded_segment_goes_when_it_would_have_expired_unless_it_is_held() {
    let scene = Scene::new(4, Some(DAY));
    (0..4).for_each(|number| scene.discard(number));
    assert_eq!(scene.erase(at(3) + DAY), [0, 1, 2, 3]);
    scene.settings.holds.suspend("the control log was restored".to_owned());
    assert_eq!(scene.erase(at(0) + YEAR), [0, 1, 2, 3]);
    scene.settings.holds.set(vec![hold(11, 12)]);
    assert_eq!(scene.erase(at(25) + DAY), [1, 3]);
    assert_eq!(scene.erase(at(0) + YEAR), [1]);
    scene.settings.holds.set(Vec::new());
    assert_eq!(scene.erase(at(25) + DAY), [0; 0]);
}

#[test]
fn its_time_is_known_after_its_entry_was_pruned() {
    let scene = Scene::new(3, Some(DAY));
    scene.discard(0);
    scene.prune(at(100));
    assert_eq!(scene.archive.seq_of(&ledger(1), SegmentNumber(0)).unwrap(), None);
    assert_eq!(scene.erase(at(3) + DAY), [0]);
    assert_eq!(scene.erase(at(25) + DAY), [0; 0]);
}

#[test]
fn without_an_age_limit_it_goes_with_the_footage_after_it() {
    let scene = Scene::new(4, None);
    [0, 2].into_iter().for_each(|number| scene.discard(number));
    assert_eq!(scene.erase(at(0) + YEAR), [0, 2]);
    scene.free(1, GapCause::Expired);
    assert_eq!(scene.erase(at(100)), [2]);
}

#[test]
fn a_damaged_segment_waits_for_a_copy_only_until_it_has_expired() {
    let scene = Scene::new(3, Some(DAY));
    (0..3).for_each(|number| scene.damage(number));
    scene.settings.holds.set(vec![hold(11, 12)]);
    assert_eq!(scene.erase(at(15) + DAY), [0; 0]);
    let exists = |number| scene.archive.segment_path(&ledger(1), SegmentNumber(number)).unwrap().exists();
    assert_eq!([0, 1, 2].map(exists), [false, true, true]);
}

#[test]
fn a_file_of_unknown_content_goes_once_all_before_it_has_expired() {
    let scene = Scene::new(1, Some(DAY));
    let of_ledger = format!("discarded/open_till-1_main_{}_000000007.mp4", ledger(1).origin);
    let names = [&of_ledger, "discarded/stray", "index-damaged-1/000004.log", "tails/0000000001.unreadable"];
    let files = names.map(|name| scene.plant(name, at(500)));
    let live = scene.plant("tails/0000000002.tails", at(500));
    let left_at = |now| {
        scene.erase(now);
        files.iter().filter(|file| file.exists()).count()
    };
    assert_eq!(left_at(at(499) + DAY), 4);
    scene.settings.holds.set(vec![hold(100, 101)]);
    assert_eq!(left_at(at(501) + DAY), 4);
    scene.settings.holds.set(vec![hold(600, 601)]);
    assert_eq!((left_at(at(501) + DAY), live.exists()), (0, true));
}

#[test]
fn a_file_that_was_written_under_a_wrong_clock_goes_neither_early_nor_a_year_late() {
    let (scene, today) = (Scene::new(0, Some(DAY)), wire::clock::wall());
    let open = ArchiveChange::Open { ledger: ledger(2), site: site(), opened: today };
    scene.archive.submit_blocking(open).unwrap();
    let name = |number| format!("discarded/open_till-1_main_{}_00000000{number}.mp4", ledger(2).origin);
    scene.plant(&name(1), today - YEAR);
    scene.plant(&name(2), today + YEAR);
    assert_eq!(scene.erase(today), [1, 2]);
    assert_eq!(scene.erase(today + DAY * 2), [0; 0]);
}

#[test]
fn an_abandoned_transfer_goes_after_a_day() {
    let scene = Scene::new(0, None);
    let (mut erasure, began) = (Erasure::new(&scene.archive, scene.settings.clone()), wire::clock::now());
    let abandoned = scene.plant("incoming/a.mp4", at(0));
    erasure.delete_abandoned_transfers(began).unwrap();
    let arriving = scene.plant("incoming/b.mp4", at(0));
    erasure.delete_abandoned_transfers(began + DAY).unwrap();
    assert_eq!((abandoned.exists(), arriving.exists()), (false, true));
}

/// The index is built without compression, or the texts that stay wouldn't be found either.
#[test]
fn the_texts_of_pruned_events_leave_the_files_of_the_index_within_a_day() {
    let (scene, today) = (Scene::new(4, Some(DAY)), wire::clock::wall());
    let mut erasure = Erasure::new(&scene.archive, scene.settings.clone());
    let mut left_on = |day: u32| {
        iter::repeat_with(|| erasure.compact(today + DAY * day + DAY / 2).unwrap())
            .find(|has_more| !has_more);
        (0..4).filter(|n| is_on_disk(scene.dir.path(), &format!("receipt-{n}-of-ada"))).collect::<Vec<_>>()
    };
    let expire_until = |second| {
        delete_due(&scene.archive, scene.settings.clone(), TrustedTime::assumed(at(second) + DAY)).unwrap();
        scene.prune(at(second) + DAY);
    };
    scene.settings.holds.set(vec![hold(11, 13)]);
    expire_until(5);
    assert_eq!(left_on(0), [0, 1, 2, 3], "the write-ahead log has it");
    assert_eq!(left_on(1), [1, 2, 3]);
    expire_until(25);
    assert_eq!(left_on(1), [1, 2, 3], "a table has it");
    assert_eq!(left_on(2), [1, 3]);
    assert_eq!(scene.found(), [12, 32]);
}

#[test]
fn a_wrong_clock_never_postpones_a_daily_chore() {
    let (dir, today) = (tempfile::tempdir().unwrap(), at(0) + YEAR * 50);
    let open = |now| DailySchedule::open(dir.path().join("chore"), now);
    assert!(!open(today).is_due(today + DAY / 2) && open(today + DAY).is_due(today + DAY));
    for wrong in [today + YEAR, today - YEAR] {
        open(wrong).done(wrong);
        assert!(open(today).is_due(today));
    }
}

#[test]
fn events_of_expired_footage_are_not_found_while_nothing_may_be_deleted() {
    let mut scene = Scene::new(4, None);
    scene.settings.holds = Arc::new(Holds::unknown("the hub was rebuilt"));
    (0..3).for_each(|number| scene.free(number, GapCause::Expired));
    delete_due(&scene.archive, scene.settings.clone(), TrustedTime::assumed(at(100))).unwrap();
    assert_eq!(scene.found(), [2, 12, 22, 32]);
    let _hiding = hidden_events::hide(&scene.archive, &scene.settings);
    assert_eq!(scene.found(), [32]);

    // A hold that the backup lacked is placed again, and nothing of it was lost.
    scene.settings.holds.set(vec![hold(11, 13)]);
    assert_eq!(scene.found(), [12, 32]);
    delete_due(&scene.archive, scene.settings.clone(), TrustedTime::assumed(at(100))).unwrap();
    append_event(&scene.archive, &ledger(1), &event(77, "sale", 3..3));
    assert_eq!(scene.found(), [12, 32], "a late record isn't found until the next round either");
}
