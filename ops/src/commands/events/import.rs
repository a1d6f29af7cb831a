//! `holdfast events CAMERA --import FILE`: the journal of a till that can't post its events.

use std::path::{Path, PathBuf};

use anyhow::anyhow;
use api::events::NewEvent;
use api::status::human;
use fleet_file::sheet::{
    ColumnChoice, DateOrder, DecimalMark, Journal, JournalColumn, JournalOptions, read_journal,
};
use jiff::tz::TimeZone;
use serde::Serialize;
use serde_json::{Value, json};

use super::upload::{Uploaded, upload};
use crate::client::{Client, clean};
use crate::commands::print_answer;
use crate::commands::range::zone_of_site;

#[derive(clap::Args, Clone, Debug)]
#[command(next_help_heading = "Importing a journal")]
pub(super) struct ImportArgs {
    /// Add the rows of this CSV file to CAMERA as events; rows that it has already are left out
    #[arg(long, value_name = "FILE", requires = "camera", conflicts_with_all = ["from", "to", "follow", "area", "text", "conditions", "visits"])]
    pub(super) import: Option<PathBuf>,
    /// Only show how the file is read
    #[arg(long, requires = "import")]
    pub(super) dry_run: bool,
    /// Read a column as date, time, am-pm, zone, kind, text or field, or ignore it: 'Event Type=kind'; can be repeated
    #[arg(long = "column", requires = "import", value_name = "HEADER=MEANING")]
    columns: Vec<ColumnChoice>,
    /// The file's encoding, such as windows-1252 [default: UTF-8, or UTF-16 with a byte order mark]
    #[arg(long, requires = "import")]
    encoding: Option<String>,
    /// What stands before a fraction, if the file leaves that open
    #[arg(long, requires = "import", value_name = "MARK", value_parser = ["point", "comma"])]
    decimal_mark: Option<String>,
    /// Whether day or month comes first, if the file leaves that open
    #[arg(long, requires = "import", value_name = "ORDER", value_parser = ["dmy", "mdy"])]
    date_order: Option<String>,
    /// The site's time zone, if the token may not ask for it; it places the rows of the hour that comes twice in autumn
    #[arg(long, requires = "import", value_name = "ZONE", value_parser = zone)]
    site_zone: Option<TimeZone>,
}

fn zone(name: &str) -> Result<TimeZone, &'static str> {
    input::zone::named(name.trim()).ok_or("write a time zone such as Europe/Berlin")
}

/// The result for `--json`, with how the journal was read.
#[derive(Serialize)]
struct Report<T> {
    #[serde(flatten)]
    result: T,
    columns: Vec<Value>,
    /// It is empty, since whatever is in doubt is refused. Scripts read it.
    warnings: [String; 0],
}

impl<T> Report<T> {
    fn of(journal: &Journal, result: T) -> Self {
        let column = |JournalColumn { header, meaning, field, .. }: &JournalColumn| json!({ "header": header, "meaning": meaning.name(), "field": field });
        Self { result, columns: journal.columns.iter().map(column).collect(), warnings: [] }
    }
}

impl ImportArgs {
    /// Reads the journal, and says how. `kind` is that of rows without one.
    pub(super) fn read(&self, file: &Path, kind: Option<&String>) -> anyhow::Result<Journal> {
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
            columns: self.columns.clone(),
        };
        let journal = fleet_file::read_bytes(file).and_then(|bytes| {
            let mut journal = read_journal(&bytes, &options)?;
            journal.value.place_repeated_hour(self.site_zone.as_ref()).map(|()| journal)
        });
        let journal =
            journal.map_err(|mistakes| anyhow!("nothing of {} is imported:\n{mistakes}", file.display()))?;
        journal.notes.iter().for_each(|note| eprintln!("note: {}", clean(note)));
        let journal = journal.value;
        journal.columns.iter().for_each(|column| eprintln!("column {}", clean(&column.to_string())));
        Ok(journal)
    }
}

/// Prints the events, for `--dry-run`.
pub(super) fn show(journal: &Journal, json: bool) -> anyhow::Result<bool> {
    let events: Vec<_> = journal.entries.iter().map(|entry| &entry.event).collect();
    let line = |NewEvent { details, start, .. }: &NewEvent| {
        format!("{}  {}  {}\n", start.as_deref().unwrap_or_default(), details.kind, clean(&details.words()))
    };
    let lines: String = events.iter().copied().map(line).collect();
    let text = format!("{lines}would import {}\n", human::count(events.len(), "event"));
    print_answer(json, true, &Report::of(journal, json!({ "events": events })), &text)
}

/// A row that is refused, as for its age, keeps no other out. Returns whether none was.
pub(super) fn send(
    daemon: &Client,
    (site, camera): (&str, &str),
    journal: &Journal,
    json: bool,
) -> anyhow::Result<bool> {
    let mut journal = journal.clone();
    // Without the zone, the daemon refuses the rows of an hour that comes twice, and names both spellings.
    let zone = zone_of_site(site, daemon).ok().flatten();
    journal
        .place_repeated_hour(zone.as_ref())
        .map_err(|mistakes| anyhow!("nothing is imported:\n{mistakes}"))?;
    let done = upload(daemon, &format!("/sites/{site}/cameras/{camera}/events"), &journal.entries)?;
    let Uploaded { added, repeated, refused } = done;
    let text = format!(
        "added {}; {repeated} were there already, and {refused} were refused\n",
        human::count(added, "event")
    );
    print_answer(json, refused == 0, &Report::of(&journal, done), &text)
}
