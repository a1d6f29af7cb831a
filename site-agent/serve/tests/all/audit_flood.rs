//! A signed-in viewer can neither flood the audit log, nor see footage without a record.

use std::sync::Arc;
use std::time::Duration;

use access::{Caller, Grant, Role, Scope};
use audit::{AuditLog, Filter, Outcome};
use futures::StreamExt;
use serve::{Authenticator, Credentials};

use crate::hls::addresses;
use crate::scene::{Scene, Server, at};

const FLOOD: usize = 2300;

/// Any token is the name of a viewer.
struct Viewers;

impl Authenticator for Viewers {
    fn caller(&self, credentials: &Credentials) -> Option<Caller> {
        let Credentials::Token(name) = credentials else { return None };
        Some(Caller::new(name, &[Grant::new(Role::Viewer, Scope::All, false)], Arc::default()))
    }
}

/// Returns how many requests had the `expected` status. All others must be rate limited.
async fn flood(server: &Server, method: &str, path: impl Fn(usize) -> String, expected: u16) -> usize {
    let requests = (0..FLOOD).map(path).map(|path| async move { server.request(method, &path, "").await });
    let answers: Vec<_> = futures::stream::iter(requests).buffer_unordered(50).collect().await;
    let (handled, limited): (Vec<_>, Vec<_>) = answers.iter().partition(|answer| answer.status == expected);
    assert!(handled.len() >= 2000 && !limited.is_empty(), "{} were handled", handled.len());
    for answer in limited {
        assert_eq!((answer.status, answer.header("retry-after")), (429, Some("2")));
        assert_eq!(answer.json()["type"], "urn:holdfast:error:too-many-requests");
    }
    handled.len()
}

async fn serve_to_viewers(scene: &Scene) -> (Server, AuditLog) {
    let log = AuditLog::open(scene.dir.path().join("audit"), "shop-7", Duration::from_secs(3600)).unwrap();
    let server = scene
        .serve_with(|routes| {
            routes.authenticator = Arc::new(Viewers);
            routes.audit = Some(log.clone());
        })
        .await;
    (server, log)
}

#[tokio::test(flavor = "multi_thread")]
async fn segments_out_of_order_are_summarised_instead_of_refused() {
    let scene = Scene::new().await;
    let (server, log) = serve_to_viewers(&scene).await;
    let playlist = Server::camera(&format!("hls.m3u8?from={}&to={}&token=vera", at(0.0).0, at(38.0).0));
    let segments = addresses(&server.get_as(&playlist, "").await.text());
    let ends = [&segments[0], &segments[segments.len() - 1]];
    let of_moment = |seconds| {
        let filter = Filter { footage: Some((at(seconds), at(seconds + 1.0))), ..Filter::default() };
        log.search(&filter, None, 1).unwrap().records
    };
    assert!(of_moment(1.0).is_empty(), "a playlist delivers nothing");
    for count in 0..FLOOD {
        let answer = server.get_as(ends[count % 2], "Range: bytes=0-7\r\n").await;
        assert_eq!(answer.status, 206, "request {count}: {}", answer.text());
    }
    assert_eq!(of_moment(1.0)[0].number, of_moment(37.0)[0].number, "the last record stands for both");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_request_of_a_flood_is_either_recorded_or_refused() {
    let scene = Scene::new().await;
    let (server, log) = serve_to_viewers(&scene).await;
    let playlist = |who: &str, number: usize| {
        let from = at(number as f64 / 1000.0).0;
        Server::camera(&format!("hls.m3u8?from={from}&to={}&token={who}", from + 1_000_000))
    };
    let views = flood(&server, "GET", |number| playlist("vera", number), 200).await;
    let long = format!("/api/v1/sites/{}/exports?token=vera", "x".repeat(5000));
    let changes = flood(&server, "POST", |_| long.clone(), 403).await;
    assert_eq!(server.get_as(&playlist("otto", 0), "").await.status, 200);
    assert_eq!(server.get_as("/api/v1/sites?token=vera", "").await.status, 200);

    let filter = Filter { who: Some("vera".to_owned()), ..Filter::default() };
    let found = log.search(&filter, None, 3 * FLOOD).unwrap().records;
    let count = |action: &str, outcome| {
        found.iter().filter(|one| one.record.action == action && one.record.outcome == outcome).count()
    };
    assert_eq!((count("play", Outcome::Done), count("createExport", Outcome::Refused)), (views, changes));
    assert!((1..10).contains(&count("exceedRateLimit", Outcome::Refused)));
    assert!(found.iter().all(|one| format!("{:?}", one.record).len() < 1000));
}
