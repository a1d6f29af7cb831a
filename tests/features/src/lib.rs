//! Cargo gives a library only the features that the selected crates ask for, and compiles it again for each other set. This
//! crate asks for all that the workspace uses, so `cargo test -p X` reuses the workspace's libraries.
//!
//! It is only ever a dev-dependency, so no program grows or waits for it.

pub mod needs;
