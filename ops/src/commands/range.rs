//! `--from` and `--to`, and the note for those who are in another time zone than their site.

use std::time::Duration;

use anyhow::ensure;
use api::footage::SiteList;
use api::status::SiteOutlook;
use input::time::{Moment, Role};
use wire::UnixMicros;

use super::time::{Clock, micros};
use crate::client::Client;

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
    typed: Vec<Moment>,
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

    /// A second, or a minute if it begins on one.
    pub(super) fn moment(option: &'static str, text: &str, clock: &Clock) -> anyhow::Result<Self> {
        let typed = clock.read(option, text, Role::Past)?;
        let (from, seconds) =
            (micros(&typed), if typed.at.as_microsecond() % 60_000_000 == 0 { 60 } else { 1 });
        ensure!(from < clock.now, "{option} is {}, which is in the future", clock.full(from));
        Ok(Self { from, to: from + Duration::from_secs(seconds), typed: vec![typed] })
    }

    pub(super) fn past_or_future(from: &str, to: &str, clock: &Clock) -> anyhow::Result<Self> {
        Self::read(Some(from), Some(to), Role::Start, clock)?.in_order(clock)
    }

    fn read(from: Option<&str>, to: Option<&str>, role: Role<'_>, clock: &Clock) -> anyhow::Result<Self> {
        let start = from.map(|text| clock.read("--from", text, role)).transpose()?;
        let end = to.map(|text| clock.read("--to", text, Role::End(start.as_ref()))).transpose()?;
        let to = end.as_ref().map_or(clock.now, micros);
        Ok(Self {
            from: start.as_ref().map_or(to - HOUR, micros),
            to,
            typed: start.into_iter().chain(end).collect(),
        })
    }

    fn in_order(self, clock: &Clock) -> anyhow::Result<Self> {
        let (from, to) = (self.from, self.to);
        ensure!(from < to, "--from is {}, not earlier than --to, {}", clock.full(from), clock.full(to));
        Ok(self)
    }

    /// Start and end. If the clocks at `site` show other times than those typed, a note goes to standard error.
    pub(super) fn at_site(&self, site: &str, daemon: &Client, clock: &Clock) -> (UnixMicros, UnixMicros) {
        let is_local = self.typed.iter().any(|moment| moment.local.is_some());
        let note = is_local.then(|| outlook_of(site, daemon)).flatten().and_then(|outlook| {
            match &outlook.time_zone {
                Some(zone) => self.zone_note(site, zone, clock),
                None => Some(format!(
                    "times are read in this machine's zone, {}; that of {site} is not known",
                    clock.zone()
                )),
            }
        });
        if let Some(note) = note {
            eprintln!("note: {note}");
        }
        (self.from, self.to)
    }

    fn zone_note(&self, site: &str, name: &str, clock: &Clock) -> Option<String> {
        let zone = input::zone::named(name)?;
        let own = clock.zone();
        let mut both =
            self.typed.iter().filter_map(|moment| Some((moment.local?, zone.to_datetime(moment.at))));
        let (typed, there) = both.find(|(typed, there)| own != name && typed != there)?;
        let [typed, there] = [typed, there].map(|time| time.strftime("%F %R").to_string());
        Some(format!(
            "{typed} is read in this machine's zone, {own}. At {site}, in {name}, that is {there}. For the site's time write \
             \"{typed} {name}\", or set TZ={name}"
        ))
    }
}

/// `None` if the daemon doesn't tell this user. That is no reason for a command to fail.
fn outlook_of(site: &str, daemon: &Client) -> Option<SiteOutlook> {
    let page = daemon.get_typed::<SiteList>("sites", &format!("/sites?search={site}")).ok()?.value;
    Some(page.sites.into_iter().find(|listed| listed.site.as_str() == site)?.figures.outlook)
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
    fn a_site_whose_clocks_differ_is_named_if_the_time_has_no_zone() {
        let clock = Clock::utc(NOW);
        let note =
            |from, zone| Range::past(Some(from), None, &clock).unwrap().zone_note("shop-1", zone, &clock);
        assert!(
            note("14:05", "Europe/Berlin").unwrap().contains("in Europe/Berlin, that is 2023-11-14 15:05")
        );
        assert_eq!(note("14:05", "Europe/London"), None);
        assert_eq!(note("14:05Z", "Europe/Berlin"), None);
    }
}
