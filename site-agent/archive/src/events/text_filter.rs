//! Rules out hours in which no label or text contains what is searched: a Bloom filter of all runs of 3 to 5 bytes.
//!
//! An hour has as many pages as its texts need, so busy hours are ruled out as well as quiet ones, and a new event
//! rewrites only the last page. The hash is stored: never change it.

const PAGE_BYTES: usize = 512;
/// A third of the bits. A word of six letters then passes about one in 20,000 pages by mistake.
const FULL_AT_BITS: u32 = 1400;
const GRAM_BYTES: [usize; 3] = [3, 4, 5];

/// The bits of some texts.
#[derive(Debug, Default)]
pub(crate) struct Grams(Vec<u16>);

impl Grams {
    /// The texts must be [folded](fold_case).
    pub(crate) fn of<T: AsRef<str>>(texts: impl IntoIterator<Item = T>) -> Self {
        let mut bits = Vec::new();
        for text in texts {
            for length in GRAM_BYTES {
                bits.extend(text.as_ref().as_bytes().windows(length).map(bit_of));
            }
        }
        Self(bits)
    }

    pub(crate) fn of_event(label: Option<&str>, text: Option<&str>) -> Self {
        Self::of(label.into_iter().chain(text).map(fold_case))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn are_in(&self, page: &[u8]) -> bool {
        self.0
            .iter()
            .all(|bit| page.get(usize::from(bit / 8)).is_some_and(|byte| byte & (1 << (bit % 8)) != 0))
    }
}

pub(crate) struct TextPage(pub(crate) Vec<u8>);

impl TextPage {
    pub(crate) fn is_full(&self) -> bool {
        self.0.iter().map(|byte| byte.count_ones()).sum::<u32>() >= FULL_AT_BITS
    }

    pub(crate) fn add(&mut self, grams: &Grams) {
        self.0.resize(PAGE_BYTES, 0);
        grams.0.iter().for_each(|bit| self.0[usize::from(bit / 8)] |= 1 << (bit % 8));
    }
}

fn bit_of(gram: &[u8]) -> u16 {
    let number = gram.iter().fold(1, |number, byte| number << 8 | u64::from(*byte));
    let mixed = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    ((mixed ^ mixed >> 32).wrapping_mul(0xd6e8_feb8_6659_fd93) >> 52) as u16
}

/// Letter by letter, so that a part of a text folds to a part of the folded text. `ß` equals `SS`, and `ς` equals `Σ`.
pub(super) fn fold_case(text: &str) -> String {
    match text.is_ascii() {
        true => text.to_ascii_lowercase(),
        false => {
            let small = text.chars().flat_map(char::to_lowercase);
            small.flat_map(char::to_uppercase).flat_map(char::to_lowercase).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_page_has_all_of_its_texts_and_few_others() {
        let receipt = |number: u32| format!("Receipt {}", 100_000 + number * 7919 % 900_000);
        let (mut page, mut added) = (TextPage(Vec::new()), 0);
        while !page.is_full() {
            page.add(&Grams::of_event(None, Some(&receipt(added))));
            added += 1;
        }
        let passes = |number: &u32| Grams::of([&receipt(*number)[8..]]).are_in(&page.0);
        assert!(added > 50 && (0..added).all(|number| passes(&number)), "{added}");
        assert!((added..added + 10_000).filter(passes).count() < 50);
    }

    #[test]
    fn case_is_ignored_in_all_alphabets() {
        for (one, other) in [("Straße", "STRASSE"), ("ΟΔΟΣ", "οδος"), ("Tür", "TÜR")] {
            assert_eq!(fold_case(one), fold_case(other));
        }
    }
}
