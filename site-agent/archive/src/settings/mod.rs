//! The settings of an archive: its disks, and the defaults of its limits.

pub mod defaults;
pub mod disks;
