//! Collects acks during a test, and verifies the acked segments afterwards.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context;
use archive::Archive;
use holdfast_tests::account::open;
use holdfast_tests::scene::{EntryName, Scene};
use wire::entry::Entry;
use wire::{LedgerId, UnixMicros};

/// Overlap between queries, to catch late acks.
const QUERY_OVERLAP: Duration = Duration::from_secs(30);

/// Segments for which the site has received an ack.
#[derive(Debug, Default)]
pub struct Acked {
    names: BTreeSet<EntryName>,
    asked: Option<UnixMicros>,
}

/// The result of verifying the acked segments.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AckVerification {
    pub acked: usize,
    /// Missing at the hub.
    pub lost: usize,
    /// Present at the hub, but different from what the site wrote.
    pub altered: usize,
}

impl Acked {
    /// Fetches recent acks from the site, which must be running.
    pub fn note(&mut self, scene: &Scene) -> anyhow::Result<()> {
        let now = wire::clock::wall();
        let from = self.asked.unwrap_or(now) - QUERY_OVERLAP;
        for camera in &scene.rig.sites[0].cameras {
            self.names.extend(scene.acked(0, &camera.id, from)?);
        }
        self.asked = Some(now);
        Ok(())
    }

    /// Verifies every acked segment. Both daemons must be stopped.
    pub fn verify(&self, scene: &Scene) -> anyhow::Result<AckVerification> {
        let (ours, vault) = (open(&scene.rig.sites[0].archive)?, open(&scene.rig.vault)?);
        let mut fate = AckVerification { acked: self.names.len(), ..AckVerification::default() };
        for name in &self.names {
            let ledger = LedgerId { origin: name.origin, stream: name.stream.clone() };
            if !vault.is_present(&ledger, name.seq) {
                eprintln!("lost: {ledger} entry {} was acked and is not held", name.seq);
                for (side, archive) in [("site", &ours), ("hub", &vault)] {
                    let Some(record) = archive.ledger(&ledger) else { continue };
                    let (held, damaged, away) = (record.present(), record.damaged(), record.away());
                    eprintln!("  the {side} holds {held:?}; damaged {damaged:?}; on a missing disk {away:?}");
                }
                fate.lost += 1;
            } else if let Err(why) = is_as_written(&ours, &vault, &ledger, name) {
                eprintln!("altered: {ledger} entry {}: {why:#}", name.seq);
                fate.altered += 1;
            }
        }
        if fate.lost + fate.altered > 0 {
            scene.rig.print_logs();
        }
        Ok(fate)
    }
}

/// Checks that the vault's entry equals the site's, and that its file matches the hash.
fn is_as_written(ours: &Archive, vault: &Archive, ledger: &LedgerId, name: &EntryName) -> anyhow::Result<()> {
    let theirs = vault.entry(ledger, name.seq)?.context("the vault has no such entry")?;
    let own = ours.entry(ledger, name.seq)?.context("the site has no such entry")?;
    anyhow::ensure!(own.bytes() == theirs.bytes(), "the entries differ");
    let segment = Entry::segment(&theirs).context("the entry is not a segment")?;
    let path = vault.segment_path(ledger, wire::SegmentNumber(segment.number))?;
    let bytes = std::fs::read(&path).with_context(|| format!("read {}", path.display()))?;
    anyhow::ensure!(blake3::hash(&bytes).as_bytes().as_slice() == segment.hash, "hash mismatch");
    Ok(())
}
