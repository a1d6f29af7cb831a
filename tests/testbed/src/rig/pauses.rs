//! Freezes daemons at a failpoint of the test's choice, while they run.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use service::failpoint;

use super::daemon::Daemon;
use super::wait::eventually;

pub struct Pauses {
    dir: PathBuf,
}

impl Pauses {
    pub fn new(rig_dir: &Path) -> anyhow::Result<Self> {
        let dir = rig_dir.join("pauses");
        std::fs::create_dir_all(&dir).with_context(|| format!("make {}", dir.display()))?;
        Ok(Self { dir })
    }

    /// For the environment of the daemons that shall obey.
    pub fn variable(&self) -> String {
        format!("{}={}", failpoint::PAUSE_VARIABLE, self.dir.display())
    }

    /// The first daemon to reach `step` from now on freezes there.
    pub fn arm(&self, step: &str) -> anyhow::Result<()> {
        std::fs::write(failpoint::pause_file(&self.dir, step), "").with_context(|| format!("arm {step}"))
    }

    /// Waits until one of `daemons` is frozen, and returns its index. Thaw or kill it then.
    pub fn await_frozen(&self, step: &str, daemons: &[Daemon], limit: Duration) -> anyhow::Result<usize> {
        eventually(&format!("a daemon has reached {step}"), limit, || {
            daemons.iter().position(is_frozen).context("none has")
        })
    }
}

fn is_frozen(daemon: &Daemon) -> bool {
    let status =
        daemon.process_id().ok().and_then(|id| std::fs::read_to_string(format!("/proc/{id}/status")).ok());
    status.is_some_and(|status| status.contains("State:\tT"))
}
