//! A recorder that ends while its heartbeats still wait at a node, whose answers to them then fail.

use std::net::{Shutdown, TcpStream};
use std::os::fd::AsFd;

use bytes::Bytes;
use takeover::heartbeats::{SingleNodeAuthority, SiteMessage};
use tokio::io::AsyncWriteExt;
use wire::proto::site_message::Kind;
use wire::transport::{TcpDialer, site_dns_name};
use wire::{SiteId, frame, proto};

use super::fixture::{Authority, Hub, PATIENCE, any_loopback_address};

/// Sends 50 heartbeats and then `last`, and closes the connection as a killed process does. Returns the first thing that the
/// node makes of it, apart from heartbeats.
async fn heard_after_heartbeats(last: Option<Kind>) -> SiteMessage {
    let authority = Authority::new();
    let alone = std::sync::Arc::new(SingleNodeAuthority::new("hub-1"));
    let mut hub = Hub::start(&authority, "hub-1", any_loopback_address(), alone);
    let identity = authority.identity("shop-1", vec![site_dns_name(&SiteId::new("shop-1").unwrap())]);
    let (_, mut stream) = TcpDialer::new(&identity).unwrap().connect(hub.address, PATIENCE).await.unwrap();
    let origin = Bytes::from_static(&[7; 16]);
    let hello = proto::Hello {
        protocol_min: wire::PROTOCOL,
        protocol_max: wire::PROTOCOL,
        origin: origin.clone(),
        purpose: proto::Purpose::Beats.into(),
        path: "wan".to_owned(),
        ..Default::default()
    };
    let encode = |kind| frame::encode(&proto::SiteMessage { kind: Some(kind) }).unwrap();
    stream.write_all(&encode(Kind::Hello(hello))).await.unwrap();
    let _welcome: proto::HubMessage = frame::read(&mut stream, 1 << 20).await.unwrap().unwrap();

    let beat = |number| Kind::Beat(proto::Beat { number, origin: origin.clone(), ..Default::default() });
    let bytes = Vec::from_iter((1..=50).map(beat).chain(last).flat_map(encode));
    // The node shares this test's one thread, so it reads nothing before the connection is closed.
    stream.write_all(&bytes).await.unwrap();
    // Dropping the stream alone would send TLS's notice of a close.
    TcpStream::from(stream.as_fd().try_clone_to_owned().unwrap()).shutdown(Shutdown::Both).unwrap();
    drop(stream);
    hub.wait_for_message(|heard| Some(heard).filter(|heard| !matches!(heard, SiteMessage::Heartbeat { .. })))
        .await
}

#[tokio::test]
async fn a_death_is_noticed_behind_waiting_heartbeats() {
    let heard = heard_after_heartbeats(None).await;
    assert!(matches!(heard, SiteMessage::ConnectionLost { .. }), "{heard:?}");
}

#[tokio::test]
async fn a_goodbye_is_read_behind_waiting_heartbeats() {
    let heard = heard_after_heartbeats(Some(Kind::Bye(proto::Bye::default()))).await;
    assert!(matches!(heard, SiteMessage::Goodbye { .. }), "{heard:?}");
}
