//! Amounts as spreadsheets show them: `1.234,50 €`, `$1,234.50`, `(12.00)`, `12,00-`.

use api::events::FieldValue;
use wire::text::excerpt;

const CURRENCIES: [&str; 12] = ["$", "€", "£", "¥", "EUR", "USD", "GBP", "CHF", "PLN", "SEK", "zł", "kr"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecimalMark {
    Point,
    Comma,
}

impl DecimalMark {
    /// The one that some of these values need, unless others need the other.
    pub(super) fn of<'a>(values: impl Iterator<Item = &'a str>) -> Option<Self> {
        let mut needed =
            values.filter_map(|value| match [Self::Point, Self::Comma].map(|mark| mark.read(value)) {
                [Some(_), None] => Some(Self::Point),
                [None, Some(_)] => Some(Self::Comma),
                _ => None,
            });
        needed.next().filter(|first| needed.all(|other| other == *first))
    }

    /// The amount as JSON writes it.
    fn read(self, cell: &str) -> Option<String> {
        let text = input::pasted::plain(cell).replace('−', "-");
        let currency = CURRENCIES.iter().find(|sign| text.contains(**sign));
        let text = currency.map_or_else(|| text.clone(), |sign| text.replacen(sign, " ", 1));
        let text = text.trim();
        let in_brackets = || text.strip_prefix('(')?.strip_suffix(')');
        let negative = text.strip_prefix('-').or_else(|| text.strip_suffix('-')).or_else(in_brackets);
        let number = negative.or_else(|| text.strip_prefix('+')).unwrap_or(text).trim();
        let (mark, other) = if self == Self::Point { ('.', ',') } else { (',', '.') };
        let (whole, fraction) = number.split_once(mark).unwrap_or((number, "0"));
        let groups: Vec<_> = whole.split([other, ' ', '\'', '’']).collect();
        let is_grouped = match groups[..] {
            [_] => !number.is_empty(),
            // India groups by two, apart from the last three.
            [first, ref middle @ .., last] => {
                (1..=3).contains(&first.len())
                    && !first.starts_with('0')
                    && last.len() == 3
                    && middle.iter().all(|group| (2..=3).contains(&group.len()))
            }
            [] => false,
        };
        let whole = groups.concat();
        let is_number = is_grouped
            && !fraction.is_empty()
            && whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit());
        let whole = Some(whole.trim_start_matches('0')).filter(|digits| !digits.is_empty()).unwrap_or("0");
        is_number.then(|| format!("{}{whole}.{fraction}", if negative.is_some() { "-" } else { "" }))
    }
}

/// What is no amount stays text. `007` is 7, as it is once a spreadsheet has saved the file again.
pub(super) fn read(cell: &str, mark: Option<DecimalMark>) -> Result<FieldValue, String> {
    let number = match ([DecimalMark::Point, DecimalMark::Comma].map(|mark| mark.read(cell)), mark) {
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
