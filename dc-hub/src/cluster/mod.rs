//! The other hub nodes, and what they speak.
//!
//! | module | holds | never knows |
//! |---|---|---|
//! | [`peers`] | the other hub nodes' connections | what they ask and say |

pub mod peers;
pub(crate) mod protocol;
