//! Who has seen a moment, for how long footage is kept, and the way from a request to a masked copy.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use holdfast_tests::browser;
use holdfast_tests::cluster::{CAMERA, Cluster, play_in};
use holdfast_tests::scene::{PATIENCE, QUICK, Side, camera, play, site};
use serde_json::{Value, json};
use testbed::rig::{eventually, programs};
use wire::UnixMicros;
use wire::clock::wall;
use wire::time::rfc3339;

use super::marked;
use crate::e2e::case_copies::{maker_first, three_nodes};

const TILL: &str = "/sites/shop-1/cameras/till-1";

/// Waits until the list has exactly these values under the keys.
fn await_rows(
    list: impl Fn() -> anyhow::Result<Value>,
    keys: [&str; 2],
    expected: &Value,
) -> anyhow::Result<()> {
    eventually(&expected.to_string(), PATIENCE, || {
        let list = list()?;
        let rows = list.as_array().into_iter().flatten().map(|row| json!(keys.map(|key| &row[key])));
        ensure!(Value::from_iter(rows) == *expected, "{list:#}");
        Ok(())
    })
}

#[test]
fn the_hub_knows_who_has_got_a_moment_also_at_a_site_without_its_line() {
    play(&[site("shop-1", vec![camera(CAMERA)])], &QUICK, |scene| {
        scene.start()?;
        let (hub, shop, began) = (&scene.rig.hubs[0], &scene.rig.sites[0], wall());
        let at = |seconds| began + Duration::from_secs(seconds);
        let seen = |moment: UnixMicros, expected: Value| {
            let command = format!("audit --camera shop-1/till-1 --footage {}", rfc3339(moment));
            await_rows(
                || Ok(hub.holdfast_of(None, &command)?.json["records"].take()),
                ["action", "reported_by"],
                &expected,
            )
        };
        scene.await_recorded(Side::Hub, 0, began, 8.0)?;
        let playlist =
            String::from_utf8(hub.download(&format!("{TILL}/hls.m3u8?from={}&to={}", began.0, at(6).0))?)?;
        seen(began, json!([]))?;
        let first = playlist.lines().find(|line| line.starts_with("segments/")).context("no segment")?;
        hub.download(&format!("{TILL}/{first}"))?;
        seen(began, json!([["getSegment", null]]))?;
        seen(at(5), json!([]))?;

        scene.rig.hubs[0].stop()?;
        shop.download(&format!("{TILL}/export.mp4?from={}&to={}", at(4).0, at(6).0))?;
        scene.rig.kill_agent(0)?;
        scene.rig.start_agent(0)?;
        hub.start()?;
        seen(at(5), json!([["export", "shop-1"]]))
    });
}

#[test]
fn one_command_limits_both_copies_and_the_site_that_keeps_more_is_named() {
    play(&["shop-1", "shop-2", "later"].map(|id| site(id, vec![camera(CAMERA)])), &QUICK, |scene| {
        let (hub, shops) = (&scene.rig.hubs[0], &scene.rig.sites);
        shops[0].change(|text| text.replace("\n[fleet]\n", "\n[fleet]\nshorten_after_s = 1\n"))?;
        shops[1].change(|text| {
            text.replace("\n[fleet]\n", "\n[fleet]\nshorten_after_s = 1\nkeep_days_min = 2\n")
        })?;
        hub.set_wait(0)?;
        scene.rig.start_hub()?;
        (0..2).try_for_each(|at| scene.rig.start_agent(at))?;
        eventually("the preview names the site with the longer floor", PATIENCE, || {
            let notes =
                hub.holdfast("retention set --default --days 3 --everywhere --dry-run")?["notes"].take();
            let floor = notes
                .as_array()
                .into_iter()
                .flatten()
                .map(Value::to_string)
                .find(|note| note.contains("7 days instead of 3"));
            ensure!(
                floor.is_some_and(|note| note.contains("shop-1") && !note.contains("shop-2")),
                "{notes:#}"
            );
            Ok(())
        })?;
        let longer = |path: &str, expected: Value| {
            await_rows(|| Ok(hub.get(path)?["kept_longer"].take()), ["site", "kept_days"], &expected)
        };
        hub.holdfast("retention set --default --days 30 --yes")?;
        longer("/status", json!([["shop-1", null], ["shop-2", null]]))?;
        hub.holdfast("retention set --default --days 3 --everywhere --yes")?;
        longer("/status", json!([["shop-1", 7.0]]))?;
        longer("/report", json!([["shop-1", 7.0]]))?;
        hub.holdfast("retention set shop-1 --days 7 --everywhere --yes")?;
        longer("/status", json!([]))?;
        scene.rig.start_agent(2)?;
        eventually("a site that joins later has the default", PATIENCE, || {
            let settings = hub.get("/sites/later/settings")?["combined"].take();
            ensure!(
                settings["hub_keep_days_max"] == 3.0 && settings["site"]["footage"]["keep_days_max"] == 3.0,
                "{settings}"
            );
            Ok(())
        })?;

        let answer = hub.holdfast("retention set --default --days 90")?["message"].to_string();
        ensure!(
            answer.contains("which wins: shop-1.") && answer.contains("own copies for 3 days"),
            "{answer}"
        );
        let at_hub =
            |site: &str| anyhow::Ok(hub.holdfast(&format!("site settings {site}"))?["applied"][0].take());
        for (site, days, source) in
            [("shop-1", "7", "site"), ("shop-2", "90", "hub_default"), ("later", "90", "hub_default")]
        {
            let found = at_hub(site)?;
            ensure!(
                found["key"] == "hub_keep_days_max" && found["value"] == days && found["source"] == source,
                "{found}"
            );
        }
        Ok(())
    });
}

/// The steps are in `ops/web/browser/officer.spec.ts`.
#[test]
#[ignore = "long: three nodes and a browser"]
fn a_masked_copy_is_approved_and_handed_over_while_one_of_three_nodes_is_dead() -> anyhow::Result<()> {
    play_in(Cluster::with_cameras(three_nodes(), &[marked(CAMERA, 176), marked("office", 48)])?, |cluster| {
        let ([keeper, visited, dead], began) = (maker_first(cluster)?, wall());
        keeper.change(|text| {
            text.replace("#approvers = []", "approvers = [\"officer\"]\nrequired_for = \"recordings\"")
        })?;
        keeper.signal("HUP")?;
        dead.kill()?;
        cluster.await_recorded(keeper, 0, began, 25.0)?;
        let dir = &cluster.dir().join("browser");
        std::fs::create_dir(dir)?;
        let rig = json!({ "hub": visited.url(), "tokenFile": visited.token_file(), "programs": programs::sibling_binary("holdfast")?.parent() });
        browser::run_described("officer", dir, rig, visited.namespace.as_deref(), |action| {
            bail!("no action {action}")
        })
    });
    Ok(())
}
