//! Names of users and labels.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

const USER_CHARACTERS_MAX: usize = 128;
/// Those of email addresses (RFC 5322), apart from `/`.
const USER_SYMBOLS: &str = ".-_@+'!#$%&*=?^`{|}~";
/// The lower case of `İ` is `i` followed by this.
const DOT_ABOVE: char = '\u{307}';
const LABEL_CHARACTERS_MAX: usize = 32;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidName {
    #[error(
        "a user name must have 1 to {USER_CHARACTERS_MAX} letters, digits or symbols of an email address, such as `.`, `-`, `_`, `@`, `+`, `'`"
    )]
    User,
    #[error(
        "a label must have 1 to {LABEL_CHARACTERS_MAX} characters (a-z, 0-9, `-`, `_`) and begin with a \
         letter"
    )]
    Label,
}

/// The name of an account. Names that differ only in upper and lower case are the same account.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct UserName(Arc<str>);

impl UserName {
    pub fn new(text: &str) -> Result<Self, InvalidName> {
        // Checked as it is stored, so that it can always be read back.
        let name = text.to_lowercase();
        let fits = (1..=USER_CHARACTERS_MAX).contains(&name.chars().count())
            && name
                .replace(&format!("i{DOT_ABOVE}"), "i")
                .chars()
                .all(|c| c.is_alphanumeric() || USER_SYMBOLS.contains(c));
        if fits { Ok(Self(name.into())) } else { Err(InvalidName::User) }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// The name of a label, for example `region`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct LabelName(Arc<str>);

impl LabelName {
    pub fn new(text: &str) -> Result<Self, InvalidName> {
        let fits = text.len() <= LABEL_CHARACTERS_MAX
            && text.starts_with(|c: char| c.is_ascii_lowercase())
            && text.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b"-_".contains(&b));
        if fits { Ok(Self(text.into())) } else { Err(InvalidName::Label) }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

macro_rules! text {
    ($name:ident) => {
        impl TryFrom<String> for $name {
            type Error = InvalidName;
            fn try_from(text: String) -> Result<Self, InvalidName> {
                Self::new(&text)
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> String {
                name.as_str().to_owned()
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }
    };
}

text!(UserName);
text!(LabelName);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_case_insensitive() {
        assert_eq!(UserName::new("Ada.L@example.com"), UserName::new("ada.l@example.com"));
        for bad in ["", "a b", "a/b", "a\nb", &"a".repeat(129)] {
            assert_eq!(UserName::new(bad), Err(InvalidName::User), "{bad:?}");
        }
        assert!(UserName::new("jürgen").is_ok());
    }

    #[test]
    fn an_email_address_is_a_name_that_can_be_read_back() {
        for address in ["O'Brien@example.com", "ada_example.com#EXT#@example.org", "r&d@example.com", "İpek"]
        {
            let name = UserName::new(address).unwrap();
            assert_eq!(UserName::new(name.as_str()), Ok(name));
        }
    }
}
