//! A search of the audit log finds what was done, whichever operation it was done with.

use std::time::Duration;

use audit::{AuditLog, Outcome, Record};
use axum::Extension;
use axum::routing::get;
use serde_json::json;
use serve::AuditDetails;

use crate::scene::{Scene, Server, at};

async fn audited(scene: &Scene, adjust: impl FnOnce(&mut serve::DaemonRoutes)) -> (Server, AuditLog) {
    let log = AuditLog::open(scene.dir.path().join("audit"), "shop-7", Duration::from_secs(3600)).unwrap();
    let with_log = |routes: &mut serve::DaemonRoutes| {
        routes.audit = Some(log.clone());
        adjust(routes);
    };
    (scene.serve_with(with_log).await, log)
}

/// One key of each record that is found, the oldest first.
async fn found(server: &Server, query: &str, key: &str) -> Vec<String> {
    let page = server.get(&format!("/api/v1/audit?{query}")).await.json();
    page["records"]
        .as_array()
        .unwrap()
        .iter()
        .rev()
        .map(|one| one[key].as_str().unwrap().to_owned())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_for_exports_finds_those_made_in_the_background_but_no_previews() {
    let scene = Scene::new().await;
    let (server, _) = audited(&scene, |_| {}).await;
    let (from, to) = (at(0.0).0, at(4.0).0);
    assert_eq!(server.get(&Server::camera(&format!("export.mp4?from={from}&to={to}"))).await.status, 200);
    let create = async |dry_run: bool| {
        let body = json!({ "cameras": ["till-1"], "from_us": from, "to_us": to, "dry_run": dry_run });
        server.post("/api/v1/sites/shop-7/exports", &body).await.json()
    };
    create(true).await;
    let job = format!("/api/v1/exports/{}", create(false).await["export"]["id"].as_str().unwrap());
    let finished = async {
        loop {
            if let Some(name) = server.get(&job).await.json()["files"][0]["name"].as_str() {
                return name.to_owned();
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let name = tokio::time::timeout(Duration::from_secs(120), finished).await.unwrap();
    assert_eq!(server.get(&format!("{job}/files/{name}")).await.status, 200);

    assert_eq!(found(&server, "action=export", "action").await, ["export", "createExport", "downloadExport"]);
    assert_eq!(found(&server, "action=createExport", "action").await.len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_record_of_a_playlist_names_its_footage_but_counts_as_no_delivery() {
    let scene = Scene::new().await;
    let (server, _) = audited(&scene, |_| {}).await;
    let range = [at(0.0).0, at(4.0).0];
    let playlist = Server::camera(&format!("hls.m3u8?from={}&to={}", range[0], range[1]));
    assert_eq!(server.get(&playlist).await.status, 200);
    let page = server.get("/api/v1/audit?action=play").await.json();
    let record = &page["records"][0];
    assert_eq!(json!([record["footage_from_us"], record["footage_to_us"]]), json!(range));
    assert_eq!(record["only_listed"], true);
    assert!(found(&server, &format!("footage_from={}", range[0]), "action").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn stills_are_left_out_only_on_request_and_only_if_they_were_shown() {
    let scene = Scene::empty().await;
    let (server, log) = audited(&scene, |_| {}).await;
    let record = |action: &str, outcome| Record { action: action.to_owned(), outcome, ..Record::default() };
    log.append(record("placeHold", Outcome::Done)).await;
    log.append(record("getStill", Outcome::Refused)).await;
    for _ in 0..3 {
        log.append(record("getStill", Outcome::Done)).await;
    }
    assert_eq!(found(&server, "without_stills=true&limit=2", "outcome").await, ["done", "refused"]);
    assert_eq!(found(&server, "limit=10", "action").await.len(), 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sign_in_that_ends_with_a_get_is_recorded() {
    let scene = Scene::empty().await;
    let signed_in =
        || async { Extension(AuditDetails { who: Some("ada".to_owned()), ..AuditDetails::default() }) };
    let (server, _) = audited(&scene, |routes| {
        routes.open_operations =
            std::mem::take(&mut routes.open_operations).route("/callback", get(signed_in));
    })
    .await;
    assert_eq!(server.get_as("/api/v1/callback", "").await.status, 200);
    assert_eq!(found(&server, "", "who").await, ["ada"]);
}
