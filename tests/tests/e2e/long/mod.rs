//! Tests that take minutes, and the whole machine. Run with `ops/test.sh --long`.

mod arm64;
mod fleet;
mod store_sites;
mod trouble;
mod update;
