//! Black-box checks of whether an attack did harm.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use holdfast_tests::scene::{Scene, Side, number, spans};
use serde_json::Value;
use wire::UnixMicros;

use super::{HONEST, STOLEN};

/// Allowed memory growth: one site's budget plus allocator overhead.
const MEMORY_GROWTH_MIB_MAX: u64 = 300;
/// Deadline for one second of the honest site's footage to reach the hub, even on a busy machine.
const HONEST_DELAY_MAX: Duration = Duration::from_secs(8);
const HEALTH_MAX: Duration = Duration::from_secs(5);

/// The baseline taken before the first attack.
pub(super) struct Witness {
    /// Hashes of all segments that the hub held before the attacks.
    segments: BTreeMap<PathBuf, blake3::Hash>,
    held: (UnixMicros, UnixMicros),
    /// The hub's timeline of the stolen site's footage.
    timeline: Vec<Value>,
    memory_mib: u64,
}

/// The state just before one attack.
pub(super) struct PreAttackState {
    hub: u32,
    honest_connects: u64,
}

impl Witness {
    pub(super) fn new(scene: &Scene, held: (UnixMicros, UnixMicros)) -> anyhow::Result<Self> {
        let mut segments = BTreeMap::new();
        hash_all(&scene.rig.vault.join("media"), &mut segments)?;
        ensure!(!segments.is_empty(), "the hub has no footage yet");
        let memory_mib = memory_mib(scene, "VmRSS")?;
        Ok(Self { segments, held, timeline: timeline(scene, held)?, memory_mib })
    }

    /// Resets the hub's peak memory counter and captures its state.
    pub(super) fn before(&self, scene: &Scene) -> anyhow::Result<PreAttackState> {
        let hub = scene.rig.hubs[0].process_id()?;
        let path = format!("/proc/{hub}/clear_refs");
        std::fs::write(&path, "5").with_context(|| format!("reset the peak in {path}"))?;
        Ok(PreAttackState { hub, honest_connects: number(&scene.uplink(HONEST)?["connects"])? })
    }

    /// Fails if the attack did harm. Otherwise returns a summary of memory use and latency.
    pub(super) fn after(&self, scene: &Scene, before: &PreAttackState) -> anyhow::Result<String> {
        healthy(&scene.rig.hub_http).context("the hub is unhealthy")?;
        self.same_footage(scene)?;
        let peak = memory_mib(scene, "VmHWM")?;
        let allowed = self.memory_mib + MEMORY_GROWTH_MIB_MAX;
        ensure!(peak <= allowed, "the hub's memory peaked at {peak} MiB, up from {}", self.memory_mib);
        let began = wire::clock::now();
        scene.await_recorded(Side::Hub, HONEST, wire::clock::wall(), 1.0).context("the honest site")?;
        let took = began.elapsed();
        ensure!(took <= HONEST_DELAY_MAX, "the honest site's footage took {took:?} to arrive");
        // Some attacks restart the hub.
        let same_hub = scene.rig.hubs[0].process_id()? == before.hub;
        let connects = number(&scene.uplink(HONEST)?["connects"])?;
        ensure!(!same_hub || connects == before.honest_connects, "the honest site had to connect again");
        Ok(format!("peak hub memory {peak} MiB, honest site's delay {:.1} s", took.as_secs_f64()))
    }

    fn same_footage(&self, scene: &Scene) -> anyhow::Result<()> {
        for (path, hash) in &self.segments {
            let bytes = std::fs::read(path).with_context(|| format!("{} is gone", path.display()))?;
            ensure!(blake3::hash(&bytes) == *hash, "{} was altered", path.display());
        }
        let now = timeline(scene, self.held)?;
        // The attacker may add spans where nothing was recorded.
        let hidden = self.timeline.iter().find(|span| !now.contains(span));
        ensure!(hidden.is_none(), "footage {hidden:?} is missing from the timeline: {now:?}");
        Ok(())
    }
}

/// The recorded spans in the hub's timeline of the stolen site.
fn timeline(scene: &Scene, range: (UnixMicros, UnixMicros)) -> anyhow::Result<Vec<Value>> {
    let coverage = scene.coverage(Side::Hub, STOLEN, super::STOLEN_CAMERA, range)?;
    let recorded = spans(&coverage)?.iter().filter(|span| span["state"] == "recorded");
    let facts = |span: &Value| ["from_us", "to_us", "origin", "seq"].map(|name| span[name].clone()).into();
    Ok(recorded.map(facts).collect())
}

fn hash_all(folder: &Path, into: &mut BTreeMap<PathBuf, blake3::Hash>) -> anyhow::Result<()> {
    for entry in std::fs::read_dir(folder).with_context(|| format!("list {}", folder.display()))? {
        let path = entry?.path();
        if path.is_dir() {
            hash_all(&path, into)?;
        } else {
            let bytes = std::fs::read(&path).with_context(|| format!("read {}", path.display()))?;
            into.insert(path, blake3::hash(&bytes));
        }
    }
    Ok(())
}

/// Reads `field` from the hub's `/proc/<pid>/status`.
fn memory_mib(scene: &Scene, field: &str) -> anyhow::Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", scene.rig.hubs[0].process_id()?));
    let status = status.context("the hub's process is gone")?;
    let line = status.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    Ok(kib.with_context(|| format!("{field} of the hub"))? / 1024)
}

fn healthy(address: &str) -> anyhow::Result<()> {
    let mut stream = TcpStream::connect(address).context("connect")?;
    stream.set_read_timeout(Some(HEALTH_MAX))?;
    write!(stream, "GET /healthz HTTP/1.1\r\nHost: hub\r\nConnection: close\r\n\r\n")?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).context("read /healthz")?;
    if !answer.starts_with("HTTP/1.1 200") {
        bail!("/healthz says {:?}", answer.lines().last().unwrap_or_default());
    }
    Ok(())
}
