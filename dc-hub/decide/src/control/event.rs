//! Changes caused by applied commands. Every replica emits the same events.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::certificate::RestoreApproval;
use super::command::{CameraHandoverState, PlannedOutage};
use super::decision::AuthorityDecision;
use super::drill::Drill;
use super::expiry::Marks;
use super::hold::{HoldId, HoldSpec};
use super::vault_move::MoveReason;
use crate::authority::AuthorityStage;
use crate::control::operator::OperatorName;
use crate::epoch::{Epoch, VoteRound};
use crate::evidence::CameraProbeResults;
use crate::ids::{CameraId, HostId, NodeId, PathId, SiteId};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControlEvent {
    /// All voters are asked whether this recorder is silent.
    RoundOpened {
        site: SiteId,
        round: VoteRound,
        /// The host of the recorder in question.
        holder: HostId,
        /// The candidate host's report about the cameras, for voters that it can't reach.
        answers: Option<Box<CameraProbeResults>>,
    },
    /// A round has ended.
    RoundClosed {
        site: SiteId,
        round: VoteRound,
        #[serde(rename = "closed")]
        outcome: RoundEndReason,
    },
    /// A site's authority state has changed.
    #[serde(rename = "Stage")]
    StageChanged { site: SiteId, from: AuthorityStage, to: AuthorityStage },
    /// `host` has authority under `epoch` from this log entry on.
    #[serde(rename = "Authority")]
    AuthorityMoved {
        site: SiteId,
        epoch: Epoch,
        host: HostId,
        #[serde(rename = "why")]
        decision: Box<AuthorityDecision>,
    },
    /// A standby was armed for a site that can't be reached, or (`None`) no host was available.
    #[serde(rename = "Armed")]
    StandbyArmed {
        site: SiteId,
        /// Which host, if any was free.
        host: Option<HostId>,
        #[serde(rename = "why")]
        decision: Box<AuthorityDecision>,
    },
    /// The epoch was raised without a change of authority.
    EpochRaised { site: SiteId, epoch: Epoch, host: HostId },
    /// The set of cameras that the standby records in addition to the site has changed.
    #[serde(rename = "Assisting")]
    AssistedCamerasChanged { site: SiteId, cameras: BTreeSet<CameraId> },
    /// The standby released cameras to the site, or took them back.
    #[serde(rename = "HandedOver")]
    CamerasHandedOver { site: SiteId, cameras: BTreeMap<CameraId, CameraHandoverState> },
    /// A planned outage was announced, or has ended.
    #[serde(rename = "Planned")]
    PlannedOutageChanged {
        site: SiteId,
        /// `None` when the outage is over.
        #[serde(rename = "plan")]
        outage: Option<PlannedOutage>,
    },
    /// A drill has begun, its simulated failure has ended, or (`None`) it was closed.
    #[serde(rename = "Drill")]
    DrillChanged { site: SiteId, drill: Option<Box<Drill>> },
    #[serde(rename = "Drilled")]
    DrillMeasured {
        site: SiteId,
        /// Did everything happen that should?
        #[serde(rename = "good")]
        passed: bool,
    },
    /// A hold was placed, released or has expired.
    #[serde(rename = "Hold")]
    HoldChanged { site: SiteId, hold: HoldId, change: HoldChange },
    /// A site has confirmed all its holds and releases.
    #[serde(rename = "HoldsKept")]
    HoldsConfirmed { site: SiteId },
    /// Some of a new hold's footage was approved for deletion before.
    HoldCameLate { site: SiteId, hold: HoldId, certain_from: Marks },
    /// The keeper may delete what it has planned, except for what these holds keep.
    ExpiryApproved { site: SiteId, holds: Vec<HoldSpec> },
    /// A site's standby host has changed.
    #[serde(rename = "Placed")]
    StandbyAssigned { site: SiteId, host: Option<HostId> },
    /// The hub has given a site another keeper by itself.
    VaultMoved { site: SiteId, from: NodeId, to: NodeId, reason: MoveReason },
    /// A site's certificates were revoked: close all connections that use them.
    SiteRevoked(SiteId),
    /// A host was revoked: close all connections with it.
    HostRevoked(HostId),
    /// A revoked host may know a site's camera passwords; or (`needed: false`) all of these were replaced.
    #[serde(rename = "NewPasswords")]
    NewPasswordsNeeded {
        site: SiteId,
        /// Whether they need new passwords.
        needed: bool,
    },
    /// Heartbeats of a colocated host are ignored from now on because no footage arrived from it, or they
    /// count again.
    #[serde(rename = "Footage")]
    FootageReported {
        site: SiteId,
        host: HostId,
        /// Whether footage arrives from it.
        arrives: bool,
    },
    /// A site's machine was allowed to fetch what earlier ones recorded, or the approval was withdrawn.
    #[serde(rename = "Restore")]
    RestoreApprovalChanged {
        site: SiteId,
        approval: Option<RestoreApproval>,
        /// Who gave it or took it back.
        by: OperatorName,
    },
    /// Deletion of footage was suspended or resumed.
    #[serde(rename = "Deletion")]
    DeletionSuspended {
        /// Suspended until an operator confirms the holds.
        suspended: bool,
    },
    /// An operator has to act.
    #[serde(rename = "CallPerson")]
    OperatorNeeded(OperatorAlert),
}

impl ControlEvent {
    /// The site it is about, if it is about one.
    pub fn site(&self) -> Option<&SiteId> {
        match self {
            Self::RoundOpened { site, .. }
            | Self::RoundClosed { site, .. }
            | Self::StageChanged { site, .. }
            | Self::AuthorityMoved { site, .. }
            | Self::StandbyArmed { site, .. }
            | Self::EpochRaised { site, .. }
            | Self::AssistedCamerasChanged { site, .. }
            | Self::CamerasHandedOver { site, .. }
            | Self::StandbyAssigned { site, .. }
            | Self::VaultMoved { site, .. }
            | Self::PlannedOutageChanged { site, .. }
            | Self::DrillChanged { site, .. }
            | Self::DrillMeasured { site, .. }
            | Self::HoldChanged { site, .. }
            | Self::HoldsConfirmed { site }
            | Self::HoldCameLate { site, .. }
            | Self::ExpiryApproved { site, .. }
            | Self::NewPasswordsNeeded { site, .. }
            | Self::RestoreApprovalChanged { site, .. }
            | Self::FootageReported { site, .. }
            | Self::SiteRevoked(site)
            | Self::OperatorNeeded(
                OperatorAlert::NoStandbyFree { site } | OperatorAlert::ForeignEpoch { site, .. },
            ) => Some(site),
            Self::HostRevoked(_) | Self::DeletionSuspended { .. } | Self::OperatorNeeded(_) => None,
        }
    }
}

/// How a hold changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HoldChange {
    Placed {
        by: OperatorName,
    },
    Released {
        by: OperatorName,
    },
    #[serde(rename = "Over")]
    Expired,
}

/// Why a round ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RoundEndReason {
    Heard {
        by: NodeId,
        path: PathId,
    },
    #[serde(rename = "Moved")]
    AuthorityMoved,
    Superseded,
    /// The site was removed, or the log was restored.
    #[serde(rename = "Void")]
    Cancelled,
}

/// A problem that only an operator can solve.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperatorAlert {
    /// Too many sites became unreachable at once.
    #[serde(rename = "ManyDark")]
    ManySitesDark {
        sites: BTreeSet<SiteId>,
        #[serde(rename = "of")]
        total_sites: usize,
    },
    /// A site is unreachable, and no host has capacity for its standby.
    #[serde(rename = "Unprotected")]
    NoStandbyFree { site: SiteId },
    /// A removed node id is a voter again. Its votes don't count.
    NodeIdReused { node: NodeId },
    /// A site has shown an epoch that this log never issued: there is another copy of the log in use.
    ForeignEpoch { site: SiteId, shown: Epoch },
    /// The log was restored: check the holds, then confirm deletion.
    #[serde(rename = "Recovered")]
    LogRecovered,
}
