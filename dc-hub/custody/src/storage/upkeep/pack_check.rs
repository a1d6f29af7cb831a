//! Finds packs that are missing or damaged, and says so in an index object. Whoever has a copy then uploads it by itself.
//!
//! That deletes nothing, and is taken back when a pack turns out to be whole. Only a store that answers, and has this hub's marker,
//! can have lost anything.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use archive::{LedgerUpdate, Pack, PackId, PackLoss, SegmentEntry, VaultArchive};
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use store::{Listed, Listing, Store, StoreError};
use wire::{LedgerId, RangeSet, Seq, SiteId, UnixMicros};

use super::Upkeep;
use super::damage::{self, Damage, Fate, Sample, Tally};

/// A site that lacks more may be in the middle of a restore or a copy. Its recorder isn't made to send all that again unasked.
const MASS_LOSS_PACKS: usize = 200;
/// Packs whose results go into one index object.
const BATCH: usize = 256;
const READ_AT_ONCE: usize = 4;

pub(super) struct PackCheck<'a> {
    pub(super) upkeep: &'a Upkeep,
    pub(super) store: &'a Store,
    pub(super) site: &'a SiteId,
    pub(super) tally: &'a Mutex<Tally>,
}

/// A pack as the index had it.
struct KnownPack {
    ledger: Arc<LedgerId>,
    id: PackId,
    bytes: u64,
    has_loss: bool,
}

/// The segments of a pack that can't be read.
struct Reading {
    ledger: LedgerId,
    pack: Pack,
    bad: RangeSet,
    fault: &'static str,
}

impl PackCheck<'_> {
    /// Returns the listed packs that no index object named before the listing.
    pub(super) async fn run(
        &self,
        sample: Sample,
        accepted_since: UnixMicros,
    ) -> Result<Vec<Listed>, StoreError> {
        // First, so that none is newer than the listing.
        let known = self.known().await?;
        let listed = self.store.bucket().list(&self.store.packs_prefix(self.site), None).await?;
        let mut unnamed: BTreeMap<_, _> = listed.into_iter().map(|one| (one.name.clone(), one)).collect();
        self.tally.lock().objects += known.len() as u64;
        let (mut missing, mut chosen) = (Vec::new(), Vec::new());
        for pack in known {
            let name = self.store.pack_name(self.site, pack.id);
            match unnamed.remove(&name) {
                None => missing.push(pack),
                Some(listed) if pack.has_loss || listed.bytes != pack.bytes || sample.includes(&name) => {
                    chosen.push(pack)
                }
                Some(_) => {}
            }
        }
        if !missing.is_empty() {
            self.store.check_marker().await?;
            // A keeper says that footage has expired before it deletes it.
            self.store.follow_site(self.site, Listing::Recent).await?;
            missing = self.worth_reading(missing, accepted_since).await?;
        }
        missing.append(&mut chosen);
        for batch in missing.chunks(BATCH) {
            self.read(batch.iter().map(|pack| (LedgerId::clone(&pack.ledger), pack.id)).collect()).await?;
        }
        Ok(unnamed.into_values().collect())
    }

    async fn known(&self) -> Result<Vec<KnownPack>, StoreError> {
        let site = self.site.clone();
        let all = move |archive: &VaultArchive| {
            let mut known = Vec::new();
            for ledger in archive.map_site_ledgers(&site, |ledger, _| Some(Arc::new(ledger.clone()))) {
                archive.walk_packs(&ledger, |Pack { id, bytes, lost_ranges, .. }| {
                    known.push(KnownPack {
                        ledger: ledger.clone(),
                        id,
                        bytes,
                        has_loss: !lost_ranges.is_empty(),
                    });
                    true
                })?;
            }
            Ok(known)
        };
        self.upkeep.in_archive(all).await
    }

    pub(super) async fn known_names(&self) -> Result<BTreeSet<String>, StoreError> {
        Ok(self.known().await?.iter().map(|pack| self.store.pack_name(self.site, pack.id)).collect())
    }

    /// Of the packs that aren't listed. Those that are known to be lost are only reported.
    async fn worth_reading(
        &self,
        missing: Vec<KnownPack>,
        accepted_since: UnixMicros,
    ) -> Result<Vec<KnownPack>, StoreError> {
        let sort = move |archive: &VaultArchive| {
            let (mut with_file, mut without, mut old) = (Vec::new(), Vec::new(), Vec::new());
            let mut accepted = Vec::new();
            for known in missing {
                let pack = archive.pack(&known.ledger, known.id)?;
                let Some((pack, record)) = pack.zip(archive.ledger(&known.ledger)) else { continue };
                let relied_on = pack.readable().difference(&record.expired());
                if relied_on.is_empty() {
                    old.push((LedgerId::clone(&known.ledger), pack));
                } else if relied_on.difference(&record.local()).is_empty() {
                    with_file.push(known);
                } else if pack.end_us >= accepted_since.0 {
                    accepted.push(known);
                } else {
                    without.push(known);
                }
            }
            with_file.append(&mut accepted);
            Ok((with_file, without, old))
        };
        let (mut with_file, mut without, old) = self.upkeep.in_archive(sort).await?;
        for (ledger, pack) in old {
            self.note(Reading { ledger, bad: pack.lost(), pack, fault: "missing" }, false);
        }
        if without.len() > MASS_LOSS_PACKS {
            let detail = format!(
                "{} packs are missing at once. If they can't be restored in the store, run `holdfast store verify {} --accept-loss`",
                without.len(),
                self.site
            );
            let (site, object) = (Some(self.site.clone()), self.store.packs_prefix(self.site));
            self.tally.lock().add(Damage { site, object, detail, fate: Fate::Lost(without.len() as u64) });
            without.clear();
        }
        // These first, before their files are evicted.
        with_file.append(&mut without);
        Ok(with_file)
    }

    /// Reads the packs, and publishes what differs from the index.
    pub(super) async fn read(&self, packs: Vec<(LedgerId, PackId)>) -> Result<(), StoreError> {
        let reading =
            stream::iter(packs).map(|(ledger, id)| self.read_one(ledger, id)).buffer_unordered(READ_AT_ONCE);
        let (mut readings, mut failure) = (Vec::new(), Ok(()));
        for one in reading.collect::<Vec<_>>().await {
            match one {
                Ok(reading) => readings.extend(reading),
                Err(error) => failure = Err(error),
            }
        }
        if readings.is_empty() {
            return failure;
        }
        self.store.check_marker().await?;
        self.store.follow_site(self.site, Listing::Recent).await?;
        let (mut losses, mut noted) = (BTreeMap::<LedgerId, Vec<PackLoss>>::new(), Vec::new());
        for mut reading in readings {
            let archive = self.store.archive();
            let pack = archive.pack(&reading.ledger, reading.pack.id)?;
            let Some((pack, record)) = pack.zip(archive.ledger(&reading.ledger)) else { continue };
            reading.bad = reading.bad.difference(&record.expired());
            let lost = pack.lost().difference(&record.expired());
            if reading.bad != lost {
                let checked_us = wire::clock::wall().0.max(pack.checked_us.saturating_add(1));
                let loss = PackLoss { pack: pack.id, ranges: reading.bad.to_proto(), checked_us };
                losses.entry(reading.ledger.clone()).or_default().push(loss);
                self.tally.lock().returned += u64::from(reading.bad.is_empty());
            }
            let is_new = !reading.bad.difference(&reading.pack.lost()).is_empty();
            noted.push((reading, is_new));
        }
        if !losses.is_empty() {
            let update = |(ledger, lost)| Ok(LedgerUpdate { lost, ..self.store.update_about(&ledger)? });
            let updates = losses.into_iter().map(update).collect::<Result<_, StoreError>>()?;
            if let Err(error) = self.store.publish(self.site, updates).await {
                noted
                    .iter()
                    .filter(|(_, is_new)| *is_new)
                    .for_each(|(reading, _)| self.note_unpublished(reading));
                return Err(error);
            }
            self.upkeep.storage.upload_now(self.site);
        }
        noted.into_iter().for_each(|(reading, is_new)| self.note(reading, is_new));
        failure
    }

    /// `None` if the pack is whole, as the index says.
    async fn read_one(&self, ledger: LedgerId, id: PackId) -> Result<Option<Reading>, StoreError> {
        let archive = self.store.archive();
        let Some((pack, record)) = archive.pack(&ledger, id)?.zip(archive.ledger(&ledger)) else {
            return Ok(None);
        };
        let wanted = pack.seqs().difference(&record.expired());
        if wanted.difference(&pack.lost()).is_empty() && damage::lacking(&record, &wanted).is_empty() {
            return Ok(None); // nothing needs it any more
        }
        if !self.store.keyring().keys().iter().any(|key| key.id == pack.key) {
            return Err(StoreError::Settings(format!(
                "this node doesn't have the store's key {:016x} yet",
                pack.key
            )));
        }
        let (mut bad, mut fault, mut bytes) = (RangeSet::new(), "damaged", 0);
        for seq in wanted.values().map(Seq) {
            let Some(segment) = archive.entry(&ledger, seq)?.and_then(|entry| entry.segment().cloned())
            else {
                continue;
            };
            let placed = SegmentEntry { ledger: ledger.clone(), seq, segment };
            let mut read = self.store.read_packed(self.site, &placed, &pack).await;
            if matches!(read, Err(StoreError::Damaged(_))) {
                read = self.store.read_packed(self.site, &placed, &pack).await; // lines and memory err too
            }
            match read {
                Ok(footage) => bytes += footage.len() as u64,
                Err(StoreError::Damaged(_)) => bad.insert_one(seq.0),
                Err(StoreError::NotFound(_)) => {
                    (bad, fault) = (wanted.clone(), "missing");
                    break;
                }
                Err(error) => return Err(error),
            }
        }
        let mut tally = self.tally.lock();
        tally.read_objects += 1;
        tally.read_bytes += bytes;
        Ok((!bad.is_empty() || !pack.lost_ranges.is_empty()).then_some(Reading { ledger, pack, bad, fault }))
    }

    /// Earlier damage is reported until it is repaired.
    fn note(&self, Reading { ledger, pack, bad, fault }: Reading, is_new: bool) {
        let object = self.store.pack_name(self.site, pack.id);
        if is_new {
            tracing::error!(site = %self.site, %ledger, object, segments = bad.len(), "a pack in the object store is {fault}: looking for a copy");
        } else if self
            .store
            .archive()
            .ledger(&ledger)
            .is_none_or(|record| damage::lacking(&record, &bad).is_empty())
        {
            return;
        }
        let (site, fate) = (Some(self.site.clone()), Fate::Awaited { ledger, seqs: bad, is_new });
        self.tally.lock().add(Damage { site, object, detail: format!("a pack is {fault}"), fate });
    }

    fn note_unpublished(&self, reading: &Reading) {
        let (site, object) = (Some(self.site.clone()), self.store.pack_name(self.site, reading.pack.id));
        let detail = format!("a pack is {}, and the store accepts no repair", reading.fault);
        self.tally.lock().add(Damage { site, object, detail, fate: Fate::Lost(1) });
    }
}
