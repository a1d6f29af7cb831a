//! Codes with which people sign in at a site that isn't connected to its hub.
//!
//! Recorders get stolen, so a site never learns anything about passwords. Each user has a separate code for each site.

use std::fmt;

use crate::secret::SecretHash;

/// Without letters and digits that look alike.
const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
/// 100 random bits: a fast hash of them can't be reversed.
const CHARACTERS: usize = 20;
const GROUP: usize = 5;

/// A code that people can type, for example `7M2QK-0XVTA-9D4HB-C1WJN`.
#[derive(Clone, PartialEq, Eq)]
pub struct AccessCode(String);

impl AccessCode {
    pub fn random() -> Self {
        let drawn = [wire::clock::random_id(), wire::clock::random_id()].concat();
        let letters = drawn.iter().take(CHARACTERS).map(|byte| char::from(ALPHABET[usize::from(byte % 32)]));
        Self(letters.collect())
    }

    /// Normalizes user input. Case, spaces and dashes don't matter, nor do letters that look like digits.
    pub fn from_user_input(text: &str) -> Self {
        let letters = text.chars().filter(|letter| letter.is_ascii_alphanumeric());
        let plain = letters.map(|letter| match letter.to_ascii_uppercase() {
            'O' => '0',
            'I' | 'L' => '1',
            letter => letter,
        });
        Self(plain.take(2 * CHARACTERS).collect())
    }

    /// For showing it to the person who asked for it.
    pub fn reveal(&self) -> String {
        let groups: Vec<&str> = (0..self.0.len())
            .step_by(GROUP)
            .filter_map(|at| self.0.get(at..(at + GROUP).min(self.0.len())))
            .collect();
        groups.join("-")
    }

    pub fn hash(&self) -> SecretHash {
        SecretHash::of(&self.0)
    }
}

impl fmt::Debug for AccessCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AccessCode(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typed_codes_are_normalized() {
        let code = AccessCode::random();
        let shown = code.reveal();
        assert_eq!((shown.len(), shown.matches('-').count()), (23, 3));
        assert_eq!(AccessCode::from_user_input(&shown.to_lowercase().replace('-', " ")).hash(), code.hash());
        assert_eq!(AccessCode::from_user_input("oIl"), AccessCode::from_user_input("011"));
        assert_ne!(AccessCode::random().hash(), code.hash());
    }
}
