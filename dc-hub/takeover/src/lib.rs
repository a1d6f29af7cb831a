//! From a recorder's silence to its standby's footage.
//!
//! | module | holds | never knows |
//! |---|---|---|
//! | [`quorum`] | runs the deciding core (`dc-hub/decide`) and carries out its actions | what silence means |
//! | [`standby`] | records sites whose own recorder has failed | who decided it |
//! | [`heartbeats`] | heartbeats and other messages of sites, verified and decoded | what silence means |
//! | [`drills`] | drills: simulated failures, and their reports | what silence means |
//! | [`gateways`] | connected camera gateways, and tunnels through them | when they are used |
//! | [`camera_lists`] | the lists that recorders sign for their gateways | how they travel |
//! | [`forwarding`] | forwards footage of standbys, and this node's copies, to the node that keeps the site's vault | why this node recorded |

pub mod camera_lists;
pub mod drills;
pub mod forwarding;
pub mod gateways;
pub mod heartbeats;
pub mod quorum;
pub mod standby;
