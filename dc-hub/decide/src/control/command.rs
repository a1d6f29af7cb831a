//! Commands of the control log. Being committed doesn't mean that a command takes effect:
//! [`State::apply`](super::ControlState::apply) checks it on every replica and may refuse it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use access::AccountCommand;
use catalog::MirrorCommand;
use serde::{Deserialize, Serialize};
use wire::{OriginId, UnixMicros};

use super::alerts::AlertCommand;
use super::cases::CaseCommand;
use super::certificate::RestoreApproval;
use super::drill::{DrillPolicy, DrillSpec};
use super::encryption::EncryptionCommand;
use super::expiry::Expire;
use super::fleet::FleetCommand;
use super::footage_period::FootagePeriod;
use super::format::LogFormat;
use super::hold::{HoldId, HoldSpec};
use super::issuers::IssuerCommand;
use super::join::JoinCommand;
use super::losses::LossCommand;
use super::membership::{Membership, NodeRole};
use super::operator::OperatorName;
use super::retention::RetentionChange;
use super::review::ReviewCommand;
use super::spec::{CameraSpec, HostSpec, SiteSpec};
use super::storage::StorageCommand;
use super::store_keys::StoreKeyCommand;
use super::updates::UpdateCommand;
use super::vault_move::{MoveReason, VaultMove};
use super::waits::WaitCommand;
use crate::detector::ObservedSilence;
use crate::epoch::{Epoch, VoteRound};
use crate::evidence::CameraProbeResults;
use crate::heartbeat::ShutdownNotice;
use crate::ids::{CameraId, HostId, NodeId, PathId, SiteId};

/// One entry of the control log. Whatever is added to it, at any depth, needs a new [`LogFormat`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControlCommand {
    /// Registers a new hub node. Its id must never have been used.
    AddNode {
        node: NodeId,
        role: NodeRole,
    },
    /// The set of voters has changed. Written by the log itself and never refused.
    Membership(Membership),
    /// Adds or updates a host.
    SetHost {
        host: HostId,
        spec: HostSpec,
    },
    /// Says how many of the hub's sites a node can watch. Sites beyond the lowest of these limits get no standby at a node.
    LimitWatchedSites {
        host: HostId,
        sites_max: u32,
    },
    /// Revokes a host permanently.
    RevokeHost {
        host: HostId,
    },
    /// Adds or updates a site. The host of its own recorder can't be changed.
    SetSite {
        site: SiteId,
        /// How it is to be treated.
        spec: SiteSpec,
    },
    /// Revokes the certificates of a site's machine, both for the site itself and as a standby for other
    /// sites. The site remains.
    RevokeSite {
        site: SiteId,
        /// Certificates issued up to this time, and all that the site has used, are revoked. `None` revokes
        /// the site permanently: its name can't be used again.
        #[serde(default)]
        until: Option<UnixMicros>,
    },
    /// Takes a site out of service: it has no standby, and its certificates are revoked. Its footage and
    /// holds are kept. A machine with a new certificate puts it back into service.
    RemoveSite {
        site: SiteId,
        /// Certificates issued up to this time, and all that the site has used, are revoked.
        until: UnixMicros,
        by: OperatorName,
        reason: String,
    },
    /// Allows the site's present machine to fetch what earlier machines recorded.
    AllowRestore {
        site: SiteId,
        /// Which machine, and until when.
        approval: RestoreApproval,
    },
    EndRestore {
        site: SiteId,
        by: OperatorName,
    },
    /// The site has a new configuration.
    SetSiteConfig {
        site: SiteId,
        /// Numbered by the site; see [`ConfigVersion`](super::ConfigVersion).
        revision: u64,
        cameras: BTreeMap<CameraId, CameraSpec>,
        /// The revision since which the oldest of their passwords has been in use: 0 if unknown, `None` if
        /// they have no passwords.
        #[serde(default)]
        log_ins_since: Option<u64>,
        /// When the certificate was issued that the site's machine showed.
        #[serde(default)]
        certificate: UnixMicros,
    },
    /// Hosts at the site's location that may record for it in addition to its standby, as configured at the
    /// site.
    SetColocatedHosts {
        site: SiteId,
        /// All of them, as hosts.
        hosts: BTreeSet<HostId>,
    },
    /// Whether footage arrives from a colocated host that claims to record for the site.
    ReportFootage {
        site: SiteId,
        host: HostId,
        /// If not, its heartbeats for this site are ignored, and it can't be its standby.
        arrives: bool,
    },
    /// A change of the site's cameras, or the site's answer to one.
    Cameras {
        site: SiteId,
        command: Box<MirrorCommand>,
    },
    /// An operator accepts that the site's line is this thin, or (`None`) no longer does.
    AcceptLine {
        site: SiteId,
        shortfall: Option<catalog::line::LineShortfall>,
    },
    /// Which drills the site allows.
    AllowDrills {
        site: SiteId,
        allowed: DrillPolicy,
    },
    /// Sets the node that keeps the site's vault.
    SetVault {
        site: SiteId,
        node: NodeId,
    },
    /// Gives the site another keeper, also if it is out of service. Its footage stays where it is, and the former
    /// keeper is noted as having some.
    MoveVault {
        site: SiteId,
        /// The keeper under which this was decided.
        from: NodeId,
        to: NodeId,
    },
    /// Gives sites of one keeper to other nodes, all or none. Refused if `from` no longer keeps one of them.
    MoveVaults {
        from: NodeId,
        sites: BTreeMap<SiteId, VaultMove>,
        reason: MoveReason,
    },
    /// A node other than the keeper has footage of the site that the keeper may lack, or (`None`) no longer has.
    SetElsewhere {
        site: SiteId,
        node: NodeId,
        period: Option<FootagePeriod>,
    },
    Losses(LossCommand),
    Encryption(EncryptionCommand),
    /// Assigns the site's standby host and reserves capacity there, or (`None`) removes the assignment.
    AssignStandby {
        site: SiteId,
        host: Option<HostId>,
    },
    /// From now on, a takeover in room that sites share ends those of lower priorities if it needs their room.
    ShareRoomByPriority,
    /// Protects footage from deletion. The log index of the entry is the id of the hold.
    PlaceHold {
        site: SiteId,
        /// The footage to keep, until when, and why.
        order: HoldSpec,
    },
    ReleaseHold {
        site: SiteId,
        hold: HoldId,
        by: OperatorName,
    },
    /// The site confirms that it has durably stored exactly these holds.
    ConfirmHolds {
        site: SiteId,
        digest: [u8; 16],
    },
    /// Removes a hold whose end has passed.
    ExpireHold {
        site: SiteId,
        hold: HoldId,
    },
    /// A site's keeper asks for approval to delete footage from the object store.
    Expire(Box<Expire>),
    /// All of the changes are made, or none.
    ChangeRetention {
        changes: Vec<RetentionChange>,
        by: OperatorName,
    },

    /// Opens a round: all voters are asked whether a recorder is silent.
    OpenRound {
        site: SiteId,
        /// The host of the recorder in question.
        holder: HostId,
        /// The candidate host's report about the cameras, so that every voter can apply the short timeout.
        answers: Option<CameraProbeResults>,
    },
    /// A voter's vote: the recorder has been silent for long enough.
    VoteSilent {
        site: SiteId,
        round: VoteRound,
        /// Must be the node that proposes the command.
        voter: NodeId,
        quiet: ObservedSilence,
    },
    /// A voter's vote: it heard a heartbeat after the round was opened. Closes the round.
    VoteHeard {
        site: SiteId,
        round: VoteRound,
        voter: NodeId,
        path: PathId,
    },
    /// Acts on the result of a round.
    Verdict(RoundVerdict),

    /// Announces that the recorder will be silent, or that this is over.
    SetPlannedOutage {
        site: SiteId,
        /// `None` ends the planned outage.
        plan: Option<PlannedOutage>,
    },
    /// The standby takes over without a vote: because of a planned outage, or at an operator's request.
    TakeOver {
        site: SiteId,
        /// The epoch under which this was decided.
        expected: Epoch,
        host: HostId,
        reason: TakeoverReason,
    },
    /// The site's own recorder is heard again while a standby has authority.
    MarkHealing {
        site: SiteId,
        expected: Epoch,
    },
    /// The site's own recorder, which had come back, is silent again.
    MarkRelapsed {
        site: SiteId,
        expected: Epoch,
    },
    /// Begins to return authority to the site: site and standby record in parallel.
    BeginFailback {
        site: SiteId,
        expected: Epoch,
        /// The operator who asked for it, if any.
        by: Option<OperatorName>,
    },
    CompleteFailback(FailbackCompletion),
    /// The standby records these cameras as well, since the site's recorder is running but records nothing of
    /// them. Authority stays at the site.
    AssistCameras {
        site: SiteId,
        /// Replaces the previous set; an empty set ends the assistance.
        cameras: BTreeSet<CameraId>,
    },
    /// The standby releases cameras that the site can't get while the standby records them, or takes them
    /// back.
    HandOverCameras {
        site: SiteId,
        expected: Epoch,
        cameras: BTreeMap<CameraId, CameraHandoverState>,
    },

    /// Begins a drill: a simulated failure of the site.
    BeginDrill {
        site: SiteId,
        order: DrillSpec,
    },
    /// Ends the simulated failure: the site comes back.
    EndSimulatedFailure {
        site: SiteId,
        /// The log index of the entry that began the drill.
        drill: u64,
        /// The operator who ended it early; `None` if its time has passed.
        by: Option<OperatorName>,
    },
    /// Closes the drill: the site has its authority back, or the time for that has passed.
    FinishDrill {
        site: SiteId,
        /// The log index of the entry that began the drill.
        drill: u64,
    },
    /// Records the result of a drill.
    RecordDrillResult {
        site: SiteId,
        /// The log index of the entry that began the drill.
        drill: u64,
        /// Whether everything happened as expected.
        passed: bool,
        /// The node that measured it and keeps the report; `None` if no node reported.
        #[serde(default)]
        node: Option<NodeId>,
    },

    /// Too many sites became unreachable at once: no standby is armed for them, and an operator is alerted.
    Freeze {
        sites: BTreeSet<SiteId>,
        total_sites: usize,
    },
    Unfreeze {
        sites: BTreeSet<SiteId>,
        /// The operator who ended it; `None` if the sites came back.
        by: Option<OperatorName>,
    },

    /// The log was restored from a backup: begins a new generation above all epochs seen before.
    BeginGeneration {
        /// The highest generation that any site has shown.
        seen: crate::epoch::Generation,
        salt: u64,
    },
    /// The log has lost a part of its past, or a person has checked what that has reopened.
    Review(ReviewCommand),
    /// A site has shown an epoch that this log never issued.
    ReportForeignEpoch {
        site: SiteId,
        epoch: Epoch,
        salt: u64,
    },
    /// A change of join tokens, or a machine that joins.
    Join(JoinCommand),
    /// A change of accounts, API tokens or labels.
    Accounts(AccountCommand),
    Issuers(IssuerCommand),
    Alerts(Box<AlertCommand>),
    Cases(Box<CaseCommand>),
    /// A change of profiles and of the sites' settings, or a site's answer to one.
    Fleet(Box<FleetCommand>),
    /// The object store begins, or its keys change.
    StoreKeys(StoreKeyCommand),
    /// A change of retention, replication policies or fetches.
    Storage(StorageCommand),
    Updates(Box<UpdateCommand>),
    Waits(WaitCommand),
    /// An operator has checked the holds: vaults may delete footage again.
    ConfirmDeletion {
        by: OperatorName,
    },
    /// All nodes read this format, and later entries may use it. Written by the log itself.
    RaiseFormat {
        format: LogFormat,
    },
}

impl ControlCommand {
    /// Checks that a node only votes for itself, and doesn't change the voters directly.
    pub fn check_proposer(&self, from: NodeId) -> Result<(), String> {
        match self {
            Self::Membership(_) => Err("voters are changed by adding or removing nodes".to_owned()),
            Self::RaiseFormat { .. } => Err("the log raises its format by itself".to_owned()),
            Self::VoteSilent { voter, .. } | Self::VoteHeard { voter, .. } if *voter != from => {
                Err(format!("only {voter} may send this vote"))
            }
            Self::Expire(expire) if expire.keeper != from => {
                Err(format!("only {} may ask for this approval", expire.keeper))
            }
            Self::StoreKeys(
                StoreKeyCommand::Request { node, .. } | StoreKeyCommand::Recover { node, .. },
            ) if *node != from => Err(format!("only {node} may tell its public key")),
            Self::Verdict(verdict) if verdict.proposer != from => {
                Err(format!("only {} may propose this verdict", verdict.proposer))
            }
            Self::Storage(StorageCommand::SetRetention { node, .. }) if *node != from => {
                Err(format!("only {node} may tell its retention"))
            }
            Self::Waits(WaitCommand::Configure { node, .. }) if *node != from => {
                Err(format!("only {node} may tell its wait"))
            }
            _ => Ok(()),
        }
    }

    /// The site that the command is about, if it is about a single one.
    pub fn site(&self) -> Option<&SiteId> {
        match self {
            Self::SetSite { site, .. }
            | Self::RevokeSite { site, .. }
            | Self::RemoveSite { site, .. }
            | Self::AllowRestore { site, .. }
            | Self::EndRestore { site, .. }
            | Self::ReportFootage { site, .. }
            | Self::SetSiteConfig { site, .. }
            | Self::SetColocatedHosts { site, .. }
            | Self::Cameras { site, .. }
            | Self::AcceptLine { site, .. }
            | Self::AllowDrills { site, .. }
            | Self::SetVault { site, .. }
            | Self::MoveVault { site, .. }
            | Self::SetElsewhere { site, .. }
            | Self::Losses(LossCommand::Disk { site, .. })
            | Self::AssignStandby { site, .. }
            | Self::PlaceHold { site, .. }
            | Self::ReleaseHold { site, .. }
            | Self::ConfirmHolds { site, .. }
            | Self::ExpireHold { site, .. }
            | Self::OpenRound { site, .. }
            | Self::VoteSilent { site, .. }
            | Self::VoteHeard { site, .. }
            | Self::Verdict(RoundVerdict { site, .. })
            | Self::SetPlannedOutage { site, .. }
            | Self::TakeOver { site, .. }
            | Self::MarkHealing { site, .. }
            | Self::MarkRelapsed { site, .. }
            | Self::BeginFailback { site, .. }
            | Self::CompleteFailback(FailbackCompletion { site, .. })
            | Self::AssistCameras { site, .. }
            | Self::HandOverCameras { site, .. }
            | Self::BeginDrill { site, .. }
            | Self::EndSimulatedFailure { site, .. }
            | Self::FinishDrill { site, .. }
            | Self::RecordDrillResult { site, .. }
            | Self::ReportForeignEpoch { site, .. } => Some(site),
            Self::Expire(expire) => Some(&expire.site),
            Self::AddNode { .. }
            | Self::ChangeRetention { .. }
            | Self::Membership(_)
            | Self::SetHost { .. }
            | Self::LimitWatchedSites { .. }
            | Self::RevokeHost { .. }
            | Self::MoveVaults { .. }
            | Self::Losses(LossCommand::Node { .. })
            | Self::Encryption(_)
            | Self::Join(_)
            | Self::ShareRoomByPriority
            | Self::Freeze { .. }
            | Self::Unfreeze { .. }
            | Self::BeginGeneration { .. }
            | Self::Review(_)
            | Self::Accounts(_)
            | Self::StoreKeys(_)
            | Self::Issuers(_)
            | Self::Alerts(_)
            | Self::Cases(_)
            | Self::Fleet(_)
            | Self::Storage(_)
            | Self::Updates(_)
            | Self::Waits(_)
            | Self::ConfirmDeletion { .. }
            | Self::RaiseFormat { .. } => None,
        }
    }
}

/// Acts on the result of a round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoundVerdict {
    pub site: SiteId,
    /// The round that it is based on.
    pub round: VoteRound,
    /// The epoch under which it was decided.
    pub expected: Epoch,
    /// The proposer. It counts as silent only if it voted so, like any other node.
    pub proposer: NodeId,
    pub finding: RoundOutcome,
}

/// The result of a round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RoundOutcome {
    /// The site's cameras answer the standby's host: it takes over with a new epoch.
    RecorderLost {
        /// The report of the host that takes over.
        answers: CameraProbeResults,
    },
    /// The cameras don't answer either: a standby is armed and keeps trying to reach them. Authority stays at
    /// the site.
    SiteDark {
        /// The host to arm, if one is available.
        host: Option<HostId>,
    },
}

/// An announced outage of a site's recorder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlannedOutage {
    /// Declared by an operator.
    Maintenance { until: UnixMicros, by: OperatorName },
    #[serde(rename = "Bye")]
    Goodbye {
        origin: OriginId,
        #[serde(rename = "bye")]
        goodbye: ShutdownNotice,
    },
}

impl PlannedOutage {
    pub fn is_update(&self) -> bool {
        matches!(self, Self::Goodbye { goodbye: ShutdownNotice::Update, .. })
    }
}

/// Why a standby takes over without a vote.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TakeoverReason {
    /// A planned outage is recorded in the log.
    Planned,
    /// An operator requested it. Authority is returned only at an operator's request.
    Person { by: OperatorName, reason: String },
}

/// A camera that the site can't get while the standby records it, probably because it serves one client only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CameraHandoverState {
    /// The standby has released it, so that the site can record it.
    #[serde(rename = "ToSite")]
    ReleasedToSite,
    /// The site didn't get it, so the standby records it again.
    TakenBack,
}

/// Returns authority to the site's own recorder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailbackCompletion {
    pub site: SiteId,
    pub expected: Epoch,
    /// The cameras that the standby is recording now; `None` if the standby is silent.
    pub standby_cameras: Option<BTreeSet<CameraId>>,
    /// Keyframes of each camera that both have recorded since the failback began.
    pub overlap_keyframes: BTreeMap<CameraId, u64>,
    /// For how long the standby has been silent.
    pub standby_silent_for: Duration,
}
