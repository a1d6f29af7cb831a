//! The rows in `meta` about the object store.

use prost::Message;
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
        Ok(self.get("meta", HAS_STORE)?.is_some())
    }

    pub(crate) fn pack(&self, ledger: &LedgerId, id: PackId) -> Result<Option<Pack>> {
        self.get("meta", &pack_key(PACK, ledger, id))?.map(|row| decode(&row)).transpose()
    }

    pub(crate) fn is_pack_deleted(&self, ledger: &LedgerId, id: PackId) -> Result<bool> {
        Ok(self.get("meta", &pack_key(DELETED, ledger, id))?.is_some())
    }

    pub(crate) fn walk_packs(&self, ledger: &LedgerId, mut visit: impl FnMut(Pack) -> bool) -> Result<()> {
        self.scan("meta", &[PACK, &ledger_key(ledger)].concat(), |_, row| Ok(visit(decode(row)?)))
    }

    pub(crate) fn packs_of(&self, ledger: &LedgerId, seq: Seq) -> Result<Vec<PackId>> {
        let mut ids = Vec::new();
        self.scan("meta", &[PACKED, &entry_key(ledger, seq)].concat(), |id, _| {
            ids.extend(parse_id(id));
            Ok(true)
        })?;
        Ok(ids)
    }

    pub(crate) fn has_applied(&self, site: &SiteId, name: &str) -> Result<bool> {
        Ok(self.get("meta", &applied_key(site, name))?.is_some())
    }

    pub(crate) fn applied_objects(&self, site: &SiteId) -> Result<Vec<AppliedObject>> {
        let mut objects = Vec::new();
        self.scan("meta", &applied_key(site, ""), |_, row| {
            objects.push(decode(row)?);
            Ok(true)
        })?;
        Ok(objects)
    }

    pub(crate) fn listed(&self, site: &SiteId) -> Result<Option<Listed>> {
        let row = self.get("meta", &[LISTED, site.as_str().as_bytes()].concat())?;
        row.map(|row| decode(&row)).transpose()
    }

    pub(crate) fn applied_summary(&self, site: &SiteId) -> Result<Option<AppliedSummary>> {
        let row = self.get("meta", &[SUMMARY, site.as_str().as_bytes()].concat())?;
        row.map(|row| decode(&row)).transpose()
    }

    pub(crate) fn put_summarised(
        &self,
        batch: &mut Batch,
        site: &SiteId,
        change: &SummaryChange,
    ) -> Result<()> {
        batch.put("meta", [SUMMARY, site.as_str().as_bytes()].concat(), change.summary.encode_to_vec());
        change.objects.iter().for_each(|name| batch.remove_applied(site, name));
        for (ledger, id) in &change.packs {
            // A node that has skipped the object about its deletion still has the pack.
            if let Some(pack) = self.pack(ledger, *id)? {
                batch.put_pack_deleted(ledger, *id, &pack.seqs());
            }
            batch.delete("meta", pack_key(DELETED, ledger, *id));
        }
        Ok(())
    }
}

impl Batch {
    pub(crate) fn put_has_store(&mut self) {
        self.put("meta", HAS_STORE, Vec::new());
    }

    pub(crate) fn put_pack(&mut self, ledger: &LedgerId, pack: &Pack) {
        self.put("meta", pack_key(PACK, ledger, pack.id), pack.encode_to_vec());
        for segment in &pack.segments {
            self.put("meta", packed_key(ledger, segment.seq, pack.id), Vec::new());
        }
    }

    pub(crate) fn put_pack_deleted(&mut self, ledger: &LedgerId, id: PackId, seqs: &RangeSet) {
        self.delete("meta", pack_key(PACK, ledger, id));
        seqs.values().for_each(|seq| self.delete("meta", packed_key(ledger, seq, id)));
        self.put("meta", pack_key(DELETED, ledger, id), Vec::new());
    }

    pub(crate) fn put_applied(&mut self, site: &SiteId, object: &AppliedObject) {
        self.put("meta", applied_key(site, &object.name), object.encode_to_vec());
    }

    pub(crate) fn remove_applied(&mut self, site: &SiteId, name: &str) {
        self.delete("meta", applied_key(site, name));
    }

    pub(crate) fn put_listed(&mut self, site: &SiteId, listed: Listed) {
        self.put("meta", [LISTED, site.as_str().as_bytes()].concat(), listed.encode_to_vec());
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
