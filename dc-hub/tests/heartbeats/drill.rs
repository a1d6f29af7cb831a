//! Drills with real agents: suppressed heartbeats, and a link that is dropped and re-established.

use std::time::Duration;

use super::fixture::{Agent, Authority};
use super::{beat, two_nodes, until};
use wire::proto::{self, DrillKind};

fn drill(index: u64, kind: DrillKind, shadow: bool, length: Duration) -> proto::Drill {
    let length_ms = u32::try_from(length.as_millis()).unwrap();
    proto::Drill { index, kind: kind.into(), shadow, length_ms }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recorder_drill_suppresses_heartbeats_and_keeps_connections() {
    let authority = Authority::new();
    let (mut first, mut second, site_state) = two_nodes(&authority);
    let agent = Agent::start(&authority, "shop-1", first.address).await;
    let mut heard = Vec::new();
    for hub in [&mut first, &mut second] {
        heard.push(hub.wait_for_message(beat).await.1.number);
    }
    until("the session is there", || first.has_session()).await;
    let since = |hub: &super::fixture::Hub| hub.sites.snapshot().values().map(|site| site.since_us).max();
    let before = since(&first);
    // The hub never announces the end of the drill: the site ends it by its own clock.
    site_state.change(|standing| {
        standing.drill = Some(drill(7, DrillKind::Recorder, true, Duration::from_secs(5)));
    });
    for (hub, mut last) in [&mut first, &mut second].into_iter().zip(heard) {
        // Heartbeats are numbered, so missing ones show: ten fit into the drill, one every 500 ms.
        let missed = hub.wait_for_message(|heard| {
            let (_, beat) = beat(heard)?;
            let missed = beat.number.saturating_sub(std::mem::replace(&mut last, beat.number));
            (missed > 5).then_some(missed)
        });
        assert!(missed.await <= 12, "it came back by itself");
    }
    assert_eq!(since(&first), before, "the session never broke");
    // Receiving the same drill again does not restart it.
    site_state.change(|standing| standing.covered = false);
    let mut last = None;
    for _ in 0..10 {
        let (_, heard) = first.wait_for_message(beat).await;
        let next = last.replace(heard.number).is_none_or(|last| heard.number <= last + 3);
        assert!(next, "beats are missing again");
    }
    agent.stop().await;
    first.stop().await;
    second.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_drill_disconnects_and_reconnects_without_the_hub() {
    let authority = Authority::new();
    let (mut first, mut second, site_state) = two_nodes(&authority);
    let agent = Agent::start(&authority, "shop-1", first.address).await;
    for hub in [&mut first, &mut second] {
        hub.wait_for_message(beat).await;
    }
    until("the session is there", || first.has_session()).await;
    site_state.change(|standing| {
        standing.drill = Some(drill(8, DrillKind::Wan, false, Duration::from_secs(2)));
    });
    until("the site is gone", || !first.has_session()).await;
    until("the site is back", || first.has_session()).await;
    for hub in [&mut first, &mut second] {
        while hub.heard.try_recv().is_some() {}
        hub.wait_for_message(beat).await;
    }
    agent.stop().await;
    first.stop().await;
    second.stop().await;
}
