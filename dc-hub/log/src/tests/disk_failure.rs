//! A disk that fails.

use std::sync::atomic::Ordering;

use super::cluster::{Cluster, commit_host, has_host, host, wait_for_host, wait_for_leader, with_timeout};

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_disk_fails_steps_down_and_votes_no_more() {
    let (cluster, mut logs, leader) = Cluster::start_three().await;
    let broken = logs.remove(&leader).unwrap();
    broken.disk().breaks.store(true, Ordering::SeqCst);
    let error = broken.propose(host("lost")).await.unwrap_err();
    assert!(error.is_unknown(), "{error}: it may be on the disk all the same");
    let mut stopped = broken.stopped();
    let why = with_timeout("it stops", stopped.wait_for(Option::is_some)).await.unwrap().clone().unwrap();
    assert!(why.contains("no space left"), "{why}");
    assert_eq!(*broken.leadership().borrow(), crate::Leadership::default());

    // The disk works again; what was lost in between nobody knows. Not a byte more.
    broken.disk().breaks.store(false, Ordering::SeqCst);
    let next = wait_for_leader(logs.values()).await;
    commit_host(&logs[&next], "found").await;
    assert!(broken.propose(host("again")).await.is_err());
    assert!(broken.disk().write_blocking(rocksdb::WriteBatch::default(), true).is_err());
    assert!(!has_host(&broken, "found"));

    cluster.stop(leader).await;
    let repaired = cluster.start(leader).await;
    wait_for_host(&repaired, "found").await;
    cluster.end().await;
}
