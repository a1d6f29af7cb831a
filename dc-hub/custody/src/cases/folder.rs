//! A case's files on this node, and reading any copy of them.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::PathBuf;

use decide::control::cases::{CaseFile, CaseRecord};
use decide::control::{ControlLogId, ControlState};
use decide::epoch::Generation;
use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};
use serve::CaseFileReader;
use service::state_file::{StateFile, VersionedState};
use wire::permit::DeletionPermit;

/// Files are copied, and lie in the store, in pieces of this size.
pub(super) const PIECE_BYTES: u64 = 8 << 20;
const NOTE_FILE: &str = "case.json";

/// What the control log said of a case when this node last looked. It tells a case that was deleted from one that a restored log
/// lacks.
#[derive(Serialize, Deserialize)]
pub(super) struct Note {
    lineage: Option<ControlLogId>,
    generation: Generation,
    index: u64,
    pub(super) case: CaseRecord,
}

impl VersionedState for Note {}

impl Note {
    /// Whether `state` follows from the one that had the case.
    pub(super) fn is_before(&self, state: &ControlState) -> bool {
        (self.lineage, self.generation) == (state.lineage(), state.generation())
            && state.at().is_some_and(|at| at.index > self.index)
    }
}

#[derive(Clone)]
pub(super) struct Folder(PathBuf);

impl Folder {
    pub(super) fn new(path: PathBuf) -> Self {
        Self(path)
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    /// Compares only sizes.
    pub(super) async fn has_all(&self, files: &[CaseFile]) -> bool {
        let sizes: Vec<_> = files.iter().map(|file| (self.path(&file.name), file.bytes)).collect();
        let compare = move || {
            Ok(sizes.iter().all(|(path, bytes)| fs::metadata(path).is_ok_and(|found| found.len() == *bytes)))
        };
        off_runtime(compare).await.unwrap_or(false)
    }

    /// A file that turns out to be altered is renamed to `NAME.damaged`, and `on_damage` is called.
    pub(super) async fn open(
        &self,
        file: &CaseFile,
        on_damage: impl Fn() + Send + 'static,
    ) -> io::Result<CaseFileReader> {
        let path = self.path(&file.name);
        let opened = tokio::fs::File::open(&path).await?.into_std().await;
        let set_aside = move || {
            let renamed = fs::rename(&path, path.with_added_extension("damaged"));
            tracing::error!(file = %path.display(), ?renamed, "a file of a case is damaged: check this disk");
            on_damage();
        };
        Ok(verified(opened, file, set_aside))
    }

    /// A part can't be compared with the file's fingerprint.
    pub(super) async fn open_part(&self, file: &CaseFile, part: Range<u64>) -> io::Result<CaseFileReader> {
        let (path, bytes) = (self.path(&file.name), file.bytes);
        off_runtime(move || {
            let mut opened = File::open(path)?;
            if opened.metadata()?.len() != bytes {
                return Err(io::ErrorKind::InvalidData.into());
            }
            opened.seek(SeekFrom::Start(part.start))?;
            Ok(Box::new(opened.take(part.end - part.start)) as CaseFileReader)
        })
        .await
    }

    /// Creates the folder if need be.
    pub(super) async fn write_note(&self, state: &ControlState, case: &CaseRecord) -> io::Result<()> {
        let index = state.at().map_or(0, |at| at.index);
        let note =
            Note { lineage: state.lineage(), generation: state.generation(), index, case: case.clone() };
        let folder = self.clone();
        off_runtime(move || {
            fs::create_dir_all(&folder.0)?;
            StateFile::new(folder.path(NOTE_FILE)).save(&note)
        })
        .await
    }

    pub(super) async fn note(&self) -> Option<Note> {
        let file = StateFile::<Note>::new(self.path(NOTE_FILE));
        off_runtime(move || file.load()).await.ok()?
    }

    /// Makes the names of its files durable, and its own.
    pub(super) async fn sync(&self) -> io::Result<()> {
        let path = self.0.clone();
        off_runtime(move || path.ancestors().take(3).try_for_each(wire::durable::sync_folder)).await
    }

    /// The note goes last, so that an interrupted removal is taken up again.
    pub(super) async fn remove(&self, _: DeletionPermit) -> io::Result<()> {
        let path = self.0.clone();
        off_runtime(move || {
            for entry in fs::read_dir(&path)? {
                let entry = entry?;
                if entry.file_name() != NOTE_FILE {
                    fs::remove_file(entry.path())?;
                }
            }
            fs::remove_dir_all(&path)
        })
        .await
    }
}

pub(super) async fn off_runtime<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}

/// Withholds the last bytes unless all are those of `file`, so that an altered copy never passes for the whole.
pub(super) fn verified(
    source: impl Read + Send + 'static,
    file: &CaseFile,
    on_damage: impl Fn() + Send + 'static,
) -> CaseFileReader {
    let (hash, left) = (Context::new(&SHA256), file.bytes);
    Box::new(Verified { source: source.take(left), hash, file: file.clone(), on_damage })
}

struct Verified<R, F> {
    source: io::Take<R>,
    hash: Context,
    file: CaseFile,
    on_damage: F,
}

impl<R: Read, F: Fn()> Read for Verified<R, F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if buffer.is_empty() || self.source.limit() == 0 {
            return Ok(0);
        }
        let count = self.source.read(buffer)?;
        self.hash.update(&buffer[..count]);
        let is_altered = || hex::encode(self.hash.clone().finish()) != self.file.sha256;
        if count == 0 || (self.source.limit() == 0 && is_altered()) {
            (self.on_damage)();
            return Err(io::Error::new(io::ErrorKind::InvalidData, format!("{} is damaged", self.file.name)));
        }
        Ok(count)
    }
}

/// Reads without blocking the runtime, and without delaying a shutdown by more than one piece.
pub(super) struct Pieces(Option<CaseFileReader>);

impl Pieces {
    pub(super) fn of(reader: CaseFileReader) -> Self {
        Self(Some(reader))
    }

    pub(super) async fn next(&mut self) -> io::Result<Option<Vec<u8>>> {
        let Some(mut reader) = self.0.take() else { return Ok(None) };
        let (reader, piece) = off_runtime(move || {
            let mut piece = Vec::new();
            reader.by_ref().take(PIECE_BYTES).read_to_end(&mut piece)?;
            Ok((reader, piece))
        })
        .await?;
        self.0 = Some(reader);
        Ok((!piece.is_empty()).then_some(piece))
    }

    pub(super) async fn verify(mut self) -> io::Result<()> {
        while self.next().await?.is_some() {}
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_file_that_is_altered_or_short_never_gives_its_last_byte_and_is_set_aside() {
        let dir = tempfile::tempdir().unwrap();
        let folder = Folder::new(dir.path().to_owned());
        let sha256 = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad".to_owned();
        let files = [CaseFile { name: "a.mp4".to_owned(), bytes: 3, sha256 }];
        for (content, is_whole) in [("abc", true), ("xbc", false), ("ab", false)] {
            fs::write(folder.path("a.mp4"), content).unwrap();
            let mut reader = folder.open(&files[0], || {}).await.unwrap();
            reader.read_exact(&mut [0; 2]).unwrap();
            assert_eq!(reader.read_exact(&mut [0]).is_ok(), is_whole, "{content}");
            assert_eq!(folder.has_all(&files).await, is_whole, "{content}");
        }
        assert_eq!(fs::read(folder.path("a.mp4.damaged")).unwrap(), b"ab");
    }
}
