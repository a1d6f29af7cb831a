//! The limits on a hub's sites, cameras, nodes and messages, in one table. `docs/reference/limits.md` is generated from it.
//!
//! Code that turns something away for one of them calls [`Limit::note_reached`], and the hub's status then has a problem.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::{SiteId, clock};

/// A limit counts as reached for this long, so that an alert for it isn't begun and ended in turn.
pub const REMEMBERED_FOR: Duration = Duration::from_secs(300);

#[derive(Debug, PartialEq, Eq)]
pub struct Limit {
    /// In the API.
    pub name: &'static str,
    /// What is counted, in the plural.
    pub what: &'static str,
    pub max: usize,
    /// The setting that replaces `max`, if there is one.
    pub setting: Option<&'static str>,
    /// What happens to further ones, as a sentence.
    pub beyond: &'static str,
    pub advice: &'static str,
}

const OVERLOADED: &str = "Give the node more or faster cores, or move sites to another hub.";

pub const SITES_OF_NODE: Limit = Limit {
    name: "sites_of_node",
    what: "sites that upload to one node",
    max: 200,
    setting: Some("`limits.sites_max`"),
    beyond: "New sites go to other nodes. If all nodes are full, a site keeps its footage and tries again.",
    advice: "Raise `limits.sites_max` and restart the node, or add a node.",
};
pub const STANDBY_STREAMS: Limit = Limit {
    name: "standby_streams",
    what: "streams that the standbys on one node record",
    max: 64,
    setting: Some("`standby.streams_max` and `standby.rate_mbit_max`, whose defaults grow with the machine"),
    beyond: "A site for which no node has room has no standby, so nobody records it if its recorder fails.",
    advice: "Raise `standby.streams_max` and `standby.rate_mbit_max`, share the room with `standby.sites_at_once`, or add a node.",
};
pub const WATCHED_SITES: Limit = Limit {
    name: "watched_sites",
    what: "sites of the hub that one node watches for a takeover",
    max: 500,
    setting: Some("`standby.sites_max`, whose default is that many for each core"),
    beyond: "A site beyond the lowest limit among the nodes has no standby, so nobody records it if its recorder fails.",
    advice: "Give every node more cores, or divide the sites between two hubs. Raise `standby.sites_max` only if the nodes have time to spare.",
};
pub const STANDBY_CAMERAS: Limit = Limit {
    name: "standby_cameras",
    what: "cameras of one site that its standby records",
    max: 32,
    setting: Some("half of `standby.streams_max` at its keeper, if that is more"),
    beyond: "The cameras with the lowest priority are not recorded if the site's recorder fails.",
    advice: "Raise `standby.streams_max` at every node.",
};
pub const CAMERAS_OF_SITE: Limit = Limit {
    name: "cameras_of_site",
    what: "cameras of one site",
    max: 256,
    setting: None,
    beyond: "The API refuses more. A site with more in its file records them, but its standby doesn't learn of the change.",
    advice: "Divide the cameras between two sites.",
};
pub const SITES_OF_FLEET: Limit = Limit {
    name: "sites_of_fleet",
    what: "sites of one hub",
    max: 5_000,
    setting: None,
    beyond: "A fleet file with more is refused.",
    advice: "Divide the sites between two hubs.",
};
pub const CAMERAS_OF_FLEET: Limit =
    Limit { name: "cameras_of_fleet", what: "cameras of one hub", max: 60_000, ..SITES_OF_FLEET };
pub const NODES: Limit = Limit {
    name: "nodes",
    what: "voting nodes of one hub",
    max: 16,
    setting: None,
    beyond: "Sites send no heartbeats to further nodes.",
    advice: "Remove nodes, or divide them between two hubs.",
};
pub const NODES_OF_GATEWAY: Limit = Limit {
    name: "nodes_of_gateway",
    what: "voting nodes of a hub with camera gateways",
    max: 9,
    beyond: "Gateways don't connect to further nodes, so standbys there can't reach their cameras.",
    ..NODES
};
pub const OPEN_FILES: Limit = Limit {
    name: "open_files",
    what: "files and sockets that one node has open",
    max: 65_536,
    setting: Some("`LimitNOFILE` in its systemd unit"),
    beyond: "The node can't check further cameras, accept connections over TCP or write footage.",
    advice: "Raise `LimitNOFILE`. A node needs one for each site of the hub, and one for each camera that it watches.",
};
pub const TUNNELS: Limit = Limit {
    name: "tunnels",
    what: "connections to one node that go through TCP because UDP is blocked",
    max: 8_192,
    setting: None,
    beyond: "Further sites without UDP can't upload to that node.",
    advice: "Let UDP through to the hub's port.",
};
pub const LEDGERS_OF_SITE: Limit = Limit {
    name: "ledgers_of_site",
    what: "recordings of one site, of which each restart begins one for each stream",
    max: 100_000,
    setting: None,
    beyond: "The hub takes new recordings only once they have lasted for five minutes, and a sixteenth more at most. The others wait at the site until older ones have expired.",
    advice: "Find out why the site's agent restarts so often.",
};
pub const UNFINISHED_MIB: Limit = Limit {
    name: "unfinished_mib",
    what: "MiB of one site's unfinished segments at one node",
    max: 8_192,
    setting: None,
    beyond: "The node saves what it has of the oldest ones as footage, and the site has to send those again. New footage goes on arriving.",
    advice: "Update the site's agent, so that it sends only streams that fit its line, or lower its `archive.segment_s`.",
};
pub const WAITING_HEARTBEATS: Limit = Limit {
    name: "waiting_heartbeats",
    what: "heartbeats that wait in one node",
    max: 16_384,
    setting: None,
    beyond: "The oldest are dropped, so takeovers may be late or needless.",
    advice: OVERLOADED,
};
pub const WAITING_REPORTS: Limit = Limit {
    name: "waiting_reports",
    what: "reports of standbys that wait in one node",
    beyond: "Some are dropped, so takeovers may be late.",
    ..WAITING_HEARTBEATS
};
pub const WAITING_PROPOSALS: Limit = Limit {
    name: "waiting_proposals",
    what: "changes that wait in one node for the control log",
    max: 16_384,
    setting: None,
    beyond: "Further ones are proposed again later. Takeovers never wait for them.",
    advice: "Put `control.dir` on a disk that syncs faster.",
};
pub const STATE_MIB: Limit = Limit {
    name: "state_mib",
    what: "MiB of the control log's state",
    max: 512,
    setting: None,
    beyond: "No node can join or catch up, and no backup can be restored.",
    advice: "Divide the sites between two hubs.",
};

pub const ALL: [&Limit; 17] = [
    &SITES_OF_NODE,
    &STANDBY_STREAMS,
    &WATCHED_SITES,
    &STANDBY_CAMERAS,
    &CAMERAS_OF_SITE,
    &SITES_OF_FLEET,
    &CAMERAS_OF_FLEET,
    &NODES,
    &NODES_OF_GATEWAY,
    &OPEN_FILES,
    &TUNNELS,
    &LEDGERS_OF_SITE,
    &UNFINISHED_MIB,
    &WAITING_HEARTBEATS,
    &WAITING_REPORTS,
    &WAITING_PROPOSALS,
    &STATE_MIB,
];

/// Whether nine tenths of a limit are used.
pub fn is_near(used: usize, max: usize) -> bool {
    used.saturating_mul(10) >= max.saturating_mul(9)
}

/// When each was last reached in this process, by name.
static REACHED: Mutex<BTreeMap<&str, Instant>> = Mutex::new(BTreeMap::new());
/// When each site last reached a limit of its own in this process.
static REACHED_BY_SITE: Mutex<BTreeMap<(&str, SiteId), Instant>> = Mutex::new(BTreeMap::new());

impl Limit {
    pub fn named(name: &str) -> Option<&'static Self> {
        ALL.into_iter().find(|limit| limit.name == name)
    }

    pub fn note_reached(&self) {
        REACHED.lock().insert(self.name, clock::now());
    }

    /// Notes that one site has reached the limit, so that the problem names it.
    pub fn note_reached_by(&self, site: &SiteId) {
        REACHED_BY_SITE.lock().insert((self.name, site.clone()), clock::now());
    }

    /// The sites that have reached the limit within [`REMEMBERED_FOR`].
    pub fn reached_by(&self) -> Vec<SiteId> {
        let mut reached = REACHED_BY_SITE.lock();
        reached.retain(|_, at| clock::since(*at) < REMEMBERED_FOR);
        reached.keys().filter(|(name, _)| *name == self.name).map(|(_, site)| site.clone()).collect()
    }

    pub fn was_reached(&self) -> bool {
        REACHED.lock().get(self.name).is_some_and(|at| clock::since(*at) < REMEMBERED_FOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_limit_counts_as_reached_for_five_minutes() {
        assert!(ALL.iter().all(|limit| Limit::named(limit.name) == Some(limit)), "names are distinct");
        STATE_MIB.note_reached();
        let site = SiteId::new("shop-1").unwrap();
        UNFINISHED_MIB.note_reached_by(&site);
        tokio::time::advance(REMEMBERED_FOR - Duration::from_secs(1)).await;
        assert!(STATE_MIB.was_reached() && !NODES.was_reached());
        assert_eq!((UNFINISHED_MIB.reached_by(), LEDGERS_OF_SITE.reached_by()), (vec![site], vec![]));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert!(!STATE_MIB.was_reached() && UNFINISHED_MIB.reached_by().is_empty());
    }
}
