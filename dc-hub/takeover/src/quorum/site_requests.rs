//! Operators' requests about sites. They are checked first, for a helpful error message, and then proposed to
//! the control log, which checks them again.

use std::time::Duration;

use api::control::{DeletionBody, HostName, Internal, RequestOutcome, SiteRequest, SiteRequestBody};
use cluster::cameras::is_recorder_down;
use control_log::ProposeError;
use decide::authority::AuthorityState;
use decide::control::{
    CommandRefusal, ControlCommand, ControlEvent, ControlState, PlannedOutage, RestoreApproval, SiteRecord,
    SiteSpec, TakeoverReason,
};
use decide::quorum::{HeartbeatHeardBy, VerdictInputs};
use decide::{HostId, SiteId};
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
            "the hub has resumed deleting footage according to its retention rules{}; {} remain in force",
            custody::retention::after_the_wait(&state),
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
        let (command, says) = match &body.request {
            SiteRequest::MoveVault { to } => {
                self.vault_move(site, known, &to.0).await.map_err(Rejection::Impossible)?
            }
            SiteRequest::AcceptLine { undo: false } => self.line_acceptance(&state, site)?,
            SiteRequest::Remove { accept_loss, .. } => {
                let (command, says) = command(site, known, present, &body)?;
                (command, says + &self.loss_by_removal(site, *accept_loss).await?)
            }
            _ => command(site, known, present, &body)?,
        };
        tracing::info!(
            %site, by = body.by, request = ?body.request, dry_run = body.dry_run,
            "an operator requested an action on a site"
        );
        let came = self.commit(command, says, body.dry_run).await?;
        match &body.request {
            SiteRequest::Prefer { hosts } if !known.is_taken_over() => {
                Ok(self.assign_preferred(site, &host_ids(hosts)?, came, body.dry_run).await)
            }
            _ => Ok(came),
        }
    }

    /// Names the footage that only the site's machine has, or may have.
    pub async fn only_at_site(&self, site: &SiteId) -> Option<String> {
        self.keepers.as_ref()?.only_at_site(site).await
    }

    /// Returns a sentence about the footage that the hub gives up with a site, or refuses to do so without consent.
    async fn loss_by_removal(&self, site: &SiteId, is_accepted: bool) -> Result<String, Rejection> {
        match self.only_at_site(site).await {
            None => Ok(String::new()),
            Some(footage) if is_accepted => Ok(format!(". This footage is LOST with its machine: {footage}")),
            Some(footage) => Err(Rejection::Impossible(format!(
                "{site} has footage that the hub lacks: {footage}. Fetch it with `holdfast reconcile {site} --all` while \
                 its agent runs, or give it up with --accept-loss"
            ))),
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
        // A verdict has the facts of its beginning, and a recorder is still heard when it says goodbye.
        let snapshot = self.cameras().latest();
        let cameras = snapshot.sites.get(name).into_iter().flat_map(|cameras| cameras.values());
        is_back || (verdict.is_some_and(at_home) && !is_recorder_down(site, cameras))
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
        let state = self.log().state();
        let (index, events, message) = if dry_run {
            let stamp = state.at().map(|at| decide::control::LogPosition { index: at.index + 1, ..at });
            let stamp = stamp.ok_or_else(|| Rejection::Impossible("the control log is empty".to_owned()))?;
            (None, (*state).clone().apply(stamp, &command)?, format!("would: {message}"))
        } else {
            let proposed = self.log().propose(command).await?;
            (Some(proposed.index), proposed.outcome?, message)
        };
        let message = message + &new_passwords(&state, &events);
        Ok(RequestOutcome { index, events: events.iter().map(Internal::of).collect(), message })
    }
}

fn host_id(name: &HostName) -> Result<HostId, Rejection> {
    HostId::new(&name.0).map_err(|error| Rejection::Impossible(error.to_string()))
}

fn host_ids(names: &[HostName]) -> Result<Vec<HostId>, Rejection> {
    names.iter().map(host_id).collect()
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
            let Some(host) = to.as_ref().map(host_id).transpose()?.or_else(|| known.placement.clone()) else {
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
            let host = host_id(to)?;
            let says = format!("{host} takes over {site} from {}", known.holder());
            (ControlCommand::TakeOver { site, expected, host, reason }, says)
        }
        SiteRequest::MoveVault { .. } => {
            unreachable!("it needs the hub's nodes, and is possible for a removed site")
        }
        SiteRequest::AcceptLine { undo: false } => unreachable!("it needs the site's report"),
        SiteRequest::AcceptLine { undo: true } => {
            if known.accepted_line.is_none() {
                return no(format!("the line of {site} hasn't been accepted"));
            }
            let says = format!("the line of {site} is a problem again whenever it is too thin");
            (ControlCommand::AcceptLine { site, shortfall: None }, says)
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
            let hosts = host_ids(hosts)?;
            let says = match hosts.is_empty() {
                true => format!("{site} has no preferred standby host any more"),
                false => format!(
                    "{site} prefers {}",
                    hosts.iter().map(HostId::as_str).collect::<Vec<_>>().join(", ")
                ),
            };
            let spec = SiteSpec { prefer: hosts, ..known.spec.clone() };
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
                "{site} is removed: it has no standby, and its certificates are revoked; its holds and its footage at the hub are kept. A new certificate puts it back into service (`holdfast site add {site}` or `holdfast init DIR --site {site} --renew`)"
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
