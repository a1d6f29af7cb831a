//! The rows in `meta` about the object store.

use prost::Message;
use rocksdb::{Direction, IteratorMode};
use wire::{LedgerId, RangeSet, Seq, SiteId};

use super::keys::{entry_key, ledger_key};
use super::{Batch, Index};
use crate::store::store_messages::{AppliedObject, AppliedSummary, Listed, Pack, PackId, SummaryChange};
use crate::store::{ArchiveError, Result};

/// Key: the hub has a store.
const HAS_STORE: &[u8] = b"store";
/// Prefix, followed by a ledger and a pack's id. The value is the [`Pack`].
const PACK: &[u8] = b"store/pack/";
/// The same for a pack that was deleted, without a value.
const DELETED: &[u8] = b"store/deleted/";
/// Prefix, followed by an entry's key and the id of a pack that contains it.
const PACKED: &[u8] = b"store/in/";
/// Prefix, followed by a site, a zero byte and the name of an index object. The value is the [`AppliedObject`].
const APPLIED: &[u8] = b"store/applied/";
/// Prefix, followed by a site. The value is [`Listed`].
const LISTED: &[u8] = b"store/listed/";
/// Prefix, followed by a site. The value is [`AppliedSummary`].
const SUMMARY: &[u8] = b"store/summary/";

impl Index {
    pub(crate) fn has_store(&self) -> Result<bool> {
        Ok(self.get(self.family("meta"), HAS_STORE)?.is_some())
    }

    pub(crate) fn put_has_store(&self, batch: &mut Batch) {
        batch.put("meta", HAS_STORE, Vec::new());
    }

    pub(crate) fn pack(&self, ledger: &LedgerId, id: PackId) -> Result<Option<Pack>> {
        self.get(self.family("meta"), &pack_key(PACK, ledger, id))?.map(|row| decode(&row)).transpose()
    }

    pub(crate) fn is_pack_deleted(&self, ledger: &LedgerId, id: PackId) -> Result<bool> {
        Ok(self.get(self.family("meta"), &pack_key(DELETED, ledger, id))?.is_some())
    }

    pub(crate) fn walk_packs(&self, ledger: &LedgerId, mut visit: impl FnMut(Pack) -> bool) -> Result<()> {
        self.walk_meta(&[PACK, &ledger_key(ledger)].concat(), |_, row| Ok(visit(decode(row)?)))
    }

    pub(crate) fn packs_of(&self, ledger: &LedgerId, seq: Seq) -> Result<Vec<PackId>> {
        let mut ids = Vec::new();
        self.walk_meta(&[PACKED, &entry_key(ledger, seq)].concat(), |id, _| {
            ids.extend(parse_id(id));
            Ok(true)
        })?;
        Ok(ids)
    }

    pub(crate) fn put_pack(&self, batch: &mut Batch, ledger: &LedgerId, pack: &Pack) {
        batch.put("meta", pack_key(PACK, ledger, pack.id), pack.encode_to_vec());
        for segment in &pack.segments {
            batch.put("meta", packed_key(ledger, segment.seq, pack.id), Vec::new());
        }
    }

    pub(crate) fn put_pack_deleted(&self, batch: &mut Batch, ledger: &LedgerId, id: PackId, seqs: &RangeSet) {
        batch.delete("meta", pack_key(PACK, ledger, id));
        seqs.values().for_each(|seq| batch.delete("meta", packed_key(ledger, seq, id)));
        batch.put("meta", pack_key(DELETED, ledger, id), Vec::new());
    }

    pub(crate) fn has_applied(&self, site: &SiteId, name: &str) -> Result<bool> {
        Ok(self.get(self.family("meta"), &applied_key(site, name))?.is_some())
    }

    pub(crate) fn applied_objects(&self, site: &SiteId) -> Result<Vec<AppliedObject>> {
        let mut objects = Vec::new();
        self.walk_meta(&applied_key(site, ""), |_, row| {
            objects.push(decode(row)?);
            Ok(true)
        })?;
        Ok(objects)
    }

    pub(crate) fn put_applied(&self, batch: &mut Batch, site: &SiteId, object: &AppliedObject) {
        batch.put("meta", applied_key(site, &object.name), object.encode_to_vec());
    }

    pub(crate) fn remove_applied(&self, batch: &mut Batch, site: &SiteId, name: &str) {
        batch.delete("meta", applied_key(site, name));
    }

    pub(crate) fn listed(&self, site: &SiteId) -> Result<Option<Listed>> {
        let row = self.get(self.family("meta"), &[LISTED, site.as_str().as_bytes()].concat())?;
        row.map(|row| decode(&row)).transpose()
    }

    pub(crate) fn put_listed(&self, batch: &mut Batch, site: &SiteId, listed: Listed) {
        batch.put("meta", [LISTED, site.as_str().as_bytes()].concat(), listed.encode_to_vec());
    }

    pub(crate) fn applied_summary(&self, site: &SiteId) -> Result<Option<AppliedSummary>> {
        let row = self.get(self.family("meta"), &[SUMMARY, site.as_str().as_bytes()].concat())?;
        row.map(|row| decode(&row)).transpose()
    }

    pub(crate) fn put_summarised(
        &self,
        batch: &mut Batch,
        site: &SiteId,
        change: &SummaryChange,
    ) -> Result<()> {
        batch.put("meta", [SUMMARY, site.as_str().as_bytes()].concat(), change.summary.encode_to_vec());
        change.objects.iter().for_each(|name| self.remove_applied(batch, site, name));
        for (ledger, id) in &change.packs {
            // A node that has skipped the object about its deletion still has the pack.
            if let Some(pack) = self.pack(ledger, *id)? {
                self.put_pack_deleted(batch, ledger, *id, &pack.seqs());
            }
            batch.delete("meta", pack_key(DELETED, ledger, *id));
        }
        Ok(())
    }

    /// Calls `visit` with the rest of the key and the value, until it returns `false`.
    fn walk_meta(&self, prefix: &[u8], mut visit: impl FnMut(&[u8], &[u8]) -> Result<bool>) -> Result<()> {
        for row in self.db.iterator_cf(self.family("meta"), IteratorMode::From(prefix, Direction::Forward)) {
            let (key, value) = row.map_err(|source| self.error(source))?;
            let Some(rest) = key.strip_prefix(prefix) else { break };
            if !visit(rest, &value)? {
                break;
            }
        }
        Ok(())
    }
}

fn decode<T: Message + Default>(row: &[u8]) -> Result<T> {
    T::decode(row).map_err(|error| ArchiveError::Damaged("the object store".into(), error.to_string()))
}

fn id_bytes(id: PackId) -> Vec<u8> {
    [id.day.to_be_bytes().as_slice(), &id.random().to_be_bytes()].concat()
}

fn parse_id(bytes: &[u8]) -> Option<PackId> {
    let (day, random) = bytes.split_first_chunk()?;
    Some(PackId::of(u32::from_be_bytes(*day), u128::from_be_bytes(random.try_into().ok()?)))
}

fn pack_key(prefix: &[u8], ledger: &LedgerId, id: PackId) -> Vec<u8> {
    [prefix, &ledger_key(ledger), &id_bytes(id)].concat()
}

fn packed_key(ledger: &LedgerId, seq: u64, id: PackId) -> Vec<u8> {
    [PACKED, &entry_key(ledger, Seq(seq)), &id_bytes(id)].concat()
}

fn applied_key(site: &SiteId, name: &str) -> Vec<u8> {
    [APPLIED, site.as_str().as_bytes(), b"\0", name.as_bytes()].concat()
}
