//! Footage that is lost with a site's disk or with a hub node is called lost, for as long as it is.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{self, CAMERA, Cluster, Layout};
use holdfast_tests::scene::{PATIENCE, QUICK, Side, camera, ends, number, play, site, spans};
use serde_json::{Value, json};
use testbed::rig::{CameraPlan, Daemon, eventually};
use wire::clock::wall;
use wire::{ReplicationMode, UnixMicros};

type Period = (UnixMicros, UnixMicros);

fn coverage(hub: &Daemon, camera: &str, (from, to): Period) -> anyhow::Result<Value> {
    hub.get(&format!("/sites/shop-1/cameras/{camera}/coverage?from={}&to={}", from.0, to.0))
}

/// The next whole segment of a camera that the hub lists in this state.
fn next_segment(hub: &Daemon, camera: &str, state: &str) -> anyhow::Result<Period> {
    let since = wall();
    eventually(&format!("a segment of {camera} is {state}"), PATIENCE, || {
        let coverage = coverage(hub, camera, (since, wall()))?;
        let is_new = |span: &&Value| span["state"] == state && !span["seq"].is_null() && ends(span).0 > since;
        spans(&coverage)?.iter().find(is_new).map(ends).with_context(|| coverage.to_string())
    })
}

/// `what` is a state, or the cause of a gap.
fn await_all(hub: &Daemon, camera: &str, period: Period, what: &str) -> anyhow::Result<()> {
    eventually(&format!("{} calls the footage of {camera} {what}", hub.name), PATIENCE, || {
        let coverage = coverage(hub, camera, period)?;
        ensure!(
            spans(&coverage)?.iter().all(|span| span["state"] == what || span["cause"] == what),
            "{coverage:#}"
        );
        Ok(())
    })
}

fn hold(hub: &Daemon, camera: &str, (from, to): Period, dry_run: bool) -> anyhow::Result<Value> {
    let until = wall() + Duration::from_secs(86_400);
    let hold = json!({
        "cameras": [camera], "from_us": from, "to_us": to, "until_us": until, "reason": "theft", "dry_run": dry_run,
    });
    hub.post("/sites/shop-1/holds", &hold)
}

fn await_holds(hub: &Daemon, states: &[&str]) -> anyhow::Result<()> {
    eventually(&format!("the holds are {states:?} at {}", hub.name), PATIENCE, || {
        let list = hub.get("/holds")?;
        let holds = list["holds"].as_array().context("no holds are listed")?;
        ensure!(
            holds.iter().map(|hold| hold["state"].as_str()).eq(states.iter().copied().map(Some)),
            "{list:#}"
        );
        Ok(())
    })
}

fn ensure_listed_as_lost(hub: &Daemon, camera: &str, period: Period) -> anyhow::Result<()> {
    let gaps = hub.get(&format!("/gaps?from={}&to={}", period.0.0, period.1.0))?;
    let [gap] = &gaps["gaps"].as_array().context("no gaps are listed")?[..] else {
        anyhow::bail!("{gaps:#}")
    };
    ensure!(gap["camera"] == camera && gap["cause"] == "disk_lost", "{gaps:#}");
    let planned = hold(hub, camera, period, true)?;
    let found = &planned["found"][format!("{camera}/main")];
    ensure!(found["at_site"]["segments"] == 0 && found["seconds"]["disk_lost"].is_number(), "{planned:#}");
    ensure!(planned["message"].as_str().is_some_and(|message| message.contains("lost")), "{planned:#}");
    Ok(())
}

#[test]
fn footage_that_was_only_on_a_sites_former_disk_is_lost_until_that_disk_is_back() {
    let on_demand = CameraPlan { replicate: ReplicationMode::OnDemand, ..camera("yard-1") };
    play(&[site("shop-1", vec![camera("till-1"), on_demand])], &QUICK, |scene| {
        scene.start()?;
        let (hub, agent) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
        let first = next_segment(hub, "yard-1", "at_site")?;
        await_all(hub, "till-1", first, "recorded")?;
        hold(hub, "yard-1", first, false)?;
        hold(hub, "till-1", first, false)?;
        await_holds(hub, &["confirmed", "confirmed"])?;

        agent.kill()?;
        std::fs::rename(&agent.archive, scene.file("first-disk"))?;
        scene.rig.start_agent(0)?;
        await_all(hub, "yard-1", first, "disk_lost")?;
        ensure_listed_as_lost(hub, "yard-1", first)?;
        await_holds(hub, &["lost", "confirmed"])?;
        let range = coverage(hub, "yard-1", first)?;
        let (from, to) = (range["from"].as_str().context("from")?, range["to"].as_str().context("to")?);
        let fetched = scene.holdfast(
            Side::Hub,
            0,
            &["fetch", "shop-1/yard-1", "--from", from, "--to", to, "--timeout", "60"],
        )?;
        ensure!(fetched["ok"] == false && fetched["done"] == true, "{fetched:#}");
        ensure!(number(&fetched["lost"]["segments"])? > 0 && fetched["left"]["segments"] == 0, "{fetched:#}");
        let second = next_segment(hub, "yard-1", "at_site")?;

        // The empty disk may have been a clone's, so the hub has given nothing up, not even the fetch.
        agent.kill()?;
        std::fs::rename(&agent.archive, scene.file("second-disk"))?;
        std::fs::rename(scene.file("first-disk"), &agent.archive)?;
        scene.rig.start_agent(0)?;
        await_all(hub, "yard-1", first, "recorded")?;
        await_holds(hub, &["confirmed", "confirmed"])?;
        await_all(hub, "yard-1", second, "disk_lost")
    });
}

/// Returns the microseconds of a period that the report on all sites calls recorded and missing at the shop.
fn reported(hub: &Daemon, (from, to): Period) -> anyhow::Result<[i64; 2]> {
    let report = hub.get(&format!("/report?from={}&to={}", from.0, to.0))?;
    let seconds = |key: &str| report["sites"][0][key].as_f64().with_context(|| report.to_string());
    Ok([seconds("recorded_s")?, seconds("missing_s")?].map(|seconds| (seconds * 1e6).round() as i64))
}

fn length_us((from, to): Period) -> i64 {
    to.0 - from.0
}

#[test]
fn footage_that_a_snapshot_has_undone_or_that_a_revoked_recorder_has_is_missing_in_the_report() {
    let on_demand = CameraPlan { replicate: ReplicationMode::OnDemand, ..camera("yard-1") };
    play(&[site("shop-1", vec![on_demand])], &QUICK, |scene| {
        scene.start()?;
        let (hub, agent) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
        let before = next_segment(hub, "yard-1", "at_site")?;
        agent.signal("STOP")?;
        let copied = Command::new("cp").arg("-a").arg(&agent.archive).arg(scene.file("snapshot")).status()?;
        agent.signal("CONT")?;
        ensure!(copied.success(), "the snapshot wasn't taken");
        let undone = next_segment(hub, "yard-1", "at_site")?;
        ensure!(reported(hub, undone)? == [length_us(undone), 0], "it isn't reported as recorded");

        agent.kill()?;
        std::fs::remove_dir_all(&agent.archive)?;
        std::fs::rename(scene.file("snapshot"), &agent.archive)?;
        scene.rig.start_agent(0)?;
        await_all(hub, "yard-1", undone, "disk_lost")?;
        await_all(hub, "yard-1", before, "at_site")?;
        ensure!(reported(hub, undone)? == [0, length_us(undone)], "it is still reported as recorded");

        agent.kill()?;
        hub.holdfast("revoke shop-1")?;
        await_all(hub, "yard-1", before, "disk_lost")?;
        ensure_listed_as_lost(hub, "yard-1", before)?;
        ensure!(reported(hub, before)? == [0, length_us(before)], "it is still reported as recorded");
        Ok(())
    });
}

#[test]
fn a_node_with_an_empty_vault_knows_what_it_has_lost_and_what_had_expired() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.rig.hubs[0].set_wait(0)?;
        scene.start()?;
        let (hub, agent) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
        let expired = next_segment(hub, "till-1", "recorded")?;
        hub.holdfast("retention set shop-1 --days 0.0001 --yes")?;
        await_all(hub, "till-1", expired, "expired")?;
        hub.holdfast("retention set shop-1 --days 30 --yes")?;
        ensure!(reported(hub, expired)? == [length_us(expired), 0], "expiry has changed the report");
        let held = next_segment(hub, "till-1", "recorded")?;
        hold(hub, "till-1", held, false)?;
        await_holds(hub, &["confirmed"])?;
        // By then the node has written down what has expired.
        next_segment(hub, "till-1", "recorded")?;

        agent.kill()?;
        hub.kill()?;
        std::fs::remove_dir_all(&hub.store)?;
        hub.start()?;
        await_all(hub, "till-1", held, "disk_lost")?;
        await_holds(hub, &["lost"])?;

        scene.rig.start_agent(0)?;
        await_all(hub, "till-1", held, "recorded")?;
        await_holds(hub, &["confirmed"])?;
        await_all(hub, "till-1", expired, "expired")?;
        ensure!(reported(hub, expired)? == [length_us(expired), 0], "the empty vault has changed the report");
        hub.holdfast("site remove shop-1 --running")?;
        ensure!(reported(hub, held)? == [length_us(held), 0], "the closed shop has left the report");
        Ok(())
    });
}

#[test]
#[ignore = "long: a hub of three nodes for one report; ops/test.sh --long"]
fn a_dead_node_that_a_site_was_moved_to_makes_only_its_own_time_unknown() {
    cluster::play_with(three_nodes(), |cluster| {
        let keeper = cluster.keeper(0)?;
        let [former, new] = [0, 1].map(|next| &cluster.hubs[(keeper + next) % 3]);
        let earlier = next_segment(former, CAMERA, "recorded")?;
        next_segment(former, CAMERA, "recorded")?;
        former.holdfast(&format!("vault move shop-1 --to {}", new.name))?;
        eventually("the site has moved", PATIENCE, || {
            ensure!(cluster.keeper(0)? != keeper, "it hasn't");
            Ok(())
        })?;
        let moved = wall();
        // Nodes tell each other every 5 s how far back they go.
        while next_segment(new, CAMERA, "recorded")?.1.since(moved) < Duration::from_secs(12) {}
        let two_days = (earlier.1 - Duration::from_secs(2 * 86_400), earlier.1);
        let before = reported(former, two_days)?;
        new.kill()?;
        let report = former.get(&format!("/report?from={}&to={}", two_days.0.0, two_days.1.0))?;
        ensure!(
            report["sites"][0]["unknown_s"] == 0.0 && reported(former, two_days)? == before,
            "{before:?}: {report:#}"
        );
        Ok(())
    });
}

/// Returns held footage that only the dead keeper and the dead site have, and the nodes, that keeper first.
fn kill_site_and_keeper(cluster: &Cluster) -> anyhow::Result<(Period, [&Daemon; 3])> {
    let keeper = cluster.keeper(0)?;
    let nodes = [0, 1, 2].map(|next| &cluster.hubs[(keeper + next) % 3]);
    let footage = next_segment(nodes[0], CAMERA, "recorded")?;
    hold(nodes[0], CAMERA, footage, false)?;
    await_holds(nodes[1], &["confirmed"])?;
    nodes[0].kill()?;
    cluster.sites[0].kill()?;
    eventually("the node is revoked", PATIENCE, || {
        nodes[1].holdfast(&format!("node revoke {} --lost", nodes[0].name))
    })?;
    Ok((footage, nodes))
}

fn three_nodes() -> Layout {
    Layout { hubs: 3, sites: 1, one_camera: true, ..Layout::default() }
}

#[test]
fn footage_of_a_lost_node_is_lost_until_the_site_sends_it_again() {
    cluster::play_with(three_nodes(), |cluster| {
        let (footage, [_, one, other]) = kill_site_and_keeper(cluster)?;
        for hub in [one, other] {
            await_all(hub, CAMERA, footage, "disk_lost")?;
            eventually("it is listed as lost", PATIENCE, || ensure_listed_as_lost(hub, CAMERA, footage))?;
            await_holds(hub, &["lost"])?;
        }
        ensure!(!one.holdfast_of(None, "hold list")?.succeeded, "`holdfast hold list` says that all is well");

        cluster.start_agent(0)?;
        await_all(other, CAMERA, footage, "recorded")?;
        await_holds(other, &["confirmed"])?;
        let earlier = (footage.0 - Duration::from_secs(3600), footage.0 - Duration::from_secs(1800));
        await_all(other, CAMERA, earlier, "not_scheduled")
    });
}

#[test]
#[ignore = "long: a second hub of three nodes for a variant; ops/test.sh --long"]
fn footage_of_a_lost_node_stays_lost_if_the_site_returns_with_an_empty_disk_or_is_revoked() {
    cluster::play_with(three_nodes(), |cluster| {
        let (footage, [_, one, other]) = kill_site_and_keeper(cluster)?;
        std::fs::remove_dir_all(&cluster.sites[0].archive)?;
        // With its disk the site has forgotten all nodes but the one in its file, which may be the lost one.
        if !cluster.hubs[0].is_running() {
            let (lost, living) = (format!("{}:", cluster.hubs[0].address()), format!("{}:", one.address()));
            cluster.sites[0].change(|text| text.replace(&lost, &living))?;
        }
        cluster.start_agent(0)?;
        eventually("the hub has heard what the site has", PATIENCE, || {
            let coverage = coverage(one, CAMERA, footage)?.to_string();
            ensure!(coverage.contains("the site no longer has it"), "{coverage}");
            Ok(())
        })?;
        await_holds(one, &["lost"])?;

        one.holdfast("revoke shop-1")?;
        other.stop()?;
        other.start()?;
        await_all(other, CAMERA, footage, "disk_lost")?;
        await_holds(other, &["lost"])
    });
}
