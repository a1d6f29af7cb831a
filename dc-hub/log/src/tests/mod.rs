//! The log on real disks, its nodes in one process. Over real QUIC: `dc-hub/cluster/src/peers/tests.rs`.

mod cluster;
mod compaction;
mod disk_failure;
mod disks;
mod formats;
mod measurements;
mod members;
mod releases;
mod restore;
mod rollbacks;
mod shape;
mod single_node;
mod suite;
mod three_nodes;
