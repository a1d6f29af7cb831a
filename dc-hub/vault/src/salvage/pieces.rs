//! Puts the readable fragments of an unfinished segment together into files.

use std::path::PathBuf;

use archive::ArchiveError;
use archive::disk_calls::{self, DiskFile};
use bytes::Bytes;
use media::read::{SegmentAssembler, fragment_info};
use wire::{SegmentNumber, proto};

use crate::journal::JournaledSegment;
use crate::vault::{Vault, VaultError};

/// Consecutive fragments, as a segment.
pub(super) struct SalvagedSegment {
    pub(super) segment: proto::Segment,
    pub(super) file: PathBuf,
    /// The next part after a gap, if there is one.
    pub(super) left: Option<u32>,
}

/// Writes the first run of readable fragments from part `from` on; `None` if there are none.
pub(super) fn piece(
    vault: &Vault,
    tail: &JournaledSegment,
    from: u32,
    number: SegmentNumber,
) -> Result<Option<SalvagedSegment>, VaultError> {
    let journal = vault.journal();
    let Some(header) = header(vault, tail)? else { return Ok(None) };
    let Ok(mut making) = SegmentAssembler::begin(number, &header) else { return Ok(None) };
    let path = vault.archive().incoming_path(
        &tail.ledger,
        tail.segment,
        journal.bytes_of(&tail.ledger, tail.segment),
    )?;
    let io = |source| ArchiveError::Io { what: "write salvaged segment", path: path.clone(), source };
    let file = DiskFile::create(&path).map_err(io)?;
    file.write_all(&header).map_err(io)?;
    let (mut fragments, mut left) = (0, None);
    for part in tail.fragments.iter().map(|fragment| fragment.part).filter(|part| *part >= from) {
        let Some(data) = journal.read_intact(&tail.ledger, tail.segment, part)? else { continue };
        if making.push(&data).is_ok() {
            file.write_all(&data).map_err(io)?;
            fragments += 1;
        } else if fragments > 0 {
            left = Some(part);
            break;
        }
    }
    let Some(mut segment) = making.finish() else {
        let _ = disk_calls::remove_file(&path); // what is left in the folder goes at the next start
        return Ok(None);
    };
    if segment.site.is_empty() {
        segment.site = tail.site.as_str().to_owned(); // only a first fragment tells of it
    }
    Ok(Some(SalvagedSegment { segment, file: path, left }))
}

/// The header of the segment. If it is lost, the header of the nearest segment of the same run is used.
fn header(vault: &Vault, tail: &JournaledSegment) -> Result<Option<Bytes>, VaultError> {
    if let Some(header) = vault.journal().read_intact(&tail.ledger, tail.segment, 0)? {
        return Ok(Some(header));
    }
    let first = vault.journal().read_intact(&tail.ledger, tail.segment, 1)?;
    let codecs = first.and_then(|first| fragment_info(&first).ok()).map(|info| info.codecs);
    let archive = vault.archive();
    let Some(record) = archive.ledger(&tail.ledger) else { return Ok(None) };
    let held = record.held().difference(&record.pruned());
    let entries =
        held.iter().map(|seqs| archive.entries(&tail.ledger, seqs)).collect::<Result<Vec<_>, _>>()?;
    let segments = entries.iter().flatten().filter_map(|one| one.segment());
    // The camera's settings may have changed in between.
    let alike = segments.filter(|segment| codecs.as_ref().is_none_or(|codecs| *codecs == segment.codecs));
    let Some(nearest) = alike.min_by_key(|segment| segment.number.abs_diff(tail.segment.0)) else {
        return Ok(None);
    };
    Ok(Some(archive.reader(&tail.ledger, nearest)?.part(0)?))
}
