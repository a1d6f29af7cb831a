//! `--from` and `--to`, which need a time zone if this machine has another one than the site.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use api::error::ErrorKind;
use api::footage::{SiteList, SiteSummary};
use input::time::{Moment, Role};
use jiff::tz::TimeZone;
use wire::UnixMicros;

use super::time::{Clock, micros};
use crate::client::{ApiError, Client, clean};

const HOUR: Duration = Duration::from_secs(3600);

#[derive(clap::Args, Clone, Debug)]
pub(super) struct RangeArgs {
    /// Start time [default: an hour before --to]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    from: Option<String>,
    /// End time [default: now]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    to: Option<String>,
}

#[derive(Debug)]
pub(super) struct Range {
    pub(super) from: UnixMicros,
    pub(super) to: UnixMicros,
    typed: Vec<Typed>,
    /// The start as it was typed, if it is a time of day that is still to come, and may be yesterday's as well.
    open_day: Option<String>,
}

/// One end of a range, as it was typed and read.
#[derive(Debug)]
struct Typed {
    option: &'static str,
    text: String,
    moment: Moment,
}

impl Typed {
    fn read(option: &'static str, text: &str, role: Role<'_>, clock: &Clock) -> anyhow::Result<Self> {
        Ok(Self { option, text: input::pasted::plain(text), moment: clock.read(option, text, role)? })
    }

    /// Whether it leaves its zone open, and may be another moment in `zone`.
    fn is_open_in(&self, zone: Option<&TimeZone>) -> bool {
        self.moment
            .local
            .is_some_and(|local| zone.is_none_or(|zone| zone.to_datetime(self.moment.at) != local))
    }

    /// Spells the option with a zone, in the words that were typed if those can take one.
    fn with_zone(&self, zone: &str, clock: &Clock) -> String {
        let short = format!("{} {zone}", self.text);
        let time = match self.moment.local.filter(|_| !clock.can_read(&short)) {
            Some(local) => format!("{local}[{zone}]"),
            None => short,
        };
        format!("{} \"{time}\"", self.option)
    }
}

impl RangeArgs {
    /// See [`Range::ask`].
    pub(super) fn ask<T>(
        &self,
        clock: &Clock,
        ask: impl FnOnce(Range) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        Range::ask(self.from.as_deref(), self.to.as_deref(), clock, ask)
    }

    pub(super) fn read(&self, clock: &Clock) -> anyhow::Result<Range> {
        Range::past(self.from.as_deref(), self.to.as_deref(), clock)
    }
}

impl Range {
    /// One that has begun. The default is the last hour.
    pub(super) fn past(from: Option<&str>, to: Option<&str>, clock: &Clock) -> anyhow::Result<Self> {
        let range = Self::read(from, to, Role::Past, clock)?;
        ensure!(range.from < clock.now, "--from is {}, which is in the future", clock.full(range.from));
        range.in_order(clock)
    }

    /// Asks for footage. A wrong clock may have stored some in the future, so such a range is refused only if `ask` fails.
    pub(super) fn ask<T>(
        from: Option<&str>,
        to: Option<&str>,
        clock: &Clock,
        ask: impl FnOnce(Self) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let refusal = match Self::past(from, to, clock) {
            Ok(range) => return ask(range),
            Err(refusal) => refusal,
        };
        match Self::read(from, to, Role::Past, clock).and_then(|range| range.in_order(clock)) {
            Ok(range) => ask(range).map_err(|error| anyhow::anyhow!("{refusal:#}; {error:#}")),
            Err(_) => Err(refusal),
        }
    }

    /// The time from `--since` until now. That option also takes a length, such as `7d`.
    pub(super) fn since(text: &str, clock: &Clock) -> anyhow::Result<Self> {
        let (from, typed) = match Typed::read("--since", text, Role::Past, clock) {
            Ok(typed) => (micros(&typed.moment), vec![typed]),
            Err(no_time) => match crate::duration::parse(text) {
                Err(_) if text.contains(':') => return Err(no_time),
                length => (clock.now - length.context("--since")?, Vec::new()),
            },
        };
        ensure!(from < clock.now, "--since must be longer than 0, or a time in the past");
        Ok(Self { from, to: clock.now, typed, open_day: None })
    }

    /// A second, or a minute if it begins on one.
    pub(super) fn moment(option: &'static str, text: &str, clock: &Clock) -> anyhow::Result<Self> {
        let typed = Typed::read(option, text, Role::Past, clock)?;
        let from = micros(&typed.moment);
        let seconds = if from.0 % 60_000_000 == 0 { 60 } else { 1 };
        ensure!(from < clock.now, "{option} is {}, which is in the future", clock.full(from));
        Ok(Self { from, to: from + Duration::from_secs(seconds), typed: vec![typed], open_day: None })
    }

    pub(super) fn past_or_future(from: &str, to: &str, clock: &Clock) -> anyhow::Result<Self> {
        let range = Self::read(Some(from), Some(to), Role::Start, clock)?.in_order(clock)?;
        let open_day = range.typed.first().filter(|start| start.moment.lacks_day() && range.from > clock.now);
        Ok(Self { open_day: open_day.map(|start| start.text.clone()), ..range })
    }

    fn read(from: Option<&str>, to: Option<&str>, role: Role<'_>, clock: &Clock) -> anyhow::Result<Self> {
        let start = from.map(|text| Typed::read("--from", text, role, clock)).transpose()?;
        let after = Role::End(start.as_ref().map(|start| &start.moment));
        let end = to.map(|text| Typed::read("--to", text, after, clock)).transpose()?;
        let to = end.as_ref().map_or(clock.now, |end| micros(&end.moment));
        Ok(Self {
            from: start.as_ref().map_or(to - HOUR, |start| micros(&start.moment)),
            to,
            typed: start.into_iter().chain(end).collect(),
            open_day: None,
        })
    }

    fn in_order(self, clock: &Clock) -> anyhow::Result<Self> {
        let (from, to) = (self.from, self.to);
        ensure!(from < to, "--from is {}, not earlier than --to, {}", clock.full(from), clock.full(to));
        Ok(self)
    }

    /// Returns start and end. Fails if they may mean other moments at `site` than on this machine.
    pub(super) fn at_site(
        &self,
        site: &str,
        daemon: &Client,
        clock: &Clock,
    ) -> anyhow::Result<(UnixMicros, UnixMicros)> {
        if self.has_local_time() {
            match summary_of(site, daemon) {
                Ok(Some(summary)) => {
                    self.check_zone(site, summary.figures.outlook.time_zone.as_deref(), clock)?
                }
                // The request that follows says that there is no such site.
                Ok(None) => {}
                Err(error) if is_forbidden(&error) => self.check_zone(site, None, clock)?,
                Err(error) => return Err(error),
            }
        }
        // This comes second, since the zone decides whether that time is still to come.
        if let Some(time) = &self.open_day {
            bail!("--from: `{time}` is still to come today: write \"today {time}\" or \"yesterday {time}\"");
        }
        Ok((self.from, self.to))
    }

    /// Like [`Self::at_site`], for a summary of one site or of all. One of all sites is in this machine's time.
    pub(super) fn of_summary(
        &self,
        site: Option<&str>,
        daemon: &Client,
        clock: &Clock,
    ) -> anyhow::Result<(UnixMicros, UnixMicros)> {
        site.map_or(Ok((self.from, self.to)), |site| self.at_site(site, daemon, clock))
    }

    /// Like [`Self::at_site`], for a search of several sites. No `sites` stand for all whose zone is known.
    pub(super) fn at_sites(
        &self,
        sites: &[String],
        daemon: &Client,
        clock: &Clock,
    ) -> anyhow::Result<(UnixMicros, UnixMicros)> {
        for site in sites {
            self.at_site(site.trim(), daemon, clock)?;
        }
        if sites.is_empty() && self.has_local_time() {
            for summary in &daemon.fetch_pages::<SiteList>("/sites")?.sites {
                if let Some(zone) = &summary.figures.outlook.time_zone {
                    self.check_zone(summary.site.as_str(), Some(zone), clock)?;
                }
            }
        }
        Ok((self.from, self.to))
    }

    fn has_local_time(&self) -> bool {
        self.typed.iter().any(|typed| typed.moment.local.is_some())
    }

    /// `of_site` is the name of the site's zone, if that is known.
    fn check_zone(&self, site: &str, of_site: Option<&str>, clock: &Clock) -> anyhow::Result<()> {
        let zone = of_site.and_then(input::zone::named);
        let open: Vec<_> = self.typed.iter().filter(|typed| typed.is_open_in(zone.as_ref())).collect();
        if open.is_empty() {
            return Ok(());
        }
        let spelt =
            |zone: &str| open.iter().map(|typed| typed.with_zone(zone, clock)).collect::<Vec<_>>().join(" ");
        let own = clock.zone();
        match of_site.filter(|_| zone.is_some()).map(clean) {
            Some(name) => bail!(
                "{site} is in {name}, and this machine in {own}, so a time needs its zone. For the site's time write {}, or \
                 set TZ={name}. For this machine's write {}",
                spelt(&name),
                spelt(&own)
            ),
            None => bail!(
                "the time zone of {site} isn't known here, so a time needs its zone. For this machine's write {}, or name \
                 another in its place, such as Europe/Berlin",
                spelt(&own)
            ),
        }
    }
}

/// Returns the zone that a site has reported.
pub(super) fn zone_of_site(site: &str, daemon: &Client) -> anyhow::Result<Option<TimeZone>> {
    Ok(summary_of(site, daemon)?.and_then(|summary| input::zone::named(&summary.figures.outlook.time_zone?)))
}

fn summary_of(site: &str, daemon: &Client) -> anyhow::Result<Option<SiteSummary>> {
    let list = daemon.fetch_pages::<SiteList>(&format!("/sites?search={site}"))?;
    Ok(list.sites.iter().find(|listed| listed.site.as_str() == site).cloned())
}

fn is_forbidden(error: &anyhow::Error) -> bool {
    error.downcast_ref().is_some_and(|error: &ApiError| error.kind == Some(ErrorKind::Forbidden))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2023-11-14 22:13:20
    const NOW: UnixMicros = UnixMicros(1_700_000_000_000_000);

    fn range(from: Option<&str>, to: Option<&str>) -> Result<String, String> {
        let clock = Clock::utc(NOW);
        let range = Range::past(from, to, &clock).map_err(|error| format!("{error:#}"))?;
        Ok(clock.show_range(range.from, range.to).replace(".000", ""))
    }

    #[test]
    fn ranges_are_completed_and_checked() {
        assert_eq!(range(None, None).unwrap(), "2023-11-14 21:13:20 – 22:13:20 UTC");
        assert_eq!(range(None, Some("-1h")).unwrap(), "2023-11-14 20:13:20 – 21:13:20 UTC");
        assert_eq!(
            range(Some("yesterday 14:05"), Some("14:30")).unwrap(),
            "2023-11-13 14:05:00 – 14:30:00 UTC"
        );
        assert_eq!(range(Some("23:00"), Some("23:30")).unwrap(), "2023-11-13 23:00:00 – 23:30:00 UTC");
        assert!(range(Some("today 23:00"), None).unwrap_err().contains("in the future"));
        assert!(range(Some("-1h"), Some("-2h")).unwrap_err().contains("not earlier than --to"));
        assert!(range(Some("-1h"), Some("noon")).unwrap_err().starts_with("--to: `noon`"));
    }

    #[test]
    fn a_time_that_is_another_moment_at_the_site_is_refused_with_both_spellings() {
        let clock = Clock::utc(NOW);
        let refusal = |from, to, zone| {
            let checked = Range::past(Some(from), to, &clock).unwrap().check_zone("shop-1", zone, &clock);
            checked.err().map(|error| error.to_string())
        };
        let berlin = Some("Europe/Berlin");
        let both = refusal("14:05", Some("14:30"), berlin).unwrap();
        assert!(both.contains(r#"--from "14:05 Europe/Berlin" --to "14:30 Europe/Berlin""#), "{both}");
        assert!(both.ends_with(r#"--from "14:05 UTC" --to "14:30 UTC""#), "{both}");
        let day = refusal("yesterday", None, berlin).unwrap();
        assert!(day.ends_with(r#"--from "2023-11-13T00:00:00[UTC]""#), "{day}");
        assert!(refusal("14:05", None, None).unwrap().contains("isn't known"));
        assert_eq!(refusal("14:05", None, Some("Europe/London")), None);
        for clear in ["14:05 UTC", "14:05 Europe/Berlin", "2023-11-13T00:00:00[UTC]", "-2h"] {
            assert_eq!(refusal(clear, None, berlin), None, "{clear}");
        }
    }

    #[test]
    fn a_time_of_day_that_is_still_to_come_leaves_its_day_open() {
        let open_day = |from| Range::past_or_future(from, "+10m", &Clock::utc(NOW)).unwrap().open_day;
        assert_eq!(open_day("23:00").as_deref(), Some("23:00"));
        assert_eq!([open_day("22:00"), open_day("today 23:00")], [None, None]);
    }

    #[test]
    fn since_is_a_length_or_a_time_that_may_need_its_zone() {
        let clock = Clock::utc(NOW);
        let in_berlin = |text| {
            let range = Range::since(text, &clock)?;
            range.check_zone("shop-1", Some("Europe/Berlin"), &clock).map(|()| range.to.since(range.from))
        };
        for text in ["2h", "-2h", "21:13:20 Europe/Berlin"] {
            assert_eq!(in_berlin(text).unwrap(), 2 * HOUR, "{text}");
        }
        for (text, advice) in [
            ("14:05", r#"--since "14:05 Europe/Berlin""#),
            ("7", "with a unit"),
            ("0", "longer than 0"),
            ("today 23:00", "in the past"),
        ] {
            let refusal = format!("{:#}", in_berlin(text).unwrap_err());
            assert!(refusal.contains(advice), "{refusal}");
        }
    }
}
