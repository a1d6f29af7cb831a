//! The cells of a journal's fields.

use api::events::FieldValue;
use input::amount::{DecimalMark, readings};
use wire::text::excerpt;

/// What is no amount stays text. `007` is 7, as it is once a spreadsheet has saved the file again.
pub(super) fn read(cell: &str, mark: Option<DecimalMark>) -> Result<FieldValue, String> {
    let number = match (readings(cell), mark) {
        ([Some(one), Some(other)], None) if one != other => {
            return Err(format!(
                "`{}` may have a fraction or thousands: give --decimal-mark point or comma",
                excerpt(cell)
            ));
        }
        ([point, comma], Some(DecimalMark::Comma)) => comma.or(point),
        ([point, comma], _) => point.or(comma),
    };
    if cell.split_once("E+").is_some_and(|(digits, power)| {
        api::events::number_in(digits).is_some() && power.parse::<u8>().is_ok()
    }) {
        return Err(format!(
            "a spreadsheet has shortened a number to `{}`: format its column as text or as a number",
            excerpt(cell)
        ));
    }
    let value = number
        .map(|number| FieldValue::of_text(&number))
        .filter(|value| matches!(value, FieldValue::Number(_)));
    Ok(value.unwrap_or_else(|| FieldValue::Text(cell.to_owned())))
}
