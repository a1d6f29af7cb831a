//! The control log as the API shows it.

use std::collections::{BTreeMap, BTreeSet};

use api::status::{ExposedCameraPasswords, GatewayStatus, SiteRecording, StandbyCamera};
use control_log::ReplicaStatus;
use decide::authority::{AuthorityStage, AuthorityState};
use decide::control::{
    Drill, HostRecord, PlannedOutage, RemovedSite, RestoreApproval, SiteRecord, StandbyTier,
};
use decide::quorum::{SiteVerdict, VerdictReport};
use decide::standby::StandbyReadiness;
use decide::{CameraId, HostId, NodeId, SiteId};
use serde::Serialize;
use utoipa::ToSchema;
use wire::UnixMicros;

use super::evidence::{EvidenceStep, evidence};
use super::history::Decision;
use super::testimony::GatewayTestimony;
use super::{Quorum, schemas};
use crate::sites::ColocatedRecording;
use crate::standby::CameraProtection;

#[derive(Serialize, ToSchema)]
pub(super) struct SiteExplanation {
    #[schema(value_type = String)]
    site: SiteId,
    /// What led to the current state, oldest first.
    evidence: Vec<EvidenceStep>,
    recording: SiteRecording,
    #[schema(value_type = schemas::SiteRecord)]
    known: SiteRecord,
    /// Many sites went silent at once, so no standby is armed automatically.
    frozen: bool,
    verdict: Option<CurrentVerdict>,
    /// The gateways that this node hears, as witnesses of the recorder.
    witnesses: Vec<GatewayTestimony>,
    /// Machines at the same location, by host.
    #[schema(value_type = BTreeMap<String, ColocatedRecording>)]
    beside: BTreeMap<HostId, ColocatedRecording>,
    /// By `SITE/CAMERA`. Empty if the standby runs on another hub node.
    #[schema(value_type = BTreeMap<String, schemas::StandbyReadiness>)]
    protection: BTreeMap<CameraId, StandbyReadiness>,
    /// The same, with reasons.
    #[schema(value_type = BTreeMap<String, StandbyCamera>)]
    standby_cameras: BTreeMap<CameraId, StandbyCamera>,
    gateways: Vec<GatewayStatus>,
    /// The site has no gateway, and the standby can't reach some of its cameras.
    needs_gateway: bool,
    /// Recent entries of the control log about this site.
    decided: Vec<Decision>,
    quorum: String,
}

#[derive(Serialize, ToSchema)]
pub(super) struct CurrentVerdict {
    #[schema(value_type = i64)]
    since_us: UnixMicros,
    #[schema(value_type = schemas::VerdictReport)]
    telling: VerdictReport,
}

#[derive(Serialize, ToSchema)]
pub(super) struct ControlState {
    quorum: String,
    #[schema(value_type = schemas::LogStatus)]
    log: ReplicaStatus,
    #[schema(value_type = BTreeMap<String, schemas::HostRecord>)]
    hosts: BTreeMap<HostId, HostRecord>,
    #[schema(value_type = BTreeMap<String, ControlledSite>)]
    sites: BTreeMap<SiteId, ControlledSite>,
    #[schema(value_type = Vec<String>)]
    frozen: BTreeSet<SiteId>,
    deletion_suspended: bool,
}

#[derive(Serialize, ToSchema)]
pub(super) struct ControlledSite {
    #[schema(value_type = schemas::AuthorityState)]
    life: AuthorityState,
    #[schema(value_type = schemas::AuthorityStage)]
    stage: AuthorityStage,
    epoch: String,
    /// The host with authority.
    #[schema(value_type = String)]
    holder: HostId,
    /// The host that would take over.
    #[schema(value_type = Option<String>)]
    placement: Option<HostId>,
    #[schema(value_type = Option<schemas::SiteVerdict>)]
    verdict: Option<SiteVerdict>,
    #[schema(value_type = schemas::Tier)]
    tier: StandbyTier,
    #[schema(value_type = Option<schemas::PlannedOutage>)]
    plan: Option<PlannedOutage>,
    #[schema(value_type = Option<schemas::RunningDrill>)]
    drill: Option<Drill>,
    pinned: bool,
    #[schema(value_type = Option<u64>)]
    vault: Option<NodeId>,
    #[schema(value_type = BTreeMap<String, schemas::StandbyReadiness>)]
    protection: BTreeMap<CameraId, StandbyReadiness>,
    new_passwords: Option<ExposedCameraPasswords>,
    /// When its certificate was issued.
    #[schema(value_type = i64)]
    certificate_us: UnixMicros,
    /// Certificates issued up to this time are revoked.
    #[schema(value_type = Option<i64>)]
    revoked_until_us: Option<UnixMicros>,
    #[schema(value_type = Option<schemas::RestoreApproval>)]
    restore: Option<RestoreApproval>,
    revoked: bool,
    #[schema(value_type = Option<api::status::SiteRemoval>)]
    removed: Option<RemovedSite>,
}

impl Quorum {
    /// `None` if the site is not in the control log.
    pub(super) fn explain(&self, site: &SiteId) -> Option<SiteExplanation> {
        let state = self.log().state();
        let known = state.site(site)?;
        let (snapshot, reported) = (self.cameras().latest(), self.sites.state(site));
        let decided = self.history().decisions(Some(site));
        let now = decide::BootInstant(wire::clock::boot_us());
        let gateways = self.gateways.statuses(&state, site);
        Some(SiteExplanation {
            site: site.clone(),
            evidence: evidence((site, known), &decided, &snapshot),
            recording: self.recording_view(&snapshot, &state).site(site, reported.as_ref()),
            known: known.clone(),
            frozen: state.frozen().contains(site),
            verdict: self
                .history()
                .verdict(site)
                .map(|(since_us, telling)| CurrentVerdict { since_us, telling }),
            witnesses: self.history().with_testimonies(|all| all.of_site(now, site)),
            beside: self.colocated_recordings(site, known),
            protection: self.protection(site),
            standby_cameras: self.map_protection(site, CameraProtection::report),
            needs_gateway: gateways.is_empty()
                && self.map_protection(site, CameraProtection::is_unreachable).into_values().any(|is| is),
            gateways,
            decided,
            quorum: self.describe_voters(),
        })
    }

    pub(super) fn control_state(&self) -> ControlState {
        let state = self.log().state();
        let sites = state.sites().iter().map(|(name, site)| (name.clone(), self.controlled_site(name, site)));
        ControlState {
            quorum: self.describe_voters(),
            log: self.log().status(),
            hosts: state.hosts().clone(),
            sites: sites.collect(),
            frozen: state.frozen().clone(),
            deletion_suspended: state.deletion_suspended(),
        }
    }

    fn controlled_site(&self, name: &SiteId, site: &SiteRecord) -> ControlledSite {
        ControlledSite {
            life: site.authority.clone(),
            stage: site.authority.stage(),
            epoch: site.epoch.to_string(),
            holder: site.holder().clone(),
            placement: site.placement.clone(),
            verdict: self.history().verdict(name).map(|(_, report)| report.verdict),
            tier: site.spec.tier,
            plan: site.planned_outage.clone(),
            drill: site.drill.as_deref().cloned(),
            pinned: site.pinned,
            vault: site.vault,
            protection: self.protection(name),
            new_passwords: exposed_passwords(site),
            certificate_us: site.certificate,
            revoked_until_us: site.revoked_until,
            restore: site.restore_approval.clone(),
            revoked: site.revoked,
            removed: site.removed.clone(),
        }
    }
}

pub(super) fn exposed_passwords(site: &SiteRecord) -> Option<ExposedCameraPasswords> {
    let exposed = site.exposed_passwords.as_ref().filter(|_| !site.revoked)?;
    let nodes = exposed.hosts.iter().map(HostId::to_string).collect();
    Some(ExposedCameraPasswords { nodes, later_than_revision: exposed.revision })
}
