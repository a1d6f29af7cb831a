//! One token takes all that it can get through a node that passes its requests on, and another is still served.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{self, Cluster};
use holdfast_tests::scene::PATIENCE;
use ops::client::Client;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually};
use wire::clock::wall;

const HOUR: Duration = Duration::from_secs(3600);

fn operator(cluster: &Cluster, node: &Daemon, name: &str) -> anyhow::Result<Client> {
    let made = node.holdfast(&format!("token add {name} --role operator --export"))?;
    let file = node.token_file().with_file_name(name);
    std::fs::write(&file, made["token"].as_str().context("no token")?)?;
    Client::open_with_ca(&node.url(), &file, PATIENCE, &cluster.authority())
}

/// Posts until that is refused, and checks after how many.
fn flood(client: &Client, path: &str, share: u32, body: impl Fn(u32) -> Value) -> anyhow::Result<()> {
    let refused = (0..=share).find_map(|number| Some((number, client.post(path, &body(number)).err()?)));
    let (taken, refusal) = refused.with_context(|| format!("{path} has no share"))?;
    let is_named = refusal.to_string().contains(&format!("token flood has used up a share of {share} of"));
    ensure!(taken == share && is_named, "{path} after {taken}: {refusal:#}");
    Ok(())
}

#[test]
#[ignore = "long: three nodes, and a thousand requests that are each stored; ops/test.sh --long"]
fn a_flood_through_another_node_leaves_exports_fetches_and_silences_for_others() {
    cluster::play(3, 1, |cluster| {
        let keeper = cluster.vault_node(0)?;
        let (node, dead) = (&cluster.hubs[(keeper + 1) % 3], &cluster.hubs[(keeper + 2) % 3]);
        let (greedy, other) = (operator(cluster, node, "flood")?, operator(cluster, node, "guard")?);
        dead.kill()?;
        eventually("two nodes decide", PATIENCE, || {
            node.holdfast("alert silence shop-1 --for 1h").map(drop)
        })?;
        node.beside_api(|| {
            let (path, now) = ("/sites/shop-1/exports", wall());
            let mut export = json!({
                "cameras": ["till-1"], "from_us": now - HOUR * 2, "to_us": now - HOUR, "incomplete": true,
            });
            flood(&greedy, path, 90, |_| export.clone())?;
            (export["to_us"], export["case"]) = (json!(wall()), json!({ "number": "7", "reason": "theft" }));
            let created = other.post(path, &export)?;
            let case = format!("/exports/{}", created["export"]["id"].as_str().context("no id")?);
            eventually("the case is done", PATIENCE, || {
                let job = other.get(&case)?;
                ensure!(job["state"] == "done", "{job}");
                Ok(())
            })?;

            let silence =
                |number| json!({ "site": "shop-1", "until_us": now + HOUR, "note": format!("{number}") });
            flood(&greedy, "/silences", 900, silence)?;
            other.post("/silences", &silence(0)).map(drop)
        })?;

        // Fetches from a site that is down stay in progress.
        cluster.sites[0].kill()?;
        node.beside_api(|| {
            let path = "/sites/shop-1/cameras/till-1/fetch";
            let fetch = |_| json!({ "from_us": wall() - HOUR, "to_us": wall() });
            flood(&greedy, path, 58, fetch)?;
            other.post(path, &fetch(0)).map(drop)
        })
    });
}
