//! A row and its cells.

/// What a spreadsheet saves for a formula that has failed.
const ERRORS: &[&str] =
    &["#N/A", "#NAME?", "#REF!", "#VALUE!", "#DIV/0!", "#NUM!", "#NV", "#WERT!", "#BEZUG!"];

pub(super) struct Row {
    pub(super) line: usize,
    /// Without the empty ones at the end.
    pub(super) cells: Vec<String>,
    /// A quote that isn't closed has swallowed other rows.
    pub(super) has_open_quote: bool,
}

/// Without the blanks around it, and without the `="007"` that keeps a number as text.
pub(super) fn content(cell: &str) -> &str {
    let text = cell.trim_matches(|c: char| c.is_whitespace() || ['\u{200b}', '\u{feff}'].contains(&c));
    text.strip_prefix("=\"").and_then(|rest| rest.strip_suffix('"')).unwrap_or(text)
}

/// Refuses what a spreadsheet has put in the place of what was typed.
pub(super) fn check_unspoilt(text: &str) -> Result<(), String> {
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|byte| b"0123456789.,".contains(&byte));
    if ERRORS.contains(&text) || (text.starts_with("Err:5") && text.len() == 7) {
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
