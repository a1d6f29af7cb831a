//! Address ranges of cameras that administrators of the whole hub have allowed. They add to `[[standby.allow]]`.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use access::Right;
use api::Outcome;
use api::joining::{CameraNetworkView, CameraNetworks};
use axum::Json;
use axum::extract::{Path, Query, State};
use cluster::config::{CameraAddressPolicy, RunningConfig};
use control_log::ControlLog;
use decide::control::join::{JoinCommand, JoinRegistry};
use provision::settings::camera_host;
use recorder::recording::camera::AddressRange;
use serve::{ApiError, Audited, DryRun, Reach, needs};
use takeover::standby::StandbyConfigStore;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::SiteId;

use super::join_service::{App, JoinService};

pub(super) fn routes() -> OpenApiRouter<Arc<JoinService>> {
    OpenApiRouter::default().routes(needs(
        Right::Administer,
        Reach::AllSites,
        routes!(get_camera_networks, set_camera_networks),
    ))
}

/// Where standbys may connect to a site's cameras, besides the ranges in the nodes' configurations
#[utoipa::path(get, path = "/camera-networks/{site}", tag = "hub", responses((status = 200, body = CameraNetworkView)))]
async fn get_camera_networks(
    State(registrar): App,
    Path(site): Path<String>,
) -> Result<Json<CameraNetworkView>, ApiError> {
    let site = site_id(&site)?;
    let networks = registrar.log().state().joins().camera_networks.get(&site).cloned();
    Ok(Json(view(&registrar, &site, networks.unwrap_or_default())))
}

fn view(registrar: &JoinService, site: &SiteId, networks: Vec<String>) -> CameraNetworkView {
    let policy = registrar.config.now().standby.clone();
    let configured = policy.allowed(site);
    let allowed: Vec<AddressRange> =
        networks.iter().filter_map(|range| range.parse().ok()).chain(configured.iter().copied()).collect();
    let mut outside = camera_addresses(registrar, site);
    outside.retain(|address| {
        policy.mapped(site, *address).is_none() && !allowed.iter().any(|range| range.contains(*address))
    });
    let proposed = outside.iter().copied().filter_map(AddressRange::proposed_for);
    let mut proposed = Vec::from_iter(proposed.map(|range| range.to_string()));
    proposed.dedup();
    CameraNetworkView {
        networks,
        configured: configured.iter().map(ToString::to_string).collect(),
        outside: outside.iter().map(ToString::to_string).collect(),
        proposed,
    }
}

/// The log has the cameras that were added through the API. Those of `site.toml` are known only to full nodes.
fn camera_addresses(registrar: &JoinService, site: &SiteId) -> BTreeSet<IpAddr> {
    let state = registrar.log().state();
    let catalog = state.camera_catalogs().get(site).map(|mirror| mirror.expected()).unwrap_or_default();
    let added = catalog.cameras.iter().filter(|(id, _)| !catalog.in_file.contains_key(*id));
    let mut hosts = Vec::from_iter(added.map(|(_, settings)| camera_host(settings)));
    if let Some(standby) = registrar.accepted.as_ref().and_then(|all| all.unmapped(site)) {
        let streams = standby.cameras.iter().flat_map(|camera| &camera.streams);
        hosts.extend(streams.filter_map(|stream| stream.url.host_str()).map(str::to_owned));
    }
    hosts.iter().filter_map(|host| host.trim_matches(['[', ']']).parse().ok()).collect()
}

/// Set where standbys may connect to a site's cameras
#[utoipa::path(
    put,
    path = "/camera-networks/{site}",
    tag = "hub",
    request_body = CameraNetworks,
    params(DryRun),
    responses((status = 200, body = Outcome<CameraNetworks>)),
)]
async fn set_camera_networks(
    State(registrar): App,
    Path(site): Path<String>,
    Query(dry_run): Query<DryRun>,
    Json(body): Json<CameraNetworks>,
) -> Result<Audited<CameraNetworks>, ApiError> {
    let body = CameraNetworks { networks: read_networks(&body.networks)? };
    registrar.commit_or_dry_run(dry_run, set_command(site_id(&site)?, &body.networks)?).await?;
    let mut message = format!("the camera networks of {site} become [{}]", body.networks.join(", "));
    let outside = view(&registrar, &site_id(&site)?, body.networks.clone()).outside;
    if !outside.is_empty() {
        message += &format!(". A standby may not connect directly to {}", outside.join(", "));
    }
    Ok(dry_run.outcome(body, message))
}

pub(super) fn site_id(text: &str) -> Result<SiteId, ApiError> {
    SiteId::new(text).map_err(|error| ApiError::invalid("site", error))
}

pub(super) fn set_command(site: SiteId, networks: &[String]) -> Result<JoinCommand, ApiError> {
    Ok(JoinCommand::SetCameraNetworks { site, networks: read_networks(networks)? })
}

fn read_networks(networks: &[String]) -> Result<Vec<String>, ApiError> {
    CameraNetworks::read(networks).map_err(|why| ApiError::invalid("camera networks", why))
}

/// Keeps the addresses that standbys may connect to in step with the configuration and the control log.
pub struct AllowedNetworks {
    config: RunningConfig,
    log: ControlLog,
    accepted: Arc<StandbyConfigStore>,
}

impl AllowedNetworks {
    /// Applies the present ranges, so call it before standbys start.
    pub async fn load(config: RunningConfig, log: ControlLog, accepted: Arc<StandbyConfigStore>) -> Self {
        let networks = Self { config, log, accepted };
        networks.apply().await;
        networks
    }

    /// Returns when the log is closed.
    pub async fn follow(&mut self) {
        let (mut reloads, mut entries) = (self.config.changes(), self.log.follow());
        loop {
            let applied = self.apply().await;
            while Arc::ptr_eq(&applied, self.log.state().joins()) {
                tokio::select! {
                    Ok(()) = reloads.changed() => break,
                    entry = entries.next() => if entry.is_none() { return },
                }
            }
        }
    }

    async fn apply(&self) -> Arc<JoinRegistry> {
        let joins = self.log.state().joins().clone();
        let mut addresses: CameraAddressPolicy = self.config.now().standby.clone();
        for (site, networks) in &joins.camera_networks {
            addresses
                .add_allowed(networks.iter().filter_map(|range| Some((site.clone(), range.parse().ok()?))));
        }
        let accepted = self.accepted.clone();
        let _ = tokio::task::spawn_blocking(move || accepted.set_addresses(addresses)).await; // fails only when stopping
        joins
    }
}
