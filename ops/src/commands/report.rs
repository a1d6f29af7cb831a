//! `holdfast report`.

use std::time::Duration;

use anyhow::Context;
use api::report::{RecordingReport, ReportedSite};
use api::spreadsheet::Separator;
use wire::SiteId;

use super::common::CommonArgs;
use super::range::Range;
use super::table::{Table, Tone, cell, number};
use super::time::Clock;
use crate::client::{Verbatim, clean};

const DAY: Duration = Duration::from_secs(24 * 3600);
/// The most single gaps that are printed of several sites.
const GAPS_MAX: usize = 40;

/// Arguments of `holdfast report`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "\
The worst site comes first. A period has at most 366 days, and its footage may have expired.
COUNTED is the share of it in which the cameras were to be recorded. Lengths of gaps are summed over a site's cameras.
The exit status is 0 only if everything is known to be recorded and no drill failed.")]
pub struct Args {
    /// How far back to look: 90s, 30m, 24h, 7d, or a time such as yesterday
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, conflicts_with_all = ["from", "to"])]
    since: Option<String>,
    /// Start time [default: 24 hours before --to]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    from: Option<String>,
    /// End time [default: now]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    to: Option<String>,
    /// Only this site
    #[arg(long, value_parser = |text: &str| SiteId::new(text))]
    site: Option<SiteId>,
    /// Print CSV for a spreadsheet, with one row for each site
    #[arg(long, conflicts_with = "json")]
    csv: bool,
    /// With --csv: write semicolons and decimal commas, as Excel expects in much of Europe
    #[arg(long, requires = "csv")]
    semicolons: bool,
    #[command(flatten)]
    common: CommonArgs,
}

/// `holdfast report`. Returns whether everything was recorded and no drill failed.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let clock = Clock::system();
    let period = args.period(&clock)?;
    let hub = args.common.open()?;
    let (from, to) = period.of_summary(args.site.as_ref().map(SiteId::as_str), &hub, &clock)?;
    let site = args.site.as_ref().map(|site| format!("&site={site}")).unwrap_or_default();
    let path = format!("/report?from={}&to={}{site}", from.0, to.0);
    let answer = hub.get_typed::<Verbatim<RecordingReport>>("report", &path);
    let report = answer.context("ask the hub for its report")?.value;
    let separator = if args.semicolons { Separator::Semicolon } else { Separator::Comma };
    let text = match args.csv {
        true => String::from_utf8(report.to_csv(separator)?)?,
        false => describe(&report, &clock, super::colours()),
    };
    args.common.show(report.is_well(), &report, &text)
}

impl Args {
    fn period(&self, clock: &Clock) -> anyhow::Result<Range> {
        if let Some(since) = &self.since {
            return Range::since(since, clock);
        }
        let mut range = Range::past(self.from.as_deref(), self.to.as_deref(), clock)?;
        if self.from.is_none() {
            range.from = range.to - DAY;
        }
        Ok(range)
    }
}

fn describe(report: &RecordingReport, clock: &Clock, colours: bool) -> String {
    let mut text = format!("{}\n", clock.heading(report.range.from_us, report.range.to_us));
    let mut table = Table::with_heading(&[
        "SITE",
        ">RECORDED",
        ">COUNTED",
        ">OFF SITE",
        ">OLDEST",
        "TAKEOVERS",
        "DRILLS",
        ">STORAGE LEFT",
        "GAPS",
    ]);
    for site in &report.sites {
        let bad_if = |is_bad| if is_bad { Tone::Bad } else { Tone::Plain };
        table.row([
            cell(site.title()),
            number(site.describe_share()).tone(bad_if(site.missing_s > 0.0)),
            number(site.describe_counted()),
            number(site.describe_off_site()),
            number(site.describe_oldest(clock.now)),
            cell(site.describe_takeovers()),
            cell(site.describe_drills()).tone(bad_if(site.failed_drills() > 0)),
            number(site.describe_storage()),
            cell(site.describe_causes()),
        ]);
    }
    if !report.sites.is_empty() {
        text += &format!("\n{}", table.render(colours));
    }
    let gaps = report
        .sites
        .iter()
        .flat_map(|site| site.gaps.iter().chain(&site.unknown).map(move |gap| (site, gap)));
    let gaps: Vec<_> = gaps.take(if report.sites.len() == 1 { usize::MAX } else { GAPS_MAX }).collect();
    let mut table = Table::new("");
    for (site, gap) in &gaps {
        table.row([cell(site.title()), cell(clock.short(gap.period.from_us)), cell(gap.describe(site))]);
    }
    if !gaps.is_empty() {
        text += &format!("\n{}", table.render(colours));
    }
    let all = |site: &ReportedSite| site.gap_count() + site.unknown.len() + site.unknown_more;
    let more = report.sites.iter().map(all).sum::<usize>() - gaps.len();
    if more > 0 {
        text += &format!("and {more} more: `--site` lists those of one site\n");
    }
    text.push('\n');
    text.extend(report.caveats().into_iter().chain([report.headline()]).map(|line| clean(&line) + "\n"));
    text
}

#[cfg(test)]
mod tests {
    use api::footage::Period;
    use api::report::{CauseTotal, ReportedGap};
    use wire::UnixMicros;

    use super::*;

    #[test]
    fn sites_come_first_then_their_gaps_then_the_verdict() {
        let (from, to) = (UnixMicros(0), UnixMicros(240_000_000));
        let gap = ReportedGap {
            period: Period::new(from, UnixMicros(60_000_000)),
            cameras: vec!["door".to_owned()],
            cause: Some("camera_down".to_owned()),
            detail: "reset\x1b[2J".to_owned(),
            ongoing: false,
            recorded_instead: None,
        };
        let site = ReportedSite {
            recorded_share: Some(0.75),
            recorded_s: 180.0,
            missing_s: 60.0,
            causes: vec![CauseTotal { cause: "camera_down".to_owned(), missing_s: 60.0 }],
            gaps: vec![gap],
            camera_names: [("door".to_owned(), "Tür".to_owned())].into(),
            gaps_more: 2,
            counted_share: Some(1.0),
            off_site_s: 90.0,
            oldest_us: Some(from),
            storage_days: Some(12.9),
            ..ReportedSite::new(SiteId::new("shop-1").unwrap())
        };
        let report =
            RecordingReport { range: Period::new(from, to), sites: vec![site], ..RecordingReport::default() };
        let text = describe(&report, &Clock::utc(to), false);
        assert_eq!(
            text.split_once("\n\n").unwrap().1,
            "SITE    RECORDED  COUNTED  OFF SITE  OLDEST  TAKEOVERS  DRILLS  STORAGE LEFT  GAPS\n\
             shop-1    75.00%  100.00%    50.00%   4 min                          12 days  camera down 1 min\n\n\
             shop-1  00:00:00 UTC  Tür for 1 min: camera down (reset [2J)\n\
             and 2 more: `--site` lists those of one site\n\n\
             1 of 1 site with gaps\n"
        );
    }
}
