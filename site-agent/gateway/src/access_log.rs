//! `access.log`: which hub node watched which stream, and when. One JSON object per line.
//!
//! No video is requested before its line is written. Connections that follow each other closely count as one
//! viewing, and refusals go to the system's log, so that a node can't quickly push its traces out of the file.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::net::SocketAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use wire::time::rfc3339_seconds;
use wire::{UnixMicros, clock};

/// Then it replaces `access.log.1`.
const FILE_BYTES_MAX: u64 = 512 << 10;
/// A viewing is over after this long without a connection.
pub(crate) const VIEWING_PAUSE_MAX: Duration = Duration::from_secs(300);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Viewer {
    pub(crate) node: String,
    pub(crate) stream: String,
}

struct Viewing {
    connections: usize,
    bytes: u64,
    last_closed: Instant,
}

pub(crate) struct AccessLog {
    path: PathBuf,
    viewings: BTreeMap<Viewer, Viewing>,
    unsynced: Option<File>,
}

impl AccessLog {
    pub(crate) fn new(state_dir: &Path) -> Self {
        Self { path: state_dir.join("access.log"), viewings: BTreeMap::new(), unsynced: None }
    }

    /// `hub_time` is only the node's claim, but the best there is on a machine without a clock.
    pub(crate) fn open(
        &mut self,
        viewer: &Viewer,
        from: SocketAddr,
        time: UnixMicros,
        hub_time: UnixMicros,
    ) -> io::Result<()> {
        let viewing = match self.viewings.entry(viewer.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let (Viewer { node, stream }, from) = (viewer, from.ip().to_canonical());
                let line = json!({
                    "time": rfc3339_seconds(time), "event": "started", "node": node, "stream": stream,
                    "from": from, "hub_time": rfc3339_seconds(hub_time),
                });
                self.unsynced = Some(append(&self.path, &line)?);
                tracing::info!(node, stream, %from, "a hub node opened a camera stream");
                new.insert(Viewing { connections: 0, bytes: 0, last_closed: clock::now() })
            }
        };
        viewing.connections += 1;
        Ok(())
    }

    pub(crate) fn close(&mut self, viewer: &Viewer, bytes: u64) {
        if let Some(viewing) = self.viewings.get_mut(viewer) {
            viewing.connections -= 1;
            viewing.bytes += bytes;
            viewing.last_closed = clock::now();
        }
    }

    /// Logs the end of viewings that have had no connection for `pause`. Returns the file if it needs a sync.
    pub(crate) fn flush(&mut self, now: UnixMicros, pause: Duration) -> Option<File> {
        let ended = self
            .viewings
            .extract_if(.., |_, viewing| viewing.connections == 0 && viewing.last_closed.elapsed() >= pause);
        for (Viewer { node, stream }, Viewing { bytes, last_closed, .. }) in ended {
            let time = rfc3339_seconds(now - last_closed.elapsed());
            tracing::info!(node, stream, time, bytes, "a hub node closed a camera stream");
            let line =
                json!({ "time": time, "event": "stopped", "node": node, "stream": stream, "bytes": bytes });
            match append(&self.path, &line) {
                Ok(file) => self.unsynced = Some(file),
                Err(error) => tracing::error!(%error, "can't write {}", self.path.display()),
            }
        }
        self.unsynced.take()
    }
}

fn append(path: &Path, line: &Value) -> io::Result<File> {
    if path.metadata().is_ok_and(|file| file.len() >= FILE_BYTES_MAX) {
        fs::rename(path, path.with_added_extension("1"))?;
    }
    let mut file = OpenOptions::new().append(true).create(true).mode(0o600).open(path)?;
    file.write_all(format!("{line}\n").as_bytes())?;
    Ok(file)
}
