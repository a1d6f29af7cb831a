//! The replicated control log of the hub nodes.
//!
//! [`ControlLog`] runs Raft (openraft) on its own RocksDB, applies committed commands to
//! [`decide::control::ControlState`] and notifies subscribers. The caller provides the network by implementing
//! [`PeerTransport`].
//!
//! It guarantees that votes and log changes are on disk before they are acknowledged, that every node applies
//! the same commands at the same index, that a proposal is never reported as failed if it may have been
//! committed, and that a node neither leads nor votes after a failed write, or after it was found to have
//! gone back to a snapshot of its disk.
//!
//! It must not know what a command means. Nothing outside this crate uses openraft, so it can be replaced by
//! a migration through [`LogBackup`].
//!
//! `docs/design/control-log.md` has the reasons. Start reading at [`ControlLog`], then `machine`, then
//! `store`.
//!
//! [`Command::Membership`]: decide::control::ControlCommand::Membership

mod compaction;
mod compat;
mod disk;
mod disk_discovery;
mod disk_id;
mod error;
mod export;
mod feed;
mod formats;
mod handle;
mod handover;
mod leadership;
mod link;
mod log;
mod member;
mod member_formats;
mod members;
mod message;
mod new_generation;
mod options;
mod peer_client;
mod peers;
mod positions;
mod promises;
mod propose;
mod raft;
mod raft_messages;
mod recovery;
mod replaced;
mod rollback;
mod snapshot_pieces;
mod state_machine;
mod status;
mod store;
mod write_times;

#[cfg(test)]
mod tests;

pub use crate::message::CommittedProposal;
pub use error::{MembershipChangeError, OpenError, ProposeError};
pub use export::{ExportError, LogBackup, restore, restore_and_apply};
pub use feed::{AppliedEntry, LogSubscription};
pub use leadership::{Leadership, wait_for_failure_reason};
pub use log::ControlLog;
pub use member::{Member, TwoVoterPolicy};
pub use new_generation::SeenEntry;
pub use options::{LogOptions, RaftTimeouts};
pub use peers::{PeerError, PeerResponseFuture, PeerTransport};
pub use replaced::ReplacedLog;
pub use status::{MemberStatus, ReplicaStatus};
