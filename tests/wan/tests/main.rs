//! All integration tests share one binary to save link time.

mod laws;
mod wan;
