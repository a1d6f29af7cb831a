//! The control log as the API shows it.

use std::collections::BTreeMap;

use api::control as shown;
use api::control::Internal;
use api::status::ExposedCameraPasswords;
use cluster::boot;
use control_log::{MemberStatus, ReplicaStatus};
use decide::authority::AuthorityStage;
use decide::control::{HostKind, HostRecord, NodeRole, SiteRecord};
use decide::quorum::{SiteVerdict, VerdictReport};
use decide::standby::{StandbyReadiness, UnprotectedReason};
use decide::{HostId, SiteId};

use super::Quorum;
use super::evidence::evidence;
use super::history::AppliedEvent;
use super::site_record::{self, by_name, names};
use crate::standby::CameraProtection;

impl Quorum {
    /// `None` if the site is not in the control log.
    pub fn explain(&self, site: &SiteId) -> Option<shown::SiteExplanation> {
        let state = self.log().state();
        let known = state.site(site)?;
        let (snapshot, reported) = (self.cameras().latest(), self.sites.heard_of(site).map(Into::into));
        let decided = self.history().decisions(Some(site));
        let now = boot();
        let gateways = self.gateway_statuses(&state, site);
        let decision = |applied: &AppliedEvent| shown::Decision {
            index: applied.index,
            at_us: applied.at_us,
            event: Internal::of(&applied.event),
        };
        let called = cluster::cameras::site_names(&state, site, reported.as_ref());
        Some(shown::SiteExplanation {
            site: site.to_string(),
            evidence: evidence(&state, site, known, &decided, &snapshot, &called),
            recording: self.recording_view(&snapshot, &state).site(site, reported.as_ref()),
            known: site_record::record(known),
            frozen: state.frozen().contains(site),
            verdict: self.history().verdict(site).map(|(since_us, report)| shown::CurrentVerdict {
                since_us,
                telling: verdict_report(&report),
            }),
            witnesses: self.history().with_testimonies(|all| all.of_site(now, site)),
            beside: self.colocated_recordings(site, known),
            protection: self.readiness(site),
            standby_cameras: self
                .site_protection(site)
                .into_iter()
                .map(|(id, camera)| (id.into(), camera))
                .collect(),
            needs_gateway: gateways.is_empty()
                && self.map_protection(site, CameraProtection::is_unreachable).into_values().any(|is| is),
            gateways,
            decided: decided.iter().map(decision).collect(),
            quorum: self.describe_voters(),
            no_standby: self.reasons_against_standbys(&state, site, known),
            names: called,
            line: self.line(&state, site),
        })
    }

    pub(super) fn control_state(&self) -> shown::ControlState {
        let state = self.log().state();
        let sites =
            state.sites().iter().map(|(name, site)| (name.to_string(), self.controlled_site(name, site)));
        shown::ControlState {
            quorum: self.describe_voters(),
            log: log_status(self.log().status()),
            hosts: by_name(state.hosts(), host),
            sites: sites.collect(),
            frozen: names(state.frozen()),
            deletion_suspended: state.deletion_suspended(),
        }
    }

    fn controlled_site(&self, name: &SiteId, site: &SiteRecord) -> shown::ControlledSite {
        shown::ControlledSite {
            life: site_record::authority(&site.authority),
            stage: stage(site.authority.stage()),
            epoch: site.epoch.to_string(),
            holder: site.holder().to_string(),
            placement: site.placement.as_ref().map(HostId::to_string),
            verdict: self.history().verdict(name).map(|(_, report)| verdict(report.verdict)),
            tier: site_record::tier(site.spec.tier),
            plan: site.planned_outage.as_ref().map(site_record::outage),
            drill: site.drill.as_deref().map(site_record::running_drill),
            pinned: site.pinned,
            vault: site.vault.map(|node| node.0),
            protection: self.readiness(name),
            new_passwords: exposed_passwords(site),
            certificate_us: site.certificate,
            revoked_until_us: site.revoked_until,
            restore: site.restore_approval.as_ref().map(site_record::approval),
            revoked: site.revoked,
            removed: site.removed.as_ref().map(site_record::removal),
        }
    }

    fn readiness(&self, site: &SiteId) -> BTreeMap<String, shown::StandbyReadiness> {
        by_name(&self.protection(site), |known| readiness(*known))
    }
}

pub(super) fn exposed_passwords(site: &SiteRecord) -> Option<ExposedCameraPasswords> {
    let exposed = site.exposed_passwords.as_ref().filter(|_| !site.revoked)?;
    Some(ExposedCameraPasswords { nodes: names(&exposed.hosts), later_than_revision: exposed.revision })
}

fn log_status(log: ReplicaStatus) -> shown::LogStatus {
    let member = |status: MemberStatus| {
        let role = match status.member.role {
            NodeRole::Full => "Full",
            NodeRole::Witness => "Witness",
        };
        shown::MemberStatus {
            member: shown::Member {
                role: role.to_owned(),
                name: status.member.name,
                address: status.member.address,
            },
            voter: status.voter,
            reads_format: status.reads_format.into(),
            has: status.has,
            silent_for: status.silent_for.map(Into::into),
        }
    };
    shown::LogStatus {
        node: log.node.0,
        leadership: shown::Leadership {
            leader: log.leadership.leader.map(|node| node.0),
            own_term: log.leadership.own_term.map(|term| term.0),
        },
        term: log.term.0,
        last: log.last,
        applied: log.applied,
        snapshot: log.snapshot,
        format: log.format.into(),
        voters: log.voters,
        changing: log.changing,
        members: log.members.into_iter().map(|(node, status)| (node.0.to_string(), member(status))).collect(),
        stopped: log.stopped,
        excluded: log.excluded,
    }
}

fn host(HostRecord { spec, revoked, sites_max: _ }: &HostRecord) -> shown::HostRecord {
    let kind = match &spec.kind {
        HostKind::Node(node) => shown::HostKind::Node(node.0),
        HostKind::Site(site) => shown::HostKind::Site(site.to_string()),
    };
    let (domain, capacity) = (spec.domain.clone(), Internal::of(&spec.capacity));
    shown::HostRecord {
        spec: shown::HostSpec { kind, domain, draining: spec.draining, capacity },
        revoked: *revoked,
    }
}

fn stage(stage: AuthorityStage) -> shown::AuthorityStage {
    match stage {
        AuthorityStage::Home => shown::AuthorityStage::Home,
        AuthorityStage::Suspect => shown::AuthorityStage::Suspect,
        AuthorityStage::Armed => shown::AuthorityStage::Armed,
        AuthorityStage::Recording => shown::AuthorityStage::Recording,
        AuthorityStage::Healing => shown::AuthorityStage::Healing,
        AuthorityStage::Failback => shown::AuthorityStage::Failback,
    }
}

fn verdict(verdict: SiteVerdict) -> shown::SiteVerdict {
    match verdict {
        SiteVerdict::PlannedOutage => shown::SiteVerdict::Planned,
        SiteVerdict::Abstain => shown::SiteVerdict::Abstain,
        SiteVerdict::Healthy => shown::SiteVerdict::Well,
        SiteVerdict::PathFault => shown::SiteVerdict::PathFault,
        SiteVerdict::Isolated => shown::SiteVerdict::Isolated,
        SiteVerdict::SomeCamerasStalled => shown::SiteVerdict::Gray,
        SiteVerdict::RecorderLost => shown::SiteVerdict::RecorderLost,
        SiteVerdict::SiteDark => shown::SiteVerdict::Dark,
        SiteVerdict::Undecided => shown::SiteVerdict::Open,
    }
}

fn verdict_report(report: &VerdictReport) -> shown::VerdictReport {
    let facts = &report.facts;
    let facts = shown::VerdictFacts {
        holder: facts.holder.to_string(),
        planned_outage: Internal::of(&facts.planned_outage),
        abstain_reason: Internal::of(&facts.abstain_reason),
        heard_by: Internal::of(&facts.heard_by),
        stalled: Internal::of(&facts.stalled),
        round: Internal::of(&facts.round),
        votes: Internal::of(&facts.votes),
        tallies: Internal::of(&facts.tallies),
        answers: Internal::of(&facts.answers),
        voters_had_time: facts.voters_had_time,
        candidate_silent: facts.candidate_silent,
        path_settled: facts.path_settled,
        long_silence: facts.long_silence,
    };
    shown::VerdictReport { line: verdict(report.verdict), facts, site: report.site.to_string() }
}

fn readiness(readiness: StandbyReadiness) -> shown::StandbyReadiness {
    let reason = match readiness {
        StandbyReadiness::Recorded => return shown::StandbyReadiness::Recorded,
        StandbyReadiness::Protected => return shown::StandbyReadiness::Protected,
        StandbyReadiness::SubStreamOnly => return shown::StandbyReadiness::SubStreamOnly,
        StandbyReadiness::NoSpareSession => return shown::StandbyReadiness::Scarce,
        StandbyReadiness::NotTried => return shown::StandbyReadiness::Untried,
        StandbyReadiness::Unprotected(UnprotectedReason::NoAnswer) => "NoAnswer",
        StandbyReadiness::Unprotected(UnprotectedReason::NoUplink) => "NoUplink",
        StandbyReadiness::Unprotected(UnprotectedReason::TooManyCameras) => "TooManyCameras",
        StandbyReadiness::Unprotected(UnprotectedReason::AddressNotAllowed) => "AddressNotAllowed",
        StandbyReadiness::Unprotected(UnprotectedReason::LogInRefused) => "LogInRefused",
        StandbyReadiness::Unprotected(UnprotectedReason::NoSuchStream) => "NoSuchStream",
        StandbyReadiness::Unprotected(UnprotectedReason::NoStream) => "NoStream",
        StandbyReadiness::Unprotected(UnprotectedReason::Unsupported) => "Unsupported",
    };
    shown::StandbyReadiness::Unprotected(reason.to_owned())
}
