//! No caller takes from the others all of what they have in common.

use std::sync::Arc;
use std::time::Duration;

use access::{Caller, Grant, Role, Scope};
use futures::StreamExt;
use futures::future::join_all;
use serde_json::{Value, json};
use serve::{Authenticator, Credentials};

use crate::scene::{Answer, Scene, Server, at};

const EXPORTS: &str = "/api/v1/sites/shop-7/exports";

/// Any token is the name of an operator.
struct Operators;

impl Authenticator for Operators {
    fn caller(&self, credentials: &Credentials) -> Option<Caller> {
        let Credentials::Token(name) = credentials else { return None };
        let grant = Grant::new(Role::Operator, Scope::All, true);
        Some(Caller::new(name, &[grant], Arc::default()))
    }
}

async fn serve(scene: &Scene) -> Server {
    scene.serve_with(|routes| routes.authenticator = Arc::new(Operators)).await
}

fn signed(caller: &str) -> String {
    format!("Authorization: Bearer {caller}\r\n")
}

async fn post_event(server: &Server, till: &str, key: &str, event: &Value) -> Answer {
    let headers = format!("{}Idempotency-Key: {key}\r\n", signed(till));
    server.post_as(&Server::camera("events"), &headers, event).await
}

#[tokio::test(flavor = "multi_thread")]
async fn one_viewers_empty_exports_leave_room_for_anothers_case() {
    let scene = Scene::new().await;
    let (server, vera, otto) = (serve(&scene).await, signed("vera"), signed("otto"));
    let empty =
        json!({ "cameras": ["till-1"], "from_us": at(-90.0), "to_us": at(-80.0), "incomplete": true });
    let answers = join_all((0..110).map(|_| server.post_as(EXPORTS, &vera, &empty))).await;
    let (taken, refused): (Vec<_>, Vec<_>) = answers.iter().partition(|answer| answer.status == 200);
    assert_eq!(taken.len(), 90, "{}", refused[0].text());
    for answer in refused {
        assert_eq!(answer.status, 409);
        assert!(answer.text().contains("vera has used up a share of 90 of the 100 exports"));
    }

    let case = json!({
        "cameras": ["till-1"], "from_us": at(0.0), "to_us": at(8.0), "case": { "number": "7", "reason": "theft" },
    });
    let created = server.post_as(EXPORTS, &otto, &case).await;
    assert_eq!(created.status, 200, "{}", created.text());
    let path = format!("/api/v1/exports/{}", created.json()["export"]["id"].as_str().unwrap());
    let mut polls = tokio::time::interval(Duration::from_millis(20));
    let ended = async {
        loop {
            let job = server.get_as(&path, &otto).await.json();
            if job["state"] == "done" || job["state"] == "failed" {
                return job;
            }
            polls.tick().await;
        }
    };
    let job = tokio::time::timeout(Duration::from_secs(60), ended).await.unwrap();
    assert_eq!(job["state"], "done", "{job}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flooding_till_gets_no_event_of_another_refused() {
    let scene = Scene::empty().await;
    let (server, sale) = (serve(&scene).await, json!({ "kind": "sale" }));
    let flood = async |round: usize, count: usize| {
        let keys = Vec::from_iter((0..count).map(|number| format!("flood-{round}-{number}")));
        let posts = Vec::from_iter(keys.iter().map(|key| post_event(&server, "flood", key, &sale)));
        let answers: Vec<_> = futures::stream::iter(posts).buffer_unordered(16).collect().await;
        answers.iter().filter(|answer| answer.status == 201).count()
    };
    assert!((300..400).contains(&flood(0, 400).await), "a lone till has all that it had, and no more");
    for round in 1..=10 {
        assert!(flood(round, 20).await < 20);
        assert_eq!(post_event(&server, "till", &round.to_string(), &sale).await.status, 201);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn tills_that_all_count_from_one_have_their_own_events_and_repeats_stay_one() {
    let sell = async |server: &Server, till: &str, text: &str| {
        let answer = post_event(server, till, "1", &json!({ "kind": "sale", "text": text })).await;
        (answer.status, answer.json()["event"]["id"].as_str().map(str::to_owned))
    };
    let scene = Scene::empty().await;
    let (server, mut ids) = (serve(&scene).await, Vec::new());
    for till in ["a", "b", "c"] {
        let (status, id) = sell(&server, till, till).await;
        assert!(status == 201 && !ids.contains(&id), "{till}: {status} {id:?}");
        ids.push(id);
    }
    for (till, id) in ["a", "b", "c"].into_iter().zip(&ids) {
        assert_eq!(sell(&server, till, till).await, (200, id.clone()));
        assert_eq!(sell(&server, &format!("{till}-renewed"), till).await, (200, id.clone()));
        assert_eq!(sell(&server, till, "another").await.0, 409);
    }
    // Daemons of release 4acab18f look for a repeat under this id, and have stored it there.
    let released = blake3::derive_key("holdfast posted event", b"shop-7/till-1/1");
    assert_eq!(ids[0], Some(released[..8].iter().map(|byte| format!("{byte:02x}")).collect()));

    // A daemon that b's event hasn't reached gives c's the same id, so that it is one event when they meet.
    let elsewhere = Scene::empty().await;
    let server = serve(&elsewhere).await;
    assert_eq!(sell(&server, "a", "a").await, (201, ids[0].clone()));
    assert_eq!(sell(&server, "c-renewed", "c").await, (201, ids[2].clone()));
}
