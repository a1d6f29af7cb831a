//! Rights and the audit log apply for as long as a request has an effect, whatever the client does.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use access::Caller;
use audit::{AuditLog, Filter};
use axum::routing::post;
use serve::{Authenticator, Credentials};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::live::{parts, publish};
use crate::scene::{Scene, Server, at};

const PATIENCE: Duration = Duration::from_secs(30);

#[derive(Default)]
struct Account {
    is_removed: AtomicBool,
}

impl Authenticator for Account {
    fn caller(&self, _: &Credentials) -> Option<Caller> {
        (!self.is_removed.load(Ordering::Relaxed)).then(Caller::local)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn live_video_ends_when_its_viewer_is_removed() {
    let (scene, account) = (Scene::empty().await, Arc::new(Account::default()));
    let server = scene.serve_with(|routes| routes.authenticator = account.clone()).await;
    parts(7, at(0.0))[..4].iter().for_each(|part| publish(&scene, 7, part));
    let mut connection = server.ask("GET", &Server::camera("live.mp4?token=any"), "").await;
    let mut status = [0; 12];
    connection.read_exact(&mut status).await.unwrap();
    assert!(status.ends_with(b"200"));
    account.is_removed.store(true, Ordering::Relaxed);
    timeout(PATIENCE, connection.read_to_end(&mut Vec::new())).await.expect("the video goes on").unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_is_audited_even_if_its_client_disconnects() {
    let scene = Scene::empty().await;
    let log = AuditLog::open(scene.dir.path().join("audit"), "shop-7", Duration::from_secs(3600)).unwrap();
    let signals: Arc<[Notify; 2]> = Arc::default();
    let handler = {
        let signals = signals.clone();
        async move || {
            let [changed, disconnected] = &*signals;
            changed.notify_one();
            disconnected.notified().await;
        }
    };
    let server = scene
        .serve_with(|routes| {
            routes.operations = routes.operations.clone().route("/change", post(handler));
            routes.audit = Some(log.clone());
        })
        .await;
    let [changed, disconnected] = &*signals;
    let mut connection = server.ask("POST", &format!("/api/v1/change?token={}", server.token), "").await;
    changed.notified().await;
    connection.shutdown().await.unwrap();
    connection.read_to_end(&mut Vec::new()).await.unwrap();
    disconnected.notify_one();

    let mut polls = tokio::time::interval(Duration::from_millis(20));
    let recorded = async {
        while log.search(&Filter::default(), None, 1).unwrap().records.is_empty() {
            polls.tick().await;
        }
    };
    timeout(PATIENCE, recorded).await.expect("the change has no record");
}
