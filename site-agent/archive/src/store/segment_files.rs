//! Reads times from segment files, for when the index doesn't know them or can't be opened yet.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use media::read::{Header, fragment_info};
use service::disk_calls::{self, DiskFile};
use wire::proto::FragmentBox;
use wire::{LedgerId, OriginId, SegmentNumber, SiteId, StreamId, UnixMicros};

use super::{Result, layout};
use crate::footage_files::EncryptedSegment;

/// Enough for the header and the metadata of the first fragment, which are a few kB.
const BEGINNING_BYTES: u64 = 64 << 10;
/// Enough for the metadata of any fragment.
const FRAGMENT_INDEX_BYTES: u64 = 8 << 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentFile {
    pub path: PathBuf,
    pub site: SiteId,
    pub ledger: LedgerId,
    pub number: SegmentNumber,
    pub start: UnixMicros,
    /// The start of the next file, or else the end according to its last fragment.
    pub end: UnixMicros,
    pub bytes: u64,
}

/// Ledgers with a folder in `media/`.
pub fn list_ledgers(dir: &Path) -> Result<Vec<(SiteId, LedgerId)>> {
    let media = dir.join("media");
    let mut found = Vec::new();
    for site in layout::list_names(&media)? {
        let Ok(id) = SiteId::new(&site) else { continue };
        for camera in layout::list_names(&media.join(&site))? {
            for stream in layout::list_names(&media.join(&site).join(&camera))? {
                let Ok(stream) = StreamId::new(&camera, &stream) else { continue };
                for origin in layout::list_names(&media.join(&site).join(stream.as_str()))? {
                    let Ok(origin) = origin.parse::<OriginId>() else { continue };
                    found.push((id.clone(), LedgerId { origin, stream: stream.clone() }));
                }
            }
        }
    }
    Ok(found)
}

/// The first `most` files of a ledger that `wanted` accepts. Only the folders and the headers of these
/// files are read, so further files cost nothing.
pub fn oldest_files(
    dir: &Path,
    (site, ledger): (&SiteId, &LedgerId),
    most: usize,
    mut wanted: impl FnMut(SegmentNumber) -> Result<bool>,
) -> Result<Vec<SegmentFile>> {
    let media = layout::ledger_media_dir(dir, site, ledger);
    let folders: BTreeSet<_> = layout::list_names(&media)?.into_iter().collect();
    let mut found: Vec<SegmentFile> = Vec::new();
    for folder in folders {
        let folder = media.join(folder);
        let numbers: BTreeSet<_> = layout::list_names(&folder)?
            .iter()
            .filter_map(|name| layout::parse_segment_number(Path::new(name)))
            .collect();
        for number in numbers {
            // One more, to know the end of the last one.
            if found.len() > most {
                break;
            }
            if !wanted(number)? {
                continue;
            }
            let path = layout::segment_path(dir, site, ledger, number);
            let (Some(start), Ok(known)) = (start_of(&path), disk_calls::metadata(&path)) else {
                continue; // unreadable files are left for a person, since their age is unknown
            };
            let (site, ledger, bytes) = (site.clone(), ledger.clone(), known.len());
            found.push(SegmentFile { path, site, ledger, number, start, end: start, bytes });
        }
        if found.len() > most {
            break;
        }
    }
    let starts: Vec<_> = found.iter().skip(1).map(|next| next.start).collect();
    for (at, file) in found.iter_mut().enumerate() {
        let next = starts.get(at).copied().filter(|next| *next > file.start);
        file.end = next.or_else(|| end_of(&file.path)).unwrap_or(file.start).max(file.start);
    }
    found.truncate(most);
    Ok(found)
}

/// When the first frame arrived.
fn start_of(path: &Path) -> Option<UnixMicros> {
    first_fragment(path).map(|first| UnixMicros(first.first_arrival_us))
}

/// What a file's first fragment says about itself.
pub(crate) fn first_fragment(path: &Path) -> Option<FragmentBox> {
    let file = DiskFile::open(path).ok()?;
    if let Some(encrypted) = EncryptedSegment::read(&file).ok()? {
        return encrypted.info(&file, 1);
    }
    let length = file.length().ok()?.min(BEGINNING_BYTES);
    let bytes = file.read_at(0, length).ok()?;
    let header = Header::parse(&bytes).ok()?;
    fragment_info(bytes.get(header.data.len()..)?).ok()
}

/// The end of a file's last complete fragment. Of a plain file, only the metadata is read.
pub fn end_of(path: &Path) -> Option<UnixMicros> {
    let file = DiskFile::open(path).ok()?;
    if let Some(encrypted) = EncryptedSegment::read(&file).ok()? {
        return (1..encrypted.parts())
            .rev()
            .find_map(|part| encrypted.info(&file, part))
            .map(|last| UnixMicros(last.end_us));
    }
    let length = file.length().ok()?;
    let beginning = file.read_at(0, length.min(BEGINNING_BYTES)).ok()?;
    let mut offset = Header::parse(&beginning).ok()?.data.len() as u64;
    let mut end = None;
    while offset < length {
        let index = file.read_at(offset, FRAGMENT_INDEX_BYTES.min(length - offset)).ok()?;
        let Ok(info) = fragment_info(&index) else { break };
        // `prft`, `uuid`, `moof`, `mdat`
        let Some(next) = (0..4).try_fold(offset, |at, _| box_end(&file, at)) else { break };
        if next > length {
            break;
        }
        (offset, end) = (next, Some(UnixMicros(info.end_us)));
    }
    end
}

/// The end of the box at `offset`.
fn box_end(file: &DiskFile, offset: u64) -> Option<u64> {
    let length = file.read_at(offset, 4).ok()?;
    let length = u32::from_be_bytes(length.try_into().ok()?);
    (length >= 8).then(|| offset.checked_add(length.into()))?
}
