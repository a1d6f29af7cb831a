//! The files of exports and cases. If they are encrypted, all records but the last have the same length, so that a player can seek
//! in gigabytes.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

use wire::footage_key::{FileKey, SiteHash};

use super::format::{FRONT_BYTES, HEAD_BYTES, Head, Record};
use super::keys::FootageKeys;

/// The plain bytes in one record.
const BLOCK_BYTES: u64 = 256 << 10;
const STORED_BLOCK_BYTES: u64 = BLOCK_BYTES + FRONT_BYTES as u64;
/// The site in the heads of these files. It is the hash of no site, so the hub opens none of them.
const NO_SITE: SiteHash = [0; 16];

/// A file of an export, which is read and written like a plain file even if it is encrypted. What is written is complete only after
/// [`Self::finish`].
pub struct ExportFile {
    file: File,
    /// The state of the encryption. A plain file has none.
    blocks: Option<Blocks>,
}

/// Presents the records of an encrypted file as plain bytes. It keeps one block decrypted in memory.
struct Blocks {
    key: FileKey,
    /// The length of the plain file.
    length: u64,
    /// The position in the plain file, which is never beyond its end.
    position: u64,
    /// The number of the block in `text`.
    loaded: Option<u64>,
    text: Vec<u8>,
    /// Whether `text` has changes that aren't in the file yet.
    is_changed: bool,
}

impl ExportFile {
    /// Creates or empties a file, which is encrypted if `keys` encrypt new files.
    pub fn create(keys: &FootageKeys, path: &Path) -> io::Result<Self> {
        let mut file = File::options().read(true).write(true).create(true).truncate(true).open(path)?;
        let Some((head, key)) = keys.for_new_file(NO_SITE) else { return Ok(Self { file, blocks: None }) };
        file.write_all(&head.encode())?;
        Ok(Self { file, blocks: Some(Blocks::new(key, 0)) })
    }

    /// Opens a file for reading. It may wait a moment for the file's key.
    pub fn open(keys: &FootageKeys, path: &Path) -> io::Result<Self> {
        let mut file = File::open(path)?;
        let mut front = Vec::new();
        (&file).take(HEAD_BYTES as u64).read_to_end(&mut front)?;
        file.rewind()?;
        let Some(head) = Head::parse(&front)? else { return Ok(Self { file, blocks: None }) };
        let stored = file.metadata()?.len().saturating_sub(HEAD_BYTES as u64);
        let length = stored.saturating_sub(stored.div_ceil(STORED_BLOCK_BYTES) * FRONT_BYTES as u64);
        Ok(Self { file, blocks: Some(Blocks::new(keys.await_key(&head)?, length)) })
    }

    /// Writes what is still in memory, syncs the file, and returns its plain length.
    pub fn finish(mut self) -> io::Result<u64> {
        self.flush()?;
        self.file.sync_all()?;
        self.seek(SeekFrom::End(0))
    }
}

impl Blocks {
    fn new(key: FileKey, length: u64) -> Self {
        Self { key, length, position: 0, loaded: None, text: Vec::new(), is_changed: false }
    }

    /// Encrypts the loaded block and writes it to the file, if it has changed.
    fn store(&mut self, file: &File) -> io::Result<()> {
        if let Some(number) = self.loaded.filter(|_| self.is_changed) {
            let mut record = Vec::new();
            Record::append(&mut record, &self.key, blake3::hash(&self.text).as_bytes(), &[], &self.text);
            file.write_all_at(&record, HEAD_BYTES as u64 + number * STORED_BLOCK_BYTES)?;
            self.is_changed = false;
        }
        Ok(())
    }

    /// Loads the block at the position, and returns the position's offset in that block.
    fn load(&mut self, file: &File) -> io::Result<usize> {
        let number = self.position / BLOCK_BYTES;
        if self.loaded != Some(number) {
            self.store(file)?;
            self.text = match (self.length - number * BLOCK_BYTES).min(BLOCK_BYTES) as usize {
                0 => Vec::new(),
                bytes => {
                    let mut record = vec![0; FRONT_BYTES + bytes];
                    file.read_exact_at(&mut record, HEAD_BYTES as u64 + number * STORED_BLOCK_BYTES)?;
                    Record::parse(&record)?.open(&self.key)?
                }
            };
            self.loaded = Some(number);
        }
        Ok((self.position % BLOCK_BYTES) as usize)
    }
}

impl Read for ExportFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(blocks) = &mut self.blocks else { return self.file.read(buffer) };
        let at = blocks.load(&self.file)?;
        let count = blocks.text.get(at..).unwrap_or_default().read(buffer)?;
        blocks.position += count as u64;
        Ok(count)
    }
}

impl Write for ExportFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some(blocks) = &mut self.blocks else { return self.file.write(bytes) };
        let at = blocks.load(&self.file)?;
        let count = bytes.len().min(BLOCK_BYTES as usize - at);
        blocks.text.resize(blocks.text.len().max(at + count), 0);
        blocks.text[at..at + count].copy_from_slice(&bytes[..count]);
        blocks.position += count as u64;
        blocks.length = blocks.length.max(blocks.position);
        blocks.is_changed |= count > 0;
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.blocks.as_mut().map_or(Ok(()), |blocks| blocks.store(&self.file))
    }
}

impl Seek for ExportFile {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let Some(blocks) = &mut self.blocks else { return self.file.seek(to) };
        let position = match to {
            SeekFrom::Start(at) => Some(at),
            SeekFrom::End(by) => blocks.length.checked_add_signed(by),
            SeekFrom::Current(by) => blocks.position.checked_add_signed(by),
        };
        blocks.position = position.filter(|at| *at <= blocks.length).ok_or(io::ErrorKind::UnexpectedEof)?;
        Ok(blocks.position)
    }
}

#[cfg(test)]
mod tests {
    use wire::footage_key::HubSecret;

    use super::*;

    #[test]
    fn an_encrypted_export_reads_as_it_was_written_and_patched_at_every_length() {
        let (dir, keys) = (tempfile::tempdir().unwrap(), FootageKeys::default());
        let hub = HubSecret::try_from("11".repeat(32)).unwrap();
        keys.seal_to(Some((hub.fingerprint(), wire::SiteId::new("shop-1").unwrap())));
        let (path, block) = (dir.path().join("export.mp4"), BLOCK_BYTES as usize);
        for length in [20, block - 1, block, block + 1, 2 * block + 7] {
            let mut plain = Vec::from_iter((0..length).map(|at| (at % 251) as u8));
            let mut file = ExportFile::create(&keys, &path).unwrap();
            plain.chunks(100_000).for_each(|piece| file.write_all(piece).unwrap());
            for at in [3, length - 8] {
                file.seek(SeekFrom::Start(at as u64)).and_then(|_| file.write_all(b"a marker")).unwrap();
                plain[at..at + 8].copy_from_slice(b"a marker");
            }
            assert_eq!(file.finish().unwrap(), length as u64);
            assert!(!std::fs::read(&path).unwrap().windows(8).any(|bytes| bytes == b"a marker"));
            for from in [0, length / 2, length] {
                let (mut file, mut read) = (ExportFile::open(&keys, &path).unwrap(), Vec::new());
                file.seek(SeekFrom::Start(from as u64)).and_then(|_| file.read_to_end(&mut read)).unwrap();
                assert!(read == plain[from..], "{from} of {length}");
            }
        }
    }
}
