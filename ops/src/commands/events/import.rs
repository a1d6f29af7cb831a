//! `holdfast events CAMERA --import FILE`: the journal of a till that can't post its events.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use api::error::ErrorKind;
use api::events::{NewEvent, PostedEvent};
use api::status::human;
use fleet_file::sheet::{DateOrder, DecimalMark, JournalEntry, JournalOptions, read_journal};
use serde::Serialize;

use crate::client::{ApiError, Client, clean};
use crate::commands::{bar, print_answer};

/// The pace at which a camera takes events after a burst.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
const RETRIES_MAX: u32 = 240;

#[derive(clap::Args, Clone, Debug)]
#[command(next_help_heading = "Importing a journal")]
pub(super) struct ImportArgs {
    /// Add the rows of this CSV file to CAMERA as events; rows that it has already are left out
    #[arg(long, value_name = "FILE", requires = "camera", conflicts_with_all = ["from", "to", "follow", "area", "text", "conditions", "visits"])]
    pub(super) import: Option<PathBuf>,
    /// Only show how the file is read
    #[arg(long, requires = "import")]
    pub(super) dry_run: bool,
    /// The file's encoding, such as windows-1252 [default: guessed]
    #[arg(long, requires = "import")]
    encoding: Option<String>,
    /// What stands before a fraction, if the file leaves that open
    #[arg(long, requires = "import", value_name = "MARK", value_parser = ["point", "comma"])]
    decimal_mark: Option<String>,
    /// Whether day or month comes first, if the file leaves that open
    #[arg(long, requires = "import", value_name = "ORDER", value_parser = ["dmy", "mdy"])]
    date_order: Option<String>,
}

#[derive(Default, Serialize)]
struct Imported {
    added: usize,
    repeated: usize,
    refused: usize,
}

impl ImportArgs {
    /// `kind` is that of rows without one.
    pub(super) fn read(&self, file: &Path, kind: Option<&String>) -> anyhow::Result<Vec<JournalEntry>> {
        let options = JournalOptions {
            encoding: self.encoding.clone(),
            decimal_mark: self
                .decimal_mark
                .as_ref()
                .map(|mark| if mark == "point" { DecimalMark::Point } else { DecimalMark::Comma }),
            date_order: self
                .date_order
                .as_ref()
                .map(|order| if order == "dmy" { DateOrder::DayFirst } else { DateOrder::MonthFirst }),
            kind: kind.cloned(),
        };
        let journal = fleet_file::read_bytes(file).and_then(|bytes| read_journal(&bytes, &options));
        let journal =
            journal.map_err(|mistakes| anyhow!("nothing of {} is imported:\n{mistakes}", file.display()))?;
        journal.notes.iter().for_each(|note| eprintln!("note: {}", clean(note)));
        Ok(journal.value)
    }
}

pub(super) fn show(entries: &[JournalEntry], json: bool) -> anyhow::Result<bool> {
    let events: Vec<_> = entries.iter().map(|entry| &entry.event).collect();
    let line = |NewEvent { details, start, .. }: &NewEvent| {
        format!("{}  {}  {}\n", start.as_deref().unwrap_or_default(), details.kind, clean(&details.words()))
    };
    let text: String = events.iter().copied().map(line).collect();
    print_answer(
        json,
        true,
        &serde_json::json!({ "events": events }),
        &format!("{text}would import {}\n", human::count(events.len(), "event")),
    )
}

/// A row that is refused, as for its age, keeps no other out. Returns whether none was.
pub(super) fn send(
    daemon: &Client,
    (site, camera): (&str, &str),
    entries: &[JournalEntry],
    json: bool,
) -> anyhow::Result<bool> {
    let path = format!("/sites/{site}/cameras/{camera}/events");
    let (bar, mut done, mut seen) =
        (bar(entries.len() as u64, "importing {bar:32} {pos}/{len}"), Imported::default(), BTreeMap::new());
    for JournalEntry { line, event } in entries {
        // The key must stay the same in every release. Equal rows are counted, since two sales can be alike.
        let content =
            serde_json::json!([event.start, event.details.kind, event.details.text, event.details.fields]);
        let hash = blake3::hash(content.to_string().as_bytes()).to_hex();
        let count: &mut u32 = seen.entry(hash).and_modify(|count| *count += 1).or_default();
        match post(daemon, &path, event, &format!("journal-{hash}-{count}")) {
            Ok(posted) if posted.repeated => done.repeated += 1,
            Ok(posted) => {
                let has_fields = posted.event.details.fields.len() == event.details.fields.len();
                ensure!(
                    has_fields,
                    "{} is of a release whose events have no fields: update it",
                    daemon.base()
                );
                done.added += 1;
            }
            Err(error) if is(&error, ErrorKind::InvalidRequest) => {
                bar.suspend(|| eprintln!("line {line}: {error}"));
                done.refused += 1;
            }
            Err(error) => {
                return Err(error)
                    .context(format!("the import has stopped at line {line}; it can be repeated"));
            }
        }
        bar.inc(1);
    }
    bar.finish_and_clear();
    let Imported { added, repeated, refused } = done;
    let text = format!(
        "added {}; {repeated} were there already, and {refused} were refused\n",
        human::count(added, "event")
    );
    print_answer(json, refused == 0, &done, &text)
}

fn is(error: &anyhow::Error, kind: ErrorKind) -> bool {
    error.downcast_ref().is_some_and(|error: &ApiError| error.kind == Some(kind))
}

fn post(daemon: &Client, path: &str, event: &NewEvent, key: &str) -> anyhow::Result<PostedEvent> {
    let body = serde_json::to_value(event)?;
    for _ in 0..RETRIES_MAX {
        match daemon.post_once(path, &body, key) {
            Err(error) if is(&error, ErrorKind::TooManyRequests) => std::thread::sleep(RETRY_PAUSE),
            done => return done,
        }
    }
    daemon.post_once(path, &body, key)
}
