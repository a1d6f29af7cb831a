//! An attacker with a site's certificate can't exhaust the hub's memory.

use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use dc_hub::ingest::downlink::MemoryPools;
use quinn::VarInt;
use takeover::heartbeats::SingleNodeAuthority;
use tokio::task::JoinSet;
use wire::proto::{self, hub_message, site_message};
use wire::transport::{Egress, TransportSettings, bind_site_endpoint, connect, site_dns_name};
use wire::{LedgerId, OriginId, SiteId, frame};

use super::fixture::{Authority, Hub, PATIENCE, any_loopback_address, until};

const MIB: usize = 1 << 20;

/// A misbehaving client of the site protocol.
struct Client {
    connection: quinn::Connection,
    _send: quinn::SendStream,
    reader: frame::Reader<quinn::RecvStream>,
    ledger: LedgerId,
}

impl Client {
    /// Says hello as `site`, and offers one ledger.
    async fn connect(authority: &Authority, site: &str, hub: &Hub) -> Self {
        let identity = authority.identity(site, vec![site_dns_name(&SiteId::new(site).unwrap())]);
        let quic = tokio::runtime::Handle::current().into();
        let endpoint =
            bind_site_endpoint(&Egress::default(), &identity, &TransportSettings::default(), &quic).unwrap();
        let connection = connect(&endpoint, hub.address, PATIENCE).await.unwrap();
        let (mut send, receive) = connection.open_bi().await.unwrap();
        let origin = OriginId(wire::clock::random_id());
        let ledger = LedgerId { origin, stream: "till-1/main".parse().unwrap() };
        let hello = proto::Hello {
            protocol_min: wire::PROTOCOL,
            protocol_max: wire::PROTOCOL,
            origin: Bytes::copy_from_slice(&origin.0),
            purpose: proto::Purpose::Session.into(),
            path: "wan".to_owned(),
            knows_received: true,
            ..Default::default()
        };
        let offer = proto::Offer {
            ledgers: vec![proto::LedgerState { ledger: Some(ledger.to_proto()), ..Default::default() }],
            last: true,
            settled: Some(proto::Digest { count: 0, sum: Bytes::from_static(&[0; 16]) }),
            ..Default::default()
        };
        for kind in [site_message::Kind::Hello(hello), site_message::Kind::Offer(offer)] {
            frame::write(&mut send, &proto::SiteMessage { kind: Some(kind) }).await.unwrap();
        }
        let reader = frame::Reader::new(receive, frame::CONTROL_BYTES_MAX);
        let mut client = Self { connection, _send: send, reader, ledger };
        client.wait_for_message(|message| matches!(message, hub_message::Kind::Have(_)).then_some(())).await;
        client
    }

    /// Encodes a part for sending.
    fn part(&self, segment: u64, bytes: usize) -> Bytes {
        let ledger = Some(self.ledger.to_proto());
        let part = proto::Part { ledger, segment, data: vec![7; bytes].into(), ..Default::default() };
        frame::encode(&part).unwrap()
    }

    async fn wait_for_message<T>(&mut self, mut of: impl FnMut(hub_message::Kind) -> Option<T>) -> T {
        let next = async {
            loop {
                let message: proto::HubMessage = self.reader.next().await.unwrap().expect("it goes on");
                if let Some(found) = message.kind.and_then(&mut of) {
                    return found;
                }
            }
        };
        tokio::time::timeout(PATIENCE, next).await.expect("the hub says it in time")
    }

    /// Waits until `parts` parts are durable at the hub.
    async fn stored(&mut self, mut parts: usize) {
        while parts > 0 {
            parts -= self
                .wait_for_message(|message| match message {
                    hub_message::Kind::TailAck(ack) => Some(ack.acked.len()),
                    _ => None,
                })
                .await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unfinished_parts_of_one_site_leave_the_others_their_memory() {
    let authority = Authority::new();
    let hub =
        Hub::start(&authority, "hub-1", any_loopback_address(), Arc::new(SingleNodeAuthority::new("hub-1")));
    let stolen = Client::connect(&authority, "shop-1", &hub).await;
    let mut streams = Vec::new();
    for _ in 0..100 {
        let mut stream = stolen.connection.open_uni().await.unwrap();
        let mut begun = BytesMut::new();
        begun.put_u32(30 * MIB as u32);
        begun.put_bytes(7, 1000);
        stream.write_all(&begun).await.unwrap();
        streams.push(stream);
    }
    until("one has its memory, and the others wait", || hub.memory.in_use().waiting == 99).await;
    let reserved = hub.memory.in_use().reserved_bytes;
    assert!(reserved <= 47 * MIB as u64, "{reserved}");

    let mut honest = Client::connect(&authority, "shop-2", &hub).await;
    let mut stream = honest.connection.open_uni().await.unwrap();
    for segment in 0..20 {
        stream.write_all(&honest.part(segment, 4 * MIB)).await.unwrap();
    }
    honest.stored(20).await;
    assert_eq!(hub.memory.in_use().waiting, 99);
    drop((stolen, streams));
    until("nothing is taken any more", || hub.memory.in_use().waiting == 0).await;
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn parts_waiting_for_memory_do_not_block_other_parts() {
    let authority = Authority::new();
    let hub =
        Hub::start(&authority, "hub-1", any_loopback_address(), Arc::new(SingleNodeAuthority::new("hub-1")));
    let mut site = Client::connect(&authority, "shop-1", &hub).await;
    // More streams than the connection's window has room for, each with more than a stream's window.
    let mut sending = JoinSet::new();
    for segment in 0..24 {
        let (connection, part) = (site.connection.clone(), site.part(segment, 7 * MIB));
        sending.spawn(async move {
            let mut stream = connection.open_uni().await.unwrap();
            stream.write_all(&part).await.unwrap();
            stream
        });
    }
    site.stored(24).await;
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_part_that_does_not_arrive_is_dropped_once_another_needs_its_memory() {
    let authority = Authority::new();
    let memory = MemoryPools::with_arrival_timeout(256 << 20, 10, Duration::ZERO);
    let alone = Arc::new(SingleNodeAuthority::new("hub-1"));
    let hub = Hub::start_with(&authority, "hub-1", any_loopback_address(), alone, (memory, None));
    let mut site = Client::connect(&authority, "shop-1", &hub).await;
    let mut stalled = site.connection.open_uni().await.unwrap();
    stalled.write_all(&site.part(0, 30 * MIB)[..1000]).await.unwrap();
    until("it has its memory", || hub.memory.in_use().reserved_bytes > 0).await;
    let mut stream = site.connection.open_uni().await.unwrap();
    let part = site.part(1, 30 * MIB);
    let sent = tokio::spawn(async move { stream.write_all(&part).await.map(|()| stream) });
    let stopped = tokio::time::timeout(PATIENCE, stalled.stopped()).await.expect("it is dropped");
    assert_eq!(stopped.unwrap(), Some(VarInt::from_u32(1)));
    site.stored(1).await;
    sent.await.unwrap().unwrap();
    hub.stop().await;
}
