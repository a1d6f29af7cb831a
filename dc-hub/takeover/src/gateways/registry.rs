//! The gateways and the camera list of each site.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::ensure;
use parking_lot::Mutex;
use wire::gateway::VerifiedCameraList;
use wire::transport::GatewayCertificate;
use wire::{SiteId, StreamId, proto};

use super::link::GatewayLink;

/// Each gateway adds probes and logins to every camera of its site.
const GATEWAYS_PER_SITE_MAX: usize = 4;

#[derive(Default)]
pub struct Gateways(Mutex<BTreeMap<SiteId, SiteGateways>>);

#[derive(Clone, Default)]
pub(super) struct SiteGateways {
    /// The last connection of each gateway, even if it has ended.
    pub(super) links: BTreeMap<String, Arc<GatewayLink>>,
    pub(super) list: Option<Arc<RecorderCameraList>>,
}

pub(super) struct RecorderCameraList {
    signed: proto::SignedCameraList,
    pub(super) verified: VerifiedCameraList,
}

impl Gateways {
    /// `signed` must come from the site's recorder. Gateways get it in answer to their next heartbeat.
    pub fn set_camera_list(
        &self,
        site: &SiteId,
        signed: proto::SignedCameraList,
        verified: VerifiedCameraList,
    ) {
        self.0.lock().entry(site.clone()).or_default().list =
            Some(Arc::new(RecorderCameraList { signed, verified }));
    }

    /// The list that has to be sent to this gateway now, if any.
    pub fn take_list_update(&self, link: &GatewayLink) -> Option<proto::SignedCameraList> {
        let list = self.site(&link.certificate.site).list?;
        link.state().start_list_update(&list.verified).then(|| list.signed.clone())
    }

    /// Closes the gateway's previous connection, of which it knows nothing after a power cut.
    pub fn register(&self, link: &Arc<GatewayLink>) -> anyhow::Result<()> {
        let GatewayCertificate { site, name, issued } = &link.certificate;
        let mut sites = self.0.lock();
        let links = &mut sites.entry(site.clone()).or_default().links;
        if let Some(previous) = links.get(name) {
            ensure!(
                previous.certificate.issued <= *issued,
                "a newer certificate of gateway {name} is in use"
            );
            previous.close("a newer connection of the same gateway took over");
            let (mut before, mut now) = (previous.state(), link.state());
            (now.refusals, now.refusal_count) = (std::mem::take(&mut before.refusals), before.refusal_count);
        } else if links.len() >= GATEWAYS_PER_SITE_MAX {
            links.retain(|_, link| link.is_connected());
            ensure!(
                links.len() < GATEWAYS_PER_SITE_MAX,
                "site {site} has {GATEWAYS_PER_SITE_MAX} gateways already: revoke one"
            );
        }
        links.insert(name.clone(), link.clone());
        Ok(())
    }

    /// Empty if this node has no camera list of the site.
    pub(crate) fn listed_streams(&self, site: &SiteId) -> BTreeSet<StreamId> {
        self.site(site).list.iter().flat_map(|ours| ours.verified.list.streams.keys().cloned()).collect()
    }

    /// Includes those whose connection has ended.
    pub fn of_site(&self, site: &SiteId) -> Vec<Arc<GatewayLink>> {
        self.site(site).links.into_values().collect()
    }

    pub(super) fn site(&self, site: &SiteId) -> SiteGateways {
        self.0.lock().get(site).cloned().unwrap_or_default()
    }
}
