//! `holdfast store verify`: compares the object store with the index, and waits for repairs.

use std::time::Duration;

use anyhow::{Context, anyhow};
use api::store::{NewVerification, StoreFinding, Verification, VerificationList, VerificationStage};
use ureq::http::Method;
use wire::SiteId;

use crate::client::{Client, clean};
use crate::commands::common::CommonArgs;
use crate::commands::table::{Table, Tone, cell};
use crate::commands::time::Clock;
use crate::commands::{colours, human, print, print_result};

const PATH: &str = "/store/verify";
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
/// How long to wait for a node that doesn't answer.
const UNREACHABLE_MAX: Duration = Duration::from_secs(60);

#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Site ID [default: all sites, and the keys]
    #[arg(value_name = "SITE", value_parser = |text: &str| SiteId::new(text))]
    site: Option<SiteId>,
    /// Read every object. A cloud store charges for that
    #[arg(long, conflicts_with = "sample")]
    all: bool,
    /// Read this share of the objects, chosen at random; 0 only compares listings [default: about 1 GB]
    #[arg(long, value_name = "PERCENT")]
    sample: Option<f64>,
    /// Ask the sites for missing packs even if a site lacks more than 200
    #[arg(long)]
    accept_loss: bool,
    /// How many seconds to wait for repairs after the check
    #[arg(long, default_value_t = 300, value_name = "SECONDS")]
    patience: u64,
    /// Start the check and return immediately
    #[arg(long)]
    no_wait: bool,
    /// Start nothing, but wait for the last check and show its result
    #[arg(long, conflicts_with_all = ["site", "all", "sample", "accept_loss", "no_wait"])]
    last: bool,
    /// Stop the check that is running
    #[arg(long, conflicts_with_all = ["site", "all", "sample", "accept_loss", "no_wait", "last"])]
    stop: bool,
    #[command(flatten)]
    common: CommonArgs,
}

/// Returns whether everything is intact or was repaired.
pub(super) fn run(args: &Args) -> anyhow::Result<bool> {
    let client = args.common.open()?;
    let mut run = if args.last || args.stop {
        let method = if args.stop { Method::DELETE } else { Method::GET };
        let list = client.call::<VerificationList>(method, PATH, None::<&()>)?.typed;
        let down = list.nodes_down.iter().map(|node| format!("; {} doesn't answer", clean(node)));
        let none = format!("no running node was asked for a verification{}", down.collect::<String>());
        list.verifications.into_iter().next().context(none)?
    } else {
        let sample_percent = args.sample.or(args.all.then_some(100.0));
        anyhow::ensure!(sample_percent.is_none_or(f64::is_finite), "--sample takes a number from 0 to 100");
        let request = NewVerification {
            site: args.site.as_ref().map(SiteId::to_string),
            sample_percent,
            accept_loss: args.accept_loss,
            patience_s: Some(args.patience),
        };
        client.call::<Verification>(Method::POST, PATH, Some(&request))?.typed
    };
    if !args.no_wait {
        run = wait(&client, run)?;
    }
    let ok = args.no_wait || args.stop || run.is_ok();
    match (args.common.json, args.no_wait) {
        (true, _) => print_result(ok, &run)?,
        (false, true) => {
            eprintln!("started at {}; `holdfast store verify --last` shows the result", clean(&run.node))
        }
        (false, false) => print(&describe(&run, &Clock::system(), colours()))?,
    }
    Ok(ok)
}

/// Compares the listings of all sites, and waits that long for what is missing.
pub(super) fn compare_all(client: &Client, patience: Duration) -> anyhow::Result<Verification> {
    let request = NewVerification {
        sample_percent: Some(0.0),
        patience_s: Some(patience.as_secs()),
        ..NewVerification::default()
    };
    wait(client, client.call::<Verification>(Method::POST, PATH, Some(&request))?.typed)
}

fn wait(client: &Client, mut run: Verification) -> anyhow::Result<Verification> {
    let (mut last_answer, mut last_message) = (wire::clock::now(), wire::clock::now());
    while run.stage != VerificationStage::Ended {
        std::thread::sleep(POLL_INTERVAL);
        let list = client.fetch::<VerificationList>(PATH).map(|answer| answer.value.typed);
        let node = clean(&run.node);
        let error = match list
            .map(|list| (list.verifications.into_iter().find(|one| one.id == run.id), list.nodes_down))
        {
            Ok((Some(now), _)) => {
                (run, last_answer) = (now, wire::clock::now());
                None
            }
            Ok((None, down)) if down.contains(&run.node) => {
                Some(anyhow!("{node}, which verifies, doesn't answer"))
            }
            Ok((None, _)) => {
                anyhow::bail!("{node} has restarted, or begun another verification: run this again")
            }
            Err(error) => Some(error),
        };
        if let Some(error) = error.filter(|_| last_answer.elapsed() >= UNREACHABLE_MAX) {
            return Err(error);
        }
        if last_message.elapsed() >= PROGRESS_INTERVAL {
            last_message = wire::clock::now();
            match run.stage {
                VerificationStage::Repairing => {
                    eprintln!("waiting for copies of {}", human::count(run.lost, "object"))
                }
                _ => eprintln!(
                    "{} of {} done; {}",
                    run.sites_done,
                    human::count(run.sites, "site"),
                    summary(&run)
                ),
            }
        }
    }
    Ok(run)
}

fn summary(run: &Verification) -> String {
    let (objects, bytes) = (human::count(run.objects, "object"), human::bytes(run.read_bytes));
    let mut parts = vec![format!("{objects} compared, {} of them read ({bytes})", run.read_objects)];
    parts.push(match run.found {
        0 => "no damage found".to_owned(),
        found => format!("{found} missing or damaged: {} repaired, {} lost", run.repaired, run.lost),
    });
    for (count, what) in [(run.returned, "whole again"), (run.unnamed, "that no index object names")] {
        if count > 0 {
            parts.push(format!("{} {what}", human::count(count, "pack")));
        }
    }
    parts.join("; ")
}

pub(super) fn describe(run: &Verification, clock: &Clock, colours: bool) -> String {
    let mut text = summary(run) + "\n";
    if !run.findings.is_empty() {
        let mut table = Table::with_heading(&["STATE", "SITE", "LACKING FOOTAGE", "OBJECT", "DETAIL"]);
        for StoreFinding { object, site, detail, is_repaired, footage } in &run.findings {
            let footage = footage.as_ref().map(|lacking| {
                format!("{} {}", lacking.stream, clock.show_range(lacking.from_us, lacking.to_us))
            });
            table.row([
                cell(if *is_repaired { "repaired" } else { "LOST" }).tone(Tone::of(*is_repaired)),
                cell(site.as_deref().unwrap_or_default()),
                cell(footage.unwrap_or_default()),
                cell(object),
                cell(detail),
            ]);
        }
        text += &format!("\n{}", table.render(colours));
    }
    text.extend(run.errors.iter().map(|error| format!("NOT CHECKED: {}\n", clean(error))));
    text
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};
    use wire::UnixMicros;

    use super::*;

    #[test]
    fn lost_footage_is_named_and_an_incomplete_check_is_no_success() {
        let footage = json!({ "camera": "till-1", "stream": "till-1/main", "from_us": 0, "to_us": 60_000_000, "segments": 6 });
        let finding = json!({ "object": "packs/a", "site": "shop-1", "detail": "missing", "is_repaired": false, "footage": footage });
        let run = json!({ "stage": "ended", "objects": 9, "found": 2, "repaired": 1, "lost": 1, "findings": [finding] });
        let run: Verification = from_value(run).unwrap();
        let text = describe(&run, &Clock::utc(UnixMicros(0)), false);
        assert!(text.contains("2 missing or damaged: 1 repaired, 1 lost"), "{text}");
        assert!(text.contains("LOST   shop-1  till-1/main ") && !run.is_ok(), "{text}");

        let run: Verification =
            from_value(json!({ "stage": "ended", "errors": ["it isn't mounted"] })).unwrap();
        let text = describe(&run, &Clock::utc(UnixMicros(0)), false);
        assert!(text.contains("NOT CHECKED: it isn't mounted") && !run.is_ok(), "{text}");
    }
}
