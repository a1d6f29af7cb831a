//! Versions of Debian packages, in dpkg's order (deb-version(7)).

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

const LENGTH_MAX: usize = 64;

/// `[EPOCH:]UPSTREAM[-REVISION]`, such as `0.4.1-1`. Versions that dpkg takes for the same, such as `1.0` and `1.00`, are equal.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Version(String);

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("a package's version looks like 0.4.1-1, and has at most {LENGTH_MAX} characters")]
pub struct VersionError;

impl Version {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Epoch, upstream version and revision.
    fn parts(&self) -> [&str; 3] {
        let (epoch, rest) = self.0.split_once(':').unwrap_or(("0", &self.0));
        let (upstream, revision) = rest.rsplit_once('-').unwrap_or((rest, "0"));
        [epoch, upstream, revision]
    }
}

impl FromStr for Version {
    type Err = VersionError;

    fn from_str(text: &str) -> Result<Self, VersionError> {
        let version = Self(text.to_owned());
        let [epoch, upstream, revision] = version.parts();
        let is_word = |part: &str| {
            !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || ".+~-".contains(c))
        };
        let is_valid = text.len() <= LENGTH_MAX
            && (1..=9).contains(&epoch.len())
            && epoch.bytes().all(|byte| byte.is_ascii_digit())
            && upstream.starts_with(|c: char| c.is_ascii_digit())
            && is_word(upstream)
            && is_word(revision);
        if is_valid { Ok(version) } else { Err(VersionError) }
    }
}

impl TryFrom<String> for Version {
    type Error = VersionError;

    fn try_from(text: String) -> Result<Self, VersionError> {
        text.parse()
    }
}

impl From<Version> for String {
    fn from(version: Version) -> Self {
        version.0
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl Ord for Version {
    fn cmp(&self, other: &Self) -> Ordering {
        let parts = self.parts().into_iter().zip(other.parts());
        parts.fold(Ordering::Equal, |order, (left, right)| order.then_with(|| compare(left, right)))
    }
}

impl PartialOrd for Version {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Version {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Version {}

/// Compares runs of other characters and runs of digits in turn.
fn compare(mut left: &str, mut right: &str) -> Ordering {
    while !left.is_empty() || !right.is_empty() {
        let order = take_text(&mut left).cmp(&take_text(&mut right));
        let order = order.then(take_number(&mut left).cmp(&take_number(&mut right)));
        if order.is_ne() {
            return order;
        }
    }
    Ordering::Equal
}

/// A tilde sorts before the end of the text, and letters before other characters.
fn take_text(rest: &mut &str) -> Vec<i32> {
    let weight = |byte: u8| match byte {
        b'~' => -1,
        _ if byte.is_ascii_alphabetic() => i32::from(byte),
        _ => i32::from(byte) + 256,
    };
    take(rest, |c| !c.is_ascii_digit()).bytes().map(weight).chain([0]).collect()
}

/// With its length first, so that numbers of any size compare.
fn take_number<'a>(rest: &mut &'a str) -> (usize, &'a str) {
    let digits = take(rest, |c| c.is_ascii_digit()).trim_start_matches('0');
    (digits.len(), digits)
}

fn take<'a>(rest: &mut &'a str, belongs: impl Fn(char) -> bool) -> &'a str {
    let (taken, left) = rest.split_at(rest.find(|c| !belongs(c)).unwrap_or(rest.len()));
    *rest = left;
    taken
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn the_order_is_that_of_dpkg() {
        let Some(dpkg) = all_features::needs::program("dpkg") else { return };
        let texts = "0.4.0-1 0.4.0 0.4.0-0 0.4.00-1 0.4.0-2 0.4.0-10 0.4.1~rc1-1 0.4.1~~ 0.4.1-1 0.4.1a-1 0.4.1+b-1 \
                     0.4.1.0-1 0.10.0-1 0.4-1-1 1:0.1-1 0:0.4.0-1 99999999999999999999999.1";
        let mut versions: Vec<Version> = texts.split(' ').map(|text| text.parse().unwrap()).collect();
        versions.sort();
        for [earlier, later] in versions.array_windows() {
            let relation = if earlier == later { "eq" } else { "lt" };
            let arguments = ["--compare-versions", earlier.as_str(), relation, later.as_str()];
            assert!(Command::new(&dpkg).args(arguments).status().unwrap().success(), "{arguments:?}");
        }
    }

    #[test]
    fn other_text_is_no_version() {
        for text in ["", "v1", "1-", ":1", "a:1", "1:2:3", "1 2", "1/../2", "-1", "1é", &"1".repeat(65)] {
            assert_eq!(text.parse::<Version>(), Err(VersionError), "{text}");
        }
    }
}
