//! What the demo, the end-to-end tests, torture and benchmarks stand on.
//!
//! | module | holds |
//! |---|---|
//! | [`rig`] | a whole installation on one machine, with a choice of networks |
//! | [`machine`] | a fresh machine with systemd, for installing packages |
//! | [`case_zip`] | what all releases serve alike of a case |
//! | [`oracle`] | compares what cameras sent with what was recorded |
//! | [`playlist`] | what a player fetches |

pub mod case_zip;
pub mod machine;
pub mod oracle;
pub mod playlist;
pub mod rig;
