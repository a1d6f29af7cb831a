//! HTTP API for holds.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use access::{Caller, Right};
use api::holds::{Covered, HoldList, HoldView, NewHold, PlacedHold, ReleaseHold, ReleasedHold};
use api::status::human;
use archive::unfinished::UnfinishedSegments;
use axum::extract::{Path, Query, State};
use axum::{Extension, Json};
use cluster::NodeContext;
use control_log::{ControlLog, ProposeError};
use decide::control::{CommandRefusal, ControlCommand, ControlEvent, ControlState, HoldId, HoldSpec};
use decide::{CameraId, SiteId};
use futures::future::BoxFuture;
use serve::{ApiError, AuditDetails, ErrorKind, HoldPlacer, OtherNodes, PageQuery, Reach, needs};
use timeline::coverage::{GapCause, cause_name};
use tokio::sync::Semaphore;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::{StreamId, TimeRange};

use super::footage::HeldFootage;
use super::{survey, view};
use crate::keepers::Keepers;

/// Number of ranges that are examined at the same time.
const CONCURRENT_MAX: usize = 2;

const CAME_LATE: &str = ". Not certain for all of it: its oldest footage was approved for deletion earlier, and what is left of that may still go";

pub struct HoldApiState {
    log: ControlLog,
    footage: Arc<HeldFootage>,
    looks: Semaphore,
}

impl HoldApiState {
    /// Also begins to survey the held footage of this node's sites.
    pub fn start(
        node: &NodeContext,
        keepers: Keepers,
        tails: Arc<dyn UnfinishedSegments>,
        other_nodes: Arc<dyn OtherNodes>,
    ) -> Arc<Self> {
        let (log, archive) = (node.log.clone(), node.vault.archive().read_only());
        let footage = Arc::new(HeldFootage { me: node.relay.me(), keepers, archive, tails, other_nodes });
        node.workers.keep_running(
            "copies of held footage",
            (footage.clone(), log.clone()),
            |(footage, log), worker| Box::pin(survey::run(footage, log, worker)),
        );
        Arc::new(Self { log, footage, looks: Semaphore::new(CONCURRENT_MAX) })
    }
}

type App = State<Arc<HoldApiState>>;

pub fn routes() -> OpenApiRouter<Arc<HoldApiState>> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::AnySite, routes!(list_holds)))
        .routes(needs(Right::View, Reach::Site, routes!(list_site_holds)))
        .routes(needs(Right::Operate, Reach::Site, routes!(place_hold)))
        .routes(needs(Right::Operate, Reach::Site, routes!(release_hold)))
}

/// The holds of all sites that you may see
#[utoipa::path(get, path = "/holds", tag = "holds", params(PageQuery), responses((status = 200, body = HoldList)))]
async fn list_holds(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Query(page): Query<PageQuery>,
) -> Result<Json<HoldList>, ApiError> {
    let state = shared.present_state()?;
    let holds = view::list(&state, |site| caller.may(Right::View, site), wire::clock::trusted());
    let (holds, next) = page.take(holds, view::position)?;
    Ok(Json(HoldList { holds: with_losses(&shared, state, holds).await?, next }))
}

/// Marks the holds whose footage has one copy, or is lost. Timelines are read only where the log knows of a loss.
async fn with_losses(
    shared: &Arc<HoldApiState>,
    state: Arc<ControlState>,
    mut holds: Vec<HoldView>,
) -> Result<Vec<HoldView>, ApiError> {
    let findings = shared.footage.keepers.hold_findings(&state);
    for hold in &mut holds {
        if let Some(period) =
            findings.get(&(hold.site.clone(), HoldId(hold.hold))).and_then(|one| one.single_copy)
        {
            view::mark_single_copy(hold, period);
        }
    }
    if !holds.iter().any(|hold| view::may_be_lost(&state, hold)) {
        return Ok(holds);
    }
    let _turn = shared.looks.acquire().await.map_err(ApiError::internal)?;
    let own = shared.clone();
    let marked = tokio::task::spawn_blocking(move || {
        for hold in holds.iter_mut().filter(|hold| view::may_be_lost(&state, hold)) {
            if own.footage.has_loss(&state, hold)? {
                view::mark_lost(hold);
            }
        }
        Ok::<_, archive::ArchiveError>(holds)
    });
    Ok(marked.await.map_err(ApiError::internal)??)
}

/// The holds of a site
#[utoipa::path(get, path = "/sites/{site}/holds", tag = "holds", responses((status = 200, body = HoldList)))]
async fn list_site_holds(State(shared): App, Path(site): Path<String>) -> Result<Json<HoldList>, ApiError> {
    let (site, state) = (named(&site)?, shared.present_state()?);
    known(&state, &site)?;
    let holds = view::list(&state, |other| *other == site, wire::clock::trusted());
    Ok(Json(HoldList { holds: with_losses(&shared, state, holds).await?, next: None }))
}

/// Keep footage from being deleted
#[utoipa::path(
    post,
    path = "/sites/{site}/holds",
    tag = "holds",
    request_body = NewHold,
    responses((status = 200, body = PlacedHold)),
)]
async fn place_hold(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Path(site): Path<String>,
    Json(mut asked): Json<NewHold>,
) -> Result<(Extension<AuditDetails>, Json<PlacedHold>), ApiError> {
    asked.by = caller.acting_as(&asked.by);
    let site = named(&site)?;
    let (mut placed, streams, order) = place(&shared, site.clone(), asked).await?;
    let has_single_copy;
    (placed.found, has_single_copy) = examine(&shared, site, streams, order).await?;
    if has_single_copy {
        placed.message += &format!(". Some of its footage {}", view::SINGLE_COPY);
    }
    let seconds = placed.found.values().flat_map(|covered| &covered.seconds);
    if seconds.flat_map(BTreeMap::keys).any(|state| *state == cause_name(GapCause::DiskLost)) {
        placed.message += ". Some or all of its footage is lost with a disk or a hub node";
    }
    Ok((Extension(AuditDetails::new(&placed.message)), Json(placed)))
}

impl HoldPlacer for HoldApiState {
    fn place(&self, site: SiteId, hold: NewHold) -> BoxFuture<'_, Result<PlacedHold, ApiError>> {
        Box::pin(async move { Ok(place(self, site, hold).await?.0) })
    }
}

/// Also returns the streams that the hold covers, of which `found` says nothing yet, and the hold as the log has it.
async fn place(
    shared: &HoldApiState,
    site: SiteId,
    asked: NewHold,
) -> Result<(PlacedHold, Vec<StreamId>, HoldSpec), ApiError> {
    let state = shared.log.state();
    known(&state, &site)?;
    let streams = streams(&shared.footage, &state, &site, &asked.cameras)?;
    let order = order(&site, &asked)?;
    tracing::info!(
        %site, by = asked.by, reason = asked.reason, dry_run = asked.dry_run,
        "placing a hold to protect footage from deletion"
    );
    let command = ControlCommand::PlaceHold { site: site.clone(), order: order.clone() };
    let Committed { index: hold, events } = shared.commit(&state, command, asked.dry_run).await?;
    let certain_from_us = view::certain_from(events.iter().find_map(|event| match event {
        ControlEvent::HoldCameLate { certain_from, .. } => Some(certain_from),
        _ => None,
    }));
    let message = message(&site, hold, &asked) + if certain_from_us.is_empty() { "" } else { CAME_LATE };
    Ok((PlacedHold { hold, site, message, found: BTreeMap::new(), certain_from_us }, streams, order))
}

struct Committed {
    /// `None` for a dry run.
    index: Option<u64>,
    events: Vec<ControlEvent>,
}

impl HoldApiState {
    fn present_state(&self) -> Result<Arc<ControlState>, ApiError> {
        let log = &self.log;
        match log.why_behind() {
            None => Ok(log.state()),
            Some(why) => Err(ApiError::new(
                ErrorKind::NotDecided,
                format!("this node doesn't know the holds, since {why}"),
            )),
        }
    }

    async fn commit(
        &self,
        state: &ControlState,
        command: ControlCommand,
        dry_run: bool,
    ) -> Result<Committed, ApiError> {
        if dry_run {
            return Ok(Committed { index: None, events: check(state, &command).map_err(refused)? });
        }
        let proposed = self.log.propose(command).await;
        let proposed = proposed
            .map_err(|error: ProposeError| ApiError::new(ErrorKind::NotDecided, error.to_string()))?;
        Ok(Committed { index: Some(proposed.index), events: proposed.outcome.map_err(refused)? })
    }
}

fn message(site: &SiteId, hold: Option<u64>, asked: &NewHold) -> String {
    let what = match asked.cameras.len() {
        0 => format!("all cameras of {site}"),
        1 => format!("camera {}/{}", site, asked.cameras.iter().next().map_or("", String::as_str)),
        many => format!("{many} cameras of {site}"),
    };
    match hold {
        Some(hold) => format!(
            "placed hold {hold} on {what}: the hub keeps the footage from now on; pending until {site} has confirmed it"
        ),
        None => format!("would: place a hold on {what}"),
    }
}

/// End a hold, so that its footage may be deleted
#[utoipa::path(
    post,
    path = "/sites/{site}/holds/{hold}/release",
    tag = "holds",
    request_body = ReleaseHold,
    responses((status = 200, body = ReleasedHold)),
)]
async fn release_hold(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Path((site, hold)): Path<(String, u64)>,
    Json(mut asked): Json<ReleaseHold>,
) -> Result<(Extension<AuditDetails>, Json<ReleasedHold>), ApiError> {
    asked.by = caller.acting_as(&asked.by);
    let (site, state) = (named(&site)?, shared.log.state());
    known(&state, &site)?;
    tracing::info!(%site, hold, by = asked.by, dry_run = asked.dry_run, "releasing a hold");
    let command = ControlCommand::ReleaseHold { site: site.clone(), hold: HoldId(hold), by: asked.by };
    let index = shared.commit(&state, command, asked.dry_run).await?.index;
    let would = if index.is_none() { "would: " } else { "" };
    let when = match state.shorten_after() {
        std::time::Duration::ZERO => ", at the site once it has been notified".to_owned(),
        wait => format!(" in {}. Until then `holdfast deletions cancel` undoes this", human::duration(wait)),
    };
    let message = format!("{would}released hold {hold} of {site}: its footage may be deleted{when}");
    Ok((Extension(AuditDetails::new(&message)), Json(ReleasedHold { hold, site, index, message })))
}

/// Converts and checks a request.
fn order(site: &SiteId, asked: &NewHold) -> Result<HoldSpec, ApiError> {
    let camera = |id: &String| {
        CameraId::new(format!("{site}/{id}")).map_err(|error| ApiError::invalid("camera", error))
    };
    if asked.until_us <= wire::clock::wall() {
        return Err(ApiError::invalid("until_us", "it is in the past"));
    }
    let reason = asked.reason.trim().to_owned();
    if reason.chars().any(char::is_control) {
        return Err(ApiError::invalid("reason", "it has control characters"));
    }
    Ok(HoldSpec {
        cameras: asked.cameras.iter().map(camera).collect::<Result<_, _>>()?,
        from: asked.from_us,
        to: asked.to_us,
        until: asked.until_us,
        reason,
        by: asked.by.clone(),
    })
}

/// The streams that a hold covers. Fails for unknown cameras.
fn streams(
    footage: &HeldFootage,
    state: &ControlState,
    site: &SiteId,
    cameras: &BTreeSet<String>,
) -> Result<Vec<StreamId>, ApiError> {
    let recorded = footage.streams(state, site);
    let configured = state.site(site).into_iter().flat_map(|known| known.cameras.keys());
    let mut known: BTreeSet<&str> = configured.map(CameraId::local).collect();
    known.extend(recorded.iter().map(StreamId::camera));
    if let Some(unknown) = cameras.iter().find(|camera| !known.contains(camera.as_str())) {
        let names: Vec<_> = known.into_iter().collect();
        let detail = format!("{site}/{unknown} is not known here; known: {}", names.join(", "));
        return Err(ApiError::new(ErrorKind::UnknownCamera, detail));
    }
    let wanted = |stream: &StreamId| cameras.is_empty() || cameras.contains(stream.camera());
    Ok(recorded.into_iter().filter(wanted).collect())
}

/// The footage that a hold covers, by stream, and whether some of it has only one copy.
async fn examine(
    shared: &Arc<HoldApiState>,
    site: SiteId,
    streams: Vec<StreamId>,
    hold: HoldSpec,
) -> Result<(BTreeMap<String, Covered>, bool), ApiError> {
    let _turn = shared.looks.acquire().await.map_err(ApiError::internal)?;
    let parts = shared.clone();
    let looked = tokio::task::spawn_blocking(move || {
        let covered = streams.iter().map(|stream| {
            let covered = parts.footage.covered(&site, stream, TimeRange::new(hold.from, hold.to))?;
            Ok((stream.to_string(), covered))
        });
        let covered = covered.collect::<archive::Result<_>>()?;
        let single_copy = parts.footage.single_copy(&parts.log.state(), &site, &hold)?;
        Ok::<_, archive::ArchiveError>((covered, single_copy.is_some()))
    });
    Ok(looked.await.map_err(ApiError::internal)??)
}

/// Checks the command against the present state.
fn check(state: &ControlState, command: &ControlCommand) -> Result<Vec<ControlEvent>, CommandRefusal> {
    let mut copy = state.clone();
    let Some(at) = copy.at() else { return Ok(Vec::new()) };
    copy.apply(decide::control::LogPosition { index: at.index + 1, ..at }, command)
}

fn named(text: &str) -> Result<SiteId, ApiError> {
    SiteId::new(text).map_err(|error| ApiError::invalid("site", error))
}

fn known(state: &ControlState, site: &SiteId) -> Result<(), ApiError> {
    let unknown = || {
        let message = format!("site `{site}` is not in the hub's control log: has its agent ever connected?");
        ApiError::new(ErrorKind::UnknownSite, message)
    };
    state.site(site).map(drop).ok_or_else(unknown)
}

#[allow(clippy::needless_pass_by_value)] // as `map_err` has it
fn refused(refusal: CommandRefusal) -> ApiError {
    ApiError::new(ErrorKind::Refused, refusal.to_string())
}
