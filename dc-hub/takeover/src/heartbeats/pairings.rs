//! What one stream of heartbeats tells its site about pairs, and takes from it for its partner.

use std::time::{Duration, Instant};

use prost::Message;
use wire::proto;
use wire::text::excerpt;
use wire::transport::SiteCertificate;

use super::authority::SiteAuthoritySource;
use super::decoder::HeartbeatDecoder;

/// Enough for 256 cameras.
const OFFER_BYTES_MAX: usize = 256 << 10;
/// However often a site changes its offer, its partner's line carries one message in this time.
const TELLING_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct PairingStream<'a> {
    authority: &'a dyn SiteAuthoritySource,
    shown: &'a SiteCertificate,
    /// A site without a valid partner key can't, and is told nothing.
    can_pair: bool,
    told: Option<proto::Pairings>,
    not_before: Instant,
    is_due: bool,
    /// Kept until the site is told that the pair has ended: if it begins again before that, the site sees no reason to
    /// repeat its offer.
    offer: Option<proto::PartnerOffer>,
}

impl<'a> PairingStream<'a> {
    pub(super) fn begin(authority: &'a dyn SiteAuthoritySource, speaker: &'a HeartbeatDecoder) -> Self {
        let (shown, key) = (speaker.certificate(), speaker.partner_key());
        if let Some(key) = key {
            authority.take_partner_key(shown, key);
        }
        let (can_pair, not_before) = (key.is_some(), wire::clock::now());
        Self { authority, shown, can_pair, told: None, not_before, is_due: can_pair, offer: None }
    }

    /// Something about the site may have changed.
    pub(super) fn handle_change(&mut self) {
        self.is_due = self.can_pair;
        if let Some(offer) =
            self.offer.as_ref().filter(|_| self.authority.offer_of(&self.shown.site).is_none())
        {
            self.authority.take_offer(self.shown, offer);
        }
    }

    /// One that is too large becomes a refusal, since ending the connection would make the recorder look dead.
    pub(super) fn handle_offer(&mut self, offer: proto::PartnerOffer) {
        let offer = match offer.encoded_len() {
            ..=OFFER_BYTES_MAX => offer,
            bytes => proto::PartnerOffer {
                partner: excerpt(&offer.partner),
                refusal: format!(
                    "its cameras take {bytes} bytes, but the hub passes on at most {OFFER_BYTES_MAX}"
                ),
                ..proto::PartnerOffer::default()
            },
        };
        self.offer = self.authority.take_offer(self.shown, &offer).then_some(offer);
    }

    /// The next message for the site. Cancel safe.
    pub(super) async fn next(&mut self) -> proto::Pairings {
        if self.is_due {
            tokio::time::sleep_until(self.not_before.into()).await;
            self.is_due = false;
            // The revision also changes with news for other sites.
            let is_news = |now: &proto::Pairings| {
                self.told.as_ref().is_none_or(|told| {
                    (told.generation, told.salt, &told.pairs) != (now.generation, now.salt, &now.pairs)
                })
            };
            if let Some(pairings) = self.authority.pairings(&self.shown.site).filter(is_news) {
                let own = pairings.pairs.iter().find(|pair| pair.site == self.shown.site.as_str());
                self.offer.take_if(|offer| own.is_none_or(|pair| pair.partner != offer.partner));
                self.not_before = wire::clock::now() + TELLING_INTERVAL;
                return self.told.insert(pairings).clone();
            }
        }
        std::future::pending().await
    }
}
