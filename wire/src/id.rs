//! Typed names and ids.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::proto;
use crate::text::{as_string, excerpt};

/// Why a name is invalid. Names may come from other machines, so only an excerpt is kept.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    #[error(
        "`{0}` is not a valid name: use 1 to 63 characters (a-z, 0-9, `-`), beginning and ending with a \
         letter or digit{hint}",
        hint = slug_hint(.0)
    )]
    NotASlug(String),
    #[error("`{0}` is not a stream: write `camera/stream`, for example `till-1/main`")]
    NotAStream(String),
    #[error("an id must have 16 bytes, but this one has {0}")]
    NotAnId(usize),
    /// A message doesn't say which ledger it is about.
    #[error("the message names no ledger")]
    NoLedger,
    #[error("`{0}` is not a valid id: expected 32 hex digits")]
    NotHex(String),
}

/// Checks a site, camera or stream name. It must be a DNS label, so that it can be used in certificates,
/// paths and URLs.
pub fn check_slug(text: &str) -> Result<(), NameError> {
    let fits = (1..=63).contains(&text.len())
        && text.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
        && !text.starts_with('-')
        && !text.ends_with('-');
    if fits { Ok(()) } else { Err(NameError::NotASlug(excerpt(text))) }
}

/// For a name that only has capitals, spaces, or the line end of a file from Windows.
fn slug_hint(excerpt: &str) -> String {
    let text = input::pasted::plain(&excerpt.replace(char::REPLACEMENT_CHARACTER, ""));
    let slug = text.to_ascii_lowercase().replace([' ', '_', '.'], "-");
    let is_hidden = excerpt.chars().count() != text.chars().count();
    match check_slug(&slug) {
        Ok(()) if is_hidden => {
            format!("; it has spaces, quotes or invisible characters such as a line end: write `{slug}`")
        }
        Ok(()) => format!("; did you mean `{slug}`?"),
        Err(_) => String::new(),
    }
}

/// A place with cameras and a site agent.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct SiteId {
    /// The first bytes of `text`, filled up with zeros. A hub looks up thousands of sites a second in sorted maps, and
    /// following the pointer of each key would miss the processor's cache.
    prefix: [u8; SITE_PREFIX_BYTES],
    text: Arc<str>,
}

const SITE_PREFIX_BYTES: usize = 16;

/// As their texts, which have no zeros.
impl Ord for SiteId {
    #[inline]
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        let is_whole = self.text.len() < SITE_PREFIX_BYTES;
        let by_text = || if is_whole { std::cmp::Ordering::Equal } else { self.text.cmp(&other.text) };
        u128::from_be_bytes(self.prefix).cmp(&u128::from_be_bytes(other.prefix)).then_with(by_text)
    }
}

impl PartialOrd for SiteId {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Debug for SiteId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SiteId").field(&self.text).finish()
    }
}

impl SiteId {
    pub fn new(text: impl Into<String>) -> Result<Self, NameError> {
        let text = text.into();
        check_slug(&text)?;
        let prefix = std::array::from_fn(|at| text.as_bytes().get(at).copied().unwrap_or(0));
        Ok(Self { prefix, text: text.into() })
    }

    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl TryFrom<String> for SiteId {
    type Error = NameError;
    fn try_from(text: String) -> Result<Self, NameError> {
        Self::new(text)
    }
}

impl From<SiteId> for String {
    fn from(id: SiteId) -> String {
        id.as_str().to_owned()
    }
}

impl fmt::Display for SiteId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// One stream of one camera, written `camera/stream`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct StreamId(Arc<str>);

impl StreamId {
    pub fn new(camera: &str, stream: &str) -> Result<Self, NameError> {
        check_slug(camera)?;
        check_slug(stream)?;
        Ok(Self(format!("{camera}/{stream}").into()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn camera(&self) -> &str {
        self.0.split_once('/').map_or("", |(camera, _)| camera)
    }

    /// For example `main` or `sub`.
    pub fn stream(&self) -> &str {
        self.0.split_once('/').map_or("", |(_, stream)| stream)
    }
}

impl FromStr for StreamId {
    type Err = NameError;
    fn from_str(text: &str) -> Result<Self, NameError> {
        let (camera, stream) = text.split_once('/').ok_or_else(|| NameError::NotAStream(excerpt(text)))?;
        Self::new(camera, stream)
    }
}

as_string!(StreamId);

impl fmt::Display for StreamId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

macro_rules! random_id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(try_from = "String", into = "String")]
        pub struct $name(pub [u8; 16]);

        impl $name {
            pub fn from_bytes(bytes: &[u8]) -> Result<Self, NameError> {
                Ok(Self(bytes.try_into().map_err(|_| NameError::NotAnId(bytes.len()))?))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&hex::encode(self.0))
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({self})", stringify!($name))
            }
        }

        impl FromStr for $name {
            type Err = NameError;
            fn from_str(text: &str) -> Result<Self, NameError> {
                hex::FromHex::from_hex(text).map(Self).map_err(|_| NameError::NotHex(excerpt(text)))
            }
        }

        as_string!($name);
    };
}

random_id! {
    /// One run of a recorder. A new id is drawn at every start.
    OriginId
}
random_id! {
    /// An archive that acknowledges footage. The id is drawn when the archive is created, so that an empty
    /// disk isn't mistaken for the previous one.
    VaultId
}

random_id! {
    /// An issuing authority: a digest of its public key.
    IssuerId
}
random_id! {
    /// A digest of the name, the key and the time of issue in a machine's certificate. Renewals keep all three.
    MachineFingerprint
}

/// The position of an entry in its ledger, counted from 0 without gaps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Seq(pub u64);

/// Counts the segments of a ledger. A segment has its number from the start, but a [`Seq`] only when it is
/// committed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SegmentNumber(pub u64);

impl fmt::Display for Seq {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl fmt::Display for SegmentNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// A ledger: what one run of a recorder has recorded of one stream.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LedgerId {
    /// The run that writes it.
    pub origin: OriginId,
    pub stream: StreamId,
}

impl LedgerId {
    pub fn to_proto(&self) -> proto::Ledger {
        proto::Ledger {
            origin: bytes::Bytes::copy_from_slice(&self.origin.0),
            stream: self.stream.as_str().to_owned(),
        }
    }

    pub fn from_proto(ledger: Option<&proto::Ledger>) -> Result<Self, NameError> {
        let ledger = ledger.ok_or(NameError::NoLedger)?;
        Ok(Self { origin: OriginId::from_bytes(&ledger.origin)?, stream: ledger.stream.parse()? })
    }
}

impl fmt::Display for LedgerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.stream, self.origin)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sites_are_ordered_like_their_names_around_the_end_of_the_prefix() {
        let names = (0..20).flat_map(|length| ["0", "a", "b", "-a"].map(|end| "a".repeat(1 + length) + end));
        let names: Vec<String> = names.collect();
        for (one, other) in names.iter().flat_map(|one| names.iter().map(move |other| (one, other))) {
            let [first, second] = [one, other].map(|name| SiteId::new(name).unwrap());
            assert_eq!(
                (first.cmp(&second), first == second),
                (one.cmp(other), one == other),
                "{one} {other}"
            );
        }
    }

    #[test]
    fn names_are_dns_labels() {
        for good in ["a", "till-1", "7", &"x".repeat(63)] {
            assert!(SiteId::new(good).is_ok(), "{good}");
        }
        for bad in ["", "-a", "a-", "A", "a_b", "a/b", "ü", "..", &"x".repeat(64)] {
            assert!(SiteId::new(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_long_name_makes_a_short_error() {
        let long = "x\n".repeat(1 << 19);
        for error in [
            SiteId::new(long.as_str()).unwrap_err(),
            long.parse::<StreamId>().unwrap_err(),
            format!("a/{long}").parse::<StreamId>().unwrap_err(),
            long.parse::<OriginId>().unwrap_err(),
        ] {
            let error = error.to_string();
            assert!(error.len() < 400 && !error.contains('\n'), "{error}");
        }
    }

    #[test]
    fn ids_round_trip_through_text() {
        let id = OriginId([0xa5; 16]);
        assert_eq!(id.to_string().parse(), Ok(id));
        assert!("a5".parse::<OriginId>().is_err());
        assert!("zz".repeat(16).parse::<OriginId>().is_err());
    }

    #[test]
    fn a_stream_has_a_camera_and_a_name() {
        let stream: StreamId = "till-1/main".parse().unwrap();
        assert_eq!((stream.camera(), stream.stream()), ("till-1", "main"));
        assert!("till-1".parse::<StreamId>().is_err());
        assert!("a/b/c".parse::<StreamId>().is_err());
    }

    #[test]
    fn a_name_that_is_almost_valid_is_corrected_in_the_error() {
        let error = |text| check_slug(text).unwrap_err().to_string();
        assert!(error("Shop 12").ends_with("did you mean `shop-12`?"));
        assert!(error("shop-1\r").ends_with("such as a line end: write `shop-1`"));
        assert!(error("münchen").ends_with("letter or digit"));
    }
}
