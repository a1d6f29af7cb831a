//! Summarizes the samples.

use std::time::Duration;

use serde_json::{Value, json};
use testbed::oracle::Comparison;

use super::sample::Sample;
use super::{Args, Keyframes, Tier, Trigger};
use crate::lab::CameraAccess;

const P50_MAX: Duration = Duration::from_secs(4);
const WARM_P50_MAX: Duration = Duration::from_millis(3_500);
/// With a head start and cameras that begin with a keyframe.
const KILL_P50_MAX: Duration = Duration::from_millis(1_000);
const POWER_P50_MAX: Duration = Duration::from_millis(1_500);
const HEAD_START_GAP_MAX: Duration = Duration::from_millis(2_500);
const LONG: Duration = Duration::from_secs(6);
/// From the death of the leader to authority.
const LEADERLESS_MAX: Duration = Duration::from_secs(10);
/// How much longer gaps may be through a gateway than with a route, by percentile.
const GATEWAY_EXTRA_MAX: [(usize, Duration); 2] =
    [(50, Duration::from_millis(300)), (99, Duration::from_secs(1))];

/// Prints the summary. Returns whether the targets were met.
pub(super) fn conclude(
    args: &Args,
    through: CameraAccess,
    samples: &[Sample],
    frames: &Comparison,
    with_route: Option<&[Sample]>,
) -> bool {
    let of = |what: fn(&Sample) -> Duration| sorted(samples, what);
    let route_gaps = with_route.map(|samples| sorted(samples, Sample::gap));
    let gaps = of(Sample::gap);
    let over = gaps.iter().filter(|gap| **gap > LONG).count();
    let p50 = permille(&gaps, 500);
    let (p50_max, gap_max) = match (args.tier, args.keyframes, args.by) {
        (Tier::Warm, Keyframes::AtStart, Trigger::Kill) => (KILL_P50_MAX, HEAD_START_GAP_MAX),
        (Tier::Warm, Keyframes::AtStart, Trigger::Power) => (POWER_P50_MAX, HEAD_START_GAP_MAX),
        (_, Keyframes::Slow, _) => (Duration::MAX, Duration::MAX),
        (Tier::Warm, ..) => (WARM_P50_MAX, Duration::MAX),
        _ => (P50_MAX, Duration::MAX),
    };
    let mut problems = route_gaps.as_ref().map_or_else(Vec::new, |route| compare_with_route(&gaps, route));
    if p50 > p50_max {
        problems.push(format!("half of the gaps are longer than {:.1} s", p50_max.as_secs_f64()));
    }
    if gaps.last().is_some_and(|longest| *longest >= gap_max) {
        problems.push(format!("a gap is {:.1} s or longer", gap_max.as_secs_f64()));
    }
    if args.by != Trigger::Leader && args.keyframes != Keyframes::Slow && over * 100 > samples.len().max(100)
    {
        problems.push(format!("{over} of {} gaps are longer than 6 s", samples.len()));
    }
    if frames.lost + frames.foreign > 0 {
        problems.push(format!("frames lost outside the gaps, or altered: {frames:?}"));
    }
    if (args.by.is_planned() || args.tier == Tier::Hot) && frames.explained > 0 {
        problems.push(format!("{} frames are missing, and none was to be", frames.explained));
    }
    // Without its leader the hub may take longer.
    let leaderless = of(Sample::leader_death_to_takeover);
    if leaderless.last().is_some_and(|longest| *longest > LEADERLESS_MAX) {
        problems.push("without its leader the hub took more than 10 s".to_owned());
    }
    for (name, times) in [
        ("gap", &gaps),
        ("detect", &of(Sample::detect)),
        ("decide", &of(Sample::decide)),
        ("record", &of(Sample::record)),
        ("leaderless", &leaderless),
    ] {
        let [half, most, all] = [500, 990, 1000].map(|share| permille(times, share).as_secs_f64());
        eprintln!("{name:>10}: p50 {half:.2} s, p99 {most:.2} s, at most {all:.2} s");
    }
    problems.iter().for_each(|problem| eprintln!("{problem}"));
    if args.json {
        let line = json!({
            "tier": args.tier.name(), "by": args.by.name(), "times": samples.len(), "voters": args.voters, "rtt_ms": args.rtt_ms,
            "keyframes": args.keyframes, "through": through, "sites": args.sites(), "route_gap_ms": route_gaps.as_deref().map(percentiles),
            "gap_ms": percentiles(&gaps), "over_6s": over, "event_streams": args.event_streams,
            "frames_lost": frames.lost + frames.foreign, "frames_sent": frames.sent, "frames_in_gaps": frames.explained,
            "detect_ms": percentiles(&of(Sample::detect)), "decide_ms": percentiles(&of(Sample::decide)),
            "record_ms": percentiles(&of(Sample::record)), "leaderless_ms": percentiles(&leaderless), "ok": problems.is_empty(),
        });
        println!("{line}");
    }
    problems.is_empty()
}

fn compare_with_route(gaps: &[Duration], route: &[Duration]) -> Vec<String> {
    let problem = |(percent, extra_max): (usize, Duration)| {
        let extra = permille(gaps, percent * 10).saturating_sub(permille(route, percent * 10));
        (extra > extra_max)
            .then(|| format!("p{percent} is {extra:.2?} longer than with a route; {extra_max:?} are allowed"))
    };
    GATEWAY_EXTRA_MAX.into_iter().filter_map(problem).collect()
}

fn sorted(samples: &[Sample], what: fn(&Sample) -> Duration) -> Vec<Duration> {
    let mut times: Vec<Duration> = samples.iter().map(what).collect();
    times.sort_unstable();
    times
}

fn percentiles(sorted: &[Duration]) -> Value {
    let [p50, p99, max] = [500, 990, 1000].map(|share| permille(sorted, share).as_millis());
    json!({ "p50": p50, "p99": p99, "max": max })
}

/// The quantile at `share` per mille.
fn permille(sorted: &[Duration], share: usize) -> Duration {
    let place = (sorted.len() * share).div_ceil(1000).max(1) - 1;
    sorted.get(place).copied().unwrap_or_default()
}
