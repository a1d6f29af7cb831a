//! Hub nodes with a wrong clock delete nothing early, stop no retention, and pass their error on to nobody.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::clock::Clock;
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_in};
use holdfast_tests::scene::{PATIENCE, ends, spans};
use media::proof::{Report, verify_export};
use serde_json::{Value, json};
use testbed::rig::{Daemon, StoreKind, TestStore, eventually};
use wire::UnixMicros;
use wire::clock::wall;

use super::disk_full::causes;

const DAY: Duration = Duration::from_secs(24 * 3600);
/// The promise, from the moment at which the node has read its new clock.
const NAMED_WITHIN: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
pub(super) struct Footage {
    site: &'static str,
    from: UnixMicros,
    to: UnixMicros,
}

impl Footage {
    /// The next whole segment that a node has.
    pub(super) fn next(hub: &Daemon, site: &'static str) -> anyhow::Result<Self> {
        let since = wall();
        eventually(&format!("{} has new footage of {site}", hub.name), PATIENCE, || {
            let coverage = Self { site, from: since, to: wall() }.coverage(hub)?;
            let is_new =
                |span: &&Value| span["state"] == "recorded" && !span["seq"].is_null() && ends(span).0 > since;
            let (from, to) =
                spans(&coverage)?.iter().find(is_new).map(ends).with_context(|| coverage.to_string())?;
            Ok(Self { site, from, to })
        })
    }

    fn get(self, what: &str) -> String {
        format!("/sites/{}/cameras/{CAMERA}/{what}?from={}&to={}", self.site, self.from.0, self.to.0)
    }

    fn coverage(self, hub: &Daemon) -> anyhow::Result<Value> {
        hub.get(&self.get("coverage"))
    }

    pub(super) fn export(self, hub: &Daemon) -> anyhow::Result<Report> {
        eventually(&format!("{} exports the footage of {}", hub.name, self.site), PATIENCE, || {
            let report = verify_export(hub.download(&self.get("export.mp4"))?.as_slice());
            ensure!(report.ok && report.fragments > 0 && report.gaps.is_empty(), "{report:?}");
            Ok(report)
        })
    }

    fn ensure_true_receipts(self, hub: &Daemon) -> anyhow::Result<()> {
        let footage = self.export(hub)?.footage;
        let mut receipts = footage.iter().map(|part| part.received.as_ref());
        let is_true = receipts.all(|receipt| receipt.is_some_and(|one| !one.late && !one.early));
        ensure!(is_true && !footage.is_empty(), "{footage:?}");
        Ok(())
    }

    pub(super) fn await_expired(self, hub: &Daemon) -> anyhow::Result<()> {
        eventually(&format!("footage of {} has expired", self.site), PATIENCE, || {
            let coverage = self.coverage(hub)?;
            ensure!(coverage["recorded_s"] == 0.0 && causes(&coverage)? == ["expired"], "{coverage:#}");
            Ok(())
        })
    }

    pub(super) fn hold_for_35_days(self, cluster: &Cluster) -> anyhow::Result<()> {
        let hold = json!({ "from_us": self.from, "to_us": self.to, "until_us": wall() + 35 * DAY, "reason": "theft" });
        cluster.hubs[0].post("/sites/shop-1/holds", &hold)?;
        eventually("the site has the hold", PATIENCE, || ensure_held(cluster))
    }
}

pub(super) fn ensure_held(cluster: &Cluster) -> anyhow::Result<()> {
    let (holds, site) = (cluster.hubs[0].get("/holds")?, cluster.sites[0].get("/status")?);
    ensure!(holds["holds"][0]["state"] == "confirmed" && holds["holds"][0]["over"] == false, "{holds:#}");
    ensure!(site["archive"]["retention"]["holds"] == 1, "{:#}", site["archive"]);
    Ok(())
}

fn play(hubs: u8, has_store: bool, story: impl FnOnce(&mut Cluster) -> anyhow::Result<()>) {
    play_prepared(hubs, has_store, |_| Ok(()), |cluster, ()| story(cluster));
}

/// shop-1 is kept for 30 days. shop-2 is kept for 17 s, and shows that retention runs. `prepare` runs before anything starts.
pub(super) fn play_prepared<T>(
    hubs: u8,
    has_store: bool,
    prepare: impl FnOnce(&Cluster) -> anyhow::Result<T>,
    story: impl FnOnce(&mut Cluster, T) -> anyhow::Result<()>,
) {
    let install = || {
        let cluster = Cluster::new(Layout { hubs, sites: 2, one_camera: true, ..Layout::default() })?;
        let store = has_store.then(|| TestStore::start(StoreKind::Directory, cluster.dir())).transpose()?;
        store.iter().try_for_each(|store| store.configure(&cluster.hubs, "expire_every_s = 1"))?;
        for hub in &cluster.hubs {
            hub.change(|text| text.replace("\n[vault]\n", "\n[vault]\nkeep_days_max = 30\n"))?;
        }
        let prepared = prepare(&cluster)?;
        anyhow::Ok((cluster, store, prepared))
    };
    let (cluster, store, prepared) = install().unwrap_or_else(|error| panic!("make a cluster: {error:#}"));
    play_in(cluster, |cluster| {
        store.iter().try_for_each(|store| store.init(&cluster.hubs[0]).map(drop))?;
        cluster.hubs[0].holdfast("retention set shop-2 --days 0.0002 --yes")?;
        story(cluster, prepared)
    });
}

pub(super) fn clock_problems(daemon: &Daemon) -> anyhow::Result<Vec<Value>> {
    let all = daemon.get("/status")?["problems"].as_array().cloned().context("no problems are listed")?;
    Ok(all
        .into_iter()
        .filter(|one| one["kind"].as_str().is_some_and(|kind| kind.contains("clock")))
        .collect())
}

/// Every running node names this node, and no other machine.
fn await_named(cluster: &Cluster, wrong: usize, summary: &str) -> anyhow::Result<()> {
    let expected = format!("the clock of node {} is {summary}", cluster.hubs[wrong].name);
    eventually("every node names the wrong clock", NAMED_WITHIN, || {
        for hub in cluster.hubs.iter().filter(|hub| hub.is_running()) {
            let problems = clock_problems(hub)?;
            ensure!(
                problems.len() == 1 && problems[0]["summary"] == *expected,
                "{}: {problems:#?}",
                hub.name
            );
        }
        Ok(())
    })
}

fn ensure_sites_keep_their_time(cluster: &Cluster) -> anyhow::Result<()> {
    for site in cluster.sites.iter().filter(|site| site.is_running()) {
        let clock = site.get("/status")?["clock"].take();
        ensure!(clock["corrected"] == false && clock_problems(site)?.is_empty(), "{}: {clock:#}", site.name);
    }
    Ok(())
}

fn move_sites(cluster: &Cluster, to: usize) -> anyhow::Result<()> {
    for (index, site) in cluster.sites.iter().enumerate() {
        eventually("the site has moved", PATIENCE, || {
            if cluster.keeper(index)? != to {
                cluster.hubs[to]
                    .holdfast(&format!("vault move {} --to {}", site.name, cluster.hubs[to].name))?;
            }
            Ok(())
        })?;
    }
    Ok(())
}

/// A leader that is stopped hands over to another node.
fn make_leader(cluster: &Cluster, node: usize) -> anyhow::Result<()> {
    eventually("the node leads", 3 * PATIENCE, || {
        let leader = cluster.leader()?;
        if leader != node {
            cluster.hubs[leader].stop()?;
            let next = eventually("another node leads", PATIENCE, || cluster.leader());
            cluster.hubs[leader].start()?;
            ensure!(next? == node, "another node leads");
        }
        Ok(())
    })
}

/// A clock that is behind is set after the start, which the node's certificate would otherwise prevent.
fn one_of_three_is_off_on_a_new_disk(has_store: bool, days: i32) {
    play(3, has_store, |cluster| {
        let held = Footage::next(&cluster.hubs[0], "shop-1")?;
        held.hold_for_35_days(cluster)?;
        let unheld = Footage::next(&cluster.hubs[0], "shop-1")?;
        if has_store {
            cluster.hubs[0].await_stored(unheld.to)?;
        }
        let wrong =
            (1..3).find(|node| cluster.keeper(0).is_ok_and(|keeper| keeper != *node)).context("no node")?;
        let clock = Clock::in_folder(cluster.dir(), "clock", &format!("{:+}d", days.max(0)))?;
        cluster.hubs[wrong].kill()?;
        cluster.hubs[wrong].wipe()?;
        clock.environment()?.into_iter().for_each(|variable| cluster.set_variable(variable));
        cluster.replace_node(wrong)?;
        make_leader(cluster, wrong)?;
        move_sites(cluster, wrong)?;
        clock.set(&format!("{days:+}d"))?;
        let named = await_named(
            cluster,
            wrong,
            &format!("{} days {}", days.abs(), if days < 0 { "behind" } else { "ahead" }),
        );

        let fresh = Footage::next(&cluster.hubs[wrong], "shop-1")?;
        Footage::next(&cluster.hubs[wrong], "shop-2")?.await_expired(&cluster.hubs[wrong])?;
        for footage in [held, unheld, fresh] {
            cluster.hubs.iter().try_for_each(|hub| footage.export(hub).map(drop))?;
        }
        fresh.ensure_true_receipts(&cluster.hubs[wrong])?;
        ensure_held(cluster)?;
        named.and(ensure_sites_keep_their_time(cluster))
    });
}

#[test]
#[ignore = "long"]
fn a_new_node_that_is_40_days_ahead_and_leads_and_keeps_ends_no_hold_and_expires_nothing_early() {
    one_of_three_is_off_on_a_new_disk(true, 40);
}

#[test]
#[ignore = "long: the same in four more ways; ops/test.sh --long"]
fn one_of_three_nodes_is_a_year_off_with_and_without_a_store() {
    for (has_store, days) in [(true, 365), (false, 365), (true, -365), (false, -365)] {
        one_of_three_is_off_on_a_new_disk(has_store, days);
    }
}

#[test]
fn a_node_that_is_an_hour_ahead_is_named_and_its_receipts_and_standby_have_the_right_time() {
    play(3, false, |cluster| {
        let wrong = cluster.standby_node(0)?;
        let clock = Clock::in_folder(cluster.dir(), "clock", "+1h")?;
        cluster.hubs[wrong].stop()?;
        // As after a reboot, so that only the other nodes can tell it the time.
        for file in ["clock", "hub-clock"] {
            std::fs::remove_file(cluster.hubs[wrong].store.join(file)).ok();
        }
        let dead = (wrong + 1) % 3;
        cluster.hubs[dead].kill()?;
        cluster.hubs[wrong].start_with(&clock.environment()?)?;
        await_named(cluster, wrong, "1 h ahead")?;
        let hub = &cluster.hubs[wrong];
        cluster.hubs[dead].start()?;
        move_sites(cluster, wrong)?;
        Footage::next(hub, "shop-1")?.ensure_true_receipts(hub)?;
        ensure_sites_keep_their_time(cluster)?;

        // Only the wrong node is left to take over.
        for other in cluster.hubs.iter().filter(|other| other.name != hub.name) {
            other.stop()?;
            other.change(holdfast_tests::cluster::without_standby_room)?;
            other.start()?;
            eventually("a node leads", PATIENCE, || cluster.leader())?;
        }
        cluster.await_node_view((wrong, 0), "it is the standby", |known| known["placement"] == *hub.name)?;
        cluster.await_home(0)?;
        cluster.kill_agent(0)?;
        ensure!(cluster.await_standby((wrong, 0))? == wrong);
        Footage::next(hub, "shop-1")?.ensure_true_receipts(hub)?;

        clock.set("+0")?;
        eventually("the problem has ended", PATIENCE, || {
            ensure!(cluster.hubs.iter().all(|hub| clock_problems(hub).is_ok_and(|all| all.is_empty())));
            Ok(())
        })
    });
}

fn the_only_node_is_off(has_store: bool, days: i32) {
    play(1, has_store, |cluster| {
        let hub = &cluster.hubs[0];
        let held = Footage::next(hub, "shop-1")?;
        held.hold_for_35_days(cluster)?;
        let unheld = Footage::next(hub, "shop-1")?;
        hub.stop()?;
        // What a new disk doesn't have.
        for file in ["clock", "hub-clock"] {
            std::fs::remove_file(hub.store.join(file)).ok();
        }
        let clock = Clock::in_folder(cluster.dir(), "clock", &format!("{:+}d", days.max(0)))?;
        hub.start_with(&clock.environment()?)?;
        clock.set(&format!("{days:+}d"))?;
        let witness = if has_store { "object store" } else { "most sites" };
        eventually("the node doubts its clock", NAMED_WITHIN, || {
            let problems = clock_problems(hub)?;
            let [problem] = &problems[..] else { anyhow::bail!("{problems:#?}") };
            let names_witness = problem["message"].as_str().is_some_and(|message| message.contains(witness));
            ensure!(problem["kind"] == "clock_in_doubt" && names_witness, "{problem:#}");
            Ok(())
        })?;
        let fresh = Footage::next(hub, "shop-1")?;
        let receipts = fresh.export(hub)?.footage;
        ensure!(receipts.iter().all(|part| part.received.is_none()), "{receipts:?}");
        ensure_sites_keep_their_time(cluster)?;

        clock.set("+0")?;
        Footage::next(hub, "shop-2")?.await_expired(hub)?;
        ensure!(clock_problems(hub)?.is_empty());
        [held, unheld, fresh].into_iter().try_for_each(|footage| footage.export(hub).map(drop))?;
        ensure_held(cluster)?;
        if days < 0 {
            return Ok(());
        }

        // An operator has the last word. Running sites would take the new time, and date their present run by it.
        cluster.sites.iter().try_for_each(|site| site.stop().map(drop))?;
        clock.set(&format!("{days:+}d"))?;
        eventually("the node doubts its clock", NAMED_WITHIN, || {
            clock_problems(hub)?.pop().context("it doesn't")
        })?;
        let confirm = std::process::Command::new(testbed::rig::programs::sibling_binary("dc-hub")?)
            .args(["confirm-clock", "--config"])
            .arg(&hub.config)
            .output()?;
        ensure!(confirm.status.success(), "{confirm:?}");
        unheld.await_expired(hub)
    });
}

#[test]
fn a_single_node_that_is_a_year_ahead_deletes_nothing_until_an_operator_confirms_it() {
    the_only_node_is_off(true, 365);
}

#[test]
#[ignore = "long: the same in three more ways; ops/test.sh --long"]
fn a_single_node_is_a_year_off_with_and_without_a_store() {
    for (has_store, days) in [(false, 365), (true, -365), (false, -365)] {
        the_only_node_is_off(has_store, days);
    }
}

#[test]
#[ignore = "long: three sites"]
fn a_single_node_that_is_ten_minutes_off_names_its_own_clock() -> anyhow::Result<()> {
    let cluster = Cluster::new(Layout { hubs: 1, sites: 3, one_camera: true, ..Layout::default() })?;
    let clock = Clock::in_folder(cluster.dir(), "clock", "+10m")?;
    clock.attach(&cluster.hubs[0])?;
    play_in(cluster, |cluster| {
        let await_causes = |expected: &[&str]| {
            eventually(&format!("the causes are {expected:?}"), PATIENCE, || {
                let problems = clock_problems(&cluster.hubs[0])?;
                let causes = problems.iter().filter(|problem| problem["part_of"].is_null());
                ensure!(
                    Vec::from_iter(causes.map(|cause| cause["summary"].clone())) == expected,
                    "{problems:#?}"
                );
                Ok(())
            })
        };
        await_causes(&["the clock of node hub-1 is 10 min ahead"])?;
        clock.set("-10m")?;
        await_causes(&["the clock of node hub-1 is 10 min behind"])?;
        clock.set("+0")?;
        await_causes(&[])
    });
    Ok(())
}
