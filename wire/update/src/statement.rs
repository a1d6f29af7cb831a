//! What a signature says about a package.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::outcome::Refusal;
use crate::version::Version;

const NAME_LENGTH_MAX: usize = 64;

/// The trusted comment of a signature: `package=holdfast-site version=0.4.1-1 architecture=amd64`.
///
/// The values are the package's own control fields. Other words are ignored, so that later releases can add some.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statement {
    pub package: String,
    pub version: Version,
    pub architecture: String,
}

impl Statement {
    /// With this as `--showformat`, `dpkg-deb --show` and `dpkg-query --show` print a package's statement.
    pub const DPKG_FORMAT: &str = "package=${Package} version=${Version} architecture=${Architecture}";

    /// Only a later version of the same package, for the same architecture, may replace the installed one.
    pub fn may_replace(&self, installed: &Self) -> Result<(), Refusal> {
        if self.package != installed.package {
            Err(Refusal::OtherPackage(self.package.clone()))
        } else if self.architecture != installed.architecture {
            let (offered, installed) = (self.architecture.clone(), installed.architecture.clone());
            Err(Refusal::OtherArchitecture { offered, installed })
        } else if self.version <= installed.version {
            Err(Refusal::NotLater { offered: self.version.clone(), installed: installed.version.clone() })
        } else {
            Ok(())
        }
    }
}

impl FromStr for Statement {
    type Err = Refusal;

    fn from_str(text: &str) -> Result<Self, Refusal> {
        let field = |name: &str| {
            let mut values = text.split_whitespace().filter_map(|word| word.strip_prefix(name));
            values.next().filter(|_| values.next().is_none()).ok_or(Refusal::NoStatement)
        };
        let name = |value: &str| {
            let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || ".+-".contains(c);
            let is_name = (1..=NAME_LENGTH_MAX).contains(&value.len()) && value.chars().all(is_allowed);
            is_name.then(|| value.to_owned()).ok_or(Refusal::NoStatement)
        };
        Ok(Self {
            package: name(field("package=")?)?,
            version: field("version=")?.parse().map_err(|_| Refusal::NoStatement)?,
            architecture: name(field("architecture=")?)?,
        })
    }
}

impl fmt::Display for Statement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "package={} version={} architecture={}", self.package, self.version, self.architecture)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INSTALLED: &str = "package=holdfast-site version=0.4.0-1 architecture=amd64";

    #[test]
    fn each_field_is_stated_exactly_once() {
        let read =
            "architecture=amd64\tcommit=abc  version=0.4.0-1 package=holdfast-site\r".parse::<Statement>();
        assert_eq!(read.unwrap().to_string(), INSTALLED);
        for text in [
            "timestamp:1556193335\tfile:holdfast-site_0.4.0-1_amd64.deb\thashed",
            &format!("{INSTALLED} version=9"),
            &INSTALLED.replace("amd64", ""),
            &INSTALLED.replace("amd64", "../amd64"),
            &INSTALLED.replace("0.4.0-1", "latest"),
        ] {
            assert_eq!(text.parse::<Statement>(), Err(Refusal::NoStatement), "{text}");
        }
    }

    #[test]
    fn only_a_later_version_of_the_same_package_replaces_it() {
        let later = INSTALLED.replace("0.4.0", "0.10.0");
        let judge = |text: &str| text.parse::<Statement>().unwrap().may_replace(&INSTALLED.parse().unwrap());
        assert_eq!(judge(&later), Ok(()));
        for version in ["0.4.0", "0.4.00", "0.4.0~rc1", "0.3.9"] {
            assert!(matches!(judge(&INSTALLED.replace("0.4.0", version)), Err(Refusal::NotLater { .. })));
        }
        assert!(matches!(judge(&later.replace("site", "hub")), Err(Refusal::OtherPackage(_))));
        assert!(matches!(judge(&later.replace("amd64", "arm64")), Err(Refusal::OtherArchitecture { .. })));
    }
}
