//! Decides what to propose to the control log, and when.
//!
//! [`QuorumNode`] runs on every hub node. Its voter part answers rounds from what this node hears itself.
//! While the node leads the log, its leader part opens rounds, acts on their results, returns authority to
//! sites and assigns standbys. Both only propose commands; all checks are in [`control`](crate::control).
//! [`verdict`] judges the state of a site.
//!
//! Nothing here is stored. A restarted node needs some time to hear all recorders again. A proposal is
//! repeated until it shows in the state.
//!
//! It must not know how commands and messages are transmitted.

mod agenda;
mod leader;
mod node;
mod observations;
pub mod output;
mod retry;
mod settings;
pub mod verdict;
mod voter;

#[cfg(test)]
mod tests;

pub use node::QuorumNode;
pub use output::{HeartbeatGossip, LeaderHint, QuorumAction, VerdictReport};
pub use settings::QuorumSettings;
pub use verdict::{HeartbeatHeardBy, SiteVerdict, VerdictInputs, site_verdict};
