//! Sends footage that this machine has recorded for other sites to the hub node with those sites' archives.
//!
//! The agent doesn't know which node that is for another site, so it tries all nodes until one accepts the footage.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use sender::ReplicationSource;
use sender::hosted::{Forwarder, Route};
use tokio_util::sync::CancellationToken;
use wire::dial::{ATTEMPT_TIMEOUT, AddressBook, connect_to_any};
use wire::transport::{Destination, HubDialer, Protocol, TransportSettings};
use wire::version::SITE_SOFTWARE;

use super::Uplink;
use crate::colocated::HostedSite;

/// The hub takes the copy of a pair that has ended only from a machine that was the site's standby.
const ENDED_PAIR_RETRY: Duration = Duration::from_secs(600);

impl Uplink {
    /// Sends new footage of all other sites. Never returns.
    pub(super) async fn forward(&self, book: &AddressBook, settings: &TransportSettings) -> Infallible {
        let (mut changes, mut running) = (self.hosted.changes(), FuturesUnordered::new());
        let mut known = Vec::new();
        loop {
            let now = changes.borrow_and_update().clone();
            for hosted in now.iter().filter(|hosted| !known.iter().any(|known| Arc::ptr_eq(known, hosted))) {
                let forward = self.forward_site(hosted.clone(), book, settings);
                running.push(hosted.removed.clone().run_until_cancelled_owned(forward));
            }
            known = now;
            tokio::select! {
                _ = changes.changed() => {} // never fails: the sender exists
                Some(_) = running.next() => {}
            }
        }
    }

    async fn forward_site(
        &self,
        hosted: Arc<HostedSite>,
        book: &AddressBook,
        settings: &TransportSettings,
    ) -> Infallible {
        let mut changes = hosted.source_changes();
        loop {
            let source = hosted.source(&self.archive, &self.live);
            tokio::select! {
                never = ToAnyNode { uplink: self, hosted: &hosted, source: &source, book, settings }.forward() => match never {},
                _ = changes.changed() => {} // never fails: the sender exists
            }
            source.status.set_down("a pair has begun or ended; reconnecting");
        }
    }
}

struct ToAnyNode<'a> {
    uplink: &'a Uplink,
    hosted: &'a HostedSite,
    source: &'a ReplicationSource,
    book: &'a AddressBook,
    settings: &'a TransportSettings,
}

impl ToAnyNode<'_> {
    async fn forward(self) -> Infallible {
        let forwarder =
            Forwarder { source: self.source, origin: self.uplink.writer.origin(), software: SITE_SOFTWARE };
        loop {
            forwarder.run(&self, &CancellationToken::new()).await;
        }
    }
}

impl Route for ToAnyNode<'_> {
    type Node = Vec<Destination>;

    async fn nodes(&self) -> Vec<Vec<Destination>> {
        let _ = tokio::time::timeout(ENDED_PAIR_RETRY, self.hosted.until_in_service()).await;
        self.source.wait_for_pending().await;
        self.uplink.heartbeats.until_link(true).await;
        self.uplink.heartbeats.node_addresses(self.book).await
    }

    async fn connect(&self, addresses: Vec<Destination>) -> anyhow::Result<quinn::Connection> {
        let Uplink { heartbeats, identity, quic, .. } = self.uplink;
        let (_, path) = heartbeats.paths().next().context("no network path to the hub is available")?;
        let carrier = self.uplink.config.now().uplink.transport;
        let (settings, egress) = (&TransportSettings { carrier, ..self.settings.clone() }, &path.egress);
        let dialer =
            HubDialer { protocol: Protocol::Forwarder, identity, settings, quic, egress, listening: None };
        let dial = |address: Destination| dialer.connect(None, address, ATTEMPT_TIMEOUT);
        let dialled = connect_to_any(addresses, dial, |_| false).await;
        Ok(dialled.map_err(|failure| anyhow::anyhow!(failure.why))?.connection)
    }

    async fn interrupted(&self) -> anyhow::Error {
        self.uplink.heartbeats.until_link(false).await;
        anyhow::anyhow!("a drill simulates a lost connection")
    }

    fn report_failure(&self, why: &str) {
        if self.source.has_pending() && self.source.status.set_down(why) {
            tracing::warn!(
                site = %self.source.site, why,
                "can't send the hub the footage that this machine recorded as another site's standby"
            );
        }
    }
}
