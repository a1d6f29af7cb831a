//! All integration tests share one binary to save link time.

mod control_log;
mod short;
mod slow_syncs;
