//! Uploads what this node has of a site and the store lacks: packs, then one index object.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::time::Duration;

use archive::transient::is_transient;
use archive::{ArchiveChange, ArchiveError, LedgerUpdate, Pack, StoredSegment, VaultArchive};
use futures::{StreamExt, stream};
use service::disk_calls::{is_timeout, while_disk_answers};
use service::failpoint;
use wire::{LedgerId, RangeSet, SiteId};

use crate::error::StoreError;
use crate::objects::PackWriter;
use crate::round::{self, FootageLimits, Round};
use crate::state::UploadedPack;
use crate::store::Store;
use crate::upload_window::{PACKS_AT_ONCE_MAX, Slot};

/// An older pack is uploaded again rather than named in an index object: after a day it could be deleted as an orphan.
const PACK_NAMED_WITHIN: Duration = Duration::from_secs(6 * 3600);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Uploaded {
    /// All that the archive had of the site at the beginning is stored.
    All,
    /// The rest needs further rounds.
    Part,
}

impl Store {
    /// One round. After an error, the packs that have arrived aren't uploaded again.
    pub async fn upload_site(&self, site: &SiteId) -> Result<Uploaded, StoreError> {
        let state = self.site(site);
        let mut uploaded = state.uploading.lock().await;
        uploaded.retain(is_fresh);
        let mut in_packs = BTreeMap::<LedgerId, RangeSet>::new();
        for UploadedPack { ledger, pack, .. } in uploaded.iter() {
            let seqs = in_packs.entry(ledger.clone()).or_default();
            *seqs = seqs.union(&pack.seqs());
        }
        let planned = site.clone();
        let urgent = state.urgent.lock().clone();
        let limits = FootageLimits::new(self.0.window.size(), self.0.window.free_bytes());
        let plan = move |archive: &VaultArchive, me: &str| {
            round::plan(archive, &planned, me, &urgent, &in_packs, limits)
        };
        let Round { mut updates, packs, repeated, has_more } = self.in_archive(plan).await?;
        if updates.is_empty() {
            return Ok(Uploaded::All);
        }
        self.check_marker().await.inspect_err(|error| forget_if_absent(error, &mut uploaded))?;
        let (before, planned) =
            (uploaded.len(), packs.iter().map(|(_, segments)| segments.len()).sum::<usize>());
        let failure = self.put_packs(site, packs, &mut uploaded).await;
        let packed: usize = uploaded[before..].iter().map(|one| one.pack.segments.len()).sum();
        if failure.is_err() && uploaded.is_empty() {
            return failure.map(|()| Uploaded::Part);
        }
        let mut is_whole = !has_more && packed == planned;
        for one in uploaded.iter() {
            let is_known = |update: &&mut LedgerUpdate| {
                one.pack.segments.iter().all(|segment| segment.seq < update.next())
            };
            match updates.get_mut(&one.ledger).filter(is_known).filter(|_| is_fresh(one)) {
                Some(update) => update.packs.push(one.pack.clone()),
                None => is_whole = false,
            }
        }
        let complete =
            move |archive: &VaultArchive, me: &str| with_earlier_entries(archive, me, updates, repeated);
        let updates = self.in_archive(complete).await?;
        let published = self.put_index_object(site, updates, String::new()).await;
        published.inspect_err(|error| forget_if_absent(error, &mut uploaded))?;
        uploaded.clear();
        failure.map(|()| if is_whole { Uploaded::All } else { Uploaded::Part })
    }

    /// Begins no further packs after an error.
    async fn put_packs(
        &self,
        site: &SiteId,
        packs: Vec<(LedgerId, Vec<StoredSegment>)>,
        uploaded: &mut Vec<UploadedPack>,
    ) -> Result<(), StoreError> {
        let failure = parking_lot::Mutex::new(None);
        let has_failed = || failure.lock().is_some();
        let mut putting = stream::iter(packs)
            .map(|(ledger, segments)| async move {
                let slot = self.0.window.enter(round::bytes_of(&segments)).await;
                if has_failed() { Ok(None) } else { self.put_pack(site, ledger, segments, slot).await }
            })
            .buffer_unordered(PACKS_AT_ONCE_MAX);
        while let Some(done) = putting.next().await {
            match done {
                Ok(pack) => uploaded.extend(pack),
                Err(error) => *failure.lock() = Some(error),
            }
        }
        drop(putting);
        failure.into_inner().map_or(Ok(()), Err)
    }

    async fn put_pack(
        &self,
        site: &SiteId,
        ledger: LedgerId,
        segments: Vec<StoredSegment>,
        slot: Slot<'_>,
    ) -> Result<Option<UploadedPack>, StoreError> {
        let (keyring, of_site, of) = (self.keyring(), site.clone(), ledger.clone());
        let write = move |archive: &VaultArchive, _: &str| {
            let (mut writer, mut buffer) = (PackWriter::new(&keyring, &of_site, &segments), Vec::new());
            for segment in &segments {
                writer.add(segment, |object| read_intact(archive, &of, segment, &mut buffer, object))?;
            }
            Ok((writer.name.clone(), writer.finish()))
        };
        let (name, Some((pack, object))) = self.in_archive(write).await? else { return Ok(None) };
        let boot_us = wire::clock::boot_us();
        let kept_until = || {
            let dating = self.archive().datings().of(&ledger, &self.archive().ledger(&ledger)?);
            self.0.kept_until.get()?(site, &ledger, &pack, &dating)
        };
        let began = wire::clock::now();
        let put = self.bucket().put_until(&name, object, kept_until).await;
        slot.leave(wire::clock::since(began), put.is_ok());
        put?;
        failpoint::reached("store/packed");
        Ok(Some(UploadedPack { ledger, pack, boot_us }))
    }
}

/// Adds `repeated`, and the entries of footage that is uploaded later than they were: other nodes may have pruned them meanwhile.
fn with_earlier_entries(
    archive: &VaultArchive,
    me: &str,
    updates: BTreeMap<LedgerId, LedgerUpdate>,
    mut repeated: BTreeMap<LedgerId, RangeSet>,
) -> Result<Vec<LedgerUpdate>, ArchiveError> {
    let mut all = Vec::new();
    for (ledger, update) in &updates {
        let earlier =
            |pack: &Pack| Some(pack.segments.first()?.seq..update.first.min(pack.segments.last()?.seq + 1));
        let packed: RangeSet =
            update.packs.iter().filter_map(earlier).filter(|seqs| !seqs.is_empty()).collect();
        let seqs = packed.union(&repeated.remove(ledger).unwrap_or_default());
        if !seqs.is_empty()
            && let Some(record) = archive.ledger(ledger)
        {
            all.extend(archive.updates_with((ledger, &record), me, &seqs.difference(&record.pruned()))?);
        }
    }
    all.extend(updates.into_values());
    Ok(all)
}

fn is_fresh(uploaded: &UploadedPack) -> bool {
    u128::from(wire::clock::boot_us().saturating_sub(uploaded.boot_us)) < PACK_NAMED_WITHIN.as_micros()
}

/// What was written while the store wasn't there is somewhere else.
fn forget_if_absent(error: &StoreError, uploaded: &mut Vec<UploadedPack>) {
    if !matches!(
        error,
        StoreError::Unreachable { .. } | StoreError::Throttled { .. } | StoreError::Full { .. }
    ) {
        uploaded.clear();
    }
}

/// Appends a segment's file, and returns whether it matches its entry. Otherwise another copy is asked for.
/// The file goes through `buffer`, because a disk that hangs keeps what it was given.
fn read_intact(
    archive: &VaultArchive,
    ledger: &LedgerId,
    segment: &StoredSegment,
    buffer: &mut Vec<u8>,
    object: &mut Vec<u8>,
) -> Result<bool, ArchiveError> {
    let Some(entry) = archive.entry(ledger, segment.seq)? else { return Ok(false) };
    let (path, start) = (archive.segment_path(ledger, segment.number)?, object.len());
    let (bytes, mut data) = (segment.bytes, std::mem::take(buffer));
    let read = while_disk_answers(&path, move |path| {
        data.clear();
        data.reserve_exact(usize::try_from(bytes).unwrap_or(0));
        File::open(path)?.take(bytes).read_to_end(&mut data).map(|_| data)
    });
    let read = read.map(|data| {
        object.extend_from_slice(&data);
        *buffer = data;
    });
    let hash = entry.segment().map(|segment| segment.hash.as_ref());
    match read {
        Ok(_) if hash == Some(blake3::hash(&object[start..]).as_bytes().as_slice()) => return Ok(true),
        // The disk is suspended, which the archive reports. Other footage goes on.
        Err(source) if is_timeout(&source) => return Ok(false),
        Err(source) if is_transient(&source) || source.kind() == std::io::ErrorKind::PermissionDenied => {
            return Err(ArchiveError::Io { what: "read segment", path, source });
        }
        Ok(_) | Err(_) => {}
    }
    if archive.has_file(ledger, segment.seq) {
        tracing::error!(%ledger, seq = %segment.seq, "a segment is damaged before its upload: requesting another copy");
        archive.submit_blocking(ArchiveChange::Damaged { ledger: ledger.clone(), seq: segment.seq })?;
    }
    Ok(false)
}
