//! A keeper is paused in the middle of an upload. Its site moves, and it wakes up cut off, still believing that it keeps the site.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::VaultArchive;
use holdfast_tests::account::open_vault;
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::eventually;
use wire::clock::wall;
use wire::{RangeSet, SiteId};

use super::run::Run;
use super::stage::{Layout, Stage, report_of};

const STEP: &str = "store/packed";

/// What a node knows of a site in the store.
#[derive(Debug, PartialEq)]
struct Index {
    objects: BTreeSet<String>,
    ledgers: BTreeMap<String, Ledger>,
}

#[derive(Debug, PartialEq)]
struct Ledger {
    /// Those that are in index objects.
    entries: Vec<Option<bytes::Bytes>>,
    stored: RangeSet,
    /// The entries in each pack.
    packs: BTreeMap<String, Vec<u64>>,
}

pub(super) fn play(run: &mut Run) -> anyhow::Result<Value> {
    run.play(Layout::THREE_NODES, |stage, _| {
        stage.start()?;
        stage.await_acked()?;
        stage.pauses.arm(STEP)?;
        let former = stage.pauses.await_frozen(STEP, &stage.hubs, PATIENCE)?;
        stage.cut_off(former)?;
        stage.await_received_elsewhere(0, former, wall())?;
        stage.await_acked()?;
        let has_uploaded = |stage: &Stage| {
            let status = stage.hubs[former].store_status()?;
            let report = report_of(&status, &stage.hubs[former]);
            ensure!(report["pending_bytes"] == 0, "it has {report}");
            Ok(())
        };
        stage.hubs[former].thaw()?;
        eventually("the former keeper has uploaded what it had", PATIENCE, || has_uploaded(stage))?;
        stage.heal()?;
        stage.await_well()?;
        stage.finish()?;

        stage.stop_agent(0)?;
        stage.kill_cameras(0)?;
        let objects = kill_at_rest(stage)?;
        let read = |node: &testbed::rig::Daemon| Index::read(&open_vault(&node.store)?, &stage.sites[0].id);
        let indexes = stage.hubs.iter().map(read).collect::<anyhow::Result<Vec<_>>>()?;
        for (index, node) in indexes.iter().zip(&stage.hubs) {
            let odd: Vec<_> = index.objects.symmetric_difference(&objects).collect();
            ensure!(odd.is_empty(), "{} and the store differ in {odd:?}", node.name);
            ensure!(*index == indexes[0], "{} has {index:?}, and the first node {:?}", node.name, indexes[0]);
        }
        let twice = indexes[0].uploaded_twice();
        ensure!(twice > 0, "no segment is in two packs, so there weren't two keepers: {:?}", indexes[0]);
        Ok(json!({ "index_objects": objects.len(), "uploaded_twice": twice }))
    })
}

/// Kills all nodes at a moment when each has listed all index objects. Returns their names.
fn kill_at_rest(stage: &Stage) -> anyhow::Result<BTreeSet<String>> {
    let names = || anyhow::Ok(stage.store.objects("index/")?.into_iter().map(|object| object.name).collect());
    let objects = eventually("the store is at rest", PATIENCE, || {
        let (before, listed): (BTreeSet<_>, _) = (names()?, wall());
        for node in &stage.hubs {
            eventually(&format!("{} has listed the index", node.name), Duration::from_secs(20), || {
                let status = node.store_status()?;
                ensure!(report_of(&status, node)["indexed_us"].as_i64() > Some(listed.0), "{status}");
                Ok(())
            })?;
        }
        stage.hubs.iter().try_for_each(|node| node.freeze())?;
        if names()? == before {
            return Ok(before);
        }
        stage.hubs.iter().try_for_each(|node| node.thaw())?;
        anyhow::bail!("index objects still arrive")
    })?;
    stage.hubs.iter().try_for_each(|node| node.kill().map(drop))?;
    Ok(objects)
}

impl Index {
    fn read(archive: &VaultArchive, site: &SiteId) -> anyhow::Result<Self> {
        let mut ledgers = BTreeMap::new();
        for (ledger, record) in archive.ledgers().into_iter().filter(|(_, record)| record.in_store.next > 0) {
            let entry = |seq| Ok(archive.entry(&ledger, wire::Seq(seq))?.map(|entry| entry.bytes().clone()));
            let entries = (0..record.in_store.next).map(entry).collect::<anyhow::Result<_>>();
            let packs = archive::fixtures::packs(archive, &ledger).into_iter();
            let packs = packs
                .map(|pack| (format!("{:?}", pack.id), pack.segments.iter().map(|one| one.seq).collect()));
            let entries = entries.with_context(|| format!("read {ledger}"))?;
            ledgers.insert(
                ledger.to_string(),
                Ledger { entries, stored: record.stored(), packs: packs.collect() },
            );
        }
        Ok(Self {
            objects: archive.index_objects(site)?.into_iter().map(|object| object.name).collect(),
            ledgers,
        })
    }

    fn uploaded_twice(&self) -> usize {
        let twice = |ledger: &Ledger| {
            let all = || ledger.packs.values().flatten();
            all().count() - all().collect::<BTreeSet<_>>().len()
        };
        self.ledgers.values().map(twice).sum()
    }
}
