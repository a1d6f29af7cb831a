//! The audit log: who did what, from where, and whether it was allowed.
//!
//! Each daemon appends to a log of its own, and hub nodes keep copies of each other's. A log is a folder of text files. Each
//! record is one line, in front of which stands a hash of the line and of everything before it ([`chain`]). So nobody
//! can change or remove a record without changing all that follow, and the copies would show it.
//!
//! It must not know HTTP, or how copies travel.

mod actions;
mod chain;
mod files;
mod log;
mod outbox;
mod query;
mod record;
mod view;

pub use chain::{BrokenChain, ChainPosition};
pub use log::{AuditLog, LogHead, LogName, ReplicationBatch};
pub use outbox::{Outbox, OwnRecords};
pub use query::{Cursor, Filter, MatchedRecord, Page};
pub use record::{OPEN_VIEW_MAX, Outcome, Record, Reported};
pub use view::View;
