//! A download breaks off when its receiver may no longer have it.

use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use access::{Caller, Grant, Role, Scope, SecretHash};
use axum::body::Body;
use axum::routing::get;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use serde_json::json;
use serve::{Authenticator, Credentials};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use utoipa_axum::router::OpenApiRouter;

use crate::scene::{Scene, Server, site};

/// Of a sparse file: more than any machine sends before the test has ended.
const FILE_BYTES: u64 = 1 << 40;
const FILE: &str = "/api/v1/exports/ab/files/a.mp4";
const PATIENCE: Duration = Duration::from_secs(60);

/// By token. All of them are `vera`.
#[derive(Default)]
struct Grants(Mutex<BTreeMap<&'static str, Grant>>);

impl Authenticator for Grants {
    fn caller(&self, credentials: &Credentials) -> Option<Caller> {
        let Credentials::Token(token) = credentials else { return None };
        let grant = self.0.lock().get(token.as_str())?.clone();
        Some(Caller::new("vera", &[grant], Arc::default()))
    }
}

/// As release 4acab18f stores a case with a link.
fn store_case(scene: &Scene) {
    let (now, folder) = (wire::clock::wall(), scene.dir.path().join("exports"));
    let link = json!({
        "number": 1, "recipient": "police", "by": "vera", "created_us": now, "until_us": now + PATIENCE * 60, "uses": 0,
    });
    let job = json!({
        "id": "ab", "site": site(), "streams": ["a/main"], "from_us": 0, "to_us": 1, "by": "vera", "created_us": now,
        "state": "done", "detail": "", "progress": 1.0, "case": { "number": "7", "reason": "theft" }, "links": [link],
        "files": [{ "name": "a.mp4", "camera": "a", "bytes": FILE_BYTES, "gaps": 0 }],
    });
    let secret = json!({ "hash": SecretHash::of("secret"), "job": "ab", "link": 1 });
    fs::create_dir_all(folder.join("ab")).unwrap();
    fs::File::create(folder.join("ab/a.mp4")).unwrap().set_len(FILE_BYTES).unwrap();
    let jobs = json!({ "format": 1, "jobs": { "ab": job }, "secrets": [secret] });
    fs::write(folder.join("jobs.json"), jobs.to_string()).unwrap();
}

async fn begin(server: &Server, path: &str) -> TcpStream {
    let (mut download, mut status) = (server.ask("GET", path, "").await, [0; 12]);
    download.read_exact(&mut status).await.unwrap();
    assert!(status.ends_with(b"200"), "{path}: {}", String::from_utf8_lossy(&status));
    download
}

#[tokio::test(flavor = "multi_thread")]
async fn downloads_break_off_with_their_token_right_or_link() {
    let (scene, grants) = (Scene::empty().await, Arc::new(Grants::default()));
    store_case(&scene);
    let administrator = Grant::new(Role::Administrator, Scope::All, true);
    grants
        .0
        .lock()
        .extend(["stays", "removed", "demoted", "moved"].map(|token| (token, administrator.clone())));
    let endless = || async { Body::from_stream(stream::repeat(vec![0u8; 1 << 16]).map(std::io::Result::Ok)) };
    let server = scene
        .serve_with(|routes| {
            routes.authenticator = grants.clone();
            routes.operations = OpenApiRouter::default().route("/any-stream", get(endless));
        })
        .await;
    let mut stays = begin(&server, &format!("{FILE}?token=stays")).await;
    let mut ending = Vec::new();
    for path in [
        format!("{FILE}?token=removed"),
        format!("{FILE}?token=moved"),
        "/api/v1/any-stream?token=demoted".to_owned(),
        "/api/v1/links/secret/files/a.mp4".to_owned(),
    ] {
        ending.push((begin(&server, &path).await, path));
    }

    let other_site = Scope::Sites([wire::SiteId::new("shop-8").unwrap()].into());
    grants.0.lock().remove("removed");
    grants.0.lock().insert("moved", Grant { scope: other_site, ..administrator.clone() });
    grants.0.lock().insert("demoted", Grant { role: Role::Operator, ..administrator });
    assert_eq!(server.request("DELETE", "/api/v1/exports/ab/links/1?token=stays", "").await.status, 200);
    for (mut download, path) in ending {
        let ended =
            tokio::time::timeout(PATIENCE, tokio::io::copy(&mut download, &mut tokio::io::sink())).await;
        assert!(ended.is_ok(), "{path} goes on");
    }
    // More than the buffers on its way hold.
    stays.read_exact(&mut vec![0; 32 << 20]).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_path_that_is_no_text_reaches_no_handler_without_a_check_of_rights() {
    let scene = Scene::empty().await;
    let grants = Arc::new(Grants::default());
    grants.0.lock().insert("operator", Grant::new(Role::Operator, Scope::All, true));
    let server = scene
        .serve_with(|routes| {
            routes.authenticator = grants.clone();
            routes.operations = OpenApiRouter::default().route("/any/{name}", get(|| async { "secret" }));
        })
        .await;
    assert_eq!(server.request("GET", "/api/v1/any/a?token=operator", "").await.status, 403);
    assert_eq!(server.request("GET", "/api/v1/any/%FF?token=operator", "").await.status, 400);
}
