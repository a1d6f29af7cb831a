//! How fast a node uploads if each connection to the store is capped, and what its index takes there.
//!
//! A real site sends one interval's footage of its cameras while the store is away. Then the store returns, and one round uploads it.

use std::time::Duration;

use anyhow::{Context, ensure};
use prost::Message;
use testbed::rig::{StoreKind, Weather, wait_until};
use wire::clock::now;

use super::intake::Bench;
use crate::wan_bench::backlog::Shape;

/// The segments of each camera in `store.upload_every_s` of 120 s. They make one pack of 60 MB.
const SEGMENTS: u64 = 12;
const PATIENCE: Duration = Duration::from_secs(60);
/// The header and the tag of an encrypted object.
const SEAL_BYTES: usize = 44;

pub(super) struct Uploads {
    /// From the beginning of the first pack until the node calls all footage stored.
    pub(super) mb_s: f64,
    /// The bytes of index objects for each segment.
    pub(super) index_bytes: f64,
    /// The same if they weren't compressed.
    pub(super) plain_index_bytes: f64,
}

/// `settings` are further lines of the node's `[store]`.
pub(super) fn measure(
    kind: StoreKind,
    cameras: u64,
    cap_mb_s: f64,
    settings: &str,
) -> anyhow::Result<Uploads> {
    Bench::play(Shape::Cameras { cameras, segments: SEGMENTS }, Some(kind), settings, |bench| {
        let store = bench.store.as_ref().context("there is a store")?;
        store.take_away()?;
        bench.receive()?;
        wait_until("the node has all segments", PATIENCE, || {
            Ok(bench.rig.hubs[0].store_status()?["pending_bytes"].as_u64() >= Some(bench.backlog_bytes))
        })?;
        store.set_weather(Weather::Capped { bytes_per_s: (cap_mb_s * 1e6) as u64 })?;
        store.bring_back()?;
        wait_until("the first pack is on its way", PATIENCE, || Ok(store.requests_hit() > 0))?;
        let began = now();
        let took = bench.await_stored()?.at.duration_since(began);

        let objects = store.index_objects()?;
        let updates = objects.iter().flat_map(|(_, object)| &object.ledgers);
        let segments: usize = updates.flat_map(|update| &update.packs).map(|pack| pack.segments.len()).sum();
        ensure!(segments as u64 == cameras * SEGMENTS, "the index has {segments} segments");
        let stored: u64 = objects.iter().map(|(stored, _)| stored.bytes).sum();
        let plain: usize = objects.iter().map(|(_, object)| object.encoded_len() + SEAL_BYTES).sum();
        Ok(Uploads {
            mb_s: bench.backlog_bytes as f64 / 1e6 / took.as_secs_f64(),
            index_bytes: stored as f64 / segments as f64,
            plain_index_bytes: plain as f64 / segments as f64,
        })
    })
}
