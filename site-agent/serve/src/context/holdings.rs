//! How much footage there is of each stream, and from when.

use std::collections::{BTreeMap, BTreeSet};

use access::{Caller, Right};
use api::footage::{Footage, rfc3339};
use wire::{SiteId, StreamId, UnixMicros};

use crate::context::app::ApiState;

impl ApiState {
    /// All streams that are configured or were ever recorded, restricted to the daemon's role.
    pub(crate) fn known(&self) -> BTreeSet<(SiteId, StreamId)> {
        let configured = self.served.cameras.cameras().into_iter().flat_map(|camera| {
            camera.streams.into_iter().map(move |stream| (camera.site.clone(), stream.stream))
        });
        let all = configured.chain(self.served.archive.streams());
        all.filter(|(site, _)| self.served.role.shows(site)).collect()
    }

    /// Unlike [`Self::known`], this doesn't get slower with the number of sites.
    pub(crate) fn is_configured(&self, site: &SiteId, stream: &StreamId) -> bool {
        self.served.role.shows(site) && self.served.cameras.stream_info(site, stream).is_some()
    }

    /// Of all streams that the caller may see.
    pub(crate) fn holdings(&self, caller: &Caller) -> BTreeMap<(SiteId, StreamId), FootageSummary> {
        let seen = self.known().into_iter().filter(|(site, _)| caller.may(Right::View, site));
        let mut all: BTreeMap<_, FootageSummary> = seen.map(|key| (key, FootageSummary::default())).collect();
        let of_ledgers = self.served.archive.map_ledgers(|ledger, record| {
            let written = record.next > 0;
            let holdings = FootageSummary {
                first: written.then_some(UnixMicros(record.opened_us)),
                last: written.then_some(UnixMicros(record.last_us)),
                bytes: record.bytes,
            };
            Some(((record.site().ok()?, ledger.stream.clone()), holdings))
        });
        for (key, holdings) in of_ledgers {
            if let Some(known) = all.get_mut(&key) {
                known.add(&holdings);
            }
        }
        all
    }
}

/// A summary of the footage of one or more streams.
#[derive(Clone, Copy, Default)]
pub(crate) struct FootageSummary {
    first: Option<UnixMicros>,
    last: Option<UnixMicros>,
    bytes: u64,
}

impl FootageSummary {
    pub(crate) fn add(&mut self, other: &Self) {
        self.first = [self.first, other.first].into_iter().flatten().min();
        self.last = self.last.max(other.last);
        self.bytes += other.bytes;
    }

    pub(crate) fn describe(&self) -> Footage {
        Footage { first: self.first.map(rfc3339), last: self.last.map(rfc3339), bytes: self.bytes }
    }
}
