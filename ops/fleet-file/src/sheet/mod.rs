//! Spreadsheets that were saved as CSV.

mod columns;
mod effects;
mod grid;
mod headers;
mod ids;
mod import;
mod journal;
mod login;
mod name_column;
mod row;
mod sites;
#[cfg(test)]
mod tests;
mod text;

pub use columns::ColumnChoices;
pub(crate) use import::read;
pub use import::{ImportOptions, Imported, import};
pub use journal::{
    ColumnChoice, DateOrder, DecimalMark, Journal, JournalColumn, JournalEntry, JournalOptions, Meaning,
    read_journal,
};

/// One line of CSV. A cell that a spreadsheet would take for a formula gets an apostrophe before it.
pub fn csv_line(cells: &[&str]) -> String {
    let cell = |text: &&str| {
        let is_formula = text.starts_with(['\t', '\r', '\n'])
            || text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']);
        // Always in quotes: where semicolons separate cells, one within the text would begin a new cell.
        format!("\"{}{}\"", if is_formula { "'" } else { "" }, text.replace('"', "\"\""))
    };
    cells.iter().map(cell).collect::<Vec<_>>().join(",") + "\r\n"
}
