//! Where footage is: sites are spread, vaults move, nodes are drained or lost, and no frame goes missing.

use std::net::SocketAddr;
use std::path::PathBuf;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play, play_in};
use holdfast_tests::rot;
use holdfast_tests::scene::{PATIENCE, number};
use testbed::rig::{Daemon, eventually, wait_until};

fn refused(hub: &Daemon, line: &str, why: &str) -> anyhow::Result<()> {
    let answer = hub.holdfast_of(None, line)?;
    ensure!(!answer.succeeded && answer.json.to_string().contains(why), "`{line}`: {answer:?}");
    Ok(())
}

/// Waits until the site uploads to the node, and that has nothing left to get.
fn await_in_sync(cluster: &Cluster, node: usize, site: usize) -> anyhow::Result<()> {
    let (hub, machine) = (&cluster.hubs[node], &cluster.sites[site]);
    let path = format!("/sites/{}/reconcile", machine.name);
    wait_until("the site is in sync with its keeper", PATIENCE, || {
        let uplink = machine.get("/status")?["uplink"].clone();
        let is_there = uplink["hub"]
            .as_str()
            .and_then(|at| at.parse::<SocketAddr>().ok())
            .is_some_and(|at| at.ip().to_canonical() == hub.address());
        let is_equal = |daemon: &Daemon| daemon.get(&path).is_ok_and(|backlog| backlog["equal"] == true);
        Ok(is_there && uplink["unacked"] == 0 && is_equal(hub) && is_equal(machine))
    })
    .map(drop)
}

/// The segment files of a site that a machine has itself.
fn files(machine: &Daemon, site: &str) -> anyhow::Result<Vec<PathBuf>> {
    let mut names = rot::names(&machine.store)?;
    names.retain(|name| name.iter().any(|folder| folder == site));
    Ok(names)
}

fn has_all(machine: &Daemon, site: &str, wanted: &[PathBuf]) -> anyhow::Result<bool> {
    let there = files(machine, site)?;
    Ok(wanted.iter().all(|name| there.contains(name)))
}

#[test]
fn sites_are_spread_and_moved_and_lose_nothing_when_one_node_is_drained_and_another_lost() {
    play(3, 2, |cluster| {
        let [drained, lost] = [cluster.vault_node(0)?, cluster.vault_node(1)?];
        ensure!(drained != lost, "both sites are kept by node {lost}");
        let last = 3 - drained - lost;
        let name = |node: usize| cluster.hubs[node].name.clone();
        let mut older = Vec::new();
        for (site, keeper) in [drained, lost].into_iter().enumerate() {
            let (hub, site) = (&cluster.hubs[keeper], &cluster.sites[site].name);
            wait_until("the keeper has two segments", PATIENCE, || Ok(files(hub, site)?.len() >= 2))?;
            older.push(files(hub, site)?);
            cluster.hubs[last].holdfast(&format!("vault move {site} --to {}", name(last)))?;
        }
        refused(&cluster.hubs[last], &format!("vault move shop-1 --to {}", name(last)), "already")?;
        for (site, older) in older.iter().enumerate() {
            await_in_sync(cluster, last, site)?;
            let moved = files(&cluster.hubs[last], &cluster.sites[site].name)?;
            ensure!(
                !older.iter().any(|file| moved.contains(file)),
                "older footage was sent again: {moved:?}"
            );
        }

        let remove = format!("node remove {} --dry-run", name(drained));
        refused(&cluster.hubs[last], &remove, "holdfast node drain")?;
        let drain = format!("node drain {}", name(drained));
        let planned = cluster.hubs[last].holdfast(&format!("{drain} --dry-run"))?;
        ensure!(
            number(&planned["drain"]["bytes_left"])? > 0 && planned["drain"]["draining"] == false,
            "{planned:#}"
        );
        cluster.hubs[last].holdfast(&format!("{drain} --timeout 60"))?;
        ensure!(has_all(&cluster.hubs[last], "shop-1", &older[0])?, "the drain has left footage behind");
        refused(&cluster.hubs[drained], &remove, "--two-voters")?;
        cluster.hubs[drained].holdfast(&format!("{remove} --two-voters"))?;

        cluster.hubs[lost].kill()?;
        let remove = format!("node remove {} --lost", name(lost));
        let planned = cluster.hubs[last].holdfast(&format!("{remove} --dry-run"))?;
        ensure!(
            planned["lost"][0]["site"] == "shop-2" && planned["lost"][0]["extent"] == "nothing",
            "{planned:#}"
        );
        ensure!(
            cluster.hubs[last].holdfast(&remove)?["lost"] == planned["lost"],
            "the dry run said {planned:#}"
        );
        wait_until("the site sends what the lost node had", PATIENCE, || {
            has_all(&cluster.hubs[last], "shop-2", &older[1])
        })?;
        (0..2).try_for_each(|site| await_in_sync(cluster, last, site))?;
        cluster.stop()?;
        for (site, account) in cluster.account_in(|machine| machine.name == name(last))? {
            ensure!(account.holes.is_empty(), "{site}: {:?}", account.holes);
        }
        Ok(())
    });
}

#[test]
#[ignore = "long: sites wait 20 s for their keeper; ops/test.sh --long"]
fn new_footage_leaves_a_dead_keeper_and_old_footage_follows_only_once_that_is_declared_lost() {
    play(3, 1, |cluster| {
        let (at, site) = (cluster.vault_node(0)?, &cluster.sites[0]);
        let [keeper, one, other] = [0, 1, 2].map(|next| &cluster.hubs[(at + next) % 3]);
        wait_until("the keeper has two segments", PATIENCE, || Ok(files(keeper, "shop-1")?.len() >= 2))?;
        let older = files(keeper, "shop-1")?;
        cluster.await_recorded(keeper, 0, wire::clock::wall(), 8.0)?;
        let died = keeper.kill()?;
        let has_footage = |node: &&Daemon| files(node, "shop-1").is_ok_and(|files| !files.is_empty());
        let took =
            wait_until("another node gets footage", PATIENCE, || Ok([one, other].iter().any(has_footage)))?;
        eprintln!("new footage reached another node after {took:.1?}");
        let next = cluster.keeper(0)?;
        let successor = &cluster.hubs[next];
        let since_death =
            format!("/sites/shop-1/cameras/{CAMERA}/coverage?from={}&to={}", died.0, died.0 + 20_000_000);
        wait_until("it has the time of the outage too", PATIENCE, || {
            Ok(successor.get(&since_death)?["recorded_s"].as_f64() > Some(19.9))
        })?;
        let is_sent_again =
            |node: &Daemon| anyhow::Ok(files(node, "shop-1")?.iter().any(|file| older.contains(file)));
        wait_until("the site has sent all", PATIENCE, || Ok(site.get("/status")?["uplink"]["unacked"] == 0))?;
        ensure!(!is_sent_again(successor)?, "older footage was sent again");

        // The third node knows what the dead one has, even after a restart.
        let third = &cluster.hubs[3 - at - next];
        third.kill()?;
        third.start()?;
        eventually("the site moves on", PATIENCE, || {
            third.holdfast(&format!("vault move shop-1 --to {}", third.name))
        })?;
        wait_until("the third node gets footage", PATIENCE, || Ok(files(third, "shop-1")?.len() >= 3))?;
        ensure!(!is_sent_again(third)?, "older footage was sent again after a restart");

        third.remove_lost(keeper)?;
        wait_until("the site sends what the lost node had", PATIENCE, || has_all(third, "shop-1", &older))?;
        await_in_sync(cluster, 3 - at - next, 0)
    });
}

#[test]
#[ignore = "long: sites wait 20 s for their keeper; ops/test.sh --long"]
fn a_new_keeper_calls_nothing_a_gap_that_a_cut_off_keeper_may_have_accepted() {
    let cluster = Cluster::new(Layout { hubs: 3, sites: 1, ..Layout::default() }).unwrap();
    play_in(cluster.without_standbys().unwrap(), |cluster| {
        let (at, site) = (cluster.vault_node(0)?, &cluster.sites[0]);
        let [keeper, one, other] = [0, 1, 2].map(|next| &cluster.hubs[(at + next) % 3]);
        for node in [one, other] {
            node.cut(keeper)?;
            node.cut(site)?;
        }
        let successor = eventually("the majority moves the site", PATIENCE, || {
            let id = one.get("/control")?["sites"]["shop-1"]["vault"].as_u64().context("no keeper")?;
            Some(&cluster.hubs[id as usize - 1]).filter(|node| node.name != keeper.name).context("not yet")
        })?;
        let moved = wire::clock::wall();
        cluster.await_recorded(keeper, 0, moved, 4.0)?;
        let path =
            format!("/sites/shop-1/cameras/{CAMERA}/coverage?from={}&to={}", moved.0, moved.0 + 4_000_000);
        let spans = successor.get(&path)?["spans"].take();
        let states = Vec::from_iter(spans.as_array().context("no spans")?.iter().map(|span| &span["state"]));
        ensure!(states == ["elsewhere"], "{spans:#}");
        let fetch = serde_json::json!({ "stream": "main", "from_us": moved.0, "to_us": moved.0 + 4_000_000 });
        successor.post(&format!("/sites/shop-1/cameras/{CAMERA}/fetch"), &fetch)?;

        [keeper, one, other, site].into_iter().try_for_each(Daemon::heal)?;
        cluster.await_recorded(successor, 0, moved, 4.0)
    });
}

#[test]
#[ignore = "long: a takeover, a restore and three changes of the keeper; ops/test.sh --long"]
fn a_site_sends_back_what_a_lost_standby_recorded_and_is_repaired_from_a_former_keeper() {
    play(3, 1, |cluster| {
        let (lost, site) = (cluster.vault_node(0)?, &cluster.sites[0]);
        let others = [(lost + 1) % 3, (lost + 2) % 3];
        site.kill()?;
        ensure!(cluster.await_standby((lost, 0))? == lost, "the standby is on the keeper");
        let taken = wire::clock::wall();
        cluster.await_recorded(&cluster.hubs[lost], 0, taken, 5.0)?;
        cluster.start_agent(0)?;
        cluster.await_home(0)?;
        wait_until("the site has restored it", PATIENCE, || {
            Ok(number(&site.get("/status")?["uplink"]["restore"]["restored_segments"])? >= 2)
        })?;
        let at_site = files(site, "shop-1")?;
        cluster.hubs[lost].kill()?;
        cluster.hubs[others[0]].holdfast(&format!("node remove {} --lost", cluster.hubs[lost].name))?;
        let keeper = number(&cluster.why(others[0], 0)?["known"]["vault"])? as usize - 1;
        await_in_sync(cluster, keeper, 0)?;
        ensure!(has_all(&cluster.hubs[keeper], "shop-1", &at_site)?, "in sync without the standby's footage");

        let next = others[0] + others[1] - keeper;
        cluster.hubs[next].holdfast(&format!("vault move shop-1 --to {}", cluster.hubs[next].name))?;
        await_in_sync(cluster, next, 0)?;
        let copied = files(&cluster.hubs[next], "shop-1")?;
        ensure!(
            at_site.iter().any(|file| copied.contains(file)),
            "the standby's footage hasn't followed the vault"
        );
        let only_at_former = at_site.iter().find(|file| !copied.contains(file)).context("all was copied")?;
        std::fs::remove_file(site.store.join(only_at_former))?;
        site.ask(|client| rot::scrub(&client, PATIENCE))?;
        wait_until("the site has it again", PATIENCE, || has_all(site, "shop-1", &at_site))?;

        let meanwhile = files(&cluster.hubs[next], "shop-1")?;
        cluster.hubs[next].holdfast(&format!("node drain {} --timeout 60", cluster.hubs[next].name))?;
        ensure!(has_all(&cluster.hubs[keeper], "shop-1", &meanwhile)?, "the drain has left footage behind");
        cluster.hubs[next].holdfast(&format!("node drain {} --cancel", cluster.hubs[next].name))?;
        await_in_sync(cluster, keeper, 0)
    });
}
