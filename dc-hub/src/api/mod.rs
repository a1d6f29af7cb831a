//! The routes that only a hub has, and what it adds to the shared ones.
//!
//! | module | holds | never knows |
//! |---|---|---|
//! | `alert_test` | the routes that let every node list and try its channels | how a message is sent |
//! | `authority_file` | the routes that hand out the root with its revocations | what is verified with it |
//! | `footage_checks` | compares footage with retention and hours, for the status | how either is judged |
//! | `node_status` | the state of this node, for the API, health and metrics | who asks |
//! | `nodes` | the routes that list the nodes and say how far the object store is | how they report |
//! | `support` | the routes of a support desk: logs, restarts and bug reports | what a site allows |
//! | `topics` | what a hub adds to the stream of changes | who listens |

mod alert_test;
mod authority_file;
mod footage_checks;
pub(crate) mod node_status;
mod nodes;
mod other_nodes;
mod returning_sites;
pub mod routes;
mod support;
pub(crate) mod topics;
