//! Delivered alerts leave the disks.

use std::fs;

use decide::control::ControlCommand;
use decide::control::alerts::{AlertCommand, Announcement, Outgoing};
use wire::UnixMicros;

use super::cluster::{Cluster, commit_host, has_host, wait_for_host, with_timeout};
use crate::ControlLog;

const TEXT: &str = "receipt 4711 of Ada";

fn is_on_disk(cluster: &Cluster, node: u64) -> bool {
    let files =
        fs::read_dir(cluster.folder(node)).unwrap().filter_map(|file| fs::read(file.unwrap().path()).ok());
    files.into_iter().any(|bytes| bytes.windows(TEXT.len()).any(|bytes| bytes == TEXT.as_bytes()))
}

async fn tell(log: &ControlLog, command: AlertCommand) {
    let telling = async {
        while log.propose(ControlCommand::Alerts(Box::new(command.clone()))).await.is_err() {
            tokio::time::sleep(log.timing().heartbeat).await;
        }
    };
    with_timeout("the command is in", telling).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_leaves_each_disk_once_it_is_delivered_also_while_a_node_is_down() {
    let (cluster, logs, leader) = Cluster::start_three().await;
    let [down, follower] = [1, 2].map(|step| (leader - 1 + step) % 3 + 1);
    let (log, rule, id) = (&logs[&leader], "ops".to_owned(), "1".to_owned());
    tell(log, AlertCommand::AddRules([rule.clone()].into())).await;
    commit_host(log, "with-a-rule").await;
    wait_for_host(log, "with-a-rule").await;
    let message = Outgoing { id: id.clone(), at: UnixMicros(1), message: TEXT.to_owned() };
    let revision = log.state().alerts().rules[&rule].revision;
    tell(
        log,
        AlertCommand::Announce(Announcement { rule: rule.clone(), revision, troubles: [].into(), message }),
    )
    .await;
    commit_host(log, "announced").await;
    for log in logs.values() {
        wait_for_host(log, "announced").await;
    }
    log.erase_past_alerts().await.unwrap();
    assert!((1..=3).all(|node| is_on_disk(&cluster, node)), "it hasn't been delivered");

    cluster.stop(down).await;
    tell(log, AlertCommand::Delivered { rule, id }).await;
    commit_host(log, "delivered").await;
    for node in [leader, follower] {
        wait_for_host(&logs[&node], "delivered").await;
        logs[&node].erase_past_alerts().await.unwrap();
        assert!(!is_on_disk(&cluster, node), "node {node}");
    }

    let back = cluster.start(down).await;
    wait_for_host(&back, "delivered").await;
    back.erase_past_alerts().await.unwrap();
    assert!(!is_on_disk(&cluster, down));
    cluster.stop(follower).await;
    assert!(has_host(&cluster.start(follower).await, "delivered"));
    cluster.end().await;
}
