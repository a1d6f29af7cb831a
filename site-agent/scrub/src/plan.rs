//! How fast an archive is re-read, and how far a pass has come. Pure: no clock, no disk.
//!
//! A pass reads every disk once, in the order of ledgers and entries, spread evenly over the period. So
//! everything is read once per period, however often the daemon restarts. A pass requested by a person
//! starts from the beginning and runs at full speed.

use std::time::Duration;

use archive::DiskNumber;
use archive::disks::FIRST;
use wire::{LedgerId, Seq, UnixMicros, proto};

/// The longest pause between segments. There is a limit because the amount of data changes meanwhile.
const PAUSE_MAX: Duration = Duration::from_secs(24 * 3600);

/// How often an archive is read, and how fast at most.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ScrubRules {
    /// Everything is read once in this time. With `None`, it is read only on request.
    pub period: Option<Duration>,
    /// The highest rate of all disks together, in bytes per second.
    pub rate_max: f64,
}

/// The progress of the current pass and the results of all passes, as they are stored in the index.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ScrubProgress {
    /// The number of this pass; 0 before the first.
    #[prost(uint64, tag = "1")]
    pub pass: u64,
    #[prost(int64, tag = "2")]
    pub began_us: i64,
    /// Together with `seq`, this names the last segment read by release 1928378e, which had one position for all disks.
    #[prost(message, optional, tag = "3")]
    pub ledger: Option<proto::Ledger>,
    #[prost(uint64, tag = "4")]
    pub seq: u64,
    /// Segments read in this pass.
    #[prost(uint64, tag = "5")]
    pub segments: u64,
    /// Bytes read in this pass.
    #[prost(uint64, tag = "6")]
    pub bytes: u64,
    /// Whether a person has requested this pass.
    #[prost(bool, tag = "7")]
    pub asked: bool,
    /// When the last complete pass ended; 0 before that.
    #[prost(int64, tag = "8")]
    pub ended_us: i64,
    #[prost(message, required, tag = "9")]
    pub totals: ScrubCounters,
    /// The part of the totals for each additional disk.
    #[prost(message, repeated, tag = "10")]
    pub disks: Vec<DiskTotals>,
    /// The position of each disk that this pass has begun.
    #[prost(message, repeated, tag = "11")]
    pub positions: Vec<DiskPosition>,
}

/// How far a disk has been read in this pass.
#[derive(Clone, PartialEq, prost::Message)]
pub struct DiskPosition {
    #[prost(uint32, tag = "1")]
    pub disk: DiskNumber,
    /// Together with `seq`, this names the segment after which the disk continues.
    #[prost(message, optional, tag = "2")]
    pub ledger: Option<proto::Ledger>,
    #[prost(uint64, tag = "3")]
    pub seq: u64,
    #[prost(bool, tag = "4")]
    pub finished: bool,
}

/// The results for one disk.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct DiskTotals {
    #[prost(uint32, tag = "1")]
    pub disk: DiskNumber,
    #[prost(message, required, tag = "2")]
    pub totals: ScrubCounters,
}

/// What the scrub has read and found since the archive was created.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct ScrubCounters {
    #[prost(uint64, tag = "1")]
    pub read_segments: u64,
    #[prost(uint64, tag = "2")]
    pub read_bytes: u64,
    /// Files that don't match their entry.
    #[prost(uint64, tag = "3")]
    pub bad: u64,
    #[prost(uint64, tag = "4")]
    pub missing: u64,
    /// Files with read errors.
    #[prost(uint64, tag = "5")]
    pub failing: u64,
    /// Segments that were replaced with an intact copy.
    #[prost(uint64, tag = "6")]
    pub repaired: u64,
    /// Segments without any intact copy.
    #[prost(uint64, tag = "7")]
    pub given_up: u64,
}

impl ScrubProgress {
    /// Begins the next pass. `asked` says whether a person has requested it.
    pub fn begin(&mut self, now: UnixMicros, asked: bool) {
        let pass = self.pass + 1;
        let ended_us = self.ended_us;
        let totals = self.totals;
        let disks = std::mem::take(&mut self.disks);
        *self = Self { pass, began_us: now.0, asked, ended_us, totals, disks, ..Self::default() };
    }

    /// Ends a complete pass and begins the next one.
    pub fn end(&mut self, now: UnixMicros) {
        self.ended_us = now.0;
        self.begin(now, false);
    }

    /// Returns the segment after which a disk continues, or `None` if it is read from the beginning.
    pub fn after(&self, disk: DiskNumber) -> Option<(LedgerId, Seq)> {
        let own = self.positions.iter().find(|position| position.disk == disk);
        let (ledger, seq) = own.map_or((&self.ledger, self.seq), |own| (&own.ledger, own.seq));
        // If the name is unreadable, the disk is read from the beginning.
        LedgerId::from_proto(Some(ledger.as_ref()?)).ok().map(|ledger| (ledger, Seq(seq)))
    }

    pub fn continue_after(&mut self, disk: DiskNumber, ledger: &LedgerId, seq: Seq) {
        self.set_position(DiskPosition {
            disk,
            ledger: Some(ledger.to_proto()),
            seq: seq.0,
            finished: false,
        });
    }

    /// Records that this pass has read all of a disk.
    pub fn finish(&mut self, disk: DiskNumber) {
        self.set_position(DiskPosition { disk, finished: true, ..DiskPosition::default() });
    }

    pub fn is_finished(&self, disk: DiskNumber) -> bool {
        self.positions.iter().any(|position| position.disk == disk && position.finished)
    }

    fn set_position(&mut self, position: DiskPosition) {
        self.positions.retain(|other| other.disk != position.disk);
        self.positions.push(position);
    }

    /// Counts a result by calling `add` on the archive's totals, and also on the disk's own if it is an additional disk.
    pub fn count(&mut self, disk: DiskNumber, add: impl Fn(&mut ScrubCounters)) {
        add(&mut self.totals);
        if disk == FIRST {
            return;
        }
        let known = self.disks.iter().position(|known| known.disk == disk);
        let at = known.unwrap_or_else(|| {
            self.disks.push(DiskTotals { disk, ..DiskTotals::default() });
            self.disks.len() - 1
        });
        add(&mut self.disks[at].totals);
    }

    /// Returns the results for a disk. The first disk's are what remains of the totals without the other disks. Repairs and losses
    /// are only counted for the whole archive.
    pub fn of_disk(&self, disk: DiskNumber) -> ScrubCounters {
        let counters = |known: &DiskTotals| ScrubCounters { repaired: 0, given_up: 0, ..known.totals };
        if disk != FIRST {
            return self.disks.iter().find(|known| known.disk == disk).map(counters).unwrap_or_default();
        }
        let mut first = ScrubCounters { repaired: 0, given_up: 0, ..self.totals };
        for additional in &self.disks {
            first.read_segments -= additional.totals.read_segments;
            first.read_bytes -= additional.totals.read_bytes;
            first.bad -= additional.totals.bad;
            first.missing -= additional.totals.missing;
            first.failing -= additional.totals.failing;
        }
        first
    }

    /// Records that a segment was read.
    pub fn read(&mut self, ledger: &LedgerId, seq: Seq, (disk, bytes): (DiskNumber, u64)) {
        self.continue_after(disk, ledger, seq);
        self.segments += 1;
        self.bytes += bytes;
        self.count(disk, |totals| {
            totals.read_segments += 1;
            totals.read_bytes += bytes;
        });
    }
}

/// How fast to read.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ReadRate {
    /// Bytes per second.
    pub rate: f64,
    /// Whether the period can't be kept at the allowed rate.
    pub late: bool,
    /// The rate at which the rest of the pass ends in time.
    needed: f64,
}

impl ReadRate {
    /// Returns whether the period can't be kept, either at the allowed rate or at the rate that was `measured` for the disks.
    pub fn is_late_at(&self, measured: Option<f64>) -> bool {
        self.late || measured.is_some_and(|measured| measured < self.needed)
    }
}

/// Returns how fast to read now. Unless a pass was requested, it returns `None` if there is no period or no footage.
pub fn read_rate(
    rules: &ScrubRules,
    progress: &ScrubProgress,
    now: UnixMicros,
    present_bytes: u64,
) -> Option<ReadRate> {
    if progress.asked {
        return Some(ReadRate { rate: rules.rate_max, late: false, needed: 0.0 });
    }
    let period = rules.period.filter(|_| present_bytes > 0)?;
    // If the clock was adjusted, scrubbing must neither stop nor read everything at once.
    let passed = now.since(UnixMicros(progress.began_us)).min(period);
    let seconds_left = (period - passed).max(period / 50).as_secs_f64();
    let needed = present_bytes.saturating_sub(progress.bytes) as f64 / seconds_left;
    // It never reads more slowly than the average rate, or the end of a pass would take too long.
    let wanted = needed.max(present_bytes as f64 / period.as_secs_f64());
    Some(ReadRate { rate: wanted.min(rules.rate_max), late: wanted > rules.rate_max, needed })
}

/// Returns how long after beginning to read `bytes` the next segment is due.
pub fn pause_between_segments(pace: ReadRate, bytes: u64) -> Duration {
    Duration::try_from_secs_f64(bytes as f64 / pace.rate).map_or(PAUSE_MAX, |pause| pause.min(PAUSE_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_secs(86_400);
    const START: UnixMicros = UnixMicros(1_700_000_000_000_000);
    const SEGMENT: u64 = 5_000_000;

    fn rules() -> ScrubRules {
        ScrubRules { period: Some(30 * DAY), rate_max: 20e6 }
    }

    fn begun() -> ScrubProgress {
        let mut progress = ScrubProgress::default();
        progress.begin(START, false);
        progress
    }

    fn ledger() -> LedgerId {
        LedgerId { origin: wire::OriginId([1; 16]), stream: "till-1/main".parse().unwrap() }
    }

    /// Reads `count` segments and tells when each was read, until the pass is over.
    fn pass(progress: &mut ScrubProgress, mut now: UnixMicros, count: u64) -> (Vec<UnixMicros>, UnixMicros) {
        let mut read = Vec::new();
        for seq in 0..count {
            read.push(now);
            progress.read(&ledger(), Seq(seq), (0, SEGMENT));
            let pace = read_rate(&rules(), progress, now, count * SEGMENT).unwrap();
            assert!(!pace.late);
            now = now + pause_between_segments(pace, SEGMENT);
        }
        progress.end(now);
        (read, now)
    }

    #[test]
    fn nothing_goes_unread_for_longer_than_the_period() {
        for count in [50, 1_000, 100_000] {
            let mut progress = begun();
            let (first, now) = pass(&mut progress, START, count);
            let (second, _) = pass(&mut progress, now, count);
            let longest =
                first.iter().zip(&second).map(|(first, second)| second.since(*first)).max().unwrap();
            assert!(longest <= 31 * DAY, "{count}: {longest:?}");
            assert!(
                now.since(START) > 25 * DAY,
                "{count}: it is spread, not hurried: {:?}",
                now.since(START)
            );
        }
    }

    #[test]
    fn a_delayed_pass_catches_up_within_the_rate_limit() {
        let mut progress = begun();
        let present = 1_000 * SEGMENT;
        let even = read_rate(&rules(), &progress, START, present).unwrap().rate;
        let half = read_rate(&rules(), &progress, START + 15 * DAY, present).unwrap().rate;
        assert!((half / even - 2.0).abs() < 0.01, "{even} {half}");
        // Long past the period, or with a clock that was set back.
        let past = read_rate(&rules(), &progress, START + 300 * DAY, present).unwrap().rate;
        assert!((past / even - 50.0).abs() < 0.01, "{even} {past}");
        assert_eq!(read_rate(&rules(), &progress, START - 300 * DAY, present).unwrap().rate, even);
        let much = read_rate(&rules(), &progress, START, 100_000_000_000_000).unwrap();
        assert_eq!((much.rate, much.late), (20e6, true));
        progress.begin(START, true);
        assert_eq!(read_rate(&rules(), &progress, START, present).unwrap().rate, 20e6, "a person waits");
    }

    #[test]
    fn nothing_is_read_without_a_period_or_without_anything_to_read() {
        let never = ScrubRules { period: None, ..rules() };
        assert_eq!(read_rate(&never, &begun(), START, SEGMENT), None);
        assert_eq!(read_rate(&rules(), &begun(), START, 0), None);
        let mut asked = begun();
        asked.begin(START, true);
        assert!(read_rate(&never, &asked, START, 0).is_some(), "it has to come to its end");
    }

    #[test]
    fn progress_survives_as_bytes() {
        use prost::Message;
        let mut progress = begun();
        progress.read(&ledger(), Seq(7), (1, SEGMENT));
        progress.totals.bad += 1;
        let known = ScrubProgress::decode(&*progress.encode_to_vec()).unwrap();
        assert_eq!(known, progress);
        assert_eq!((known.after(1), known.after(FIRST)), (Some((ledger(), Seq(7))), None));
        let mut next = known;
        next.end(START + DAY);
        assert_eq!((next.pass, next.after(1), next.bytes, next.totals.bad), (2, None, 0, 1));
    }

    #[test]
    fn every_disk_goes_on_where_an_earlier_release_stopped() {
        let mut progress = ScrubProgress { ledger: Some(ledger().to_proto()), seq: 5, ..begun() };
        progress.read(&ledger(), Seq(9), (1, SEGMENT));
        assert_eq!([0, 1].map(|disk| progress.after(disk)), [5, 9].map(|seq| Some((ledger(), Seq(seq)))));
    }

    #[test]
    fn a_pass_is_late_if_the_disks_are_slower_than_it_needs() {
        let pace = read_rate(&rules(), &begun(), START, 30 * 86_400 * 10_000_000).unwrap();
        assert_eq!(
            [None, Some(11e6), Some(9e6)].map(|measured| pace.is_late_at(measured)),
            [false, false, true]
        );
    }
}
