//! What a site knows of its pairs, also after a restart without the hub (pure).

use std::collections::BTreeMap;
use std::time::Duration;

use access::AccessCodeRecord;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost::Message;
use recorder::settings::Camera;
use recorder::settings::defaults::HOSTS_MAX;
use retention::plan::RetentionPolicy;
use serde::{Deserialize, Serialize};
use service::state_file::VersionedState;
use wire::seal::SealingKey;
use wire::{ReplicationMode, SiteId, StreamId, proto};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct SavedPairs {
    /// The configured address of the hub that `version` is from.
    pub(super) hub: String,
    /// Generation, salt and revision of the newest `Pairings`.
    pub(super) version: (u64, u64, u64),
    /// In which this site has a partner.
    pub(super) own: Option<OwnPair>,
    /// In which it is or was the partner, oldest first.
    pub(super) copies: Vec<SavedCopy>,
    /// The keys that partners have shown first. They outlast a pair while the consent does.
    pub(super) pins: BTreeMap<SiteId, String>,
    /// Of the last offer.
    pub(super) offer_revision: u64,
    pub(super) serials: Serials,
}

impl VersionedState for SavedPairs {}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct OwnPair {
    pub(super) partner: SiteId,
    pub(super) terms: Terms,
    /// What the hub has last given as the partner's key.
    pub(super) shown_key: Option<String>,
}

/// What the hub has set for a pair.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Terms {
    /// Empty for all.
    pub(super) cameras: Vec<String>,
    pub(super) sub_stream: bool,
    pub(super) keep_s: u64,
    pub(super) keep_bytes: u64,
}

impl Terms {
    fn of(pair: &proto::Pairing) -> Self {
        let proto::Pairing { sub_stream, keep_s, keep_bytes, .. } = *pair;
        Self { cameras: pair.cameras.clone(), sub_stream, keep_s, keep_bytes }
    }

    pub(super) fn has(&self, camera: &str) -> bool {
        self.cameras.is_empty() || self.cameras.iter().any(|id| id == camera)
    }

    /// Limits that the pair doesn't set are `None`.
    pub(super) fn keep(&self) -> RetentionPolicy {
        RetentionPolicy {
            age_max: (self.keep_s > 0).then_some(Duration::from_secs(self.keep_s)),
            bytes_max: (self.keep_bytes > 0).then_some(self.keep_bytes),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct SavedCopy {
    pub(super) site: SiteId,
    pub(super) terms: Terms,
    /// The footage then expires by the last terms.
    pub(super) has_ended: bool,
    /// Also of streams that are no longer recorded, so that footage that must stay does.
    pub(super) replicate: BTreeMap<StreamId, ReplicationMode>,
    /// Who may watch it here.
    pub(super) access: Vec<AccessCodeRecord>,
    /// The age in seconds and the size in force, which follow the terms: see [`Self::follow_terms`].
    kept: (u64, u64),
    /// A `PartnerOffer` in base64, still sealed.
    offer: Option<String>,
}

impl SavedCopy {
    /// Longer limits apply at once, others once they are `due`. Returns whether some are waiting.
    pub(super) fn follow_terms(&mut self, is_due: bool) -> bool {
        let wanted = (self.terms.keep_s, self.terms.keep_bytes);
        // No limit means the partner's own, which may be shorter or longer.
        let keeps_all = |now: u64, wanted: u64| now == wanted || (now > 0 && wanted > now);
        if is_due || (keeps_all(self.kept.0, wanted.0) && keeps_all(self.kept.1, wanted.1)) {
            self.kept = wanted;
        }
        self.kept != wanted
    }

    pub(super) fn keep(&self) -> RetentionPolicy {
        Terms { keep_s: self.kept.0, keep_bytes: self.kept.1, ..Terms::default() }.keep()
    }

    pub(super) fn offer(&self) -> Option<proto::PartnerOffer> {
        proto::PartnerOffer::decode(&BASE64_STANDARD.decode(self.offer.as_ref()?).ok()?[..]).ok()
    }

    pub(super) fn set_offer(&mut self, offer: &proto::PartnerOffer) {
        self.offer = Some(BASE64_STANDARD.encode(offer.encode_to_vec()));
    }
}

/// The serial numbers of this machine's cameras, so that a match holds before a camera has answered again.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Serials(pub(super) BTreeMap<String, String>);

impl Serials {
    pub(super) fn of(&self, camera: &Camera) -> Option<&str> {
        self.0.get(camera.onvif.as_ref()?.service().as_str()).map(String::as_str)
    }

    pub(super) fn update<'a>(&mut self, cameras: impl Iterator<Item = &'a Camera>) {
        let mut now = BTreeMap::<String, String>::new();
        for onvif in cameras.filter_map(|camera| camera.onvif.as_ref()) {
            let service = onvif.service().to_string();
            match (onvif.serial(), self.0.get(&service)) {
                (Some(told), _) => now.extend([(service, told)]),
                (None, Some(known)) if !now.contains_key(&service) => now.extend([(service, known.clone())]),
                (None, _) => {}
            }
        }
        self.0 = now;
    }
}

impl SavedPairs {
    /// Takes the pairs, unless the node lags behind.
    pub(super) fn apply(&mut self, own: &SiteId, told: &proto::Pairings) {
        let version = (told.generation, told.salt, told.revision);
        if version < self.version {
            return;
        }
        self.version = version;
        let pairs = || told.pairs.iter().filter(|pair| pair.site != pair.partner);
        let before = self.own.take();
        self.own = pairs().find(|pair| pair.site == own.as_str()).and_then(|pair| {
            let partner = SiteId::new(&pair.partner).ok()?;
            let known = before.filter(|before| before.partner == partner).and_then(|before| before.shown_key);
            let shown_key = SealingKey::from_bytes(&pair.partner_key).ok().map(|key| key.to_text()).or(known);
            Some(OwnPair { partner, terms: Terms::of(pair), shown_key })
        });
        self.copies.iter_mut().for_each(|copy| copy.has_ended = true);
        for pair in pairs().filter(|pair| pair.partner == own.as_str()).take(HOSTS_MAX) {
            let Ok(site) = SiteId::new(&pair.site) else { continue };
            let (terms, access) = (Terms::of(pair), crate::access_codes::records(&pair.access));
            match self.copies.iter_mut().find(|copy| copy.site == site) {
                Some(copy) => (copy.terms, copy.access, copy.has_ended) = (terms, access, false),
                None => self.copies.push(SavedCopy {
                    site,
                    kept: (terms.keep_s, terms.keep_bytes),
                    terms,
                    access,
                    has_ended: false,
                    replicate: BTreeMap::new(),
                    offer: None,
                }),
            }
        }
        // Passwords and access codes go with the pair.
        self.copies
            .iter_mut()
            .filter(|copy| copy.has_ended)
            .for_each(|copy| (copy.offer, copy.access) = (None, Vec::new()));
    }
}
