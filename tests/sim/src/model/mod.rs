//! Models of disks, networks, clocks and cameras. Each guarantees no more than the real thing.

pub mod camera;
pub mod clock;
pub mod disk;
pub mod log_file;
pub mod net;
