//! The pairs as people see them. Reading this never waits for the disk.

use std::collections::BTreeMap;

use api::pairs::{Pair, PairFacts};
use catalog::settings::{PartnerSettings, PartnerStream};
use recorder::recording::virtual_server::StreamStatuses;
use retention::plan::RetentionPolicy;
use sender::storage::DAY_S;
use wire::{SiteId, proto};

use super::saved::{OwnPair, SavedCopy, Terms};
use super::state::PairState;
use crate::colocated::HostedSites;
use crate::config::SiteConfig;
use crate::recorded;

#[derive(Default)]
pub(super) struct PairsView {
    own: Option<OwnPair>,
    own_offer: Option<proto::PartnerOffer>,
    copies: Vec<SavedCopy>,
    pub(super) troubles: BTreeMap<SiteId, String>,
}

impl PairsView {
    pub(super) fn new(state: &PairState, troubles: BTreeMap<SiteId, String>) -> Self {
        let (own, copies) = (state.saved.own.clone(), state.saved.copies.clone());
        Self { own, own_offer: state.own_offer.clone(), copies, troubles }
    }

    pub(super) fn retention(&self) -> BTreeMap<SiteId, RetentionPolicy> {
        self.copies.iter().map(|copy| (copy.site.clone(), copy.keep())).collect()
    }

    pub(super) fn pairs(
        &self,
        config: &SiteConfig,
        statuses: &StreamStatuses,
        hosted: &HostedSites,
    ) -> Vec<Pair> {
        let own = self.own.iter().map(|own| {
            let cameras = recorded::status(config, statuses, wire::clock::wall()).cameras.into_iter();
            PairFacts {
                site: config.site.id.as_str(),
                settings: &settings(&own.partner, &own.terms),
                at_site: cameras.map(|camera| (camera.id.clone(), Some(camera.is_well()))).collect(),
                offer: self.own_offer.as_ref(),
                report: None,
            }
            .assess()
        });
        let copies = self.copies.iter().filter(|copy| !copy.has_ended).map(|copy| {
            PairFacts {
                site: copy.site.as_str(),
                settings: &settings(&config.site.id, &copy.terms),
                at_site: BTreeMap::new(),
                offer: copy.offer().as_ref(),
                report: hosted.get(&copy.site).and_then(|hosted| hosted.report(&[])).as_ref(),
            }
            .assess()
        });
        own.chain(copies).collect()
    }

    pub(super) fn log_changes(&self, before: &Self) {
        let partner = |view: &Self| view.own.as_ref().map(|own| own.partner.to_string());
        if partner(self) != partner(before) {
            tracing::info!(
                partner = partner(self).unwrap_or_else(|| "none".to_owned()),
                "this site's partner has changed"
            );
        }
        let refusal =
            |view: &Self| view.own_offer.as_ref().map(|offer| offer.refusal.clone()).unwrap_or_default();
        if refusal(self) != refusal(before) && !refusal(self).is_empty() {
            tracing::warn!(why = refusal(self), "this site offers its partner no cameras");
        }
        for (site, why) in self.troubles.iter().filter(|(site, why)| before.troubles.get(*site) != Some(*why))
        {
            tracing::warn!(%site, why, "this machine doesn't protect a site whose partner it is");
        }
    }
}

fn settings(partner: &SiteId, terms: &Terms) -> PartnerSettings {
    let keep = terms.keep();
    PartnerSettings {
        site: partner.clone(),
        cameras: (!terms.cameras.is_empty()).then(|| terms.cameras.clone()),
        stream: terms.sub_stream.then_some(PartnerStream::Sub),
        keep_days_max: keep.age_max.and_then(|age| (age.as_secs_f64() / DAY_S).try_into().ok()),
        keep_gb_max: keep.bytes_max.and_then(|bytes| (bytes as f64 / 1e9).try_into().ok()),
    }
}
