//! Several files as one ZIP, made while it is sent. Video doesn't compress, so they are stored as they are.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::sync::Arc;

use bytes::Bytes;
use jiff::civil;
use parking_lot::Mutex;
use zip::write::{SimpleFileOptions, StreamWriter};
use zip::{CompressionMethod, DateTime, ZipWriter};

use crate::http::stream::CHUNK_BYTES;

pub(super) struct Member {
    pub(super) name: String,
    pub(super) bytes: u64,
    pub(super) content: Box<dyn Read + Send>,
}

/// What the ZIP writer has written, and isn't sent yet.
#[derive(Clone, Default)]
struct Unsent(Arc<Mutex<Vec<u8>>>);

impl Write for Unsent {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// An iterator over the bytes of the ZIP. After an error it ends without the directory, so that the part can't pass for the whole.
pub(super) struct Bundle {
    /// `None` once it has ended.
    writer: Option<ZipWriter<StreamWriter<Unsent>>>,
    unsent: Unsent,
    options: SimpleFileOptions,
    /// `bytes` of the first counts down.
    members: VecDeque<Member>,
    is_first_begun: bool,
}

impl Bundle {
    pub(super) fn new(members: Vec<Member>, made: civil::DateTime) -> Self {
        let unsent = Unsent::default();
        let options = SimpleFileOptions::default()
            .compression_method(CompressionMethod::Stored)
            .last_modified_time(zip_time(made).unwrap_or_default());
        let writer = Some(ZipWriter::new_stream(unsent.clone()));
        Self { writer, unsent, options, members: members.into(), is_first_begun: false }
    }

    fn advance(&mut self, mut writer: ZipWriter<StreamWriter<Unsent>>) -> io::Result<()> {
        let Some(member) = self.members.front_mut() else {
            writer.finish()?;
            return Ok(());
        };
        if !self.is_first_begun {
            let needs_zip64 = member.bytes >= u64::from(u32::MAX);
            writer.start_file(member.name.as_str(), self.options.large_file(needs_zip64))?;
        }
        let mut chunk = vec![0; CHUNK_BYTES.min(usize::try_from(member.bytes).unwrap_or(usize::MAX))];
        member.content.read_exact(&mut chunk)?;
        writer.write_all(&chunk)?;
        member.bytes -= chunk.len() as u64;
        self.is_first_begun = member.bytes > 0;
        if !self.is_first_begun {
            self.members.pop_front();
        }
        self.writer = Some(writer);
        Ok(())
    }
}

impl Iterator for Bundle {
    type Item = io::Result<Bytes>;

    fn next(&mut self) -> Option<Self::Item> {
        let writer = self.writer.take()?;
        Some(self.advance(writer).map(|()| std::mem::take(&mut *self.unsent.0.lock()).into()))
    }
}

/// `None` outside the years that ZIP can express.
fn zip_time(at: civil::DateTime) -> Option<DateTime> {
    let [month, day, hour, minute, second] =
        [at.month(), at.day(), at.hour(), at.minute(), at.second()].map(i8::unsigned_abs);
    DateTime::from_date_and_time(u16::try_from(at.year()).ok()?, month, day, hour, minute, second).ok()
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::io::{Cursor, Seek};

    use zip::ZipArchive;

    use super::*;

    const MADE: civil::DateTime = civil::datetime(2026, 11, 19, 6, 43, 10, 0);

    fn member(name: &str, bytes: u64, content: impl Read + Send + 'static) -> Member {
        Member { name: name.to_owned(), bytes, content: Box::new(content) }
    }

    #[test]
    fn files_come_out_as_they_went_in() {
        let contents = [0, 1, CHUNK_BYTES, 2 * CHUNK_BYTES + 7]
            .map(|length| (0..length).map(|at| (at % 251) as u8).collect::<Vec<u8>>());
        let members = contents.iter().map(|content| {
            member(&format!("{}.mp4", content.len()), content.len() as u64, Cursor::new(content.clone()))
        });
        let pieces: Vec<Bytes> = Bundle::new(members.collect(), MADE).map(Result::unwrap).collect();
        assert!(pieces.iter().all(|piece| piece.len() < 2 * CHUNK_BYTES));
        let mut zip = ZipArchive::new(Cursor::new(pieces.concat())).unwrap();
        assert_eq!(zip.len(), contents.len());
        for content in contents {
            let (mut file, mut read) = (zip.by_name(&format!("{}.mp4", content.len())).unwrap(), Vec::new());
            file.read_to_end(&mut read).unwrap();
            assert!(read == content);
            assert_eq!(file.last_modified().map(|at| (at.year(), at.minute())), Some((2026, 43)));
        }
    }

    #[test]
    fn a_file_that_has_become_shorter_ends_the_download_with_an_error() {
        let members =
            vec![member("a", 3, &b"abc"[..]), member("b", 4, &b"abc"[..]), member("c", 0, io::empty())];
        let pieces: Vec<_> = Bundle::new(members, MADE).collect();
        assert_eq!(pieces.iter().map(Result::is_ok).collect::<Vec<_>>(), [true, false]);
    }

    #[test]
    #[ignore = "long: passes 4 GiB through the checksum"]
    fn a_file_of_more_than_4_gib_and_the_one_behind_it_are_found() {
        let (large, zeros) = ((4 << 30) + 5, vec![0; CHUNK_BYTES]);
        let members = vec![member("large", large, io::repeat(0)), member("small", 3, &b"abc"[..])];
        let mut file: File = tempfile::tempfile().unwrap();
        for piece in Bundle::new(members, MADE).map(Result::unwrap) {
            // Holes take no room on the disk.
            match piece == zeros {
                true => file.seek_relative(CHUNK_BYTES as i64).unwrap(),
                false => file.write_all(&piece).unwrap(),
            }
        }
        let mut zip = ZipArchive::new(file).unwrap();
        assert_eq!(zip.by_name("large").unwrap().size(), large);
        assert_eq!(io::read_to_string(zip.by_name("small").unwrap()).unwrap(), "abc");
    }
}
