//! Puts the readable fragments of an unfinished segment together into files.

use std::path::PathBuf;

use archive::ArchiveError;
use media::read::SegmentAssembler;
use service::disk_calls::{self, DiskFile};
use wire::{LedgerId, SegmentNumber, proto};

use super::header::header;
use crate::journal::JournaledSegment;
use crate::vault::{Vault, VaultError};

/// Consecutive fragments, as a segment.
pub(super) struct SalvagedSegment {
    pub(super) segment: proto::Segment,
    pub(super) file: PathBuf,
    /// The next part after a gap, if there is one.
    pub(super) left: Option<u32>,
}

/// Writes the first run of readable fragments from part `from` on, as a segment of the ledger `into`; `None` if there are none.
pub(super) fn piece(
    vault: &Vault,
    tail: &JournaledSegment,
    from: u32,
    into: &LedgerId,
    number: SegmentNumber,
) -> Result<Option<SalvagedSegment>, VaultError> {
    let journal = vault.journal();
    let Some(header) = header(vault, tail, into)? else { return Ok(None) };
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
