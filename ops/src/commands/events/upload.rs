//! Sends the rows of a journal to a daemon: in bulk if the caller may, and otherwise one by one, as a till would.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context;
use api::error::ErrorKind;
use api::events::{IMPORTED_EVENTS_MAX, ImportedEvents, KeyedEvent, PostedEvent};
use fleet_file::sheet::JournalEntry;
use indicatif::ProgressBar;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::client::{ApiError, Client, clean};
use crate::commands::bar;

/// The pace at which a camera takes events after a burst.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
const RETRIES_MAX: u32 = 240;
/// The events of one request leave some of the 128 KiB that its body may have.
const BATCH_BYTES_MAX: usize = 120 << 10;

/// How many rows had which outcome.
#[derive(Clone, Copy, Default, Serialize)]
pub(super) struct Uploaded {
    pub(super) added: usize,
    pub(super) repeated: usize,
    pub(super) refused: usize,
}

/// A row of the journal, with its key.
struct Row {
    line: usize,
    keyed: KeyedEvent,
}

/// An import that is under way.
struct Upload<'a> {
    daemon: &'a Client,
    /// The path of the camera's events.
    path: &'a str,
    bar: ProgressBar,
    done: Uploaded,
    has_waited: bool,
}

/// Sends all rows to `path`, which is that of a camera's events.
pub(super) fn upload(daemon: &Client, path: &str, entries: &[JournalEntry]) -> anyhow::Result<Uploaded> {
    let bar = bar(entries.len() as u64, "importing {bar:32} {pos}/{len}");
    let mut upload = Upload { daemon, path, bar, done: Uploaded::default(), has_waited: false };
    let stopped = |row: &Row| format!("the import has stopped at line {}; it can be repeated", row.line);
    let rows = keyed(entries);
    let mut left = rows.as_slice();
    while let Some(first) = left.first() {
        let (batch, rest) = left.split_at(batch_length(left));
        match upload.send_batch(batch) {
            Ok(()) => left = rest,
            // A till may not import in bulk.
            Err(error) if is(&error, ErrorKind::Forbidden) => break,
            Err(error) => return Err(error.context(stopped(first))),
        }
    }
    for row in left {
        upload.send_one(row).with_context(|| stopped(row))?;
    }
    upload.bar.finish_and_clear();
    Ok(upload.done)
}

impl Upload<'_> {
    fn send_batch(&mut self, rows: &[Row]) -> anyhow::Result<()> {
        let events: Vec<_> = rows.iter().map(|row| &row.keyed).collect();
        let path = format!("{}/import", self.path);
        // The daemon goes by the keys in the body. One in the header tells the client that a repeat does no harm.
        let imported: ImportedEvents = self.post(&path, &json!({ "events": events }), "journal", "")?;
        self.done.added += imported.added;
        self.done.repeated += imported.repeated;
        for refused in imported.refused {
            let row = rows.get(refused.index).with_context(|| self.daemon.unexpected("an unknown row"))?;
            self.note_refusal(row, &refused.detail);
        }
        self.bar.inc(rows.len() as u64);
        Ok(())
    }

    fn send_one(&mut self, row: &Row) -> anyhow::Result<()> {
        let KeyedEvent { key, event } = &row.keyed;
        let faster = "; with the role operator, an import is much faster";
        match self.post::<PostedEvent>(self.path, &serde_json::to_value(event)?, key, faster) {
            Ok(posted) if posted.repeated => self.done.repeated += 1,
            Ok(_) => self.done.added += 1,
            Err(error) if is(&error, ErrorKind::InvalidRequest) => self.note_refusal(row, &error.to_string()),
            Err(error) => return Err(error),
        }
        self.bar.inc(1);
        Ok(())
    }

    fn note_refusal(&mut self, row: &Row, why: &str) {
        self.bar.suspend(|| eprintln!("line {}: {}", row.line, clean(why)));
        self.done.refused += 1;
    }

    /// Posts a body, and waits while the daemon's limit is reached. It says so the first time, and adds `advice`.
    fn post<T: DeserializeOwned>(
        &mut self,
        path: &str,
        body: &Value,
        key: &str,
        advice: &str,
    ) -> anyhow::Result<T> {
        for _ in 0..RETRIES_MAX {
            match self.daemon.post_once(path, body, key) {
                Err(error) if is(&error, ErrorKind::TooManyRequests) => {
                    if !std::mem::replace(&mut self.has_waited, true) {
                        self.bar
                            .suspend(|| eprintln!("note: a limit slows the import down ({error}){advice}"));
                    }
                    std::thread::sleep(RETRY_PAUSE);
                }
                done => return done,
            }
        }
        self.daemon.post_once(path, body, key)
    }
}

/// Gives each row its key, which must stay the same in every release. Equal rows are counted, since two sales can be alike.
fn keyed(entries: &[JournalEntry]) -> Vec<Row> {
    let mut seen = BTreeMap::new();
    let row = |JournalEntry { line, event, key_time, .. }: &JournalEntry| {
        let content = json!([key_time, event.details.kind, event.details.text, event.details.fields]);
        let hash = blake3::hash(content.to_string().as_bytes()).to_hex();
        let count: &mut u32 = seen.entry(hash).and_modify(|count| *count += 1).or_default();
        Row {
            line: *line,
            keyed: KeyedEvent { key: format!("journal-{hash}-{count}"), event: event.clone() },
        }
    };
    entries.iter().map(row).collect()
}

/// Returns how many of the first rows fit into one request. No single row is too large for that.
fn batch_length(rows: &[Row]) -> usize {
    let mut bytes = 0;
    let fits = |row: &&Row| {
        bytes += serde_json::to_vec(&row.keyed).map_or(0, |json| json.len());
        bytes <= BATCH_BYTES_MAX
    };
    rows.iter().take(IMPORTED_EVENTS_MAX).take_while(fits).count().max(1)
}

fn is(error: &anyhow::Error, kind: ErrorKind) -> bool {
    error.downcast_ref().is_some_and(|error: &ApiError| error.kind == Some(kind))
}

#[cfg(test)]
mod tests {
    use fleet_file::sheet::read_journal;

    use super::*;

    #[test]
    fn a_request_has_as_many_rows_as_its_limits_allow() {
        let first_batch = |text: &str| {
            let journal = format!("time,text\n{}", format!("2026-11-22 14:05,{text}\n").repeat(500));
            let rows = keyed(&read_journal(journal.as_bytes(), &Default::default()).unwrap().value.entries);
            let events: Vec<_> = rows[..batch_length(&rows)].iter().map(|row| &row.keyed).collect();
            (events.len(), json!({ "events": events }).to_string().len())
        };
        assert_eq!(first_batch("milk").0, IMPORTED_EVENTS_MAX);
        let (rows, bytes) = first_batch(&"x".repeat(1000));
        assert!(rows > 100 && bytes <= 128 << 10, "{rows} rows have {bytes} bytes");
    }
}
