//! Enters a vault's files without entries while their site can't be asked for them, and undoes that when it can.
//!
//! A *rescued* segment is a whole file in a salvage ledger. The vault signs it, so its proof says that the hub had it and that
//! the recorder's signature is missing. It plays, is held, stored and expires like any other. When the original entry arrives,
//! that gets the file back, and the rescued copy is needless.

use std::path::PathBuf;

use media::proof::original_segment_name;
use service::disk_calls;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{Fragment, Salvage, Segment};
use wire::{LedgerId, SegmentNumber, Seq, SiteId, StreamId, TimeRange, UnixMicros};

use super::change::ArchiveChange;
use super::import::link_or_copy;
use super::recover::{RecoveredFile, salvage_or_discard};
use super::{ArchiveError, ArchiveReader, Result, StoredEntry, VaultArchive, layout, random_origin_id};
use crate::compare::{FileCheckResult, check};

impl ArchiveReader {
    /// A site's files, folder by folder. The newest come first, since they show why the site is gone.
    pub fn files_by_folder(&self, site: &SiteId) -> Result<Vec<Vec<PathBuf>>> {
        let mut folders = Vec::new();
        for disk in self.disks().in_use() {
            let files = layout::list_files(&disk.dir().join("media").join(site.as_str()))?;
            folders.extend(files.chunk_by(|one, other| one.parent() == other.parent()).map(<[_]>::to_vec));
        }
        let written = |files: &[PathBuf]| disk_calls::metadata(files.last()?).ok()?.modified().ok();
        folders.sort_by_cached_key(|files| std::cmp::Reverse(written(files)));
        Ok(folders)
    }

    /// Is a file of this segment here, although the index doesn't say so?
    pub fn has_forgotten_file(&self, site: &SiteId, ledger: &LedgerId, number: SegmentNumber) -> bool {
        let disks = self.disks().in_use();
        matches!(self.present_segment(ledger, number), Ok(None))
            && disks
                .iter()
                .any(|disk| disk_calls::exists(&layout::segment_path(disk.dir(), site, ledger, number)))
    }

    /// The ledgers that have rescued footage.
    pub fn rescue_ledgers(&self) -> Result<Vec<(SiteId, LedgerId)>> {
        let salvage = self.map_ledgers(|ledger, record| {
            let first = (record.salvage && record.bytes > 0).then(|| record.present().first())??;
            Some((record.site().ok()?, ledger.clone(), Seq(first)))
        });
        let mut found = Vec::new();
        for (site, ledger, first) in salvage {
            if self.entry(&ledger, first)?.is_some_and(|entry| is_rescued(&entry)) {
                found.push((site, ledger));
            }
        }
        Ok(found)
    }

    /// When the segments of a rescue ledger begin, unless none of their original entries can have arrived. Those in the object
    /// store are left out, since they stay there.
    pub fn returnable_times(&self, ledger: &LedgerId) -> Result<Vec<UnixMicros>> {
        let Some(record) = self.ledger(ledger) else { return Ok(Vec::new()) };
        let seqs = record.present().difference(&record.stored());
        // The originals arrive in order, and only the oldest can have been pruned.
        for seq in seqs.first().into_iter().chain(seqs.values().next_back()) {
            let name = self.entry(ledger, Seq(seq))?.and_then(|entry| original_segment_name(ledger, &entry));
            if let Some((original, number)) = name
                && self.seq_of(&original, number)?.is_some()
            {
                let segments = self.stored_segments(ledger, &seqs, usize::MAX)?;
                return Ok(segments.into_iter().map(|segment| segment.start).collect());
            }
        }
        Ok(Vec::new())
    }
}

impl VaultArchive {
    /// Enters those files of one folder that have no entry, and returns their new ledger. No entries of the site may arrive
    /// meanwhile.
    pub fn rescue_files(&self, site: &SiteId, files: &[PathBuf]) -> Result<Option<LedgerId>> {
        let (mut found, mut rescue) = (Vec::new(), None);
        for file in files {
            let disk = self.disks().of_path(file);
            let Some((_, ledger, number)) = layout::parse_segment_path(disk.dir(), file) else { continue };
            // What others send gets its entry before its file, and what is written here just after.
            let is_running =
                self.ledger(&ledger).is_some_and(|known| known.is_written_here() && !known.ended);
            if is_running || self.seq_of(&ledger, number)?.is_some() || !disk_calls::exists(file) {
                continue;
            }
            let Some(one) = salvage_or_discard(&disk, file) else { continue };
            found.push(one);
            let origin = random_origin_id().with_kind(ledger.origin.kind());
            rescue.get_or_insert(LedgerId { origin, stream: ledger.stream });
        }
        let (Some(ledger), at) = (rescue, wire::clock::wall()) else { return Ok(None) };
        self.submit_blocking(ArchiveChange::OpenSalvage {
            ledger: ledger.clone(),
            site: site.clone(),
            opened: at,
        })?;
        let changes = (0..).zip(found).map(|(number, one)| rescued(one, &ledger, number, at)).collect();
        let entered = self.submit_all_blocking(changes);
        self.submit_blocking(ArchiveChange::End { ledger: ledger.clone() })?;
        entered.into_iter().try_for_each(|done| done.map(drop))?;
        Ok(Some(ledger))
    }

    /// Gives the rescued files that begin at this time to their original entries, where those have arrived. Returns the rescued
    /// entries whose footage is now here twice.
    pub fn return_rescued_files(
        &self,
        (site, stream): (&SiteId, &StreamId),
        start: UnixMicros,
    ) -> Result<Vec<(LedgerId, Seq)>> {
        let entries = self.query(site, stream, TimeRange::new(start, start + media::proof::MIN_DURATION))?;
        let mut needless = Vec::new();
        for copy in entries.iter().filter(|one| self.has_file(&one.ledger, one.seq)) {
            let Some(original) = entries.iter().find(|original| is_copy_of(copy, original)) else { continue };
            if !original.present {
                self.share_file(copy, original)?;
            }
            if self.is_present(&original.ledger, original.seq) {
                needless.push((copy.ledger.clone(), copy.seq));
            }
        }
        Ok(needless)
    }

    fn share_file(&self, copy: &StoredEntry, original: &StoredEntry) -> Result<()> {
        let (Some(ours), Some(theirs)) = (copy.entry.segment(), original.entry.segment()) else {
            return Ok(());
        };
        let (disk, path) = {
            let number = SegmentNumber(ours.number);
            (self.disk_of(&copy.ledger, number)?, self.segment_path(&copy.ledger, number)?)
        };
        if !matches!(check(&path, theirs, &mut |_, _| true), FileCheckResult::Intact) {
            return Ok(());
        }
        let file = layout::incoming_path(disk.dir(), &original.ledger, SegmentNumber(theirs.number));
        link_or_copy(&path, &file).map_err(ArchiveError::io("link to a rescued segment", &path))?;
        let (ledger, seq) = (original.ledger.clone(), original.seq);
        let stored = self.submit_blocking(ArchiveChange::Bytes { ledger, seq, file: file.clone() });
        let _ = disk_calls::remove_file(&file); // it has moved, unless the change was refused
        match stored {
            Ok(_) | Err(ArchiveError::BeingFreed(..)) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

fn rescued(found: RecoveredFile, ledger: &LedgerId, number: u64, at: UnixMicros) -> ArchiveChange {
    let name = found.former_name();
    let segment = Segment { number, recovered_from: Some(name.clone()), ..found.segment };
    let kind = Kind::Salvage(Salvage { continues: Some(name), segment: Some(segment), parts_end: 0 });
    ArchiveChange::Append { ledger: ledger.clone(), at, kind, file: Some(found.file) }
}

/// Other salvage is made of parts, and never of a file that was found.
fn is_rescued(entry: &Entry) -> bool {
    matches!(entry.kind(), Some(Kind::Salvage(_)))
        && entry.segment().is_some_and(|segment| segment.recovered_from.is_some())
}

/// The original must also tell the same times and frames. Otherwise a stolen recorder could have the hub give up its copy for an
/// entry by which the file is long expired, or damaged.
fn is_copy_of(copy: &StoredEntry, original: &StoredEntry) -> bool {
    let (Some(ours), Some(theirs)) = (copy.entry.segment(), original.entry.segment()) else { return false };
    let whole = |one: &Segment| (one.bytes, one.header_bytes, one.start_us, one.end_us, one.fragments.len());
    let part = |one: &Fragment| (one.bytes, one.key, one.start_us, one.duration_90k);
    let is_same_part = |(ours, theirs): (&Fragment, &Fragment)| {
        let is_same_hash = theirs.hash.is_empty() || theirs.hash == ours.hash;
        part(ours) == part(theirs) && ours.frames_hash == theirs.frames_hash && is_same_hash
    };
    is_rescued(&copy.entry)
        && !is_rescued(&original.entry)
        && copy.ledger.origin.kind() == original.ledger.origin.kind()
        && original_segment_name(&copy.ledger, &copy.entry)
            == original_segment_name(&original.ledger, &original.entry)
        && (&ours.hash, &ours.header_hash) == (&theirs.hash, &theirs.header_hash)
        && whole(ours) == whole(theirs)
        && ours.fragments.iter().zip(&theirs.fragments).all(is_same_part)
}

/// Leaves out rescued segments whose original is here. The object store keeps both, and only the original has the whole proof.
pub fn without_needless_copies(mut entries: Vec<StoredEntry>) -> Vec<StoredEntry> {
    if !entries.iter().any(|one| is_rescued(&one.entry)) {
        return entries;
    }
    let mut present: Vec<_> = entries.iter().filter(|one| one.present).cloned().collect();
    present.sort_by_key(|one| one.start);
    entries.retain(|copy| {
        let from = present.partition_point(|one| one.start < copy.start);
        let mut originals = present.iter().skip(from).take_while(|one| one.start == copy.start);
        !originals.any(|original| is_copy_of(copy, original))
    });
    entries
}
