//! Hub nodes tell each other which sites send them footage, so that each can name the sites that send it nowhere.

use std::sync::Arc;
use std::time::Duration;

use cluster::peers::{HubPeers, PeerMessage, Recipients};
use cluster::sites::SiteRegistry;
use tokio::time::MissedTickBehavior;

const INTERVAL: Duration = Duration::from_secs(1);
/// With the longest names, a quarter of the limit for a message.
const SITES_PER_REPORT: usize = 1000;

/// Never returns.
pub async fn exchange(peers: HubPeers, registry: Arc<SiteRegistry>) {
    let (mut received, mut interval) = (peers.session_reports(), tokio::time::interval(INTERVAL));
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = interval.tick() => report(&peers, &registry),
            report = received.recv() => if let Ok((_, sites)) = report {
                registry.note_sessions(&sites);
            },
        }
    }
}

fn report(peers: &HubPeers, registry: &SiteRegistry) {
    let own = Vec::from_iter(registry.connected());
    registry.note_sessions(&own);
    for sites in own.chunks(SITES_PER_REPORT).chain(own.is_empty().then_some(&[][..])) {
        peers.send(Recipients::All, &PeerMessage::Sessions(sites.to_vec()));
    }
}
