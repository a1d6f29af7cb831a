//! The replication policy of every stream, as sent by its site. It is stored with the vault, since timelines
//! need it also while the site is not connected. The other nodes get it from the site's keeper, through the control log.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::{fs, io};

use archive::VaultArchive;
use cluster::NodeContext;
use cluster::sharing::{self, ShareError};
use control_log::ControlLog;
use decide::NodeId;
use decide::control::storage::{ReplicationModes, StorageCommand};
use decide::control::{ControlCommand, ControlState};
use parking_lot::Mutex;
use sender::StoredReplicationPolicies;
use service::state_file::StateFile;
use wire::{ReplicationMode, SiteId, StreamId, StreamPolicies, StreamPolicy};

pub struct SitePolicies {
    archive: VaultArchive,
    dir: PathBuf,
    sites: Mutex<BTreeMap<SiteId, StreamPolicies>>,
    /// Sites that have told this node more recently than the log. Locked before `sites`.
    unshared: Mutex<BTreeSet<SiteId>>,
}

impl SitePolicies {
    /// Reads the policies in `dir` and creates it if necessary. Unreadable files are set aside: the site sends
    /// its policies again.
    pub fn open(archive: VaultArchive, dir: PathBuf) -> io::Result<Self> {
        fs::create_dir_all(&dir)?;
        let mut sites = BTreeMap::new();
        for entry in fs::read_dir(&dir)? {
            let path = entry?.path();
            let Some(site) = path.file_name().and_then(|name| SiteId::new(name.to_str()?).ok()) else {
                continue;
            };
            let lost = "a site's replication policies are unknown until it connects";
            if let Some(stored) = StateFile::<StoredReplicationPolicies>::new(path).load_or_set_aside(lost) {
                sites.insert(site, stored.into());
            }
        }
        sites.iter().for_each(|(site, policies)| archive.set_withheld_streams(site, withheld(policies)));
        Ok(Self { archive, dir, sites: Mutex::new(sites), unshared: Mutex::default() })
    }

    /// What the site itself says.
    pub fn set(&self, site: &SiteId, policies: StreamPolicies) {
        let mut unshared = self.unshared.lock();
        unshared.insert(site.clone());
        self.store(site, policies);
    }

    pub fn share(self: &Arc<Self>, node: &NodeContext) {
        let state = (self.clone(), node.log.clone(), node.me());
        node.workers.keep_running("sharing of replication policies", state, |(policies, log, me), worker| {
            Box::pin(sharing::repeat(worker, || policies.exchange(log, *me)))
        });
    }

    async fn exchange(self: &Arc<Self>, log: &ControlLog, me: NodeId) -> Result<(), ShareError> {
        let (policies, state) = (self.clone(), log.state());
        let news = tokio::task::spawn_blocking(move || policies.compare(&state, me)).await;
        for command in news.unwrap_or_default() {
            sharing::tell(log, ControlCommand::Storage(command)).await?;
        }
        Ok(())
    }

    /// Takes over what the log knows better, and returns what it has to learn. Writes files.
    fn compare(&self, state: &ControlState, me: NodeId) -> Vec<StorageCommand> {
        let mut news = Vec::new();
        for (site, record) in state.sites() {
            let mut unshared = self.unshared.lock();
            let (own, logged) = (modes(&self.of(site)), state.storage().policies.get(site));
            if logged.map_or(own.is_empty(), |logged| **logged == own) {
                unshared.remove(site);
            } else if record.vault == Some(me) && (logged.is_none() || unshared.contains(site)) {
                news.push(StorageCommand::SetPolicies { site: site.clone(), keeper: me, modes: own });
            } else if let Some(logged) = logged.filter(|_| record.vault.is_some() || !unshared.contains(site))
            {
                unshared.remove(site);
                let policy = |replicate| StreamPolicy { replicate, ..StreamPolicy::default() };
                self.store(
                    site,
                    logged.iter().map(|(stream, mode)| (stream.clone(), policy(*mode))).collect(),
                );
            }
        }
        news
    }

    fn store(&self, site: &SiteId, policies: StreamPolicies) {
        let mut sites = self.sites.lock();
        if sites.get(site) == Some(&policies) {
            return;
        }
        let file = StateFile::new(self.dir.join(site.as_str()));
        // Without the file the policies are only known until the next start.
        if let Err(error) = file.save(&StoredReplicationPolicies::from(&policies)) {
            tracing::error!(%site, %error, "can't store a site's replication policies");
        }
        self.archive.set_withheld_streams(site, withheld(&policies));
        sites.insert(site.clone(), policies);
    }

    /// The replication policy of a stream.
    pub fn replicate(&self, site: &SiteId, stream: &StreamId) -> ReplicationMode {
        let sites = self.sites.lock();
        sites.get(site).map_or(ReplicationMode::Live, |policies| policies.replicate(stream))
    }

    pub fn of(&self, site: &SiteId) -> StreamPolicies {
        self.sites.lock().get(site).cloned().unwrap_or_default()
    }
}

/// Priorities are left out: they matter only to a connection, whose hello has them. `events` is `on_demand`, which nodes of
/// every release read and treat alike.
fn modes(policies: &StreamPolicies) -> ReplicationModes {
    let modes = policies.iter().map(|(stream, policy)| (stream.clone(), policy.replicate.announced()));
    modes.filter(|(_, mode)| *mode != ReplicationMode::Live).collect()
}

fn withheld(policies: &StreamPolicies) -> BTreeSet<StreamId> {
    let stays = policies.iter().filter(|(_, policy)| policy.replicate.stays_at_site());
    stays.map(|(stream, _)| stream.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn policies_persist_until_the_site_replaces_them() {
        let dir = tempfile::tempdir().unwrap();
        let (site, stream) = (SiteId::new("shop-1").unwrap(), "till-1/main".parse::<StreamId>().unwrap());
        let archive = VaultArchive::open(&dir.path().join("vault")).unwrap();
        let open = || SitePolicies::open(archive.clone(), dir.path().join("replicate")).unwrap();
        let policies = |replicate| -> StreamPolicies {
            [(stream.clone(), StreamPolicy { replicate, ..StreamPolicy::default() })].into_iter().collect()
        };
        assert_eq!(open().replicate(&site, &stream), ReplicationMode::Live);
        for replicate in [ReplicationMode::Never, ReplicationMode::OnDemand, ReplicationMode::Live] {
            open().set(&site, policies(replicate));
            assert_eq!(open().replicate(&site, &stream), replicate);
            assert_eq!(open().replicate(&SiteId::new("shop-2").unwrap(), &stream), ReplicationMode::Live);
        }
        fs::write(dir.path().join("replicate/shop-1"), "till-1/main perhaps").unwrap();
        assert_eq!(open().replicate(&site, &stream), ReplicationMode::Live, "the site tells again");
    }
}
