//! Standbys of release 2be55a4 connected to whatever address a site named. So that its cameras stay protected, an
//! installation that behaves like it allows the addresses that this node knew at the upgrade, and no later ones.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use futures::future::join_all;
use recorder::recording::camera::{AddressRange, AllowedAddresses};
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use takeover::standby::{CameraHosts, StandbyConfigStore};
use wire::transport::CERTIFICATE_BACKDATE;
use wire::{SiteId, UnixMicros};

/// In the vault's folder.
const FILE: &str = "camera-addresses-at-upgrade";
/// For all lookups together. Names that are left are tried again later.
const LOOKUPS_MAX: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Known {
    /// Set if this node knew no site at the upgrade, like one with a new vault. It then takes the first configuration of
    /// each site whose certificate was signed before this time.
    awaits_sites_before: Option<UnixMicros>,
    /// The addresses of each host name or address. Empty until a name has been resolved once.
    sites: BTreeMap<SiteId, BTreeMap<String, BTreeSet<IpAddr>>>,
}

impl VersionedState for Known {}

impl Known {
    fn at_upgrade(sites: Vec<CameraHosts>, now: UnixMicros) -> Self {
        let mut known = Self { awaits_sites_before: sites.is_empty().then_some(now), sites: BTreeMap::new() };
        sites.into_iter().for_each(|site| known.add(site));
        known
    }

    fn add(&mut self, site: CameraHosts) {
        let hosts = || site.hosts.into_iter().map(|host| (host, BTreeSet::new())).collect();
        self.sites.entry(site.site).or_insert_with(hosts);
    }

    fn add_awaited(&mut self, sites: Vec<CameraHosts>) {
        let Some(upgrade) = self.awaits_sites_before else { return };
        let earlier = sites.into_iter().filter(|site| site.certificate + CERTIFICATE_BACKDATE <= upgrade);
        earlier.for_each(|site| self.add(site));
    }

    async fn resolve(&mut self) {
        let unresolved = self.sites.values_mut().flatten().filter(|(_, addresses)| addresses.is_empty());
        let lookups = unresolved.map(|(host, addresses)| async move {
            let found = AllowedAddresses::Any.resolve(host, 0).await.unwrap_or_default();
            addresses.extend(found.iter().map(|found| found.ip().to_canonical()));
        });
        let _ = tokio::time::timeout(LOOKUPS_MAX, join_all(lookups.collect::<Vec<_>>())).await;
    }

    fn ranges(&self) -> Vec<(SiteId, AddressRange)> {
        let mut ranges = Vec::new();
        for (site, hosts) in &self.sites {
            ranges.extend(
                hosts.values().flatten().map(|address| (site.clone(), AddressRange::single(*address))),
            );
        }
        ranges
    }
}

pub(crate) struct KnownAddresses {
    file: StateFile<Known>,
    known: Known,
    is_saved: bool,
}

impl KnownAddresses {
    /// Call it before sites can connect.
    pub(crate) fn open(vault: &Path, configs: &StandbyConfigStore) -> Self {
        let file = StateFile::new(vault.join(FILE));
        let (known, is_saved) = match file.load() {
            Ok(Some(known)) => (known, true),
            Ok(None) => (Known::at_upgrade(configs.camera_hosts(), wire::clock::wall()), false),
            // Not made again, since sites may have named other addresses by now.
            Err(error) => {
                tracing::error!(%error, file = %file.path().display(), "can't read the camera addresses known at the upgrade; allow them with `holdfast site allow`");
                (Known { awaits_sites_before: None, sites: BTreeMap::new() }, true)
            }
        };
        tracing::warn!(
            file = %file.path().display(),
            "like release 0.1.0, standbys here connect to the camera addresses known at the upgrade; allow new ones with `holdfast site allow`"
        );
        Self { file, known, is_saved }
    }

    /// Whether a site's first configuration may add addresses.
    pub(crate) fn awaits_sites(&self) -> bool {
        self.known.awaits_sites_before.is_some()
    }

    pub(crate) async fn ranges(&mut self, configs: &StandbyConfigStore) -> Vec<(SiteId, AddressRange)> {
        let before = self.known.clone();
        if self.awaits_sites() {
            self.known.add_awaited(configs.camera_hosts());
        }
        self.known.resolve().await;
        if !self.is_saved || self.known != before {
            let (file, known) = (StateFile::new(self.file.path()), self.known.clone());
            let saved = tokio::task::spawn_blocking(move || file.save(&known)).await;
            self.is_saved = matches!(saved, Ok(Ok(())));
            if let Ok(Err(error)) = saved {
                tracing::error!(%error, "can't store the camera addresses known at the upgrade");
            }
        }
        self.known.ranges()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UPGRADE: UnixMicros = UnixMicros(1_800_000_000_000_000);

    fn site(name: &str, signed: UnixMicros, host: &str) -> CameraHosts {
        let (site, hosts) = (SiteId::new(name).unwrap(), [host.to_owned()].into());
        CameraHosts { site, certificate: signed - CERTIFICATE_BACKDATE, hosts }
    }

    async fn allowed(known: &mut Known) -> Vec<String> {
        known.resolve().await;
        known.ranges().iter().map(|(site, range)| format!("{site} {range}")).collect()
    }

    #[tokio::test]
    async fn addresses_and_sites_that_come_after_the_upgrade_are_not_allowed() {
        let mut known = Known::at_upgrade(vec![site("shop-1", UPGRADE, "[fd00::5]")], UPGRADE);
        known.add_awaited(vec![site("shop-1", UPGRADE, "10.0.0.6"), site("shop-2", UPGRADE, "10.0.0.7")]);
        assert_eq!(allowed(&mut known).await, ["shop-1 fd00::5/128"]);
    }

    #[tokio::test]
    async fn a_node_that_knew_no_site_takes_the_first_configuration_of_earlier_ones() {
        let mut known = Known::at_upgrade(Vec::new(), UPGRADE);
        let later = UPGRADE + Duration::from_secs(1);
        known.add_awaited(vec![site("shop-1", UPGRADE, "10.0.0.5"), site("shop-2", later, "10.0.0.7")]);
        known.add_awaited(vec![site("shop-1", UPGRADE, "10.0.0.6")]);
        assert_eq!(allowed(&mut known).await, ["shop-1 10.0.0.5/32"]);
    }
}
