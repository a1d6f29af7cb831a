//! Judges whether each gauge is flat, or stays within its limit if it goes on growing as it does. Pure.
//!
//! Only the longest life of each daemon counts, and its first third is left to caches and disks that fill. Growth is the median of the
//! last third, less that of the third before.

use std::collections::BTreeMap;

use serde_json::json;

use super::gauges::Sample;
use super::host::Role;
use crate::findings::Findings;
use crate::series::quantile;
use crate::shop_cameras::CAMERAS;

/// In a shorter life, the hub's retention hasn't begun to delete by the second third.
const JUDGED_FROM_S: f64 = 85.0 * 60.0;
const DAY_S: f64 = 86_400.0;
/// The guide's 30 days of retention, and the four for which entries outlast their footage.
const INDEX_DAYS: f64 = 34.0;
/// The index for each stream and day at a site and at a node, as in the guide's sizing.
const INDEX_MB: [f64; 2] = [20.0, 11.0];
/// An index is larger than that until its tables are merged, and while a full disk deletes segments one by one.
const INDEX_SLACK: f64 = 1.5;
/// The most that journald keeps by default.
const JOURNAL_MB: f64 = 4000.0;
/// A year of the audit log, for each shop. The run makes fewer than 40,000 exports of a shop each day, and a record has up to 300 bytes.
const AUDIT_MB: f64 = 365.0 * 40_000.0 * 300e-6;

/// What a gauge may do.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Rule {
    /// It grows by no more than this, which chance explains.
    Flat(f64),
    /// It comes and goes in large steps, so it may grow by a fifth of its range, or by this much. Steady growth makes a third.
    Level(f64),
    /// The daemon limits it to this.
    Capped(f64),
    /// It grows for so many days before its oldest part is removed, and then has to be below `limit`.
    Grows { days: f64, limit: f64 },
}

/// Returns the rule of a gauge, or `None` for one that only counts. Whatever has no line here has to be flat.
fn rule_of(gauge: &str, role: Role, shops: usize) -> Option<Rule> {
    let streams = 2.0 * CAMERAS.len() as f64;
    let served_shops = if role == Role::Node { shops as f64 } else { 1.0 };
    let index_mb = INDEX_MB[usize::from(role == Role::Node)] * streams * served_shops;
    let (unit, folder) = gauge.split_once(':').unwrap_or((gauge, ""));
    Some(match (unit, folder.rsplit('/').next().unwrap_or_default()) {
        ("cpu_s", _) => return None,
        ("memory_mb", _) => Rule::Flat(16.0),
        ("open_files" | "threads" | "metric_series", _) => Rule::Level(8.0),
        ("open_tables", _) => Rule::Capped(256.0 + 64.0),
        ("log_mb", _) => Rule::Grows { days: 365.0, limit: JOURNAL_MB },
        ("mb", "audit") => Rule::Grows { days: 365.0, limit: AUDIT_MB * served_shops },
        ("mb", "index") => Rule::Grows { days: INDEX_DAYS, limit: INDEX_SLACK * index_mb * INDEX_DAYS },
        // Each of five families merges its new tables at 16, and stops writes at 64.
        ("files", "index" | "control") => Rule::Capped(5.0 * 64.0),
        ("mb", "control") => Rule::Grows { days: 365.0, limit: 512.0 },
        ("mb", "wal") => Rule::Capped(32.0),
        ("mb", "LOG") => Rule::Capped(5.0),
        ("mb", "media" | "tails" | "open" | "incoming") => Rule::Level(32.0),
        ("files", "media" | "open") => Rule::Level(32.0),
        ("mb", _) => Rule::Grows { days: 365.0, limit: 1000.0 },
        ("files", _) => Rule::Flat(4.0),
        (metric, _) if metric.ends_with("_bytes") => Rule::Level(32e6),
        _ => Rule::Level(32.0),
    })
}

/// How a gauge has gone.
#[derive(Clone, Copy, Debug)]
struct Course {
    /// The median of the last third.
    last: f64,
    growth: f64,
    /// The time in which it has grown by that much.
    third_s: f64,
    least: f64,
    most: f64,
}

impl Course {
    /// Takes times and values, in order.
    fn of(points: &[(f64, f64)]) -> Option<Self> {
        let end_s = points.last()?.0;
        let third_s = (end_s - points.first()?.0) / 3.0;
        let median = |thirds_back: f64| {
            let third = end_s - (thirds_back + 1.0) * third_s..=end_s - thirds_back * third_s;
            let inside = points.iter().filter(|(at_s, _)| third.contains(at_s));
            quantile(&mut Vec::from_iter(inside.map(|(_, value)| *value)), 0.5)
        };
        let values = || points.iter().map(|(_, value)| *value);
        Some(Self {
            last: median(0.0),
            growth: median(0.0) - median(1.0),
            third_s,
            least: values().reduce(f64::min)?,
            most: values().reduce(f64::max)?,
        })
    }

    /// Returns the figure that the rule limits, and that limit.
    fn against(self, rule: Rule) -> (f64, f64) {
        match rule {
            Rule::Flat(noise) => (self.growth, noise),
            Rule::Level(noise) => (self.growth, noise.max((self.most - self.least) / 5.0)),
            Rule::Capped(limit) => (self.most, limit),
            Rule::Grows { days, limit } => {
                (self.last + self.growth.max(0.0) / self.third_s * days * DAY_S, limit)
            }
        }
    }
}

/// Returns the samples of each machine's longest life.
fn longest_lives(samples: &[Sample]) -> Vec<Vec<&Sample>> {
    let mut lives = BTreeMap::<&str, BTreeMap<usize, Vec<&Sample>>>::new();
    for sample in samples {
        lives.entry(&sample.host).or_default().entry(sample.life).or_default().push(sample);
    }
    lives.into_values().filter_map(|own| own.into_values().max_by_key(Vec::len)).collect()
}

pub(super) fn judge(samples: &[Sample], shops: usize, findings: &mut Findings) {
    let mut figures = BTreeMap::new();
    let mut judged = 0;
    for life in longest_lives(samples) {
        let Some(last) = life.last() else { continue };
        for gauge in last.gauges.keys() {
            // An empty folder has no gauge.
            let point = |sample: &&Sample| (sample.at_s, sample.gauges.get(gauge).copied().unwrap_or(0.0));
            let course = Course::of(&Vec::from_iter(life.iter().map(point)));
            let Some((course, rule)) = course.zip(rule_of(gauge, last.role, shops)) else { continue };
            let name = format!("{} {gauge}", last.host);
            let (figure, limit) = course.against(rule);
            let is_judged = 3.0 * course.third_s >= JUDGED_FROM_S;
            judged += usize::from(is_judged);
            if is_judged && figure > limit {
                findings.miss(format!(
                    "{name} comes to {figure:.1} by the rule {rule:?}, and may come to {limit:.1}"
                ));
            }
            if gauge == "memory_mb" {
                eprintln!(
                    "  {name}: {:.0}, at most {:.0}, grown by {:.1}",
                    course.last, course.most, course.growth
                );
            }
            figures.insert(
                name,
                json!({ "last": course.last, "most": course.most, "figure": figure, "limit": limit }),
            );
        }
    }
    findings.state("gauges", figures.len() as f64, None);
    findings.state("gauges_judged", judged as f64, None);
    findings.summarize("growth", json!(figures));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether a gauge of a recorder holds for two hours, if it has these values by the minute.
    fn holds(gauge: &str, value: impl Fn(f64) -> f64) -> bool {
        let points = Vec::from_iter((0..=120).map(f64::from).map(|minute| (60.0 * minute, value(minute))));
        let (figure, limit) =
            Course::of(&points).unwrap().against(rule_of(gauge, Role::Recorder, 3).unwrap());
        figure <= limit
    }

    #[test]
    fn a_leak_fails_and_a_cache_that_has_filled_does_not() {
        assert!(!holds("memory_mb", |minute| 40.0 + minute / 2.0));
        assert!(holds("memory_mb", |minute| 40.0 + 2.0 * minute.min(35.0)));
        assert!(!holds("open_files", |minute| 60.0 + minute / 4.0));
    }

    #[test]
    fn a_journal_may_come_and_go_but_not_fill() {
        assert!(holds("mb:holdfast/hub/tails", |minute| 10.0 * (minute % 13.0)));
        assert!(!holds("mb:holdfast/hub/tails", |minute| 40.0 * minute));
    }

    #[test]
    fn logs_and_unknown_folders_are_extrapolated_to_a_year() {
        assert!(holds("log_mb", |minute| 0.001 * minute));
        assert!(!holds("log_mb", |minute| 0.013 * minute));
        assert!(!holds("mb:holdfast/site/new", |minute| 0.01 * minute));
    }
}
