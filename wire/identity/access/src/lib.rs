//! Access control at a hub: accounts, roles, sessions and API tokens.
//!
//! [`Accounts`] is part of the control log's state, so all hub nodes agree on it. It changes only through
//! [`AccountCommand`]s. A [`Caller`] is the sender of a request, with their current rights.
//!
//! Passwords are hashed before they get here, and tokens are stored only as hashes. Backups that can be
//! downloaded contain neither the session key nor the secrets of second factors, so they can't be used to sign in. This crate knows neither HTTP nor the control log.

mod access_code;
mod accounts;
mod approval;
mod attempts;
mod caller;
mod command;
mod compat;
mod grant;
mod identity;
mod limits;
mod name;
mod password;
mod principal;
mod second_factor;
mod secret;
mod session;
mod sight;
mod sign_on;
mod site_access;
mod token;

pub use access_code::AccessCode;
pub use accounts::{ACCESS_CODES_MAX, Accounts, User};
pub use approval::{Approval, ApprovalCommand, ApprovalRequest, ApprovalRequired, ApprovalRule};
pub use attempts::FailedAttempts;
pub use caller::Caller;
pub use command::{AccountCommand, AccountRefusal};
pub use grant::{Grant, Right, Role, Scope};
pub use identity::{InvalidSubject, ProviderIdentity};
pub use limits::{CameraPattern, RoleLimits};
pub use name::{LabelName, UserName};
pub use password::{PasswordHash, WeakPassword};
pub use principal::Principal;
pub use second_factor::{RECOVERY_CODES, RightCode, SecondFactor, TotpSecret};
pub use secret::{Secret, SecretHash};
pub use session::{Proof, Session, SessionId, SessionKey};
pub use sight::Sight;
pub use sign_on::{GroupGrants, ProviderUser, SignOn, SignOnRefusal};
pub use site_access::AccessCodeRecord;
pub use token::{AdminSetupLink, ApiToken};
