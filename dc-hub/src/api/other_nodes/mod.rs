//! Lets any node answer for any site (`docs/design/one-hub.md`).
//!
//! | module | holds |
//! |---|---|
//! | `places` | which nodes have a site's footage and live pictures (pure) |
//! | `routing` | which node answers a request |
//! | `requests` | passes a request on, and streams the response back |
//! | `live` | what `tiles` and `feeds` share |
//! | `tiles` | a live picture from another node |
//! | `feeds` | the same for the frames of a live stream |
//! | `stills` | the same for a picture that the hub needs itself |
//! | `archives` | questions to the archives of other nodes |

mod archives;
mod feeds;
mod live;
mod places;
mod requests;
mod routing;
pub(crate) mod stills;
mod tiles;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::status::Interruption;
use archive::ArchiveReader;
use archive::unfinished::UnfinishedSegments;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use cluster::relay::Relay;
use control_log::ControlLog;
use custody::cases::Cases;
use custody::storage::Storage;
use decide::NodeId;
use decide::moves::IndexState;
use futures::future::BoxFuture;
use playback::feed::FeedItem;
use playback::feed::live::FeedRequest;
use playback::live::tile::{Subscription, TileMessage};
use serve::{OtherNodes, RelayedApi};
use timeline::others::OtherArchives;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use wire::shares::{Places, SharedLimit};
use wire::{SiteId, UnixMicros};

use crate::overview::HubView;

/// Anybody can make a node ask the others about a link: so many at once.
const LINK_LOOKUPS: SharedLimit = SharedLimit::new("searches for links", 32);
/// A site's connection ends at most this long after its line has stopped carrying anything.
const ABSENCE_NOTICED_WITHIN: Duration = Duration::from_secs(60);

pub(crate) struct HubNodes {
    relay: Relay,
    log: ControlLog,
    hub: HubView,
    cases: Cases,
    storage: Storage,
    archive: ArchiveReader,
    /// For questions from threads that read archives.
    runtime: Handle,
    link_lookups: Places,
}

impl HubNodes {
    pub(crate) fn new(
        relay: &Relay,
        log: &ControlLog,
        hub: &HubView,
        cases: &Cases,
        storage: &Storage,
        archive: &ArchiveReader,
    ) -> Arc<Self> {
        Arc::new(Self {
            relay: relay.clone(),
            log: log.clone(),
            hub: hub.clone(),
            cases: cases.clone(),
            storage: storage.clone(),
            archive: archive.clone(),
            runtime: Handle::current(),
            link_lookups: Places::new(LINK_LOOKUPS),
        })
    }

    /// Begins to answer the other nodes.
    pub(crate) fn serve(&self, api: RelayedApi, tails: Arc<dyn UnfinishedSegments>) {
        requests::serve(&self.relay, api.clone(), self.log.clone());
        feeds::serve(&self.relay, api.clone());
        tiles::serve(&self.relay, api);
        archives::serve(&self.relay, self.archive.clone(), tails);
    }

    /// `None` if it is this node, or if the site has none among the members.
    fn other_keeper(&self, site: &SiteId) -> Option<NodeId> {
        let keeper = self.log.state().site(site)?.vault?;
        (keeper != self.relay.me() && self.relay.name_of(keeper).is_some()).then_some(keeper)
    }

    /// The node that serves a site's footage, unless it is this one.
    fn other_server(&self, site: &SiteId) -> Option<NodeId> {
        let is_sound = |node| self.hub.is_sound(node);
        places::server(&self.log.state(), site, &is_sound).filter(|node| *node != self.relay.me())
    }

    /// The same for requests. Without a server that has the store's index, they go to a node that has it.
    fn other_reader(&self, site: &SiteId) -> Option<NodeId> {
        let lacks_index = |node: &NodeId| {
            self.hub.keepers().and_then(|keepers| keepers.index_of(*node, site))
                == Some(IndexState::NotLoaded)
        };
        let server = places::server(&self.log.state(), site, &|node| self.hub.is_sound(node));
        let reader = || {
            self.hub.keepers()?.reader_of_store(site).filter(|node| server.is_none() || !lacks_index(node))
        };
        server
            .filter(|node| !lacks_index(node))
            .or_else(reader)
            .or(server)
            .filter(|node| *node != self.relay.me())
    }
}

impl OtherNodes for HubNodes {
    fn archives(&self, site: &SiteId) -> OtherArchives {
        self.archives_of(site)
    }

    fn event_archives(&self, site: &SiteId) -> OtherArchives {
        self.event_archives_of(site)
    }

    fn absent_sites(&self) -> BTreeMap<SiteId, UnixMicros> {
        let state = self.log.state();
        let links = self.hub.links();
        let in_service = state.sites().iter().filter(|(_, site)| site.removed.is_none() && !site.revoked);
        let absence = |site: &SiteId| {
            let link = links.get(site);
            // A keeper that doesn't tell of the connection is named by the search itself, if it doesn't answer that either.
            if link.is_some_and(|link| link.connected || link.interruption == Some(Interruption::NotKnown)) {
                return None;
            }
            let left =
                link.filter(|link| link.since_us.0 > 0).map(|link| link.since_us - ABSENCE_NOTICED_WITHIN);
            let last_entries = self.archive.map_site_ledgers(site, |_, record| {
                record.is_recorded_by_site().then_some(UnixMicros(record.last_us))
            });
            let since = last_entries.into_iter().chain(left).max().unwrap_or(UnixMicros::MIN);
            // The site's clock may have been ahead.
            Some((site.clone(), since.min(wire::clock::wall() - ABSENCE_NOTICED_WITHIN)))
        };
        in_service.filter_map(|(site, _)| absence(site)).collect()
    }

    fn unread_store(&self, site: &SiteId) -> Option<String> {
        self.why_store_is_unread(site).map(|why| format!("on {}, which {why}", archives::STORE))
    }

    fn lists(&self, site: &SiteId, camera: Option<&str>) -> bool {
        let (id, state) = (camera.map(|camera| format!("{site}/{camera}")), self.log.state());
        // A revoked recorder tells nothing any more, so only a node that hasn't reported could.
        let is_node_unheard = || state.full_voters().any(|node| !self.hub.has_report_of(node));
        state.site(site).is_some_and(|site| {
            id.is_none_or(|id| site.cameras.keys().any(|one| one.as_str() == id))
                && (site.trusts(site.certificate) || is_node_unheard())
        })
    }

    fn route(&self, request: Request, here: Next) -> BoxFuture<'_, Response> {
        Box::pin(self.answer(request, here))
    }

    fn live_node(&self, site: &SiteId) -> Option<String> {
        self.relay.name_of(self.other_server(site)?)
    }

    fn unseen_keeper(&self, site: &SiteId) -> Option<String> {
        let keeper = self.other_keeper(site)?;
        let why = archives::why_unseen(self.relay.reach(keeper))?;
        Some(format!("on {}, which {why}", self.relay.name_of(keeper)?))
    }

    fn tile(&self, node: &str, camera: Subscription) -> mpsc::Receiver<TileMessage> {
        tiles::watch(&self.relay, node, camera)
    }

    fn feed(&self, node: &str, request: FeedRequest) -> mpsc::Receiver<FeedItem> {
        feeds::watch(&self.relay, node, request)
    }
}
