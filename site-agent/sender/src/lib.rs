//! Replicates one archive to one hub, and restores from the hub what the site has lost.
//!
//! The pure [`wire::session::site::SiteSession`] decides what to send. This crate performs it over a connection that
//! somebody else has opened. It doesn't know cameras, nor who connects.
//!
//! | module | content |
//! |---|---|
//! | [`ReplicationSession`] | the tasks of one connection: control messages, live parts, backlog |
//! | [`hosted`] | the same for what a standby has recorded for another site |
//! | `line`, `line_watch`, `line_probe` | the line's rate, and the streams that fit it |
//! | [`batch`] | packs entries into messages |
//! | [`compression`] | shortens messages that resemble those before them |
//! | [`replication`] | the current rules for what is sent, when and how fast |
//! | [`around_events`], [`event_watch`] | which footage is owed of streams that are sent around events |
//! | [`reconcile`] | what is still to be sent, in which order, how long it takes, and what is lost before |
//! | [`forecast`] | updates that plan regularly and applies it |
//! | [`storage`] | how long the disks of a site or a hub node last |
//! | [`room`] | whether they hold footage for as long as its retention says |
//! | [`settings`] | the configuration of all this |

pub mod around_events;
mod backlog;
pub mod batch;
pub mod compression;
mod context;
mod control;
pub mod event_watch;
mod fetch;
pub mod forecast;
pub mod hosted;
mod lag;
mod limits;
mod line;
mod line_probe;
mod line_watch;
mod link_metrics;
mod live;
mod live_events;
mod previews;
mod queue;
mod receipt_requests;
mod receipts;
mod received;
pub mod reconcile;
mod repair;
pub mod replication;
mod restore;
mod restorer;
pub mod room;
mod session;
pub mod settings;
mod shaper;
mod source;
mod state;
pub mod storage;
mod stored_policies;

pub use context::{SenderContext, SessionHooks, priority};
pub use control::check_welcome;
pub use link_metrics::{payload_rate, udp_rate};
pub use receipts::RECEIPT_LEDGERS_MAX;
pub use received::ReceivedEntries;
pub use restorer::RestoreSettings;
pub use session::ReplicationSession;
pub use source::{RecorderKind, ReplicationSource};
pub use state::{ForecastSummary, UplinkStatus};
pub use stored_policies::StoredReplicationPolicies;
