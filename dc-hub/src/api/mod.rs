//! The routes that only a hub has, and what it adds to the shared ones.
//!
//! | module | holds | never knows |
//! |---|---|---|
//! | `node_status` | the state of this node, for the API, health and metrics | who asks |
//! | `topics` | what a hub adds to the stream of changes | who listens |

pub(crate) mod node_status;
mod other_nodes;
pub mod routes;
pub(crate) mod topics;
