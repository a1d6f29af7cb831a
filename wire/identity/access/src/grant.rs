//! Roles, and where they apply.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::SiteId;

use crate::approval::ApprovalRequired;
use crate::limits::{CAMERAS_MAX, RoleLimits};
use crate::name::LabelName;

/// A permission that a request requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Right {
    /// View status and timelines. Pictures, sound and events also need a [`Sight`](crate::Sight).
    View,
    /// Take footage away as a file.
    Export,
    /// Send events, as a till or a door does.
    PostEvents,
    /// Change how sites are recorded: take over, hold, drill, maintain.
    Operate,
    /// Change who may do what, and which machines belong to the hub.
    Administer,
    /// Read the audit log.
    Audit,
}

/// An auditor reads the audit log, and sees no pictures. From the viewer on, each role includes the one before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Auditor,
    Viewer,
    Operator,
    Administrator,
}

/// The sites to which a role applies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Scope {
    /// All sites, and the hub itself.
    All,
    #[schema(value_type = Vec<String>)]
    Sites(BTreeSet<SiteId>),
    /// Sites with this label.
    Label {
        #[schema(value_type = String)]
        name: LabelName,
        value: String,
    },
}

/// A role at some sites.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Grant {
    pub role: Role,
    pub scope: Scope,
    /// Whether footage may be exported. No role includes this.
    #[serde(default)]
    pub export: bool,
    /// Only for viewers and operators.
    #[serde(default, skip_serializing_if = "RoleLimits::is_none")]
    #[schema(required = false)]
    pub limits: RoleLimits,
}

/// For people: "operator of shop-1, shop-2, may export".
impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let role = self.role.name();
        let export = if self.export { ", may export" } else { "" };
        write!(f, "{role} of {}{}{export}", self.scope, self.limits)
    }
}

/// For people: "all sites", "shop-1, shop-2".
impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("all sites"),
            Self::Sites(sites) => {
                f.write_str(&sites.iter().map(SiteId::as_str).collect::<Vec<_>>().join(", "))
            }
            Self::Label { name, value } => write!(f, "sites with {name}={value}"),
        }
    }
}

impl Scope {
    /// Whether it includes this site, which has these labels.
    pub(crate) fn covers(&self, site: &SiteId, labels: Option<&Labels>) -> bool {
        match self {
            Self::All => true,
            Self::Sites(sites) => sites.contains(site),
            Self::Label { name, value } => labels.and_then(|labels| labels.get(name)) == Some(value),
        }
    }
}

/// The labels of one site.
pub(crate) type Labels = BTreeMap<LabelName, String>;

impl Role {
    pub fn name(self) -> &'static str {
        match self {
            Self::Auditor => "auditor",
            Self::Viewer => "viewer",
            Self::Operator => "operator",
            Self::Administrator => "administrator",
        }
    }

    pub fn from_name(name: &str) -> Option<Self> {
        [Self::Auditor, Self::Viewer, Self::Operator, Self::Administrator]
            .into_iter()
            .find(|role| role.name() == name)
    }
}

impl Right {
    /// For programs.
    pub fn name(self) -> &'static str {
        match self {
            Self::View => "view",
            Self::Export => "export",
            Self::Audit => "audit",
            Self::PostEvents => "post events",
            Self::Operate => "operate",
            Self::Administer => "administer",
        }
    }

    /// For messages: "may not …".
    pub fn verb(self) -> &'static str {
        match self {
            Self::View => "view",
            Self::Export => "export footage of",
            Self::Audit => "read the audit log of",
            Self::PostEvents => "post events for",
            Self::Operate => "operate",
            Self::Administer => "administer",
        }
    }
}

impl Grant {
    /// Without limits.
    pub fn new(role: Role, scope: Scope, export: bool) -> Self {
        Self { role, scope, export, limits: RoleLimits::default() }
    }

    /// Everything, everywhere.
    pub fn administrator() -> Self {
        Self::new(Role::Administrator, Scope::All, true)
    }

    /// Whether it keeps pictures from its holder.
    pub fn is_limited(&self) -> bool {
        self.role == Role::Auditor || !self.limits.is_none()
    }

    /// Says why it can't be given.
    pub fn check(&self) -> Result<(), String> {
        let cameras = self.limits.cameras.as_ref().map_or(1, BTreeSet::len);
        Err(match self.role {
            Role::Administrator if self.is_limited() => {
                "an administrator can't be limited, since it can add and try any camera: use the role operator".to_owned()
            }
            Role::Auditor if self.export || !self.limits.is_none() => {
                "an auditor sees no pictures, so it has neither limits nor the right to export".to_owned()
            }
            _ if !(1..=CAMERAS_MAX).contains(&cameras) => format!("a role is limited to 1 to {CAMERAS_MAX} cameras or patterns"),
            _ => return Ok(()),
        })
    }

    /// What it allows without an approval.
    pub(crate) fn unapproved(&self, required: ApprovalRequired) -> Self {
        let mut left = Self { export: self.export && required == ApprovalRequired::Nothing, ..self.clone() };
        if required == ApprovalRequired::Recordings {
            left.limits.last_minutes = Some(0);
        }
        left
    }

    pub fn administers_all(&self) -> bool {
        self.includes(Right::Administer) && self.scope == Scope::All
    }

    pub(crate) fn includes(&self, right: Right) -> bool {
        match right {
            Right::View => true,
            Right::Audit => self.role == Role::Auditor || self.administers_all(),
            Right::Export => self.export,
            Right::PostEvents | Right::Operate => self.role >= Role::Operator,
            Right::Administer => self.role == Role::Administrator,
        }
    }

    /// Whether it applies to this site, which has these labels.
    pub(crate) fn covers(&self, site: &SiteId, labels: Option<&Labels>) -> bool {
        self.scope.covers(site, labels)
    }
}
