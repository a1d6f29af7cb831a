//! The sites that encrypt their footage, and the addresses from which they may ask for keys and footage.
//! `docs/design/encryption.md` has the rule.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use wire::{SiteId, UnixMicros};

use crate::NodeId;

/// What the control log keeps about encryption at sites: the hub's keys, and where each site's recorder may connect from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EncryptionRecord {
    /// The hub's keys by their fingerprints, each sealed to the nodes that have it. None is ever dropped.
    pub keys: BTreeMap<String, BTreeMap<NodeId, String>>,
    /// The sites that encrypt their footage. A site stays listed whatever it says later, since a thief may be speaking.
    pub sites: BTreeMap<SiteId, EncryptingSite>,
}

/// Where the recorder of a site that encrypts may connect from, and where it waits for a confirmation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EncryptingSite {
    /// The place that an administrator has last confirmed. Without one, the recorder isn't admitted anywhere.
    pub confirmed: Option<Whereabouts>,
    /// Where the recorder was seen last, if it isn't admitted there.
    pub waiting: Option<Whereabouts>,
}

/// The address from which a recorder connects, with what is known about that address and that recorder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Whereabouts {
    /// An IPv4 address, or an IPv6 network.
    pub address: String,
    /// The recorder has said that it connects through a proxy.
    pub by_proxy: bool,
    /// Another site has this address too.
    pub is_shared: bool,
    /// The hash of a secret that the recorder loses with its power.
    pub pass: String,
    /// When the recorder's certificate was issued.
    pub certificate: UnixMicros,
}

/// A change to the [`EncryptionRecord`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EncryptionCommand {
    /// Stores the hub's key with this fingerprint, sealed to `node`.
    HoldKey { fingerprint: String, node: NodeId, sealed: String },
    /// Notes where a site's recorder has connected from, and lists the site as one that encrypts.
    Seen { site: SiteId, at: Whereabouts },
    /// Confirms these places for their sites. A site that no longer waits at exactly that place is left as it is.
    Confirm(BTreeMap<SiteId, Whereabouts>),
}

impl EncryptingSite {
    /// Whether a recorder that connects from `at` gets keys and footage. It needs the confirmed address, and also the confirmed pass
    /// if that address may be a proxy's or is shared with another site.
    pub fn admits(&self, at: &Whereabouts) -> bool {
        self.confirmed.as_ref().is_some_and(|confirmed| {
            let is_exclusive = [confirmed, at].iter().all(|place| !place.by_proxy && !place.is_shared);
            confirmed.address == at.address && (is_exclusive || confirmed.pass == at.pass)
        })
    }

    /// Returns the site's record after its recorder was seen at `at`. Once the confirmed address is marked as a proxy's or as shared,
    /// it stays so, since a thief would keep quiet about a proxy.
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

    /// Adds the keys and sites of a `newer` state to a restored one. An address stays confirmed only if both states have the same
    /// confirmation.
    pub(super) fn add_from(&mut self, newer: &Self) {
        for (fingerprint, holders) in &newer.keys {
            self.keys.entry(fingerprint.clone()).or_default().extend(holders.clone());
        }
        for (site, later) in &newer.sites {
            let known = self.sites.entry(site.clone()).or_default();
            known.confirmed.take_if(|confirmed| later.confirmed.as_ref() != Some(confirmed));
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
