//! Tests that take minutes, and the whole machine. Run with `ops/test.sh --long`.

mod arm64;
mod case_copies;
mod containers;
mod events_releases;
mod fleet;
mod real_footage;
mod signatures_releases;
mod site_updates;
mod store_sites;
mod trouble;
pub(crate) mod update;
mod worst_gaps;
