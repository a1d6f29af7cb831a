//! Prices and other amounts: `0.023`, `0,023`, `$5`, `4.50 €`, `1_000`.

use crate::pasted::{plain, quoted};

const CURRENCIES: [char; 4] = ['$', '€', '£', '¥'];
/// Sums and products of a few such numbers stay finite.
const MAX: f64 = 1e12;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text} is not an amount: write {advice}")]
pub struct NumberError {
    text: String,
    advice: &'static str,
}

/// A number from 0 to 10¹², with a point or a comma before its fraction.
pub fn read(text: &str) -> Result<f64, NumberError> {
    read_part(text, &plain(text))
}

/// Like [`read`]. A currency's sign before or after it is ignored.
pub fn read_price(text: &str) -> Result<f64, NumberError> {
    let whole = plain(text);
    read_part(
        text,
        whole.strip_prefix(CURRENCIES).or_else(|| whole.strip_suffix(CURRENCIES)).unwrap_or(&whole),
    )
}

fn read_part(typed: &str, number: &str) -> Result<f64, NumberError> {
    let refused = |advice| NumberError { text: quoted(typed), advice };
    let number = number.trim().replace('_', "");
    let (whole, fraction) = number.split_once(['.', ',']).unwrap_or((&number, ""));
    let is_digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    if !is_digits(whole) || !is_digits(fraction) || whole.len() + fraction.len() == 0 {
        return Err(refused("a number that isn't negative, without a unit, such as 5 or 0.023"));
    }
    if number.contains(',')
        && fraction.len() == 3
        && (1..=3).contains(&whole.len())
        && !whole.starts_with('0')
    {
        return Err(refused("it without the comma, which could separate thousands or a fraction"));
    }
    let value = format!("0{whole}.{fraction}0").parse().ok();
    value.filter(|value| *value <= MAX).ok_or_else(|| refused("a number up to 1000000000000"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prices_are_read_as_price_lists_write_them() {
        let typed = ["0.023", "0,023", "$0.023", " 0,023 € ", ".023", "'0.023'"];
        assert_eq!(typed.map(read_price), [const { Ok(0.023) }; 6]);
        assert_eq!(
            ["5", "5.", "4,5", "1_000", "0"].map(|text| read(text).ok()),
            [5.0, 5.0, 4.5, 1e3, 0.0].map(Some)
        );
    }

    #[test]
    fn what_is_no_amount_or_has_two_meanings_is_refused() {
        for text in ["", ".", "$", "-1", "NaN", "inf", "1e3", "5 cents", "1.000,50", "$5$", "9999999999999"] {
            assert!(read_price(text).is_err(), "{text}");
        }
        assert!(read("$5").is_err());
        assert!(read("1,000").is_err_and(|error| error.to_string().contains("thousands")));
    }
}
