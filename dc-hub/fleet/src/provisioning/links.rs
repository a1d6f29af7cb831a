//! The connections over which this node can send requests to sites.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use provision::messages::{BYTES_MAX, Request, Response};
use quinn::Connection;
use tokio::sync::watch;
use wire::{SiteId, clock};

/// A site reconnects whenever its cameras change. It counts as connected for this long in between.
const RECONNECT_GRACE: Duration = Duration::from_secs(8);
/// Ahead of restored footage, behind heartbeats.
const PRIORITY: i32 = 20;

#[derive(Default)]
pub(super) struct Links(watch::Sender<BTreeMap<SiteId, SiteLinks>>);

#[derive(Default)]
struct SiteLinks {
    /// Oldest first. The downlink limits their number.
    open: Vec<Connection>,
    last_closed: Option<Instant>,
    /// As of its newest connection.
    is_too_old: bool,
}

pub struct Link {
    links: Arc<Links>,
    site: SiteId,
    connection: usize,
}

impl Drop for Link {
    fn drop(&mut self) {
        self.links.0.send_modify(|sites| {
            let site = sites.entry(self.site.clone()).or_default();
            site.open.retain(|other| other.stable_id() != self.connection);
            site.last_closed = Some(clock::now());
        });
    }
}

impl Links {
    pub(super) fn add(self: &Arc<Self>, site: &SiteId, connection: &Connection, is_too_old: bool) -> Link {
        self.0.send_modify(|sites| {
            let site = sites.entry(site.clone()).or_default();
            site.open.push(connection.clone());
            site.is_too_old = is_too_old;
        });
        Link { links: self.clone(), site: site.clone(), connection: connection.stable_id() }
    }

    pub(super) fn is_too_old(&self, site: &SiteId) -> bool {
        self.0.borrow().get(site).is_some_and(|site| site.is_too_old)
    }

    pub(super) fn is_connected(&self, site: &SiteId) -> bool {
        self.0.borrow().get(site).is_some_and(|site| {
            !site.open.is_empty() || site.last_closed.is_some_and(|at| at.elapsed() < RECONNECT_GRACE)
        })
    }

    /// Waits for a site that is reconnecting. `None` if it is offline.
    pub(super) async fn connection(&self, site: &SiteId) -> Option<Connection> {
        let newest = |sites: &BTreeMap<SiteId, SiteLinks>| {
            sites.get(site)?.open.iter().rfind(|connection| connection.close_reason().is_none()).cloned()
        };
        let mut sites = self.is_connected(site).then(|| self.0.subscribe())?;
        let open =
            tokio::time::timeout(RECONNECT_GRACE, sites.wait_for(|sites| newest(sites).is_some())).await;
        newest(&*open.ok()?.ok()?)
    }

    pub(super) async fn until_offline(&self, site: &SiteId) {
        while let Some(connection) = self.connection(site).await {
            connection.closed().await;
        }
    }
}

pub(crate) async fn call(connection: &Connection, request: &Request) -> anyhow::Result<Response> {
    let (mut send, mut receive) = connection.open_bi().await?;
    send.set_priority(PRIORITY)?;
    send.write_all(&serde_json::to_vec(request)?).await?;
    send.finish()?;
    let answer = receive.read_to_end(BYTES_MAX).await?;
    if answer.is_empty() {
        // A site that is about to reconnect drops its streams first. The caller asks again if the connection has ended.
        let _ = tokio::time::timeout(RECONNECT_GRACE, connection.closed()).await;
    }
    Ok(Response::decode(&answer)?)
}
