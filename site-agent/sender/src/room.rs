//! Works out whether footage can reach the age that its retention asks for, in the room that there is.
//!
//! Bit rates swing with light and movement. So a shortfall counts only if it is larger than the rates can be wrong, which they
//! can by less the longer they have been measured.

use std::collections::BTreeMap;
use std::time::Duration;

use archive::{ArchiveReader, LedgerRecord};
use retention::plan::{CameraKey, RetentionPolicy};
use wire::{OriginKind, StreamId, UnixMicros};

const MINUTE: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_secs(86_400);
const WEEK: Duration = Duration::from_secs(7 * 86_400);

/// What a camera writes on average, with all its streams.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CameraRate {
    pub bytes_per_s: f64,
    /// For how long it has been recorded, pauses included.
    pub measured: Duration,
    pub streams: Vec<StreamId>,
}

/// What a camera needs room for.
#[derive(Clone, Debug)]
pub struct Demand {
    pub rate: CameraRate,
    pub keep: RetentionPolicy,
    /// The size limit deletes nothing younger.
    pub spared_for: Duration,
    /// The part of the week in which it is recorded, from 0 to 1.
    pub fraction_of_week: f64,
}

/// Room that ends before some cameras' limits do.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Shortfall {
    /// The age at which the room is used up, by the measured rates.
    pub room: Duration,
    /// The same if the rates are as wrong as they can be.
    room_max_s: f64,
}

/// The rates of the cameras that their site's own recorder records now. Earlier runs count, so that a restart changes nothing.
pub fn camera_rates(archive: &ArchiveReader, now: UnixMicros) -> BTreeMap<CameraKey, CameraRate> {
    let runs = archive.map_ledgers(|ledger, record| {
        let is_own = record.is_recorded_by_site() && ledger.origin.kind() == OriginKind::Recorder;
        (is_own && record.bytes > 0).then_some(())?;
        Some(((CameraKey::of(&record.site().ok()?, ledger), ledger.stream.clone()), Runs::of(record, now)))
    });
    let mut streams = BTreeMap::<_, Runs>::new();
    for (stream, run) in runs {
        streams.entry(stream).or_default().add(&run);
    }
    let mut cameras = BTreeMap::<_, CameraRate>::new();
    for ((camera, stream), runs) in streams.into_iter().filter(|(_, runs)| runs.goes_on && runs.kept_s >= 1.0)
    {
        let rate = cameras.entry(camera).or_default();
        rate.bytes_per_s += runs.bytes / runs.kept_s;
        rate.measured = rate.measured.max(runs.length);
        rate.streams.push(stream);
    }
    cameras
}

/// The bytes that those cameras can have on the disks. `reserve` stays free, and `held_bytes` are under holds.
pub fn capacity_bytes(archive: &ArchiveReader, reserve: u64, held_bytes: u64) -> u64 {
    let copies = archive
        .map_ledgers(|ledger, record| (ledger.origin.kind() == OriginKind::Partner).then_some(record.bytes));
    let taken = copies.into_iter().fold(held_bytes, u64::saturating_add);
    archive.recordable_bytes(reserve).saturating_add(archive.stored_bytes()).saturating_sub(taken)
}

/// The runs of one stream.
#[derive(Default)]
struct Runs {
    bytes: f64,
    /// The time from which those bytes are.
    kept_s: f64,
    length: Duration,
    goes_on: bool,
}

impl Runs {
    fn of(record: &LedgerRecord, now: UnixMicros) -> Self {
        let last = UnixMicros(record.last_us);
        let length = last.since(record.opened());
        // The longest range is what has expired. Shorter ones may be footage that was never meant to arrive.
        let expired = record.gone().iter().map(|range| range.end - range.start).max().unwrap_or(0);
        Self {
            bytes: record.bytes as f64,
            kept_s: length.as_secs_f64() * (1.0 - expired as f64 / record.next.max(1) as f64),
            length,
            goes_on: now.since(last) < if record.ended { 5 * MINUTE } else { DAY },
        }
    }

    fn add(&mut self, other: &Self) {
        self.bytes += other.bytes;
        self.kept_s += other.kept_s;
        self.length = self.length.saturating_add(other.length);
        self.goes_on |= other.goes_on;
    }
}

impl Demand {
    /// For how long its limits keep its footage. Infinite without any.
    fn kept_s(&self) -> f64 {
        let by_age = self.keep.age_max.map_or(f64::INFINITY, |age| age.as_secs_f64());
        let by_size = |bytes| (bytes as f64 / self.rate.bytes_per_s).max(self.spared_for.as_secs_f64());
        self.keep.bytes_max.map_or(by_age, |bytes| by_age.min(by_size(bytes)))
    }

    /// The least that it will write on average. `room_s` is how long the room lasts by the measured rates.
    fn rate_min(&self, room_s: f64) -> f64 {
        let CameraRate { bytes_per_s, measured, .. } = self.rate;
        let used = measured.as_secs_f64() / room_s;
        // Less than a week may have had none of its pauses.
        let with_pauses = bytes_per_s * self.fraction_of_week;
        if measured >= WEEK || used >= 0.8 {
            bytes_per_s / 1.05
        } else if measured >= DAY {
            with_pauses / 1.5
        } else if measured >= 10 * MINUTE || used >= 0.25 {
            with_pauses / 3.0
        } else {
            0.0
        }
    }
}

impl Shortfall {
    /// `None` unless it is certain that these cameras need more than `capacity_bytes`.
    pub fn of(demands: &[&Demand], capacity_bytes: u64) -> Option<Self> {
        let room_s = age_when_full(demands, capacity_bytes, |one| one.rate.bytes_per_s)?;
        let room_max_s = age_when_full(demands, capacity_bytes, |one| one.rate_min(room_s))?;
        Some(Self { room: Duration::try_from_secs_f64(room_s).ok()?, room_max_s })
    }

    /// The longest limit on the age that one of these cameras doesn't reach. A size limit that fits the room makes the age a
    /// mere maximum.
    pub fn unreached<'a>(&self, demands: impl IntoIterator<Item = &'a Demand>) -> Option<Duration> {
        demands
            .into_iter()
            .filter(|one| one.kept_s() > self.room_max_s)
            .filter_map(|one| one.keep.age_max)
            .max()
    }
}

/// The age of the oldest footage when the room is used up. `None` if the limits free space before that.
fn age_when_full(demands: &[&Demand], capacity_bytes: u64, rate: impl Fn(&Demand) -> f64) -> Option<f64> {
    let mut growing = Vec::from_iter(demands.iter().map(|one| (one.kept_s(), rate(one))));
    growing.retain(|(_, rate)| *rate > 0.0);
    growing.sort_by(|one, other| one.0.total_cmp(&other.0));
    let mut free = capacity_bytes as f64;
    let mut total: f64 = growing.iter().map(|(_, rate)| rate).sum();
    for (kept_s, rate) in growing {
        if total * kept_s > free {
            return Some(free / total);
        }
        free -= rate * kept_s;
        total -= rate;
    }
    None
}

#[cfg(test)]
mod tests {
    use wire::proto::Range;

    use super::*;

    const BYTES_PER_DAY: u64 = 86_400_000;

    fn camera(days: Option<u32>, measured: Duration) -> Demand {
        Demand {
            rate: CameraRate { bytes_per_s: 1000.0, measured, streams: Vec::new() },
            keep: RetentionPolicy { age_max: days.map(|days| days * DAY), bytes_max: None },
            spared_for: Duration::ZERO,
            fraction_of_week: 1.0,
        }
    }

    /// The days that are asked, and those for which there is room. The disk holds `room_days` of one camera.
    fn judge(cameras: &[Demand], room_days: u64) -> Option<[u64; 2]> {
        let shortfall = Shortfall::of(&Vec::from_iter(cameras), room_days * BYTES_PER_DAY)?;
        Some([shortfall.unreached(cameras)?, shortfall.room].map(|time| time.as_secs() / DAY.as_secs()))
    }

    #[test]
    fn the_smaller_a_shortfall_is_the_longer_it_has_to_be_measured() {
        let found =
            |measured| [5, 15, 25, 30].map(|room| judge(&[camera(Some(30), measured)], room).is_some());
        assert_eq!(found(9 * MINUTE), [false; 4]);
        assert_eq!(found(10 * MINUTE), [true, false, false, false]);
        assert_eq!(found(DAY), [true, true, false, false]);
        assert_eq!(found(WEEK), [true, true, true, false]);
        assert_eq!(judge(&[camera(Some(30), DAY)], 5), Some([30, 5]));
        assert_eq!(judge(&[camera(Some(6), 4 * DAY)], 5), Some([6, 5]), "the disk is nearly full");
    }

    #[test]
    fn cameras_share_the_room_and_a_new_one_ends_no_finding() {
        assert_eq!(judge(&[camera(Some(2), WEEK), camera(Some(30), WEEK)], 12), Some([30, 10]));
        assert_eq!(judge(&[camera(Some(30), WEEK), camera(Some(30), MINUTE)], 20), Some([30, 10]));
        assert_eq!(judge(&[camera(None, WEEK), camera(Some(30), WEEK)], 20), Some([30, 10]));
        assert_eq!(judge(&[camera(None, WEEK), camera(Some(5), WEEK)], 20), None);
    }

    #[test]
    fn no_limit_a_size_that_fits_and_pauses_to_come_raise_no_alarm() {
        assert_eq!(judge(&[camera(None, WEEK)], 5), None);
        let mut sized = camera(Some(30), WEEK);
        sized.keep.bytes_max = Some(4 * BYTES_PER_DAY);
        assert_eq!(judge(std::slice::from_ref(&sized), 5), None);
        assert_eq!(judge(&[Demand { spared_for: WEEK, ..sized }], 5), Some([30, 5]));
        assert_eq!(judge(&[Demand { fraction_of_week: 1.0 / 7.0, ..camera(Some(30), DAY) }], 5), None);
    }

    #[test]
    fn expiry_leaves_a_rate_as_it_is_and_footage_that_never_came_does_not_raise_it() {
        let now = UnixMicros(100_000_000);
        let rate = |bytes, gone: &[(u64, u64)]| {
            let gone_ranges = gone.iter().map(|&(start, end)| Range { start, end }).collect();
            let record =
                LedgerRecord { next: 100, bytes, last_us: now.0, gone_ranges, ..LedgerRecord::default() };
            let runs = Runs::of(&record, now);
            runs.bytes / runs.kept_s
        };
        assert_eq!([rate(1000, &[]), rate(500, &[(0, 50)])], [10.0; 2]);
        assert_eq!(rate(50, &[(0, 50), (52, 75), (78, 100)]), 1.0);
    }
}
