//! `holdfast gaps`.

use std::fmt::Write;
use std::time::Duration;

use api::footage::{FootageSource, Gap, Gaps, Incident};
use api::names::SiteNames;
use wire::UnixMicros;

use super::common::CommonArgs;
use super::range::Range;
use super::table::{Cell, Table, Tone, cell, number};
use super::time::Clock;
use super::{human, seconds, slug};
use crate::client::{Verbatim, clean};
use crate::duration;

/// The most lines printed; `--json` has all.
const LINES_MAX: usize = 100;
/// The most cameras listed by name in a line.
const NAMES_MAX: usize = 3;

/// Arguments of `holdfast gaps`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "\
Ongoing gaps come first, then the longest. Cameras of a site that failed together take one line; --json lists each.
Not counted as missing: footage still being sent, footage kept at its site by policy, footage deleted by retention.
The exit status is 0 only if all of the time could be checked, and every gap has a known cause, including those shorter than --min.")]
pub struct Args {
    /// How far back to look: 90s, 30m, 24h, 7d, or a time such as yesterday; at most 31d
    #[arg(long, value_name = "TIME", default_value = "24h", allow_hyphen_values = true)]
    since: String,
    /// Only this site
    #[arg(long, value_parser = slug)]
    site: Option<String>,
    /// Only the camera with this ID, at any site
    #[arg(long, value_parser = slug)]
    camera: Option<String>,
    /// Which stream of each camera, or `all` [default: main]
    #[arg(long, value_parser = slug)]
    stream: Option<String>,
    /// Don't list gaps shorter than this, only count them
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = duration::parse)]
    min: Duration,
    #[command(flatten)]
    common: CommonArgs,
}

/// `holdfast gaps`. Returns whether the list is complete, and every gap has a cause.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let clock = Clock::system();
    let range = Range::since(&args.since, &clock)?;
    let target = args.common.open()?;
    let (from, to) = range.of_summary(args.site.as_deref(), &target, &clock)?;
    let gaps = target.get_typed::<Verbatim<Gaps>>("list of gaps", &args.path(from, to))?.value;
    let text = describe(&gaps, &clock, super::colours());
    args.common.show(is_complete(&gaps) && gaps.unexplained == 0, &gaps, &text)
}

/// Whether no further gaps can be hidden, as they can at a site that is away or on a node that is down.
fn is_complete(gaps: &Gaps) -> bool {
    gaps.unknown.is_empty() && gaps.not_kept_here.is_empty()
}

impl Args {
    fn path(&self, from: UnixMicros, to: UnixMicros) -> String {
        let min = self.min.as_millis();
        let mut path = format!("/gaps?from={}&to={}&min_ms={min}", from.0, to.0);
        for (name, value) in [("site", &self.site), ("camera", &self.camera), ("stream", &self.stream)] {
            if let Some(value) = value {
                let _ = write!(path, "&{name}={value}");
            }
        }
        path
    }
}

fn describe(gaps: &Gaps, clock: &Clock, colours: bool) -> String {
    let range = clock.heading(gaps.range.from_us, gaps.range.to_us);
    let mut text = format!("{}   {range}\n\n", human::count(gaps.cameras, "camera"));
    let mut table = Table::with_heading(&["SITE", "CAMERA", "FROM", "TO", ">LENGTH", "CAUSE", "DETAIL"]);
    let rows = gaps.incidents.iter().take(LINES_MAX).filter_map(|incident| row(gaps, incident, clock));
    rows.for_each(|row| table.row(row));
    if !gaps.incidents.is_empty() {
        text += &table.render(colours);
        text.push('\n');
    }
    for line in rest(gaps, gaps.incidents.len().saturating_sub(LINES_MAX)) {
        text += &format!("{line}\n");
    }
    text
}

fn row(all: &Gaps, incident: &Incident, clock: &Clock) -> Option<[Cell; 7]> {
    let gaps = Vec::from_iter(all.of(incident));
    let first = gaps.first()?;
    let one_day = clock.same_day(all.range.from_us, all.range.to_us);
    let show = |at| if one_day { clock.time(at) } else { clock.full(at) };
    let from =
        if incident.from_us <= all.range.from_us { "earlier".to_owned() } else { show(incident.from_us) };
    let to = if first.ongoing { cell("now").tone(Tone::Bad) } else { cell(show(incident.to_us)) };
    let cause = match &first.cause {
        Some(cause) => cell(human::describe_cause(cause)).tone(Tone::Bad),
        None => cell("not known yet"),
    };
    let is_shared = gaps.iter().all(|gap| gap.detail == first.detail);
    let mut detail = if is_shared { first.detail.clone() } else { String::new() };
    if let Some(stream) = &first.recorded_instead {
        detail += &format!(" (recorded: {stream})");
    }
    let length = number(human::duration(gaps.iter().map(|gap| gap.length()).max()?));
    let called = all.names.get(first.site.as_str()).cloned().unwrap_or_default();
    let (site, cameras) = (called.with_id(first.site.as_str()), names(&gaps, &called));
    Some([cell(site), cell(cameras), cell(from), to, length, cause, cell(detail.trim())])
}

/// The cameras' names, or their number if there are many.
fn names(gaps: &[&Gap], called: &SiteNames) -> String {
    let name = |gap: &&Gap| {
        let id = match gap.stream.as_str() {
            "main" => gap.camera.clone(),
            stream => format!("{}/{stream}", gap.camera),
        };
        called.cameras.get(&gap.camera).map_or_else(|| id.clone(), |name| format!("{name} ({id})"))
    };
    match gaps.len() {
        0..=NAMES_MAX => Vec::from_iter(gaps.iter().map(name)).join(", "),
        count => human::count(count, "camera"),
    }
}

/// The lines below the table.
fn rest(gaps: &Gaps, not_printed: usize) -> Vec<String> {
    let mut lines = Vec::new();
    if not_printed > 0 {
        lines.push(format!(
            "{} not shown: use more filters, or --json",
            human::count(not_printed, "more line")
        ));
    }
    let more = gaps.gaps_more + gaps.unknown_more;
    if more > 0 {
        lines.push(format!(
            "{} not listed, none of them longer: use --site or a shorter --since",
            human::count(more, "more gap")
        ));
    }
    if gaps.shorter > 0 {
        let (count, length) = (human::count(gaps.shorter, "shorter gap"), seconds(gaps.shorter_s));
        lines.push(format!("{count} not listed, {length} in total (--min 0 lists them)"));
    }
    if gaps.expired_s > 0.0 {
        lines.push(format!("{} deleted by retention, not counted as missing", seconds(gaps.expired_s)));
    }
    for (source, length) in
        [(FootageSource::Card, gaps.from_card_s), (FootageSource::Partner, gaps.from_partner_s)]
    {
        if length > 0.0 {
            lines.push(format!(
                "{} filled {}, not counted as missing",
                seconds(length),
                source.description()
            ));
        }
    }
    let never: Vec<_> = gaps.not_scheduled.iter().map(|one| format!("{}/{}", one.site, one.camera)).collect();
    if let Some(one) = gaps.not_scheduled.first() {
        let more = never.len().saturating_sub(NAMES_MAX);
        let and = if more > 0 { format!(" and {more} more") } else { String::new() };
        let names = never[..never.len().min(NAMES_MAX)].join(", ");
        lines.push(format!("not configured to be recorded: {names}{and}: {}", one.detail));
    }
    let elsewhere = gaps.not_kept_here.iter();
    lines.extend(elsewhere.map(|(site, why)| format!("NOT checked: {site}: {}", clean(why))));
    lines.push(match (gaps.missing_s > 0.0, gaps.unexplained) {
        (false, _) if is_complete(gaps) => "no gaps".to_owned(),
        (false, _) => "no known gaps".to_owned(),
        (true, 0) => format!("{} missing; every gap has a known cause", seconds(gaps.missing_s)),
        (true, count) => format!(
            "{} missing\nNOT ok: unknown cause of {}, {} in total",
            seconds(gaps.missing_s),
            human::count(count, "gap"),
            seconds(gaps.unexplained_s)
        ),
    });
    if !is_complete(gaps) {
        lines.push("NOT complete: there may be more gaps in what couldn't be checked".to_owned());
    }
    lines
}

#[cfg(test)]
mod tests;
