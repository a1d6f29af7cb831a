//! Waits for a condition.

use std::time::Duration;

use anyhow::bail;

/// Calls `holds` until it returns true, or fails with `what` after `limit`.
pub fn wait_until(
    what: &str,
    limit: Duration,
    mut holds: impl FnMut() -> anyhow::Result<bool>,
) -> anyhow::Result<Duration> {
    let began = wire::clock::now();
    loop {
        if holds()? {
            return Ok(began.elapsed());
        }
        if began.elapsed() > limit {
            bail!("timed out after {} s waiting until {what}", limit.as_secs());
        }
        std::thread::sleep(Duration::from_millis(100));
    }
}
