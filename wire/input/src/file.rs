//! Files that people hand to a program: each kind has a limit, and text may come from Windows.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use encoding_rs::{Encoding, UTF_8};

/// The most that a kind of file may hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit {
    kind: &'static str,
    kib: u64,
}

pub const SECRET: Limit = Limit { kind: "a password or token", kib: 64 };
pub const PEM: Limit = Limit { kind: "a file with certificates or a key", kib: 4 << 10 };
pub const CONFIGURATION: Limit = Limit { kind: "a configuration", kib: 8 << 10 };
pub const BACKUP: Limit = Limit { kind: "a backup of the control log", kib: 512 << 10 };

/// Reads as the end of a sentence that begins with the file's name.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    #[error("can't be read: {0}")]
    Io(#[from] io::Error),
    #[error("is larger than {}, the limit for {}: is it the right file?", .0.size(), .0.kind)]
    TooLarge(Limit),
    #[error(transparent)]
    NotText(#[from] NotText),
}

/// Reads as the end of a sentence that begins with the file's name.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("is not {encoding} text (line {line}); save it as UTF-8")]
pub struct NotText {
    pub encoding: &'static str,
    /// The first one that can't be read, from 1.
    pub line: usize,
}

impl Limit {
    pub fn bytes(self) -> u64 {
        self.kib << 10
    }

    fn size(self) -> String {
        if self.kib < 1024 { format!("{} KiB", self.kib) } else { format!("{} MiB", self.kib >> 10) }
    }
}

impl FileError {
    pub fn is_missing(&self) -> bool {
        matches!(self, Self::Io(error) if error.kind() == io::ErrorKind::NotFound)
    }
}

/// `path` may also be a pipe or a device.
pub fn read(path: &Path, limit: Limit) -> Result<Vec<u8>, FileError> {
    let file = File::open(path)?;
    if file.metadata()?.len() > limit.bytes() {
        return Err(FileError::TooLarge(limit));
    }
    read_from(file, limit)
}

pub(crate) fn read_from(source: impl Read, limit: Limit) -> Result<Vec<u8>, FileError> {
    let mut bytes = Vec::new();
    source.take(limit.bytes() + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > limit.bytes() { Err(FileError::TooLarge(limit)) } else { Ok(bytes) }
}

pub fn read_text(path: &Path, limit: Limit) -> Result<String, FileError> {
    Ok(decode(&read(path, limit)?)?)
}

/// UTF-8, or with a byte order mark the UTF-16 of Notepad and PowerShell.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    decode_as(bytes, UTF_8)
}

/// A byte order mark wins over `encoding`, and is no part of the result.
///
/// NUL is refused, because UTF-16 without a mark is valid in most other encodings, with a NUL beside each letter.
pub fn decode_as(bytes: &[u8], encoding: &'static Encoding) -> Result<String, NotText> {
    let (text, used, has_errors) = encoding.decode(bytes);
    let is_wrong = |character| character == '\0' || (has_errors && character == char::REPLACEMENT_CHARACTER);
    match text.find(is_wrong) {
        Some(at) => Err(NotText { encoding: used.name(), line: line_after(&text[..at]) }),
        None => Ok(text.into_owned()),
    }
}

/// Like [`decode`], with U+FFFD for what can't be read. It serves to look for ASCII.
pub fn decode_lossy(bytes: &[u8]) -> Cow<'_, str> {
    UTF_8.decode(bytes).0
}

/// Spreadsheets on a Mac may end lines with a carriage return alone.
fn line_after(text: &str) -> usize {
    text.replace("\r\n", "\n").split(['\r', '\n']).count()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn utf16(text: &str) -> Vec<u8> {
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    }

    #[test]
    fn text_from_windows_is_the_same_text() {
        let big_endian = "\u{feff}Süd".encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in ["Süd".into(), "\u{feff}Süd".into(), utf16("\u{feff}Süd"), big_endian] {
            assert_eq!(decode(&bytes).unwrap(), "Süd");
        }
    }

    #[test]
    fn another_encoding_is_refused_with_its_line() {
        for bytes in [&b"a\nb\nS\xfcd\n\xfc"[..], b"a\r\nb\r\nS\xfcd", b"a\rb\rS\x9fd"] {
            assert_eq!(decode(bytes), Err(NotText { encoding: "UTF-8", line: 3 }));
        }
        let utf32 = b"\xff\xfe\0\0a\0\0\0";
        assert_eq!(decode(utf32), Err(NotText { encoding: "UTF-16LE", line: 1 }));
    }

    #[test]
    fn utf16_without_a_mark_is_refused_unless_it_is_named() {
        let bytes = utf16("Leeds");
        assert_eq!(decode(&bytes).unwrap_err().to_string(), "is not UTF-8 text (line 1); save it as UTF-8");
        assert!(decode_as(&bytes, encoding_rs::WINDOWS_1252).is_err());
        assert_eq!(decode_as(&bytes, encoding_rs::UTF_16LE).unwrap(), "Leeds");
    }

    #[test]
    fn a_mark_wins_over_the_named_encoding() {
        assert_eq!(decode_as("\u{feff}Süd".as_bytes(), encoding_rs::WINDOWS_1252).unwrap(), "Süd");
    }

    #[test]
    fn nothing_beyond_the_limit_is_read() {
        let file = tempfile::NamedTempFile::new().unwrap();
        file.as_file().set_len(SECRET.bytes()).unwrap();
        assert_eq!(read(file.path(), SECRET).unwrap().len(), 65_536);
        file.as_file().set_len(600 << 20).unwrap();
        let error = read(file.path(), CONFIGURATION).unwrap_err().to_string();
        assert!(error.contains("8 MiB, the limit for a configuration"), "{error}");
        assert!(matches!(read_from(io::repeat(b'x'), SECRET), Err(FileError::TooLarge(SECRET))));
    }
}
