//! All tests of this crate share one binary, because linking is slow.

mod docs;
mod heartbeats;
mod standby;
