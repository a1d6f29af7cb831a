//! Handles the hub's requests to the site's own session.

use anyhow::bail;
use sender::{SessionHooks, check_welcome};
use wire::dial::PathIndex;
use wire::proto;
use wire::transport::{CongestionAlgorithm, peer_node};

use super::Uplink;

impl SessionHooks for Uplink {
    fn welcomed(
        &self,
        (connection, begun_boot_us): (&quinn::Connection, u64),
        welcome: &proto::Welcome,
    ) -> anyhow::Result<()> {
        check_welcome(&self.config.now().site.id, welcome)?;
        let node = peer_node(connection)?;
        self.heartbeats.compare_clocks(&node, begun_boot_us, welcome.hub_us, welcome.doubted_us);
        if let Some(standing) = welcome.standing.clone() {
            let owner = standing.owner.clone();
            self.heartbeats.handle_standing(standing, true);
            if !owner.is_empty() && owner != node {
                bail!("{node} says that this site's archive is at {owner}; connecting to it");
            }
        }
        Ok(())
    }

    fn path_name(&self, path: PathIndex) -> String {
        self.heartbeats.path(path).name.clone()
    }

    fn rate_ceiling(&self) -> Option<u64> {
        match self.config.now().uplink.congestion {
            CongestionAlgorithm::Holdfast { ceiling } => ceiling,
            CongestionAlgorithm::Cubic => None,
        }
    }

    fn verify_archive(&self, request: &proto::ScrubRequest) -> Option<proto::ScrubReport> {
        Some(self.scrub.answer(request))
    }
}
