//! The cameras and the past to which a role is limited.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wildmatch::WildMatch;

pub(crate) const CAMERAS_MAX: usize = 64;

/// The id of a camera, in which `*` stands for any characters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct CameraPattern(String);

/// What a role leaves out, in all of its sites.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
// A slip in a name must not give a role without limits.
#[serde(deny_unknown_fields)]
pub struct RoleLimits {
    /// Only these cameras: 1 to 64 ids, or patterns such as `till-*`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<String>>)]
    pub cameras: Option<BTreeSet<CameraPattern>>,
    /// Only the recordings and events of so many minutes before now. With 0, only live pictures.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_minutes: Option<u32>,
}

impl CameraPattern {
    pub fn new(typed: &str) -> Result<Self, String> {
        let text = typed.trim().to_ascii_lowercase();
        match wire::id::check_slug(&text.replace('*', "x")) {
            Ok(()) => Ok(Self(text)),
            Err(_) => Err(format!(
                "`{}` is neither the id of a camera, without its site, nor a pattern such as till-*",
                wire::text::excerpt(typed)
            )),
        }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for CameraPattern {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::new(&text)
    }
}

impl RoleLimits {
    pub fn is_none(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn has_camera(&self, camera: &str) -> bool {
        self.cameras.as_ref().is_none_or(|all| all.iter().any(|one| WildMatch::new(&one.0).matches(camera)))
    }

    /// What both allow, as far as their patterns are the same.
    pub(crate) fn common(&self, other: &Self) -> Option<Self> {
        let cameras = self.cameras.iter().chain(&other.cameras).cloned().reduce(|one, other| &one & &other);
        let last_minutes = self.last_minutes.into_iter().chain(other.last_minutes).min();
        cameras.as_ref().is_none_or(|all| !all.is_empty()).then_some(Self { cameras, last_minutes })
    }
}

/// Continues the description of a role: ", only till-1 and door-*, only live".
impl fmt::Display for RoleLimits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(cameras) = &self.cameras {
            write!(f, ", only {}", Vec::from_iter(cameras.iter().map(CameraPattern::as_str)).join(" and "))?;
        }
        match self.last_minutes {
            None => Ok(()),
            Some(0) => f.write_str(", only live"),
            Some(minutes) => write!(f, ", only the last {minutes} min"),
        }
    }
}
