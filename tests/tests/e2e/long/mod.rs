//! Tests that take minutes, and the whole machine. Run with `ops/test.sh --long`.

mod fleet;
mod trouble;
mod update;
