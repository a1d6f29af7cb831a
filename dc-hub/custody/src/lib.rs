//! Where the hub's footage lies, and for how long. Whatever deletes footage at the hub starts here.
//!
//! | module | holds |
//! |---|---|
//! | [`storage`] | the object store |
//! | [`cases`] | cases, their links, and the copies of their files |
//! | [`keepers`] | which node keeps which site, and what the others have of it |
//! | [`index_rebuild`] | ends the rebuild of a lost index |
//! | [`holds`] | footage that must not be deleted |
//! | [`retention`] | how long the hub keeps footage |
//! | [`deletions`] | changes that wait before they delete |
//! | `erasure` | clears what has expired from the journal and the control log |
//! | [`disks`] | deletes and scrubs on this node's disks |

// The futures that reach the object store are nested deeper than the default allows.
#![recursion_limit = "256"]

pub mod cases;
pub mod deletions;
pub mod disks;
mod erasure;
pub mod holds;
pub mod index_rebuild;
pub mod keepers;
pub mod retention;
pub mod storage;
