//! Removes delivered alerts from a replica's files. They quote events, which expire, and a quiet hub takes months to fill a snapshot.

use std::io;
use std::time::Duration;

use decide::control::ControlCommand;
use decide::control::alerts::AlertCommand;
use openraft::EntryPayload;

use crate::ControlLog;
use crate::disk::Disk;
use crate::raft::Entry;
use crate::state_machine::StoredSnapshot;

const PATIENCE: Duration = Duration::from_secs(30);

impl ControlLog {
    /// Afterwards no file of this replica has an alert that was delivered or given up before. The state doesn't change, but a member
    /// that is behind may need a snapshot.
    pub async fn erase_past_alerts(&self) -> io::Result<()> {
        let applied = self.status().applied;
        if let Some(last) = applied
            && self.on_disk(has_alerts).await?
        {
            let (raft, wait) = (self.raft(), || self.raft().wait(Some(PATIENCE)));
            raft.trigger().snapshot().await.map_err(io::Error::other)?;
            let built =
                wait().metrics(|now| now.snapshot.is_some_and(|id| id.index >= last), "snapshot").await;
            built.map_err(|_| io::Error::other("the control log has made no snapshot in time"))?;
            raft.trigger().purge_log(last).await.map_err(io::Error::other)?;
            // Raft's metrics tell of it before the disk is written.
            let began = wire::clock::now();
            while !self.on_disk(move |disk| disk.entries_within::<Entry>(0..last + 1, 1)).await?.is_empty() {
                if began.elapsed() > PATIENCE {
                    return Err(io::Error::other("the control log hasn't dropped its old entries in time"));
                }
                tokio::time::sleep(self.timing().heartbeat).await;
            }
        }
        self.on_disk(Disk::compact).await
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Disk) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let log = self.clone();
        tokio::task::spawn_blocking(move || work(log.disk())).await.map_err(io::Error::other)?
    }
}

fn has_alerts(disk: &Disk) -> io::Result<bool> {
    let is_alert = |entry: &Entry| match &entry.payload {
        EntryPayload::Normal(stamped) => {
            matches!(&stamped.command, ControlCommand::Alerts(alert) if matches!(**alert, AlertCommand::Announce(_)))
        }
        _ => false,
    };
    let has_outbox =
        |snapshot: StoredSnapshot| snapshot.state.alerts().rules.values().any(|rule| !rule.outbox.is_empty());
    Ok(disk.find_last(|entry| is_alert(&entry).then_some(()))?.is_some()
        || disk.get("snapshot")?.is_some_and(has_outbox))
}
