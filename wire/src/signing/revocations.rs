//! The keys that an installation no longer trusts.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::id::SiteId;
use crate::time::UnixMicros;
use crate::transport::{CertificateChain, CertificateSubject, RevokedIssuers};

/// They have no dates. A node signs no receipt for what a revoked key has signed, so a receipt shows that the entry came
/// first, whatever any clock said.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Revocations {
    /// A site's certificates whose validity begins at or before this time; with `None`, all.
    pub sites: BTreeMap<SiteId, Option<UnixMicros>>,
    pub nodes: BTreeSet<String>,
    pub issuers: RevokedIssuers,
}

impl Revocations {
    pub fn is_empty(&self) -> bool {
        self.sites.is_empty() && self.nodes.is_empty() && self.issuers.is_empty()
    }

    pub fn covers(&self, chain: &CertificateChain) -> bool {
        let is_named = match &chain.holder {
            CertificateSubject::Site(site) => {
                self.sites.get(site).is_some_and(|until| until.is_none_or(|until| chain.issued <= until))
            }
            CertificateSubject::Hub(node) => self.nodes.contains(node),
            CertificateSubject::Gateway(_) => false,
        };
        is_named || self.issuers.refuses(chain)
    }

    /// Afterwards it covers exactly what either did. So revocations from an untrusted file can't help a forger.
    pub fn add(&mut self, other: &Self) {
        for (site, until) in &other.sites {
            let known = self.sites.entry(site.clone()).or_insert(*until);
            *known = known.zip(*until).map(|(known, until)| known.max(until));
        }
        self.nodes.extend(other.nodes.iter().cloned());
        for (issuer, honoured) in &other.issuers.0 {
            let known = self.issuers.0.entry(*issuer).or_insert_with(|| honoured.clone());
            known.retain(|machine| honoured.contains(machine));
        }
    }

    /// The part that concerns these machines. An export carries no more, since it leaves the company and a fleet's list
    /// is long.
    #[must_use]
    pub fn concerning<'a>(&self, chains: impl IntoIterator<Item = &'a CertificateChain>) -> Self {
        let mut part = Self::default();
        for chain in chains {
            match &chain.holder {
                CertificateSubject::Site(site) => {
                    part.sites.extend(self.sites.get(site).map(|until| (site.clone(), *until)));
                }
                CertificateSubject::Hub(node) => part.nodes.extend(self.nodes.get(node).cloned()),
                CertificateSubject::Gateway(_) => {}
            }
            for issuer in &chain.issuers {
                let Some(honoured) = self.issuers.0.get(issuer) else { continue };
                part.issuers.0.entry(*issuer).or_default().extend(honoured.get(&chain.fingerprint));
            }
        }
        part
    }
}
