//! A line that is cut and healed again and again: what false starts add to its traffic, and whether a standby stores anything.

use std::time::Duration;

use archive::Archive;
use serde_json::json;
use testbed::oracle::Comparison;
use wan::Way;

use super::{Args, trials};
use crate::lab::Lab;

/// Half of them are too short for a probe to fail, so only the silence shows them.
const CUTS_MS: [u64; 10] = [400, 1_500, 600, 3_000, 800, 6_000, 500, 1_100, 700, 20_000];
const CALM_MS: std::ops::Range<u64> = 5_000..20_000;
const ADDED_SHARE_MAX: f64 = 0.01;

/// Returns whether the targets were met.
pub(super) fn measure(lab: &Lab, args: &Args) -> anyhow::Result<bool> {
    lab.start()?;
    let (site, began, mut flaps) = (&lab.sites[0], wire::clock::now(), 0_u64);
    for cut_ms in CUTS_MS.into_iter().cycle() {
        if began.elapsed() >= Duration::from_secs(args.minutes * 60) {
            break;
        }
        flaps += 1;
        Way::BOTH.into_iter().for_each(|way| site.cable.wan.cut(way));
        std::thread::sleep(Duration::from_millis(cut_ms));
        Way::BOTH.into_iter().for_each(|way| site.cable.wan.heal(way));
        std::thread::sleep(Duration::from_millis(
            CALM_MS.start + flaps * 6_181 % (CALM_MS.end - CALM_MS.start),
        ));
    }
    lab.await_home(0)?;
    let (seconds, line_bytes) = (began.elapsed().as_secs(), site.cable.wan.report()?.a_to_b.bytes_out);
    let (false_starts, dropped_bytes) =
        (counter(lab, "holdfast_false_starts_total")?, counter(lab, "holdfast_false_start_bytes_total")?);
    // The announced stop is taken over, but that is no flap.
    let stopped = wire::clock::wall();
    lab.stop_agent(0)?;
    lab.stop_daemons()?;
    let vaults = lab.hubs.iter().map(|node| Archive::open(&node.store)).collect::<Result<Vec<_>, _>>()?;
    let mut frames = Comparison::default();
    trials::account(site, &vaults, &mut [], &mut frames)?;
    let stored = |vault: &Archive| {
        let is_stored = |_: &_, record: &archive::LedgerRecord| {
            (record.is_from_local_standby() && record.opened() < stopped).then_some(())
        };
        vault.map_site_ledgers(&site.id, is_stored).len()
    };
    let standby_ledgers: usize = vaults.iter().map(stored).sum();
    let added_share = dropped_bytes / (line_bytes as f64 - dropped_bytes);
    let frames_lost = frames.lost + frames.foreign + frames.explained;
    let is_met = standby_ledgers == 0 && frames_lost == 0 && added_share < ADDED_SHARE_MAX;
    eprintln!(
        "{flaps} flaps in {seconds} s: {false_starts} false starts added {:.2} %; standbys stored {standby_ledgers} \
         ledgers; {frames_lost} frames lost",
        added_share * 100.0
    );
    if args.json {
        let line = json!({
            "by": args.by.name(), "seconds": seconds, "flaps": flaps, "false_starts": false_starts, "line_bytes": line_bytes,
            "added_share": added_share, "standby_ledgers": standby_ledgers, "frames_lost": frames_lost, "ok": is_met,
        });
        println!("{line}");
    }
    Ok(is_met)
}

/// The sum over all nodes.
fn counter(lab: &Lab, name: &str) -> anyhow::Result<f64> {
    let of_node = |metrics: String| {
        let value = metrics.lines().find_map(|line| line.strip_prefix(name)?.trim().parse::<f64>().ok());
        value.ok_or_else(|| anyhow::anyhow!("a node has no metric {name}"))
    };
    lab.hubs.iter().map(|node| of_node(node.metrics()?)).sum()
}
