//! The other hub nodes, and what they speak.
//!
//! | module | holds | never knows |
//! |---|---|---|
//! | [`peers`] | the other hub nodes' connections | what they ask and say |
//! | [`relay`] | questions and answers between nodes, and streams | what is asked |
//! | `framing` | the encoding of messages on a stream | what they mean |

pub(crate) mod framing;
pub mod peers;
pub(crate) mod protocol;
pub mod relay;
