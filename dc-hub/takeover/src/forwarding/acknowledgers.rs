//! Remembers which keeper has acknowledged a site's footage. Its word doesn't count for the next keeper: after a move there and
//! back, two nodes would each rely on the other.

use std::collections::BTreeMap;

use archive::{Archive, ArchiveChange};
use decide::NodeId;
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use wire::{RangeSet, SiteId};

const FILE: &str = "acknowledged-by.json";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Acknowledgers {
    sites: BTreeMap<SiteId, NodeId>,
}

impl VersionedState for Acknowledgers {}

impl Acknowledgers {
    pub(super) fn load(archive: &Archive) -> Self {
        let lost = "acknowledgements count as those of the sites' present keepers, until they are compared";
        StateFile::new(archive.dir().join(FILE)).load_or_set_aside(lost).unwrap_or_default()
    }

    pub(super) fn of(&self, site: &SiteId) -> Option<NodeId> {
        self.sites.get(site).copied()
    }

    /// Drops what another node than `keeper` has acknowledged. Without a keeper, nothing is forwarded. No session of the site may
    /// be running. Blocks.
    pub(super) fn set(
        &mut self,
        archive: &Archive,
        site: &SiteId,
        keeper: Option<NodeId>,
    ) -> anyhow::Result<()> {
        if self.of(site).is_some() {
            let changes = archive.map_site_ledgers(site, |ledger, record| {
                let none =
                    || ArchiveChange::Acked { ledger: ledger.clone(), seqs: RangeSet::new(), all: true };
                (!record.acked_ranges.is_empty()).then(none)
            });
            archive.submit_all_blocking(changes).into_iter().try_for_each(|done| done.map(drop))?;
        }
        match keeper {
            Some(keeper) => self.sites.insert(site.clone(), keeper),
            None => self.sites.remove(site),
        };
        Ok(StateFile::new(archive.dir().join(FILE)).save(self)?)
    }
}

#[cfg(test)]
mod tests {
    use archive::fixtures::{ledger, open_ledger, record, site};

    use super::*;

    #[test]
    fn acknowledgements_end_with_their_keeper_also_after_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        record(&archive, &ledger(1), 0);
        archive
            .submit_blocking(ArchiveChange::Acked { ledger: ledger(1), seqs: (0..1).into(), all: true })
            .unwrap();
        Acknowledgers::load(&archive).set(&archive, &site(), Some(NodeId(2))).unwrap();
        assert_eq!(archive.acked(&ledger(1)).len(), 1, "of an earlier release, which had no such file");
        Acknowledgers::load(&archive).set(&archive, &site(), Some(NodeId(3))).unwrap();
        assert!(archive.acked(&ledger(1)).is_empty());
    }
}
