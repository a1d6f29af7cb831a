//! Any hub node finds the events of all sites, as far as rights, retention and dead nodes allow.

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{CAMERA, play};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually, wait_until};

/// Waits until a page has these texts, and names `elsewhere` other places.
fn await_page(node: &Daemon, path: &str, texts: &[&str], elsewhere: usize) -> anyhow::Result<Value> {
    let mut page = Value::Null;
    let waited = wait_until("the page is as expected", PATIENCE, || {
        page = node.get(path)?;
        let found = page["events"].as_array().context("no events")?.iter().map(|event| &event["text"]);
        Ok(json!(found.collect::<Vec<_>>()) == json!(texts)
            && page["elsewhere"].as_array().map(Vec::len) == Some(elsewhere))
    });
    waited.with_context(|| format!("{path} at {} is {page:#}", node.name))?;
    Ok(page)
}

#[test]
fn every_node_finds_the_events_of_all_sites_and_names_a_dead_node() {
    play(3, 2, |cluster| {
        let keepers = [cluster.vault_node(0)?, cluster.vault_node(1)?];
        ensure!(keepers[0] != keepers[1], "both sites are kept by one node");
        let third = &cluster.hubs[3 - keepers[0] - keepers[1]];
        for (site, text, start) in
            [(0, "old", "-72h"), (0, "held", "-48h"), (1, "two", "-2m"), (0, "one", "-1m")]
        {
            let path = format!("/sites/{}/cameras/{CAMERA}/events", cluster.sites[site].name);
            cluster.sites[site].post(&path, &json!({ "kind": "sale", "text": text, "start": start }))?;
        }
        let range = format!("from={}", wire::clock::wall().0 - 96 * 3_600_000_000);
        let (all, marks) = (format!("/events?{range}"), format!("/sites/shop-1/event-marks?{range}"));
        for node in &cluster.hubs {
            let first = await_page(node, &format!("{all}&limit=2"), &["one", "two"], 0)?;
            let next = first["next"].as_str().context("no next page")?;
            await_page(node, &format!("{all}&after={next}"), &["held", "old"], 0)?;
            let marks = node.get(&marks)?;
            ensure!(marks["cameras"][0]["marks"].as_array().map(Vec::len) == Some(3), "{marks:#}");
        }

        let grant = json!({ "role": "viewer", "scope": { "sites": ["shop-2"] } });
        let created = third.post("/tokens", &json!({ "name": "wall", "days": 1, "grants": [grant] }))?;
        let token = created["token"].as_str().context("no token")?;
        let as_viewer = |path: &str| {
            let mut curl = std::process::Command::new("curl");
            curl.args(["-sS", "--noproxy", "*", "-m", "30", "--cacert"]).arg(cluster.authority());
            curl.args([
                "-H",
                &format!("Authorization: Bearer {token}"),
                &format!("{}/api/v1{path}", third.url()),
            ]);
            third.beside_api(|| Ok(serde_json::from_slice::<Value>(&curl.output()?.stdout)?))
        };
        let seen = as_viewer(&all)?;
        ensure!(seen["events"][0]["text"] == "two" && !seen.to_string().contains("shop-1"), "{seen:#}");
        for path in [&format!("{all}&site=shop-1"), &marks] {
            ensure!(as_viewer(path)?["status"] == 403, "a viewer of shop-2 gets {path}");
        }

        third.holdfast("hold add shop-1 --from=-49h --to=-47h --until +2h --reason theft")?;
        third.holdfast("retention set shop-1 --days 1 --yes")?;
        await_page(third, &all, &["one", "two", "held"], 0)?;
        let entries = third.get(&format!("/sites/shop-1/cameras/{CAMERA}/events?{range}&kind=typed"))?;
        ensure!(entries["events"].as_array().map(Vec::len) == Some(2), "{entries:#}");

        let dead = &cluster.hubs[keepers[0]];
        dead.kill()?;
        let page = await_page(third, &all, &["two"], 2)?;
        let why = page["elsewhere"][0].to_string();
        ensure!(why.contains("shop-1") && why.contains(&dead.name), "{page:#}");
        ensure!(third.get(&marks)?["elsewhere"].is_string());

        // Nobody knows of an event that a node takes in the keeper's place, until it has passed it on.
        let (path, sale) =
            (format!("/sites/shop-1/cameras/{CAMERA}/events"), json!({ "kind": "sale", "text": "late" }));
        let living = &cluster.hubs[keepers[1]];
        eventually("another node takes the event", PATIENCE, || third.post(&path, &sale))?;
        ensure!(living.get(&all)?["events"][0]["text"] == "late");
        third.kill()?;
        dead.start()?;
        wait_until("the keeper is back", PATIENCE, || Ok(living.get(&all)?.to_string().contains("held")))?;
        let page = await_page(living, &format!("{all}&site=shop-1"), &["one", "held"], 1)?;
        for answer in [&page, &living.get(&marks)?, &living.get(&format!("{path}?{range}"))?] {
            ensure!(answer["elsewhere"].to_string().contains(&third.name), "{answer:#}");
        }
        third.start()?;
        await_page(third, &all, &["late", "one", "two", "held"], 0)?;
        cluster.stop()
    });
}
