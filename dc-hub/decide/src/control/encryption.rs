//! The sites that encrypt their footage, and from where they may ask for it. `docs/design/encryption.md` has the rule.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use wire::{SiteId, UnixMicros};

use crate::NodeId;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EncryptionRecord {
    /// The hub's keys by their fingerprints, each sealed to the nodes that have it. None is ever dropped.
    pub keys: BTreeMap<String, BTreeMap<NodeId, String>>,
    /// A site stays here whatever it says later, since a thief may be speaking.
    pub sites: BTreeMap<SiteId, EncryptingSite>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EncryptingSite {
    pub confirmed: Option<Whereabouts>,
    /// Where its recorder was seen last, if that isn't admitted.
    pub waiting: Option<Whereabouts>,
}

/// Where a recorder connects from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Whereabouts {
    /// An IPv4 address, or an IPv6 network.
    pub address: String,
    pub by_proxy: bool,
    /// Another site has this address too.
    pub is_shared: bool,
    /// The hash of a secret that the recorder loses with its power.
    pub pass: String,
    /// When its certificate was issued.
    pub certificate: UnixMicros,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EncryptionCommand {
    HoldKey {
        fingerprint: String,
        node: NodeId,
        sealed: String,
    },
    Seen {
        site: SiteId,
        at: Whereabouts,
    },
    /// It concerns only the sites that still wait at these places.
    Confirm(BTreeMap<SiteId, Whereabouts>),
}

impl EncryptingSite {
    /// Whether a recorder there gets keys and footage.
    pub fn admits(&self, at: &Whereabouts) -> bool {
        self.confirmed.as_ref().is_some_and(|confirmed| {
            let is_own = [confirmed, at].iter().all(|one| !one.by_proxy && !one.is_shared);
            confirmed.address == at.address && (is_own || confirmed.pass == at.pass)
        })
    }

    /// A doubt about the confirmed address stays, since a thief would keep quiet about a proxy.
    #[must_use]
    pub fn seen_at(&self, at: &Whereabouts) -> Self {
        let mut confirmed = self.confirmed.clone();
        if let Some(same) = confirmed.as_mut().filter(|confirmed| confirmed.address == at.address) {
            same.by_proxy |= at.by_proxy;
            same.is_shared |= at.is_shared;
        }
        Self { confirmed, waiting: (!self.admits(at)).then(|| at.clone()) }
    }
}

impl EncryptionRecord {
    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.sites.is_empty()
    }

    pub(super) fn apply(&mut self, command: &EncryptionCommand) {
        match command {
            EncryptionCommand::HoldKey { fingerprint, node, sealed } => {
                self.keys.entry(fingerprint.clone()).or_default().insert(*node, sealed.clone());
            }
            EncryptionCommand::Seen { site, at } => {
                let known = self.sites.entry(site.clone()).or_default();
                *known = known.seen_at(at);
            }
            EncryptionCommand::Confirm(sites) => {
                for (site, at) in sites {
                    if let Some(known) =
                        self.sites.get_mut(site).filter(|known| known.waiting.as_ref() == Some(at))
                    {
                        known.confirmed = known.waiting.take();
                    }
                }
            }
        }
    }

    /// For a restore. An address counts only if both states have confirmed it.
    pub(super) fn add_from(&mut self, newer: &Self) {
        for (fingerprint, holders) in &newer.keys {
            self.keys.entry(fingerprint.clone()).or_default().extend(holders.clone());
        }
        for (site, later) in &newer.sites {
            self.sites
                .entry(site.clone())
                .or_default()
                .confirmed
                .take_if(|own| later.confirmed.as_ref() != Some(own));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(address: &str, pass: &str) -> Whereabouts {
        Whereabouts {
            address: address.into(),
            by_proxy: false,
            is_shared: false,
            pass: pass.into(),
            certificate: UnixMicros(1),
        }
    }

    #[test]
    fn after_a_power_cut_only_a_confirmed_address_of_the_sites_own_is_admitted() {
        let (first, rebooted) = (at("shop", "1"), at("shop", "2"));
        let site = EncryptingSite { confirmed: Some(first.clone()), waiting: None };
        assert!(site.admits(&rebooted) && !site.admits(&at("garage", "1")));
        assert!(!EncryptingSite::default().seen_at(&first).admits(&first));
        for doubtful in
            [Whereabouts { by_proxy: true, ..first.clone() }, Whereabouts { is_shared: true, ..first }]
        {
            let site = site.seen_at(&doubtful).seen_at(&rebooted);
            assert!(site.admits(&doubtful) && !site.admits(&rebooted));
        }
    }

    #[test]
    fn neither_a_late_confirmation_nor_a_restore_admits_another_address() {
        let (mut record, site) = (EncryptionRecord::default(), SiteId::new("shop-1").unwrap());
        let seen = |address| EncryptionCommand::Seen { site: site.clone(), at: at(address, "1") };
        let confirm = |address| EncryptionCommand::Confirm([(site.clone(), at(address, "1"))].into());
        [seen("shop"), seen("garage"), confirm("shop")].iter().for_each(|command| record.apply(command));
        assert_eq!(record.sites[&site].confirmed, None);
        record.apply(&confirm("garage"));
        let mut backup = record.clone();
        [seen("shop"), confirm("shop")].iter().for_each(|command| record.apply(command));
        backup.add_from(&record);
        assert!(record.sites[&site].admits(&at("shop", "2")) && backup.sites[&site].confirmed.is_none());
    }
}
