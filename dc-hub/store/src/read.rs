//! Reads single segments from packs.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak, mpsc};

use archive::{ArchiveError, Pack, PackReader, SegmentEntry, VaultArchive};
use bytes::Bytes;
use tokio::runtime::{Handle, RuntimeFlavor};
use wire::SiteId;

use crate::bucket::Bucket;
use crate::error::StoreError;
use crate::keys::Keyring;
use crate::objects::Piece;
use crate::store::{OtherCopies, Shared, Store, off_runtime};

impl Store {
    /// Says where else to read segments while the store can't. Only the first call counts.
    pub fn fall_back_on(&self, other_copies: Box<OtherCopies>) {
        self.0.other_copies.get_or_init(|| other_copies);
    }

    /// From now on the archive reads from the store what it has no file of. `me` is this node's name.
    pub fn new(bucket: Bucket, keyring: Keyring, archive: VaultArchive, me: String) -> Self {
        let store = Self::without_reader(bucket, keyring, archive, me);
        let reader: Weak<Shared> = Arc::downgrade(&store.0);
        store.archive().set_pack_reader(reader);
        store
    }

    /// Decrypts the segment, and compares it with its entry.
    pub async fn read_packed(
        &self,
        site: &SiteId,
        placed: &SegmentEntry,
        pack: &Pack,
    ) -> Result<Bytes, StoreError> {
        let name = self.pack_name(site, pack.id);
        let absent = || StoreError::Damaged(format!("{name} doesn't contain entry {}", placed.seq));
        let offset = pack.offset_of(placed.seq).ok_or_else(absent)?;
        let piece = Piece::new(name, pack, offset, &placed.segment);
        let sealed = self.bucket().get_range(&piece.name, piece.range.clone()).await?;
        let (keyring, segment) = (self.keyring(), placed.segment.clone());
        off_runtime(move || piece.open(&keyring, sealed, &segment)).await
    }

    /// After a failure, other nodes are asked first, since a store that hangs would delay every segment.
    async fn read_somewhere(
        &self,
        site: &SiteId,
        placed: &SegmentEntry,
        packs: Vec<Pack>,
    ) -> Result<Bytes, ArchiveError> {
        let has_failed = self.0.fails_to_read.load(Ordering::Relaxed);
        if has_failed && let Some(bytes) = self.other_copy(site, placed).await {
            return Ok(bytes);
        }
        let read = self.read_any(site, placed, packs).await;
        self.0.fails_to_read.store(read.is_err(), Ordering::Relaxed);
        match read {
            Err(error) if !has_failed => self.other_copy(site, placed).await.ok_or(error),
            read => read,
        }
    }

    async fn other_copy(&self, site: &SiteId, placed: &SegmentEntry) -> Option<Bytes> {
        let bytes = self.0.other_copies.get()?(site.clone(), placed.clone()).await?;
        let hash = placed.segment.hash.clone();
        let intact = move || Ok((blake3::hash(&bytes).as_bytes().as_slice() == hash).then_some(bytes));
        off_runtime(intact).await.ok()?
    }

    /// Tries each pack. Only if all have lost it, the error says so.
    async fn read_any(
        &self,
        site: &SiteId,
        placed: &SegmentEntry,
        packs: Vec<Pack>,
    ) -> Result<Bytes, ArchiveError> {
        let not_now =
            |error: StoreError| ArchiveError::Elsewhere(format!("in the object store, and {error}"));
        let mut why = "no pack contains it".to_owned();
        for pack in packs {
            match self.read_packed(site, placed, &pack).await {
                Ok(bytes) => return Ok(bytes),
                Err(error @ (StoreError::NotFound(_) | StoreError::Damaged(_))) => {
                    self.check_marker().await.map_err(not_now)?;
                    let _ = self.0.suspects.send((placed.ledger.clone(), pack.id)); // the next scrub finds it otherwise
                    why = error.to_string();
                }
                Err(error) => return Err(not_now(error)),
            }
        }
        let path = self.bucket().url().into();
        Err(ArchiveError::Io { what: "read a segment from", path, source: std::io::Error::other(why) })
    }
}

impl PackReader for Shared {
    fn read(self: Arc<Self>, site: &SiteId, placed: &SegmentEntry) -> Result<Bytes, ArchiveError> {
        if let Some(bytes) = self.recent.lock().get(&placed.ledger, placed.seq) {
            return Ok(bytes);
        }
        let mut packs = self.archive.packs_of(&placed.ledger, placed.seq)?;
        packs.sort_by_key(|pack| pack.lost().contains(placed.seq.0));
        let (store, site, wanted) = (Store(self.clone()), site.clone(), placed.clone());
        let (reply, done) = mpsc::channel();
        self.runtime
            .spawn(async move { reply.send(store.read_somewhere(&site, &wanted, packs).await).is_ok() });
        // A worker keeps the task that it has just spawned for itself, so it would wait here for ever unless it gives up its tasks.
        let answer = match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
            Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(|| done.recv()),
            _ => done.recv(),
        };
        let bytes = answer.unwrap_or(Err(ArchiveError::Closed))?;
        self.recent.lock().insert(&placed.ledger, placed.seq, bytes.clone());
        Ok(bytes)
    }
}
