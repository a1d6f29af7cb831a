//! The names and contents of packs and index objects. `docs/design/store.md` describes them. No input or output.

use std::ops::Range;

use archive::{LedgerUpdate, Pack, PackId, PackedSegment, StoredSegment};
use bytes::Bytes;
use prost::Message;
use wire::{SiteId, UnixMicros, proto};

use crate::error::StoreError;
use crate::keys::{Cipher, Keyring, TAG_BYTES};

pub const PACKS: &str = "packs/";
pub const INDEX: &str = "index/";
/// A pack begins with this and the id of its hub key. Its segments follow, each encrypted by itself.
const PACK_MAGIC: &[u8; 4] = b"HFP1";
const PACK_HEADER_BYTES: usize = PACK_MAGIC.len() + 8;
pub(crate) const DAY_US: i64 = 24 * 3600 * 1_000_000;

/// The site's index is the union of these. A summary has the same form.
#[derive(Clone, PartialEq, Message)]
pub struct IndexObject {
    #[prost(string, tag = "1")]
    pub site: String,
    /// Who has uploaded it.
    #[prost(string, tag = "2")]
    pub node: String,
    /// Those of one ledger are applied in this order.
    #[prost(message, repeated, tag = "3")]
    pub ledgers: Vec<LedgerUpdate>,
    /// The name of a lost object that said the same.
    #[prost(string, tag = "4")]
    pub replaces: String,
    /// In a summary: see [`archive::AppliedSummary`].
    #[prost(uint32, tag = "5")]
    pub until_day: u32,
    #[prost(uint32, repeated, tag = "6")]
    pub kept_days: Vec<u32>,
}

impl IndexObject {
    pub fn open(keyring: &Keyring, name: &str, object: &[u8]) -> Result<Self, StoreError> {
        Self::from_content(keyring.open_object(name, object)?)
            .map_err(|error| StoreError::Damaged(format!("{name} is no index object: {error}")))
    }
}

impl Keyring {
    pub(crate) fn packs_prefix(&self, site: &SiteId) -> String {
        format!("{PACKS}{}/", self.site_folder(site))
    }

    pub(crate) fn index_prefix(&self, site: &SiteId) -> String {
        format!("{INDEX}{}/", self.site_folder(site))
    }

    pub(crate) fn pack_name(&self, site: &SiteId, id: PackId) -> String {
        format!("{}{}/{id}", self.packs_prefix(site), date(id.day.into()))
    }

    pub(crate) fn index_day_prefix(&self, site: &SiteId, at: UnixMicros) -> String {
        format!("{}{}/", self.index_prefix(site), date(at.0 / DAY_US))
    }

    /// How the names of index objects of this time begin. They sort by time.
    pub(crate) fn index_stem(&self, site: &SiteId, at: UnixMicros) -> String {
        format!("{}{:017}", self.index_day_prefix(site, at), at.0.max(0))
    }

    pub(crate) fn index_name(&self, site: &SiteId, at: UnixMicros) -> String {
        format!("{}-{:016x}", self.index_stem(site, at), random())
    }

    pub(crate) fn summaries_prefix(&self, site: &SiteId) -> String {
        format!("summaries/{}/", self.site_folder(site))
    }

    pub(crate) fn summary_name(&self, site: &SiteId, at: UnixMicros) -> String {
        format!("{}{:017}-{:016x}", self.summaries_prefix(site), at.0.max(0), random())
    }
}

fn random() -> u64 {
    u128::from_be_bytes(wire::clock::random_id()) as u64
}

/// The time in the name of an index object or a summary.
pub(crate) fn time_of(name: &str) -> Option<UnixMicros> {
    let (time, _) = name.rsplit('/').next()?.split_once('-').filter(|(time, _)| time.len() == 17)?;
    time.parse().ok().map(UnixMicros)
}

/// In days since 1970.
pub(crate) fn day_of(name: &str) -> Option<u32> {
    u32::try_from(time_of(name)?.0 / DAY_US).ok()
}

pub(crate) fn midnight(day: u32) -> UnixMicros {
    UnixMicros(i64::from(day).saturating_mul(DAY_US))
}

fn date(day: i64) -> String {
    let midnight = jiff::Timestamp::from_second(day.saturating_mul(86_400)).unwrap_or_default();
    midnight.strftime("%Y-%m-%d").to_string()
}

/// A pack while it is written.
pub(crate) struct PackWriter {
    cipher: Cipher,
    object: Vec<u8>,
    pack: Pack,
    pub(crate) name: String,
}

impl PackWriter {
    /// With room for these segments.
    pub(crate) fn new(keyring: &Keyring, site: &SiteId, segments: &[StoredSegment]) -> Self {
        let id = PackId::new(segments.first().map_or(UnixMicros(0), |first| first.start));
        let (key, name) = (keyring.current(), keyring.pack_name(site, id));
        let bytes: usize = segments.iter().map(|one| one.bytes as usize + TAG_BYTES).sum();
        let mut object = service::allocator::large_buffer(PACK_HEADER_BYTES + bytes);
        object.extend(PACK_MAGIC.iter().chain(&key.id.to_be_bytes()));
        let pack = Pack { id, key: key.id, start_us: i64::MAX, end_us: i64::MIN, ..Pack::default() };
        Self { cipher: Cipher::new(key, &name, &[]), object, pack, name }
    }

    /// `read` appends the segment's bytes, and says whether they are to be used.
    pub(crate) fn add<E>(
        &mut self,
        segment: &StoredSegment,
        read: impl FnOnce(&mut Vec<u8>) -> Result<bool, E>,
    ) -> Result<(), E> {
        let start = self.object.len();
        if !read(&mut self.object)? {
            self.object.truncate(start);
            return Ok(());
        }
        self.cipher.seal(&mut self.object, start);
        self.pack.segments.push(PackedSegment { seq: segment.seq.0, offset: start as u64 });
        self.pack.start_us = self.pack.start_us.min(segment.start.0);
        self.pack.end_us = self.pack.end_us.max(segment.end.0);
        Ok(())
    }

    /// `None` without segments.
    pub(crate) fn finish(self) -> Option<(Pack, Bytes)> {
        let pack = Pack { bytes: self.object.len() as u64, ..self.pack };
        (!pack.segments.is_empty()).then(|| (pack, self.object.into()))
    }
}

/// Where a segment lies in a pack.
pub(crate) struct Piece {
    pub(crate) name: String,
    pub(crate) key: u64,
    pub(crate) range: Range<u64>,
}

impl Piece {
    pub(crate) fn new(name: String, pack: &Pack, offset: u64, segment: &proto::Segment) -> Self {
        let end = offset.saturating_add(segment.bytes).saturating_add(TAG_BYTES as u64);
        Self { name, key: pack.key, range: offset..end }
    }

    pub(crate) fn open(
        &self,
        keyring: &Keyring,
        sealed: Bytes,
        segment: &proto::Segment,
    ) -> Result<Bytes, StoreError> {
        let cipher = Cipher::new(keyring.key(self.key, &self.name)?, &self.name, &[]);
        let plain = cipher.open(sealed.into(), self.range.start);
        let intact = plain.filter(|plain| blake3::hash(plain).as_bytes().as_slice() == segment.hash);
        intact.map(Bytes::from).ok_or_else(|| StoreError::Damaged(format!("{} was altered", self.name)))
    }
}
