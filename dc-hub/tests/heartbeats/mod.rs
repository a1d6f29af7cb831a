//! Real agents and attackers with stolen certificates against real hub nodes, over loopback, with QUIC, TLS and archives.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

mod closing;
mod drill;
mod fixture;
mod forged;
mod memory_exhaustion;
mod old_hub;

use std::sync::Arc;
use std::time::Duration;

use decide::heartbeat::{CameraState, Heartbeat, ShutdownNotice};
use decide::{CameraId, PathId};
use takeover::heartbeats::{SingleNodeAuthority, SiteMessage};
use takeover::quorum::SiteAuthorityView;
use wire::proto;

use fixture::{Agent, Authority, FixedAuthority, Hub, any_loopback_address, until, voter};

fn beat(heard: SiteMessage) -> Option<(PathId, Heartbeat)> {
    match heard {
        SiteMessage::Heartbeat { site, path, heartbeat, .. } => {
            assert_eq!(site.as_str(), "shop-1");
            Some((path, heartbeat))
        }
        _ => None,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn heartbeats_arrive_decoded_with_increasing_numbers() {
    let authority = Authority::new();
    let mut hub =
        Hub::start(&authority, "hub-1", any_loopback_address(), Arc::new(SingleNodeAuthority::new("hub-1")));
    let agent = Agent::start(&authority, "shop-1", hub.address).await;
    let (path, first) = hub.wait_for_message(beat).await;
    assert_eq!(path, PathId::new("wan").unwrap());
    assert_eq!(first.origin, agent.origin);
    assert_eq!(first.cameras.len(), 1);
    assert_eq!(first.cameras[0].camera, CameraId::new("shop-1/till-1").unwrap());
    // The first heartbeat may arrive on both transports, before QUIC is known to work.
    let later = |heard| beat(heard).filter(|(_, beat)| beat.number != first.number);
    let (_, next) = hub.wait_for_message(later).await;
    assert!(next.number > first.number, "{} after {}", next.number, first.number);
    // Nobody answers at the camera's address.
    let down = |heard| beat(heard).filter(|(_, beat)| beat.cameras[0].state == CameraState::Down);
    let (_, down) = hub.wait_for_message(down).await;
    assert_eq!((down.cameras[0].durable, down.cameras[0].keyframes), (None, 0));
    until("the status tells of the camera", || {
        let sites = hub.sites.snapshot();
        let mut cameras = sites.values().flat_map(|site| &site.cameras);
        cameras.any(|camera| camera.stream == "till-1/main" && camera.state == "down")
    })
    .await;
    agent.stop().await;
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn heartbeat_numbering_continues_after_a_hub_restart() {
    let authority = Authority::new();
    let alone = || Arc::new(SingleNodeAuthority::new("hub-1"));
    let mut hub = Hub::start(&authority, "hub-1", any_loopback_address(), alone());
    let address = hub.address;
    let agent = Agent::start(&authority, "shop-1", address).await;
    let (_, before) = hub.wait_for_message(beat).await;
    hub.stop().await;
    let mut hub = Hub::start(&authority, "hub-1", address, alone());
    // A new connection gets the latest heartbeat, even if that was sent before.
    let (_, after) =
        hub.wait_for_message(|heard| beat(heard).filter(|(_, beat)| beat.number > before.number)).await;
    assert_eq!(after.origin, before.origin);
    agent.stop().await;
    hub.stop().await;
}

/// Two nodes that are announced as voters. The first keeps the site's vault.
fn two_nodes(authority: &Authority) -> (Hub, Hub, Arc<FixedAuthority>) {
    let site_state = FixedAuthority::new(proto::Standing { owner: "hub-1".to_owned(), ..Default::default() });
    let hubs = [1, 2]
        .map(|id| Hub::start(authority, &format!("hub-{id}"), any_loopback_address(), site_state.clone()));
    site_state.change(|standing| {
        let voter = |(id, hub): (u64, &Hub)| voter(&format!("hub-{id}"), id, hub.address);
        standing.voters = (1..).zip(&hubs).map(voter).collect();
        standing.covered = true;
        standing.epoch = Some(proto::Epoch { generation: 1, salt: 7, n: 1 });
    });
    let [first, second] = hubs;
    (first, second, site_state)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_voter_gets_the_same_heartbeats_and_replies_with_the_standing() {
    let authority = Authority::new();
    let (mut first, mut second, site_state) = two_nodes(&authority);
    // The site is configured with the node that doesn't keep its vault.
    let agent = Agent::start(&authority, "shop-1", second.address).await;
    for hub in [&mut first, &mut second] {
        let (_, heard) = hub.wait_for_message(beat).await;
        assert_eq!(heard.origin, agent.origin);
    }
    until("the session is where the vault is", || first.has_session()).await;
    assert!(!second.has_session(), "it has none with the other");
    // Every potential standby needs the cameras, but only the vault's node registers them in the control log.
    let site = wire::SiteId::new("shop-1").unwrap();
    for hub in [&first, &second] {
        until("every node knows the cameras", || hub.accepted.of(&site).is_some()).await;
    }
    assert_eq!(first.facts.recv().await.unwrap().site, site);
    assert!(second.facts.try_recv().is_err(), "the node without the vault proposes nothing");
    site_state.change(|standing| standing.epoch = Some(proto::Epoch { generation: 1, salt: 7, n: 2 }));
    for hub in [&mut first, &mut second] {
        hub.wait_for_message(|heard| beat(heard).filter(|(_, beat)| beat.epoch.n == 2)).await;
    }
    agent.stop().await;
    first.stop().await;
    second.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_moves_with_the_vault() {
    let authority = Authority::new();
    let (mut first, second, site_state) = two_nodes(&authority);
    let agent = Agent::start(&authority, "shop-1", first.address).await;
    first.wait_for_message(beat).await;
    site_state.change(|standing| standing.owner = "hub-2".to_owned());
    until("the session is where the vault is now", || second.has_session()).await;
    // The node that lost the session still gets heartbeats.
    while first.heard.try_recv().is_some() {}
    first.wait_for_message(beat).await;
    agent.stop().await;
    first.stop().await;
    second.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_site_notifies_every_voter_and_records_until_takeover() {
    let authority = Authority::new();
    let (mut first, mut second, site_state) = two_nodes(&authority);
    let agent = Agent::start(&authority, "shop-1", first.address).await;
    for hub in [&mut first, &mut second] {
        hub.wait_for_message(beat).await;
    }
    let beats = agent.beats.clone();
    let stopping = tokio::spawn(async move {
        assert!(beats.goodbye(proto::ByeReason::Shutdown, Duration::ZERO).await, "somebody has it");
        beats.wait_for_takeover().await;
    });
    for hub in [&mut first, &mut second] {
        let bye = |heard| match heard {
            SiteMessage::Goodbye { site, origin, goodbye } => Some((site, origin, goodbye)),
            _ => None,
        };
        let (site, origin, bye) = hub.wait_for_message(bye).await;
        assert_eq!((site.as_str(), origin, bye), ("shop-1", agent.origin, ShutdownNotice::Shutdown));
        // It still records, and says so.
        hub.wait_for_message(beat).await;
    }
    assert!(!stopping.is_finished());
    site_state.change(|standing| standing.away = true);
    tokio::time::timeout(Duration::from_secs(5), stopping).await.expect("it stops at once now").unwrap();
    agent.stop().await;
    first.stop().await;
    second.stop().await;
}

/// If the site trusted this node, the others would get no heartbeats and take the site over.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_its_control_log_refuses_sites() {
    let authority = Authority::new();
    let (mut first, mut second, _) = two_nodes(&authority);
    let agent = Agent::start(&authority, "shop-1", first.address).await;
    first.wait_for_message(beat).await;
    until("the session is where the vault is", || first.has_session()).await;
    let address = first.address;
    first.stop().await;
    let empty = Hub::start(&authority, "hub-1", address, Arc::new(SiteAuthorityView::new("hub-1")));
    until("the site is refused", || agent.status.snapshot().detail.contains("control log")).await;
    assert!(!empty.has_session());
    while second.heard.try_recv().is_some() {}
    second.wait_for_message(beat).await;
    agent.stop().await;
    empty.stop().await;
    second.stop().await;
}

/// The site is configured only with its vault's node, which is revoked while the site is offline.
#[tokio::test(flavor = "multi_thread")]
async fn a_site_whose_configured_node_is_gone_for_ever_finds_the_others() {
    let authority = Authority::new();
    let (mut first, mut second, site_state) = two_nodes(&authority);
    let configured = first.address;
    let agent = Agent::start(&authority, "shop-1", configured).await;
    for hub in [&mut first, &mut second] {
        hub.wait_for_message(beat).await;
    }
    until("the session is at its vault's node", || first.has_session()).await;
    agent.stop().await;
    first.stop().await;
    // The vault has no owner yet: it goes to the node that gets the session.
    site_state.change(|standing| {
        standing.revision += 1;
        standing.owner.clear();
        standing.voters.retain(|voter| voter.node == "hub-2");
        standing.revoked = vec!["hub-1".to_owned()];
    });
    let agent = Agent::start(&authority, "shop-1", configured).await;
    until("the session is at the other node", || second.has_session()).await;
    agent.stop().await;
    second.stop().await;
}
