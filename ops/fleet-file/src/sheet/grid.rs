//! From text to rows: finds the separator and the header.

use std::collections::BTreeSet;

use super::columns::{Column, NEEDED, spare_meaning};
use super::row::Row;
use crate::mistakes::{Lines, Mistakes};

const SEPARATORS: &[u8] = b",;\t|";
/// Rows with text among which the header is looked for.
const TITLE_ROWS_MAX: usize = 50;
/// Up to the last one that has text.
const COLUMNS_MAX: usize = 500;
/// With the empty ones, of which a spreadsheet may save all its 1,048,576.
const LINES_MAX: usize = 1_100_000;
/// Likewise. The reader keeps the end of each cell of a row, however many it has.
const CELLS_MAX: usize = 16_000_000;

pub(super) struct Grid<'a> {
    text: &'a str,
    lines: Lines,
    separator: u8,
}

pub(super) struct Header {
    pub(super) row: Row,
    /// The rows with text above it.
    pub(super) titles: Vec<Row>,
}

impl<'a> Grid<'a> {
    /// For a list of cameras.
    pub(super) fn of_cameras(text: &'a str) -> Result<(Self, Header), Mistakes> {
        let known_names = |cells: &[String]| {
            let spare: BTreeSet<_> = cells.iter().filter_map(|cell| spare_meaning(cell)).collect();
            let named: Vec<_> = cells.iter().filter_map(|cell| Column::named(cell)).collect();
            named.len() + spare.iter().filter(|column| !named.contains(column)).count()
        };
        Self::open(
            text,
            known_names,
            &NEEDED.map(|(name, headers)| format!("{name} ({})", headers.join(", "))).join("; "),
        )
    }

    /// The header is the row with the most known names, at least two, with whichever separator.
    pub(super) fn open(
        text: &'a str,
        known_names: impl Fn(&[String]) -> usize,
        needed: &str,
    ) -> Result<(Self, Header), Mistakes> {
        let stated = match text.lines().next().unwrap_or_default().trim_matches(['"', ' ']).as_bytes() {
            [name @ .., b'=', separator] if name.eq_ignore_ascii_case(b"sep") => Some(*separator),
            _ => None,
        };
        check_count(text, b'\n', LINES_MAX, "lines")?;
        let mut grid = Self { text, lines: Lines::of(text), separator: b',' };
        let (mut most, mut best) = (1, None);
        for separator in stated.as_ref().map_or(SEPARATORS, std::slice::from_ref) {
            check_count(text, *separator, CELLS_MAX, "cells")?;
            grid.separator = *separator;
            for (index, row) in grid.rows().take(TITLE_ROWS_MAX).enumerate() {
                let known = known_names(&row.cells[..row.cells.len().min(COLUMNS_MAX)]);
                if known > most {
                    (most, best) = (known, Some((*separator, index)));
                }
            }
        }
        let no_header = || {
            Mistakes::of_file(format!(
                "none of its first {TITLE_ROWS_MAX} rows is a header: one must name at least these columns: {needed}"
            ))
        };
        let (separator, index) = best.ok_or_else(no_header)?;
        grid.separator = separator;
        let mut titles: Vec<_> = grid.rows().take(index + 1).collect();
        let row = titles.pop().ok_or_else(no_header)?;
        if row.cells.len() > COLUMNS_MAX {
            return Err(Mistakes::of_file(format!("it has more than {COLUMNS_MAX} columns")));
        }
        Ok((grid, Header { row, titles }))
    }

    /// Those that have text.
    pub(super) fn rows(&self) -> impl Iterator<Item = Row> + '_ {
        let mut builder = csv::ReaderBuilder::new();
        builder.has_headers(false).flexible(true).delimiter(self.separator);
        let (mut reader, mut record) = (builder.from_reader(self.text.as_bytes()), csv::ByteRecord::new());
        let rows = std::iter::from_fn(move || {
            let from = reader.position().byte() as usize;
            // Reading bytes from memory, with any number of cells, can't fail.
            reader.read_byte_record(&mut record).ok().filter(|is_read| *is_read)?;
            let raw = self.text.as_bytes().get(from..reader.position().byte() as usize).unwrap_or_default();
            let line = self.lines.at(from + raw.iter().take_while(|byte| **byte == b'\n').count());
            // One cell beyond the limit is enough to refuse the row.
            let last = (0..record.len()).rev().find(|at| !record[*at].trim_ascii().is_empty());
            let cells = record.iter().take(last.map_or(0, |last| last.min(COLUMNS_MAX) + 1));
            let cells: Vec<_> = cells.map(|cell| String::from_utf8_lossy(cell).into_owned()).collect();
            let is_odd = raw.iter().filter(|byte| **byte == b'"').count() % 2 == 1;
            let has_open_quote = cells.iter().filter_map(|cell| cell.split_once('\n')).any(|(_, rest)| {
                is_odd || (rest.contains(char::from(self.separator)) && rest.contains("rtsp"))
            });
            Some(Row { line, cells, has_open_quote })
        });
        rows.filter(|row| row.cells.iter().any(|cell| !input::pasted::plain(cell).is_empty()))
    }
}

/// `end` is the byte that ends each of the `things`.
fn check_count(text: &str, end: u8, max: usize, things: &str) -> Result<(), Mistakes> {
    if text.len() > max && text.bytes().filter(|byte| *byte == end).nth(max).is_some() {
        return Err(Mistakes::of_file(format!(
            "it has more than {max} {things}, the limit for a spreadsheet"
        )));
    }
    Ok(())
}
