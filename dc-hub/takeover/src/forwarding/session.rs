//! Forwards one kind of footage of one site to one node.

use std::sync::Arc;
use std::time::Duration;

use cluster::peers::PeerAddress;
use decide::NodeId;
use sender::hosted::{Forwarder, Route};
use sender::replication::ReplicationRulesWatch;
use sender::{RecorderKind, ReplicationSource, UplinkStatus};
use tokio_util::sync::CancellationToken;
use wire::SiteId;
use wire::transport::Protocol;

use super::{ForwardingStatus, Shared};

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time to say goodbye.
const GOODBYE_TIMEOUT: Duration = Duration::from_secs(2);
/// A session offers the copies that there are at its start. If others wait while nothing is sent for this long, it starts again.
const UNOFFERED_TIMEOUT: Duration = Duration::from_secs(5);
/// What the keeper couldn't store is only sent again in a new session.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Delivery {
    pub(super) keeper: NodeId,
    pub(super) recorder: RecorderKind,
}

/// Runs until nothing is left, or `cancel`.
pub(super) async fn forward(shared: &Shared, site: &SiteId, delivery: Delivery, cancel: &CancellationToken) {
    let Shared { node, archive, live, keepers, .. } = shared;
    let status = Arc::<UplinkStatus>::default();
    let source = ReplicationSource {
        site: site.clone(),
        recorder: delivery.recorder,
        archive: archive.clone(),
        live: live.clone(),
        replication: Arc::new(ReplicationRulesWatch::unlimited()),
        status: status.clone(),
    };
    let is_standby = delivery.recorder == RecorderKind::Standby;
    if is_standby {
        shared
            .shown
            .lock()
            .insert(site.clone(), ForwardingStatus { to: keepers.name_of(delivery.keeper), status });
    } else {
        keepers.show_copying(site, Some(status));
    }
    let forwarder =
        Forwarder { source: &source, origin: node.vault.origin(), software: wire::version::HUB_SOFTWARE };
    let route = ToKeeper { shared, source: &source, keeper: delivery.keeper };
    tokio::select! {
        () = forwarder.run(&route, cancel) => {}
        () = async { cancel.cancelled().await; tokio::time::sleep(GOODBYE_TIMEOUT).await } => {}
    }
    if is_standby {
        shared.shown.lock().remove(site);
    } else {
        keepers.show_copying(site, None);
    }
}

struct ToKeeper<'a> {
    shared: &'a Shared,
    source: &'a ReplicationSource,
    keeper: NodeId,
}

impl Route for ToKeeper<'_> {
    type Node = PeerAddress;

    async fn nodes(&self) -> Vec<PeerAddress> {
        let member = self.shared.node.log.members().borrow().get(&self.keeper).cloned();
        member.map(|member| PeerAddress { name: member.name, address: member.address }).into_iter().collect()
    }

    async fn connect(&self, node: PeerAddress) -> anyhow::Result<quinn::Connection> {
        let own = (&self.shared.endpoint, &self.shared.node.identity, &self.shared.settings);
        node.connect(Protocol::Forwarder, own, HANDSHAKE_TIMEOUT).await.map_err(anyhow::Error::msg)
    }

    async fn interrupted(&self) -> anyhow::Error {
        if self.source.recorder == RecorderKind::Standby {
            return std::future::pending().await;
        }
        let (mut before, mut stalled_for) = (None, Duration::ZERO);
        loop {
            tokio::time::sleep(UNOFFERED_TIMEOUT).await;
            let now = self.source.status.snapshot();
            let waiting =
                (now.connected && self.source.has_pending()).then_some((now.backlog_bytes, now.unacked));
            let is_stalled = std::mem::replace(&mut before, waiting) == waiting && waiting.is_some();
            stalled_for = if is_stalled { stalled_for + UNOFFERED_TIMEOUT } else { Duration::ZERO };
            if is_stalled && now.unacked == 0 {
                return anyhow::anyhow!("there is more to offer; reconnecting");
            } else if stalled_for >= STALL_TIMEOUT {
                return anyhow::anyhow!(
                    "it has acknowledged nothing for {STALL_TIMEOUT:?}; its disks may be full"
                );
            }
        }
    }

    fn report_failure(&self, why: &str) {
        if self.source.status.set_down(why) {
            tracing::warn!(
                site = %self.source.site, to = self.shared.keepers.name_of(self.keeper), why,
                "can't send footage to the hub node that stores this site's footage; keeping it here and trying again"
            );
        }
    }
}
