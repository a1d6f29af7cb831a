//! A till's journal as a spreadsheet saves it: one event in each row.
//!
//! The columns for the time, the kind and the text are known by their headers. Every other one is a field.

mod amounts;
#[cfg(test)]
mod tests;
mod times;

use api::events::{EventDetails, FIELDS_MAX, NewEvent, read_field_name, read_kind};
use input::Noted;
use wire::text::excerpt;

use super::grid::{Grid, Header};
use super::row::{Row, is_word_for_totals, letters};
use crate::mistakes::{Findings, Mistakes};
pub use amounts::DecimalMark;
pub use times::DateOrder;

const ROWS_MAX: usize = 100_000;
const KIND_BY_DEFAULT: &str = "sale";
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

/// What a file may leave open.
#[derive(Clone, Debug, Default)]
pub struct JournalOptions {
    pub encoding: Option<String>,
    pub decimal_mark: Option<DecimalMark>,
    pub date_order: Option<DateOrder>,
    /// Of rows that name none.
    pub kind: Option<String>,
}

#[derive(Clone, Debug)]
pub struct JournalEntry {
    pub line: usize,
    /// Its start has no zone unless the file has one, and is then the site's time.
    pub event: NewEvent,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Column {
    Day,
    Time,
    Kind,
    Text,
    Field(String),
    Unnamed,
}

impl Column {
    fn named(header: &str) -> Result<Self, String> {
        if !header.contains(char::is_alphanumeric) {
            return Ok(Self::Unnamed);
        }
        let name = read_field_name(header)?;
        let known = [(DAY, Self::Day), (TIME, Self::Time), (KIND, Self::Kind), (TEXT, Self::Text)];
        Ok(known
            .into_iter()
            .find(|(names, _)| names.contains(&name.as_str()))
            .map_or(Self::Field(name), |(_, column)| column))
    }
}

/// Fails with all mistakes, so that a journal is taken whole or not at all.
pub fn read_journal(bytes: &[u8], options: &JournalOptions) -> Result<Noted<Vec<JournalEntry>>, Mistakes> {
    let (Noted { value: text, notes }, mut findings) =
        (super::text::decode(bytes, options.encoding.as_deref())?, Findings::default());
    notes.into_iter().for_each(|note| findings.note_of_file(note));
    let (grid, Header { row: header, titles }) =
        Grid::open(&text, rate_header, "`time` or `date`, and one more")?;
    let columns = columns_of(&header, &mut findings);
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
    let date_order =
        options.date_order.or_else(|| DateOrder::of(rows.iter().map(|row| time_in(row, &columns))));
    let values = rows
        .iter()
        .flat_map(|row| columns.iter().zip(&row.cells))
        .filter(|(column, _)| matches!(column, Column::Field(_)));
    let decimal_mark =
        options.decimal_mark.or_else(|| DecimalMark::of(values.map(|(_, cell)| cell.as_str())));
    let (options, mut entries) = (JournalOptions { date_order, decimal_mark, ..options.clone() }, Vec::new());
    for row in &rows {
        match event_in(row, &columns, &options) {
            Ok(event) => entries.push(JournalEntry { line: row.line, event }),
            Err(why) => findings.mistake(row.line, why),
        }
    }
    findings.conclude(entries)
}

/// A header has a column for the time, and more names than a title such as `Date: 22 Nov` has.
fn rate_header(cells: &[String]) -> usize {
    let has_time = cells.iter().any(|cell| matches!(Column::named(cell), Ok(Column::Day | Column::Time)));
    let is_name = |cell: &&String| input::pasted::trim(cell).starts_with(char::is_alphabetic);
    if has_time { cells.iter().filter(is_name).count() } else { 0 }
}

fn columns_of(header: &Row, findings: &mut Findings) -> Vec<Column> {
    let mut columns = Vec::new();
    for cell in &header.cells {
        match Column::named(cell) {
            Ok(column) if column == Column::Unnamed || !columns.contains(&column) => columns.push(column),
            Ok(_) => findings.mistake(
                header.line,
                format!("`{}` means the same as an earlier column: rename one", excerpt(cell)),
            ),
            Err(why) => findings.mistake(header.line, why),
        }
    }
    let fields = columns.iter().filter(|column| matches!(column, Column::Field(_))).count();
    if fields > FIELDS_MAX {
        findings.mistake(
            header.line,
            format!("{fields} columns would be fields, and an event has at most {FIELDS_MAX}: delete some"),
        );
    }
    if columns.contains(&Column::Unnamed) {
        findings.note(header.line, "columns without a header are left out");
    }
    columns
}

fn cell_of(row: &Row, columns: &[Column], wanted: &Column) -> Option<String> {
    let (_, cell) = columns.iter().zip(&row.cells).find(|(column, _)| *column == wanted)?;
    Some(one_line(cell)).filter(|text| !text.is_empty())
}

/// Spreadsheets keep zeros at the start of a number by writing `="007"` or `'007`.
fn one_line(cell: &str) -> String {
    let cell = cell.trim();
    let marked = cell.strip_prefix("=\"").and_then(|rest| rest.strip_suffix('"'));
    let marked = marked.or_else(|| cell.strip_prefix('\'').filter(|rest| !rest.contains('\'')));
    input::pasted::trim(marked.unwrap_or(cell)).split_whitespace().collect::<Vec<_>>().join(" ")
}

fn time_in(row: &Row, columns: &[Column]) -> String {
    match [Column::Day, Column::Time].map(|wanted| cell_of(row, columns, &wanted)) {
        // A spreadsheet may give a day the time of midnight.
        [Some(day), Some(time)] => {
            let midnights = [" 00:00:00", "T00:00:00", " 00:00", " 0:00"];
            format!("{} {time}", midnights.iter().find_map(|end| day.strip_suffix(end)).unwrap_or(&day))
        }
        [day, time] => day.or(time).unwrap_or_default(),
    }
}

fn is_caption(row: &Row, columns: &[Column]) -> bool {
    let filled: Vec<_> = row.cells.iter().map(|cell| cell.trim()).filter(|cell| !cell.is_empty()).collect();
    let is_sum = filled
        .first()
        .is_some_and(|first| first.split(|letter: char| !letter.is_alphabetic()).any(is_word_for_totals));
    let is_remark = matches!(filled[..], [only] if !only.starts_with(|first: char| first.is_ascii_digit()));
    !row.has_open_quote
        && (is_remark || (is_sum && !time_in(row, columns).contains(|letter: char| letter.is_ascii_digit())))
}

fn event_in(row: &Row, columns: &[Column], options: &JournalOptions) -> Result<NewEvent, String> {
    if row.has_open_quote {
        return Err("a quote isn't closed".to_owned());
    }
    if row.cells.len() > columns.len() {
        return Err(format!(
            "column {} has no header: put values with a separator in quotes",
            letters(row.cells.len() - 1)
        ));
    }
    let kind = cell_of(row, columns, &Column::Kind).or_else(|| options.kind.clone());
    let mut details = EventDetails {
        kind: read_kind(&without_accents(kind.as_deref().unwrap_or(KIND_BY_DEFAULT)))?,
        text: cell_of(row, columns, &Column::Text),
        ..EventDetails::default()
    };
    for (column, cell) in columns.iter().zip(row.cells.iter().map(|cell| one_line(cell))) {
        if let (Column::Field(name), false) = (column, cell.is_empty()) {
            details.fields.insert(name.clone(), amounts::read(&cell, options.decimal_mark)?);
        }
    }
    details.check()?;
    Ok(NewEvent { details, start: Some(times::read(&time_in(row, columns), options.date_order)?), end: None })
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
