//! The log that a restore replaces: its last state, and where its files go.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use decide::NodeId;
use decide::control::ControlState;

use crate::disk::Disk;
use crate::error::OpenError;
use crate::raft::Entry;
use crate::state_machine::{AppliedState, StoredSnapshot};

/// Entries are read in pieces of about this size.
const BATCH_BYTES: usize = 4 << 20;

/// The log of a node that is stopped. No node can start on it while this exists.
pub struct ReplacedLog {
    dir: PathBuf,
    node: NodeId,
    disk: Arc<Disk>,
}

impl ReplacedLog {
    /// `None` unless the folder has the log of another node than `me`. Fails if that node runs.
    pub fn open(dir: &Path, me: NodeId) -> Result<Option<Self>, OpenError> {
        if !dir.join("CURRENT").exists() {
            return Ok(None);
        }
        match Disk::open_read_only(dir, me) {
            Err(OpenError::OtherNode { found, .. }) => {
                Ok(Some(Self { dir: dir.to_owned(), node: found, disk: Disk::open(dir.to_owned(), found)? }))
            }
            other => other.map(|_| None),
        }
    }

    /// With the entries that the node didn't know to be committed, since the lost nodes may have committed them.
    pub fn state(&self) -> io::Result<Arc<ControlState>> {
        let (mut applied, mut next) = (AppliedState::default(), 0);
        if let Some(StoredSnapshot { meta, state }) = self.disk.get("snapshot")? {
            (applied.state, next) = (state, meta.last_log_id.map_or(0, |last| last.index + 1));
        }
        loop {
            let entries: Vec<Entry> = self.disk.entries_within(next..u64::MAX, BATCH_BYTES)?;
            let Some(last) = entries.last() else { return Ok(applied.state) };
            next = last.log_id.index + 1;
            // A command that is refused changes nothing.
            entries.into_iter().for_each(|entry| drop(applied.apply_entry(entry)));
        }
    }

    /// Moves its files into a subfolder. The folder itself stays, since it may be a mount point.
    pub(crate) fn set_aside(self) -> io::Result<()> {
        self.disk.close();
        let aside = self.aside();
        fs::create_dir_all(&aside)?;
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.dir)? {
            let entry = entry?;
            names.extend(entry.file_type()?.is_file().then(|| entry.file_name()));
        }
        // Until that one has moved, no new log is made among the rest.
        names.sort_by_key(|name| name == "CURRENT");
        names.iter().try_for_each(|name| fs::rename(self.dir.join(name), aside.join(name)))?;
        [&aside, &self.dir].into_iter().try_for_each(|dir| wire::durable::sync_folder(dir))
    }

    /// Where its files are after the restore.
    pub fn aside(&self) -> PathBuf {
        self.dir.join(format!("replaced-{}", self.node.0))
    }
}
