//! Waits for a condition.

use std::time::Duration;

use anyhow::{anyhow, bail};

const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_millis(250);

/// Calls `holds` until it returns true, or fails with `what` after `limit`. Long waits poll less often, since each poll
/// is work for a daemon.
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
        std::thread::sleep((began.elapsed() / 10).clamp(PAUSE_MIN, PAUSE_MAX));
    }
}

/// Calls `attempt` until it succeeds. After `limit` it fails with `what` and the last error, so let that say what was seen.
pub fn eventually<T>(
    what: &str,
    limit: Duration,
    mut attempt: impl FnMut() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let mut last = Err(anyhow!("not tried"));
    let waited = wait_until(what, limit, || {
        last = attempt();
        Ok(last.is_ok())
    });
    last.map_err(|error| match waited {
        Err(timeout) => error.context(timeout),
        Ok(_) => error,
    })
}
