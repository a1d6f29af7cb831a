//! The files of one log. Each begins with a header, so that it can be checked although earlier ones were deleted.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use blake3::Hash;
use serde::{Deserialize, Serialize};
use wire::UnixMicros;
use wire::clock::TrustedTime;

use crate::chain::{BrokenChain, ChainPosition, split};
use crate::record::Record;

/// A file is read as a whole, so it stays small.
const FILE_BYTES: u64 = 4 << 20;

/// The first line of a file.
#[derive(Serialize, Deserialize)]
struct Header {
    /// The number of its first record in the log.
    first: u64,
    /// The hash in front of the record before.
    after: String,
    began_us: UnixMicros,
}

/// A folder of files, to which lines are appended.
#[derive(Debug)]
pub(crate) struct LogFiles {
    dir: PathBuf,
    end: ChainPosition,
    /// The time of the last record.
    last: UnixMicros,
    /// The newest file and its length. `None`: the next line begins a new one.
    current: Option<(File, u64)>,
}

/// The content of one file.
pub(crate) struct LogFile {
    pub(crate) start: ChainPosition,
    pub(crate) began: UnixMicros,
    /// The lines, with their hashes.
    pub(crate) text: String,
}

impl LogFiles {
    /// Opens or creates a log. A line that a power cut has left incomplete is removed.
    pub(crate) fn open(dir: PathBuf) -> io::Result<Self> {
        fs::create_dir_all(&dir)?;
        let mut log = Self { dir, end: ChainPosition::START, last: UnixMicros(0), current: None };
        let Some(newest) = paths(&log.dir)?.pop() else { return Ok(log) };
        let mut bytes = fs::read(&newest)?;
        let complete = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        bytes.truncate(complete);
        let Some(file) = LogFile::parse(&bytes) else {
            if complete == 0 {
                fs::remove_file(&newest)?; // a power cut left not even the header
            } else {
                let aside = newest.with_extension("damaged");
                tracing::error!(file = %aside.display(), "the header of an audit log file is damaged: moved the file aside");
                fs::rename(&newest, aside)?;
            }
            // The file before it has the end.
            return Self::open(log.dir);
        };
        (log.end, log.last) = (file.start, file.began);
        for line in file.text.lines() {
            // A damaged record stays as it is, and is reported when the log is read.
            let text = match log.end.accept(line) {
                Ok(text) => text,
                Err(_) => {
                    log.end.lines += 1;
                    let Some((hash, text)) = split(line) else { continue };
                    log.end.hash = hash;
                    text
                }
            };
            log.last = serde_json::from_str(text).map_or(log.last, |record: Record| record.at_us);
        }
        let opened = OpenOptions::new().append(true).open(&newest)?;
        opened.set_len(complete as u64)?;
        log.current = Some((opened, complete as u64));
        Ok(log)
    }

    pub(crate) fn end(&self) -> ChainPosition {
        self.end
    }

    /// Appends records, which get times that never go back. They are on disk when this returns.
    pub(crate) fn append(&mut self, now: UnixMicros, records: &mut [Record]) -> io::Result<()> {
        let (mut end, mut text, mut last) = (self.end, String::new(), self.last);
        for record in records {
            last = last.max(now);
            record.at_us = last;
            end.append(&serde_json::to_string(record)?, &mut text);
        }
        self.write(&text, end, last)
    }

    /// Appends lines of the log of which this is a copy. `start` is the position before them, which is later than the end of
    /// this copy if records between were too old to be kept.
    pub(crate) fn append_copy(&mut self, start: ChainPosition, lines: &str) -> io::Result<()> {
        if start.lines < self.end.lines {
            return Ok(()); // they were sent twice
        }
        if start.lines > self.end.lines {
            (self.end, self.current) = (start, None);
        }
        let (mut end, mut last) = (self.end, self.last);
        for line in lines.lines() {
            let text = end.accept(line).map_err(|BrokenChain { line }| {
                io::Error::other(format!("record {line} doesn't continue the ones before"))
            })?;
            last = serde_json::from_str(text).map_or(last, |record: Record| record.at_us);
        }
        self.write(lines, end, last)
    }

    fn write(&mut self, text: &str, end: ChainPosition, last: UnixMicros) -> io::Result<()> {
        // After an error the end of the file is unknown, so a new file begins.
        let current = self.current.take().filter(|(_, bytes)| *bytes < FILE_BYTES);
        let (mut file, bytes) = match current {
            Some(current) => current,
            None => self.begin_file(last)?,
        };
        if let Err(error) = file.write_all(text.as_bytes()).and_then(|()| file.sync_data()) {
            // Without this, a part of a line would stay.
            let _ = file.set_len(bytes);
            return Err(error);
        }
        self.current = Some((file, bytes + text.len() as u64));
        (self.end, self.last) = (end, last);
        Ok(())
    }

    fn begin_file(&self, now: UnixMicros) -> io::Result<(File, u64)> {
        let header =
            Header { first: self.end.lines, after: self.end.hash.to_hex().to_string(), began_us: now };
        let text = format!("{}\n", serde_json::to_string(&header)?);
        let path = self.dir.join(format!("{:020}.log", self.end.lines));
        // One of the same name has only a part of a line that could not be written.
        let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        wire::durable::sync_folder(&self.dir)?;
        Ok((file, text.len() as u64))
    }

    /// Lines from number `from` on, or from the oldest that is left: `bytes_max` at most, but at least one. Also returns the
    /// position before the first of them.
    pub(crate) fn lines_from(dir: &Path, from: u64, bytes_max: usize) -> io::Result<(ChainPosition, String)> {
        let (mut position, mut lines) = (ChainPosition::START, String::new());
        for path in paths(dir)?.into_iter().rev() {
            let Some(file) = LogFile::read(&path)? else { continue };
            let is_it = file.start.lines <= from;
            (position, lines) = take(&file, from, bytes_max);
            if is_it {
                break;
            }
        }
        Ok((position, lines))
    }

    /// Deletes files whose records are all older than `keep`, and the oldest ones beyond `bytes_max`.
    pub(crate) fn prune(
        dir: &Path,
        now: Option<TrustedTime>,
        keep: Duration,
        bytes_max: u64,
    ) -> io::Result<()> {
        let paths = paths(dir)?;
        let mut bytes = 0;
        let mut newer: Option<UnixMicros> = None;
        for (age, path) in paths.iter().rev().enumerate() {
            bytes += fs::metadata(path)?.len();
            // Its last record is older than the first one of the next file.
            let is_old = newer.zip(now).is_some_and(|(began, now)| now.is_older(began, keep));
            if age > 0 && (is_old || bytes > bytes_max) {
                fs::remove_file(path)?;
                continue;
            }
            newer = LogFile::read(path)?.map(|file| file.began).or(newer);
        }
        Ok(())
    }
}

impl LogFile {
    /// `None` if it has no header.
    pub(crate) fn read(path: &Path) -> io::Result<Option<Self>> {
        Ok(Self::parse(&fs::read(path)?))
    }

    fn parse(bytes: &[u8]) -> Option<Self> {
        // Damaged text is found by its hash.
        let mut text = String::from_utf8_lossy(bytes).into_owned();
        let end = text.find('\n')?;
        let header: Header = serde_json::from_str(text.get(..end)?).ok()?;
        text.drain(..=end);
        let start = ChainPosition { lines: header.first, hash: Hash::from_hex(header.after).ok()? };
        Some(Self { start, began: header.began_us, text })
    }
}

fn take(file: &LogFile, from: u64, bytes_max: usize) -> (ChainPosition, String) {
    let (mut position, mut taken) = (file.start, String::new());
    for line in file.text.lines() {
        if position.lines >= from.max(file.start.lines) {
            if !taken.is_empty() && taken.len() + line.len() >= bytes_max {
                break;
            }
            taken.push_str(line);
            taken.push('\n');
        } else if let Some((hash, _)) = split(line) {
            position = ChainPosition { lines: position.lines + 1, hash };
        }
    }
    (position, taken)
}

/// The files of a log, oldest first.
pub(crate) fn paths(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(dir)?.map(|entry| Ok(entry?.path()));
    let mut paths = paths.collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    paths.sort();
    Ok(paths)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_secs(24 * 3600);
    const TODAY: UnixMicros = UnixMicros(1_800_000_000_000_000);

    /// A file with one record for each reading of the clock.
    fn written_at(times: &[UnixMicros]) -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        let mut log = LogFiles::open(dir.path().to_owned()).unwrap();
        for time in times {
            log.append(*time, &mut [Record::default()]).unwrap();
            log.current = None;
        }
        dir
    }

    /// The numbers of the records that are left.
    fn prune(dir: &tempfile::TempDir, now: Option<UnixMicros>, bytes_max: u64) -> Vec<u64> {
        LogFiles::prune(dir.path(), now.map(TrustedTime::assumed), DAY * 30, bytes_max).unwrap();
        let first = |path: &PathBuf| LogFile::read(path).unwrap().unwrap().start.lines;
        paths(dir.path()).unwrap().iter().map(first).collect()
    }

    #[test]
    fn only_the_size_limit_applies_without_a_trusted_time() {
        let dir = written_at(&[TODAY - DAY * 400, TODAY - DAY * 40, TODAY - DAY, TODAY]);
        assert_eq!(prune(&dir, None, u64::MAX), [0, 1, 2, 3]);
        assert_eq!(prune(&dir, Some(TODAY - DAY * 365), u64::MAX), [0, 1, 2, 3]);
        assert_eq!(prune(&dir, Some(TODAY), u64::MAX), [1, 2, 3]);
        assert_eq!(prune(&dir, None, 1), [3]);
    }

    #[test]
    fn a_file_that_began_under_a_wrong_clock_deletes_no_other() {
        for wrong in [TODAY + DAY * 365, TODAY - DAY * 365] {
            let dir = written_at(&[TODAY - DAY * 50, TODAY - DAY * 40, TODAY - DAY, wrong, TODAY]);
            assert_eq!(prune(&dir, Some(TODAY), u64::MAX), [1, 2, 3, 4]);
        }
    }
}
