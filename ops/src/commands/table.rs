//! Aligned columns for terminals.

use console::measure_text_width;

use crate::client::clean;

/// The colour of a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tone {
    Plain,
    Good,
    Bad,
    Dim,
}

impl Tone {
    pub(super) fn of(good: bool) -> Self {
        if good { Self::Good } else { Self::Bad }
    }

    pub(super) fn paint(self, text: &str, colours: bool) -> String {
        let code = match self {
            Self::Good => "32",
            Self::Bad => "1;31",
            Self::Dim => "2",
            Self::Plain => "",
        };
        if colours && !code.is_empty() { crate::terminal::coloured(text, code) } else { text.to_owned() }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Cell {
    text: String,
    tone: Tone,
    right: bool,
}

pub(super) fn cell(text: impl AsRef<str>) -> Cell {
    Cell { text: clean(text.as_ref()), tone: Tone::Plain, right: false }
}

/// A right-aligned cell.
pub(super) fn number(text: impl ToString) -> Cell {
    Cell { right: true, ..cell(text.to_string()) }
}

impl Cell {
    pub(super) fn tone(self, tone: Tone) -> Self {
        Self { tone, ..self }
    }
}

pub(super) struct Table {
    indent: &'static str,
    rows: Vec<Vec<Cell>>,
}

impl Table {
    pub(super) fn new(indent: &'static str) -> Self {
        Self { indent, rows: Vec::new() }
    }

    /// A heading that starts with `>` is right-aligned.
    pub(super) fn with_heading(headings: &[&str]) -> Self {
        let heading = |text: &&str| {
            let text = text.strip_prefix('>').map_or_else(|| cell(text), number);
            text.tone(Tone::Dim)
        };
        Self { indent: "", rows: vec![headings.iter().map(heading).collect()] }
    }

    pub(super) fn row(&mut self, cells: impl IntoIterator<Item = Cell>) {
        self.rows.push(cells.into_iter().collect());
    }

    /// Removes a column that has nothing below its heading.
    pub(super) fn without_empty(mut self, heading: &str) -> Self {
        let column = self.rows.first().and_then(|row| row.iter().position(|cell| cell.text == heading));
        let is_empty = |column: &usize| {
            self.rows[1..].iter().filter_map(|row| row.get(*column)).all(|cell| cell.text.is_empty())
        };
        if let Some(column) = column.filter(is_empty) {
            self.rows.iter_mut().filter(|row| row.len() > column).for_each(|row| drop(row.remove(column)));
        }
        self
    }

    /// Adds a row if the archive has stopped writing.
    pub(super) fn add_stopped_row(&mut self, why: Option<&str>) {
        if let Some(why) = why {
            self.row([cell("STOPPED").tone(Tone::Bad), cell(why).tone(Tone::Bad)]);
        }
    }

    pub(super) fn render(&self, colours: bool) -> String {
        let columns = self.rows.iter().map(Vec::len).max().unwrap_or(0);
        let width = |column: usize| {
            let cells = self.rows.iter().filter_map(|row| row.get(column));
            cells.map(|cell| measure_text_width(&cell.text)).max().unwrap_or(0)
        };
        let widths: Vec<usize> = (0..columns).map(width).collect();
        self.rows.iter().map(|row| line(self.indent, row, &widths, colours)).collect()
    }
}

fn line(indent: &str, row: &[Cell], widths: &[usize], colours: bool) -> String {
    let mut line = indent.to_owned();
    let last = row.iter().rposition(|cell| !cell.text.is_empty()).map_or(0, |last| last + 1);
    for (index, (cell, width)) in row.iter().zip(widths).take(last).enumerate() {
        let padding = " ".repeat(width.saturating_sub(measure_text_width(&cell.text)));
        let text = cell.tone.paint(&cell.text, colours);
        let (before, after) = if cell.right { (padding.as_str(), "") } else { ("", padding.as_str()) };
        // No trailing spaces.
        let after = if index + 1 == last { "" } else { after };
        let between = if index > 0 { "  " } else { "" };
        line.extend([between, before, &text, after]);
    }
    line.push('\n');
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wide_character_takes_two_columns_and_a_combining_accent_none() {
        let mut table = Table::new("");
        for name in ["東京", "Ko\u{308}ln", "Leeds"] {
            table.row([cell(name), cell("ok")]);
        }
        assert_eq!(table.render(false), "東京   ok\nKo\u{308}ln   ok\nLeeds  ok\n");
    }

    #[test]
    fn columns_line_up() {
        let mut table = Table::with_heading(&["SITE", ">BACKLOG", "DETAIL"]);
        table.row([cell("shop-1"), number(7), cell("")]);
        table.row([cell("köln"), number(1200), cell("reset\x1b[2Jby peer").tone(Tone::Bad)]);
        let text = "SITE    BACKLOG  DETAIL\nshop-1        7\nköln       1200  reset [2Jby peer\n";
        assert_eq!(table.render(false), text);
        assert!(crate::terminal::shown(&table.render(true)).contains("\x1b[1;31mreset [2Jby peer\x1b[0m\n"));
    }
}
