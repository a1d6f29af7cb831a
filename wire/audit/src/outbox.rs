//! Hands a site's records to its hub. A record may arrive twice, but isn't left out.

use std::path::PathBuf;
use std::{fs, io};

use serde::{Deserialize, Serialize};

use crate::chain::split;
use crate::log::{AuditLog, LogHead};
use crate::record::Record;

const FILE: &str = "at-hub.json";
const BATCH_BYTES: usize = 64 << 10;

#[derive(Debug, Serialize, Deserialize)]
pub struct OwnRecords {
    pub records: Vec<Record>,
    /// After the last of them.
    pub end: LogHead,
}

#[derive(Clone)]
pub struct Outbox {
    log: AuditLog,
    file: PathBuf,
}

impl Outbox {
    pub fn of(log: AuditLog) -> Self {
        Self { file: log.dir().join(FILE), log }
    }

    /// Waits for records that the hub lacks. `stored` is the end of the last ones, once the hub has them on its disk.
    pub async fn next(&self, stored: Option<LogHead>) -> io::Result<OwnRecords> {
        let (file, head) = (self.file.clone(), self.log.head());
        let remember = move || match stored {
            Some(stored) => {
                // If this is lost, the records are only sent again.
                let _ = fs::write(file, serde_json::to_vec(&stored).ok()?);
                Some(stored)
            }
            None => serde_json::from_slice(&fs::read(file).ok()?).ok(),
        };
        let from = tokio::task::spawn_blocking(remember)
            .await?
            .filter(|from| from.log == head.log && from.lines <= head.lines);
        let (from, log) = (from.unwrap_or(LogHead { lines: 0, ..head }), self.log.clone());
        log.until_longer_than(from.lines).await;
        let batch = tokio::task::spawn_blocking(move || log.lines_after(&from, BATCH_BYTES)).await??;
        let batch = batch.ok_or_else(|| io::Error::other("the newest file of the audit log is missing"))?;
        Ok(OwnRecords {
            records: batch
                .lines
                .lines()
                .filter_map(|line| serde_json::from_str(split(line)?.1).ok())
                .collect(),
            end: LogHead { lines: batch.first + batch.lines.lines().count() as u64, log: batch.log },
        })
    }
}
