//! The audit log of this node, and copies of the other nodes' logs.
//!
//! Each node announces the head of its log, and the others request the records that they lack. So nothing waits for another
//! node, and records outlive the node that wrote them.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context;
use audit::{AuditLog, LogHead};
use cluster::config::HubConfig;
use cluster::peers::{AuditMessage, HubPeers, PeerMessage, Recipients};
use decide::NodeId;
use service::workers::{Worker, Workers};
use tokio::sync::mpsc;

/// Subfolder of the vault.
pub const DIR: &str = "audit";
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(2);
/// Fits into a message between nodes.
const BATCH_BYTES: usize = 128 << 10;

/// Opens the log and begins to copy.
pub fn start(config: &HubConfig, peers: &HubPeers, workers: &Workers) -> anyhow::Result<AuditLog> {
    let dir = config.vault.dir.join(DIR);
    let log = AuditLog::open(dir, &config.hub.name, config.audit_keep).context("open the audit log")?;
    let copier = AuditLogReplicator { log: log.clone(), peers: peers.clone(), heads: BTreeMap::new() };
    let messages = peers.audit_messages();
    workers.keep_running("audit log copies", (copier, messages), |(copier, messages), worker| {
        Box::pin(copier.run(messages, worker))
    });
    workers
        .keep_running("pruning of the audit log", log.clone(), |log, _| Box::pin(log.clone().keep_pruned()));
    Ok(log)
}

struct AuditLogReplicator {
    log: AuditLog,
    peers: HubPeers,
    /// How far the logs of the other nodes go.
    heads: BTreeMap<NodeId, LogHead>,
}

impl AuditLogReplicator {
    async fn run(&mut self, messages: &mut mpsc::Receiver<(NodeId, AuditMessage)>, worker: &Worker) {
        let mut announce = tokio::time::interval(ANNOUNCE_INTERVAL);
        loop {
            let done = tokio::select! {
                _ = announce.tick() => {
                    self.send(Recipients::All, AuditMessage::Head(self.log.head()));
                    Ok(())
                }
                message = messages.recv() => match message {
                    Some((from, message)) => self.handle(from, message).await,
                    None => return,
                },
            };
            if let Err(error) = done {
                worker.record_error(error);
            }
        }
    }

    async fn handle(&mut self, from: NodeId, message: AuditMessage) -> std::io::Result<()> {
        let log = self.log.clone();
        match message {
            // A node speaks for itself only.
            AuditMessage::Head(head) if self.peers.name_of(from).as_deref() == Some(head.log.daemon()) => {
                self.heads.insert(from, head);
                self.ask(from);
            }
            AuditMessage::Head(_) => {}
            AuditMessage::Want(position) => {
                let lines = tokio::task::spawn_blocking(move || log.lines_after(&position, BATCH_BYTES));
                if let Ok(Some(batch)) = lines.await.map_err(std::io::Error::other)? {
                    self.send(Recipients::One(from), AuditMessage::Lines(batch));
                }
            }
            AuditMessage::Lines(batch) => {
                if self.heads.get(&from).is_some_and(|head| head.log == batch.log) {
                    let stored = tokio::task::spawn_blocking(move || log.store_copy(&batch));
                    stored.await.map_err(std::io::Error::other)??;
                    self.ask(from);
                }
            }
        }
        Ok(())
    }

    /// Asks for what is missing here.
    fn ask(&self, node: NodeId) {
        if let Some(missing) = self.heads.get(&node).and_then(|head| self.log.missing(head)) {
            self.send(Recipients::One(node), AuditMessage::Want(missing));
        }
    }

    fn send(&self, to: Recipients, message: AuditMessage) {
        self.peers.send(to, &PeerMessage::Audit(Box::new(message)));
    }
}
