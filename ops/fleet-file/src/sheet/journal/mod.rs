//! A till's journal as a spreadsheet saves it: one event in each row.
//!
//! The columns for the time, the kind and the text are known by their headers, or chosen by the user. Every other one is a field.

mod amounts;
mod columns;
mod doubts;
mod order;
#[cfg(test)]
mod tests;
mod times;

use api::events::{EventDetails, NewEvent, read_kind};
use input::Noted;
pub use input::amount::DecimalMark;
use input::time::{Moment, spell_offset};
use jiff::tz::{AmbiguousOffset, TimeZone};

use super::grid::{Grid, Header};
use super::row::{Row, is_word_for_totals, letters};
use crate::mistakes::{Findings, Mistakes};
pub use columns::{ColumnChoice, JournalColumn, Meaning};
pub use times::DateOrder;

const ROWS_MAX: usize = 100_000;
const KIND_BY_DEFAULT: &str = "sale";

/// What a file may leave open.
#[derive(Clone, Debug, Default)]
pub struct JournalOptions {
    pub encoding: Option<String>,
    pub decimal_mark: Option<DecimalMark>,
    pub date_order: Option<DateOrder>,
    /// The kind of rows that name none.
    pub kind: Option<String>,
    pub columns: Vec<ColumnChoice>,
}

#[derive(Clone, Debug)]
pub struct JournalEntry {
    pub line: usize,
    /// Its start has no zone unless the file has one, and is then the site's time.
    pub event: NewEvent,
    /// The time in the row's key. It is the start as the file has it, whether or not the site's zone is known, except for a
    /// time that clocks show for the second time.
    pub key_time: String,
    time: Moment,
}

impl JournalEntry {
    /// Returns what its time may mean. Without a zone of its own, that takes the site's.
    fn meanings(&self, of_site: Option<&TimeZone>) -> Option<order::Meanings> {
        let Some(local) = self.time.local else {
            return Some([self.time.at, self.time.second.unwrap_or(self.time.at)]);
        };
        let ambiguous = of_site?.to_ambiguous_timestamp(local);
        let first = ambiguous.compatible().ok()?;
        let comes_twice = matches!(ambiguous.offset(), AmbiguousOffset::Fold { .. });
        Some([first, if comes_twice { ambiguous.later().ok()? } else { first }])
    }
}

/// The events of a journal, and how they were read.
#[derive(Clone, Debug)]
pub struct Journal {
    pub entries: Vec<JournalEntry>,
    /// The columns that have a header.
    pub columns: Vec<JournalColumn>,
}

impl Journal {
    /// Gives the rows of an hour that comes twice their true time. Fails with those that the journal's order doesn't settle.
    /// Without the site's zone, it does that only for rows that name their own.
    pub fn place_repeated_hour(&mut self, of_site: Option<&TimeZone>) -> Result<(), Mistakes> {
        let known = self
            .entries
            .iter_mut()
            .filter_map(|entry| entry.meanings(of_site).map(|meanings| (meanings, entry)));
        let (meanings, entries): (Vec<_>, Vec<_>) = known.unzip();
        let mut findings = Findings::default();
        for ((entry, [first, second]), settled) in
            entries.into_iter().zip(meanings.clone()).zip(order::settle(&meanings))
        {
            match settled {
                _ if first == second => {}
                Some(at) => {
                    entry.event.start = Some(at.to_string());
                    if at == second {
                        entry.key_time = at.to_string();
                    }
                    entry.time.at = at;
                    entry.time.local = None;
                    entry.time.second = None;
                }
                None => {
                    let zone = entry.time.local.and(of_site).unwrap_or(&entry.time.zone);
                    let [first, second] = [first, second].map(|at| spell_offset(zone.to_offset(at)));
                    let advice =
                        format!("write {first} after it for the first time, or {second} for the second");
                    let cause =
                        "clocks show its time twice, and the order of the rows doesn't tell which is meant";
                    findings.mistake(entry.line, format!("{cause}: {advice}"));
                }
            }
        }
        findings.check()
    }
}

/// Fails with all mistakes, so that a journal is taken whole or not at all.
pub fn read_journal(bytes: &[u8], options: &JournalOptions) -> Result<Noted<Journal>, Mistakes> {
    let text = super::text::decode(bytes, options.encoding.as_deref())?;
    let mut findings = Findings::default();
    let needed = "`time` or `date`, and one more; --column 'HEADER=time' gives another column that meaning";
    let (grid, Header { row: header, titles }) =
        Grid::open(&text, |cells| columns::rate_header(cells, &options.columns), needed)?;
    let mut columns = columns::read(&header, &options.columns, &mut findings);
    findings.check()?;
    let mut rows: Vec<Row> = grid.rows().skip(titles.len() + 1).take(ROWS_MAX + 1).collect();
    if rows.len() > ROWS_MAX {
        return Err(Mistakes::of_file(format!("it has more than {ROWS_MAX} rows, the limit for a journal")));
    }
    rows.retain(|row| {
        let is_caption = row.cells == header.cells || is_caption(row, &columns);
        if is_caption {
            findings.note(row.line, "it has no time, and is left out as a heading, a remark or a sum");
        }
        !is_caption
    });
    let options = options.settled_by(&rows, &columns);
    let mut entries = Vec::new();
    for row in &rows {
        match entry_of(row, &columns, &options) {
            Ok(entry) => entries.push(entry),
            Err(why) => findings.mistake(row.line, why),
        }
    }
    let mut doubts = doubts::find(&columns, &rows, options.kind.as_deref().unwrap_or(KIND_BY_DEFAULT));
    doubts.extend(doubts::text_among_numbers(&columns, &entries));
    for doubt in doubts {
        findings.mistake(header.line, doubt);
    }
    findings.check()?;
    columns.retain(|column| column.header.contains(char::is_alphanumeric));
    let mut journal = Journal { entries, columns };
    journal.place_repeated_hour(None)?;
    findings.conclude(journal)
}

impl JournalOptions {
    /// Decides what the options leave open, as far as the rows tell it.
    fn settled_by(&self, rows: &[Row], columns: &[JournalColumn]) -> Self {
        let date_order =
            self.date_order.or_else(|| DateOrder::of(rows.iter().map(|row| time_in(row, columns))));
        let cells = rows.iter().flat_map(|row| columns.iter().zip(&row.cells));
        let values = cells.filter(|(column, _)| column.field.is_some()).map(|(_, cell)| cell.as_str());
        let decimal_mark = self.decimal_mark.or_else(|| DecimalMark::of(values));
        Self { date_order, decimal_mark, ..self.clone() }
    }
}

fn cell_of(row: &Row, columns: &[JournalColumn], wanted: Meaning) -> Option<String> {
    let (_, cell) = columns.iter().zip(&row.cells).find(|(column, _)| column.meaning == wanted)?;
    Some(one_line(cell)).filter(|text| !text.is_empty())
}

/// Spreadsheets keep zeros at the start of a number by writing `="007"` or `'007`.
fn one_line(cell: &str) -> String {
    let cell = cell.trim();
    let marked = cell.strip_prefix("=\"").and_then(|rest| rest.strip_suffix('"'));
    let marked = marked.or_else(|| cell.strip_prefix('\'').filter(|rest| !rest.contains('\'')));
    input::pasted::trim(marked.unwrap_or(cell)).split_whitespace().collect::<Vec<_>>().join(" ")
}

fn time_in(row: &Row, columns: &[JournalColumn]) -> String {
    let time = match [Meaning::Date, Meaning::Time].map(|wanted| cell_of(row, columns, wanted)) {
        // A spreadsheet may give a day the time of midnight.
        [Some(day), Some(time)] => {
            let midnights = [" 00:00:00", "T00:00:00", " 00:00", " 0:00"];
            format!("{} {time}", midnights.iter().find_map(|end| day.strip_suffix(end)).unwrap_or(&day))
        }
        [day, time] => day.or(time).unwrap_or_default(),
    };
    match cell_of(row, columns, Meaning::AmPm) {
        Some(half) => format!("{time} {half}"),
        None => time,
    }
}

fn zone_in(row: &Row, columns: &[JournalColumn]) -> Option<String> {
    let of_header = || columns.iter().any(JournalColumn::is_in_utc).then(|| "UTC".to_owned());
    cell_of(row, columns, Meaning::Zone).or_else(of_header)
}

fn is_caption(row: &Row, columns: &[JournalColumn]) -> bool {
    let filled: Vec<_> = row.cells.iter().map(|cell| cell.trim()).filter(|cell| !cell.is_empty()).collect();
    let is_sum = filled
        .first()
        .is_some_and(|first| first.split(|letter: char| !letter.is_alphabetic()).any(is_word_for_totals));
    let is_remark = matches!(filled[..], [only] if !only.starts_with(|first: char| first.is_ascii_digit()));
    !row.has_open_quote
        && (is_remark || (is_sum && !time_in(row, columns).contains(|letter: char| letter.is_ascii_digit())))
}

fn entry_of(row: &Row, columns: &[JournalColumn], options: &JournalOptions) -> Result<JournalEntry, String> {
    if row.has_open_quote {
        return Err("a quote isn't closed".to_owned());
    }
    if row.cells.len() > columns.len() {
        return Err(format!(
            "column {} has no header: put values with a separator in quotes",
            letters(row.cells.len() - 1)
        ));
    }
    if let Some(column) = columns.iter().find(|column| column.meaning == Meaning::AmPm)
        && !cell_of(row, columns, Meaning::AmPm).is_some_and(|half| times::is_am_or_pm(&half))
    {
        return Err(format!("the column `{}` says neither AM nor PM", column.header));
    }
    let kind = cell_of(row, columns, Meaning::Kind).or_else(|| options.kind.clone());
    let mut details = EventDetails {
        kind: read_kind(&without_accents(kind.as_deref().unwrap_or(KIND_BY_DEFAULT)))?,
        text: cell_of(row, columns, Meaning::Text),
        ..EventDetails::default()
    };
    for (column, cell) in columns.iter().zip(row.cells.iter().map(|cell| one_line(cell))) {
        if let Some(name) = column.field.as_ref().filter(|_| !cell.is_empty()) {
            details.fields.insert(name.clone(), amounts::read(&cell, options.decimal_mark)?);
        }
    }
    details.check()?;
    let time = times::read(&time_in(row, columns), zone_in(row, columns).as_deref(), options.date_order)?;
    let start = time.local.map_or_else(|| time.at.to_string(), |local| local.to_string());
    let event = NewEvent { details, start: Some(start.clone()), end: None };
    Ok(JournalEntry { line: row.line, event, key_time: start, time })
}

/// A kind has only the letters a to z, and a journal may say `Rückgabe` or `Ref.`.
fn without_accents(kind: &str) -> String {
    let plain = [
        ("ä", "ae"),
        ("ö", "oe"),
        ("ü", "ue"),
        ("ß", "ss"),
        ("áàâãå", "a"),
        ("éèêë", "e"),
        ("íìîï", "i"),
        ("óòôõø", "o"),
        ("úùû", "u"),
        ("ç", "c"),
        ("ñ", "n"),
        ("/", " "),
    ];
    // A Mac may write an accent as a character of its own.
    let small = ["a", "o", "u"].iter().fold(kind.trim_end_matches('.').to_lowercase(), |kind, vowel| {
        kind.replace(&format!("{vowel}\u{308}"), &format!("{vowel}e"))
    });
    plain.iter().fold(
        small.replace(|mark| ('\u{300}'..='\u{36f}').contains(&mark), ""),
        |kind, (letters, instead)| kind.replace(|letter| letters.contains(letter), instead),
    )
}
