//! The operations of the API.

use std::sync::Arc;

use access::{Caller, Right};
use api::cameras::{
    AcceptedDevice, CameraDefinition, CameraDiagnosis, CameraPatch, CameraRevision, CameraRevisionState,
    CameraRevisions, CameraRollback, CameraSearch, CameraTrial, ConfiguredCameras, ConfirmedCertificate,
    FoundDevices, NewCameras,
};
use axum::extract::{Path, Query, State};
use axum::http::{HeaderName, StatusCode, header};
use axum::{Extension, Json};
use catalog::{CameraEdit, CatalogChange, ChangeId, Rejection, Revision};
use recorder::recording::camera::Device;
use serde::Deserialize;
use serve::{ApiError, AuditDetails, ErrorKind, Flag, Reach, needs};
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::text::excerpt;
use wire::{SiteId, clock};

use crate::messages::{Request, Response};
use crate::plan::{Planner, check_login};
use crate::provisioner::{Provisioner, SiteCatalogState, SubmitOutcome, rejection_error, truncated_message};
use crate::views;

type Daemon = State<Arc<dyn Provisioner>>;
type Audited<T> = Result<(StatusCode, Extension<AuditDetails>, Json<T>), ApiError>;

/// Operations below `/api/v1`.
pub fn routes() -> OpenApiRouter<Arc<dyn Provisioner>> {
    OpenApiRouter::default()
        .routes(needs(Right::Administer, Reach::Site, routes!(find_cameras)))
        .routes(needs(Right::Administer, Reach::Site, routes!(try_camera)))
        .routes(needs(Right::Administer, Reach::Site, routes!(add_cameras)))
        .routes(needs(Right::Administer, Reach::Site, routes!(change_camera, remove_camera)))
        .routes(needs(Right::Administer, Reach::Site, routes!(diagnose_camera)))
        .routes(needs(Right::View, Reach::Site, routes!(get_multicast_file)))
        .routes(needs(Right::Administer, Reach::Site, routes!(confirm_camera_certificate)))
        .routes(needs(Right::Administer, Reach::Site, routes!(accept_camera_device)))
        .routes(needs(Right::Administer, Reach::Site, routes!(list_camera_settings)))
        .routes(needs(Right::Administer, Reach::Site, routes!(list_camera_revisions)))
        .routes(needs(Right::Administer, Reach::Site, routes!(roll_back_cameras)))
}

/// Find ONVIF devices in a site's networks, and their streams
///
/// Takes a few seconds. The login is tried once at each device that isn't recorded yet.
#[utoipa::path(post, path = "/sites/{site}/camera-search", tag = "cameras", request_body = CameraSearch,
    responses((status = 200, body = FoundDevices)))]
async fn find_cameras(
    daemon: Daemon,
    Path(site): Path<String>,
    Json(search): Json<CameraSearch>,
) -> Audited<FoundDevices> {
    check_login(search.username.as_deref(), search.password.as_ref())
        .map_err(|detail| ApiError::new(ErrorKind::InvalidRequest, detail))?;
    if let Some(address) = &search.address {
        Device::at(address).map_err(|why| ApiError::invalid("address", why))?;
    }
    match Site::open(daemon, &site).await?.ask(Request::Search(search)).await? {
        Response::Found(found) => {
            audited(StatusCode::OK, format!("devices found: {}", found.devices.len()), found)
        }
        other => Err(failure(other)),
    }
}

/// Get a picture from a camera without adding it
#[utoipa::path(post, path = "/sites/{site}/camera-trial", tag = "cameras", request_body = CameraDefinition,
    responses((status = 200, body = CameraTrial)))]
async fn try_camera(
    daemon: Daemon,
    Extension(caller): Extension<Caller>,
    Path(site): Path<String>,
    Json(definition): Json<CameraDefinition>,
) -> Audited<CameraTrial> {
    serve::sight(&caller, Right::Administer, (&site, &definition.id))?;
    let site = Site::open(daemon, &site).await?;
    let planner = Planner { site: &site.id, catalog: &site.cameras.mirror.catalog };
    let (camera, settings) = (definition.id.clone(), planner.settings(definition).map_err(rejection_error)?);
    let note = format!("tried {}", settings.url);
    match site.ask(Request::Try { camera, settings: Box::new(settings) }).await? {
        Response::Tried(trial) => audited(StatusCode::OK, note, trial),
        other => Err(failure(other)),
    }
}

/// Add cameras to a site
///
/// The site tries them first. If one of them doesn't work, none is added.
#[utoipa::path(post, path = "/sites/{site}/cameras", tag = "cameras", request_body = NewCameras, responses(
    (status = 200, body = CameraRevision),
    (status = 202, body = CameraRevision, description = "The change waits for the site."),
))]
async fn add_cameras(
    daemon: Daemon,
    Extension(caller): Extension<Caller>,
    Path(site): Path<String>,
    Json(NewCameras { cameras, dry_run, force }): Json<NewCameras>,
) -> Audited<CameraRevision> {
    let options = Options { caller, base_revision: None, dry_run, force };
    Site::open(daemon, &site).await?.change(options, |planner| planner.add(cameras)).await
}

/// Change the settings of a camera
///
/// The site tries a new URL or login first, and keeps the old one if the new one doesn't work.
#[utoipa::path(patch, path = "/sites/{site}/cameras/{camera}", tag = "cameras", request_body = CameraPatch, responses(
    (status = 200, body = CameraRevision),
    (status = 202, body = CameraRevision, description = "The change waits for the site."),
))]
async fn change_camera(
    daemon: Daemon,
    Extension(caller): Extension<Caller>,
    Path((site, camera)): Path<(String, String)>,
    Json(patch): Json<CameraPatch>,
) -> Audited<CameraRevision> {
    let options =
        Options { caller, base_revision: patch.base_revision, dry_run: patch.dry_run, force: patch.force };
    Site::open(daemon, &site).await?.change(options, |planner| planner.change(&camera, patch)).await
}

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct RemovalQuery {
    /// Fail if the camera was changed after this revision.
    base_revision: Option<u64>,
    /// Only say what would happen.
    #[param(value_type = Option<bool>)]
    dry_run: Option<Flag>,
}

/// Stop recording a camera
///
/// Its footage is kept.
#[utoipa::path(delete, path = "/sites/{site}/cameras/{camera}", tag = "cameras", params(RemovalQuery), responses(
    (status = 200, body = CameraRevision),
    (status = 202, body = CameraRevision, description = "The change waits for the site."),
))]
async fn remove_camera(
    daemon: Daemon,
    Extension(caller): Extension<Caller>,
    Path((site, camera)): Path<(String, String)>,
    Query(RemovalQuery { base_revision, dry_run }): Query<RemovalQuery>,
) -> Audited<CameraRevision> {
    let options = Options { caller, base_revision, dry_run: dry_run.unwrap_or_default().0, force: false };
    Site::open(daemon, &site).await?.change(options, |planner| planner.remove(&camera)).await
}

/// Restore the cameras of an earlier revision, as a new revision
#[utoipa::path(post, path = "/sites/{site}/camera-rollback", tag = "cameras", request_body = CameraRollback, responses(
    (status = 200, body = CameraRevision),
    (status = 202, body = CameraRevision, description = "The change waits for the site."),
))]
async fn roll_back_cameras(
    daemon: Daemon,
    Extension(caller): Extension<Caller>,
    Path(site): Path<String>,
    Json(CameraRollback { to, base_revision, dry_run, force }): Json<CameraRollback>,
) -> Audited<CameraRevision> {
    let options = Options { caller, base_revision, dry_run, force };
    Site::open(daemon, &site).await?.change(options, |planner| planner.catalog.roll_back(to)).await
}

/// What the site's recorder and a camera have said to each other, for a bug report
///
/// It opens no session of its own, so it disturbs no recording.
#[utoipa::path(get, path = "/sites/{site}/cameras/{camera}/diagnosis", tag = "cameras",
    responses((status = 200, body = CameraDiagnosis)))]
async fn diagnose_camera(
    daemon: Daemon,
    Path((site, camera)): Path<(String, String)>,
) -> Result<Json<CameraDiagnosis>, ApiError> {
    match Site::open(daemon, &site).await?.ask(Request::Diagnose { camera: excerpt(&camera) }).await? {
        Response::Diagnosed(diagnosis) => Ok(Json(diagnosis)),
        other => Err(failure(other)),
    }
}

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct MulticastQuery {
    /// By default `main`, or the camera's first.
    stream: Option<String>,
}

/// An SDP file with which a player in the site's network watches a camera's multicast group
///
/// Multicast has no login, and the file contains none. It comes from the site's recorder, and works without it.
#[utoipa::path(get, path = "/sites/{site}/cameras/{camera}/multicast.sdp", tag = "cameras", params(MulticastQuery),
    responses((status = 200, body = String, content_type = "application/sdp")))]
async fn get_multicast_file(
    daemon: Daemon,
    Extension(caller): Extension<Caller>,
    Path((site, camera)): Path<(String, String)>,
    Query(MulticastQuery { stream }): Query<MulticastQuery>,
) -> Result<(Extension<AuditDetails>, [(HeaderName, String); 2], String), ApiError> {
    serve::sight(&caller, Right::View, (&site, &camera))?;
    let site = Site::open(daemon, &site).await?;
    let stream = stream.filter(|name| !name.is_empty()).map(|name| excerpt(&name));
    match site.ask(Request::Multicast { camera: excerpt(&camera), stream }).await? {
        Response::Multicast { stream, session } => {
            let file = format!("{}-{}-{}.sdp", site.id, stream.camera(), stream.stream());
            let headers = [
                (header::CONTENT_TYPE, "application/sdp".to_owned()),
                (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{file}\"")),
            ];
            // Whoever has the file can watch, so it counts as a live view.
            let now = clock::wall();
            let detail = format!("the file for the multicast group {}", session.group());
            let note = AuditDetails { detail, ..AuditDetails::of_footage(now, now) };
            Ok((Extension(note), headers, session.to_sdp(&format!("{}/{stream}", site.id))))
        }
        Response::NoMulticast(why) => Err(ApiError::new(ErrorKind::NotFound, truncated_message(&why))),
        other => Err(failure(other)),
    }
}

/// Confirm the new certificate of a camera
///
/// The fingerprint must be that of the certificate which the camera shows now. Recording then resumes.
#[utoipa::path(post, path = "/sites/{site}/cameras/{camera}/certificate", tag = "cameras", request_body = ConfirmedCertificate,
    responses((status = 200, body = ConfirmedCertificate)))]
async fn confirm_camera_certificate(
    daemon: Daemon,
    Path((site, camera)): Path<(String, String)>,
    Json(confirmed @ ConfirmedCertificate { fingerprint }): Json<ConfirmedCertificate>,
) -> Audited<ConfirmedCertificate> {
    match Site::open(daemon, &site)
        .await?
        .ask(Request::Trust { camera: excerpt(&camera), fingerprint })
        .await?
    {
        Response::Ok => audited(StatusCode::OK, format!("pinned {fingerprint}"), confirmed),
        other => Err(failure(other)),
    }
}

/// Accept another device as a camera
///
/// The serial number must be that of the device which has the camera's address now. The footage so far stays marked.
#[utoipa::path(post, path = "/sites/{site}/cameras/{camera}/device", tag = "cameras", request_body = AcceptedDevice,
    responses((status = 200, body = AcceptedDevice)))]
async fn accept_camera_device(
    daemon: Daemon,
    Path((site, camera)): Path<(String, String)>,
    Json(AcceptedDevice { serial }): Json<AcceptedDevice>,
) -> Audited<AcceptedDevice> {
    let serial = excerpt(input::pasted::trim(&serial));
    let request = Request::AcceptDevice { camera: excerpt(&camera), serial: serial.clone() };
    match Site::open(daemon, &site).await?.ask(request).await? {
        Response::Ok => {
            audited(StatusCode::OK, format!("accepted the device {serial}"), AcceptedDevice { serial })
        }
        other => Err(failure(other)),
    }
}

/// The cameras of a site, with their settings
#[utoipa::path(get, path = "/sites/{site}/camera-settings", tag = "cameras",
    responses((status = 200, body = ConfiguredCameras)))]
async fn list_camera_settings(
    daemon: Daemon,
    Path(site): Path<String>,
) -> Result<Json<ConfiguredCameras>, ApiError> {
    Ok(Json(views::cameras(&Site::open(daemon, &site).await?.cameras)))
}

/// The latest changes to the cameras of a site
#[utoipa::path(get, path = "/sites/{site}/camera-revisions", tag = "cameras",
    responses((status = 200, body = CameraRevisions)))]
async fn list_camera_revisions(
    daemon: Daemon,
    Path(site): Path<String>,
) -> Result<Json<CameraRevisions>, ApiError> {
    Ok(Json(views::revisions(&Site::open(daemon, &site).await?.cameras)))
}

struct Options {
    caller: Caller,
    base_revision: Option<u64>,
    dry_run: bool,
    force: bool,
}

/// The site of a request.
struct Site {
    daemon: Arc<dyn Provisioner>,
    id: SiteId,
    cameras: SiteCatalogState,
}

impl Site {
    async fn open(State(daemon): Daemon, site: &str) -> Result<Self, ApiError> {
        let id = SiteId::new(site).map_err(|error| ApiError::invalid("site", error))?;
        let cameras = daemon.cameras(&id).await?;
        Ok(Self { daemon, id, cameras })
    }

    async fn ask(&self, request: Request) -> Result<Response, ApiError> {
        self.daemon.ask(&self.id, request).await
    }

    async fn change(
        &self,
        options: Options,
        plan: impl FnOnce(Planner<'_>) -> Result<Vec<CameraEdit>, Rejection>,
    ) -> Audited<CameraRevision> {
        let catalog = self.cameras.mirror.expected();
        let edits = plan(Planner { site: &self.id, catalog: &catalog }).map_err(rejection_error)?;
        if let Some(base) = options.base_revision {
            catalog.check_unchanged_since(base, &edits).map_err(rejection_error)?;
        }
        let by = options.caller.name().to_owned();
        let change =
            CatalogChange { id: ChangeId(clock::seed()), by, at: clock::wall(), force: options.force, edits };
        self.cameras.mirror.check(&change).map_err(rejection_error)?;
        let (id, has_test) =
            (change.id, !change.force && change.edits.iter().any(|edit| edit.untested_settings().is_some()));
        let mut revision =
            if options.dry_run { self.preview(change).await? } else { self.submit(change).await? };
        // The change stands, whatever becomes of this request.
        if has_test
            && self.cameras.connected
            && revision.state != CameraRevisionState::Waiting
            && let Ok(Response::Tested(tested)) = self.ask(Request::Tested(id)).await
        {
            revision.tested = tested;
        }
        let status = if revision.state == CameraRevisionState::Waiting {
            StatusCode::ACCEPTED
        } else {
            StatusCode::OK
        };
        audited(status, revision.message.clone(), revision)
    }

    async fn preview(&self, change: CatalogChange) -> Result<CameraRevision, ApiError> {
        let preview = views::preview(&self.cameras, &change);
        if !self.cameras.connected {
            return Ok(preview);
        }
        match self.ask(Request::Preview(change)).await? {
            Response::Ok => Ok(preview),
            other => Err(failure(other)),
        }
    }

    async fn submit(&self, change: CatalogChange) -> Result<CameraRevision, ApiError> {
        match self.daemon.submit(&self.id, change.clone()).await? {
            SubmitOutcome::Waiting(cameras) => Ok(views::waiting(&cameras, &change)),
            SubmitOutcome::Decided(Revision { rejection: Some(rejection), .. }) => {
                Err(rejection_error(rejection))
            }
            // The audit log gets the change as it was requested, whatever the site reports.
            SubmitOutcome::Decided(revision) => Ok(views::decided(&Revision { change, ..revision })),
        }
    }
}

fn audited<T>(status: StatusCode, note: String, body: T) -> Audited<T> {
    Ok((status, Extension(AuditDetails::new(note)), Json(body)))
}

fn failure(response: Response) -> ApiError {
    match response {
        Response::Rejected(rejection) => rejection_error(rejection),
        Response::Failed(why) => ApiError::new(ErrorKind::SiteUnavailable, excerpt(&why)),
        _ => {
            ApiError::new(ErrorKind::SiteUnavailable, "the site gave an unexpected answer: update its agent")
        }
    }
}
