//! Tests that take minutes, and the whole machine. Run with `ops/test.sh --long`.

mod fleet;
mod store_sites;
mod trouble;
mod update;
