//! Live, Timeline and cases show the best stream that the hub has. The steps are in `ops/web/browser/streams.spec.ts`.

use anyhow::{bail, ensure};
use holdfast_tests::browser;
use holdfast_tests::cluster::Cluster;
use holdfast_tests::scene::PATIENCE;
use serde_json::json;
use testbed::rig::{Rig, eventually};

use super::case_copies::maker_first;
use super::other_streams::shop_with_sub_stream;

#[test]
#[ignore = "long: three nodes and a browser; ops/test.sh --long"]
fn the_best_stream_is_shown_and_the_full_quality_fetched_while_one_of_three_nodes_is_dead()
-> anyhow::Result<()> {
    let mut cluster = shop_with_sub_stream()?;
    // The main stream makes about 0.5 Mbit/s, so a takeover has room only for the sub stream.
    for hub in &cluster.hubs {
        hub.change(|config| {
            let others = Vec::from_iter(config.lines().filter(|line| !line.starts_with("uplink_mbit")));
            others.join("\n").replace("\n[standby]\n", "\n[standby]\nuplink_mbit = 0.4\n")
        })?;
    }
    watch(&cluster).inspect_err(|_| cluster.keep_files())
}

fn watch(cluster: &Cluster) -> anyhow::Result<()> {
    Rig::start(cluster)?;
    let [_, dead, visited] = eventually("the site has a keeper", PATIENCE, || maker_first(cluster))?;
    let await_protected = || {
        eventually("a standby would record the sub stream", PATIENCE, || {
            let views = Vec::from_iter((0..3).filter_map(|hub| cluster.why(hub, 0).ok()));
            let protection = json!(Vec::from_iter(views.iter().map(|why| &why["protection"])));
            ensure!(protection.to_string().contains("SubStream"), "{protection}");
            Ok(())
        })
    };
    await_protected()?;
    dead.kill()?;
    let dir = &cluster.dir().join("browser");
    std::fs::create_dir(dir)?;
    let rig = json!({ "hub": visited.url(), "tokenFile": visited.token_file() });
    browser::run_described("streams", dir, rig, visited.namespace.as_deref(), |action| match action {
        "await-protected 0" => await_protected(),
        "kill-agent 0" => cluster.sites[0].kill().map(drop),
        _ => bail!("unknown action `{action}`"),
    })
}
