//! Tests how holds reach the vault's retention, with a real single-node control log.

use std::time::Duration;

use custody::holds::{counts, encode_metrics, enforce};
use decide::control::ControlCommand;
use hub_fixtures::log_of_one_node;
use retention::Holds;
use service::metrics::Metrics;
use service::workers::Worker;

use super::*;

async fn until(what: &str, holds: impl Fn() -> bool) {
    let waited = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), waited)
        .await
        .unwrap_or_else(|_| panic!("{what}: not in 60 s"));
}

fn shown(log: &ControlLog) -> String {
    let state = log.state();
    Metrics::new(move |metrics| encode_metrics(&state, metrics)).to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_restore_nothing_is_deleted_until_a_person_confirms() {
    let dir = tempfile::tempdir().unwrap();
    let log = log_of_one_node(dir.path()).await;
    let obeyed = Arc::new(Holds::unknown("not read"));
    let obeying =
        tokio::spawn(enforce(log.clone(), obeyed.clone(), watch::Sender::default(), Worker::default()));
    until("what is held is known", || !obeyed.is_unknown()).await;
    assert!(counts(&log.state()).deletion_suspended.is_none());
    let quorum = Quorum::of_log(log.clone());
    let asked = |dry_run| api::control::DeletionBody { by: "ada".to_owned(), dry_run };
    let early = quorum.resume_deletion(asked(false)).await.unwrap_err();
    assert!(early.to_string().contains("nothing to confirm"), "{early}");

    log.propose(ControlCommand::BeginGeneration { seen: Default::default(), salt: 7 }).await.unwrap();
    until("retention is told", || obeyed.is_unknown()).await;
    assert!(counts(&log.state()).deletion_suspended.unwrap().contains("resume-deletion"));
    assert!(shown(&log).contains("\nholdfast_deletion_suspended 1\n"));
    // Also a node that starts now.
    let late = Arc::new(Holds::unknown("not read"));
    let following =
        tokio::spawn(enforce(log.clone(), late.clone(), watch::Sender::default(), Worker::default()));
    until("it is told too", || late.suspension_reason().is_some_and(|why| why.contains("restored"))).await;

    let came = quorum.resume_deletion(asked(true)).await.unwrap();
    assert!(came.index.is_none() && came.message.starts_with("would: ") && log.state().deletion_suspended());
    assert!(quorum.resume_deletion(asked(false)).await.unwrap().index.is_some());
    until("retention goes on", || !obeyed.is_unknown() && !late.is_unknown()).await;
    assert!(shown(&log).contains("\nholdfast_deletion_suspended 0\n"));
    obeying.abort();
    following.abort();
    log.stop().await;
}
