//! Amounts as tills and spreadsheets write them: `1.234,50 €`, `$1,234.50`, `(12.00)`, `12,00-`.

use crate::pasted;

/// In small letters. A sign stands before those that it contains.
const CURRENCIES: &[&str] = &[
    "us$", "r$", "$", "€", "£", "¥", "₹", "₩", "₺", "eur", "usd", "gbp", "chf", "pln", "sek", "nok", "dkk",
    "czk", "huf", "cad", "aud", "zł", "kč", "kr.", "kr", "fr.",
];

/// Returns the amount as JSON writes it: first with a point before its fraction, then with a comma. They differ for `1.200`.
pub fn readings(text: &str) -> [Option<String>; 2] {
    [DecimalMark::Point, DecimalMark::Comma].map(|mark| mark.read(text))
}

/// What stands before a fraction. The other mark may separate thousands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecimalMark {
    Point,
    Comma,
}

impl DecimalMark {
    /// The one that some of these values need, unless others need the other.
    pub fn of<'a>(values: impl Iterator<Item = &'a str>) -> Option<Self> {
        let mut needed = values.filter_map(|value| match readings(value) {
            [Some(_), None] => Some(Self::Point),
            [None, Some(_)] => Some(Self::Comma),
            _ => None,
        });
        needed.next().filter(|first| needed.all(|other| other == *first))
    }

    /// The amount as JSON writes it.
    fn read(self, cell: &str) -> Option<String> {
        let text = pasted::plain(cell).to_lowercase();
        let currency = CURRENCIES.iter().find(|sign| text.contains(**sign));
        let text = currency.map_or_else(|| text.clone(), |sign| text.replacen(sign, " ", 1));
        let text = text.trim();
        // `60,-` is a price without cents.
        let text = [",-", ".-"].iter().find_map(|end| text.strip_suffix(end)).unwrap_or(text);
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
