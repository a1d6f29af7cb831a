//! Durations as command arguments.

use std::time::Duration;

use input::duration::DurationError;
pub use input::duration::read as parse;

/// For an option that is documented in seconds.
pub fn seconds(text: &str) -> Result<Duration, DurationError> {
    input::duration::read_in(Duration::from_secs(1), text)
}
