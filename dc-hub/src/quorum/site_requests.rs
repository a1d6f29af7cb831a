//! Operators' requests about sites. They are checked first, for a helpful error message, and then proposed to
//! the control log, which checks them again.

use std::time::Duration;

use control_log::ProposeError;
use decide::authority::AuthorityState;
use decide::control::{
    CommandRefusal, ControlCommand, ControlEvent, ControlState, PlannedOutage, RestoreApproval, SiteRecord,
    SiteSpec, TakeoverReason,
};
use decide::quorum::{HeartbeatHeardBy, VerdictInputs};
use decide::{HostId, SiteId};
use serde::Deserialize;
use utoipa::ToSchema;
use wire::UnixMicros;
use wire::transport::CERTIFICATE_BACKDATE;

use super::Quorum;

/// The longest maintenance period.
const MAINTENANCE_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// The longest approval to restore footage.
const RESTORE_MAX: Duration = Duration::from_secs(30 * 24 * 3600);
/// Only machines with a certificate younger than this may restore footage: an older certificate may be in the
/// wrong hands.
const NEW_CERTIFICATE_AGE_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// How far the clock of the machine that signs certificates may be behind. Otherwise a certificate created
/// right after a revocation would be revoked as well. An unused certificate created this shortly before a
/// revocation stays valid.
const SIGNER_CLOCK_SLACK: Duration = Duration::from_secs(60);

/// A request about one site.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(tag = "action", rename_all = "kebab-case")]
pub enum SiteRequest {
    /// The standby takes over now and keeps authority until an operator returns it.
    Failover {
        /// `None`: the site's standby host.
        #[schema(value_type = Option<String>)]
        to: Option<HostId>,
        reason: String,
    },
    /// Returns authority to the site as soon as both have recorded in parallel.
    Failback,
    /// Moves authority from the standby to another host.
    Relocate {
        #[schema(value_type = String)]
        to: HostId,
        reason: String,
    },
    /// Sets the preferred standby hosts.
    Prefer {
        #[schema(value_type = Vec<String>)]
        hosts: Vec<HostId>,
    },
    /// Announces that the site's recorder will be silent.
    Maintenance {
        /// For how long; `None` ends the maintenance.
        for_s: Option<u64>,
    },
    /// Allows the site's present machine to fetch what earlier ones recorded.
    AllowRestore {
        /// At most 30 days.
        for_s: u64,
    },
    EndRestore,
    /// Revokes the certificates of the site's machine, for example because it was stolen.
    Revoke {
        /// Revoke the site permanently: its name can't be used again, and it has no standby.
        #[serde(default)]
        for_ever: bool,
    },
    /// Takes the site out of service until a machine with a new certificate connects.
    Remove {
        reason: String,
        /// Remove it even if its recorder is running.
        #[serde(default)]
        running: bool,
    },
}

impl SiteRequest {
    /// Whether it decides which machines belong to the site and what they may have.
    pub(super) fn is_for_administrators(&self) -> bool {
        matches!(
            self,
            Self::AllowRestore { .. } | Self::EndRestore | Self::Revoke { .. } | Self::Remove { .. }
        )
    }
}

/// The body of a request.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, ToSchema)]
pub struct SiteRequestBody {
    #[serde(flatten)]
    pub request: SiteRequest,
    /// The operator's name. Only whoever has the daemon's own token may choose it.
    #[serde(default)]
    pub by: String,
    /// Only report what would happen.
    #[serde(default)]
    pub dry_run: bool,
}

/// The body of a request to resume deletion after the control log was restored.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, ToSchema)]
pub struct DeletionBody {
    /// The operator's name. Only whoever has the daemon's own token may choose it.
    #[serde(default)]
    pub by: String,
    /// Only report what would happen.
    #[serde(default)]
    pub dry_run: bool,
}

/// Why a request was rejected.
#[derive(Debug, thiserror::Error)]
pub enum Rejection {
    /// The site is not in the control log.
    #[error("site `{0}` is not in the hub's control log: has its agent ever connected?")]
    UnknownSite(SiteId),
    /// It is not possible now.
    #[error("{0}")]
    Impossible(String),
    #[error("{0}")]
    Refused(#[from] CommandRefusal),
    /// The command was not committed, or that is unknown.
    #[error("{0}")]
    NotCommitted(#[from] ProposeError),
}

/// The result of a request.
#[derive(Debug, serde::Serialize, ToSchema)]
pub struct RequestOutcome {
    /// The log index of the command; `None` for a dry run.
    pub index: Option<u64>,
    /// The immediate changes.
    #[schema(value_type = Vec<Object>)]
    pub events: Vec<ControlEvent>,
    pub message: String,
}

impl Quorum {
    /// Resumes the deletion of footage.
    pub async fn resume_deletion(&self, body: DeletionBody) -> Result<RequestOutcome, Rejection> {
        let state = self.log().state();
        if !state.deletion_suspended() {
            return Err(Rejection::Impossible("deletion is not suspended: nothing to confirm".to_owned()));
        }
        tracing::info!(
            by = body.by,
            dry_run = body.dry_run,
            "an operator asked to resume deleting old footage, which has been suspended since `dc-hub restore`"
        );
        let holds =
            state.sites().values().flat_map(|site| site.holds.values()).filter(|hold| hold.is_in_force());
        let says = format!(
            "the hub has resumed deleting footage according to its retention rules; {} remain in force",
            match holds.count() {
                1 => "1 hold".to_owned(),
                count => format!("{count} holds"),
            }
        );
        self.commit(ControlCommand::ConfirmDeletion { by: body.by }, says, body.dry_run).await
    }

    /// Carries out a request about a site.
    pub async fn handle_site_request(
        &self,
        site: &SiteId,
        body: SiteRequestBody,
    ) -> Result<RequestOutcome, Rejection> {
        let state = self.log().state();
        let known = state.site(site).ok_or_else(|| Rejection::UnknownSite(site.clone()))?;
        if matches!(body.request, SiteRequest::Remove { running: false, .. })
            && self.is_recorder_running(site, known)
        {
            return Err(Rejection::Impossible(format!(
                "the recorder of {site} is running: stop it first, or use --running if that is not possible"
            )));
        }
        let present = self.sites.certificate(site).unwrap_or_default().max(known.certificate);
        let (command, says) = command(site, known, present, &body)?;
        tracing::info!(
            %site, by = body.by, request = ?body.request, dry_run = body.dry_run,
            "an operator requested an action on a site"
        );
        let mut came = self.commit(command, says, body.dry_run).await?;
        came.message += &new_passwords(&state, &came.events);
        match &body.request {
            SiteRequest::Prefer { hosts } if !known.is_taken_over() => {
                Ok(self.assign_preferred(site, hosts, came, body.dry_run).await)
            }
            _ => Ok(came),
        }
    }

    /// Whether any node hears the site's own recorder.
    fn is_recorder_running(&self, name: &SiteId, site: &SiteRecord) -> bool {
        let verdict = self.history().verdict(name).map(|(_, report)| report.facts);
        let at_home = |facts: VerdictInputs| {
            facts.holder == site.spec.home && facts.heard_by != HeartbeatHeardBy::Nobody
        };
        let is_back =
            matches!(site.authority, AuthorityState::Healing { .. } | AuthorityState::Failback { .. });
        is_back || verdict.is_some_and(at_home)
    }

    /// Assigns the first preferred host that is eligible as the site's standby.
    async fn assign_preferred(
        &self,
        site: &SiteId,
        hosts: &[HostId],
        mut came: RequestOutcome,
        dry_run: bool,
    ) -> RequestOutcome {
        for host in hosts {
            let command = ControlCommand::AssignStandby { site: site.clone(), host: Some(host.clone()) };
            match self.commit(command, format!("{host} is its standby now"), dry_run).await {
                Ok(placed) => {
                    came.message += &format!("; {}", placed.message);
                    came.events.extend(placed.events);
                    return came;
                }
                Err(Rejection::Refused(CommandRefusal::NoChange)) => {
                    came.message += &format!("; {host} is its standby already");
                    return came;
                }
                Err(why) => came.message += &format!("; not yet: {why}"),
            }
        }
        came
    }

    async fn commit(
        &self,
        command: ControlCommand,
        message: String,
        dry_run: bool,
    ) -> Result<RequestOutcome, Rejection> {
        if dry_run {
            // Applied to a copy of the present state.
            let mut copy = (*self.log().state()).clone();
            let stamp = copy.at().map(|at| decide::control::LogPosition { index: at.index + 1, ..at });
            let stamp = stamp.ok_or_else(|| Rejection::Impossible("the control log is empty".to_owned()))?;
            let events = copy.apply(stamp, &command)?;
            return Ok(RequestOutcome { index: None, events, message: format!("would: {message}") });
        }
        let proposed = self.log().propose(command).await?;
        Ok(RequestOutcome { index: Some(proposed.index), events: proposed.outcome?, message })
    }
}

/// A message about cameras whose passwords a revoked machine may know.
fn new_passwords(state: &ControlState, events: &[ControlEvent]) -> String {
    let cameras = events.iter().filter_map(|event| match event {
        ControlEvent::NewPasswordsNeeded { site, needed: true } => Some(state.site(site)?.cameras.keys()),
        _ => None,
    });
    let cameras: Vec<_> = cameras.flatten().map(ToString::to_string).collect();
    if cameras.is_empty() {
        return String::new();
    }
    format!(". It may know the passwords of these cameras, change them: {}", cameras.join(", "))
}

/// Certificates that were issued until then are revoked: the one of the `present` machine, however new it is, and
/// all that may be prepared for earlier machines.
fn revoked_until(present: UnixMicros) -> UnixMicros {
    present.max(wire::clock::wall() - CERTIFICATE_BACKDATE - SIGNER_CLOCK_SLACK)
}

/// The command for a request. `present` is when the certificate of the site's present machine was issued.
fn command(
    site: &SiteId,
    known: &SiteRecord,
    present: UnixMicros,
    body: &SiteRequestBody,
) -> Result<(ControlCommand, String), Rejection> {
    let no = |why: String| Err(Rejection::Impossible(why));
    if known.removed.is_some() {
        return Err(CommandRefusal::SiteRemoved(site.clone()).into());
    }
    let (site, expected, by) = (site.clone(), known.epoch, body.by.clone());
    Ok(match &body.request {
        SiteRequest::Failover { to, reason } => {
            if known.is_taken_over() {
                return no(format!(
                    "{} has already taken over {site}: use `holdfast relocate`",
                    known.holder()
                ));
            }
            let Some(host) = to.clone().or_else(|| known.placement.clone()) else {
                return no(format!("{site} has no standby host: see `holdfast why {site}`"));
            };
            let says = format!("{host} takes over {site} until `holdfast failback {site}`");
            let reason = TakeoverReason::Person { by, reason: reason.clone() };
            (ControlCommand::TakeOver { site, expected, host, reason }, says)
        }
        SiteRequest::Relocate { to, reason } => {
            if !known.is_taken_over() {
                return no(format!(
                    "{site} is not failed over: nothing to relocate; `holdfast prefer` sets its next standby"
                ));
            }
            let reason = TakeoverReason::Person { by, reason: reason.clone() };
            let says = format!("{to} takes over {site} from {}", known.holder());
            (ControlCommand::TakeOver { site, expected, host: to.clone(), reason }, says)
        }
        SiteRequest::Failback => {
            if !known.is_taken_over() {
                return no(format!("{site} is not failed over: its own recorder is already active"));
            }
            let says =
                format!("{site} fails back once site and standby have recorded two keyframes in parallel");
            (ControlCommand::BeginFailback { site, expected, by: Some(by) }, says)
        }
        SiteRequest::Prefer { hosts } => {
            let says = match hosts.is_empty() {
                true => format!("{site} has no preferred standby host any more"),
                false => format!(
                    "{site} prefers {}",
                    hosts.iter().map(HostId::as_str).collect::<Vec<_>>().join(", ")
                ),
            };
            let spec = SiteSpec { prefer: hosts.clone(), ..known.spec.clone() };
            (ControlCommand::SetSite { site, spec }, says)
        }
        SiteRequest::Maintenance { for_s: Some(seconds) } => {
            let length = Duration::from_secs(*seconds);
            if length > MAINTENANCE_MAX || length.is_zero() {
                return no("maintenance can last from 1 s to 7 days".to_owned());
            }
            let until = wire::clock::wall() + length;
            let says = format!("{site} is in maintenance for {seconds} s; its standby records meanwhile");
            let plan = Some(PlannedOutage::Maintenance { until: UnixMicros(until.0), by });
            (ControlCommand::SetPlannedOutage { site, plan }, says)
        }
        SiteRequest::AllowRestore { for_s } => {
            let (length, now) = (Duration::from_secs(*for_s), wire::clock::wall());
            if length > RESTORE_MAX || length.is_zero() {
                return no("the approval can last from 1 s to 30 days".to_owned());
            }
            if known.certificate + CERTIFICATE_BACKDATE + NEW_CERTIFICATE_AGE_MAX < now {
                return no(format!(
                    "the certificate of {site} is older than 7 days and may be compromised: create a new one \
                     with `holdfast site replace` or `holdfast init --renew`, restart its agent with it, and \
                     try again"
                ));
            }
            let says = format!(
                "the current machine of {site} may fetch the footage of its previous machines for {for_s} s; \
                 `holdfast restore end {site}` ends this"
            );
            let approval = RestoreApproval { certificate: known.certificate, until: now + length, by };
            (ControlCommand::AllowRestore { site, approval }, says)
        }
        SiteRequest::EndRestore if known.restore_approval.is_none() => {
            return no(format!("{site} has no approval to restore footage"));
        }
        SiteRequest::EndRestore => {
            let says = format!("{site} may not fetch footage of earlier machines any more");
            (ControlCommand::EndRestore { site, by }, says)
        }
        SiteRequest::Revoke { .. } if known.revoked => {
            return no(format!("{site} is permanently revoked already"));
        }
        SiteRequest::Revoke { for_ever: true } => {
            let says = format!(
                "{site} is permanently revoked: its connections are closed, and its name can't be used again; its footage at the hub is kept"
            );
            (ControlCommand::RevokeSite { site, until: None }, says)
        }
        SiteRequest::Revoke { for_ever: false } => {
            let until = revoked_until(present);
            let says = format!(
                "the machine of {site} is revoked: its connections are closed. If the site has gateways, they are revoked too, and no standby records through them any more. The site's history, holds and vault are kept for its next machine, which needs a new certificate (`holdfast site replace {site}` or `holdfast init --renew`)"
            );
            (ControlCommand::RevokeSite { site, until: Some(until) }, says)
        }
        SiteRequest::Remove { reason, .. } => {
            let until = revoked_until(present);
            let says = format!(
                "{site} is removed: it has no standby, and its certificates are revoked; its footage and holds are kept as before. A new certificate puts it back into service (`holdfast site add {site}` or `holdfast init DIR --site {site} --renew`)"
            );
            (ControlCommand::RemoveSite { site, until, by, reason: reason.clone() }, says)
        }
        SiteRequest::Maintenance { for_s: None } => {
            if known.planned_outage.is_none() {
                return no(format!("{site} is not in maintenance"));
            }
            let says = format!("maintenance of {site} has ended");
            (ControlCommand::SetPlannedOutage { site, plan: None }, says)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::quorum::colocated::tests::site as known;

    fn revoked_until(present: UnixMicros) -> UnixMicros {
        let body = SiteRequestBody {
            request: SiteRequest::Revoke { for_ever: false },
            by: "ada".to_owned(),
            dry_run: false,
        };
        let (command, _) = command(&SiteId::new("shop-1").unwrap(), &known(), present, &body).unwrap();
        let ControlCommand::RevokeSite { until: Some(until), .. } = command else { panic!("{command:?}") };
        until
    }

    fn issued(seconds_ago: u64) -> UnixMicros {
        wire::clock::wall() - Duration::from_secs(seconds_ago) - CERTIFICATE_BACKDATE
    }

    #[test]
    fn a_revocation_spares_only_certificates_that_are_made_after_it() {
        let until = revoked_until(UnixMicros(0));
        assert!(
            issued(0) > until && issued(30) > until,
            "the next machine's, signed by a clock that is behind"
        );
        assert!(issued(120) < until, "prepared for a machine that was stolen before it ever connected");
    }

    #[test]
    fn a_revocation_covers_a_certificate_that_was_just_issued() {
        let new = issued(5);
        assert_eq!(revoked_until(new), new, "the control log may not know its certificate yet");
    }
}
