//! What somebody gets who may only watch live, or see the last minutes.

use std::sync::Arc;
use std::time::Duration;

use access::{Caller, Grant, Role, Scope};
use archive::fixtures::event;
use serve::{Authenticator, Credentials};
use tokio::io::AsyncReadExt;
use wire::UnixMicros;
use wire::proto::entry::Kind;

use crate::live::{parts, publish, publish_at};
use crate::scene::{A, Scene, Server, at};

struct LastMinutes(u32);

impl Authenticator for LastMinutes {
    fn caller(&self, _: &Credentials) -> Option<Caller> {
        let mut grant = Grant::new(Role::Viewer, Scope::All, false);
        grant.limits.last_minutes = Some(self.0);
        Some(Caller::new("wall", &[grant], Arc::default()))
    }
}

async fn serve(scene: &Scene, minutes: u32) -> Server {
    scene.serve_with(|routes| routes.authenticator = Arc::new(LastMinutes(minutes))).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_picture_before_a_silence_is_not_live_even_when_the_recorder_goes_on() {
    let scene = Scene::empty().await;
    let server = serve(&scene, 0).await;
    let parts = parts(A, at(0.0));
    let long_ago = wire::clock::now().checked_sub(Duration::from_secs(70)).unwrap();
    parts[..3].iter().for_each(|part| publish_at(&scene, A, part, long_ago));
    let mut connection = server.ask("GET", &format!("{}?token=any", Server::camera("live.mp4")), "").await;
    let early = tokio::time::timeout(Duration::from_millis(500), connection.read_u8()).await;
    assert!(early.is_err(), "a dark shop has an answer");

    publish(&scene, A, &parts[3]);
    let mut seen = Vec::new();
    while !seen.ends_with(&parts[3].data) {
        assert_ne!(connection.read_buf(&mut seen).await.unwrap(), 0);
    }
    assert!(seen.ends_with(&[&parts[0].data[..], &parts[3].data].concat()), "older pictures lie in between");
}

#[tokio::test(flavor = "multi_thread")]
async fn current_alarms_are_shown_and_no_history() {
    let scene = Scene::empty().await;
    scene.open(A, 0.0).await;
    let now = wire::clock::wall().0 / 1_000_000;
    for (id, kind, began_ago, ended_ago) in
        [(1, "earlier", 100, 90), (2, "long", 1000, 5), (3, "motion", 4, 3), (4, "ring", 3, 2)]
    {
        // A record covers at most a minute, so this is the event's last one.
        let mut record = event(id, kind, now - ended_ago - 1..now - ended_ago);
        record.start_us = UnixMicros((now - began_ago) * 1_000_000);
        scene.append(A, 0.0, Kind::Event(record.to_entry())).await;
    }
    let server = serve(&scene, 0).await;
    for (from, to, expected) in [(now - 900, now + 300, vec!["ring", "long"]), (now - 900, now - 1, vec![])] {
        let page = server.get(&format!("/api/v1/events?from={from}&to={to}")).await.json();
        let events = page["events"].as_array().unwrap_or_else(|| panic!("{page}"));
        assert_eq!(Vec::from_iter(events.iter().map(|event| event["kind"].as_str().unwrap())), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn current_alarms_and_events_in_sight_are_paged_together_and_each_comes_once() {
    let scene = Scene::empty().await;
    scene.open(A, 0.0).await;
    let now = wire::clock::wall().0 / 1_000_000;
    for (id, kind, began_ago, ended_ago) in
        [(1, "earlier", 300, 290), (2, "long", 1000, 5), (3, "ring", 3, 2)]
    {
        let mut record = event(id, kind, now - ended_ago - 1..now - ended_ago);
        record.start_us = UnixMicros((now - began_ago) * 1_000_000);
        scene.append(A, 0.0, Kind::Event(record.to_entry())).await;
    }
    let server = serve(&scene, 10).await;
    let search = format!("/api/v1/events?from={}&to={}&limit=1", now - 2000, now + 300);
    let mut kinds = Vec::new();
    let mut path = Some(search.clone());
    while let Some(asked) = path {
        let page = server.get(&asked).await.json();
        let events = page["events"].as_array().unwrap_or_else(|| panic!("{page}"));
        kinds.extend(events.iter().map(|event| event["kind"].as_str().unwrap().to_owned()));
        path = page["next"].as_str().map(|next| format!("{search}&after={next}"));
    }
    assert_eq!(kinds, ["ring", "earlier", "long"]);
}
