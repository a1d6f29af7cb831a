//! The state of the control log. Every replica computes the same one. Names in `serde(rename)` are those of
//! the HTTP API.

mod certificates;
mod domains;
mod holds;
mod hosts;
mod keepers;
mod pairs;

pub use hosts::StandbyFootageRejection;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use access::Accounts;
use catalog::CatalogMirror;
use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use super::alerts::AlertRecord;
use super::cases::CaseRegistry;
use super::certificate::RestoreApproval;
use super::command::{CameraHandoverState, PlannedOutage};
use super::decision::{AuthorityDecision, AuthorityReason, GaveWay};
use super::drill::{Drill, DrillKind, DrillPolicy, LastDrill};
use super::encryption::EncryptionRecord;
use super::expiry::SiteExpiry;
use super::fleet::FleetRecord;
use super::footage_period::FootagePeriod;
use super::format::LogFormat;
use super::hold::{Hold, HoldId};
use super::hosts::{HostRecord, Hosts};
use super::issuers::IssuerRegistry;
use super::join::JoinRegistry;
use super::log_position::LogPosition;
use super::losses::SiteLosses;
use super::membership::{Membership, NodeRole};
use super::operator::OperatorName;
use super::retention::RetentionRules;
use super::review::Review;
use super::spec::{CameraSpec, FailbackPolicy, RecordingLoad, SiteSpec, StandbyTier};
use super::storage::StorageRules;
use super::store_keys::StoreRecord;
use super::updates::UpdateRegistry;
use super::waits::Waits;
use crate::authority::{AuthorityState, StandbyMode};
use crate::detector::ObservedSilence;
use crate::epoch::{Epoch, Generation, Term, VoteRound};
use crate::ids::{CameraId, HostId, NodeId, SiteId};
use crate::mutant::BugInjection;

/// The control log's state. [`ControlState::apply`] is the only way to change it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControlState {
    pub(super) at: Option<LogPosition>,
    pub(super) generation: Generation,
    pub(super) membership: Membership,
    pub(super) nodes: BTreeMap<NodeId, NodeRecord>,
    // Copied for every log entry, so unchanged parts are shared.
    pub(super) hosts: Arc<Hosts>,
    pub(super) sites: BTreeMap<SiteId, Arc<SiteRecord>>,
    #[serde(default)]
    pub(super) camera_catalogs: Arc<BTreeMap<SiteId, Arc<CatalogMirror>>>,
    pub(super) frozen: BTreeSet<SiteId>,
    /// In room that sites share, a lower priority gives way to a higher one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) room_by_priority: bool,
    pub(super) deletion_suspended: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) review: Option<Arc<Review>>,
    #[serde(default, skip_serializing_if = "RetentionRules::is_empty")]
    pub(super) retention_rules: Arc<RetentionRules>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) expiry: Arc<BTreeMap<SiteId, Arc<SiteExpiry>>>,
    #[serde(default)]
    pub(super) accounts: Arc<Accounts>,
    #[serde(default)]
    pub(super) lineage: Option<ControlLogId>,
    #[serde(default)]
    pub(super) joins: Arc<JoinRegistry>,
    #[serde(default, skip_serializing_if = "FleetRecord::is_empty")]
    pub(super) fleet: Arc<FleetRecord>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) store: Option<Arc<StoreRecord>>,
    #[serde(default, skip_serializing_if = "IssuerRegistry::is_empty")]
    pub(super) issuers: Arc<IssuerRegistry>,
    #[serde(default, skip_serializing_if = "AlertRecord::is_empty")]
    pub(super) alerts: Arc<AlertRecord>,
    #[serde(default, skip_serializing_if = "CaseRegistry::is_empty")]
    pub(super) cases: Arc<CaseRegistry>,
    #[serde(default, skip_serializing_if = "StorageRules::is_empty")]
    pub(super) storage: Arc<StorageRules>,
    #[serde(default, skip_serializing_if = "UpdateRegistry::is_empty")]
    pub(super) updates: Arc<UpdateRegistry>,
    #[serde(default, skip_serializing_if = "Waits::is_empty")]
    pub(super) waits: Arc<Waits>,
    #[serde(default, skip_serializing_if = "EncryptionRecord::is_empty")]
    pub(super) encryption: Arc<EncryptionRecord>,
    #[serde(default, skip_serializing_if = "LogFormat::is_first")]
    pub(super) format: LogFormat,
    #[serde(skip)]
    pub(super) rules: BugInjection,
}

/// Identifies a control log. A log that was restored from a backup keeps its lineage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControlLogId(pub u64);

/// A hub node. Records are never removed, so that ids are not reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    pub role: NodeRole,
    /// It was removed from the voters. Its votes never count again.
    pub removed: bool,
}

impl NodeRecord {
    /// Whether it can keep vaults and run standbys.
    pub fn can_store_footage(&self) -> bool {
        self.role == NodeRole::Full && !self.removed
    }
}

/// A site and who records it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteRecord {
    /// How it is to be treated.
    pub spec: SiteSpec,
    /// The revision of the site's present configuration; 0 before the first one.
    pub revision: u64,
    pub cameras: BTreeMap<CameraId, CameraSpec>,
    pub epoch: Epoch,
    /// Who has authority over its recorder.
    #[serde(rename = "life")]
    pub authority: AuthorityState,
    /// The open round, if any.
    pub round: Option<OpenRound>,
    /// The host that would take over next, with capacity reserved for it.
    pub placement: Option<HostId>,
    /// Set if it has had no standby since its last one gave its room to a site of higher priority.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gave_way: Option<GaveWay>,
    /// Its keeper: the node that it uploads to.
    pub vault: Option<NodeId>,
    /// The other nodes that have footage of it which the keeper may lack: former keepers, and nodes whose standby's
    /// footage isn't forwarded yet.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub elsewhere: BTreeMap<NodeId, FootagePeriod>,
    #[serde(default, skip_serializing_if = "SiteLosses::is_empty")]
    pub losses: SiteLosses,
    /// The limits by which they keep their copies. A pair that is made again with shorter ones waits.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub former_partners: BTreeMap<SiteId, catalog::keep::Keep>,
    /// The hub has moved it off a failed keeper, and may move it again to even out the load. An operator's move ends that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub displaced: bool,
    /// How thin an operator has accepted its line to be. Only the status depends on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted_line: Option<catalog::line::LineShortfall>,
    #[serde(rename = "plan")]
    pub planned_outage: Option<PlannedOutage>,
    /// An operator moved authority, so only an operator returns it.
    pub pinned: bool,
    /// Set while authority is being returned to the site.
    #[serde(rename = "giving_back")]
    pub failback: Option<Failback>,
    /// Cameras that the standby records because the site's running recorder records nothing of them.
    pub assisted: BTreeSet<CameraId>,
    /// Cameras that the standby with authority has released to the site, or taken back.
    #[serde(default)]
    pub handed_over: BTreeMap<CameraId, CameraHandoverState>,
    /// All its certificates are revoked, and it has no standby. After a removal a new certificate puts it
    /// back into service.
    pub revoked: bool,
    /// Set while the site is out of service.
    #[serde(default)]
    pub removed: Option<RemovedSite>,
    /// The last change of authority or arming of a standby.
    #[serde(rename = "why")]
    pub last_decision: Option<Box<AuthorityDecision>>,
    #[serde(default)]
    pub drill: Option<Box<Drill>>,
    /// The last drill of each kind.
    #[serde(default)]
    #[serde(rename = "drilled")]
    pub last_drills: BTreeMap<DrillKind, LastDrill>,
    /// When the last passed drill began, by the leader's wall clock.
    #[serde(default)]
    #[serde(rename = "last_good_drill")]
    pub last_passed_drill: Option<UnixMicros>,
    /// Holds in force, and released ones that the site has not confirmed yet.
    #[serde(default)]
    pub holds: BTreeMap<HoldId, Hold>,
    /// Released holds that still bind, as they were before, while their release [waits](super::waits).
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub spared_holds: BTreeMap<HoldId, Hold>,
    /// The footage that requests for approval keep. They bind like holds, but no list shows them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub request_holds: BTreeMap<HoldId, super::hold::HoldSpec>,
    /// The log index of the last change of its holds.
    #[serde(default)]
    pub holds_revision: u64,
    /// All hosts that ever were its standby. Footage from them is accepted.
    #[serde(default)]
    #[serde(rename = "hosted")]
    pub past_standbys: BTreeSet<HostId>,
    /// The revision since which the oldest password of its cameras has been in use; `None` if they have no
    /// passwords.
    #[serde(default)]
    pub log_ins_since: Option<u64>,
    /// Revoked hosts that may know the passwords of its cameras.
    #[serde(default)]
    #[serde(rename = "exposed")]
    pub exposed_passwords: Option<RevokedHostsWithPasswords>,
    /// Hosts at the same location that may record for it, as configured at the site.
    #[serde(default)]
    #[serde(rename = "neighbours")]
    pub colocated_hosts: BTreeSet<HostId>,
    /// The drills that its configuration allows.
    #[serde(default)]
    #[serde(rename = "drills")]
    pub drills_allowed: DrillPolicy,
    /// The load that is reserved for it on each host.
    #[serde(default)]
    pub reserved: BTreeMap<HostId, RecordingLoad>,
    /// When the certificate was issued that its configuration came with.
    #[serde(default)]
    pub certificate: UnixMicros,
    /// Certificates issued up to this time are revoked.
    #[serde(default)]
    pub revoked_until: Option<UnixMicros>,
    /// Colocated hosts that claim to record for it although no footage arrives. Their heartbeats are ignored.
    #[serde(default)]
    #[serde(rename = "no_footage_from")]
    pub hosts_without_footage: BTreeSet<HostId>,
    /// Allows its machine to fetch what earlier machines recorded.
    #[serde(default)]
    #[serde(rename = "restore")]
    pub restore_approval: Option<RestoreApproval>,
}

/// Revoked hosts that may know a site's camera passwords.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokedHostsWithPasswords {
    pub hosts: BTreeSet<HostId>,
    /// The site's revision when the last of them was revoked. They don't know passwords introduced later.
    pub revision: u64,
}

/// Details of a site that was taken out of service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovedSite {
    /// When, by the leader's wall clock.
    pub at: UnixMicros,
    /// The person who removed it.
    pub by: OperatorName,
    pub reason: String,
}

/// A failback in progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failback {
    /// The log index of the command that began it. A standby that has applied it starts no further camera.
    pub index: u64,
    /// The person who asked, if it was one.
    pub by: Option<OperatorName>,
}

/// An open vote on whether a recorder is silent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenRound {
    pub round: VoteRound,
    /// The term in which it was opened.
    pub term: Term,
    pub holder: HostId,
    /// The voters that heard nothing, and for how long.
    pub silent: BTreeMap<NodeId, ObservedSilence>,
}

impl OpenRound {
    /// The voters that heard nothing.
    pub fn voters(&self) -> BTreeSet<NodeId> {
        self.silent.keys().copied().collect()
    }
}

impl SiteRecord {
    /// The host that has authority over the recorder.
    pub fn holder(&self) -> &HostId {
        self.authority.delegated_to().unwrap_or(&self.spec.home)
    }

    /// Whether the host is its present or its next standby.
    pub fn is_current_or_next_standby(&self, host: &HostId) -> bool {
        self.authority.standby_host() == Some(host) || self.placement.as_ref() == Some(host)
    }

    /// The host that would take over next. Its reports about the cameras are used in decisions.
    pub fn candidate(&self) -> Option<&HostId> {
        self.placement.as_ref()
    }

    /// Whether the result of this round was acted on already.
    pub fn has_acted_on(&self, round: VoteRound) -> bool {
        let ground = self.last_decision.as_ref().map(|why| &why.reason);
        matches!(ground, Some(AuthorityReason::RecorderSilent(silence)) if silence.round == round)
    }

    /// Whether colocated hosts should record for it, in addition to the host with authority: from the first
    /// doubt about its own recorder until that has authority again.
    pub fn wants_colocated_recording(&self) -> bool {
        !self.revoked && (self.authority != AuthorityState::Home || self.planned_outage.is_some())
    }

    /// Whether this colocated host should record for it. If it is the site's standby, it also records when a
    /// standby does.
    pub fn wants_recording_by(&self, host: &HostId) -> bool {
        let stands_by = self.placement.as_ref() == Some(host) && !self.revoked;
        let always = self.spec.tier == StandbyTier::Hot || !self.assisted.is_empty();
        self.wants_colocated_recording() || (stands_by && always)
    }

    /// The log index of the last change of what its standby has to do.
    pub fn standby_changed_at(&self) -> u64 {
        let why = self.last_decision.as_ref().map_or(0, |why| why.index);
        why.max(self.failback.as_ref().map_or(0, |giving| giving.index))
    }

    /// Whether a standby has authority only because the site's recorder was updated.
    pub fn is_away_for_update(&self) -> bool {
        let reason = self.last_decision.as_ref().map(|decision| &decision.reason);
        matches!(reason, Some(AuthorityReason::PlannedOutage(plan)) if plan.is_update())
    }

    /// The policy is for failures. After an update the site always gets its cameras back, or it could never show that it records
    /// those that serve only one client.
    pub fn fails_back_by_itself(&self) -> bool {
        let is_automatic = matches!(self.spec.failback, FailbackPolicy::Automatic { .. });
        (is_automatic || self.is_away_for_update()) && !self.pinned
    }

    /// The host that stands in for it, or else the one that would.
    pub fn present_or_next_standby(&self) -> Option<&HostId> {
        self.authority.standby_host().or(self.placement.as_ref())
    }

    /// Whether a standby records some of its cameras for a reason that passes: a takeover, a drill or a camera that it can't reach.
    pub fn standby_records_for_now(&self) -> bool {
        self.is_taken_over() || self.drill.is_some() || !self.assisted.is_empty()
    }

    /// Whether a standby has authority.
    pub fn is_taken_over(&self) -> bool {
        self.authority.delegated_to().is_some()
    }

    /// Whether a drill simulates that its cameras can't be reached.
    pub fn simulates_unreachable_cameras(&self) -> bool {
        self.drill.as_ref().is_some_and(|drill| drill.order.kind.simulates_unreachable_cameras())
    }

    /// Whether a standby is armed.
    pub fn is_armed(&self) -> bool {
        matches!(self.authority, AuthorityState::Standby { mode: StandbyMode::Armed, .. })
    }
}

impl ControlState {
    /// The initial state of a new log with these nodes.
    pub fn with_initial_nodes(nodes: impl IntoIterator<Item = (NodeId, NodeRole)>) -> Self {
        let nodes = nodes.into_iter().map(|(id, role)| (id, NodeRecord { role, removed: false })).collect();
        Self { nodes, ..Self::default() }
    }

    /// Sets the log's lineage, unless it has one.
    pub fn set_lineage(&mut self, lineage: ControlLogId) {
        self.lineage.get_or_insert(lineage);
    }

    /// `None` before the log was founded.
    pub fn lineage(&self) -> Option<ControlLogId> {
        self.lineage
    }

    /// The voters at this point of the log.
    pub fn membership(&self) -> &Membership {
        &self.membership
    }

    /// Every node id ever given.
    pub fn nodes(&self) -> &BTreeMap<NodeId, NodeRecord> {
        &self.nodes
    }

    pub fn hosts(&self) -> &BTreeMap<HostId, HostRecord> {
        &self.hosts
    }

    pub fn sites(&self) -> &BTreeMap<SiteId, Arc<SiteRecord>> {
        &self.sites
    }

    pub fn site(&self, site: &SiteId) -> Option<&SiteRecord> {
        self.sites.get(site).map(Arc::as_ref)
    }

    /// The sites that are new, gone or different since `earlier`, and perhaps some more. It is quick, since copies of the state share
    /// the records of the others.
    pub fn sites_changed_since<'a>(&'a self, earlier: &'a Self) -> Vec<&'a SiteId> {
        let (mut before, mut changed) = (earlier.sites.iter().peekable(), Vec::new());
        for (name, record) in &self.sites {
            while before.next_if(|(_, known)| Arc::ptr_eq(known, record)).is_none() {
                let Some((outdated, _)) = before.next_if(|(known, _)| *known <= name) else {
                    changed.push(name);
                    break;
                };
                changed.push(outdated);
            }
        }
        changed.extend(before.map(|(gone, _)| gone));
        changed.dedup();
        changed
    }

    /// Whether the hub's nodes are what they were in `earlier`, also as hosts.
    pub fn has_nodes_of(&self, earlier: &Self) -> bool {
        self.nodes == earlier.nodes && self.hosts.nodes().eq(earlier.hosts.nodes())
    }

    /// The cameras that were set up through the API, and changes that wait for their sites.
    pub fn camera_catalogs(&self) -> &Arc<BTreeMap<SiteId, Arc<CatalogMirror>>> {
        &self.camera_catalogs
    }

    /// Sites for which no standby is armed until an operator has unfrozen them or they come back.
    pub fn frozen(&self) -> &BTreeSet<SiteId> {
        &self.frozen
    }

    /// Whether vaults must not delete footage until an operator has confirmed the holds.
    pub fn deletion_suspended(&self) -> bool {
        self.deletion_suspended
    }

    /// The accounts, API tokens and labels of the hub.
    pub fn accounts(&self) -> &Arc<Accounts> {
        &self.accounts
    }

    /// Like [`Self::for_sealed_backup`], and without the secrets of second factors.
    #[must_use]
    pub fn for_backup(&self) -> Self {
        let mut copy = self.for_sealed_backup();
        Arc::make_mut(&mut copy.accounts).forget_totp_secrets();
        copy
    }

    /// A copy without the keys with which sessions could be forged and camera passwords read.
    #[must_use]
    pub fn for_sealed_backup(&self) -> Self {
        let mut copy = self.clone();
        Arc::make_mut(&mut copy.accounts).forget_session_key();
        Arc::make_mut(&mut copy.fleet).key = None;
        copy
    }

    pub fn fleet(&self) -> &Arc<FleetRecord> {
        &self.fleet
    }

    pub fn encryption(&self) -> &Arc<EncryptionRecord> {
        &self.encryption
    }

    pub fn alerts(&self) -> &Arc<AlertRecord> {
        &self.alerts
    }

    pub fn issuers(&self) -> &Arc<IssuerRegistry> {
        &self.issuers
    }

    pub fn storage(&self) -> &Arc<StorageRules> {
        &self.storage
    }

    pub fn joins(&self) -> &Arc<JoinRegistry> {
        &self.joins
    }

    /// What a node must be able to read.
    pub fn format(&self) -> LogFormat {
        self.format
    }

    /// Which history this is.
    pub fn generation(&self) -> Generation {
        self.generation
    }

    /// The last command applied.
    pub fn at(&self) -> Option<LogPosition> {
        self.at
    }

    /// The same state with a rule switched off, for the simulator.
    pub fn with_injected_bug(self, rules: BugInjection) -> Self {
        Self { rules, ..self }
    }
}
