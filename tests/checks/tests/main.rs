//! All tests of this crate share one binary, because linking is slow.

mod book;
mod circles;
mod crates;
mod docs;
mod prometheus;
mod scripts;
mod templates;
mod trusted_time;
