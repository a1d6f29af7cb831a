//! What the two sites of a pair tell each other through this node: the partner's key, and the site's sealed cameras. Pure.
//!
//! It is kept in memory only, and passed on only while the control log pairs the two and trusts the sender.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use catalog::settings::{PartnerSettings, PartnerStream};
use decide::SiteId;
use decide::control::ControlState;
use wire::proto;
use wire::transport::SiteCertificate;

const DAY_S: f64 = 86_400.0;

#[derive(Debug, Default)]
pub(super) struct PairRelay {
    /// By site, with the earlier limits while shorter ones wait.
    pairs: BTreeMap<SiteId, PartnerSettings>,
    sites_by_partner: BTreeMap<SiteId, BTreeSet<SiteId>>,
    /// Of all sites that can pair, so that a new pair needn't wait for a new connection.
    keys: BTreeMap<SiteId, Told<Bytes>>,
    offers: BTreeMap<SiteId, Told<proto::PartnerOffer>>,
}

#[derive(Debug)]
struct Told<T> {
    by: SiteCertificate,
    what: T,
}

impl PairRelay {
    /// Returns the sites whose [`Self::pairings`] may have changed, apart from holds.
    pub(super) fn follow(
        &mut self,
        state: &ControlState,
        is_trusted: impl Fn(&SiteCertificate) -> bool,
    ) -> BTreeSet<SiteId> {
        let mut changed = BTreeSet::new();
        let kept = || state.pairs().map(|(site, to)| (site.clone(), state.kept_at_partner(site, to)));
        let is_same = match state.waits().running().any(|(_, wait)| wait.spared.at_sites().is_some()) {
            true => kept().eq(self.pairs.clone()),
            false => state.pairs().eq(&self.pairs),
        };
        if !is_same {
            let later: BTreeMap<_, _> = kept().collect();
            for (one, other) in [(&self.pairs, &later), (&later, &self.pairs)] {
                let differing = one.iter().filter(|(site, settings)| other.get(*site) != Some(*settings));
                changed.extend(differing.flat_map(|(site, settings)| [site.clone(), settings.site.clone()]));
            }
            self.sites_by_partner.clear();
            for (site, settings) in &later {
                self.sites_by_partner.entry(settings.site.clone()).or_default().insert(site.clone());
            }
            self.pairs = later;
        }
        let pairs = &self.pairs;
        self.offers.retain(|site, offer| {
            let partner = pairs.get(site).map(|to| &to.site).filter(|to| to.as_str() == offer.what.partner);
            let is_revoked = !is_trusted(&offer.by);
            changed.extend(partner.filter(|_| is_revoked).cloned());
            partner.is_some() && !is_revoked
        });
        for (partner, sites) in &self.sites_by_partner {
            if self.keys.get(partner).is_some_and(|key| !is_trusted(&key.by)) {
                self.keys.remove(partner);
                changed.extend(sites.iter().cloned());
            }
        }
        changed
    }

    pub(super) fn partner_of(&self, site: &SiteId) -> Option<&SiteId> {
        self.pairs.get(site).map(|settings| &settings.site)
    }

    /// Returns the sites that have to learn it.
    pub(super) fn take_key(&mut self, by: &SiteCertificate, key: &Bytes) -> BTreeSet<SiteId> {
        match replace(&mut self.keys, by, key) {
            true => self.sites_by_partner.get(&by.site).cloned().unwrap_or_default(),
            false => BTreeSet::new(),
        }
    }

    /// `None` if it isn't for the site's partner; otherwise whether it is news.
    pub(super) fn take_offer(&mut self, by: &SiteCertificate, offer: &proto::PartnerOffer) -> Option<bool> {
        self.partner_of(&by.site).filter(|partner| partner.as_str() == offer.partner)?;
        Some(replace(&mut self.offers, by, offer))
    }

    pub(super) fn offer_of(&self, site: &SiteId) -> Option<&proto::PartnerOffer> {
        self.offers.get(site).map(|offer| &offer.what)
    }

    /// The pairs to which `to` belongs, on either side.
    pub(super) fn pairings(&self, state: &ControlState, to: &SiteId) -> proto::Pairings {
        let sites: BTreeSet<_> = self.sites_by_partner.get(to).into_iter().flatten().chain([to]).collect();
        let pairs = sites.into_iter().filter_map(|site| {
            let settings = self.pairs.get(site)?;
            let mut pairing = pairing(site, settings);
            if site == to {
                pairing.partner_key =
                    self.keys.get(&settings.site).map(|key| key.what.clone()).unwrap_or_default();
            } else {
                pairing.offer = self.offer_of(site).cloned();
                pairing.holds = state.site(site).map(|known| state.holds_for_site(known));
                pairing.access = access_to(state, site);
            }
            Some(pairing)
        });
        let generation = state.generation();
        proto::Pairings {
            generation: generation.count,
            salt: generation.salt,
            revision: state.at().map_or(0, |at| at.index),
            pairs: pairs.collect(),
        }
    }
}

/// Who may sign in to a site's cameras with an access code.
pub(super) fn access_to(state: &ControlState, site: &SiteId) -> Vec<proto::SiteAccess> {
    state.accounts().access_to(site).iter().map(access::AccessCodeRecord::to_proto).collect()
}

/// Returns whether it differs from the last. A machine with an earlier certificate doesn't replace that of a later one.
fn replace<T: Clone + PartialEq>(
    all: &mut BTreeMap<SiteId, Told<T>>,
    by: &SiteCertificate,
    what: &T,
) -> bool {
    if all.get(&by.site).is_some_and(|known| known.by.issued > by.issued) {
        return false;
    }
    let earlier = all.insert(by.site.clone(), Told { by: by.clone(), what: what.clone() });
    earlier.is_none_or(|earlier| earlier.what != *what)
}

fn pairing(site: &SiteId, settings: &PartnerSettings) -> proto::Pairing {
    proto::Pairing {
        site: site.to_string(),
        partner: settings.site.to_string(),
        cameras: settings.cameras.clone().unwrap_or_default(),
        sub_stream: settings.stream == Some(PartnerStream::Sub),
        keep_s: settings.keep_days_max.map_or(0, |days| (f64::from(days) * DAY_S).round() as u64),
        keep_bytes: settings.keep_gb_max.map_or(0, |gb| (f64::from(gb) * 1e9).round() as u64),
        ..proto::Pairing::default()
    }
}

#[cfg(test)]
mod tests;
