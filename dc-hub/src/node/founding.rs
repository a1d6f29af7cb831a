//! Opens this node's replica of the control log, and creates the log at a hub's first start.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use cluster::config::ControlLogConfig;
use cluster::peers::{HubPeers, PeerAddress};
use control_log::{ControlLog, LogOptions, MembershipChangeError, RaftTimeouts};
use decide::NodeId;
use service::workers::{Task, Worker, Workers};

use crate::node::control_log_marker::VaultLogBinding;

/// Time between two attempts to create the control log.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// Opens this node's replica. Its tasks, and those of the connections to other nodes, run on the present runtime.
pub(crate) async fn open(
    control: ControlLogConfig,
    peers: HubPeers,
    workers: Workers,
) -> anyhow::Result<ControlLog> {
    let options = LogOptions { me: control.node, dir: control.dir.clone(), timing: RaftTimeouts::default() };
    let log = ControlLog::open(options, Arc::new(peers.clone())).await?;
    let neighbours: BTreeMap<NodeId, PeerAddress> = control
        .members
        .iter()
        .map(|(id, member)| (*id, PeerAddress { name: member.name.clone(), address: member.address.clone() }))
        .collect();
    peers.attach(&log, neighbours, &workers);
    Ok(log)
}

/// Creates the control log if there is none yet. With other nodes this happens in the background, because they may not be
/// running yet; dropping the handle ends the attempts.
pub(crate) async fn bootstrap_if_new(
    control: &ControlLogConfig,
    log: &ControlLog,
    admission: &VaultLogBinding,
    workers: &Workers,
) -> anyhow::Result<Option<Task>> {
    if !admission.may_create_log() {
        return Ok(None);
    }
    if control.members.len() == 1 {
        found(control, log).await.context("create the control log")?;
        return Ok(None);
    }
    Ok(Some(
        workers
            .spawn_job("cluster creation", |worker| found_with_others(control.clone(), log.clone(), worker)),
    ))
}

/// Creates the control log if this node has to; returns once the voters are known.
async fn found(control: &ControlLogConfig, log: &ControlLog) -> Result<(), MembershipChangeError> {
    if control.members.keys().next() != Some(&control.node) {
        return Ok(());
    }
    match log.bootstrap(control.members.clone(), control.two_voters).await {
        Ok(()) => {
            tracing::info!(nodes = control.members.len(), "created the hub cluster and its control log")
        }
        Err(MembershipChangeError::Founded) => return Ok(()), // at an earlier start
        Err(error) => return Err(error),
    }
    let mut entries = log.follow();
    while let Some(applied) = entries.next().await {
        if !applied.state.membership().voters().is_empty() {
            break;
        }
    }
    Ok(())
}

async fn found_with_others(control: ControlLogConfig, log: ControlLog, worker: Worker) {
    while let Err(error) = found(&control, &log).await {
        tracing::error!(%error, "can't create the hub cluster's control log; trying again");
        worker.record_error(error);
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}
