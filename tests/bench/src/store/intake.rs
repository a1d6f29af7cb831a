//! A site without cameras sends a backlog to one node, over a virtual cable that limits nothing.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde::Serialize;
use testbed::rig::{Rig, Settings, SiteSpec, StoreKind, TestStore};
use wire::SiteId;
use wire::clock::now;

use crate::cpu::Snapshot;
use crate::wan_bench::backlog::{self, Shape};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Without any progress.
const STALL_MAX: Duration = Duration::from_secs(180);
/// The memory for uploads of a small machine.
pub(super) const TWO_PACKS: &str = "upload_memory_mb = 128";

#[derive(Serialize)]
pub(super) struct Intake {
    pub(super) received_mb_s: f64,
    /// From the first byte's arrival until the last is stored.
    pub(super) stored_mb_s: Option<f64>,
    /// Until all is received, and stored if there is a store.
    pub(super) hub_cpu_s_per_gb: f64,
    hub_cores: f64,
}

pub(super) struct Bench {
    pub(super) rig: Rig,
    pub(super) store: Option<TestStore>,
    pub(super) backlog_bytes: u64,
    dir: tempfile::TempDir,
}

/// A counter's first value above 0, and its last.
pub(super) struct Progress {
    first: Reading,
    last: Reading,
}

#[derive(Clone, Copy)]
pub(super) struct Reading {
    pub(super) at: Instant,
    bytes: u64,
}

/// The store takes uploads while the footage arrives.
pub(super) fn measure(bytes: u64, kind: Option<StoreKind>) -> anyhow::Result<Intake> {
    Bench::play(Shape::Bytes(bytes), kind, "", |bench| {
        let hub = bench.rig.hubs[0].process_id()?;
        let (began, used) = (now(), Snapshot::take(hub));
        let Progress { first, last } = bench.receive()?;
        let stored = bench.store.as_ref().map(|_| bench.await_stored()).transpose()?;
        let length = began.elapsed();
        let hub_cores = Snapshot::take(hub).since(&used, length).cores;
        Ok(Intake {
            received_mb_s: last.mb_s_since(first),
            stored_mb_s: stored.map(|stored| stored.mb_s_since(first)),
            hub_cpu_s_per_gb: hub_cores * length.as_secs_f64() / (bench.backlog_bytes as f64 / 1e9),
            hub_cores,
        })
    })
}

/// The node's peak resident memory, with less room for uploads than any backlog fills. The store is away until the node has the whole backlog.
pub(super) fn peak_mb(bytes: u64, kind: StoreKind) -> anyhow::Result<f64> {
    Bench::play(Shape::Bytes(bytes), Some(kind), TWO_PACKS, |bench| {
        let store = bench.store.as_ref().context("there is a store")?;
        store.take_away()?;
        bench.receive()?;
        store.bring_back()?;
        bench.await_stored()?;
        crate::cpu::peak_memory_mb(bench.rig.hubs[0].process_id()?)
    })
}

impl Bench {
    /// Runs `story` once the node runs, and the site has its backlog. Keeps the files if it fails.
    pub(super) fn play<T>(
        shape: Shape,
        kind: Option<StoreKind>,
        store_settings: &str,
        story: impl FnOnce(&Self) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let dir = tempfile::Builder::new().prefix("holdfast-intake-").tempdir().context("make a folder")?;
        let site = SiteSpec::new(SiteId::new("shop-1")?, Vec::new());
        let rig = Rig::new(dir.path(), &[site], &Settings { tier: "none", ..Settings::default() })?;
        let backlog = backlog::make_shaped(
            dir.path(),
            &rig.sites[0].id,
            backlog::signer(&rig.sites[0].config)?,
            shape,
        )?;
        let archive = &rig.sites[0].archive;
        std::fs::create_dir_all(archive).and_then(|()| std::fs::rename(&backlog.archive, archive))?;
        let store = kind.map(|kind| TestStore::start(kind, dir.path())).transpose()?;
        let mut bench = Self { rig, store, backlog_bytes: backlog.bytes, dir };
        bench.start_hub(store_settings).and_then(|()| story(&bench)).inspect_err(|_| {
            bench.dir.disable_cleanup(true);
            bench.rig.print_logs();
        })
    }

    fn start_hub(&self, store_settings: &str) -> anyhow::Result<()> {
        let Some(store) = &self.store else { return self.rig.start_hub() };
        store.configure(&self.rig.hubs, store_settings)?;
        self.rig.start_hub()?;
        store.init(&self.rig.hubs[0])?;
        self.rig.hubs[0].await_stored(wire::clock::wall()).map(drop)
    }

    pub(super) fn receive(&self) -> anyhow::Result<Progress> {
        self.rig.start_agent(0)?;
        self.follow("/status", &format!("/sites/{}/bytes_in", self.rig.sites[0].id))
    }

    pub(super) fn await_stored(&self) -> anyhow::Result<Reading> {
        Ok(self.follow("/store", "/stored_bytes")?.last)
    }

    /// Polls a counter in an answer of the node, until it has reached the backlog's size.
    fn follow(&self, path: &str, pointer: &str) -> anyhow::Result<Progress> {
        let (client, mut first, mut last) = (self.rig.hub()?, None, Reading { at: now(), bytes: 0 });
        loop {
            let answer = client.get(path)?;
            let bytes = answer.pointer(pointer).and_then(serde_json::Value::as_u64).unwrap_or(0);
            if bytes > last.bytes {
                last = Reading { at: now(), bytes };
                let first = *first.get_or_insert(last);
                if bytes >= self.backlog_bytes {
                    return Ok(Progress { first, last });
                }
            }
            ensure!(
                last.at.elapsed() < STALL_MAX,
                "{pointer} stays at {bytes} of {}: {answer}",
                self.backlog_bytes
            );
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

impl Reading {
    fn mb_s_since(self, first: Self) -> f64 {
        (self.bytes - first.bytes) as f64 / 1e6 / self.at.duration_since(first.at).as_secs_f64()
    }
}
