//! The hub: receives the footage of many sites, stores it and serves it.
//!
//! | module | holds | never knows |
//! |---|---|---|
//! | [`config`] | the TOML, its checks | what runs with it |
//! | [`heartbeats`] | heartbeats and other messages of sites, verified and decoded | what silence means |
//! | [`downlink`] | sites' connections | HTTP |
//! | [`fetch_requests`] | user requests for footage that only a site has | connections |
//! | [`peers`] | the other hub nodes' connections | what they ask and say |
//! | [`quorum`] | runs the deciding core (`dc-hub/decide`) and carries out its actions | what silence means |
//! | [`cameras`] | who records each camera, for the API and metrics | what silence means |
//! | [`provisioning`] | delivers changes of cameras to their sites | how a camera is tried |
//! | [`drills`] | drills: simulated failures, and their reports | what silence means |
//! | [`holds`] | holds: footage that must not be deleted | when a site confirms |
//! | [`scrubs`] | scrubs of sites, requested at the hub | connections |
//! | [`session_reports`] | sites whose footage reaches no node | why it doesn't |
//! | `removed` | hides sites that are out of service | who removed them |
//! | [`forwarding`] | forwards footage of standbys to the node that keeps the site's vault | why this node recorded |
//! | [`control_log_marker`] | checks that vault and control log belong together before sites are accepted | what is in the log |
//! | `founding` | opens the control log, and creates it at the first start | what is in it |
//! | [`joining`] | join tokens, and certificates for sites and nodes | footage |
//! | [`setup`] | sets up a machine as a hub node | a running node |
//! | [`reload`] | applies a reloaded configuration | |
//! | [`restore`] | restores a control log from a backup | a running node |
//! | [`startup`] | checks for everything that would keep a node from starting | what runs then |
//! | `certificates` | certificates that expire soon | how that is shown |
//! | `node_status` | the state of this node, for the API, health and metrics | who asks |
//! | `topics` | what a hub adds to the stream of changes | who listens |
//! | [`node`] | starts and stops all parts of a hub node | |
//! | [`camera_lists`] | the lists that recorders sign for their gateways | how they travel |
//! | [`gateways`] | connected camera gateways, and tunnels through them | when they are used |
//! | [`standby`] | records sites whose own recorder has failed | who decided it |

pub mod accounts;
pub mod api;
pub mod audit_log;
pub mod camera_lists;
pub mod cameras;
mod certificates;
mod compat;
pub mod config;
pub mod control_log_marker;
pub mod downlink;
pub mod drills;
pub mod fetch_requests;
#[cfg(test)]
mod fixtures;
pub mod forwarding;
mod founding;
pub mod gateways;
pub mod heartbeats;
pub mod holds;
mod index_rebuild;
pub mod joining;
pub mod node;
mod node_status;
pub mod peers;
pub mod policies;
mod protocol;
pub mod provisioning;
pub mod quorum;
pub mod reload;
mod removed;
pub mod restore;
pub mod scrubs;
pub mod session_reports;
pub mod setup;
pub mod sites;
pub mod standby;
pub mod startup;
mod topics;
