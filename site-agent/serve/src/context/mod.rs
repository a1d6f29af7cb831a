//! What handlers are given: the daemon's state, and the parameters of a request.

pub(crate) mod app;
pub(crate) mod bar_span;
pub(crate) mod camera_info;
pub(crate) mod change_log;
pub(crate) mod dry_run;
pub(crate) mod export_jobs;
pub(crate) mod fetches;
pub(crate) mod holdings;
pub(crate) mod holds;
pub(crate) mod hub_cases;
pub(crate) mod link_address;
pub(crate) mod other_nodes;
pub(crate) mod params;
pub(crate) mod present;
pub(crate) mod rtsp_state;
pub(crate) mod stand_ins;
