//! One value of a TOML file or one cell. Errors read as the end of a sentence that begins with its key.

use std::ops::RangeInclusive;

use api::retention::RetentionLimit;
use catalog::settings::Decimal;
use input::pasted;
use toml::Spanned;
use toml::de::DeValue;

/// As the hub's API takes them.
const TEXT_BYTES_MAX: usize = 100;
const LONG_TEXT_BYTES_MAX: usize = 1024;

const YES: &[&str] =
    &["yes", "y", "true", "on", "1", "x", "✓", "✔", "ja", "wahr", "oui", "vrai", "si", "sí", "verdadero"];
const NO: &[&str] = &["no", "n", "false", "off", "0", "nein", "falsch", "non", "faux", "falso"];

#[derive(Clone, Copy)]
pub(crate) enum Value<'a> {
    Text(&'a str),
    Number(f64),
    Flag(bool),
    /// Of a spreadsheet, where everything is text.
    Cell(&'a str),
    List(&'a [Spanned<DeValue<'a>>]),
    /// A table or a date.
    Other,
}

impl<'a> Value<'a> {
    pub(crate) fn of_toml(value: &'a DeValue<'a>) -> Self {
        let number = |number: Option<f64>| number.map_or(Self::Other, Self::Number);
        match value {
            DeValue::String(text) => Self::Text(text),
            DeValue::Boolean(flag) => Self::Flag(*flag),
            DeValue::Integer(whole) => {
                number(i64::from_str_radix(whole.as_str(), whole.radix()).ok().map(|whole| whole as f64))
            }
            DeValue::Float(fraction) => number(fraction.as_str().parse().ok()),
            DeValue::Array(items) => Self::List(items),
            _ => Self::Other,
        }
    }

    /// Of a list, or of a cell with `separators` between them.
    pub(crate) fn items(self, separators: &[char]) -> Option<Vec<Self>> {
        match self {
            Self::List(items) => Some(items.iter().map(|item| Self::of_toml(item.get_ref())).collect()),
            Self::Cell(_) => {
                let items = self.long_text().ok()?.split(separators).map(str::trim);
                Some(items.filter(|item| !item.is_empty()).map(Self::Cell).collect())
            }
            _ => None,
        }
    }

    pub(crate) fn long_text(self) -> Result<&'a str, String> {
        match self {
            Self::Text(text) | Self::Cell(text) if text.len() > LONG_TEXT_BYTES_MAX => {
                Err(format!("is longer than {LONG_TEXT_BYTES_MAX} bytes"))
            }
            Self::Text(text) if text.contains(char::is_control) => {
                Err("has a line break or another control character; in double quotes, write \\\\ for \\"
                    .into())
            }
            Self::Cell(text) if text.contains(char::is_control) => {
                Err("has a line break or another control character".into())
            }
            Self::Text(text) | Self::Cell(text) => Ok(text),
            _ => Err("must be text in quotes".into()),
        }
    }

    pub(crate) fn text(self) -> Result<String, String> {
        let text = self.long_text()?;
        let fits = (1..=TEXT_BYTES_MAX).contains(&text.len());
        fits.then(|| text.to_owned()).ok_or_else(|| format!("must have 1 to {TEXT_BYTES_MAX} bytes"))
    }

    pub(crate) fn flag(self) -> Result<bool, String> {
        match self {
            Self::Flag(flag) => Ok(flag),
            Self::Cell(text) => match pasted::plain(text).to_lowercase().as_str() {
                word if YES.contains(&word) => Ok(true),
                word if NO.contains(&word) => Ok(false),
                _ => Err("must be yes or no".into()),
            },
            _ => Err("must be true or false, without quotes".into()),
        }
    }

    pub(crate) fn number(self, range: RangeInclusive<f64>) -> Result<f64, String> {
        let number = match self {
            Self::Number(number) => Some(number),
            Self::Cell(text) if may_have_thousands(&pasted::plain(text)) => {
                return Err("has a point or comma before three digits, which may separate thousands or a \
                            fraction: write 1500 or 1.5"
                    .into());
            }
            Self::Cell(text) => input::number::read(text).ok(),
            _ => None,
        };
        number.filter(|number| range.contains(number)).ok_or_else(|| {
            format!("must be a number from {} to {}, without a unit or quotes", range.start(), range.end())
        })
    }

    pub(crate) fn decimal(self, range: RangeInclusive<f64>) -> Result<Decimal, String> {
        Ok(Decimal::try_from(self.number(range)?)?)
    }

    pub(crate) fn priority(self) -> Result<u8, String> {
        let whole = self.number(0.0..=255.0).ok().filter(|number| number.fract() == 0.0);
        whole.map(|number| number as u8).ok_or_else(|| "must be a whole number from 0 to 255".into())
    }

    pub(crate) fn limit(self, range: RangeInclusive<f64>) -> Result<RetentionLimit, String> {
        self.word(&[("unlimited", RetentionLimit::UNLIMITED)]).or_else(|_| {
            self.number(range).map(RetentionLimit::AtMost).map_err(|why| format!("{why}; or \"unlimited\""))
        })
    }

    /// In any letter case, and with a space or hyphen for an underscore.
    pub(crate) fn word<T: Copy>(self, words: &[(&str, T)]) -> Result<T, String> {
        let typed =
            pasted::plain(self.long_text().unwrap_or_default()).to_lowercase().replace([' ', '-'], "_");
        words.iter().find(|(word, _)| *word == typed).map(|(_, value)| *value).ok_or_else(|| {
            let words: Vec<_> = words.iter().map(|(word, _)| format!("\"{word}\"")).collect();
            format!("must be one of {}", words.join(", "))
        })
    }
}

fn may_have_thousands(number: &str) -> bool {
    let is_digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    number.split_once(['.', ',']).is_some_and(|(whole, rest)| {
        (1..=3).contains(&whole.len())
            && rest.len() == 3
            && !whole.starts_with('0')
            && is_digits(whole)
            && is_digits(rest)
    })
}
