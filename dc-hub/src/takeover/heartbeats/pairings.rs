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
    /// Earlier versions can't, and are told nothing.
    can_pair: bool,
    told: Option<proto::Pairings>,
    not_before: Instant,
    is_due: bool,
    /// An offer for a pair that the site has learned of from a node whose log is ahead.
    early_offer: Option<proto::PartnerOffer>,
}

impl<'a> PairingStream<'a> {
    pub(super) fn begin(authority: &'a dyn SiteAuthoritySource, speaker: &'a HeartbeatDecoder) -> Self {
        let (shown, key) = (speaker.certificate(), speaker.partner_key());
        if let Some(key) = key {
            authority.take_partner_key(shown, key);
        }
        let (can_pair, not_before) = (key.is_some(), wire::clock::now());
        Self { authority, shown, can_pair, told: None, not_before, is_due: can_pair, early_offer: None }
    }

    /// Something about the site may have changed.
    pub(super) fn handle_change(&mut self) {
        self.is_due = self.can_pair;
        self.pass_offer_on();
    }

    /// One that is too large is dropped, since ending the connection would make the recorder look dead.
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
        self.early_offer = Some(offer);
        self.pass_offer_on();
    }

    fn pass_offer_on(&mut self) {
        self.early_offer.take_if(|offer| self.authority.take_offer(self.shown, offer));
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
                self.not_before = wire::clock::now() + TELLING_INTERVAL;
                return self.told.insert(pairings).clone();
            }
        }
        std::future::pending().await
    }
}
