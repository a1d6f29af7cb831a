//! Updates of sites, with the real packages, dpkg, systemd and minisign. The tests with a hub are in `long/site_updates.rs`.

pub(super) mod fleet;
pub(super) mod refusals;
pub(super) mod vendor;
