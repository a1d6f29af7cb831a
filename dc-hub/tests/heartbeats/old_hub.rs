//! A site sends no footage to a hub node that is too old to understand it.

use tokio::sync::mpsc;
use wire::proto::{self, hub_message, site_message};
use wire::transport::{bind_hub_endpoint, hub_dns_names};
use wire::{PROTOCOL, frame};

use super::fixture::{Agent, Authority, PATIENCE, any_loopback_address, until};

/// Welcomes a session as a node of 0.5.0, and returns the site's next message if it sends one. `None` for any other connection.
async fn welcome(connection: quinn::Connection) -> Option<Option<proto::SiteMessage>> {
    let (mut send, receive) = connection.accept_bi().await.ok()?;
    let mut reader = frame::Reader::new(receive, frame::CONTROL_BYTES_MAX);
    let first = reader.next::<proto::SiteMessage>().await.ok()??.kind?;
    if !matches!(first, site_message::Kind::Hello(hello) if hello.purpose() == proto::Purpose::Session) {
        return None;
    }
    let welcome = proto::Welcome {
        protocol: PROTOCOL,
        software: "holdfast dc-hub 0.5.0".to_owned(),
        vault: vec![1; 16].into(),
        site: "shop-1".to_owned(),
        ..Default::default()
    };
    frame::write(&mut send, &proto::HubMessage { kind: Some(hub_message::Kind::Welcome(welcome)) })
        .await
        .ok()?;
    Some(reader.next().await.ok().flatten())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_site_offers_nothing_to_an_old_hub_and_says_why() {
    let authority = Authority::new();
    let identity = authority.identity("hub-1", hub_dns_names("hub-1").unwrap().into());
    let settings = dc_hub::ingest::downlink::transport_settings();
    let quic = tokio::runtime::Handle::current().into();
    let endpoint = bind_hub_endpoint(any_loopback_address(), &identity, &settings, &quic).unwrap();
    let agent = Agent::start(&authority, "shop-1", endpoint.local_addr().unwrap()).await;
    let (ended, mut sessions) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        while let Some(incoming) = endpoint.accept().await {
            let ended = ended.clone();
            tokio::spawn(async move { ended.send(welcome(incoming.await.ok()?).await?).ok() });
        }
    });
    let after_welcome = tokio::time::timeout(PATIENCE, sessions.recv()).await.unwrap().unwrap();
    assert_eq!(after_welcome, None);
    let advice = "the hub node runs a release before 0.6.0: update the hub";
    until("the site says why", || agent.status.snapshot().detail.contains(advice)).await;
    assert!(!agent.status.snapshot().connected);
    agent.stop().await;
}
