//! The replication policy of every stream, as sent by its site. It is stored with the vault, since timelines
//! need it also while the site is not connected.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::{fs, io};

use archive::Archive;
use parking_lot::Mutex;
use sender::StoredReplicationPolicies;
use service::state_file::StateFile;
use wire::{ReplicationMode, SiteId, StreamId, StreamPolicies};

pub struct SitePolicies {
    archive: Archive,
    dir: PathBuf,
    sites: Mutex<BTreeMap<SiteId, StreamPolicies>>,
}

impl SitePolicies {
    /// Reads the policies in `dir` and creates it if necessary. Unreadable files are set aside: the site sends
    /// its policies again.
    pub fn open(archive: Archive, dir: PathBuf) -> io::Result<Self> {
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
        Ok(Self { archive, dir, sites: Mutex::new(sites) })
    }

    pub fn set(&self, site: &SiteId, policies: StreamPolicies) {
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

fn withheld(policies: &StreamPolicies) -> BTreeSet<StreamId> {
    let stays = policies.iter().filter(|(_, policy)| policy.replicate.stays_at_site());
    stays.map(|(stream, _)| stream.clone()).collect()
}

#[cfg(test)]
mod tests {
    use wire::StreamPolicy;

    use super::*;

    #[test]
    fn policies_persist_until_the_site_replaces_them() {
        let dir = tempfile::tempdir().unwrap();
        let (site, stream) = (SiteId::new("shop-1").unwrap(), "till-1/main".parse::<StreamId>().unwrap());
        let archive = Archive::open(&dir.path().join("vault")).unwrap();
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
