//! `holdfast scrub`: checks all footage now, and waits for repairs.

use std::time::Duration;

use api::footage::SiteScrub;
use api::status::{Scrub, ScrubTotals};
use serde::Serialize;
use serde::de::IgnoredAny;
use ureq::http::Method;
use wire::SiteId;

use super::common::CommonArgs;
use super::human;
use crate::client::Client;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long to wait for a daemon that doesn't answer.
const UNREACHABLE_MAX: Duration = Duration::from_secs(60);

/// Arguments of `holdfast scrub`.
#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Check this site's archive, via the hub [default: the archive of the hub or site that --at points to]
    #[arg(value_name = "SITE", value_parser = |text: &str| SiteId::new(text))]
    site: Option<SiteId>,
    /// Start the check and return immediately
    #[arg(long)]
    no_wait: bool,
    /// How many seconds to wait for repairs after the check
    #[arg(long, default_value_t = 300, value_name = "SECONDS")]
    patience: u64,
    #[command(flatten)]
    common: CommonArgs,
}

/// What was found since the command began.
#[derive(Serialize)]
struct Findings {
    #[serde(flatten)]
    new: ScrubTotals,
    wanted: u64,
}

impl Args {
    fn path(&self) -> String {
        self.site.as_ref().map_or_else(|| "/scrub".to_owned(), |site| format!("/sites/{site}/scrub"))
    }
}

/// `holdfast scrub`. Returns whether everything is intact or was repaired.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let client = args.common.open()?;
    let before = fetch_status(&client, args)?.totals;
    if args.site.is_none() {
        client.stay_at_node();
    }
    client.call::<IgnoredAny>(Method::POST, &args.path(), None::<&()>)?;
    if args.no_wait {
        eprintln!("started; `holdfast status` shows what it finds");
        return Ok(true);
    }
    let Scrub { totals: after, wanted, .. } = wait(&client, args)?;
    let ok = wanted == 0 && after.given_up == before.given_up;
    let new = ScrubTotals {
        read_segments: after.read_segments.saturating_sub(before.read_segments),
        read_bytes: after.read_bytes.saturating_sub(before.read_bytes),
        bad: after.bad.saturating_sub(before.bad),
        missing: after.missing.saturating_sub(before.missing),
        failing: after.failing.saturating_sub(before.failing),
        repaired: after.repaired.saturating_sub(before.repaired),
        given_up: after.given_up.saturating_sub(before.given_up),
    };
    args.common.show(ok, &Findings { new, wanted }, &in_words(new, wanted))
}

/// The hub knows only part of a site's status.
fn fetch_status(client: &Client, args: &Args) -> anyhow::Result<Scrub> {
    if args.site.is_none() {
        let scrub: Scrub = client.get_typed("scrub", &args.path())?.value;
        // Footage on a missing disk needs another copy too. A site's report counts it already.
        return Ok(Scrub { wanted: scrub.wanted + scrub.away, ..scrub });
    }
    let scrub: SiteScrub = client.get_typed("scrub", &args.path())?.value;
    let SiteScrub { read_segments, read_bytes, bad, missing, failing, repaired, given_up, .. } = scrub;
    let totals = ScrubTotals { read_segments, read_bytes, bad, missing, failing, repaired, given_up };
    let SiteScrub { wanted, asked, pass_segments, pass_bytes, .. } = scrub;
    Ok(Scrub { totals, wanted, asked, pass_segments, pass_bytes, ..Scrub::default() })
}

/// Waits until everything was read, and then up to `--patience` for repairs.
fn wait(client: &Client, args: &Args) -> anyhow::Result<Scrub> {
    let (mut read, mut gone) = (None, None);
    let mut last_message = wire::clock::now();
    loop {
        let now = match fetch_status(client, args) {
            Ok(now) => now,
            // The check continues if the connection breaks or the daemon restarts.
            Err(error) => {
                if gone.get_or_insert_with(wire::clock::now).elapsed() >= UNREACHABLE_MAX {
                    return Err(error);
                }
                std::thread::sleep(POLL_INTERVAL);
                continue;
            }
        };
        gone = None;
        if !now.asked {
            let since = *read.get_or_insert_with(wire::clock::now);
            if now.wanted == 0 || since.elapsed() >= Duration::from_secs(args.patience) {
                return Ok(now);
            }
        }
        if last_message.elapsed() >= Duration::from_secs(10) {
            last_message = wire::clock::now();
            let (segments, bytes) =
                (human::count(now.pass_segments, "segment"), human::bytes(now.pass_bytes));
            match now.asked {
                true => eprintln!("{segments} ({bytes}) checked"),
                false => eprintln!("waiting for {} to be repaired", human::count(now.wanted, "segment")),
            }
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn in_words(new: ScrubTotals, wanted: u64) -> String {
    let ScrubTotals { read_segments, read_bytes, bad, missing, failing, repaired, given_up } = new;
    let read = format!("{} ({}) checked", human::count(read_segments, "segment"), human::bytes(read_bytes));
    let damage = match bad + missing + failing {
        0 => "no new damage".to_owned(),
        damaged => format!("{damaged} damaged ({bad} bad, {missing} missing, {failing} failing)"),
    };
    let mut parts = vec![read, damage];
    for (number, what) in [(repaired, "repaired"), (given_up, "lost"), (wanted, "waiting for repair")] {
        if number > 0 {
            parts.push(format!("{number} {what}"));
        }
    }
    parts.join("; ") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn findings_are_summarized_in_one_line() {
        let mut new = ScrubTotals { read_segments: 2, read_bytes: 1_300_000, ..ScrubTotals::default() };
        assert_eq!(in_words(new, 0), "2 segments (1.3 MB) checked; no new damage\n");
        (new.bad, new.repaired) = (1, 1);
        assert_eq!(
            in_words(new, 0),
            "2 segments (1.3 MB) checked; 1 damaged (1 bad, 0 missing, 0 failing); 1 repaired\n"
        );
    }
}
