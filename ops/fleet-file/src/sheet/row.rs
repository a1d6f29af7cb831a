//! A row and its cells.

/// What a spreadsheet saves for a formula that has failed.
const ERRORS: &[&str] =
    &["#N/A", "#NAME?", "#REF!", "#VALUE!", "#DIV/0!", "#NUM!", "#NV", "#WERT!", "#BEZUG!"];

/// What people and spreadsheets call a row of sums.
const TOTALS: &[&str] = &[
    "total",
    "totals",
    "subtotal",
    "sum",
    "count",
    "summe",
    "zwischensumme",
    "gesamtsumme",
    "gesamt",
    "insgesamt",
    "ergebnis",
    "gesamtergebnis",
    "anzahl",
    "gesamtanzahl",
    "totaal",
    "totale",
];

pub(super) fn is_word_for_totals(word: &str) -> bool {
    TOTALS.iter().any(|total| word.eq_ignore_ascii_case(total))
}

pub(super) struct Row {
    pub(super) line: usize,
    /// Without the empty ones at the end.
    pub(super) cells: Vec<String>,
    /// A quote that isn't closed has swallowed other rows.
    pub(super) has_open_quote: bool,
}

impl Row {
    /// Such as `Total;400;` or `Bonn Total;;2 cameras`. With a URL or a camera's name, it is a site called Total.
    pub(super) fn is_of_totals(&self) -> bool {
        let is_caption = |text: &str| {
            let mut words = text.split(|c: char| !c.is_alphabetic());
            !text.contains('/') && words.any(is_word_for_totals)
        };
        let is_amount = |text: &str| {
            let number = text.split_whitespace().next().unwrap_or_default();
            number.bytes().all(|byte| b"0123456789.,'".contains(&byte))
                && input::address::ip(number).is_none()
        };
        let mut cells = self.cells.iter().map(|cell| content(cell)).filter(|text| !text.is_empty());
        cells.next().is_some_and(is_caption) && cells.all(|text| is_amount(text) || is_caption(text))
    }
}

/// Without the blanks around it, and without the `="007"` that keeps a number as text.
pub(super) fn content(cell: &str) -> &str {
    let text = cell.trim_matches(|c: char| c.is_whitespace() || ['\u{200b}', '\u{feff}'].contains(&c));
    text.strip_prefix("=\"").and_then(|rest| rest.strip_suffix('"')).unwrap_or(text)
}

/// Names that differ only in letter case and spacing are the same.
pub(super) fn folded(name: &str) -> String {
    input::pasted::plain(name).to_lowercase()
}

/// Whether a spreadsheet has saved this for a formula that has failed.
pub(super) fn is_formula_error(text: &str) -> bool {
    ERRORS.contains(&text) || (text.starts_with("Err:5") && text.len() == 7)
}

/// Refuses what a spreadsheet has put in the place of what was typed.
pub(super) fn check_unspoilt(text: &str) -> Result<(), String> {
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|byte| b"0123456789.,".contains(&byte));
    if is_formula_error(text) {
        return Err("holds the error of a formula: format the cell as text, and type it again".into());
    }
    match text.split_once("E+") {
        Some((digits, power)) if is_number(digits) && is_number(power) => {
            Err("was shortened to a number with E+: format the cell as text, and type it again".into())
        }
        _ => Ok(()),
    }
}

/// As a spreadsheet calls the column with this index: A, B, … AA.
pub(super) fn letters(index: usize) -> String {
    let last = char::from(b'A' + (index % 26) as u8);
    if index < 26 { last.to_string() } else { format!("{}{last}", letters(index / 26 - 1)) }
}
