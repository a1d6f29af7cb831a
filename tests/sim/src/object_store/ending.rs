//! What must become true once faults have ended.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use archive::fixtures::packs;
use archive::{SegmentEntry, VaultArchive, VaultChange};
use store::{Listing, Store};
use wire::{RangeSet, Seq};

use super::client;
use super::event::Event;
use super::machine::{MachineClocks, Process, in_no_time};
use super::world::{Health, STEP, StoreWorld};
use crate::time::secs;
use crate::violation::Invariant;

/// After the last late request.
pub(super) const SETTLED_WITHIN: Duration = secs(120);

impl StoreWorld {
    /// The first thing that isn't right yet: all is stored and acknowledged, what has expired is deleted, no node has anything
    /// left to do, and all know the same.
    pub(super) fn unsettled(&self) -> Result<Option<(Invariant, String)>> {
        let open = |what: String| Ok(Some((Invariant::Equal, what)));
        for (site, of_site) in self.sites.iter().enumerate() {
            for (ledger, recorded) in &of_site.ledgers {
                let left =
                    RangeSet::from(0..recorded.next()).difference(&recorded.acked).difference(&recorded.gone);
                if !left.is_empty() {
                    return open(format!("s{site} still waits for the ack of {ledger} {left:?}"));
                }
            }
            if let Some(known) = self.log.site(&of_site.name).filter(|known| !known.elsewhere.is_empty()) {
                return open(format!("the log has footage of s{site} elsewhere: {:?}", known.elsewhere));
            }
        }
        let first = describe(self.archive_of(0)?);
        for (index, node) in self.nodes.iter().enumerate() {
            let vault = &node.running.as_ref().context("a node is dead")?.parts.vault;
            if let Some(tail) = vault.journal().all().first() {
                return open(format!("h{index} still has parts of {} {}", tail.ledger, tail.segment));
            }
            for (ledger, record) in vault.archive().ledgers() {
                if record.has_unstored() || !record.received().is_empty() {
                    return open(format!("h{index} hasn't stored all of {ledger}"));
                }
                let packs = packs(vault.archive(), &ledger);
                if let Some(pack) =
                    packs.iter().find(|pack| pack.seqs().difference(&record.expired()).is_empty())
                {
                    return open(format!(
                        "h{index} still has a pack of {ledger} {:?}, which has expired",
                        pack.seqs()
                    ));
                }
            }
            // The nodes may all lack an object that came late, and agree all the same.
            for (name, said) in &self.bucket.index {
                if !vault.archive().has_applied(&self.sites[said.site].name, name)? {
                    return Ok(Some((Invariant::Indexes, format!("h{index} hasn't applied {name}"))));
                }
            }
            if let Some(what) = difference(&first, &describe(vault.archive())) {
                return Ok(Some((Invariant::Indexes, format!("h0 and h{index} differ: {what}"))));
            }
        }
        Ok(None)
    }

    fn archive_of(&self, node: usize) -> Result<&VaultArchive> {
        Ok(self.nodes[node].running.as_ref().context("a node is dead")?.parts.vault.archive())
    }

    /// Ends all nodes. A new one, which has only the store, must get their index and read what was recorded.
    pub(super) fn check_store_alone(&mut self) -> Result<()> {
        let (index, mut wanted) = (describe(self.archive_of(0)?), Vec::new());
        for site in &self.sites {
            for (ledger, recorded) in &site.ledgers {
                for seq in recorded.ever_acked.difference(&self.bucket.expired(ledger)).values() {
                    let Some(segment) = recorded.segment(seq).cloned() else { continue };
                    let file = recorded.parts[segment.number as usize].concat();
                    wanted.push((
                        site.name.clone(),
                        SegmentEntry { ledger: ledger.clone(), seq: Seq(seq), segment },
                        file,
                    ));
                }
            }
        }
        self.log_line(|| format!("{} segments are read from the store alone", wanted.len()));
        (0..self.nodes.len()).try_for_each(|node| self.set_health(node, Health::Dead))?;
        self.sent.try_iter().for_each(drop);

        let (dir, keyring) = (self.dir.path().join("new"), self.bucket.keyring.clone());
        let sites = Vec::from_iter(self.sites.iter().map(|site| site.name.clone()));
        let (bucket, process) =
            (client::bucket(self.nodes.len(), &self.outbox), Process::start(MachineClocks::new(&self.time))?);
        let reading = process.handle().spawn(async move {
            let store = Store::new(bucket, keyring, VaultArchive::open(&dir)?, "new".to_owned());
            in_no_time(store.archive().submit(VaultChange::BeginStore)).await?;
            for site in &sites {
                store.follow_site(site, Listing::Complete).await?;
            }
            for (site, placed, file) in wanted {
                let packs = store.archive().packs_of(&placed.ledger, placed.seq)?;
                let pack =
                    packs.first().with_context(|| format!("no pack has {} {}", placed.ledger, placed.seq))?;
                ensure!(
                    store.read_packed(&site, &placed, pack).await? == file,
                    "{} {} differs",
                    placed.ledger,
                    placed.seq
                );
            }
            Ok(describe(store.archive()))
        });
        let read = self.finish(reading, |world| {
            process.run_for(STEP);
            while let Ok(event) = world.sent.try_recv() {
                if let Event::Request { from, request, reply } = event {
                    let _ = reply.send(world.serve(from, request)); // its sender has given up
                }
            }
            Ok(())
        })?;
        match read.map(|new| difference(&index, &new)) {
            Ok(None) => {}
            Ok(Some(what)) => self.violate(Invariant::Indexes, format!("h0 and a new node differ: {what}")),
            Err(error) => {
                self.violate(Invariant::Stored, format!("a new node can't read the store: {error:#}"))
            }
        }
        Ok(())
    }
}

/// A line for each ledger with entries.
fn describe(archive: &VaultArchive) -> Vec<String> {
    let ledgers = archive.ledgers().into_iter().filter(|(_, record)| record.next > 0);
    ledgers
        .map(|(ledger, record)| {
            let packs = Vec::from_iter(packs(archive, &ledger).into_iter().map(|pack| pack.id.to_string()));
            let ranges = [record.present(), record.stored(), record.gone(), record.expired()];
            format!("{ledger}: {:?}, held, stored, gone, expired {ranges:?}, packs {packs:?}", record.head())
        })
        .collect()
}

fn difference(one: &[String], other: &[String]) -> Option<String> {
    let at = (0..one.len().max(other.len())).find(|at| one.get(*at) != other.get(*at))?;
    Some(format!("{:?} and {:?}", one.get(at), other.get(at)))
}
