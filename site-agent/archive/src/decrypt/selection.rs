//! Chooses a disk's files by camera and period, from their paths and their own notes.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::ensure;
use wire::{LedgerId, SiteId, StreamId, UnixMicros};

use crate::{layout, segment_files};

/// The default is everything.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    /// Each is `CAMERA` or `CAMERA/STREAM`. Empty means all.
    pub cameras: Vec<String>,
    pub from: Option<UnixMicros>,
    pub until: Option<UnixMicros>,
}

/// What a segment's file says about itself.
pub(super) struct Recording {
    /// Early releases didn't write it into the file.
    pub(super) site: Option<SiteId>,
    pub(super) ledger: LedgerId,
    pub(super) number: u64,
    pub(super) start: UnixMicros,
    pub(super) end: UnixMicros,
}

impl Recording {
    /// `None` if its beginning is damaged or missing.
    pub(super) fn read(file: &Path) -> Option<Self> {
        let first = segment_files::first_fragment(file)?;
        Some(Self {
            ledger: LedgerId::from_proto(first.ledger.as_ref()).ok()?,
            number: first.segment,
            start: UnixMicros(first.first_arrival_us),
            end: segment_files::end_of(file).unwrap_or(UnixMicros(first.end_us)),
            site: SiteId::new(first.site).ok(),
        })
    }
}

impl Selection {
    pub(super) fn is_everything(&self) -> bool {
        self.cameras.is_empty() && !self.has_period()
    }

    fn has_period(&self) -> bool {
        self.from.is_some() || self.until.is_some()
    }

    fn has_stream(&self, stream: &StreamId) -> bool {
        self.cameras.is_empty() || self.cameras.iter().any(|name| is_named(stream, name))
    }

    fn overlaps(&self, start: UnixMicros, end: UnixMicros) -> bool {
        self.from.is_none_or(|from| end > from) && self.until.is_none_or(|until| start < until)
    }

    pub(super) fn has(&self, recording: &Recording) -> bool {
        self.has_stream(&recording.ledger.stream) && self.overlaps(recording.start, recording.end)
    }

    /// The files that may be selected, and only these have to be read. Exports belong to no camera, so they are part of everything only.
    pub(super) fn candidates(&self, dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
        let list = |folder: &str| layout::list_files(&dir.join(folder));
        if self.is_everything() {
            return Ok([list("media")?, list("open")?, list("discarded")?, list("exports")?].concat());
        }
        let mut streams = BTreeSet::new();
        let mut files = Vec::new();
        for (site, ledger) in segment_files::list_ledgers(dir)? {
            if self.has_stream(&ledger.stream) {
                let all = layout::list_files(&layout::ledger_media_dir(dir, &site, &ledger))?;
                let folders = all.chunk_by(|one, next| one.parent() == next.parent());
                files.extend(folders.filter(|folder| !self.misses(folder)).flatten().cloned());
            }
            streams.insert(ledger.stream);
        }
        for file in list("open")? {
            let stream = layout::parse_open_segment_path(dir, &file).map(|(ledger, _)| ledger.stream);
            if stream.as_ref().is_none_or(|stream| self.has_stream(stream)) {
                files.push(file);
            }
            streams.extend(stream);
        }
        for name in &self.cameras {
            ensure!(
                streams.iter().any(|stream| is_named(stream, name)),
                "{} has no footage of `{}`. Its streams are: {}",
                dir.display(),
                name.escape_debug(),
                Vec::from_iter(streams.iter().map(StreamId::as_str)).join(", ")
            );
        }
        files.extend(list("discarded")?);
        Ok(files)
    }

    /// Whether the first and the last of a folder's files show that all lie outside the period. Reading each file of a month
    /// would take hours.
    fn misses(&self, folder: &[PathBuf]) -> bool {
        let read = |file: Option<&PathBuf>| Recording::read(file?);
        self.has_period()
            && read(folder.first()).zip(read(folder.last())).is_some_and(|(first, last)| {
                first.start <= last.start && !self.overlaps(first.start, last.end)
            })
    }
}

fn is_named(stream: &StreamId, name: &str) -> bool {
    stream.camera() == name || stream.as_str() == name
}
