//! The hub's control plane: the real `holdfast-decide` cores on a model of the control log.
//!
//! - [`log`]: the log model, with lagging followers, leader loss, unknown outcomes and joint consensus.
//! - [`node`]: the driver for one hub node's cores.
//! - [`heartbeats`]: heartbeats from recorders.
//! - [`probes`]: camera probes from candidate hosts.
//! - [`gateway`]: gateways that relay probes and proofs, lie, die and come back.
//! - [`standby`]: execution of standby actions.
//! - [`effects`]: side effects that require authority.
//! - [`stray_proposals`]: premature and duplicate proposals.
//! - [`setup`]: the initial log contents.
//! - [`status`]: camera status as reported to users.

pub mod effects;
pub mod gateway;
pub mod heartbeats;
pub mod log;
pub mod node;
pub mod probes;
pub mod setup;
pub mod standby;
pub mod status;
pub mod stray_proposals;
