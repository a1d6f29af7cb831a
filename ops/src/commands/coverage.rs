//! `holdfast coverage`: the timeline of a camera, with the cause of every gap.

use std::fmt::Write;
use std::time::Duration;

use anyhow::ensure;
use api::footage::{ClockPeriod, ClockState, Coverage, CoverageSpan, FootageSource, Period};
use media::proof::{ClockFinding, DeclaredClock};
use wire::UnixMicros;

use super::camera::CameraArgs;
use super::common::CommonArgs;
use super::range::{Range, RangeArgs};
use super::table::{Cell, Table, Tone, cell, number};
use super::time::{Clock, FORMS, in_query};
use super::{human, print, seconds};
use crate::client::{Verbatim, clean};

/// The most times with lost frames that are listed.
const DAMAGE_MAX: usize = 20;

/// Arguments of `holdfast coverage`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = FORMS)]
pub struct Args {
    #[command(flatten)]
    camera: CameraArgs,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    common: CommonArgs,
}

/// `holdfast coverage`. Returns whether every gap has a known cause.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let clock = Clock::system();
    args.range.ask(&clock, |range| show(args, &range, &clock))
}

fn show(args: &Args, range: &Range, clock: &Clock) -> anyhow::Result<bool> {
    let target = args.common.open()?;
    let camera = args.camera.choose(&target)?;
    let (from, to) = range.at_site(&camera.site, &target, clock)?;
    let path = camera.path(&format!("coverage?from={}&to={}&summary=1", in_query(from), in_query(to)));
    let coverage = target.get_typed::<Verbatim<Coverage>>("timeline", &path)?.value;
    ensure!(
        from < clock.now || !coverage.clock.is_empty() || coverage.recorded_s > 0.0,
        "no footage is stored under it"
    );
    let ok = coverage.unexplained_s == 0.0;
    if args.common.json {
        camera.print_result(ok, &coverage)?;
        return Ok(ok);
    }
    let mut text = format!("{camera}   {}\n\n", clock.heading(from, to));
    text += &table(&coverage.spans, clock).render(super::colours());
    let _ = writeln!(text, "\n{}", totals(&coverage));
    let twice = coverage.conflicts.iter().map(|one| (one.period.from_us, one.period.to_us));
    text += &recorded_twice(twice, clock);
    for other in &coverage.other_devices {
        let (found, expected) = (clean(&other.found), clean(&other.expected));
        let when = clock.show_range(other.from_us, other.to_us);
        let _ = writeln!(text, "ANOTHER DEVICE  {when}: its serial number is {found} instead of {expected}");
    }
    for locked in &coverage.locked {
        let _ = writeln!(
            text,
            "LOCKED  {}: it plays here once the hub has given its key back",
            clock.show_range(locked.from_us, locked.to_us)
        );
    }
    text += &doubted_times(&coverage.clock, clock);
    text += &damage(&coverage.frames_lost, clock);
    print(&text)?;
    Ok(ok)
}

fn doubted_times(periods: &[ClockPeriod], clock: &Clock) -> String {
    let line = |one: &ClockPeriod| {
        let declared = DeclaredClock {
            from_us: one.period.from_us.0,
            to_us: one.period.to_us.0,
            origin: one.origin,
            state: match one.state {
                ClockState::Unchecked => ClockFinding::Unchecked,
                ClockState::Measured => ClockFinding::Measured,
                ClockState::Unknown => ClockFinding::Unknown,
            },
            true_from_us: one.true_from_us.map(|at| at.0),
            true_to_us: one.true_to_us.map(|at| at.0),
        };
        let stored = clock.show_range(one.period.from_us, one.period.to_us);
        format!(
            "clock  footage of run {}, stored as {stored}: {}\n",
            one.origin,
            declared.describe(|at| clock.full(at))
        )
    };
    periods.iter().map(line).collect()
}

pub(super) fn table(spans: &[CoverageSpan], clock: &Clock) -> Table {
    let mut table = Table::new("  ");
    let ends = spans.first().zip(spans.last());
    let one_day = ends.is_some_and(|(first, last)| clock.same_day(first.period.from_us, last.period.to_us));
    let show = |at| if one_day { clock.time(at) } else { clock.full(at) };
    for span in spans {
        let length = human::duration(span.period.to_us.since(span.period.from_us));
        let what = span_description(&span.state, span.cause.as_deref());
        table.row([
            cell(show(span.period.from_us)),
            cell(show(span.period.to_us)),
            number(length),
            what,
            cell(detail(span)),
        ]);
    }
    table
}

fn detail(span: &CoverageSpan) -> String {
    let source = span.source.map(|source| source_description(source, span.time_error_us));
    let detail = Some(span.detail.clone()).filter(|detail| !detail.is_empty());
    Vec::from_iter(source.into_iter().chain(detail)).join("; ")
}

/// `from the camera's card, times within 0.5 s`
pub(super) fn source_description(source: FootageSource, time_error_us: Option<u64>) -> String {
    let error =
        time_error_us.map(|us| format!(", times within {}", human::duration(Duration::from_micros(us))));
    format!("{}{}", source.description(), error.unwrap_or_default())
}

fn damage(lost: &[Period], clock: &Clock) -> String {
    frames_lost(&Vec::from_iter(lost.iter().map(|time| (time.from_us, time.to_us))), clock)
}

fn totals(coverage: &Coverage) -> String {
    let rest = [
        ("being sent", coverage.arriving_s),
        ("at the site only", coverage.at_site_s),
        ("gaps", coverage.gaps_s),
        ("on a node that is down", coverage.elsewhere_s),
        ("not known yet", coverage.pending_s),
    ];
    let all = coverage.recorded_s + rest.iter().map(|(_, seconds)| seconds).sum::<f64>();
    let percent = if all > 0.0 { 100.0 * coverage.recorded_s / all } else { 0.0 };
    let mut totals = vec![format!("recorded {} ({})", seconds(coverage.recorded_s), share(percent))];
    let rest = rest.iter().filter(|(_, seconds)| *seconds > 0.0);
    totals.extend(rest.map(|(name, length)| format!("{name} {}", seconds(*length))));
    let mut text = totals.join(", ");
    if coverage.unexplained_s > 0.0 {
        let _ = write!(text, "\nNOT ok: unknown cause of {} of the gaps", seconds(coverage.unexplained_s));
    } else if coverage.gaps_s > 0.0 {
        text += "; every gap has a known cause";
    }
    text
}

pub(super) fn recorded_twice(times: impl Iterator<Item = (UnixMicros, UnixMicros)>, clock: &Clock) -> String {
    let line = |(from, to)| {
        format!(
            "RECORDED TWICE  {}: the site's clock was set back, or another machine sent as this site; the first recording is shown\n",
            clock.show_range(from, to)
        )
    };
    times.map(line).collect()
}

/// The times with lost frames.
pub(super) fn frames_lost(times: &[(UnixMicros, UnixMicros)], clock: &Clock) -> String {
    let line = |(from, to): &(UnixMicros, UnixMicros)| format!("  {}\n", clock.show_range(*from, *to));
    let mut text: String = times.iter().take(DAMAGE_MAX).map(line).collect();
    if !text.is_empty() {
        text.insert_str(0, "frames were lost, the picture may be damaged:\n");
    }
    if let Some(more @ 1..) = times.len().checked_sub(DAMAGE_MAX) {
        let _ = writeln!(text, "  and {more} more times");
    }
    text
}

/// The description of a span.
pub(super) fn span_description(state: &str, cause: Option<&str>) -> Cell {
    match (state, cause) {
        ("gap", cause) => {
            cell(format!("gap: {}", human::describe_cause(cause.unwrap_or("unspecified")))).tone(Tone::Bad)
        }
        ("recorded", _) => cell("recorded").tone(Tone::Good),
        ("at_site", _) => cell("at the site").tone(Tone::Dim),
        ("elsewhere", _) => cell("out of reach").tone(Tone::Bad),
        (state, Some(cause)) => cell(format!("{state}: {}", human::describe_cause(cause))).tone(Tone::Bad),
        (state, None) => cell(state).tone(Tone::Dim),
    }
}

/// Rounds down, so that only complete footage shows 100 %.
fn share(percent: f64) -> String {
    let down = if percent < 100.0 { percent.min(99.99) } else { percent };
    format!("{down:.2} %")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn coverage(unexplained_s: f64) -> Coverage {
        let value = json!({
            "spans": [
                { "from": "", "to": "", "from_us": 0, "to_us": 3_599_960_000_i64, "state": "recorded", "spans": 360 },
                { "from": "", "to": "", "from_us": 3_599_960_000_i64, "to_us": 3_600_000_000_i64, "state": "gap",
                  "cause": "camera_down", "detail": "no answer", "spans": 1 },
            ],
            "recorded_s": 3599.96, "arriving_s": 0.0, "gaps_s": 0.04, "unexplained_s": unexplained_s,
            "pending_s": 0.0, "at_site_s": 0.0, "hidden_segments": 0, "from": "", "to": "",
            "from_us": 0, "to_us": 3_600_000_000_i64,
        });
        serde_json::from_value(value).unwrap()
    }

    #[test]
    fn the_coverage_table_has_one_row_per_span() {
        let table = table(&coverage(0.0).spans, &Clock::system()).render(false);
        let lines: Vec<_> = table.lines().collect();
        assert_eq!(lines.len(), 2);
        assert!(lines[0].ends_with("    1 h  recorded"), "{table}");
        assert!(lines[1].ends_with("  40 ms  gap: camera down  no answer"), "{table}");
    }

    #[test]
    fn footage_that_the_site_has_not_recorded_is_marked() {
        let last_words = |source, time_error_us| {
            let span = CoverageSpan { source: Some(source), time_error_us, ..coverage(0.0).spans.remove(0) };
            table(&[span], &Clock::system()).render(false).split_once("recorded  ").unwrap().1.to_owned()
        };
        assert_eq!(
            last_words(FootageSource::Card, Some(500_000)),
            "from the camera's card, times within 0.5 s\n"
        );
        assert_eq!(last_words(FootageSource::Partner, None), "from the partner\n");
    }

    #[test]
    fn a_long_list_of_damage_is_truncated() {
        let mut coverage = coverage(0.0);
        assert_eq!(damage(&coverage.frames_lost, &Clock::system()), "");
        let time = |at: i64| Period::new(UnixMicros(at * 9_000_000), UnixMicros(at * 9_000_000 + 1));
        coverage.frames_lost = (0..22).map(time).collect();
        let text = damage(&coverage.frames_lost, &Clock::system());
        assert!(text.lines().count() == 22 && text.ends_with("  and 2 more times\n"), "{text}");
    }

    #[test]
    fn totals_do_not_overstate_coverage() {
        assert_eq!(totals(&coverage(0.0)), "recorded 1 h (99.99 %), gaps 40 ms; every gap has a known cause");
        assert!(totals(&coverage(0.04)).ends_with("\nNOT ok: unknown cause of 40 ms of the gaps"));
    }
}
