//! How much footage there is of each stream, and from when.

use std::collections::{BTreeMap, BTreeSet};

use access::{Caller, Right};
use wire::{SiteId, StreamId};

use crate::context::app::ApiState;
use crate::context::camera_info::FootageSummary;

impl ApiState {
    /// Whether this is a site's machine that records the cameras of `site` as well.
    pub(crate) fn is_partner_of(&self, site: &SiteId) -> bool {
        self.served.cameras.partner_sites().contains(site)
    }

    /// A site's archive may also have footage that it recorded as a standby. That isn't served.
    pub(crate) fn shows(&self, site: &SiteId) -> bool {
        self.served.role.own_site().is_none_or(|own| own == site) || self.is_partner_of(site)
    }

    /// All streams that are configured or were ever recorded, here or on another node, restricted to the daemon's role.
    pub(crate) fn known(&self) -> BTreeSet<(SiteId, StreamId)> {
        let configured = self.served.cameras.cameras().into_iter().flat_map(|camera| {
            camera.streams.into_iter().map(move |stream| (camera.site.clone(), stream.stream))
        });
        let elsewhere = self.served.cameras.footage_elsewhere().into_iter().map(|(stream, _)| stream);
        let all = configured.chain(self.served.archive.streams()).chain(elsewhere);
        all.filter(|(site, _)| self.shows(site)).collect()
    }

    /// Unlike [`Self::known`], this doesn't get slower with the number of sites.
    pub(crate) fn is_configured(&self, site: &SiteId, stream: &StreamId) -> bool {
        self.shows(site) && self.served.cameras.stream_info(site, stream).is_some()
    }

    /// Of all streams that the caller may see.
    pub(crate) fn holdings(&self, caller: &Caller) -> BTreeMap<(SiteId, StreamId), FootageSummary> {
        let seen = self
            .known()
            .into_iter()
            .filter(|(site, stream)| caller.may_at_camera(Right::View, site, stream.camera()));
        let mut all: BTreeMap<_, FootageSummary> = seen.map(|key| (key, FootageSummary::default())).collect();
        let of_ledgers = self.served.archive.map_ledgers(|ledger, record| {
            Some(((record.site().ok()?, ledger.stream.clone()), FootageSummary::of(record)))
        });
        for (key, holdings) in of_ledgers.into_iter().chain(self.served.cameras.footage_elsewhere()) {
            if let Some(known) = all.get_mut(&key) {
                known.add(&holdings);
            }
        }
        all
    }
}
