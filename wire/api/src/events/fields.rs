//! The named numbers and texts of an event, and conditions on them.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::text::excerpt;

pub const FIELDS_MAX: usize = 16;
pub const FIELD_NAME_BYTES_MAX: usize = 32;
pub const FIELD_TEXT_BYTES_MAX: usize = 100;
pub const CONDITIONS_MAX: usize = 8;
/// Longer whole numbers, such as those of cards, would lose their last digits, and are compared as text.
const EXACT_DIGITS_MAX: usize = 15;

pub type Fields = BTreeMap<String, FieldValue>;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(untagged)]
pub enum FieldValue {
    #[schema(value_type = f64)]
    Number(serde_json::Number),
    Text(String),
}

impl FieldValue {
    /// A number if the text is one as JSON writes it. Zeros at the end of a fraction are dropped.
    pub fn of_text(text: &str) -> Self {
        let short = if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text };
        let number = number_in(text).and_then(|_| short.parse().ok());
        number.map_or_else(|| Self::Text(text.to_owned()), Self::Number)
    }
}

impl fmt::Display for FieldValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Text(text) => f.write_str(text),
        }
    }
}

/// A text counts as the number that it spells, since tills send `"007"` and `"51,50"`.
pub fn number_in(text: &str) -> Option<f64> {
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (whole, fraction) = digits.split_once(['.', ',']).unwrap_or((digits, ""));
    if whole.len() > EXACT_DIGITS_MAX
        || !whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit())
    {
        return None;
    }
    match digits.contains(',') {
        // It may separate thousands.
        true if fraction.len() == 3 && whole != "0" => None,
        true => text.replace(',', ".").parse().ok(),
        false => text.parse().ok(),
    }
}

/// Returns the number that a field's value spells, also as `60,00 €` or `1,234.50`, in both of its readings. They differ
/// only for a text such as `1,234`.
pub fn amounts_in(value: &str) -> Option<[f64; 2]> {
    if let Some(number) = number_in(value) {
        return Some([number; 2]);
    }
    if !value.bytes().any(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let [point, comma] = input::amount::readings(value).map(|reading| number_in(&reading?));
    Some([point.or(comma)?, comma.or(point)?])
}

/// Returns both spellings of a number whose mark may stand before thousands or before a fraction.
fn both_meanings(value: &str) -> Option<String> {
    let differing = |text: &str| match input::amount::readings(text) {
        [Some(point), Some(comma)] if point != comma => Some([point, comma]),
        _ => None,
    };
    let spell = |reading: String| {
        let short = FieldValue::of_text(&reading).to_string();
        if differing(&short).is_some() { format!("{short}0") } else { short }
    };
    Some(differing(value)?.map(spell).join(" or "))
}

/// Whether a value reads like `7 or 8`.
fn has_alternatives(value: &str) -> bool {
    value.contains('|') || (value.contains(' ') && value.split(' ').any(|word| word == "or"))
}

/// A field's name as people type it: `Total (EUR)` is `total_eur`.
pub fn read_field_name(typed: &str) -> Result<String, String> {
    let small = typed.to_lowercase();
    let words = small.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty());
    let name = words.collect::<Vec<_>>().join("_");
    match (1..=FIELD_NAME_BYTES_MAX).contains(&name.len()) {
        true => Ok(name),
        false => Err(format!(
            "`{}` can't name a field: write letters and digits, up to {FIELD_NAME_BYTES_MAX} bytes",
            excerpt(typed)
        )),
    }
}

pub(super) fn check_fields(fields: &Fields) -> Result<(), String> {
    if fields.len() > FIELDS_MAX {
        return Err(format!("the event has {} fields, and at most {FIELDS_MAX} are allowed", fields.len()));
    }
    fields.iter().try_for_each(|(name, value)| check_field(name, value))
}

/// Checks that one field is within the limits of a stored event.
pub fn check_field(name: &str, value: &FieldValue) -> Result<(), String> {
    if !(1..=FIELD_NAME_BYTES_MAX).contains(&name.len()) {
        return Err(format!("the name of a field has 1 to {FIELD_NAME_BYTES_MAX} bytes"));
    }
    // Escaped, they could make a record larger than its limit.
    if matches!(value, FieldValue::Text(text) if text.contains(char::is_control)) {
        return Err(format!("the field `{name}` has control characters"));
    }
    if matches!(value, FieldValue::Text(text) if text.len() > FIELD_TEXT_BYTES_MAX) {
        return Err(format!("the field `{name}` has more than {FIELD_TEXT_BYTES_MAX} bytes"));
    }
    Ok(())
}

/// Such as `total>50`. An event without the field never meets it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Condition {
    pub field: String,
    /// Its place in [`SIGNS`].
    sign: usize,
    /// In small letters.
    value: String,
    number: Option<f64>,
}

/// With the orders that each accepts. A sign stands before those that it begins with.
const SIGNS: [(&str, &[Ordering]); 8] = [
    (">=", &[Ordering::Greater, Ordering::Equal]),
    ("<=", &[Ordering::Less, Ordering::Equal]),
    ("!=", &[Ordering::Less, Ordering::Greater]),
    ("<>", &[Ordering::Less, Ordering::Greater]),
    ("==", &[Ordering::Equal]),
    (">", &[Ordering::Greater]),
    ("<", &[Ordering::Less]),
    ("=", &[Ordering::Equal]),
];

impl Condition {
    fn accepts(&self, order: Ordering) -> bool {
        SIGNS[self.sign].1.contains(&order)
    }

    fn accepts_any_other(&self) -> bool {
        self.accepts(Ordering::Less) && self.accepts(Ordering::Greater)
    }

    /// `value` is that of its field. An amount with two readings meets it if either does, so that no search misses it.
    pub fn is_met_by(&self, value: &str) -> bool {
        let is_same_text = || value.chars().flat_map(char::to_lowercase).eq(self.value.chars());
        match self.number.map(|wanted| Some(amounts_in(value)?.map(|amount| amount.partial_cmp(&wanted)))) {
            Some(Some(orders)) => orders.into_iter().flatten().any(|order| self.accepts(order)),
            None if is_same_text() => self.accepts(Ordering::Equal),
            _ => self.accepts_any_other(),
        }
    }

    /// Refuses two values for one field, as in `a=7` with `a=8`. Whoever writes that means either, and no event has both.
    pub fn check_together(conditions: &[Self]) -> Result<(), String> {
        let equalities: Vec<_> =
            conditions.iter().filter(|one| SIGNS[one.sign].1 == [Ordering::Equal]).collect();
        for one in &equalities {
            if let Some(other) =
                equalities.iter().find(|other| other.field == one.field && !one.is_met_by(&other.value))
            {
                return Err(format!("no event meets both `{one}` and `{other}`: search for each in turn"));
            }
        }
        Ok(())
    }

    pub fn is_met_in(&self, fields: &Fields) -> bool {
        fields.get(&self.field).is_some_and(|value| self.is_met_by(&value.to_string()))
    }

    /// Whether one of some values may meet it, if the numbers among them go from `least` to `most`.
    pub fn may_be_met_within(&self, least: f64, most: f64) -> bool {
        self.number.is_none_or(|wanted| {
            self.accepts_any_other()
                || (self.accepts(Ordering::Less) && least < wanted)
                || (self.accepts(Ordering::Greater) && most > wanted)
                || (self.accepts(Ordering::Equal) && (least..=most).contains(&wanted))
        })
    }
}

impl FromStr for Condition {
    type Err = String;

    fn from_str(typed: &str) -> Result<Self, String> {
        let refused = |advice: &str| format!("`{}` is no condition: {advice}", excerpt(typed));
        let form = || refused("write a field, one of = != < <= > >=, and a value, as in total>50");
        let text = input::pasted::trim(typed).replace('≥', ">=").replace('≤', "<=").replace('≠', "!=");
        let (field, rest) = text.split_at(text.find(['<', '>', '=', '!']).ok_or_else(form)?);
        let sign = SIGNS.iter().position(|(sign, _)| rest.starts_with(sign)).ok_or_else(form)?;
        let written = rest[SIGNS[sign].0.len()..].trim();
        let value: String = input::pasted::trim(written).chars().flat_map(char::to_lowercase).collect();
        if has_alternatives(&value) && !input::pasted::is_quoted(written) {
            return Err(refused(
                "a search has no `or`, so search for each value in turn, or put a text in quotes",
            ));
        }
        if value.is_empty() || value.len() > FIELD_TEXT_BYTES_MAX || value.contains(['<', '>', '=']) {
            return Err(form());
        }
        if let Some(spellings) = both_meanings(&value) {
            return Err(refused(&format!(
                "its number may have thousands or a fraction, so write {spellings}"
            )));
        }
        let number = amounts_in(&value).map(|[number, _]| number);
        let condition = Self { field: read_field_name(field)?, sign, value, number };
        match number.is_none() && condition.accepts(Ordering::Less) != condition.accepts(Ordering::Greater) {
            true => Err(refused("only a number such as 50 or 1200.5 can be greater or less")),
            false => Ok(condition),
        }
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Reading takes one pair of quotes away, so a value that has its own needs another.
        let is_plain = input::pasted::trim(&self.value) == self.value && !has_alternatives(&self.value);
        let quote = if is_plain { "" } else { "\"" };
        write!(f, "{}{}{quote}{}{quote}", self.field, SIGNS[self.sign].0, self.value)
    }
}

impl From<Condition> for String {
    fn from(condition: Condition) -> Self {
        condition.to_string()
    }
}

impl TryFrom<String> for Condition {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_compared_as_numbers_and_texts_in_any_case() {
        for (condition, met, unmet) in [
            ("total>50", &["50.01", "100", "51,50"][..], &["50", "9", "-60", "many", "1.234"][..]),
            (
                "total>50",
                &["60,00 €", "$60.00", "1,234.50", "1.234,50 EUR", "1 234,50", "60,-", "1,234"],
                &["($60.00)", "9,99 €"],
            ),
            ("total<2", &["1,234", "1,799 €"], &["1,234.50"]),
            ("total>=$1,234.50", &["1234.5"], &["1234"]),
            ("weight=1.2340", &["1.234"], &["1234"]),
            ("item=\"tea or coffee\"", &["Tea or Coffee"], &["tea"]),
            ("state=OR", &["or"], &["WA"]),
            (" Total ≥ 50,00 € ", &["50"], &["49.99"]),
            ("total<-5", &["-5.5"], &["-5", "inf"]),
            ("cashier=7", &["7", "007", "7.0"], &["17", "seven"]),
            ("cashier!=7", &["8", "Anna"], &["07"]),
            ("cashier = \"Jörg M\"", &["JÖRG M"], &["Jörg"]),
            ("item=\"'Bio'\"", &["'bio'"], &["Bio"]),
            ("card=12345678901234567", &["12345678901234567"], &["12345678901234568"]),
        ] {
            let read: Condition = condition.parse().unwrap();
            assert_eq!(read.to_string().parse(), Ok(read.clone()));
            assert!(met.iter().all(|value| read.is_met_by(value)), "{condition}");
            assert!(!unmet.iter().any(|value| read.is_met_by(value)), "{condition}");
            let mut amounts = met.iter().filter_map(|value| amounts_in(value));
            assert!(amounts.all(|[one, other]| read.may_be_met_within(one.min(other), one.max(other))));
        }
    }

    #[test]
    fn a_slip_is_refused_rather_than_matching_nothing() {
        for typed in ["total", "total>", ">50", "total>fifty", "total=>50", "total>1,200", "a=1 b=2", "a!1"] {
            assert!(typed.parse::<Condition>().is_err(), "{typed}");
        }
    }

    #[test]
    fn a_condition_with_two_meanings_is_refused_with_what_to_write() {
        for (typed, advice) in [
            ("total>1.000", "write 1 or 1000"),
            ("total=1,234 €", "write 1234 or 1.2340"),
            ("a=7 or a=8", "no `or`"),
            ("a=7 OR", "no `or`"),
            ("a=7 or 8", "no `or`"),
            ("a=7|8", "no `or`"),
        ] {
            let refusal = typed.parse::<Condition>().unwrap_err();
            assert!(refusal.contains(advice), "{refusal}");
        }
    }

    #[test]
    fn two_values_for_one_field_are_refused() {
        let check = |typed: [&str; 2]| Condition::check_together(&typed.map(|one| one.parse().unwrap()));
        assert!(check(["a=7", "a=8"]).unwrap_err().contains("`a=7` and `a=8`"));
        assert!(
            [["a=7", "a=007"], ["a=7", "b=8"], ["a!=7", "a!=8"]]
                .into_iter()
                .all(|typed| check(typed).is_ok())
        );
    }
}
