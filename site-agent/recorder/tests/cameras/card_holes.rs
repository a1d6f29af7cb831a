//! A gap is filled from a card that has holes, however the camera answers for them.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic")]

use std::ops::Range;
use std::time::Duration;

use api::status::{CardState, CardStatus};
use archive::Archive;
use recorder::card::client::CardClient;
use recorder::card::{CardContext, CardFiller, CardRole, Scope};
use recorder::recording::virtual_server::{VirtualServer, VirtualServerContext};
use recorder::settings::Camera;
use wire::proto::entry::Kind;
use wire::{SiteId, TimeRange, UnixMicros, clock};

use crate::cards::camera;
use crate::common::camera::CameraServer;

const PATIENCE: Duration = Duration::from_secs(240);

/// In seconds since the card's first picture.
#[derive(Debug)]
struct Outcome {
    filled_at: Vec<u64>,
    card: CardStatus,
}

/// Until the gap is dealt with, or the card fails.
async fn fill(kind: &str, gap_s: Range<u64>) -> Outcome {
    let spec = format!("cam=size=160x90,kbit=100,onvif=wsse,user=recorder,password=right,card={kind}");
    let cameras = CameraServer::start(&[&spec]);
    let camera = Camera { audio: false, ..camera(&cameras, "right") };
    let first = CardClient::of(&camera).unwrap().search().await.unwrap().unwrap().held().unwrap().start;
    let gap =
        TimeRange::new(first + Duration::from_secs(gap_s.start), first + Duration::from_secs(gap_s.end));

    let (site, dir) = (SiteId::new("shop-1").unwrap(), tempfile::tempdir().unwrap());
    let (archive, stream) = (Archive::open(dir.path()).unwrap(), &camera.streams[0]);
    let (segment, fragment) = (Duration::from_secs(2), Duration::from_millis(500));
    let (live, modules) = Default::default();
    let context = VirtualServerContext {
        site: site.clone(),
        archive: archive.clone(),
        live,
        segment,
        fragment,
        modules,
    };
    let role = CardRole::Standby(context.live.clone());
    let mut server = VirtualServer::standby(context);
    server.start_stream(&camera, stream, None).await.unwrap();
    let scope = Scope { within: gap, ended_by: UnixMicros::MAX };
    let mut filler = CardFiller::new(CardContext {
        site: site.clone(),
        archive: archive.clone(),
        statuses: server.statuses(),
        segment,
        fragment,
        role,
        scope: Box::new(move |_| scope.clone()),
    });
    filler.set_cameras([&camera]);

    let deadline = clock::now() + PATIENCE;
    let outcome = loop {
        let mut entries = archive.query(&site, &stream.id, gap).unwrap();
        entries.retain(|one| matches!(one.entry.kind(), Some(Kind::Segment(_) | Kind::Gap(_))));
        entries.sort_by_key(|one| one.start);
        let reached = entries.iter().fold(gap.start, |reached, one| {
            if one.start.since(reached) < Duration::from_millis(100) { reached.max(one.end) } else { reached }
        });
        let segments = entries.iter().filter(|one| one.entry.segment().is_some());
        let filled_at = segments.map(|one| one.start.since(first).as_secs_f64().round() as u64).collect();
        let card = server.statuses().get(&stream.id).unwrap().observer.findings().card.unwrap_or_default();
        let outcome = Outcome { filled_at, card };
        if reached >= gap.end || outcome.card.state == CardState::Failing {
            break outcome;
        }
        assert!(clock::now() < deadline, "{outcome:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    };
    filler.stop().await;
    server.stop().await;
    outcome
}

async fn assert_filled(kind: &str, gap_s: Range<u64>, expected: &[u64]) {
    let outcome = fill(kind, gap_s).await;
    assert_eq!((outcome.card.state, &outcome.filled_at[..]), (CardState::Working, expected), "{outcome:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn footage_after_a_hole_of_several_pieces_is_fetched() {
    assert_filled("holes_closing", 30..240, &[220]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: each replay of a hole is waited for; ops/test.sh --long"]
async fn a_camera_that_sends_nothing_for_a_hole_has_a_working_card() {
    assert_filled("holes", 30..240, &[220]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: the end of each section is waited for; ops/test.sh --long"]
async fn footage_is_found_in_a_later_section_and_in_another_recording() {
    assert_filled("holes_refusing", 2..280, &[20, 220, 260]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: each replay is waited for; ops/test.sh --long"]
async fn a_card_that_plays_nothing_at_all_is_failing() {
    let Outcome { card, .. } = fill("mute", 30..240).await;
    assert!(card.state == CardState::Failing && card.detail.contains("a time that it has"), "{card:?}");
}
