//! Failpoints: steps at which a test can kill a daemon, to verify that it recovers from a crash exactly
//! there.
//!
//! With `HOLDFAST_DIE_AT=commit/moved:3`, the process aborts when it reaches that step for the third time,
//! without closing or flushing anything, as after SIGKILL. Without the variable, a step costs three
//! comparisons.
//!
//! With `HOLDFAST_PAUSE_DIR=DIR`, the process freezes as after SIGSTOP when it reaches a step whose [`pause_file`] is in
//! that folder. It deletes the file first, so each file freezes one process once.
//!
//! With `HOLDFAST_PANIC_DIR=DIR`, a step panics each time that it is reached while a file of the same name is in that folder.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};

/// The name of the environment variable.
pub const VARIABLE: &str = "HOLDFAST_DIE_AT";
/// The name of the environment variable for pauses.
pub const PAUSE_VARIABLE: &str = "HOLDFAST_PAUSE_DIR";
/// The name of the environment variable for panics.
pub const PANIC_VARIABLE: &str = "HOLDFAST_PANIC_DIR";

/// Steps of a site's recorder.
pub const SITE_STEPS: [&str; 10] = [
    "fragment/written",
    "fragment/synced",
    "commit/begun",
    "commit/file-synced",
    "commit/moved",
    "commit/folders-synced",
    "commit/indexed",
    "recover/collected",
    "recover/recorded",
    "recover/ended",
];

/// Steps of a hub.
pub const HUB_STEPS: [&str; 8] = [
    "journal/written",
    "journal/synced",
    "ingest/assembled",
    "commit/begun",
    "commit/file-synced",
    "commit/moved",
    "commit/folders-synced",
    "commit/indexed",
];

/// Steps of deleting footage, at sites and hubs.
pub const DELETION_STEPS: [&str; 4] =
    ["free/recorded", "free/file-deleted", "free/files-deleted", "free/completed"];

/// Steps of repairing a damaged segment, at sites and hubs.
pub const REPAIR_STEPS: [&str; 4] = ["scrub/found", "scrub/recorded", "repair/fetched", "repair/stored"];

/// Steps of salvaging an unfinished segment at a hub.
pub const SALVAGE_STEPS: [&str; 4] =
    ["salvage/chosen", "salvage/assembled", "salvage/recorded", "salvage/completed"];

#[derive(Debug)]
struct Target {
    step: String,
    /// How often the step has still to be reached.
    left: AtomicU32,
}

/// Call this when the process reaches a step.
pub fn reached(step: &'static str) {
    static WANTED: OnceLock<Option<Target>> = OnceLock::new();
    let wanted = WANTED.get_or_init(|| std::env::var(VARIABLE).ok().map(|text| Target::parse(&text)));
    if wanted.as_ref().is_some_and(|wanted| wanted.is_now(step)) {
        std::process::abort();
    }
    static PAUSES: OnceLock<Option<PathBuf>> = OnceLock::new();
    let pauses = PAUSES.get_or_init(|| std::env::var_os(PAUSE_VARIABLE).map(PathBuf::from));
    if pauses.as_ref().is_some_and(|dir| std::fs::remove_file(pause_file(dir, step)).is_ok()) {
        freeze();
    }
    static PANICS: OnceLock<Option<PathBuf>> = OnceLock::new();
    let panics = PANICS.get_or_init(|| std::env::var_os(PANIC_VARIABLE).map(PathBuf::from));
    let is_asked = panics.as_ref().is_some_and(|dir| pause_file(dir, step).exists());
    assert!(!is_asked, "{PANIC_VARIABLE} asks for a panic at {step}");
}

pub fn pause_file(dir: &Path, step: &str) -> PathBuf {
    dir.join(step.replace('/', "-"))
}

#[allow(unsafe_code)]
fn freeze() {
    // SAFETY: the call reads no memory, and no handler runs for this signal.
    unsafe { libc::raise(libc::SIGSTOP) };
}

impl Target {
    fn parse(text: &str) -> Self {
        let (step, times) = text.split_once(':').unwrap_or((text, "1"));
        Self { step: step.to_owned(), left: AtomicU32::new(times.parse().unwrap_or(1)) }
    }

    fn is_now(&self, step: &str) -> bool {
        self.step == step && self.left.fetch_sub(1, Ordering::Relaxed) == 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failpoint_triggers_only_on_the_configured_occurrence() {
        let wanted = Target::parse("commit/moved:2");
        assert!(!wanted.is_now("commit/begun"));
        assert!(!wanted.is_now("commit/moved"));
        assert!(wanted.is_now("commit/moved"));
        assert!(!wanted.is_now("commit/moved"));
        assert!(Target::parse("commit/moved").is_now("commit/moved"));
    }
}
