//! Changes of accounts, and why they are refused.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use wire::{SiteId, UnixMicros};

use crate::approval::ApprovalCommand;
use crate::grant::Grant;
use crate::identity::ProviderIdentity;
use crate::name::{LabelName, UserName};
use crate::password::PasswordHash;
use crate::second_factor::{RightCode, TotpSecret};
use crate::secret::SecretHash;
use crate::session::{SessionId, SessionKey};
use crate::token::{AdminSetupLink, ApiToken};

/// A change of accounts. Contains hashes, never passwords or tokens.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccountCommand {
    /// Sets the key for sessions, unless there is one.
    SetSessionKey(SessionKey),
    /// Allows whoever has the link to become administrator. Replaces an earlier link.
    OfferAdminLink(AdminSetupLink),
    /// Creates an administrator, or gives an existing account a new password and all rights, and unbinds it. Its second factor
    /// stays. Uses up the link.
    UseAdminLink {
        link: SecretHash,
        user: UserName,
        password: PasswordHash,
    },
    CreateUser {
        user: UserName,
        grants: Vec<Grant>,
        /// `None` if the user signs in only with OpenID Connect.
        password: Option<PasswordHash>,
    },
    /// Also applies to sessions that exist.
    SetGrants {
        user: UserName,
        grants: Vec<Grant>,
    },
    /// Ends all sessions of the user.
    SetPassword {
        user: UserName,
        password: PasswordHash,
    },
    /// Ends all sessions of the user.
    RemoveUser {
        user: UserName,
    },
    /// Lets a user of an OpenID provider enter an account, instead of any other.
    BindUser {
        user: UserName,
        identity: ProviderIdentity,
    },
    /// Ends all sessions of the user, and removes their access codes.
    UnbindUser {
        user: UserName,
    },
    /// A sign-in at the provider binds an account that has no password and belongs to nobody else.
    ClaimUser {
        user: UserName,
        identity: ProviderIdentity,
        /// `None` keeps its roles.
        grants: Option<Vec<Grant>>,
    },
    CreateBoundUser {
        user: UserName,
        identity: ProviderIdentity,
        grants: Vec<Grant>,
    },
    /// A provider has a new address, and its users have kept their subjects.
    MoveIssuer {
        from: String,
        to: String,
    },
    EndSession {
        session: SessionId,
        /// When it would have ended by itself.
        ends: UnixMicros,
    },
    CreateToken {
        name: UserName,
        token: ApiToken,
    },
    RemoveToken {
        name: UserName,
    },
    /// Gives a user a code for signing in at a site. It replaces an earlier one.
    SetAccessCode {
        site: SiteId,
        user: UserName,
        code: SecretHash,
    },
    RemoveAccessCode {
        site: SiteId,
        user: UserName,
    },
    /// Replaces all labels of a site.
    SetLabels {
        site: SiteId,
        labels: BTreeMap<LabelName, String>,
    },
    /// From now on the state says when each new account and token was created, and which [`Principal`](crate::Principal) made a token.
    RecordOrigins,
    /// Ends all sessions of the user. The first factor of an account also ends its access codes.
    EnrolSecondFactor {
        user: UserName,
        secret: TotpSecret,
        /// Of the code that has confirmed it.
        step: u64,
        recovery_codes: BTreeSet<SecretHash>,
        /// When the factor was enrolled of which the user has shown a code.
        replaces: Option<UnixMicros>,
    },
    /// Refused if the code was used before.
    UseCode {
        user: UserName,
        /// Of the factor that the code was checked with.
        enrolled: UnixMicros,
        code: RightCode,
    },
    /// Ends all sessions of the user.
    ResetSecondFactor {
        user: UserName,
    },
    /// What a node's configuration says.
    RequireSecondFactor {
        node: u64,
        is_required: bool,
    },
    /// Like `SetPassword`, by somebody who has shown the present one.
    ChangeOwnPassword {
        user: UserName,
        password: PasswordHash,
    },
    Approvals(ApprovalCommand),
}

impl AccountCommand {
    /// The roles that it gives.
    pub fn grants(&self) -> &[Grant] {
        match self {
            Self::CreateUser { grants, .. }
            | Self::SetGrants { grants, .. }
            | Self::ClaimUser { grants: Some(grants), .. }
            | Self::CreateBoundUser { grants, .. } => grants,
            Self::CreateToken { token, .. } => &token.grants,
            _ => &[],
        }
    }

    /// Whether it takes the password of the account that it changes.
    pub(crate) fn is_by_owner(&self) -> bool {
        matches!(self, Self::ChangeOwnPassword { .. } | Self::EnrolSecondFactor { .. } | Self::UseCode { .. })
    }

    pub fn creates_or_removes_principal(&self) -> bool {
        matches!(
            self,
            Self::UseAdminLink { .. }
                | Self::CreateUser { .. }
                | Self::CreateBoundUser { .. }
                | Self::RemoveUser { .. }
                | Self::CreateToken { .. }
                | Self::RemoveToken { .. }
        )
    }
}

/// Why a change is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum AccountRefusal {
    #[error("there is no account `{0}`")]
    UnknownUser(UserName),
    #[error("there is an account `{0}` already")]
    UserExists(UserName),
    #[error("there is no API token `{0}`")]
    UnknownToken(UserName),
    #[error("there is an API token `{0}` already")]
    TokenExists(UserName),
    #[error("`{0}` is the last administrator of the whole hub: make somebody else administrator first")]
    LastAdministrator(UserName),
    #[error(
        "this link has expired or was used already: create a new one with `holdfast admin link` on a hub node"
    )]
    InvalidLink,
    #[error("this user of the provider already has the account `{0}`: unbind or remove that first")]
    AlreadyBound(UserName),
    #[error("the account `{0}` isn't bound to a user of an OpenID provider")]
    NotBound(UserName),
    #[error("the account `{0}` has just got a password, or another user of the provider: sign in again")]
    NotClaimable(UserName),
    #[error("no account is bound to a user of {0}: see `holdfast user list`")]
    UnknownIssuer(String),
    #[error("too many {what}: at most {max} are possible")]
    TooMany { what: String, max: usize },
    #[error("there is nothing to change")]
    NoChange,
    #[error("this code was used already, or a later one was: wait for the app's next code")]
    CodeUsed,
    #[error("`{0}` has just been removed, so it can't make a token")]
    MakerRemoved(String),
    #[error("the account `{0}` has no second factor")]
    NoSecondFactor(UserName),
    #[error("the second factor of `{0}` has just been changed: sign in again")]
    SecondFactorChanged(UserName),
    #[error("{0}")]
    InvalidGrant(String),
    #[error("there is no such request: it may have ended")]
    UnknownApproval,
    #[error("`{user}` can't approve, since {why}")]
    NoApprover { user: UserName, why: String },
    #[error(
        "`{0}` is a new approver, or somebody else has changed its account: once only its owner can sign in, run \
         `holdfast approval confirm {0}` as root on a hub node"
    )]
    ApproverUnconfirmed(UserName),
}
