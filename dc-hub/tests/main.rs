//! All tests of this crate share one binary, because linking is slow.

mod heartbeats;
mod standby;
