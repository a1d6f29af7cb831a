//! Finds columns that are read as mere fields, although they seem to say what has happened, or when, and text among
//! amounts.

use std::collections::BTreeSet;

use api::events::FieldValue;
use wire::text::excerpt;

use super::columns::{JournalColumn, Meaning};
use super::{JournalEntry, one_line, times, without_accents};
use crate::sheet::row::{Row, is_formula_error, letters};

/// A column is judged by this many of its different values. One of kinds has fewer.
const VALUES_MAX: usize = 64;
const AMOUNT_ENDINGS: &[&str] = &["amount", "total", "sum", "price", "betrag", "summe", "preis"];
const KINDS: &[&str] = &[
    "sale",
    "refund",
    "return",
    "void",
    "no sale",
    "verkauf",
    "storno",
    "retoure",
    "rueckgabe",
    "erstattung",
    "vente",
    "remboursement",
    "venta",
    "devolucion",
];
/// The endings of names such as `event_type` and `belegart`.
const KIND_ENDINGS: &[&str] =
    &["type", "kind", "typ", "_art", "sart", "belegart", "event", "action", "operation"];
/// The beginnings of names such as `payment_type`, which are about something else than the event.
const OTHER_SUBJECTS: &[&str] =
    &["pay", "card", "tender", "tax", "item", "product", "customer", "zahl", "karte"];

/// Returns a mistake for each such column to which the user hasn't given a meaning.
pub(super) fn find(columns: &[JournalColumn], rows: &[Row], usual_kind: &str) -> Vec<String> {
    let place_of = |meaning| columns.iter().position(|column| column.meaning == meaning);
    let has_usual_kinds = place_of(Meaning::Kind).is_some_and(|at| has_a_kind(&values(rows, at)));
    let doubt = |(at, column): (usize, &JournalColumn)| {
        if column.is_chosen || !matches!(column.meaning, Meaning::Field | Meaning::Ignore) {
            return None;
        }
        let name = column.field.as_deref().unwrap_or_default();
        let values = values(rows, at);
        let all_are = |is_so: fn(&str) -> bool| !values.is_empty() && values.iter().all(|value| is_so(value));
        let lacks = |meaning| place_of(meaning).is_none();
        let (meant, effect) = if lacks(Meaning::AmPm) && all_are(times::is_am_or_pm) {
            (Meaning::AmPm, "a time such as 2:05 counts as one at night".to_owned())
        } else if lacks(Meaning::Zone) && all_are(times::is_zone) {
            (Meaning::Zone, "the times count as the site's".to_owned())
        } else if lacks(Meaning::Time) && all_are(times::is_time_of_day) {
            (Meaning::Time, "its times aren't those of the events".to_owned())
        } else if lacks(Meaning::Kind) && (has_a_kind(&values) || is_name_for_kinds(name)) {
            (Meaning::Kind, format!("every row has the kind `{usual_kind}`, even a refund"))
        } else if !has_usual_kinds && has_a_kind(&values) {
            (Meaning::Kind, "the kinds come from another column".to_owned())
        } else {
            return None;
        };
        if column.field.is_none() {
            return Some(format!(
                "column {} has no header, so {effect}: give it one, or remove it",
                letters(at)
            ));
        }
        let header = &column.header;
        Some(format!(
            "`{header}` is only a field, so {effect}: give --column '{header}={}', or '{header}=field' if that is right",
            meant.name()
        ))
    };
    columns.iter().enumerate().filter_map(doubt).collect()
}

/// Returns a mistake for each field that has the error of a formula, such as `#DIV/0!`, or other text among amounts. A
/// field has amounts if a value has a fraction, or if its name says so. Whole numbers alone may be those of cashiers or tills.
pub(super) fn text_among_numbers(columns: &[JournalColumn], entries: &[JournalEntry]) -> Vec<String> {
    let doubt = |column: &JournalColumn| {
        let name = column.field.as_deref().filter(|_| !column.is_chosen)?;
        let mut numbers = 0;
        let mut has_fraction = false;
        let mut texts = Vec::new();
        for JournalEntry { line, event, .. } in entries {
            match event.details.fields.get(name) {
                Some(FieldValue::Text(text)) => texts.push((line, text)),
                Some(FieldValue::Number(number)) => {
                    numbers += 1;
                    has_fraction |= number.is_f64();
                }
                None => {}
            }
        }
        let has_amounts =
            has_fraction || numbers > 0 && AMOUNT_ENDINGS.iter().any(|ending| name.ends_with(ending));
        let (line, text) = texts.iter().find(|(_, text)| has_amounts || is_formula_error(text))?;
        let header = &column.header;
        Some(format!(
            "`{header}` is text in {} of {} rows, such as `{}` on line {line}, and a search by amount misses those: \
             correct them, or give --column '{header}=field' if that is right",
            texts.len(),
            texts.len() + numbers,
            excerpt(text)
        ))
    };
    columns.iter().filter_map(doubt).collect()
}

/// Returns the first different values of a column.
fn values(rows: &[Row], at: usize) -> Vec<String> {
    let mut cells = BTreeSet::new();
    for cell in rows.iter().filter_map(|row| row.cells.get(at)) {
        if cells.insert(cell) && cells.len() == VALUES_MAX {
            break;
        }
    }
    cells.into_iter().map(|cell| one_line(cell)).filter(|value| !value.is_empty()).collect()
}

fn has_a_kind(values: &[String]) -> bool {
    values.iter().any(|value| KINDS.contains(&without_accents(value).as_str()))
}

fn is_name_for_kinds(name: &str) -> bool {
    KIND_ENDINGS.iter().any(|ending| name.ends_with(ending))
        && !name.ends_with("transaction")
        && !OTHER_SUBJECTS.iter().any(|subject| name.starts_with(subject))
}
