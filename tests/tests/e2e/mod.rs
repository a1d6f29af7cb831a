//! Holdfast end to end: real daemons, real cameras, networks that are cut, processes that are killed. At the
//! end of each test everything is stopped and accounted for, frame by frame.
//!
//! Run with `ops/test.sh`; needs root, for networks of its own.

mod accounts;
mod agent_crash;
mod api;
mod api_scopes;
mod audit;
mod browser;
mod browser_media;
mod camera_setup;
mod cameras;
mod clocks;
mod cluster_drills;
mod datacenter;
mod disk_full;
mod drills;
mod export;
mod guide;
mod heartbeats;
mod holds;
mod hosted;
mod http;
mod https;
mod hub_crash;
mod identity;
mod intruders;
mod join;
mod keyframe;
mod long;
mod many_dead;
mod neighbours;
mod nodes;
mod openid;
mod packages;
mod partitions;
mod pictures;
mod policies;
mod protection;
mod reconcile;
mod recorded;
mod reload;
mod removed;
mod restore;
mod restore_log;
mod revoke;
mod rot;
mod schemathesis;
mod second_path;
mod standby;
mod startup;
mod status;
mod stolen;
mod wan;
