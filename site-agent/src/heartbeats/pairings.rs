//! Passes what the voters say about pairs to whoever acts on it, so that no heartbeat waits for that.

use std::collections::BTreeMap;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use wire::{SiteId, frame, proto};

#[derive(Debug)]
pub(crate) struct PairMailbox {
    site: SiteId,
    /// For `Hello.partner_key`.
    key: Bytes,
    /// The latest of each node, since one may have heard a site that the others haven't.
    unread: Mutex<BTreeMap<String, proto::Pairings>>,
    arrived: Notify,
    /// Encoded.
    offer: Mutex<Option<Bytes>>,
    partner: watch::Sender<Option<SiteId>>,
}

impl PairMailbox {
    pub(crate) fn new(site: SiteId, key: Bytes) -> Self {
        let (offer, partner) = (Mutex::default(), watch::Sender::default());
        Self { site, key, unread: Mutex::default(), arrived: Notify::new(), offer, partner }
    }

    pub(super) fn key(&self) -> Bytes {
        self.key.clone()
    }

    /// Returns the message's revision if it gives this site a partner, so that the node expects an offer. Another
    /// site's offer changes no revision, so two sites that are each other's partners don't answer each other for ever.
    pub(super) fn deliver(&self, node: &str, pairings: proto::Pairings) -> Option<u64> {
        let has_partner = pairings.pairs.iter().any(|pair| pair.site == self.site.as_str());
        let revision = pairings.revision;
        self.unread.lock().insert(node.to_owned(), pairings);
        self.arrived.notify_one();
        has_partner.then_some(revision)
    }

    pub(crate) fn take(&self) -> BTreeMap<String, proto::Pairings> {
        std::mem::take(&mut *self.unread.lock())
    }

    pub(crate) async fn arrived(&self) {
        self.arrived.notified().await;
    }

    /// It follows the next heartbeat.
    pub(crate) fn set_offer(&self, offer: Option<proto::PartnerOffer>) {
        let message =
            |offer| proto::SiteMessage { kind: Some(proto::site_message::Kind::PartnerOffer(offer)) };
        *self.offer.lock() = offer.and_then(|offer| frame::encode(&message(offer)).ok());
    }

    pub(super) fn offer(&self) -> Option<Bytes> {
        self.offer.lock().clone()
    }

    pub(crate) fn set_partner(&self, partner: Option<&SiteId>) {
        self.partner.send_if_modified(|known| std::mem::replace(known, partner.cloned()).as_ref() != partner);
    }

    /// The site's partner, which may run its standby.
    pub(crate) fn partner(&self) -> watch::Receiver<Option<SiteId>> {
        self.partner.subscribe()
    }
}
