//! Without an object store, the hub says when held footage has only one copy, and when it has none.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{self, CAMERA, Cluster, Layout};
use holdfast_tests::scene::{PATIENCE, ends, spans};
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually};
use wire::UnixMicros;
use wire::clock::wall;

type Period = (UnixMicros, UnixMicros);

fn coverage(daemon: &Daemon, (from, to): Period) -> anyhow::Result<Value> {
    daemon.get(&format!("/sites/shop-1/cameras/{CAMERA}/coverage?from={}&to={}", from.0, to.0))
}

/// The next whole segment that reaches the hub.
fn next_segment(hub: &Daemon) -> anyhow::Result<Period> {
    let since = wall();
    eventually("a segment arrives", PATIENCE, || {
        let coverage = coverage(hub, (since, wall()))?;
        let is_new =
            |span: &&Value| span["state"] == "recorded" && !span["seq"].is_null() && ends(span).0 > since;
        spans(&coverage)?.iter().find(is_new).map(ends).with_context(|| coverage.to_string())
    })
}

fn hold(hub: &Daemon, (from, to): Period, dry_run: bool) -> anyhow::Result<Value> {
    let until = wall() + Duration::from_secs(86_400);
    let hold =
        json!({ "from_us": from, "to_us": to, "until_us": until, "reason": "theft", "dry_run": dry_run });
    hub.post("/sites/shop-1/holds", &hold)
}

fn says(answer: &Value, words: &str) -> bool {
    answer["message"].as_str().is_some_and(|message| message.contains(words))
}

/// Waits until a node's problems with holds are these kinds, of these holds.
fn await_hold_problems(node: &Daemon, expected: &[(&str, &Value)]) -> anyhow::Result<()> {
    eventually(&format!("{} reports {expected:?}", node.name), PATIENCE, || {
        let mut problems = node.get("/problems")?["problems"].as_array().cloned().context("no list")?;
        problems.retain(|problem| problem["kind"].as_str().is_some_and(|kind| kind.starts_with("hold_")));
        let is_reported = |(kind, hold): &(&str, &Value)| {
            problems.iter().any(|problem| problem["kind"] == *kind && says(problem, &format!("hold {hold} ")))
        };
        ensure!(problems.len() == expected.len() && expected.iter().all(is_reported), "{problems:#?}");
        Ok(())
    })
}

#[test]
#[ignore = "long: the site must fill its archive; ops/test.sh --long"]
fn held_footage_that_the_site_has_deleted_has_one_copy_until_it_is_a_case_and_is_lost_with_its_keeper() {
    let cluster =
        Cluster::with_camera(Layout { hubs: 3, sites: 1, ..Layout::default() }, &super::holds::large(CAMERA))
            .unwrap();
    let small_archive = |text: &str| text.replace("\n[archive]\n", "\n[archive]\nkeep_gb_max = 0.01\n");
    cluster.sites[0].change(small_archive).unwrap();
    cluster::play_in(cluster, |cluster| {
        let at = cluster.keeper(0)?;
        let [keeper, one, other] = [0, 1, 2].map(|next| &cluster.hubs[(at + next) % 3]);
        let [in_case, late, in_time] = [next_segment(keeper)?, next_segment(keeper)?, next_segment(keeper)?];
        let safe = hold(one, in_time, false)?;
        ensure!(!says(&safe, "only on the disk"), "{safe:#}");
        eventually("the site has deleted the earlier footage", 2 * PATIENCE, || {
            let planned = hold(one, late, true)?;
            ensure!(says(&planned, "only on the disk of one hub node: make a case"), "{planned:#}");
            Ok(())
        })?;
        let [in_case_id, late_id] =
            [hold(one, in_case, false)?["hold"].take(), hold(one, late, false)?["hold"].take()];
        for node in [keeper, other] {
            await_hold_problems(node, &[("hold_single_copy", &in_case_id), ("hold_single_copy", &late_id)])?;
        }
        let case = json!({ "number": "1", "reason": "theft" });
        let order = json!({ "cameras": [CAMERA], "from_us": in_case.0, "to_us": in_case.1, "case": case, "no_hold": true });
        one.post("/sites/shop-1/exports", &order)?;
        await_hold_problems(other, &[("hold_single_copy", &late_id)])?;
        one.post(&format!("/sites/shop-1/holds/{in_case_id}/release"), &json!({}))?;

        keeper.kill()?;
        let remove = format!("node remove {} --lost", keeper.name);
        let planned =
            eventually("a leader answers", PATIENCE, || other.holdfast(&format!("{remove} --dry-run")))?;
        let named = format!("the only copy of footage under hold {late_id} of shop-1.");
        ensure!(planned["lost"][0]["holds"] == json!([late_id]) && says(&planned, &named), "{planned:#}");
        other.remove_lost(keeper)?;
        cluster.await_recorded(other, 0, wall(), 3.0)?;
        for node in [one, other] {
            await_hold_problems(node, &[("hold_lost", &late_id)]).with_context(|| {
                format!("{:#?}", coverage(node, late).map(|found| found["spans"].to_string()))
            })?;
        }
        one.post(&format!("/sites/shop-1/holds/{late_id}/release"), &json!({}))?;
        await_hold_problems(other, &[])
    });
}

#[test]
fn a_hub_of_one_node_says_in_its_list_that_a_hold_has_one_copy_but_has_no_problem() {
    cluster::play_with(Layout { hubs: 1, sites: 1, one_camera: true, ..Layout::default() }, |cluster| {
        let (hub, site) = (&cluster.hubs[0], &cluster.sites[0]);
        hold(hub, next_segment(hub)?, false)?;
        site.kill()?;
        std::fs::remove_dir_all(&site.archive)?;
        cluster.start_agent(0)?;
        eventually("the list names the single copy", PATIENCE, || {
            let listed = hub.get("/holds")?["holds"][0].take();
            let has_remedy = listed["detail"].as_str().is_some_and(|detail| detail.contains("make a case"));
            ensure!(
                listed["single_copy"].is_object() && listed["state"] == "confirmed" && has_remedy,
                "{listed:#}"
            );
            Ok(())
        })?;
        await_hold_problems(hub, &[])
    });
}
