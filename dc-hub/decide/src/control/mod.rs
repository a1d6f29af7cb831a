//! The control log's state machine: everything that the hub's nodes agree on.
//!
//! [`ControlState::apply`] applies committed commands in order and does all checks, since the state may have changed
//! after a command was proposed. Every replica gets the same result. Time is only known as the leader's
//! timestamp, and no safety check depends on it.
//!
//! It guarantees that an epoch belongs to one host, that epochs never decrease, that a standby takes over
//! only after a majority vote, in a planned outage or at an operator's request, and that node ids are never
//! reused.
//!
//! It must not know how commands are transmitted, or what a voter heard.

/// Keyframes that both the site and the standby must have recorded of each camera before authority returns to
/// the site.
pub const OVERLAP_KEYFRAMES: u64 = 2;

/// Number of colocated hosts that a site may configure.
pub const COLOCATED_HOSTS_MAX: usize = 8;

pub mod alarms;
mod alert_refusal;
pub mod alerts;
mod apply;
pub mod cases;
mod certificate;
pub mod command;
mod command_format;
pub mod decision;
pub mod drill;
pub mod earlier_at_sites;
pub mod earlier_retention;
pub mod encryption;
pub mod event;
pub mod expiry;
pub mod fleet;
mod footage_period;
mod format;
pub mod hold;
mod hosts;
pub mod issuers;
pub mod join;
mod log_position;
pub mod losses;
pub mod membership;
mod operator;
pub mod refusal;
mod reservations;
pub mod retention;
pub mod review;
mod room;
pub mod spec;
pub mod state;
pub mod storage;
pub mod store_keys;
mod update_turns;
pub mod updates;
mod vault_move;
pub mod waits;

pub use certificate::{ConfigVersion, REVISION_STEP_MAX, RestoreApproval, StaleSiteConfig};
pub use command::{
    CameraHandoverState, ControlCommand, FailbackCompletion, PlannedOutage, RoundOutcome, RoundVerdict,
    TakeoverReason,
};
pub use decision::{AuthorityDecision, AuthorityReason, GaveWay, VoteRoundRecord};
pub use drill::{DRILL_MAX, DRILL_MIN, Drill, DrillKind, DrillPolicy, DrillSpec, LastDrill};
pub use event::{ControlEvent, HoldChange, OperatorAlert, RoundEndReason};
pub use footage_period::FootagePeriod;
pub use format::{LogFormat, UnknownLogFormat};
pub use hold::{HOLD_MAX, HOLD_SPAN_MAX, Hold, HoldId, HoldRelease, HoldSpec, HoldState, InvalidHold};
pub use hosts::HostRecord;
pub use log_position::LogPosition;
pub use membership::{Membership, NodeRole, VoteTally};
pub use operator::OperatorName;
pub use refusal::{CommandRefusal, IneligibleReason};
pub use room::{RoomUse, StandbyRoom};
pub use spec::{
    BitsPerSecond, CameraSpec, FailbackPolicy, HostKind, HostSpec, RecordingLoad, SiteSpec, StandbyTier,
};
pub use state::{
    ControlLogId, ControlState, Failback, NodeRecord, OpenRound, RemovedSite, RevokedHostsWithPasswords,
    SiteRecord, StandbyFootageRejection,
};
pub use store_keys::StoreRecord;
pub use update_turns::UpdateHindrance;
pub use vault_move::{MoveReason, VaultMove};
