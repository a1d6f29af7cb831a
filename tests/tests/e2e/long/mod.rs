//! Tests that take minutes, and the whole machine. Run with `ops/test.sh --long`.

mod arm64;
mod case_copies;
mod containers;
mod fleet;
mod real_footage;
mod site_updates;
mod store_outage;
mod trouble;
mod update;
mod worst_gaps;
