//! HTTP API for retention.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use access::{Caller, Right};
use api::retention::{ChangeRetention, DoomedFootage, RetentionChanged, RetentionList};
use api::status::human;
use archive::ArchiveReader;
use axum::extract::State;
use axum::{Extension, Json};
use cluster::relay::{Call, Payload, Relay, call};
use cluster::{NodeContext, sharing};
use control_log::ControlLog;
use decide::control::fleet::Profile;
use decide::control::retention::{RETENTION_CHANGES_MAX, RetentionChange, RetentionScope};
use decide::control::storage::NodeRetention;
use decide::control::{CommandRefusal, ControlCommand, ControlState, LogPosition};
use decide::{CameraId, SiteId};
use serve::{ApiError, AuditDetails, ErrorKind, Reach, needs};
use tokio::sync::Semaphore;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::preview::{SiteChange, holds_after_the_wait};
use super::{HubRetention, after_the_wait, at_sites, rules};
use crate::storage::Storage;

// What changed rules would delete at the hub.
call!(PREVIEW = "retention-preview": Vec<RetentionChange> => Vec<DoomedFootage>);
// What the sites' own limits would delete there.
call!(SITES_PREVIEW = "site-retention-preview": Vec<SiteChange> => Vec<DoomedFootage>);
call!(CAMERAS = "retention-cameras": () => Vec<(SiteId, String)>);
/// Rules that a message and the audit log name one by one.
const NAMED_MAX: usize = 10;

pub struct RetentionApi {
    retention: HubRetention,
    log: ControlLog,
    relay: Relay,
    storage: Storage,
    archive: ArchiveReader,
    previews: Semaphore,
}

/// Those with footage, by site.
type Cameras = BTreeMap<SiteId, BTreeSet<String>>;
type App = State<Arc<RetentionApi>>;

pub fn routes() -> OpenApiRouter<Arc<RetentionApi>> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::AnySite, routes!(list_retention)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(change_retention)))
}

/// For how long the hub keeps footage: the default, and the rules of the sites that you may see
#[utoipa::path(get, path = "/retention", tag = "holds", responses((status = 200, body = RetentionList)))]
async fn list_retention(State(api): App, Extension(caller): Extension<Caller>) -> Json<RetentionList> {
    let state = api.log.state();
    let present = state.retention_of_nodes().map(|(_, told)| told).reduce(NodeRetention::widened_by);
    let configured = present.filter(|_| !api.storage.keeping().has_store());
    let configured = configured.unwrap_or_else(|| api.retention.configured(&state));
    Json(RetentionList {
        rules: rules::views(state.retention_rules(), configured, |site| caller.may(Right::View, site)),
        configured: rules::limits(configured),
        is_of_removed_node: present.is_some_and(|present| present != configured),
    })
}

/// Change for how long the hub keeps the footage of sites or cameras
#[utoipa::path(
    post,
    path = "/retention",
    tag = "holds",
    request_body = ChangeRetention,
    responses((status = 200, body = RetentionChanged)),
)]
async fn change_retention(
    State(api): App,
    Extension(caller): Extension<Caller>,
    Json(asked): Json<ChangeRetention>,
) -> Result<(Extension<AuditDetails>, Json<RetentionChanged>), ApiError> {
    if !(1..=RETENTION_CHANGES_MAX).contains(&asked.rules.len()) {
        return Err(ApiError::invalid("rules", format!("there must be 1 to {RETENTION_CHANGES_MAX}")));
    }
    let mut changes = asked.rules.iter().map(rules::change).collect::<Result<Vec<_>, _>>()?;
    // A node that is behind would take the undoing of a change that it hasn't seen for no change.
    let state = if asked.dry_run { api.log.state() } else { sharing::current(&api.log).await? };
    if state.fleet().copied_default_age().is_some() {
        let present = state.retention_rules().default;
        // A request that changes only the size repeats the age, without asking for it.
        let states_default = |change: &&mut RetentionChange| {
            let is_of_size = change.rule.age == present.age && change.rule.bytes != present.bytes;
            change.scope == RetentionScope::Default && change.rule.age.is_some() && !is_of_size
        };
        changes
            .iter_mut()
            .filter(states_default)
            .for_each(|change| change.scope = RetentionScope::DefaultAndCopies);
    }
    if changes.iter().any(|change| api.check_known(&state, change, &Cameras::new()).is_err()) {
        let elsewhere = api.cameras_at_full_nodes(&state).await;
        changes.iter().try_for_each(|change| api.check_known(&state, change, &elsewhere))?;
    }
    let mut answer = api.deleted_at_hub(&state, &changes).await?;
    let after = changed(&state, &changes).ok().flatten();
    let exempt = exempt_from_default(after.as_ref().unwrap_or(&state), &changes);
    if !asked.dry_run {
        if answer.may_delete() && !asked.accept_deletion {
            let detail = format!("this deletes {}: see a dry run, then set `accept_deletion`", loss(&answer));
            return Err(ApiError::new(ErrorKind::Refused, detail));
        }
        if answer.is_change {
            let by = caller.acting_as(&asked.by);
            sharing::tell(&api.log, ControlCommand::ChangeRetention { changes, by }).await?;
        }
    }
    answer.message = message(&asked, &answer);
    if answer.may_delete() {
        answer.message += &after_the_wait(&state);
    }
    answer.message.extend(exempt);
    if answer.is_change && !asked.dry_run {
        tracing::info!(by = caller.acting_as(&asked.by), "{}", answer.message);
    }
    let mut details = AuditDetails::new(&answer.message);
    if let [only] = &asked.rules[..] {
        (details.site, details.camera) =
            (only.site.as_deref().and_then(|site| SiteId::new(site).ok()), only.camera.clone());
    }
    Ok((Extension(details), Json(answer)))
}

/// `None` if nothing changes.
fn changed(
    state: &ControlState,
    changes: &[RetentionChange],
) -> Result<Option<ControlState>, CommandRefusal> {
    let mut after = state.clone();
    let first = LogPosition { index: 0, term: decide::Term(0), time: wire::clock::wall() };
    let at = state.at().map_or(first, |at| LogPosition { index: at.index + 1, ..at });
    match after.apply(at, &ControlCommand::ChangeRetention { changes: changes.to_vec(), by: String::new() }) {
        Ok(_) => Ok(Some(after)),
        Err(CommandRefusal::NoChange) => Ok(None),
        Err(refusal) => Err(refusal),
    }
}

/// The sentences that say what a new default age doesn't reach, each with its leading full stop.
fn exempt_from_default(after: &ControlState, changes: &[RetentionChange]) -> Vec<String> {
    let is_default = |change: &RetentionChange| {
        matches!(change.scope, RetentionScope::Default | RetentionScope::DefaultAndCopies)
    };
    let Some(age) = after.retention_rules().default.age.filter(|_| changes.iter().any(is_default)) else {
        return Vec::new();
    };
    let sites = after.retention_rules().sites.iter();
    let exempt =
        sites.filter(|(_, rules)| rules.site.age.is_some_and(|own| own != age)).map(|(site, _)| site);
    let exempt = at_sites::named(exempt)
        .map(|sites| format!(". These have another limit of their own, which wins: {sites}"));
    let profiles = after.fleet().profiles();
    let at_sites = Profile::position_of_default(profiles)
        .and_then(|at| profiles[at].settings.site.footage.keep_days_max);
    let at_sites = at_sites.filter(|days| age.at_most().map(rules::days) != Some(f64::from(*days)));
    let at_sites = at_sites.map(|days| {
        format!(". The sites keep their own copies for {days} days, which `--everywhere` changes too")
    });
    exempt.into_iter().chain(at_sites).collect()
}

fn nothing_deleted(is_change: bool) -> RetentionChanged {
    RetentionChanged { message: String::new(), is_change, deleted: Vec::new(), unknown: Vec::new() }
}

pub fn loss(answer: &RetentionChanged) -> String {
    let bytes = human::bytes(answer.deleted.iter().map(|one| one.bytes).sum());
    let known = format!("about {bytes} of {}", human::count(answer.deleted.len(), "camera"));
    match (answer.deleted.is_empty(), answer.unknown.join("; ")) {
        (_, unknown) if unknown.is_empty() => known,
        (true, unknown) => format!("an unknown amount of footage ({unknown})"),
        (false, unknown) => format!("{known}, and perhaps more ({unknown})"),
    }
}

fn message(asked: &ChangeRetention, answer: &RetentionChanged) -> String {
    let mut named: Vec<_> = asked.rules.iter().take(NAMED_MAX).map(rules::describe).collect();
    if asked.rules.len() > NAMED_MAX {
        named.push(format!("{} more", asked.rules.len() - NAMED_MAX));
    }
    let named = named.join("; ");
    if !answer.is_change {
        return format!("unchanged: retention of {named}");
    }
    let would = if asked.dry_run { "would: " } else { "" };
    let deletes = if answer.may_delete() { loss(answer) } else { "nothing now".to_owned() };
    format!("{would}set the retention of {named}. This deletes {deletes}")
}

impl RetentionApi {
    /// Also begins to answer the other nodes.
    pub fn start(node: &NodeContext, retention: HubRetention, storage: &Storage) -> Arc<Self> {
        let NodeContext { log, relay, vault, .. } = node;
        let (log, archive, previews) = (log.clone(), vault.archive().read_only(), Semaphore::new(1));
        let api = Arc::new(Self {
            retention,
            log,
            relay: relay.clone(),
            storage: storage.clone(),
            archive,
            previews,
        });
        relay.answer(PREVIEW, &api, Self::preview);
        relay.answer(SITES_PREVIEW, &api, Self::doomed_here);
        relay.answer(CAMERAS, &api.archive, |archive, ()| async move {
            Ok(archive
                .streams()
                .into_iter()
                .map(|(site, stream)| (site, stream.camera().to_owned()))
                .collect())
        });
        api
    }

    /// For at most [`RETENTION_CHANGES_MAX`] changes. The answer has no message.
    pub async fn deleted_at_hub(
        &self,
        state: &ControlState,
        changes: &[RetentionChange],
    ) -> Result<RetentionChanged, ApiError> {
        let after = changed(state, changes)
            .map_err(|refusal| ApiError::new(ErrorKind::Refused, refusal.to_string()))?;
        let mut answer = nothing_deleted(after.is_some());
        if after.is_some_and(|after| !self.shortened(state, &after).is_empty()) {
            self.ask_full_nodes(state, PREVIEW, changes.to_vec(), &mut answer).await;
        }
        Ok(answer)
    }

    /// What these limits would delete of the footage that the hub has. The answer has no message.
    pub async fn doomed(&self, state: &ControlState, sites: &[SiteChange]) -> RetentionChanged {
        let mut answer = nothing_deleted(!sites.is_empty());
        if answer.is_change {
            self.ask_full_nodes(state, SITES_PREVIEW, sites.to_vec(), &mut answer).await;
        }
        answer
    }

    pub fn configured(&self, state: &ControlState) -> NodeRetention {
        self.retention.configured(state)
    }

    /// The control log has only the cameras that a standby protects, and a witness has no footage.
    async fn cameras_at_full_nodes(&self, state: &ControlState) -> Cameras {
        let others = state.full_voters().filter(|node| *node != self.relay.me()).collect();
        let mut cameras = Cameras::new();
        for (site, camera) in self.relay.ask_all(others, CAMERAS, &()).await.into_values().flatten().flatten()
        {
            cameras.entry(site).or_default().insert(camera);
        }
        cameras
    }

    /// A rule for a mistyped camera would leave the real one without it.
    fn check_known(
        &self,
        state: &ControlState,
        change: &RetentionChange,
        elsewhere: &Cameras,
    ) -> Result<(), ApiError> {
        let (name, camera) = match &change.scope {
            RetentionScope::Default | RetentionScope::DefaultAndCopies => return Ok(()),
            RetentionScope::Site(site) => (site.as_str(), None),
            RetentionScope::Camera(camera) => (camera.site(), Some(camera)),
        };
        let site = SiteId::new(name).map_err(|error| ApiError::invalid("site", error))?;
        let Some(record) = state.site(&site) else {
            let detail =
                format!("site `{site}` is not in the hub's control log: has its agent ever connected?");
            return Err(ApiError::new(ErrorKind::UnknownSite, detail));
        };
        let Some(camera) = camera else { return Ok(()) };
        let ruled =
            state.retention_rules().sites.get(&site).into_iter().flat_map(|rules| rules.cameras.keys());
        let mut known =
            self.archive.map_site_ledgers(&site, |ledger, _| Some(ledger.stream.camera().to_owned()));
        known.extend(record.cameras.keys().chain(ruled).map(|camera: &CameraId| camera.local().to_owned()));
        known.extend(elsewhere.get(&site).into_iter().flatten().cloned());
        known.sort_unstable();
        known.dedup();
        if known.iter().any(|known| known == camera.local()) {
            return Ok(());
        }
        Err(ApiError::new(
            ErrorKind::UnknownCamera,
            format!("{camera} is not known here; known: {}", known.join(", ")),
        ))
    }

    fn shortened(&self, before: &ControlState, after: &ControlState) -> Vec<SiteChange> {
        let of = |state: &ControlState, site: &SiteId| {
            state.retention_rules().of_site(site, self.retention.configured(state))
        };
        let changes = before.sites().keys().map(|site| SiteChange {
            site: site.clone(),
            before: of(before, site),
            after: of(after, site),
            holds: holds_after_the_wait(before, site),
        });
        changes.filter(SiteChange::shortens).collect()
    }

    /// What would be deleted of this node's archive.
    async fn preview(self: Arc<Self>, changes: Vec<RetentionChange>) -> Result<Vec<DoomedFootage>, String> {
        let state = self.log.state();
        let Some(after) = changed(&state, &changes).map_err(|refusal| refusal.to_string())? else {
            return Ok(Vec::new());
        };
        self.clone().doomed_here(self.shortened(&state, &after)).await
    }

    async fn doomed_here(self: Arc<Self>, sites: Vec<SiteChange>) -> Result<Vec<DoomedFootage>, String> {
        let _turn = self.previews.acquire().await.map_err(|error| error.to_string())?;
        let (storage, archive) = (self.storage.clone(), self.archive.clone());
        let look = move || {
            let mut doomed = Vec::new();
            for change in sites {
                if storage.keeping_of(&change.site).lacks_index() {
                    return Err(format!("the store's index of {} isn't read yet", change.site));
                }
                doomed
                    .extend(change.doomed(&archive, wire::clock::wall()).map_err(|error| error.to_string())?);
            }
            Ok(doomed)
        };
        tokio::task::spawn_blocking(look).await.map_err(|error| error.to_string())?
    }

    /// With a store every full node knows all footage. Without one, each has its own.
    async fn ask_full_nodes<Q: Payload>(
        &self,
        state: &ControlState,
        call: Call<Q, Vec<DoomedFootage>>,
        question: Q,
        answer: &mut RetentionChanged,
    ) {
        let full = state
            .nodes()
            .iter()
            .filter(|(_, known)| known.can_store_footage())
            .map(|(node, _)| *node)
            .collect();
        let answers = self.relay.ask_all(full, call, &question).await;
        let has_store = self.storage.keeping().has_store();
        let is_complete = has_store && answers.values().any(Result::is_ok);
        let mut cameras = BTreeMap::new();
        for of_node in answers.into_values() {
            let doomed = of_node.unwrap_or_else(|why| {
                answer.unknown.extend((!is_complete).then(|| why.to_string()));
                Vec::new()
            });
            for one in doomed {
                let none = DoomedFootage { bytes: 0, ..one.clone() };
                let sum = cameras.entry((one.site, one.camera)).or_insert(none);
                (sum.from_us, sum.to_us) = (sum.from_us.min(one.from_us), sum.to_us.max(one.to_us));
                sum.bytes = if has_store { sum.bytes.max(one.bytes) } else { sum.bytes + one.bytes };
            }
        }
        answer.deleted = cameras.into_values().collect();
    }
}
