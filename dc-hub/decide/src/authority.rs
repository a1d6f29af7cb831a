//! The states that authority over a site's recorder can be in, and the allowed transitions.
//!
//! All changes go through [`apply_state_transition`], which rejects any transition that is not in
//! [`TRANSITIONS`].

use serde::{Deserialize, Serialize};

use crate::epoch::Epoch;
use crate::ids::HostId;

/// Who has authority over a site's recorder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuthorityState {
    /// The site's own recorder has authority.
    #[default]
    Home,
    /// The site's own recorder has authority, and the voters are being asked whether it is silent.
    Suspect,
    /// A standby is armed, or has authority and records.
    Standby {
        /// The epoch in force. An armed standby doesn't have an epoch of its own yet.
        epoch: Epoch,
        host: HostId,
        mode: StandbyMode,
    },
    /// The site's recorder is back; the standby still has authority and keeps recording.
    Healing { epoch: Epoch, host: HostId },
    /// Site and standby both record until the overlap is long enough. The standby starts no further camera.
    Failback { epoch: Epoch, host: HostId },
}

/// What a standby does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum StandbyMode {
    /// Keeps trying to reach the site's cameras. The site keeps its authority.
    Armed,
    /// Has authority and records all cameras that it can reach.
    Recording,
}

/// [`AuthorityState`] without its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum AuthorityStage {
    Home,
    Suspect,
    Armed,
    Recording,
    Healing,
    Failback,
}

/// All allowed transitions, with their causes.
pub const TRANSITIONS: &[(AuthorityStage, AuthorityStage)] = &[
    (AuthorityStage::Home, AuthorityStage::Suspect), // a round was opened
    (AuthorityStage::Suspect, AuthorityStage::Home), // a voter heard the recorder
    (AuthorityStage::Suspect, AuthorityStage::Armed), // verdict: site dark
    (AuthorityStage::Suspect, AuthorityStage::Recording), // verdict: recorder lost
    (AuthorityStage::Home, AuthorityStage::Recording), // planned outage
    (AuthorityStage::Armed, AuthorityStage::Recording), // a camera answered
    (AuthorityStage::Armed, AuthorityStage::Armed),  // its host failed
    (AuthorityStage::Armed, AuthorityStage::Home),   // the recorder is heard again
    (AuthorityStage::Recording, AuthorityStage::Recording), // its host failed, or an operator moved it
    (AuthorityStage::Recording, AuthorityStage::Healing), // the site's recorder is heard again
    (AuthorityStage::Healing, AuthorityStage::Recording), // it is silent again, or the standby moved
    (AuthorityStage::Healing, AuthorityStage::Failback), // stable for long enough, or at an operator's request
    (AuthorityStage::Failback, AuthorityStage::Recording), // the site's recorder is silent again, or the standby moved
    (AuthorityStage::Failback, AuthorityStage::Home),      // the overlap is long enough
];

/// A transition that is not in [`TRANSITIONS`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[error("authority over a site can't change from {from:?} to {to:?}")]
pub struct InvalidTransition {
    pub from: AuthorityStage,
    pub to: AuthorityStage,
}

impl AuthorityState {
    /// The state without its data.
    pub fn stage(&self) -> AuthorityStage {
        match self {
            Self::Home => AuthorityStage::Home,
            Self::Suspect => AuthorityStage::Suspect,
            Self::Standby { mode: StandbyMode::Armed, .. } => AuthorityStage::Armed,
            Self::Standby { mode: StandbyMode::Recording, .. } => AuthorityStage::Recording,
            Self::Healing { .. } => AuthorityStage::Healing,
            Self::Failback { .. } => AuthorityStage::Failback,
        }
    }

    /// The standby's host, if a standby has authority.
    pub fn delegated_to(&self) -> Option<&HostId> {
        match self {
            Self::Home | Self::Suspect | Self::Standby { mode: StandbyMode::Armed, .. } => None,
            Self::Standby { host, .. } | Self::Healing { host, .. } | Self::Failback { host, .. } => {
                Some(host)
            }
        }
    }

    /// The standby's host, whether it is armed or has authority.
    pub fn standby_host(&self) -> Option<&HostId> {
        match self {
            Self::Standby { host, .. } => Some(host),
            other => other.delegated_to(),
        }
    }
}

/// Changes the state if the transition is allowed. Returns the previous state.
pub fn apply_state_transition(
    authority: &mut AuthorityState,
    to: AuthorityState,
) -> Result<AuthorityState, InvalidTransition> {
    let edge = (authority.stage(), to.stage());
    if !TRANSITIONS.contains(&edge) {
        return Err(InvalidTransition { from: edge.0, to: edge.1 });
    }
    Ok(std::mem::replace(authority, to))
}
