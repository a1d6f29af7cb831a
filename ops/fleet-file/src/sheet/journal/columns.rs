//! Gives each column of a journal its meaning: the one that the user has chosen, or else the one that its header has.

use std::fmt;
use std::str::FromStr;

use api::events::{FIELDS_MAX, read_field_name};
use wire::text::excerpt;

use crate::mistakes::Findings;
use crate::sheet::columns::squeezed;
use crate::sheet::row::Row;

// A header that joins these lists changes the keys of its journal's rows, so that an overlapping import adds them again.
const DAY: &[&str] = &["date", "day", "datum", "tag", "fecha", "data"];
const TIME: &[&str] = &[
    "time",
    "timestamp",
    "datetime",
    "date_time",
    "start",
    "zeit",
    "uhrzeit",
    "zeitpunkt",
    "heure",
    "hora",
    "ora",
    "tijd",
];
const KIND: &[&str] = &["kind", "type", "transaction_type", "art", "typ", "vorgang", "tipo"];
const TEXT: &[&str] = &["text", "description", "beschreibung"];
/// These headers have their meaning unless another column has it.
const SPARE: [(&[&str], Meaning); 3] = [
    (&["event_type", "eventtype", "event_kind"], Meaning::Kind),
    (&["am_pm", "ampm"], Meaning::AmPm),
    (&["time_zone", "timezone", "tz", "zeitzone", "utc_offset"], Meaning::Zone),
];

/// What a column is read as.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meaning {
    Date,
    Time,
    AmPm,
    Zone,
    Kind,
    Text,
    Field,
    Ignore,
}

/// The meaning that the user gives to a column. It is written as `Event Type=kind`.
#[derive(Clone, Debug)]
pub struct ColumnChoice {
    header: String,
    meaning: Meaning,
}

/// A column, and how it is read. As text it says that to a person.
#[derive(Clone, Debug)]
pub struct JournalColumn {
    /// The header, as far as it can be shown.
    pub header: String,
    pub meaning: Meaning,
    /// The name of the field, if the column is one.
    pub field: Option<String>,
    /// Whether the user has given it its meaning.
    pub(super) is_chosen: bool,
}

impl Meaning {
    const ALL: [Self; 8] =
        [Self::Date, Self::Time, Self::AmPm, Self::Zone, Self::Kind, Self::Text, Self::Field, Self::Ignore];

    /// Returns the word for it in `--column` and in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Date => "date",
            Self::Time => "time",
            Self::AmPm => "am-pm",
            Self::Zone => "zone",
            Self::Kind => "kind",
            Self::Text => "text",
            Self::Field => "field",
            Self::Ignore => "ignore",
        }
    }

    fn of_header(header: &str) -> Self {
        if !header.contains(char::is_alphanumeric) {
            return Self::Ignore;
        }
        let name = read_field_name(header).unwrap_or_default();
        let known = [(DAY, Self::Date), (TIME, Self::Time), (KIND, Self::Kind), (TEXT, Self::Text)];
        known.into_iter().find(|(names, _)| names.contains(&name.as_str())).map_or(Self::Field, |(_, is)| is)
    }
}

impl FromStr for ColumnChoice {
    type Err = String;

    fn from_str(typed: &str) -> Result<Self, String> {
        let read = || {
            let (header, word) = typed.rsplit_once('=').filter(|(header, _)| !squeezed(header).is_empty())?;
            let word = squeezed(word);
            let meaning = Meaning::ALL.into_iter().find(|meaning| squeezed(meaning.name()) == word)?;
            Some(Self { header: header.to_owned(), meaning })
        };
        read().ok_or_else(|| {
            let meanings = Meaning::ALL.map(Meaning::name).join(", ");
            format!("write a column's header, `=` and one of {meanings}, as in 'Event Type=kind'")
        })
    }
}

impl ColumnChoice {
    fn is_for(&self, header: &str) -> bool {
        squeezed(&self.header) == squeezed(header)
    }
}

impl JournalColumn {
    /// Whether it has times, and its header says that they are in UTC, as `Time (UTC)` does.
    pub(super) fn is_in_utc(&self) -> bool {
        let is_utc = |word: &str| ["utc", "gmt"].iter().any(|name| word.eq_ignore_ascii_case(name));
        let last_word =
            self.header.split(|letter: char| !letter.is_alphanumeric()).rfind(|word| !word.is_empty());
        matches!(self.meaning, Meaning::Date | Meaning::Time) && last_word.is_some_and(is_utc)
    }
}

impl fmt::Display for JournalColumn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let header = &self.header;
        let zone = if self.is_in_utc() { ", in UTC" } else { "" };
        match self.meaning {
            Meaning::Date => write!(f, "`{header}` is the date{zone}"),
            Meaning::Time => write!(f, "`{header}` is the time{zone}"),
            Meaning::AmPm => write!(f, "`{header}` says whether the time is AM or PM"),
            Meaning::Zone => write!(f, "`{header}` is the time's zone"),
            Meaning::Kind => write!(f, "`{header}` is the kind"),
            Meaning::Text => write!(f, "`{header}` is the text"),
            Meaning::Field => {
                write!(f, "`{header}` is the field `{}`", self.field.as_deref().unwrap_or_default())
            }
            Meaning::Ignore => write!(f, "`{header}` is left out"),
        }
    }
}

/// A column whose header has a meaning that the user has given to another one becomes a field.
fn meaning_of(header: &str, choices: &[ColumnChoice]) -> Meaning {
    if let Some(choice) = choices.iter().rfind(|choice| choice.is_for(header)) {
        return choice.meaning;
    }
    let own = Meaning::of_header(header);
    let is_taken = own != Meaning::Ignore && choices.iter().any(|choice| choice.meaning == own);
    if is_taken { Meaning::Field } else { own }
}

/// Returns the meaning of each cell of the header.
fn meanings_of(header: &Row, choices: &[ColumnChoice]) -> Vec<Meaning> {
    let mut meanings: Vec<_> = header.cells.iter().map(|cell| meaning_of(cell, choices)).collect();
    for (names, meaning) in SPARE {
        let is_spare = |cell: &String| {
            !choices.iter().any(|choice| choice.is_for(cell))
                && read_field_name(cell).is_ok_and(|name| names.contains(&name.as_str()))
        };
        if let Some(at) = header.cells.iter().position(is_spare).filter(|_| !meanings.contains(&meaning)) {
            meanings[at] = meaning;
        }
    }
    meanings
}

/// Rates a row as the header. That has a column for the time, and more names than a title such as `Date: 22 Nov` has.
pub(super) fn rate_header(cells: &[String], choices: &[ColumnChoice]) -> usize {
    let is_time = |meaning| matches!(meaning, Meaning::Date | Meaning::Time);
    // A header's own meaning counts too, so that a mistyped choice is named as such.
    let has_time =
        cells.iter().any(|cell| is_time(Meaning::of_header(cell)) || is_time(meaning_of(cell, choices)));
    let is_name = |cell: &&String| input::pasted::trim(cell).starts_with(char::is_alphabetic);
    if has_time { cells.iter().filter(is_name).count() } else { 0 }
}

/// Returns one column for each cell of the header, unless it finds a mistake.
pub(super) fn read(header: &Row, choices: &[ColumnChoice], findings: &mut Findings) -> Vec<JournalColumn> {
    for choice in choices.iter().filter(|choice| !header.cells.iter().any(|cell| choice.is_for(cell))) {
        findings.mistake(header.line, format!("there is no column `{}`", excerpt(&choice.header)));
    }
    let mut columns: Vec<JournalColumn> = Vec::new();
    for (cell, meaning) in header.cells.iter().zip(meanings_of(header, choices)) {
        let field = match (meaning == Meaning::Field).then(|| read_field_name(cell)).transpose() {
            Ok(field) => field,
            Err(why) => {
                findings.mistake(header.line, why);
                continue;
            }
        };
        let shown = excerpt(&super::one_line(cell));
        let is_alike = |earlier: &JournalColumn| earlier.meaning == meaning && earlier.field == field;
        if meaning != Meaning::Ignore && columns.iter().any(is_alike) {
            let advice = "rename one, or give it another meaning with --column";
            findings.mistake(header.line, format!("`{shown}` means the same as an earlier column: {advice}"));
        }
        let is_chosen = choices.iter().any(|choice| choice.is_for(cell));
        columns.push(JournalColumn { header: shown, meaning, field, is_chosen });
    }
    let fields = columns.iter().filter(|column| column.field.is_some()).count();
    if fields > FIELDS_MAX {
        let advice = "leave some out with --column 'HEADER=ignore'";
        findings.mistake(
            header.line,
            format!("{fields} columns would be fields, and an event has at most {FIELDS_MAX}: {advice}"),
        );
    }
    if columns.iter().any(|column| column.meaning == Meaning::Ignore && !column.is_chosen) {
        findings.note(header.line, "columns without a header are left out");
    }
    columns
}
