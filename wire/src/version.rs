//! What this build calls itself.

use std::sync::OnceLock;

pub const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Towards cameras, webhooks and object stores.
pub const USER_AGENT: &str = concat!("holdfast/", env!("CARGO_PKG_VERSION"));
/// Hubs read the last word as the version, so nothing may follow it.
pub const SITE_SOFTWARE: &str = concat!("holdfast site-agent ", env!("CARGO_PKG_VERSION"));
pub const HUB_SOFTWARE: &str = concat!("holdfast dc-hub ", env!("CARGO_PKG_VERSION"));

/// Not a constant, or each commit would make cargo compile every crate again.
static COMMIT: OnceLock<Option<&'static str>> = OnceLock::new();

/// Takes what `stamp::commit!` gives a program's `main`. Only the first call counts.
pub fn set_commit(commit: Option<&'static str>) {
    COMMIT.get_or_init(|| commit);
}

/// `None` if the program was built without git's history.
pub fn commit() -> Option<&'static str> {
    COMMIT.get().copied().flatten()
}

/// For people: `0.6.0 (64260603)`.
pub fn with_commit(version: &str, commit: Option<&str>) -> String {
    commit.map_or_else(|| version.to_owned(), |commit| format!("{version} ({commit})"))
}
