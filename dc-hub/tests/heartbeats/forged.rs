//! A stolen site certificate can't be used to harm acknowledged footage or other sites.

use std::fs;

use bytes::Bytes;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{RefuseCode, hub_message, site_message};
use wire::transport::{self, Egress, TransportSettings, site_dns_name};
use wire::{LedgerId, OriginId, RangeSet, SegmentNumber, SiteId, UnixMicros, frame, proto};

use super::fixture::{Authority, Hub, LEDGERS_MAX, PATIENCE, until};

/// Vault quota per site, in bytes.
const QUOTA: u64 = 1 << 20;

/// An attacker who has a site's certificate and sends arbitrary messages.
struct Thief {
    connection: quinn::Connection,
    send: quinn::SendStream,
    reader: frame::Reader<quinn::RecvStream>,
    _endpoint: quinn::Endpoint,
}

fn ledger(origin: u8) -> LedgerId {
    LedgerId { origin: OriginId([origin; 16]), stream: "till-1/main".parse().unwrap() }
}

fn state(ledger: &LedgerId) -> proto::LedgerState {
    proto::LedgerState { ledger: Some(ledger.to_proto()), ..Default::default() }
}

/// A segment of one fragment, filled with one byte.
fn segment(number: u64, fill: u8, length: u32) -> (Vec<Bytes>, Entry) {
    let parts = vec![Bytes::from(vec![fill; 4]), Bytes::from(vec![fill; length as usize])];
    let hash = |bytes: &[u8]| Bytes::copy_from_slice(blake3::hash(bytes).as_bytes());
    let segment = proto::Segment {
        number,
        bytes: 4 + u64::from(length),
        hash: hash(&parts.concat()),
        header_bytes: 4,
        header_hash: hash(&parts[0]),
        fragments: vec![proto::Fragment { bytes: length, ..Default::default() }],
        ..Default::default()
    };
    (parts, Entry::new(UnixMicros(1), Kind::Segment(segment)))
}

fn event(at_us: i64) -> Entry {
    Entry::new(UnixMicros(1), Kind::Event(proto::Event { at_us, ..Default::default() }))
}

impl Thief {
    async fn connect(authority: &Authority, hub: &Hub, site: &str, origin: u8) -> Self {
        let identity = authority.identity(site, vec![site_dns_name(&SiteId::new(site).unwrap())]);
        let quic = tokio::runtime::Handle::current().into();
        let endpoint = transport::bind_site_endpoint(
            &Egress::default(),
            &identity,
            &TransportSettings::default(),
            &quic,
        )
        .unwrap();
        let connection = transport::connect(&endpoint, hub.address, PATIENCE).await.unwrap();
        let (send, receive) = connection.open_bi().await.unwrap();
        let reader = frame::Reader::new(receive, frame::CONTROL_BYTES_MAX);
        let mut thief = Self { connection, send, reader, _endpoint: endpoint };
        let hello = proto::Hello {
            protocol_min: wire::PROTOCOL,
            protocol_max: wire::PROTOCOL,
            origin: Bytes::copy_from_slice(&[origin; 16]),
            purpose: proto::Purpose::Session.into(),
            path: "wan".to_owned(),
            knows_received: true,
            ..Default::default()
        };
        thief.say(site_message::Kind::Hello(hello)).await;
        thief
    }

    async fn say(&mut self, kind: site_message::Kind) {
        frame::write(&mut self.send, &proto::SiteMessage { kind: Some(kind) }).await.unwrap();
    }

    async fn offer(&mut self, ledgers: impl IntoIterator<Item = LedgerId>) {
        let ledgers = ledgers.into_iter().map(|ledger| state(&ledger)).collect();
        let settled = Some(wire::session::settled::LedgerSetDigest::default().to_proto());
        self.say(site_message::Kind::Offer(proto::Offer {
            ledgers,
            last: true,
            settled,
            ..Default::default()
        }))
        .await;
    }

    async fn entries(&mut self, ledger: &LedgerId, first_seq: u64, entries: &[Entry]) {
        use prost::Message;
        let batch = proto::EntryBatch {
            entries: entries.iter().map(|entry| entry.bytes().clone()).collect(),
            receipts: Vec::new(),
        };
        let batch = batch.encode_to_vec();
        let message = proto::Entries {
            ledger: Some(ledger.to_proto()),
            first_seq,
            count: entries.len() as u32,
            batch_bytes: batch.len() as u32,
            batch: batch.into(),
            ..Default::default()
        };
        self.say(site_message::Kind::Entries(message)).await;
    }

    async fn parts(&self, ledger: &LedgerId, segment: u64, parts: &[Bytes]) {
        let mut stream = self.connection.open_uni().await.unwrap();
        for (part, data) in (0..).zip(parts) {
            let part = proto::Part {
                ledger: Some(ledger.to_proto()),
                segment,
                part,
                data: data.clone(),
                ..Default::default()
            };
            frame::write(&mut stream, &part).await.unwrap();
        }
        stream.finish().unwrap();
    }

    /// Waits for the next message for which `of` returns `Some`. Fails if the hub disconnects.
    async fn wait_for_message<T>(&mut self, mut of: impl FnMut(hub_message::Kind) -> Option<T>) -> T {
        let next = async {
            loop {
                let message: proto::HubMessage = self.reader.next().await.unwrap().expect("the hub goes on");
                if let Some(found) = message.kind.and_then(&mut of) {
                    return found;
                }
            }
        };
        tokio::time::timeout(PATIENCE, next).await.expect("it is heard in time")
    }

    async fn acked(&mut self, ledger: &LedgerId, seq: u64) {
        self.wait_for_message(|kind| match kind {
            hub_message::Kind::Ack(ack) => {
                let same = ack.ledger == Some(ledger.to_proto());
                (same && RangeSet::from_proto(&ack.seqs).contains(seq)).then_some(())
            }
            _ => None,
        })
        .await;
    }

    async fn refused(&mut self) -> (RefuseCode, LedgerId) {
        self.wait_for_message(|kind| match kind {
            hub_message::Kind::Refuse(refuse) => {
                Some((refuse.code(), LedgerId::from_proto(refuse.ledger.as_ref()).unwrap()))
            }
            _ => None,
        })
        .await
    }
}

fn hub(authority: &Authority) -> Hub {
    Hub::start_with_quota(authority, QUOTA)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_segment_number_used_again_harms_nothing_and_ends_no_connection() {
    let authority = Authority::new();
    let hub = hub(&authority);
    let mut thief = Thief::connect(&authority, &hub, "shop-1", 1).await;
    thief.offer([ledger(1)]).await;
    let (parts, entry) = segment(0, b'a', 100);
    thief.entries(&ledger(1), 0, &[entry]).await;
    thief.parts(&ledger(1), 0, &parts).await;
    thief.acked(&ledger(1), 0).await;
    let file = hub.vault.archive().segment_path(&ledger(1), SegmentNumber(0)).unwrap();
    let before = fs::read(&file).unwrap();

    let (forged, entry) = segment(0, b'z', 100);
    thief.entries(&ledger(1), 1, &[entry]).await;
    assert_eq!(thief.refused().await, (RefuseCode::Chain, ledger(1)));
    thief.parts(&ledger(1), 0, &forged).await;
    thief.entries(&ledger(1), 1, &[event(1)]).await;
    // The connection survives: later messages are still handled.
    thief.say(site_message::Kind::Opened(proto::Opened { ledger: Some(state(&ledger(2))) })).await;
    thief.entries(&ledger(2), 0, &[event(1)]).await;
    thief.acked(&ledger(2), 0).await;
    assert_eq!(fs::read(&file).unwrap(), before);
    assert_eq!(hub.vault.archive().ledger(&ledger(1)).unwrap().next, 1);

    let mut again = Thief::connect(&authority, &hub, "shop-1", 3).await;
    again.offer([ledger(1)]).await;
    assert_eq!(again.refused().await, (RefuseCode::Chain, ledger(1)), "for good");
    drop((thief, again));
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_timestamp_does_not_stop_the_hub() {
    let authority = Authority::new();
    let hub = hub(&authority);
    let mut thief = Thief::connect(&authority, &hub, "shop-1", 1).await;
    thief.offer([ledger(1)]).await;
    thief.entries(&ledger(1), 0, &[event(i64::MAX)]).await;
    assert_eq!(thief.refused().await, (RefuseCode::Chain, ledger(1)));
    assert_eq!(hub.vault.poisoned(), None);
    let mut other = Thief::connect(&authority, &hub, "shop-2", 2).await;
    other.offer([ledger(2)]).await;
    other.entries(&ledger(2), 0, &[event(0)]).await;
    other.acked(&ledger(2), 0).await;
    drop((thief, other));
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_ledger_limit_is_per_site_not_per_connection() {
    let authority = Authority::new();
    let hub = hub(&authority);
    let each = LEDGERS_MAX as u8 - 1;
    for run in 0..3 {
        let mut thief = Thief::connect(&authority, &hub, "shop-1", 100 + run).await;
        let offered = (2 + run * each..2 + (run + 1) * each).map(ledger);
        thief.offer(offered.clone()).await;
        thief
            .wait_for_message(|kind| matches!(kind, hub_message::Kind::Have(have) if have.last).then_some(()))
            .await;
        // Give each ledger an entry, since empty ones are removed at the next connection.
        for ledger in offered {
            thief.entries(&ledger, 0, &[event(1)]).await;
        }
        // The connection survives.
        thief.say(site_message::Kind::Opened(proto::Opened { ledger: Some(state(&ledger(1))) })).await;
        thief.entries(&ledger(1), run.into(), &[event(run.into())]).await;
        thief.acked(&ledger(1), run.into()).await;
    }
    assert_eq!(hub.vault.archive().ledgers().len(), LEDGERS_MAX);
    let mut other = Thief::connect(&authority, &hub, "shop-2", 2).await;
    other.offer([ledger(200)]).await;
    other.entries(&ledger(200), 0, &[event(0)]).await;
    other.acked(&ledger(200), 0).await;
    drop(other);
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quota_stops_only_the_site_that_exceeds_it() {
    let authority = Authority::new();
    let hub = hub(&authority);
    let (shop_1, half) = (SiteId::new("shop-1").unwrap(), u32::try_from(QUOTA / 2).unwrap());
    let mut thief = Thief::connect(&authority, &hub, "shop-1", 1).await;
    thief.offer([ledger(1)]).await;
    for number in 0..2 {
        let (parts, entry) = segment(number, b'a', half);
        thief.entries(&ledger(1), number, &[entry]).await;
        thief.parts(&ledger(1), number, &parts).await;
        thief.acked(&ledger(1), number).await;
    }
    let (parts, entry) = segment(2, b'b', half);
    thief.entries(&ledger(1), 2, &[entry]).await;
    thief.parts(&ledger(1), 2, &parts).await;
    until("it is said that the site has too much", || hub.vault.over_quota().contains_key(&shop_1)).await;

    let mut other = Thief::connect(&authority, &hub, "shop-2", 2).await;
    other.offer([ledger(2)]).await;
    let (parts, entry) = segment(0, b'c', half);
    other.entries(&ledger(2), 0, &[entry]).await;
    other.parts(&ledger(2), 0, &parts).await;
    other.acked(&ledger(2), 0).await;
    let held = hub.vault.archive().ledger(&ledger(1)).unwrap().present();
    assert_eq!(held, RangeSet::from(0..2), "and what was acked stays");
    drop((thief, other));
    hub.stop().await;
}
