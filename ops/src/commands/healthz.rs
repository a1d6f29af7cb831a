//! `holdfast healthz`. Unlike `holdfast status`, it succeeds while a camera or another machine needs attention.

use std::time::Duration;

use super::target::TargetArgs;

/// Less than the time that the images give their health check.
const PATIENCE: Duration = Duration::from_secs(5);

pub fn run() -> anyhow::Result<()> {
    TargetArgs::default().open_with_patience(PATIENCE)?.check_health()
}
