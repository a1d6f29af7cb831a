//! The hub's ground floor: a node's configuration, the other nodes, and what it has heard of the sites.
//!
//! | module | holds | never knows |
//! |---|---|---|
//! | [`config`] | the TOML, its checks | what runs with it |
//! | [`sites`] | what each site has last told this node | how it arrived |
//! | [`cameras`] | who records each camera, for the API and metrics | what silence means |
//! | [`peers`] | the other hub nodes' connections | what they ask and say |
//! | [`relay`] | questions and answers between nodes, and streams | what is asked |
//! | `context` | what every part of a running node may use | the parts |
//! | `facts` | what each node has last said about itself, with its age | what it means |
//! | [`issuers`] | the nodes' issuing authorities: granting, finding and revoking them | who may join or renew |
//! | [`threads`] | the node's sets of threads, and which come first | what runs on them |
//! | [`load`] | whether this node keeps up, and the turns of footage | what a part of footage is |
//! | [`time`] | the time that the nodes agree on | what is deleted by it |
//! | [`positions`] | what sites and the store have seen of the control log | what follows from its loss |
//! | `sharing` | putting what one node knows into the control log | what that is |
//! | `own_wait` | putting this node's `vault.shorten_after_s` there | what waits |
//! | `framing` | the encoding of messages on a stream | what they mean |

pub mod cameras;
pub mod config;
mod context;
pub mod facts;
pub mod framing;
pub mod issuers;
pub mod load;
pub mod own_wait;
pub mod peers;
pub mod positions;
pub mod protocol;
pub mod relay;
pub mod sharing;
pub mod sites;
pub mod threads;
pub mod time;

pub use context::NodeContext;

/// The present on the clock of the deciding core.
pub fn boot() -> decide::BootInstant {
    decide::BootInstant(wire::clock::boot_us())
}
