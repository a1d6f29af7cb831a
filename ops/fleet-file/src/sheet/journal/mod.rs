//! A till's journal as a spreadsheet saves it: one event in each row.
//!
//! The columns for the time, the kind and the text are known by their headers, or chosen by the user. Every other one is a field.

mod amounts;
mod columns;
mod doubts;
#[cfg(test)]
mod tests;
mod times;

use api::events::{EventDetails, NewEvent, read_kind};
use input::Noted;

use super::grid::{Grid, Header};
use super::row::{Row, is_word_for_totals, letters};
use crate::mistakes::{Findings, Mistake, Mistakes};
pub use amounts::DecimalMark;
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
}

/// The events of a journal, and how they were read.
#[derive(Clone, Debug)]
pub struct Journal {
    pub entries: Vec<JournalEntry>,
    /// The columns that have a header.
    pub columns: Vec<JournalColumn>,
    /// Remarks on columns that may mean more than they are read as.
    pub warnings: Vec<String>,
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
        match event_in(row, &columns, &options) {
            Ok(event) => entries.push(JournalEntry { line: row.line, event }),
            Err(why) => findings.mistake(row.line, why),
        }
    }
    let mut warnings = doubts::find(&columns, &rows, options.kind.as_deref().unwrap_or(KIND_BY_DEFAULT));
    if let Err(mut mistakes) = findings.check() {
        // A column that isn't understood may be the cause.
        mistakes.found.extend(warnings.into_iter().map(|message| Mistake { line: None, message }));
        return Err(mistakes);
    }
    warnings.extend(doubts::text_among_numbers(&columns, &entries));
    columns.retain(|column| column.header.contains(char::is_alphanumeric));
    findings.conclude(Journal { entries, columns, warnings })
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

fn event_in(row: &Row, columns: &[JournalColumn], options: &JournalOptions) -> Result<NewEvent, String> {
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
    let start = times::read(&time_in(row, columns), zone_in(row, columns).as_deref(), options.date_order)?;
    Ok(NewEvent { details, start: Some(start), end: None })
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
