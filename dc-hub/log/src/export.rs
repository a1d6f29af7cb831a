//! Backups of the control log's state as JSON, independent of openraft. Used to recover from the loss of a
//! majority, and to migrate to another log implementation.
//!
//! [`restore`] creates a log with one node from it. Its first entries permanently remove the old nodes and
//! begin a new generation, so that a restored log never uses old epochs.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use decide::control::{
    CommandRefusal, ControlCommand, ControlLogId, ControlState, LogFormat, LogPosition, Membership, NodeRole,
};
use decide::epoch::Generation;
use decide::{NodeId, Term};
use openraft::vote::RaftLeaderIdExt;
use openraft::{Vote as RaftVote, impls::leader_id_std};
use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::disk::Disk;
use crate::error::OpenError;
use crate::log::ControlLog;
use crate::member::{Member, Replica};
use crate::raft::{LogId, SnapshotMeta, StoredMembership};
use crate::replaced::ReplacedLog;
use crate::state_machine::StoredSnapshot;

/// The state of the control log at one of its entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogBackup {
    /// The [`LogFormat`] of the state.
    pub version: u32,
    /// The node that created it.
    pub node: NodeId,
    /// The log's nodes at that time.
    pub members: BTreeMap<NodeId, Member>,
    /// The state, including the index of its last entry.
    pub state: Arc<ControlState>,
}

/// Why an export can't be restored.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    #[error("not a control log export: {0}")]
    NotAnExport(String),
    /// It was written by a newer version.
    #[error("the export has version {0}, this program supports up to {newest}: update this program", newest = LogFormat::NEWEST)]
    Version(u32),
    /// The restoring node needs an id that was never used.
    #[error("control.node: {0}")]
    Refused(#[from] CommandRefusal),
    /// The folder is in use.
    #[error("{} already has a control log: set control.node to an id that was never used, or restore to an empty folder", .0.display())]
    NotEmpty(PathBuf),
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error("write the restored control log: {0}")]
    Write(#[from] std::io::Error),
}

impl LogBackup {
    /// An empty state, for restoring without a backup.
    pub fn empty(node: NodeId) -> Self {
        Self { version: LogFormat::FIRST.into(), node, members: BTreeMap::new(), state: Arc::default() }
    }

    pub fn from_json(text: &str) -> Result<Self, ExportError> {
        #[derive(Deserialize)]
        struct Versioned {
            version: u32,
        }
        let bad = |error: serde_json::Error| ExportError::NotAnExport(error.to_string());
        let Versioned { version } = serde_json::from_str(text).map_err(bad)?;
        LogFormat::try_from(version).map_err(|_| ExportError::Version(version))?;
        serde_json::from_str(text).map_err(bad)
    }

    pub fn to_json(&self) -> Result<String, ExportError> {
        serde_json::to_string_pretty(self).map_err(|error| ExportError::NotAnExport(error.to_string()))
    }
}

impl ControlLog {
    /// Exports the state as applied here, without secrets that would let a reader sign in.
    pub fn export(&self) -> LogBackup {
        self.backup_of(self.state().for_backup())
    }

    /// For a backup that is encrypted, so that people's authenticator apps still work after a rebuild.
    pub fn export_for_sealing(&self) -> LogBackup {
        self.backup_of(self.state().for_sealed_backup())
    }

    fn backup_of(&self, state: ControlState) -> LogBackup {
        let (members, state) = (self.members().borrow().clone(), Arc::new(state));
        LogBackup { version: state.format().into(), node: self.me(), members, state }
    }
}

/// Creates a log with one new node in an empty folder from an export. `seen` is the highest generation that
/// any site has shown, and `salt` a random number. The log keeps its lineage.
pub fn restore(
    dir: PathBuf,
    export: &LogBackup,
    node: (NodeId, Member),
    seen: Generation,
    chance: (UnixMicros, u64),
) -> Result<(), ExportError> {
    restore_and_apply((dir, None), export, node, seen, chance, &[])
}

/// Like [`restore`], with `further` commands in the same step. If one is refused, nothing is written.
/// The folder may have the log `replaced`.
pub fn restore_and_apply(
    (dir, replaced): (PathBuf, Option<ReplacedLog>),
    export: &LogBackup,
    (me, member): (NodeId, Member),
    seen: Generation,
    (now, salt): (UnixMicros, u64),
    further: &[ControlCommand],
) -> Result<(), ExportError> {
    if replaced.is_none() && dir.join("CURRENT").exists() {
        return Err(ExportError::NotEmpty(dir));
    }
    let mut state = ControlState::clone(&export.state);
    let before = state.at().map_or((0, 0), |at| (at.index, at.term.0));
    let term = before.1 + 1;
    let first = [
        ControlCommand::AddNode { node: me, role: NodeRole::Full },
        ControlCommand::Membership(Membership::of([me])),
        ControlCommand::BeginGeneration { seen, salt },
    ];
    let format = further.iter().map(ControlCommand::format).fold(LogFormat::BASELINE, Ord::max);
    let raise = (format > state.format()).then_some(ControlCommand::RaiseFormat { format });
    let mut index = before.0;
    for command in first.iter().chain(&raise).chain(further) {
        index += 1;
        state.apply(LogPosition { index, term: Term(term), time: now }, command)?;
    }
    replaced.map(ReplacedLog::set_aside).transpose()?;
    let disk = Disk::open(dir, me)?;
    let id = disk.id()?;
    if state.lineage().is_none() {
        state.set_lineage(ControlLogId(id.0));
    }
    let written = write(&disk, (term, index), (me, Replica { member, disk: Some(id) }), state);
    disk.close();
    Ok(written?)
}

fn write(
    disk: &Disk,
    (term, index): (u64, u64),
    (me, replica): (NodeId, Replica),
    state: ControlState,
) -> std::io::Result<()> {
    let last = LogId::new(leader_id_std::LeaderId::new_committed(term, me.0), index);
    let nodes = BTreeMap::from([(me.0, replica)]);
    let members = openraft::Membership::new(vec![[me.0].into()], nodes).map_err(std::io::Error::other)?;
    let last_membership = StoredMembership::new(Some(last), members);
    let meta = SnapshotMeta { last_log_id: Some(last), last_membership };
    let mut change = disk.change();
    change.require_format(state.format())?;
    change.put("snapshot", &StoredSnapshot { meta, state: Arc::new(state) });
    change.put("purged", &last);
    change.put("committed", &Some(last));
    change.put("vote", &RaftVote::<leader_id_std::LeaderId<u64, u64>>::new(term, me.0));
    disk.write_blocking(change.finish()?, true)
}
