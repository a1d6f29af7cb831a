//! Carries out a plan: names the footage that it deletes, and writes it to the control log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api::fleet::{FleetChange, FleetPlan};
use api::pairs::Pair;
use api::status::{SiteLink, human};
use axum::{Extension, Json};
use cluster::NodeContext;
use cluster::config::RunningConfig;
use cluster::sharing::{self, ShareError};
use control_log::ControlLog;
use custody::retention::after_the_wait;
use custody::retention::at_sites::Knowledge;
use custody::retention::http::RetentionApi;
use decide::SiteId;
use decide::control::fleet::{FleetCommand, FleetRefusal, RevisionPart};
use decide::control::retention::RETENTION_CHANGES_MAX;
use decide::control::storage::NodeRetention;
use decide::control::{ControlCommand, ControlState};
use recorder::recording::camera::own_addresses;
use serve::{ApiError, AuditDetails, ErrorKind};
use tokio::sync::{Mutex, OwnedMutexGuard};
use wire::text::excerpt;

use super::cameras::Author;
use super::draft::Planned;
use super::protection::NodeAddresses;
use super::{deletion, names, old_sites, release, unrecorded};

/// Changes that the audit log names one by one.
const AUDITED_MAX: usize = 10;

/// What this node sees of the hub.
pub struct Surroundings {
    /// The sites' connections, to whichever node.
    pub links: Box<dyn Fn() -> BTreeMap<SiteId, SiteLink> + Send + Sync>,
    pub has_majority: Box<dyn Fn() -> bool + Send + Sync>,
    pub pairs: Box<dyn Fn() -> Vec<Pair> + Send + Sync>,
    /// Sites with a camera whose address their standby may not connect to.
    pub forbidden: Box<dyn Fn() -> BTreeSet<SiteId> + Send + Sync>,
    pub config: RunningConfig,
}

pub struct FleetApi {
    pub(super) log: ControlLog,
    retention: Arc<RetentionApi>,
    hub: Surroundings,
    /// One plan or import at a time, since a large one takes seconds and much memory.
    turn: Arc<Mutex<()>>,
}

/// What every request for a change says.
pub(super) struct Terms {
    pub(super) author: Author,
    pub(super) accept_deletion: bool,
    pub(super) base_revision: Option<u64>,
}

pub(super) type Changed = Result<(Extension<AuditDetails>, Json<FleetPlan>), ApiError>;

impl FleetApi {
    /// Also begins to release the cameras that wait for their sites.
    pub fn start(node: &NodeContext, retention: Arc<RetentionApi>, hub: Surroundings) -> Arc<Self> {
        let NodeContext { log, workers, .. } = node;
        workers
            .keep_running("planned cameras", log.clone(), |log, worker| Box::pin(release::run(log, worker)));
        Arc::new(Self { log: log.clone(), retention, hub, turn: Arc::default() })
    }

    pub(super) fn has_majority(&self) -> bool {
        (self.hub.has_majority)()
    }

    pub(super) fn links(&self) -> BTreeMap<SiteId, SiteLink> {
        (self.hub.links)()
    }

    /// The retention in the nodes' files.
    pub(super) fn configured_retention(&self, state: &ControlState) -> NodeRetention {
        self.retention.configured(state)
    }

    pub(super) fn forbidden(&self) -> BTreeSet<SiteId> {
        (self.hub.forbidden)()
    }

    pub(super) fn pairs(&self) -> Vec<Pair> {
        (self.hub.pairs)()
    }

    pub(super) fn addresses(&self) -> NodeAddresses {
        NodeAddresses { policy: self.hub.config.now().standby.clone(), own: own_addresses() }
    }

    pub(super) async fn turn(&self) -> OwnedMutexGuard<()> {
        self.turn.clone().lock_owned().await
    }

    pub(super) async fn change(
        &self,
        terms: Terms,
        plan: impl FnOnce(&ControlState, &Author) -> Result<Planned, ApiError> + Send + 'static,
    ) -> Changed {
        let Terms { author, accept_deletion, base_revision } = terms;
        let turn = self.turn().await;
        let dry_run = author.dry_run;
        // A node that is behind would leave out of its plan what undoes a change that it hasn't seen.
        let state = if dry_run { self.log.state() } else { sharing::current(&self.log).await? };
        let revision = state.fleet().revision();
        if base_revision.is_some_and(|base| base != revision) {
            return Err(ApiError::new(ErrorKind::Conflict, FleetRefusal::Changed(revision).to_string()));
        }
        let seen = state.clone();
        let planning = tokio::task::spawn_blocking(move || plan(&seen, &author));
        let mut planned = planning.await.map_err(ApiError::internal)??;
        if planned.parts.is_empty() && !self.has_majority() {
            let detail =
                "this node has no contact with a majority of the hub, so it can't tell that nothing changes";
            return Err(ApiError::new(ErrorKind::NotDecided, detail));
        }
        let links = self.links();
        old_sites::check(&state, &planned, |site| links.get(site).is_some_and(SiteLink::is_too_old))
            .map_err(refused)?;
        unrecorded::mark(&state, &mut planned, wire::clock::wall());
        self.name_deletions(&state, &mut planned).await?;
        planned.plan.names = names::of(&state, &planned);
        let Planned { mut plan, parts } = planned;
        if plan.may_delete() && !dry_run && !accept_deletion {
            return Err(refused(format!("this {}: see a dry run, then set `accept_deletion`", loss(&plan))));
        }
        if let Some(first) = parts.first().filter(|_| !dry_run) {
            plan.revision = first.number;
            plan.message = format!("revision {}: {}", plan.revision, plan.message);
            let log = self.log.clone();
            // In a task of its own, so that a client that goes away doesn't leave half a revision.
            let committing = tokio::spawn(async move {
                let _turn = turn;
                commit(&log, parts).await
            });
            committing.await.map_err(ApiError::internal)??;
        } else if !parts.is_empty() {
            plan.message.insert_str(0, "would: ");
        }
        Ok((Extension(AuditDetails::new(audited(&plan))), Json(plan)))
    }

    async fn name_deletions(&self, state: &ControlState, planned: &mut Planned) -> Result<(), ApiError> {
        let (links, configured) = (self.links(), self.retention.configured(state));
        let known = Knowledge { state, links: &links, configured, now: wire::clock::wall() };
        let new_floor = Duration::from_secs_f64(self.hub.config.now().vault.site_keep_days_min * 86_400.0);
        let (found, notes) =
            (deletion::shortenings(planned, &known), super::at_sites::notes(planned, &known, new_floor));
        let plan = &mut planned.plan;
        let only_default = (found.at_hub.is_empty() && found.of_default.is_some()).then_some(&[][..]);
        for of_sites in found.at_hub.chunks(RETENTION_CHANGES_MAX - 1).chain(only_default) {
            let changes = Vec::from_iter(found.of_default.iter().chain(of_sites).cloned());
            let at_hub = self.retention.deleted_at_hub(state, &changes).await?;
            plan.deleted_at_hub.extend(at_hub.deleted);
            plan.unknown.extend(at_hub.unknown);
        }
        // Each of several previews names what the default deletes.
        let mut named = BTreeSet::new();
        plan.deleted_at_hub.retain(|one| named.insert((one.site.clone(), one.camera.clone())));
        if !plan.deleted_at_hub.is_empty() && !state.shorten_after().is_zero() {
            plan.notes.push(format!(
                "the hub deletes its footage{}",
                after_the_wait(state).trim_start_matches(',')
            ));
        }
        if !found.at_sites.is_empty() && !state.shorten_after().is_zero() {
            plan.notes.push(format!(
                "sites delete their footage only{}",
                after_the_wait(state).trim_start_matches(',')
            ));
        }
        let at_sites = self.retention.doomed(state, &found.at_sites).await;
        plan.deleted_at_sites = at_sites.deleted;
        plan.unknown.extend(at_sites.unknown.into_iter().chain(found.unknown.lines()));
        plan.fewer_hours = found.fewer_hours.lines();
        plan.unknown.extend(found.fewer_hours.lines());
        plan.unknown.sort_unstable();
        plan.unknown.dedup();
        plan.notes.extend(notes.lines());
        Ok(())
    }
}

async fn commit(log: &ControlLog, parts: Vec<RevisionPart>) -> Result<(), ApiError> {
    let count = parts.len();
    for (done, part) in parts.into_iter().enumerate() {
        let (revision, by, what) = (part.number, part.by.clone(), part.message.clone());
        match sharing::commit(log, ControlCommand::Fleet(Box::new(FleetCommand::Change(part)))).await {
            Ok(_) if done + 1 == count => tracing::info!(revision, by, what, "the fleet has changed"),
            Ok(_) => {}
            Err(error) if done == 0 => return Err(error.into()),
            Err(error) => {
                let is_refused = matches!(error, ShareError::Refused(_));
                let kind = if is_refused { ErrorKind::Conflict } else { ErrorKind::NotDecided };
                let detail = format!(
                    "revision {revision} was interrupted after {done} of its {count} parts, and the same apply completes it \
                     (a roll-back needs its `to`): {error}"
                );
                return Err(ApiError::new(kind, detail));
            }
        }
    }
    Ok(())
}

pub(super) fn refused(why: String) -> ApiError {
    ApiError::new(ErrorKind::Refused, why)
}

/// Says what a plan costs, beginning with a verb.
fn loss(plan: &FleetPlan) -> String {
    let places = [(&plan.deleted_at_hub, "the hub"), (&plan.deleted_at_sites, "the sites")];
    let known = places.into_iter().filter(|(doomed, _)| !doomed.is_empty()).map(|(doomed, place)| {
        let bytes = human::bytes(doomed.iter().map(|one| one.bytes).sum());
        format!("about {bytes} of {} at {place}", human::count(doomed.len(), "camera"))
    });
    let why = plan.unknown_deletions();
    let unknown = (!why.is_empty()).then(|| format!("an unknown amount of footage ({})", why.join("; ")));
    let deleted = Vec::from_iter(known.chain(unknown)).join(" and ");
    let deletes = plan.may_delete_footage().then(|| format!("deletes {deleted}"));
    let narrows = plan.fewer_hours.iter().map(|sites| format!("narrows the hours of recording ({sites})"));
    Vec::from_iter(deletes.into_iter().chain(narrows)).join(", and ")
}

fn audited(plan: &FleetPlan) -> String {
    let named = |change: &FleetChange| {
        let subject = [&change.profile, &change.site, &change.camera, &change.key];
        let subject: Vec<_> = subject.into_iter().flatten().map(String::as_str).collect();
        let value = change.after.as_ref().map(|after| format!(" = {after}")).unwrap_or_default();
        excerpt(&format!("{} {}{value}", format!("{:?}", change.action).to_lowercase(), subject.join(" ")))
    };
    let mut parts = vec![plan.message.clone()];
    parts.extend(plan.may_delete().then(|| excerpt(&loss(plan))));
    parts.extend(plan.changes.iter().take(AUDITED_MAX).map(named));
    parts.extend(
        (plan.changes.len() > AUDITED_MAX).then(|| format!("{} more", plan.changes.len() - AUDITED_MAX)),
    );
    parts.join("; ")
}
