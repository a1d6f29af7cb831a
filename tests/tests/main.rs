//! All tests of this crate share one binary, because linking is slow.

mod camera_server;
mod delivery;
mod docs;
mod e2e;
mod histories;
mod mail;
mod prometheus;
mod release;
