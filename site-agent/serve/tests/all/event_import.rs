//! Operators import events in bulk.

use std::sync::Arc;

use access::{Caller, Grant, Role, Scope};
use serde_json::{Value, json};
use serve::{Authenticator, Credentials, EventIntake, IntakePlace};
use wire::proto::Event;
use wire::proto::entry::Kind;

use crate::clip::h264;
use crate::scene::{A, Answer, BEGIN_S, Scene, Server, at, ledger};

/// The token `till` may only post events, and any other is an operator's.
struct Staff;

impl Authenticator for Staff {
    fn caller(&self, credentials: &Credentials) -> Option<Caller> {
        let Credentials::Token(name) = credentials else { return None };
        Some(match *name == "till" {
            true => Caller::new(name, &[], Arc::default()).posting_events(Some(Scope::All)),
            false => Caller::new(name, &[Grant::new(Role::Operator, Scope::All, false)], Arc::default()),
        })
    }
}

fn sale(number: usize) -> Value {
    json!({ "key": format!("row-{number}"), "event": { "kind": "sale", "fields": { "receipt": number } } })
}

async fn import(server: &Server, caller: &str, events: impl IntoIterator<Item = Value>) -> Answer {
    let body = json!({ "events": Vec::from_iter(events) });
    server
        .post_as(&Server::camera("events/import"), &format!("Authorization: Bearer {caller}\r\n"), &body)
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_imports_more_than_a_till_may_post_and_each_event_counts_once() {
    let scene = Scene::empty().await;
    scene.open(A, 0.0).await;
    let intake = IntakePlace::Site { run: ledger(A).origin, zone: Box::new(|| jiff::tz::TimeZone::UTC) };
    let server = scene
        .serve_with(|routes| {
            routes.authenticator = Arc::new(Staff);
            routes.intake = EventIntake::new(intake);
        })
        .await;
    assert_eq!(import(&server, "till", [sale(0)]).await.status, 403);
    assert_eq!(import(&server, "otto", (0..401).map(sale)).await.status, 400);
    let first = import(&server, "otto", (0..400).map(sale)).await;
    assert_eq!(first.json(), json!({ "added": 400, "repeated": 0, "refused": [] }));

    let too_old = json!({ "key": "old", "event": { "kind": "sale", "start": "-31d" } });
    let key_in_use = json!({ "key": "row-1", "event": { "kind": "refund" } });
    let second = import(&server, "otto", [sale(0), too_old, sale(400), sale(400), key_in_use]).await.json();
    assert_eq!([&second["added"], &second["repeated"]], [1, 1], "{second}");
    for (place, (index, cause)) in [(1, "30 days"), (3, "the same"), (4, "another `kind`")].iter().enumerate()
    {
        let refused = &second["refused"][place];
        assert!(
            refused["index"] == *index && refused["detail"].as_str().unwrap().contains(cause),
            "{second}"
        );
    }

    for (number, status) in [(7, 200), (401, 201)] {
        let headers = format!("Authorization: Bearer till\r\nIdempotency-Key: row-{number}\r\n");
        let posted = server.post_as(&Server::camera("events"), &headers, &sale(number)["event"]).await;
        assert_eq!(posted.status, status, "{}", posted.text());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn many_events_after_the_last_segment_do_not_hide_when_the_recorder_died() {
    let scene = Scene::empty().await;
    let mut run = scene.open(A, 0.0).await;
    scene.record(A, &mut run, h264(), 0.0).await;
    let event = Event { at_us: at(1.0).0, kind: "note".into(), ..Event::default() };
    futures::future::join_all((0..600).map(|_| scene.append(A, 15.0, Kind::Event(event.clone())))).await;
    scene.end(A).await;
    let server = scene.serve().await;
    let coverage = server.get(&Server::camera(&format!("coverage?from={BEGIN_S}&to={}", BEGIN_S + 20))).await;
    assert_eq!(coverage.json()["unexplained_s"], 0.0, "{}", coverage.text());
}
