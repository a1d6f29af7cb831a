//! Gives the cameras of a site to the machine that replaces its recorder, with the passwords that this node has for
//! the standby. Only a replacement token gets them, never a site's certificate.

use std::sync::Arc;

use catalog::{CameraSettings, Catalog};
use provision::password;
use provision::settings::camera_host;
use recorder::settings::StandbyConfig;
use service::config::Secret;
use wire::SiteId;
use wire::text::excerpt;

use super::join_service::JoinService;

pub(super) struct Handover {
    site: SiteId,
    catalog: Catalog,
    standby: Option<Arc<StandbyConfig>>,
}

impl Handover {
    /// `None` if the site has never reported its cameras.
    pub(super) fn load(registrar: &JoinService, site: &SiteId) -> Option<Self> {
        let catalog = registrar.log().state().camera_catalogs().get(site)?.catalog.clone();
        let standby = registrar.accepted.as_ref().and_then(|all| all.unmapped(site));
        Some(Self { standby, site: site.clone(), catalog })
    }

    pub(super) fn sealed_to(&self, key: &str) -> Catalog {
        let mut catalog = self.catalog.clone();
        password::reseal(&mut catalog, key, &self.site, |id, settings| self.password(id, settings));
        catalog
    }

    /// Tells the operator what the new machine gets, and what it will lack.
    pub(super) fn notes(&self) -> Vec<String> {
        let Catalog { cameras, in_file, .. } = &self.catalog;
        let (known, unknown): (Vec<_>, Vec<_>) = cameras
            .keys()
            .filter(|id| cameras[*id].login.is_some() && !in_file.contains_key(*id))
            .partition(|id| self.password(id, &cameras[*id]).is_some());
        let notes = [
            list(known).map(|ids| format!("The new machine gets the passwords of {ids}.")),
            list(unknown).map(|ids| format!(
                "This hub node has no password for {ids}: NOT recorded after the join until you run `holdfast camera set {} CAMERA --user NAME`.",
                self.site
            )),
            list(in_file.keys()).map(|ids| format!(
                "Only the old site.toml defines {ids}: NOT recorded after the join, even by a standby, unless you put that file on the new machine first."
            )),
        ];
        notes.into_iter().flatten().collect()
    }

    /// Only for the host and the user with which the site has used it.
    fn password(&self, id: &str, settings: &CameraSettings) -> Option<Secret> {
        let (login, host) = (settings.login.as_ref()?, camera_host(settings));
        let streams = &self.standby.as_ref()?.camera(id)?.streams;
        let stream = streams.iter().find(|stream| stream.url.host_str() == Some(host.as_str()))?;
        let credentials = stream.credentials.as_ref()?;
        (credentials.username == login.username).then(|| credentials.password.clone())
    }
}

fn list<'a>(ids: impl IntoIterator<Item = &'a String>) -> Option<String> {
    let ids: Vec<_> = ids.into_iter().map(|id| excerpt(id)).collect();
    (!ids.is_empty()).then(|| ids.join(", "))
}
