//! The names of backups, and which of them are kept. Pure.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use decide::NodeId;
use decide::epoch::Generation;
use wire::UnixMicros;
use wire::clock::TrustedTime;

pub const FOLDER: &str = "hub";
const HOUR: Duration = Duration::from_secs(3600);
const DAY: Duration = Duration::from_secs(24 * 3600);
const DAILY_FOR: Duration = Duration::from_secs(30 * 24 * 3600);
/// Of each present node, whatever the clocks say.
const NEWEST_KEPT: usize = 3;

/// `hub/<generation>/<time>-<log index>-<node>`. The greatest has the latest state, even if a clock was wrong or its
/// node lagged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BackupName {
    pub generation: Generation,
    pub index: u64,
    pub time: UnixMicros,
    pub node: NodeId,
}

impl BackupName {
    /// `None` unless a hub would write exactly this.
    pub fn parse(text: &str) -> Option<Self> {
        let (generation, rest) = text.strip_prefix(FOLDER)?.strip_prefix('/')?.split_once('/')?;
        let [time, index, node] = <[&str; 3]>::try_from(rest.split('-').collect::<Vec<_>>()).ok()?;
        let name = Self {
            generation: parse_generation(generation)?,
            index: index.parse().ok()?,
            time: UnixMicros(time.parse().ok()?),
            node: NodeId(node.parse().ok()?),
        };
        (name.to_string() == text).then_some(name)
    }
}

impl fmt::Display for BackupName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { generation: Generation { count, salt }, index, time, node } = self;
        write!(f, "{FOLDER}/{count:06}-{salt:016x}/{:016}-{index}-{}", time.0.max(0), node.0)
    }
}

pub(super) fn parse_generation(folder: &str) -> Option<Generation> {
    let (count, salt) = folder.split_once('-')?;
    Some(Generation { count: count.parse().ok()?, salt: u64::from_str_radix(salt, 16).ok()? })
}

/// Two that were restored from one backup supersede each other, since neither knows the other's holds.
pub(super) fn supersedes(other: Generation, own: Generation) -> bool {
    other != own && other.count >= own.count
}

/// What to delete after `latest` was written. Of each node there stay the last of each hour for a day, and of each day for 30 days.
/// Without a trusted time none is old.
///
/// A name may come from a wrong clock. So a backup gives way only to the very next one, and those from the future take no other's
/// place among the newest.
pub(super) fn superfluous(
    mut all: Vec<BackupName>,
    latest: BackupName,
    is_of_present_node: impl Fn(&BackupName) -> bool,
    now: Option<TrustedTime>,
) -> Vec<BackupName> {
    all.sort_unstable_by(|a, b| b.cmp(a));
    let (mut counts, mut periods) = (BTreeMap::new(), BTreeMap::new());
    all.retain(|backup| {
        let writer = (backup.generation, backup.node);
        let age = now.map_or(Duration::ZERO, |now| now.get().since(backup.time));
        let count: &mut usize = counts.entry((writer, backup.time > latest.time + HOUR)).or_default();
        *count += 1;
        let length = if age < DAY { HOUR } else { DAY };
        let period = (length, backup.time.0 / length.as_micros() as i64);
        let is_last_of_period = periods.insert(writer, period) != Some(period);
        let is_newest = *count <= NEWEST_KEPT && is_of_present_node(backup);
        !(*backup == latest || is_newest || (is_last_of_period && age < DAILY_FOR))
    });
    all
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn at_minute(minute: u64, node: u64) -> BackupName {
        let time = UnixMicros(0) + Duration::from_secs(60 * minute);
        BackupName { generation: Generation { count: 2, salt: 255 }, index: minute, time, node: NodeId(node) }
    }

    #[test]
    fn a_name_reads_back_and_sorts_by_the_log_before_the_clock() {
        let name = at_minute(1, 3);
        assert_eq!(name.to_string(), "hub/000002-00000000000000ff/0000000060000000-1-3");
        assert_eq!(BackupName::parse(&name.to_string()), Some(name));
        assert_eq!(BackupName::parse("hub/2-ff/60000000-1-3"), None);
        assert!(BackupName { time: UnixMicros::MAX, ..name } < at_minute(2, 1));
    }

    #[test]
    fn backups_are_thinned_out_but_a_present_node_keeps_its_newest() {
        let end = 40 * 24 * 60;
        let all: Vec<_> =
            (0..end).step_by(10).flat_map(|minute| [1, 2].map(|node| at_minute(minute, node))).collect();
        let kept = |now_minute: u64, node: u64| {
            let (latest, now) =
                (at_minute(now_minute, 3), TrustedTime::assumed(at_minute(now_minute, 3).time));
            let gone = superfluous(all.clone(), latest, |backup| backup.node == NodeId(1), Some(now));
            let gone: BTreeSet<_> = gone.into_iter().collect();
            let kept = all.iter().filter(|backup| backup.node == NodeId(node) && !gone.contains(backup));
            kept.map(|backup| backup.index).collect::<Vec<_>>()
        };
        // The backup of exactly a day ago is the last of its day that isn't younger.
        assert_eq!((kept(end, 2).len(), kept(end, 1).len()), (24 + 30, 24 + 30 + 2));
        assert_eq!((kept(10 * end, 1), kept(10 * end, 2)), (vec![end - 30, end - 20, end - 10], vec![]));
    }

    #[test]
    fn only_an_earlier_generation_is_harmless() {
        let own = Generation { count: 2, salt: 5 };
        let others =
            [(1, 9), (2, 5), (2, 4), (3, 0)].map(|(count, salt)| supersedes(Generation { count, salt }, own));
        assert_eq!(others, [false, false, true, true]);
    }

    const A_DAY: u64 = 24 * 60;
    const TODAY: u64 = 1000 * A_DAY;

    /// One of each of the last 20 days.
    fn good_ones() -> Vec<BackupName> {
        (0..20).map(|days| at_minute(TODAY - days * A_DAY, 1)).collect()
    }

    fn written_after_them(index: u64, minute: u64) -> BackupName {
        BackupName { index: TODAY + index, ..at_minute(minute, 1) }
    }

    #[test]
    fn a_node_whose_clock_is_wrong_deletes_no_good_backup_then_or_later() {
        let today = TrustedTime::assumed(at_minute(TODAY + 61, 1).time);
        for minute in [TODAY + 365 * A_DAY, TODAY - 365 * A_DAY, TODAY - 5 * A_DAY + 1] {
            for step in [0, 1] {
                let wrong: Vec<_> = (1..=5).map(|n| written_after_them(n * step, minute + n * 60)).collect();
                let corrected = written_after_them(6 * step, TODAY + 60);
                for (latest, now) in [(wrong[4], None), (wrong[4], Some(today)), (corrected, Some(today))] {
                    let mut all = [good_ones(), wrong.clone()].concat();
                    all.extend((latest == corrected).then_some(corrected));
                    let gone = superfluous(all, latest, |_| true, now);
                    assert!(
                        gone.iter().all(|gone| wrong.contains(gone) && *gone != latest),
                        "{minute}: {gone:?}"
                    );
                }
            }
        }
    }

    #[test]
    fn backups_from_the_future_take_no_place_among_the_newest() {
        let mut all: Vec<_> = (1..=3).map(|n| written_after_them(0, TODAY + n)).collect();
        let latest = all[2];
        all.extend((1..=3).map(|n| written_after_them(0, TODAY + 365 * A_DAY + n)));
        assert_eq!(superfluous(all, latest, |_| true, Some(TrustedTime::assumed(latest.time))), []);
    }

    #[test]
    fn without_a_trusted_time_the_last_of_each_hour_stays() {
        let all: Vec<_> = (0..100 * A_DAY).step_by(30).map(|minute| at_minute(minute, 1)).collect();
        let gone = superfluous(all, at_minute(TODAY, 2), |_| false, None);
        assert_eq!((gone.len(), gone.iter().all(|gone| gone.index % 60 == 0)), (100 * 24, true));
    }
}
