//! One hub node, from its set-up to its stop.
//!
//! | module | holds | never knows |
//! |---|---|---|
//! | [`run`] | starts and stops all parts of a hub node | |
//! | [`startup`] | checks for everything that would keep a node from starting | what runs then |
//! | [`reload`] | applies a reloaded configuration | |
//! | `founding` | opens the control log, and creates it at the first start | what is in it |
//! | [`control_log_marker`] | checks that vault and control log belong together before sites are accepted | what is in the log |
//! | [`restore`] | restores a control log from a backup and newer state, of which a running node keeps a copy | what else runs |
//! | [`rebuild`] | makes a hub anew from its object store | a running node |
//! | [`setup`] | sets up a machine as a hub node | a running node |

pub mod control_log_marker;
pub(crate) mod founding;
pub mod rebuild;
pub mod reload;
pub mod restore;
pub mod run;
pub mod setup;
pub mod startup;
