//! CSV for spreadsheets. Guarantee: no cell becomes a formula, whichever separator the reader assumes.

/// Without it, Excel reads UTF-8 in the machine's code page.
const BYTE_ORDER_MARK: &str = "\u{feff}";
/// With their full-width forms, which some spreadsheets convert.
const FORMULA_STARTS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

/// Excel expects semicolons wherever numbers have a decimal comma.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Separator {
    #[default]
    Comma,
    Semicolon,
}

impl Separator {
    /// With the decimal mark that goes with the separator.
    pub fn number(self, value: f64, decimals: usize) -> String {
        let text = format!("{value:.decimals$}");
        if self == Self::Semicolon { text.replace('.', ",") } else { text }
    }
}

/// UTF-8 with a byte order mark and CRLF, and every cell [`as_text`].
pub fn write<Row: IntoIterator<Item: AsRef<str>>>(
    rows: impl IntoIterator<Item = Row>,
    separator: Separator,
) -> std::io::Result<Vec<u8>> {
    let mut writer = csv::WriterBuilder::new()
        .delimiter(if separator == Separator::Semicolon { b';' } else { b',' })
        .terminator(csv::Terminator::CRLF)
        .from_writer(Vec::from(BYTE_ORDER_MARK));
    for row in rows {
        writer.write_record(row.into_iter().map(|cell| as_text(cell.as_ref())))?;
    }
    writer.into_inner().map_err(csv::IntoInnerError::into_error)
}

/// Control characters become spaces, and an apostrophe goes before what would begin a formula: at the start, and after each
/// comma or semicolon, since a reader that expects the other separator begins a cell there.
pub fn as_text(cell: &str) -> String {
    let cell = wire::text::plain(cell);
    let is_skipped = |character: char| character.is_whitespace() || "\"\u{feff}\u{200b}".contains(character);
    let guard =
        |part: &str| if part.trim_start_matches(is_skipped).starts_with(FORMULA_STARTS) { "'" } else { "" };
    cell.split_inclusive([',', ';']).flat_map(|part| [guard(part), part]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_cell_begins_a_formula() {
        for (cell, written) in [
            ("=1+1", "'=1+1"),
            ("+49 30", "'+49 30"),
            ("-2", "'-2"),
            ("@SUM(A1)", "'@SUM(A1)"),
            ("  =1", "'  =1"),
            ("\t=1", "' =1"),
            ("\r\n=1", "'  =1"),
            ("\u{a0}＝1", "'\u{a0}＝1"),
            ("a;=1,\"+2", "a;'=1,'\"+2"),
            ("\tshop-1 = a, b", " shop-1 = a, b"),
        ] {
            assert_eq!(as_text(cell), written);
        }
    }

    #[test]
    fn a_file_has_a_mark_quotes_and_the_numbers_of_its_separator() {
        let file = |separator: Separator| {
            let row = ["Köln, \"Süd\"".to_owned(), "=1".to_owned(), separator.number(99.5, 2)];
            String::from_utf8(write([row], separator).unwrap()).unwrap()
        };
        assert_eq!(file(Separator::Comma), "\u{feff}\"Köln, \"\"Süd\"\"\",'=1,99.50\r\n");
        assert_eq!(file(Separator::Semicolon), "\u{feff}\"Köln, \"\"Süd\"\"\";'=1;99,50\r\n");
    }
}
