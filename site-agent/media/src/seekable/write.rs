//! Writes a seekable file in one pass.

use std::io::{self, Cursor, Seek, SeekFrom, Write};

use super::indexer::Indexer;
use super::{EXPORT_AT, FRONT, MDAT_HEADER_BYTES};
use crate::read::ReadError;

/// Takes the bytes of an export. What is no export fails with [`io::ErrorKind::InvalidData`]. After any error the file is useless.
pub struct SeekableWriter<W> {
    file: W,
    indexer: Indexer,
    export_bytes: u64,
}

impl<W: Write + Seek> SeekableWriter<W> {
    /// `file` must be empty.
    pub fn begin(mut file: W) -> io::Result<Self> {
        file.write_all(FRONT)?;
        file.write_all(&[0; 8])?;
        Ok(Self { file, indexer: Indexer::default(), export_bytes: 0 })
    }

    /// Writes the index, and returns the length of the file.
    pub fn finish(mut self) -> io::Result<u64> {
        let index = self.indexer.finish().map_err(invalid)?;
        self.file.write_all(&index)?;
        self.file.seek(SeekFrom::Start(FRONT.len() as u64))?;
        self.file.write_all(&(MDAT_HEADER_BYTES + self.export_bytes).to_be_bytes())?;
        self.file.flush()?;
        Ok(EXPORT_AT + self.export_bytes + index.len() as u64)
    }
}

impl<W: Write> Write for SeekableWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.file.write(bytes)?;
        self.indexer.push(&bytes[..written]).map_err(invalid)?;
        self.export_bytes += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// The seekable file of an export that is in memory.
pub fn wrap(export: &[u8]) -> io::Result<Vec<u8>> {
    let mut file = Vec::new();
    let mut writer = SeekableWriter::begin(Cursor::new(&mut file))?;
    writer.write_all(export)?;
    writer.finish()?;
    Ok(file)
}

fn invalid(error: ReadError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}
