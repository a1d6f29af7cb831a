//! A new node and a rebuilt hub skip the days whose footage has expired, and lack nothing else.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::account::open;
use holdfast_tests::clock::faketime_library;
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_with_store};
use holdfast_tests::scene::{PATIENCE, ends, spans};
use media::proof::verify_export;
use retention::plan::DeletionRules;
use retention::{OwedLedgers, PruningRules, prune};
use serde_json::{Value, json};
use testbed::rig::{Daemon, StoreKind, TestStore, eventually};
use wire::UnixMicros;

use super::disk_full::causes;

type Period = (UnixMicros, UnixMicros);

const DAY: Duration = Duration::from_secs(24 * 3600);

/// Days after the test's own clock.
#[derive(Clone, Copy)]
struct Day(u32);

impl Day {
    fn now(self) -> UnixMicros {
        wire::clock::wall() + DAY * self.0
    }

    /// Starts the stopped cluster on this day.
    fn begin(self, cluster: &mut Cluster) -> anyhow::Result<()> {
        cluster.set_variable(format!("LD_PRELOAD={}", faketime_library()?.display()));
        cluster.set_variable(format!("FAKETIME=+{}d", self.0));
        cluster.set_variable("FAKETIME_DONT_FAKE_MONOTONIC=1".to_owned());
        cluster.hubs.iter().try_for_each(|hub| std::fs::write(hub.store.join("clock-confirmed"), ""))?;
        cluster.start_hub()?;
        cluster.start_agent(0)?;
        cluster.start_cameras(0)
    }

    /// Returns some footage of this day. Afterwards the site is off, and all that it has recorded is stored.
    fn record(self, cluster: &Cluster) -> anyhow::Result<Period> {
        let (hub, site, from) = (&cluster.hubs[0], &cluster.sites[0], self.now());
        let period = eventually("the hub has a segment", PATIENCE, || {
            let coverage = coverage(hub, (from, self.now()))?;
            let recorded = spans(&coverage)?.iter().find(|span| span["state"] == "recorded");
            recorded.map(ends).with_context(|| format!("{coverage:#}"))
        })?;
        cluster.kill_cameras(0)?;
        eventually("the site has sent everything", PATIENCE, || {
            let uplink = site.get("/status")?["uplink"].take();
            ensure!(uplink["connected"] == true && uplink["unacked"] == 0, "{uplink:#}");
            Ok(())
        })?;
        site.stop()?;
        hub.await_stored(self.now())?;
        Ok(period)
    }
}

struct Footage {
    held: Period,
    expired: Period,
    fresh: Period,
}

impl Footage {
    fn await_served(&self, hub: &Daemon) -> anyhow::Result<()> {
        eventually(&format!("{} has the whole index", hub.name), PATIENCE, || {
            let gone = coverage(hub, self.expired)?;
            ensure!(gone["recorded_s"] == 0.0 && causes(&gone)? == ["expired"], "{gone:#}");
            for (from, to) in [self.held, self.fresh] {
                let path = format!("/sites/shop-1/cameras/{CAMERA}/export.mp4?from={}&to={}", from.0, to.0);
                let report = verify_export(hub.download(&path)?.as_slice());
                let is_proven = report.fragments > 0 && report.proven == report.fragments;
                ensure!(report.ok && is_proven && report.gaps.is_empty(), "{path}: {report:?}");
            }
            verify(hub)
        })
    }
}

fn coverage(hub: &Daemon, (from, to): Period) -> anyhow::Result<Value> {
    hub.get(&format!("/sites/shop-1/cameras/{CAMERA}/coverage?from={}&to={}", from.0, to.0))
}

/// The node lists the whole index and misses nothing. A keeper also writes the summary that is due.
fn verify(hub: &Daemon) -> anyhow::Result<()> {
    let report = hub.holdfast("store verify --all")?;
    ensure!(report["ok"] == true && report["found"] == 0, "{}: {report:#}", hub.name);
    Ok(())
}

fn names(store: &TestStore, prefix: &str) -> anyhow::Result<Vec<String>> {
    Ok(store.objects(prefix)?.into_iter().map(|object| object.name).collect())
}

fn stop_hub(cluster: &Cluster) -> anyhow::Result<()> {
    cluster.hubs.iter().try_for_each(|hub| hub.stop().map(drop))
}

/// Leaves only some of the packs `older`, and stops the hub.
fn expire_and_prune(cluster: &Cluster, store: &TestStore, older: &[String], day: Day) -> anyhow::Result<()> {
    cluster.hubs[0].holdfast("retention set shop-1 --days 0.0001 --yes")?;
    eventually("the day's packs are deleted", PATIENCE, || {
        let packs = names(store, "packs/")?;
        ensure!(packs.iter().all(|pack| older.contains(pack)), "{packs:?}");
        Ok(())
    })?;
    cluster.hubs[0].holdfast("retention set shop-1 --days 30 --yes")?;
    cluster.hubs.iter().try_for_each(verify)?;
    stop_hub(cluster)?;
    let pruning = Some(PruningRules { margin: Duration::ZERO, owed: OwedLedgers::None });
    let rules = DeletionRules { pruning, ..DeletionRules::default() };
    for hub in &cluster.hubs {
        ensure!(
            prune(&open(&hub.store)?, &rules, wire::clock::TrustedTime::assumed(day.now()))? > 0,
            "{} has pruned nothing",
            hub.name
        );
    }
    Ok(())
}

#[test]
#[ignore = "long: three nodes on three days, a new node and a rebuild; ops/test.sh --long"]
fn a_new_node_and_a_rebuilt_hub_have_held_and_fresh_footage_without_the_objects_of_an_expired_day() {
    let layout = Layout { hubs: 3, sites: 1, ..Layout::default() };
    play_with_store(layout, StoreKind::Directory, "expire_every_s = 1", |cluster, store| {
        let held = Day(0).record(cluster)?;
        let hold =
            json!({ "from_us": held.0, "to_us": held.1, "until_us": Day(20).now(), "reason": "theft" });
        cluster.hubs[0].post("/sites/shop-1/holds", &hold)?;
        stop_hub(cluster)?;
        cluster.sites[0].change(|text| text.replace("tier = \"warm\"", "tier = \"none\""))?;
        let (first_packs, first_objects) = (names(store, "packs/")?, names(store, "index/")?);

        // Each of these days may end at midnight, while the test runs.
        Day(2).begin(cluster)?;
        let expired = Day(2).record(cluster)?;
        expire_and_prune(cluster, store, &first_packs, Day(2))?;
        let mut skipped = names(store, "index/")?;
        skipped.retain(|name| !first_objects.contains(name));

        Day(5).begin(cluster)?;
        let footage = Footage { held, expired, fresh: Day(5).record(cluster)? };
        eventually("the keeper has written a summary", PATIENCE, || {
            cluster.hubs.iter().try_for_each(verify)?;
            ensure!(!names(store, "summaries/")?.is_empty());
            Ok(())
        })?;
        cluster.hubs.iter().try_for_each(verify)?;
        skipped.iter().try_for_each(|name| store.delete(name))?;

        let [first, second, new] = &cluster.hubs[..] else { anyhow::bail!("the hub has three nodes") };
        new.kill()?;
        new.wipe()?;
        cluster.replace_node(2)?;
        // Only a keeper answers from its own index.
        eventually("the new node keeps the site", PATIENCE, || {
            let moved = new.holdfast(&format!("vault move shop-1 --to {}", new.name));
            ensure!(cluster.why(2, 0)?["known"]["vault"] == new.node_id()?, "{moved:?}");
            Ok(())
        })?;
        // To expect `expired` without this would be wrong: a former keeper that dies before it has said that it has nothing
        // unstored may have footage of that time, so the new keeper must answer `elsewhere`.
        new.holdfast(&format!("node drain {} --timeout 60", first.name))?;
        first.kill()?;
        footage.await_served(new)?;

        second.kill()?;
        new.kill()?;
        cluster.hubs.iter().try_for_each(Daemon::wipe)?;
        store.rebuild(first)?;
        first.start_with(&cluster.environment)?;
        footage.await_served(first)?;
        first.stop()?;
        let ledgers = open(&first.store)?.ledgers();
        ensure!(ledgers.iter().any(|(_, record)| !record.pruned().is_empty()), "it has all entries");
        Ok(())
    });
}
