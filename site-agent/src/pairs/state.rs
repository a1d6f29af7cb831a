//! Follows what the hub's nodes say, as a site and as a partner. No disk and no network.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use prost::Message;
use retention::plan::RetentionPolicy;
use wire::seal::{OpeningKey, SealingKey};
use wire::{SiteId, UnixMicros, proto};

use super::choice::Offer;
use super::offer::{accepted_key, content, has_consent};
use super::saved::SavedPairs;
use crate::config::SiteConfig;

/// What a hub node relays.
const OFFER_BYTES_MAX: usize = 255 << 10;

#[derive(Default)]
pub(super) struct PairState {
    pub(super) saved: SavedPairs,
    /// The latest message of each open stream.
    heard: Vec<proto::Pairings>,
    /// Limits for copies that could delete more than those in force, and since when this run has known them.
    waiting: BTreeMap<SiteId, (RetentionPolicy, Instant)>,
    /// The saved offers, or why they can't be used.
    pub(super) offers: BTreeMap<SiteId, Result<Offer, String>>,
    /// To this site's partner.
    pub(super) own_offer: Option<proto::PartnerOffer>,
    /// What is sealed in it, without the revision. Sealing it again would look like a change.
    sealed: Option<(SealingKey, proto::PartnerCameras)>,
}

impl PairState {
    pub(super) fn new(saved: SavedPairs, key: Option<&OpeningKey>) -> Self {
        let mut state = Self { saved, ..Self::default() };
        key.into_iter().for_each(|key| state.open_offers(key));
        state
    }

    /// What the nodes have said about the sites whose partner `own` is.
    pub(super) fn heard_of<'a>(
        &'a self,
        site: &'a SiteId,
        own: &'a SiteId,
    ) -> impl Iterator<Item = &'a proto::Pairing> {
        let pairs = self.heard.iter().flat_map(|told| &told.pairs);
        pairs.filter(move |pair| pair.site == site.as_str() && pair.partner == own.as_str())
    }

    /// `heard` has the latest message of each open stream, in the order of their arrival.
    pub(super) fn hear(&mut self, own: &SiteId, heard: Vec<proto::Pairings>, key: &OpeningKey) {
        heard.iter().for_each(|told| self.saved.apply(own, told));
        self.heard = heard;
        let mut copies = std::mem::take(&mut self.saved.copies);
        for copy in copies.iter_mut().filter(|copy| !copy.has_ended) {
            let known =
                self.offers.get(&copy.site).and_then(|known| known.as_ref().ok()).map(|known| known.revision);
            let relayed = self.heard_of(&copy.site, own).filter_map(|pair| pair.offer.as_ref());
            let revision = |offer| Offer::open(&copy.site, offer, key).ok().map(|opened| opened.revision);
            let best = relayed.map(|offer| (revision(offer), offer)).max_by_key(|(revision, _)| *revision);
            // A refusal has no revision, so it counts only if no node has anything better.
            let is_news = |(revision, offer): &(Option<u64>, &proto::PartnerOffer)| {
                *revision > known || known.is_none() || offer.cameras.is_none()
            };
            if let Some(offer) = best.filter(is_news).map(|(_, offer)| offer.clone()) {
                copy.set_offer(&offer);
            }
        }
        self.saved.copies = copies;
        self.open_offers(key);
    }

    /// The hub can't make this machine delete a copy at once: limits that could delete more wait for `delay`.
    pub(super) fn follow_retention(&mut self, delay: Duration, now: Instant) {
        let before = std::mem::take(&mut self.waiting);
        for copy in &mut self.saved.copies {
            let wanted = copy.terms.keep();
            let since =
                before.get(&copy.site).filter(|(known, _)| *known == wanted).map_or(now, |(_, since)| *since);
            if copy.follow_terms(now.saturating_duration_since(since) >= delay) {
                self.waiting.insert(copy.site.clone(), (wanted, since));
            }
        }
    }

    fn open_offers(&mut self, key: &OpeningKey) {
        let copies = self.saved.copies.iter();
        let opened =
            copies.filter_map(|copy| Some((copy.site.clone(), Offer::open(&copy.site, &copy.offer()?, key))));
        self.offers = opened.collect();
    }

    /// Brings the offer to this site's partner up to date, and pins the key that it is sealed for.
    pub(super) fn make_offer(&mut self, config: &SiteConfig, now: UnixMicros) {
        let SavedPairs { own, pins, serials, offer_revision, .. } = &mut self.saved;
        pins.retain(|partner, _| {
            has_consent(config, partner) || own.as_ref().is_some_and(|own| own.partner == *partner)
        });
        let before = self.sealed.take().zip(self.own_offer.take());
        let Some(pair) = own else { return };
        let Some(key) = accepted_key(config, pair, pins.get(&pair.partner)) else { return };
        let (partner, has_logins) = (pair.partner.to_string(), has_consent(config, &pair.partner));
        let sealed = key.and_then(|key| {
            pins.insert(pair.partner.clone(), key.to_text());
            let plain = (key, content(config, pair, serials));
            let unchanged =
                before.filter(|(before, offer)| *before == plain && offer.has_logins == has_logins);
            let sealed = match unchanged.and_then(|(_, offer)| offer.cameras) {
                Some(sealed) => sealed,
                None => {
                    // The time, so that a site that has lost its disk goes on with higher numbers.
                    *offer_revision = offer_revision.saturating_add(1).max(u64::try_from(now.0).unwrap_or(0));
                    seal(&config.site.id, plain.clone(), *offer_revision)?
                }
            };
            self.sealed = Some(plain);
            Ok(sealed)
        });
        let refusal = sealed.as_ref().err().cloned().unwrap_or_default();
        self.own_offer = Some(proto::PartnerOffer { partner, cameras: sealed.ok(), has_logins, refusal });
    }
}

fn seal(
    site: &SiteId,
    (key, mut content): (SealingKey, proto::PartnerCameras),
    revision: u64,
) -> Result<proto::Sealed, String> {
    content.configuration.get_or_insert_default().revision = revision;
    if content.encoded_len() > OFFER_BYTES_MAX {
        return Err(format!(
            "the chosen cameras' settings are longer than {OFFER_BYTES_MAX} bytes; choose fewer"
        ));
    }
    key.seal(site, &content.encode_to_vec()).map_err(|error| format!("the partner has shown an {error}"))
}
