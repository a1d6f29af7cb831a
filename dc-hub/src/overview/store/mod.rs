//! The object store, the same at every node.

mod merge;
pub(crate) mod metrics;
mod own;
#[cfg(test)]
mod tests;

use api::status::HubNode;
use api::store::StoreStatus;
use decide::control::{ControlState, HostKind, SiteRecord};

use super::HubView;
use super::report::{SiteReport, SiteReports};
use merge::{SiteFacts, StoreFacts};
pub(super) use own::Resendings;

impl HubView {
    /// `nodes` is what [`Self::nodes`] returns.
    pub(crate) fn store(&self, nodes: &[HubNode]) -> StoreStatus {
        let (state, now) = (self.quorum.log().state(), wire::clock::wall());
        let own = self.own_uploads(&state).into_iter();
        let own: SiteReports = own
            .map(|(site, uploads)| {
                (site, SiteReport { uploads: Some(uploads), ..SiteReport::default() }.into())
            })
            .collect();
        let since = state.store().map(|store| store.since);
        let sites = state.sites().iter().filter(|_| since.is_some());
        let facts = StoreFacts {
            since,
            sites: sites.map(|(name, site)| (name.clone(), facts(&state, site))).collect(),
        };
        let status = merge::merge(&facts, nodes, &self.testimonies(&state, own), now);
        StoreStatus { problems: api::status::store_problems(&status.summary, nodes, now), ..status }
    }
}

fn facts(state: &ControlState, site: &SiteRecord) -> SiteFacts {
    let node = |host| match state.hosts().get(host)?.spec.kind {
        HostKind::Node(node) => Some(node),
        HostKind::Site(_) => None,
    };
    SiteFacts {
        keeper: site.vault,
        elsewhere: site.elsewhere.clone(),
        past_standbys: site.past_standbys.iter().filter_map(node).collect(),
    }
}
