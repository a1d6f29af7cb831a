//! Cameras with a summary of their footage.

use std::collections::BTreeMap;

use access::Caller;
use api::footage::{Camera, CameraList, Stream};
use axum::extract::{Query, State};
use axum::{Extension, Json};
use serde::Deserialize;
use utoipa::IntoParams;
use wire::{SiteId, StreamId};

use crate::context::app::{ApiState, App, blocking};
use crate::context::camera_info::{CameraInfo, FootageSummary};
use crate::http::error::ApiError;
use crate::http::page::PageQuery;

#[derive(Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct CameraFilter {
    /// Only cameras of this site.
    site: Option<String>,
}

/// All cameras that are configured or were ever recorded
#[utoipa::path(
    get,
    path = "/cameras",
    tag = "sites",
    params(CameraFilter, PageQuery),
    responses((status = 200, body = CameraList)),
)]
pub(crate) async fn list_cameras(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Query(filter): Query<CameraFilter>,
    Query(page): Query<PageQuery>,
) -> Result<Json<CameraList>, ApiError> {
    blocking(&shared, move |shared| Ok(Json(list(shared, &caller, &filter, &page)?))).await
}

pub(crate) fn list(
    shared: &ApiState,
    caller: &Caller,
    filter: &CameraFilter,
    page: &PageQuery,
) -> Result<CameraList, ApiError> {
    let cameras = shared.served.cameras.cameras().into_iter();
    let infos: BTreeMap<_, _> =
        cameras.map(|camera| ((camera.site.clone(), camera.camera.clone()), camera)).collect();
    let mut cameras: BTreeMap<(SiteId, String), Vec<(StreamId, FootageSummary)>> = BTreeMap::new();
    for ((site, stream), holdings) in shared.holdings(caller) {
        if filter.site.as_deref().is_none_or(|wanted| site.as_str() == wanted) {
            cameras.entry((site, stream.camera().to_owned())).or_default().push((stream, holdings));
        }
    }
    let (cameras, next) = page.take(cameras, |((site, camera), _)| format!("{site} {camera}"))?;
    let camera = |(key, streams)| describe(shared, infos.get(&key), key, streams);
    Ok(CameraList { cameras: cameras.into_iter().map(camera).collect(), next })
}

fn describe(
    shared: &ApiState,
    info: Option<&CameraInfo>,
    (site, camera): (SiteId, String),
    streams: Vec<(StreamId, FootageSummary)>,
) -> Camera {
    let mut total = FootageSummary::default();
    let mut described = Vec::new();
    for (stream, holdings) in streams {
        total.add(&holdings);
        let info = info.and_then(|info| info.streams.iter().find(|info| info.stream == stream));
        described.push(Stream {
            stream: stream.stream().to_owned(),
            state: info.map_or("not configured", |info| info.state.as_str()).to_owned(),
            detail: info.map(|info| info.detail.clone()).unwrap_or_default(),
            replicate: shared.served.cameras.replicate(&site, &stream).name().to_owned(),
            findings: info.map(|info| info.findings.clone()).unwrap_or_default(),
            footage: holdings.describe(),
        });
    }
    Camera {
        site,
        camera,
        name: info.map(|info| info.name.clone()).unwrap_or_default(),
        state: described.first().map(|stream| stream.state.clone()).unwrap_or_default(),
        streams: described,
        footage: total.describe(),
    }
}
