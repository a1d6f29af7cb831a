//! What a site knows about somebody who has an access code.
//!
//! Release d11159c3 knows no limits. It must let no limited account in, neither from the hub's message nor from a saved file.

use serde::{Deserialize, Serialize};
use wire::{UnixMicros, proto};

use crate::grant::{Grant, Role, Scope};
use crate::limits::{CameraPattern, RoleLimits};
use crate::name::UserName;
use crate::secret::SecretHash;

/// Of one person's roles at one site, in words. The list of all people must fit into the answer to a heartbeat.
const LIMITS_BYTES_MAX: usize = 8 << 10;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessCodeRecord {
    pub user: UserName,
    /// With `limited`, no code has this hash.
    hash: SecretHash,
    role: Role,
    export: bool,
    /// As in the account's [`Principal`](crate::Principal).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created: Option<UnixMicros>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    limited: Option<Limited>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Limited {
    hash: SecretHash,
    grants: Vec<Grant>,
}

impl AccessCodeRecord {
    /// `None` without a role, or if the limits are too long for a site.
    pub fn new(
        user: UserName,
        hash: SecretHash,
        grants: Vec<Grant>,
        created: Option<UnixMicros>,
    ) -> Option<Self> {
        if !grants.iter().any(Grant::is_limited) {
            let (role, export) =
                (grants.iter().map(|grant| grant.role).max()?, grants.iter().any(|grant| grant.export));
            return Some(Self { user, hash, role, export, created, limited: None });
        }
        let fits = grants.iter().map(|grant| grant.to_string().len()).sum::<usize>() <= LIMITS_BYTES_MAX;
        let (limited, hash) = (Some(Limited { hash, grants }), SecretHash::from_bytes(&[0; 32])?);
        fits.then_some(Self { user, hash, role: Role::Viewer, export: false, created, limited })
    }

    pub fn hash(&self) -> SecretHash {
        self.limited.as_ref().map_or(self.hash, |limited| limited.hash)
    }

    /// Each is for all sites.
    pub fn grants(&self) -> Vec<Grant> {
        match &self.limited {
            Some(limited) => limited.grants.clone(),
            None => vec![Grant::new(self.role, Scope::All, self.export)],
        }
    }

    pub fn to_proto(&self) -> proto::SiteAccess {
        let role = |Grant { role, export, limits, .. }: &Grant| proto::LimitedRole {
            role: role.name().to_owned(),
            export: *export,
            cameras: limits.cameras.iter().flatten().map(|camera| camera.as_str().to_owned()).collect(),
            last_minutes: limits.last_minutes,
        };
        proto::SiteAccess {
            user: self.user.to_string(),
            code_hash: self.hash().to_bytes().into(),
            role: if self.limited.is_some() { "limited" } else { self.role.name() }.to_owned(),
            export: self.export,
            created_us: self.created.map_or(0, |created| created.0),
            limited: self.limited.iter().flat_map(|limited| &limited.grants).map(role).collect(),
        }
    }

    /// `None` if any part isn't understood.
    pub fn from_proto(sent: &proto::SiteAccess) -> Option<Self> {
        let grant = |role: &str, export| Some(Grant::new(Role::from_name(role)?, Scope::All, export));
        let limited = |sent: &proto::LimitedRole| {
            let cameras =
                sent.cameras.iter().map(|camera| CameraPattern::new(camera).ok()).collect::<Option<_>>()?;
            let limits = RoleLimits {
                cameras: (!sent.cameras.is_empty()).then_some(cameras),
                last_minutes: sent.last_minutes,
            };
            Some(Grant { limits, ..grant(&sent.role, sent.export)? })
        };
        let grants = match sent.role.as_str() {
            "limited" => sent.limited.iter().map(limited).collect::<Option<_>>()?,
            role => vec![grant(role, sent.export)?],
        };
        let created = (sent.created_us != 0).then_some(UnixMicros(sent.created_us));
        Self::new(UserName::new(&sent.user).ok()?, SecretHash::from_bytes(&sent.code_hash)?, grants, created)
    }
}
