//! Estimates how long the disks of an archive last at the current recording rate.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api::status::Storage;
use archive::{ArchiveReader, LedgerRecord};
use retention::plan::{CameraKey, DeletionRules, RetentionPolicy};
use wire::session::disk_contents::DiskContents;
use wire::{LedgerId, OriginKind, Seq, SiteId, UnixMicros, proto};

pub const DAY_S: f64 = 86_400.0;
/// A limit that takes longer to reach counts as none.
const AGE_MAX_S: f64 = 3650.0 * DAY_S;
/// A ledger without a new entry for this long is no longer being recorded.
const IDLE_AFTER: Duration = Duration::from_secs(3600);

pub struct StorageUsage {
    /// Above the mark at which retention frees space.
    free_bytes: u64,
    stored_bytes: u64,
    /// Under holds.
    kept_bytes: u64,
    /// Bytes per second and retention policy of each camera that is being recorded. Never empty.
    cameras: BTreeMap<CameraKey, (f64, RetentionPolicy)>,
}

impl StorageUsage {
    /// `None` while nothing is being recorded. `kept_bytes` is the size of footage under holds.
    pub fn measure(
        archive: &ArchiveReader,
        rules: &DeletionRules,
        kept_bytes: u64,
        now: UnixMicros,
    ) -> Option<Self> {
        let rates = archive.map_ledgers(|ledger, record| {
            let rate = rate(record, now).filter(|_| ledger.origin.kind() != OriginKind::Card)?;
            Some((CameraKey::of(&record.site().ok()?, ledger), rate))
        });
        let mut cameras = BTreeMap::new();
        for (camera, rate) in rates {
            *cameras.entry(camera).or_insert(0.0) += rate;
        }
        let reserve = rules.marks.map_or(0, |marks| marks.low);
        (!cameras.is_empty()).then(|| Self {
            free_bytes: archive.recordable_bytes(reserve),
            stored_bytes: archive.stored_bytes(),
            kept_bytes,
            cameras: cameras
                .iter()
                .map(|(camera, rate)| (camera.clone(), (*rate, rules.of(camera))))
                .collect(),
        })
    }

    /// The days until the disks are full; `None` if retention keeps the archive smaller than they are.
    pub fn days_until_full(&self) -> Storage {
        let needed: f64 = self.cameras.values().map(|camera| camera.0 * retained_s(camera)).sum();
        self.estimate((needed > self.capacity_bytes()).then(|| self.free_bytes as f64 / self.rate()))
    }

    /// The days that a site can record without its hub before footage is lost. Acknowledged footage counts as free space.
    pub fn days_until_loss(&self, backlog_bytes: u64, backlog_age: Duration) -> Storage {
        let by_space = (self.capacity_bytes() - backlog_bytes as f64) / self.rate();
        let by_policy = self.cameras.values().map(|camera| retained_s(camera) - backlog_age.as_secs_f64());
        self.estimate(Some(by_policy.fold(by_space, f64::min).max(0.0)))
    }

    fn estimate(&self, left_s: Option<f64>) -> Storage {
        Storage {
            recording_bps: (self.rate() * 8.0) as u64,
            capacity_days: self.capacity_bytes() / self.rate() / DAY_S,
            days_left: left_s.map(|seconds| seconds / DAY_S),
        }
    }

    /// The age at which a camera's size limit deletes its footage.
    pub(crate) fn age_at_size_limit(&self, camera: &CameraKey) -> Option<Duration> {
        let (rate, policy) = self.cameras.get(camera)?;
        let seconds = policy.bytes_max? as f64 / rate;
        (seconds < AGE_MAX_S).then(|| Duration::from_secs_f64(seconds))
    }

    fn rate(&self) -> f64 {
        self.cameras.values().map(|(rate, _)| rate).sum()
    }

    fn capacity_bytes(&self) -> f64 {
        (self.free_bytes + self.stored_bytes).saturating_sub(self.kept_bytes) as f64
    }
}

/// Since when the archive has all that the site's own recorder has recorded: the end of the latest segment that is deleted, or
/// else the start of the first run.
pub fn complete_since(
    archive: &ArchiveReader,
    site: &SiteId,
    now: UnixMicros,
) -> archive::Result<UnixMicros> {
    let mut runs = archive.map_site_ledgers(site, |ledger, record| {
        let last_deleted = || record.gone().union(&record.missing()).values().next_back();
        let is_run = record.is_recorded_by_site() && ledger.origin.kind() == OriginKind::Recorder;
        is_run.then(|| (record.opened(), ledger.clone(), last_deleted()))
    });
    runs.sort();
    let mut since = runs.first().map_or(now, |(opened, ..)| *opened);
    let with_deleted = runs.into_iter().filter_map(|(_, ledger, seq)| Some((ledger, Seq(seq?))));
    let latest: BTreeMap<_, (LedgerId, Seq)> = with_deleted.map(|run| (run.0.stream.clone(), run)).collect();
    for (ledger, seq) in latest.values() {
        let end = match archive.entry(ledger, *seq)? {
            Some(entry) => entry.segment().map(|segment| segment.end_us),
            // It was pruned.
            None => archive
                .entry(ledger, Seq(seq.0 + 1))?
                .map(|after| after.segment().map_or(after.at().0, |segment| segment.start_us)),
        };
        let end = end.or_else(|| archive.ledger(ledger).map(|record| record.last_us));
        since = since.max(end.map_or(now, UnixMicros));
    }
    Ok(since)
}

/// What the archive has of the site's own recordings. `None` if it can't tell, as while files wait for their lost index.
pub fn disk_contents(archive: &ArchiveReader, site: &SiteId, now: UnixMicros) -> Option<proto::DiskContents> {
    if archive.is_index_lost() {
        return None;
    }
    let runs = BTreeSet::from_iter(archive.map_site_ledgers(site, |ledger, record| {
        (record.is_recorded_by_site() && (record.bytes > 0 || !record.ended)).then_some(ledger.origin)
    }));
    DiskContents { runs, complete_since: complete_since(archive, site, now).ok()? }.to_proto()
}

/// What the archive has of the copy that this machine has recorded as a site's partner. `None` if it can't tell.
pub(crate) fn copy_contents(
    archive: &ArchiveReader,
    site: &SiteId,
    now: UnixMicros,
) -> Option<proto::DiskContents> {
    let runs = BTreeSet::from_iter(archive.map_site_ledgers(site, |ledger, record| {
        (ledger.origin.kind() == OriginKind::Partner && (record.bytes > 0 || !record.ended))
            .then_some(ledger.origin)
    }));
    DiskContents { runs, complete_since: now }.to_proto().filter(|_| !archive.is_index_lost())
}

/// How long a camera's footage is kept; infinite without a limit.
fn retained_s((rate, policy): &(f64, RetentionPolicy)) -> f64 {
    let by_age = policy.age_max.map_or(f64::INFINITY, |age| age.as_secs_f64());
    policy.bytes_max.map_or(by_age, |bytes| by_age.min(bytes as f64 / rate))
}

/// Bytes per second of a running ledger. Its size excludes deleted entries, so their share of the time is excluded too.
fn rate(record: &LedgerRecord, now: UnixMicros) -> Option<f64> {
    let last = UnixMicros(record.last_us);
    if record.ended || record.salvage || record.bytes == 0 || now.since(last) > IDLE_AFTER {
        return None;
    }
    let remaining = 1.0 - record.gone().len() as f64 / record.next as f64;
    let seconds = last.since(record.opened()).as_secs_f64() * remaining;
    (seconds >= 1.0).then(|| record.bytes as f64 / seconds)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_secs(86_400);
    const BYTES_PER_DAY: u64 = 86_400_000;

    /// Room for ten days, of which six are used.
    fn usage(age_max: Option<Duration>, bytes_max: Option<u64>) -> StorageUsage {
        let key = |id: &str| CameraKey { site: archive::fixtures::site(), id: id.to_owned() };
        let cameras =
            ["till-1", "till-2"].map(|id| (key(id), (500.0, RetentionPolicy { age_max, bytes_max }))).into();
        StorageUsage {
            free_bytes: 4 * BYTES_PER_DAY,
            stored_bytes: 6 * BYTES_PER_DAY,
            kept_bytes: 0,
            cameras,
        }
    }

    #[test]
    fn disks_fill_up_unless_retention_frees_space_in_time() {
        let expected = Storage { recording_bps: 8000, capacity_days: 10.0, days_left: Some(4.0) };
        assert_eq!(usage(None, None).days_until_full(), expected);
        assert_eq!(usage(Some(11 * DAY), None).days_until_full(), expected);
        assert_eq!(usage(Some(9 * DAY), None).days_until_full().days_left, None);
        assert_eq!(usage(None, Some(BYTES_PER_DAY)).days_until_full().days_left, None);
    }

    #[test]
    fn backlog_holds_and_retention_shorten_the_time_without_a_hub() {
        let left = |usage: StorageUsage| usage.days_until_loss(2 * BYTES_PER_DAY, 2 * DAY).days_left;
        assert_eq!(left(usage(None, None)), Some(8.0));
        assert_eq!(left(StorageUsage { kept_bytes: BYTES_PER_DAY, ..usage(None, None) }), Some(7.0));
        assert_eq!(left(usage(Some(3 * DAY), None)), Some(1.0));
        assert_eq!(left(usage(Some(DAY), None)), Some(0.0));
    }

    #[test]
    fn an_archive_is_complete_from_the_end_of_what_was_deleted() {
        use archive::Archive;
        use archive::fixtures::{ledger, open_ledger, record, segment, site};
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        for number in 0..3 {
            record(&archive, &ledger(1), number);
        }
        let since = || complete_since(&archive, &site(), UnixMicros::MAX).unwrap();
        assert_eq!(since(), UnixMicros(0));
        let (at, seqs, cause) = (UnixMicros(1), (0..2).into(), wire::proto::GapCause::Expired);
        archive
            .submit_blocking(archive::ArchiveChange::Free {
                ledger: ledger(1),
                at,
                of: ledger(1),
                seqs,
                cause,
            })
            .unwrap();
        assert_eq!(since().0, segment(&ledger(1), 1).1.end_us);
    }

    #[test]
    fn deleting_old_footage_does_not_change_the_rate() {
        let now = UnixMicros(100_000_000);
        let whole = LedgerRecord { next: 10, bytes: 1000, last_us: now.0, ..LedgerRecord::default() };
        let gone_ranges = vec![wire::proto::Range { start: 0, end: 5 }];
        let half = LedgerRecord { bytes: 500, gone_ranges, ..whole.clone() };
        assert_eq!(
            [rate(&whole, now), rate(&half, now), rate(&whole, now + DAY)],
            [Some(10.0), Some(10.0), None]
        );
    }
}
