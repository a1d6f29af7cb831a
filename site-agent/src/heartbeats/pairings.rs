//! Passes what the voters say about pairs to whoever acts on it, so that no heartbeat waits for that.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use wire::{SiteId, frame, proto};

#[derive(Debug)]
pub(crate) struct PairMailbox {
    site: SiteId,
    /// For `Hello.partner_key`.
    key: Bytes,
    /// The latest of each open stream in the order of arrival, since one node may have heard a site that the others
    /// haven't.
    heard: Mutex<Vec<(u64, proto::Pairings)>>,
    streams: AtomicU64,
    has_changed: AtomicBool,
    arrived: Notify,
    /// Encoded.
    offer: Mutex<Option<Bytes>>,
    partner: watch::Sender<Option<SiteId>>,
}

impl PairMailbox {
    pub(crate) fn new(site: SiteId, key: Bytes) -> Self {
        let (offer, partner) = (Mutex::default(), watch::Sender::default());
        Self {
            site,
            key,
            heard: Mutex::default(),
            streams: AtomicU64::new(0),
            has_changed: AtomicBool::new(false),
            arrived: Notify::new(),
            offer,
            partner,
        }
    }

    pub(super) fn key(&self) -> Bytes {
        self.key.clone()
    }

    pub(super) fn open_stream(&self) -> PairStream<'_> {
        PairStream { mailbox: self, number: self.streams.fetch_add(1, Ordering::Relaxed) }
    }

    fn replace(&self, stream: u64, pairings: Option<proto::Pairings>) {
        let mut heard = self.heard.lock();
        heard.retain(|(number, _)| *number != stream);
        heard.extend(pairings.map(|pairings| (stream, pairings)));
        self.has_changed.store(true, Ordering::SeqCst);
        self.arrived.notify_one();
    }

    /// What the open streams have said, if that is news.
    pub(crate) fn changed(&self) -> Option<Vec<proto::Pairings>> {
        let all = || self.heard.lock().iter().map(|(_, pairings)| pairings.clone()).collect();
        self.has_changed.swap(false, Ordering::SeqCst).then(all)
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

/// What a stream has said counts until this is dropped, so that a dead node has no say.
pub(super) struct PairStream<'a> {
    mailbox: &'a PairMailbox,
    number: u64,
}

impl PairStream<'_> {
    /// Returns the message's revision if it gives this site a partner, so that the node expects an offer. Another
    /// site's offer changes no revision, so two sites that are each other's partners don't answer each other for ever.
    pub(super) fn deliver(&self, pairings: proto::Pairings) -> Option<u64> {
        let has_partner = pairings.pairs.iter().any(|pair| pair.site == self.mailbox.site.as_str());
        let revision = pairings.revision;
        self.mailbox.replace(self.number, Some(pairings));
        has_partner.then_some(revision)
    }
}

impl Drop for PairStream<'_> {
    fn drop(&mut self) {
        self.mailbox.replace(self.number, None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_counts_until_its_stream_ends() {
        let mailbox = PairMailbox::new(SiteId::new("shop-1").unwrap(), Bytes::new());
        let told = |revision| proto::Pairings { revision, ..Default::default() };
        let (dying, living) = (mailbox.open_stream(), mailbox.open_stream());
        living.deliver(told(1));
        dying.deliver(told(2));
        living.deliver(told(3));
        assert_eq!((mailbox.changed(), mailbox.changed()), (Some(vec![told(2), told(3)]), None));
        drop(dying);
        assert_eq!(mailbox.changed(), Some(vec![told(3)]));
    }
}
