//! What the API needs of a hub's other nodes. A site has none.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use futures::future::BoxFuture;
use playback::feed::FeedItem;
use playback::feed::live::FeedRequest;
use playback::live::tile::{Subscription, TileMessage};
use timeline::others::OtherArchives;
use tokio::sync::mpsc;
use tokio::time::{Interval, MissedTickBehavior};
use wire::{SiteId, UnixMicros};

/// How soon live video follows its site to another node, and tries again after a failure.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

pub trait OtherNodes: Send + Sync {
    /// Those that may have footage of a site.
    fn archives(&self, site: &SiteId) -> OtherArchives;

    /// Those that may have events of a site.
    fn event_archives(&self, site: &SiteId) -> OtherArchives;

    /// The sites in service that are connected to no node, each with the time from which it may have events that the hub lacks.
    fn absent_sites(&self) -> BTreeMap<SiteId, UnixMicros>;

    /// Where the site may have cameras of which no node has told: "on the object store, which hub-1 hasn't read yet".
    fn unread_store(&self, site: &SiteId) -> Option<String>;

    /// Whether the control log lists the site, or this camera of it. It may do so before any node has told of its streams.
    fn lists(&self, site: &SiteId, camera: Option<&str>) -> bool;

    /// Gets each request whose sender may do what it asks for. `here` answers it at this node.
    fn route(&self, request: Request, here: Next) -> BoxFuture<'_, Response>;

    /// The node that has a site's live pictures. `None` if it is this one, or can't be asked.
    fn live_node(&self, site: &SiteId) -> Option<String>;

    /// Why the node that a site uploads to can't be asked: for example "on hub-1, which is down".
    fn unseen_keeper(&self, site: &SiteId) -> Option<String>;

    /// A camera as `node` sends it. The messages end if that fails.
    fn tile(&self, node: &str, camera: Subscription) -> mpsc::Receiver<TileMessage>;

    /// A stream as `node` sends it. The items end if that fails, with [`FeedItem::End`] if trying again is of no use.
    fn feed(&self, node: &str, request: FeedRequest) -> mpsc::Receiver<FeedItem>;
}

/// Another node, which has a site's live pictures.
pub(crate) struct LiveNode<'a> {
    pub(crate) nodes: &'a dyn OtherNodes,
    pub(crate) name: &'a str,
}

/// Live messages of a site, from whichever node has them.
pub(crate) struct SiteFollower<T> {
    nodes: Option<Arc<dyn OtherNodes>>,
    site: SiteId,
    node: Option<String>,
    source: Option<mpsc::Receiver<T>>,
    checks: Interval,
}

impl<T> SiteFollower<T> {
    pub(crate) fn new(nodes: Option<Arc<dyn OtherNodes>>, site: SiteId) -> Self {
        let mut checks = tokio::time::interval(CHECK_INTERVAL);
        checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self { nodes, site, node: None, source: None, checks }
    }

    /// Calls `open` at first, when the node changes, and after its messages have ended. `None` stands for this node.
    /// Cancel safe.
    pub(crate) async fn next(&mut self, open: impl Fn(Option<LiveNode<'_>>) -> mpsc::Receiver<T>) -> T {
        loop {
            let message = async { Some(self.source.as_mut()?.recv().await) };
            tokio::select! {
                Some(message) = message => match message {
                    Some(message) => return message,
                    None => self.source = None,
                },
                _ = self.checks.tick() => {
                    let node = self.nodes.as_ref().and_then(|nodes| nodes.live_node(&self.site));
                    if self.source.is_none() || node != self.node {
                        let other = self.nodes.as_deref().zip(node.as_deref());
                        self.source = Some(open(other.map(|(nodes, name)| LiveNode { nodes, name })));
                        self.node = node;
                    }
                }
            }
        }
    }
}
