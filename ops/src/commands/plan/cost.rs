//! What an object store holds, is asked and costs in a month of 30 days, once retention keeps it level. Pure.

use std::time::Duration;

use serde::Serialize;

pub(super) const DAY_S: f64 = 86_400.0;
const MONTH_S: f64 = 30.0 * DAY_S;
const PACK_BYTES_MAX: f64 = (64 << 20) as f64;
/// Footage is read one segment at a time.
const SEGMENT_S: f64 = 10.0;
/// The share of the store that its scrub reads in a month.
const SCRUBBED_SHARE: f64 = 0.001;
/// One with the tombstones, and one once the packs are deleted.
const INDEX_OBJECTS_PER_EXPIRY: f64 = 2.0;
/// Every 10 s, a full node looks for the marker, its newest index object and one pack.
const LOOKS_OF_A_NODE: f64 = 3.0 * MONTH_S / 10.0;
pub(super) const GB: f64 = 1e9;
const MILLION: f64 = 1e6;

#[derive(Clone, Debug)]
pub(super) struct Installation {
    pub(super) sites: Vec<Sites>,
    pub(super) full_nodes: u32,
    pub(super) upload_every: Duration,
    pub(super) expire_every: Duration,
    /// What people play or export in a month and no node has cached.
    pub(super) read_bytes: f64,
    pub(super) lock: Option<Lock>,
    /// An object that is deleted earlier is billed as if it had stayed for this long.
    pub(super) billed_min: Duration,
}

/// `store.lock_days`. A lock is set to twice its length, and renewed after half of it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Lock {
    pub(super) length: Duration,
    pub(super) past_retention: bool,
}

/// Sites that are alike.
#[derive(Clone, Debug)]
pub(super) struct Sites {
    pub(super) count: u32,
    pub(super) streams: Vec<Streams>,
}

/// Streams of one site that are alike.
#[derive(Clone, Copy, Debug)]
pub(super) struct Streams {
    pub(super) count: u32,
    pub(super) bytes_per_s: f64,
    /// `None`: for ever.
    pub(super) kept: Option<Duration>,
}

#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Usage {
    pub(super) sites: u64,
    pub(super) streams: u64,
    /// Of streams that are kept for ever, this counts the first month.
    pub(super) stored_bytes: u64,
    /// What is deleted already, and still billed because of the minimum duration.
    pub(super) billed_deleted_bytes: u64,
    /// What is kept for ever, and so comes on top each month.
    pub(super) growth_bytes: u64,
    pub(super) uploaded_bytes: u64,
    pub(super) read_bytes: u64,
    pub(super) puts: u64,
    /// Among `puts`.
    pub(super) lock_renewals: u64,
    pub(super) lists: u64,
    pub(super) gets: u64,
    pub(super) deletes: u64,
}

/// In any one currency. What has no price is not in the total.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Prices {
    pub(super) gb_month: Option<f64>,
    /// For LIST too.
    pub(super) million_puts: Option<f64>,
    pub(super) million_gets: Option<f64>,
    pub(super) gb_read: Option<f64>,
}

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Cost {
    pub(super) storage: Option<f64>,
    pub(super) puts_and_lists: Option<f64>,
    pub(super) gets: Option<f64>,
    pub(super) reading: Option<f64>,
    pub(super) total: Option<f64>,
}

impl Lock {
    /// For an object that is needed so long. One whose end is known is left alone once it is locked until then.
    fn renewals(self, needed_s: f64, is_end_known: bool) -> f64 {
        let every_s = self.length.as_secs_f64() / 2.0;
        let all = needed_s / every_s;
        if is_end_known && !self.past_retention { all.min((all - 4.0).max(0.0) + 1.0) } else { all }
    }
}

impl Installation {
    pub(super) fn usage(&self) -> Usage {
        let uploads = MONTH_S / self.upload_every.as_secs_f64();
        let (nodes, mut usage) = (f64::from(self.full_nodes.max(1)), Usage::default());
        let add = |sum: &mut u64, amount: f64| *sum = sum.saturating_add(amount.round() as u64);
        for sites in &self.sites {
            let count = f64::from(sites.count);
            for streams in &sites.streams {
                let all = count * f64::from(streams.count);
                let upload_bytes = streams.bytes_per_s * self.upload_every.as_secs_f64();
                let packs = all * uploads * (upload_bytes / PACK_BYTES_MAX).ceil();
                let kept_s = streams.kept.map_or(MONTH_S, |kept| kept.as_secs_f64());
                add(&mut usage.streams, all);
                add(&mut usage.stored_bytes, all * streams.bytes_per_s * kept_s);
                add(&mut usage.uploaded_bytes, all * streams.bytes_per_s * MONTH_S);
                add(&mut usage.puts, packs);
                // Each is looked for once more, in case the store has gone back.
                add(&mut usage.gets, packs);
                if let Some(lock) = self.lock {
                    add(&mut usage.lock_renewals, packs * lock.renewals(kept_s, streams.kept.is_some()));
                    match (streams.kept, lock.past_retention) {
                        (None, _) => {}
                        (_, true) => add(
                            &mut usage.stored_bytes,
                            all * streams.bytes_per_s * 2.0 * lock.length.as_secs_f64(),
                        ),
                        // Its version is looked up before it is removed, and afterwards.
                        (_, false) => add(&mut usage.gets, 2.0 * packs),
                    }
                }
                match streams.kept {
                    Some(kept) => {
                        add(&mut usage.deletes, packs);
                        let locked = self.lock.filter(|lock| lock.past_retention).map(|lock| lock.length);
                        let stays = kept.saturating_add(locked.unwrap_or_default().saturating_mul(2));
                        let early_s = self.billed_min.saturating_sub(stays).as_secs_f64();
                        add(&mut usage.billed_deleted_bytes, all * streams.bytes_per_s * early_s);
                    }
                    None => add(&mut usage.growth_bytes, all * streams.bytes_per_s * MONTH_S),
                }
            }
            let is_expired = sites.streams.iter().any(|streams| streams.kept.is_some());
            // Packs come due no more often than they were uploaded.
            let expiries =
                if is_expired { uploads.min(MONTH_S / self.expire_every.as_secs_f64()) } else { 0.0 };
            let uploads_of_site = if sites.streams.is_empty() { 0.0 } else { uploads };
            let index_objects = uploads_of_site + INDEX_OBJECTS_PER_EXPIRY * expiries;
            add(&mut usage.sites, count);
            add(&mut usage.puts, count * index_objects);
            let longest_s =
                sites.streams.iter().map(|streams| streams.kept.map_or(MONTH_S, |kept| kept.as_secs_f64()));
            let renewals = self.lock.map_or(0.0, |lock| lock.renewals(longest_s.fold(0.0, f64::max), false));
            add(&mut usage.lock_renewals, count * index_objects * renewals);
            add(&mut usage.lists, count * uploads * nodes);
            // holdfast.json is checked before and after each index object, and each node reads it.
            add(&mut usage.gets, count * index_objects * (2.0 + nodes));
        }
        add(&mut usage.gets, nodes * LOOKS_OF_A_NODE);
        usage.puts = usage.puts.saturating_add(usage.lock_renewals);
        let read_bytes = self.read_bytes + usage.stored_bytes as f64 * SCRUBBED_SHARE;
        add(&mut usage.read_bytes, read_bytes);
        let segment_bytes = usage.uploaded_bytes as f64 / usage.streams.max(1) as f64 * SEGMENT_S / MONTH_S;
        add(&mut usage.gets, read_bytes / segment_bytes.max(1.0));
        usage
    }
}

impl Prices {
    pub(super) fn of(self, usage: &Usage) -> Cost {
        let parts = [
            (self.gb_month, (usage.stored_bytes as f64 + usage.billed_deleted_bytes as f64) / GB),
            (self.million_puts, (usage.puts as f64 + usage.lists as f64) / MILLION),
            (self.million_gets, usage.gets as f64 / MILLION),
            (self.gb_read, usage.read_bytes as f64 / GB),
        ]
        .map(|(price, amount)| Some(price? * amount));
        let [storage, puts_and_lists, gets, reading] = parts;
        Cost {
            storage,
            puts_and_lists,
            gets,
            reading,
            total: parts.into_iter().flatten().reduce(|sum, part| sum + part),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MONTH: Option<Duration> = Some(Duration::from_secs(30 * 86_400));

    /// Twelve cameras, three nodes, the default intervals.
    fn shops(count: u32, mbit: f64, kept: Option<Duration>) -> Installation {
        Installation {
            sites: vec![Sites {
                count,
                streams: vec![Streams { count: 12, bytes_per_s: mbit * 125_000.0, kept }],
            }],
            full_nodes: 3,
            upload_every: Duration::from_secs(120),
            expire_every: Duration::from_secs(600),
            read_bytes: 0.0,
            lock: None,
            billed_min: Duration::ZERO,
        }
    }

    #[test]
    fn requests_cost_a_hundredth_of_storage() {
        let usage = shops(1, 2.0, MONTH).usage();
        assert_eq!(
            (usage.puts, usage.lists, usage.deletes),
            (13 * 21_600 + 2 * 4320, 3 * 21_600, 12 * 21_600)
        );
        let prices = Prices { gb_month: Some(0.023), million_puts: Some(5.0), ..Prices::default() };
        let cost = prices.of(&usage);
        let cents_per_camera = |part: Option<f64>| part.map(|cost| (cost / 12.0 * 100.0).round());
        assert_eq!(
            [cost.storage, cost.puts_and_lists, cost.gets, cost.total].map(cents_per_camera),
            [Some(1490.0), Some(15.0), None, Some(1505.0)]
        );
        assert_eq!(shops(200, 2.0, MONTH).usage().stored_bytes, 1_555_200_000_000_000);
        assert_eq!(Prices::default().of(&usage).total, None);
    }

    #[test]
    fn a_short_lock_is_renewed_often_and_one_past_the_retention_takes_room() {
        let (plain, packs, index_objects) = (shops(1, 2.0, MONTH).usage(), 12 * 21_600, 21_600 + 2 * 4320);
        let locked = |days: u64, past_retention| {
            let lock = Some(Lock { length: Duration::from_secs(days * 86_400), past_retention });
            Installation { lock, ..shops(1, 2.0, MONTH) }.usage()
        };
        assert_eq!(locked(15, false).lock_renewals, packs + 4 * index_objects);
        assert_eq!(locked(6, false).puts - plain.puts, 7 * packs + 10 * index_objects);
        assert_eq!([false, true].map(|past| locked(15, past).stored_bytes / plain.stored_bytes), [1, 2]);
    }

    #[test]
    fn footage_that_is_deleted_early_is_billed_for_the_minimum_duration() {
        let days = |days: u64| Duration::from_secs(days * 86_400);
        let billed = |billed_min, lock| {
            let usage = Installation { billed_min: days(billed_min), lock, ..shops(1, 2.0, MONTH) }.usage();
            Prices { gb_month: Some(1.0), ..Prices::default() }.of(&usage).storage.map(f64::round)
        };
        assert_eq!([0, 30, 90].map(|least| billed(least, None)), [7776.0, 7776.0, 3.0 * 7776.0].map(Some));
        let lock = Some(Lock { length: days(15), past_retention: true });
        assert_eq!([30, 90].map(|least| billed(least, lock)), [2.0 * 7776.0, 3.0 * 7776.0].map(Some));
        let kept_for_ever = Installation { billed_min: days(90), ..shops(1, 2.0, None) };
        assert_eq!(kept_for_ever.usage().billed_deleted_bytes, 0);
    }

    #[test]
    fn a_fast_stream_needs_several_packs_for_each_upload() {
        assert_eq!(
            [4.0, 5.0, 9.0].map(|mbit| shops(1, mbit, MONTH).usage().deletes / (12 * 21_600)),
            [1, 2, 3]
        );
    }

    #[test]
    fn without_retention_the_store_grows_and_nothing_is_deleted() {
        let usage = shops(1, 2.0, None).usage();
        assert_eq!((usage.growth_bytes, usage.deletes, usage.puts), (usage.uploaded_bytes, 0, 13 * 21_600));
    }

    #[test]
    fn viewers_and_the_scrub_read_by_segments() {
        let quiet = shops(1, 2.0, MONTH).usage();
        let watched = Installation { read_bytes: 25.0 * GB, ..shops(1, 2.0, MONTH) }.usage();
        let others = 5 * (21_600 + 8640) + 12 * 21_600 + 3 * 777_600;
        assert_eq!((quiet.read_bytes, quiet.gets), (7_776_000_000, others + 3110));
        assert_eq!(watched.gets - quiet.gets, 10_000);
    }
}
