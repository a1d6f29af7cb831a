//! A line that is too thin is one problem at every node and at the site, until an operator accepts it.

use std::process::Command;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_in};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{CameraPlan, Daemon, eventually};

fn set_line(site: &Daemon, kbit: u32) -> anyhow::Result<()> {
    let namespace = site.namespace.as_deref().context("a site has a namespace")?;
    let words =
        format!("-n {namespace} qdisc replace dev lan root tbf rate {kbit}kbit burst 16kb latency 200ms");
    ensure!(Command::new("tc").args(words.split(' ')).status()?.success());
    Ok(())
}

fn await_problems_of_site(daemons: &[&Daemon], expected: &[&str]) -> anyhow::Result<()> {
    eventually("all have the same problems with the site", 3 * PATIENCE, || {
        for daemon in daemons {
            let status = daemon.get("/status")?;
            let problems = status["problems"].as_array().context("a status has problems")?;
            let kinds = problems.iter().filter(|one| one["site"] == "shop-1").map(|one| &one["kind"]);
            ensure!(
                json!(Vec::from_iter(kinds)) == json!(expected),
                "{}: {problems:?} {}",
                daemon.name,
                status["lines"]
            );
        }
        Ok(())
    })
}

fn await_takeover_kbit(node: &Daemon, range: std::ops::RangeInclusive<u64>) -> anyhow::Result<Value> {
    eventually("a takeover counts on the line's rate", 3 * PATIENCE, || {
        let line = node.get("/sites/shop-1/why")?["line"].take();
        ensure!(
            line["takeover"]["rate_bps"].as_u64().is_some_and(|bps| range.contains(&(bps / 1000))),
            "{line}"
        );
        Ok(line)
    })
}

#[test]
#[ignore = "long: a site reports what its line has carried over 30 s"]
fn a_thin_line_is_one_problem_until_it_is_accepted_and_again_when_it_gets_worse() {
    let cameras =
        [CAMERA, "till-2", "till-3"].map(|id| CameraPlan::new(id, "size=640x360,fps=10,gop=10,kbit=1000"));
    let cluster = Cluster::with_cameras(Layout { hubs: 3, sites: 1, ..Layout::default() }, &cameras).unwrap();
    play_in(cluster, |cluster| {
        let at = cluster.vault_node(0)?;
        let [keeper, other, dead] = [0, 1, 2].map(|next| &cluster.hubs[(at + next) % 3]);
        let site = &cluster.sites[0];
        set_line(site, 2000)?;
        await_problems_of_site(&[keeper, other, dead, site], &["line_too_thin"])?;
        dead.kill()?;
        eventually("the cameras' rates are measured", 3 * PATIENCE, || {
            let line = await_takeover_kbit(other, 1500..=2100)?;
            ensure!(line["takeover"]["in_main_stream"] == 1 && line["takeover"]["left_out"] == 2, "{line}");
            Ok(())
        })?;
        let url = format!("rtsp://{}:8554/{CAMERA}", site.address());
        for daemon in [other, site] {
            let added =
                daemon.holdfast(&format!("camera add shop-1 till-4 --url {url}?again --force --dry-run"))?;
            ensure!(added["line_warning"].as_str().is_some_and(|text| text.contains("outgrow")), "{added}");
        }

        eventually("a leader takes the request", PATIENCE, || other.holdfast("site accept-line shop-1"))?;
        await_problems_of_site(&[keeper, other, site], &[])?;
        ensure!(other.get("/audit")?.to_string().contains("is accepted until it gets worse"));
        set_line(site, 1000)?;
        await_problems_of_site(&[keeper, other, site], &["line_too_thin"])?;
        await_takeover_kbit(other, 600..=1100)?;

        site.kill()?;
        keeper.kill()?;
        keeper.start()?;
        await_takeover_kbit(keeper, 600..=1100)?;
        let fleet = cluster.dir().join("fleet.toml");
        std::fs::write(&fleet, "[[site]]\nid = \"shop-1\"\nuplink_mbit = 5\n")?;
        eventually("the fleet is applied", PATIENCE, || {
            other.holdfast(&format!("apply {} --yes", fleet.display()))
        })?;
        ensure!(await_takeover_kbit(keeper, 5000..=5000)?["stated_bps"] == json!(5_000_000));
        Ok(())
    });
}
