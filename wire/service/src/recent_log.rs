//! The last lines of this daemon's log, for people who can't sign in to its machine.
//!
//! They are kept in memory. A site also keeps them in two files, so that they outlive a crash. Logging never waits for those files.

use std::collections::VecDeque;
use std::fmt;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tracing::field::Field;
use tracing_subscriber::field::MakeExt;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::format::{self, Writer};
use tracing_subscriber::{Layer, Registry};

use crate::log_lines::SingleLineWriter;

const BYTES_DEFAULT: usize = 1 << 20;
/// The size at which the newer file becomes the older one.
const FILE_BYTES_MAX: u64 = 512 << 10;
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// The field that quotes what a module has printed, which may be anything that the module has seen.
const PRIVATE_FIELD: &str = "errors";

static LINES: Mutex<Lines> = Mutex::new(Lines::new(BYTES_DEFAULT));
/// Signals that a line was added, or that lines were saved.
static CHANGED: Condvar = Condvar::new();

/// The newest lines that fit into a number of bytes. Pure.
struct Lines {
    lines: VecDeque<String>,
    bytes: usize,
    bytes_max: usize,
    /// So many of the newest haven't been taken for the file yet.
    unsaved: usize,
    is_saving: bool,
}

impl Lines {
    const fn new(bytes_max: usize) -> Self {
        Self { lines: VecDeque::new(), bytes: 0, bytes_max, unsaved: 0, is_saving: false }
    }

    fn add(&mut self, line: String) {
        self.bytes += line.len();
        self.lines.push_back(line);
        while self.bytes > self.bytes_max {
            self.bytes -= self.lines.pop_front().map_or(0, |line| line.len());
        }
        self.unsaved = self.lines.len().min(self.unsaved + 1);
    }

    /// Puts the lines of earlier runs before the others, as far as there is room.
    fn add_earlier(&mut self, text: &str) {
        // A power cut leaves zeros where the last lines were.
        for line in text.split(['\n', '\0']).rev().filter(|line| !line.is_empty()) {
            if self.bytes + line.len() > self.bytes_max {
                break;
            }
            self.bytes += line.len();
            self.lines.push_front(line.to_owned());
        }
    }

    fn take_unsaved(&mut self) -> String {
        let first = self.lines.len() - std::mem::take(&mut self.unsaved);
        self.lines.range(first..).flat_map(|line| [line.as_str(), "\n"]).collect()
    }

    fn newest(&self, count: usize, mut bytes_left: usize, is_wanted: impl Fn(&str) -> bool) -> Vec<String> {
        let fits =
            |line: &&String| bytes_left.checked_sub(line.len()).inspect(|left| bytes_left = *left).is_some();
        let wanted = self.lines.iter().rev().filter(|line| is_wanted(line));
        let mut newest: Vec<_> = wanted.take(count).take_while(fits).cloned().collect();
        newest.reverse();
        newest
    }
}

/// Takes each event in one call.
struct Sink;

impl Write for Sink {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let shown = input::url::without_secrets(String::from_utf8_lossy(line).trim_end());
        LINES.lock().add(shown);
        CHANGED.notify_all();
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// It takes no debug messages, whatever `HOLDFAST_LOG` says, since those may quote what people have sent.
pub(crate) fn layer() -> impl Layer<Registry> {
    let write_field = |writer: &mut Writer<'_>, field: &Field, value: &dyn fmt::Debug| match field.name() {
        "message" => write!(writer, "{value:?}"),
        PRIVATE_FIELD => write!(writer, "{field}=…"),
        _ => write!(writer, "{field}={value:?}"),
    };
    tracing_subscriber::fmt::layer()
        .with_ansi(false)
        .fmt_fields(format::debug_fn(write_field).delimited(" "))
        .with_writer(|| SingleLineWriter(Sink))
        .with_filter(usual_levels())
}

/// Selects everything up to `info`, except for openraft, which logs each of its steps at every level. What matters of those is
/// logged by our own crate.
pub(crate) fn usual_levels() -> Targets {
    Targets::new().with_default(LevelFilter::INFO).with_target("openraft", LevelFilter::OFF)
}

/// Changes how much is kept in memory, from 1 MiB.
pub fn keep_bytes(bytes_max: usize) {
    LINES.lock().bytes_max = bytes_max;
}

/// Returns the newest lines that `is_wanted` accepts, oldest first: at most `count`, and at most so many bytes.
pub fn newest(count: usize, bytes_max: usize, is_wanted: impl Fn(&str) -> bool) -> Vec<String> {
    LINES.lock().newest(count, bytes_max, is_wanted)
}

/// Reads what earlier runs have left in `file`, and adds this run's lines and panics to it. Call it once.
pub fn keep_in(file: PathBuf) {
    let report_panic = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        add_last_words(panic);
        report_panic(panic);
    }));
    if let Err(error) = std::thread::Builder::new().name("recent-log".to_owned()).spawn(move || save(&file)) {
        tracing::warn!(%error, "can't keep the recent log in a file, so it won't outlive a restart");
    }
}

/// Adds an error that is printed rather than logged, since the process may end with it.
pub fn add_last_words(error: impl fmt::Display) {
    let line = format!("{} ERROR {error}", wire::clock::uncorrected_wall_time());
    let _ = SingleLineWriter(Sink).write(line.as_bytes()); // the sink never fails
    flush();
}

/// Waits a moment for the file to have all lines.
pub fn flush() {
    let is_behind = |lines: &mut Lines| lines.unsaved > 0 || lines.is_saving;
    CHANGED.wait_while_for(&mut LINES.lock(), is_behind, FLUSH_TIMEOUT);
}

fn save(file: &Path) {
    let older = file.with_added_extension("1");
    for path in [file, older.as_path()] {
        let text = fs::read(path).unwrap_or_default();
        LINES.lock().add_earlier(&String::from_utf8_lossy(&text));
    }
    loop {
        let mut lines = LINES.lock();
        lines.is_saving = false;
        CHANGED.notify_all();
        CHANGED.wait_while(&mut lines, |lines| lines.unsaved == 0);
        lines.is_saving = true;
        let text = lines.take_unsaved();
        drop(lines);
        // A disk that takes nothing is reported by the archive, and a message from here would cause the next attempt.
        let _ = append(file, &older, &text);
    }
}

fn append(file: &Path, older: &Path, text: &str) -> io::Result<()> {
    if fs::metadata(file).is_ok_and(|found| found.len() >= FILE_BYTES_MAX) {
        fs::rename(file, older)?;
    }
    OpenOptions::new().create(true).append(true).mode(0o600).open(file)?.write_all(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::prelude::*;

    use super::*;

    #[test]
    fn the_newest_lines_are_kept_and_each_is_saved_once() {
        let mut lines = Lines::new(10);
        lines.add("now".to_owned());
        lines.add_earlier("too old\nold\nlast\n\0\0\0");
        assert_eq!(lines.newest(9, 99, |_| true), ["old", "last", "now"]);
        assert_eq!(lines.take_unsaved(), "now\n");
        ["one", "two", "three", "four"].map(str::to_owned).into_iter().for_each(|line| lines.add(line));
        assert_eq!(lines.take_unsaved(), "three\nfour\n");
        assert_eq!(lines.take_unsaved(), "");
        assert_eq!(lines.newest(9, 8, |_| true), ["four"]);
        assert_eq!(lines.newest(1, 99, |line| line.starts_with('t')), ["three"]);
    }

    #[test]
    fn the_files_stay_small() {
        let dir = tempfile::tempdir().unwrap();
        let [file, older] = ["recent.log", "recent.log.1"].map(|name| dir.path().join(name));
        (0..40).for_each(|_| append(&file, &older, &"x".repeat(100_000)).unwrap());
        assert_eq!([file, older].map(|path| fs::metadata(path).unwrap().len()), [400_000, 600_000]);
    }

    #[test]
    fn passwords_debug_messages_and_the_output_of_modules_are_left_out() {
        tracing::subscriber::with_default(tracing_subscriber::registry().with(layer()), || {
            let errors = ["plate HUSH"];
            tracing::warn!(?errors, url = "rtsp://admin:HUSH@10.0.0.7/main", "marked: it has failed");
            tracing::debug!("marked: HUSH");
        });
        let lines = newest(9, 999, |line| line.contains("marked"));
        assert!(
            matches!(&lines[..], [line] if line.contains("10.0.0.7") && !line.contains("HUSH")),
            "{lines:?}"
        );
    }
}
