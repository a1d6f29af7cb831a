//! `holdfast plan`: whether every site has a standby, also after the loss of hub nodes, how much of its limits the hub uses, and what an object store costs.

mod cost;
mod domains;
mod limits;
mod store;

use std::collections::BTreeMap;

use anyhow::bail;
use api::control::{CapacityPlan, LossCase};
use api::retention::RetentionList;
use api::status::{SiteLine, Status};
use serde::Serialize;
use serde_json::json;

use super::table::{Table, Tone, cell, number};
use super::target::TargetArgs;
use super::{colours, print, print_answer, print_json};
use crate::client::Client;
use store::{StoreArgs, StorePlan};

/// Arguments of `holdfast plan`.
#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Number of simultaneous node failures to plan for; every combination is checked
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(0..=3))]
    lose: u32,
    /// Also fail unless the hub outlives the loss of each failure domain that its nodes name
    #[arg(long)]
    domains: bool,
    /// Print the result as JSON, on the last line of output
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    store: StoreArgs,
    #[command(flatten)]
    target: TargetArgs,
}

/// `holdfast plan`. Returns whether every site has a standby in every case.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    #[derive(Serialize)]
    struct Line<T> {
        #[serde(flatten)]
        plan: T,
        #[serde(skip_serializing_if = "Option::is_none")]
        store: Option<StorePlan>,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        limits: Vec<limits::PlannedLimit>,
        #[serde(skip_serializing_if = "BTreeMap::is_empty")]
        lines: BTreeMap<String, SiteLine>,
    }
    if let Some(store) = args.store.without_hub() {
        return print_answer(args.json, true, &json!({ "store": store }), &store.describe(colours()));
    }
    let hub = args.target.open()?;
    let plan = hub.fetch::<CapacityPlan>(&format!("/plan?lose={}", args.lose))?.value;
    if args.domains && plan.domains.is_empty() {
        bail!(
            "this hub knows no failure domains: update it, and set standby.domain in the hub.toml of each node"
        );
    }
    let status = hub.get_typed::<Status>("status", "/status").map(|answer| answer.value);
    let limits = match &status {
        Ok(Status::Hub(status)) => limits::of_hub(status, args.lose as usize),
        _ => Vec::new(),
    };
    let lines = match &status {
        Ok(Status::Hub(status)) => status.lines.clone(),
        _ => BTreeMap::new(),
    };
    let store = match status.and_then(|status| store_plan(&hub, status, &args.store)) {
        // The standbys can be planned with fewer rights, and at a hub of any release.
        Err(_) if !args.store.is_given() => None,
        store => store?,
    };
    if args.json {
        print_json(&Line { plan: &plan, store, limits, lines })?;
    } else {
        let store = store.map(|store| format!("\n{}", store.describe(colours())));
        let limits = (!limits.is_empty()).then(|| format!("\n{}", limits::describe(&limits, colours())));
        let lines = super::lines::describe(&lines, colours());
        print(
            &(describe(&plan, colours()) + &lines + &limits.unwrap_or_default() + &store.unwrap_or_default()),
        )?;
    }
    Ok(plan.ok && (!args.domains || plan.domains.iter().all(|domain| domain.ok)))
}

fn store_plan(hub: &Client, status: Status, args: &StoreArgs) -> anyhow::Result<Option<StorePlan>> {
    match status {
        Status::Hub(status) if !args.applies_to(&status) => Ok(None),
        Status::Hub(status) if status.store.is_some() => {
            Ok(Some(args.for_hub(&status, &hub.fetch::<RetentionList>("/retention")?.value.rules)))
        }
        _ => {
            bail!("planning a store needs a hub of this version and a role for all sites, or else --cameras")
        }
    }
}

fn describe(plan: &CapacityPlan, colours: bool) -> String {
    let headings = ["NODE", ">MAX STREAMS", ">RESERVED", ">RECORDING", ">MAX MBIT/S", ">RESERVED MBIT/S"];
    let mut hosts = Table::with_heading(&headings);
    for (name, host) in &plan.hosts {
        let streams = [&host.capacity, &host.reserved, &host.at_work].map(|load| u64::from(load.streams));
        let mbit = [&host.capacity, &host.reserved].map(|load| load.rate_bps / 1_000_000);
        hosts.row([cell(name)].into_iter().chain(streams.into_iter().chain(mbit).map(number)));
    }
    let mut text = hosts.render(colours);
    for (name, sites) in plan.hosts.iter().filter_map(|(name, host)| Some((name, host.sites_at_once?))) {
        text += &format!("{} reserves room for any {sites} of its sites\n", crate::client::clean(name));
    }
    if !plan.down.is_empty() {
        text += &format!("down, and counted as lost: {}\n", crate::client::clean(&plan.down.join(", ")));
    }
    for case in &plan.cases {
        text += &format!("{}\n", self::case(case, colours));
    }
    if plan.cases.is_empty() {
        text += "the hub has fewer nodes than --lose\n";
    }
    text.extend(plan.domains.iter().map(|domain| domains::describe(domain, colours)));
    for (camera, says) in &plan.not_protected {
        let line = format!("camera {camera} is {says}");
        text += &format!("{}\n", Tone::Bad.paint(&crate::client::clean(&line), colours));
    }
    text
}

fn case(case: &LossCase, colours: bool) -> String {
    let (lost, placed, unplaced) = (&case.lost, case.placed.len(), &case.unplaced);
    let lost =
        if lost.is_empty() { "with all nodes".to_owned() } else { format!("without {}", lost.join(" and ")) };
    if unplaced.is_empty() {
        return Tone::Good.paint(&format!("{lost}: all {placed} sites have a standby"), colours);
    }
    if !case.has_majority && unplaced.values().any(|reasons| !reasons.is_empty()) {
        return Tone::Bad
            .paint(&format!("{lost}: no majority is left, so no standby can be started"), colours);
    }
    let mut text = Tone::Bad.paint(
        &format!("{lost}: {} of {} sites have no standby", unplaced.len(), placed + unplaced.len()),
        colours,
    );
    for (site, reasons) in unplaced.iter().take(LISTED_MAX) {
        let reasons: Vec<String> = reasons.iter().map(|(host, why)| format!("{host}: {why}")).collect();
        let reasons = match reasons.is_empty() {
            true => "no other node can be its standby".to_owned(),
            false => reasons.join("; "),
        };
        text += &format!("\n  {}: {}", crate::client::clean(site), crate::client::clean(&reasons));
    }
    if unplaced.len() > LISTED_MAX {
        text += &format!("\n  and {} more (--json has all)", unplaced.len() - LISTED_MAX);
    }
    text
}

/// The most sites without a standby that are listed.
const LISTED_MAX: usize = 20;

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn unplaced_sites_are_listed_with_reasons() {
        let plan = json!({
            "ok": false, "lose": 1,
            "hosts": { "hub-1": {
                "capacity": { "streams": 8, "rate_bps": 40_000_000 }, "reserved": { "streams": 4, "rate_bps": 16_000_000 },
                "at_work": { "streams": 0, "rate_bps": 0 }, "domain": "a", "draining": false,
            } },
            "cases": [
                { "lost": ["hub-2"], "has_majority": true, "placed": { "shop-1": "hub-1" }, "unplaced": { "shop-2": { "hub-1": "it has no free capacity" } } },
                { "lost": ["hub-1"], "has_majority": true, "placed": { "shop-1": "hub-2", "shop-2": "hub-2" }, "unplaced": {} },
            ],
            "not_protected": { "shop-1/till-1": "NOT protected: the camera rejects the username or password" },
        });
        let text = describe(&serde_json::from_value(plan).unwrap(), false);
        assert!(text.contains("hub-1"), "{text}");
        assert!(
            text.contains(
                "without hub-2: 1 of 2 sites have no standby\n  shop-2: hub-1: it has no free capacity"
            ),
            "{text}"
        );
        assert!(text.contains("without hub-1: all 2 sites have a standby"), "{text}");
        assert!(
            text.ends_with(
                "\ncamera shop-1/till-1 is NOT protected: the camera rejects the username or password\n"
            ),
            "{text}"
        );
    }

    #[test]
    fn a_hub_of_one_node_explains_missing_standbys() {
        let plan = json!({
            "ok": false, "lose": 1, "hosts": {},
            "cases": [{ "lost": ["hub-1"], "has_majority": true, "placed": {}, "unplaced": { "shop-1": {} } }],
        });
        let text = describe(&serde_json::from_value(plan).unwrap(), false);
        assert!(text.contains("\n  shop-1: no other node can be its standby\n"), "{text}");
    }
}
