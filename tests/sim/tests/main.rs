//! All integration tests share one binary to save link time.

mod scenarios;
mod seeds;
