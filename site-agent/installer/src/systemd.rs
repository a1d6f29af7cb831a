//! The agent's unit, and the unit in which an installation runs.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use anyhow::{Context, Result};

use crate::folder::{self, Folder};
use crate::program::Program;

const AGENT: &str = "site-agent.service";
const TRIAL: &str = "holdfast-trial.service";
const UNITS: &str = "/etc/systemd/system";
const STARTED_AT_BOOT: &str = "/etc/systemd/system/multi-user.target.wants";

fn systemctl(arguments: &[&str]) -> Result<String> {
    Program::new("systemctl", arguments).run()
}

pub(crate) struct AgentUnit {
    /// Empty while it doesn't run.
    pub(crate) invocation: String,
    /// Since [`restart_agent`].
    pub(crate) has_ended: bool,
}

pub(crate) fn agent() -> Result<AgentUnit> {
    let shown = systemctl(&["show", "--property=InvocationID,NRestarts,Result,MainPID", AGENT])?;
    let value = |name: &str| shown.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
    let invocation = if value("MainPID=") == "0" { "" } else { value("InvocationID=") }.to_owned();
    Ok(AgentUnit { invocation, has_ended: value("NRestarts=") != "0" || value("Result=") != "success" })
}

/// Returns when the agent has stopped, which it does once its standby records.
pub(crate) fn restart_agent() -> Result<()> {
    systemctl(&["daemon-reload"])?;
    systemctl(&["stop", AGENT])?;
    // It sets the count of restarts to 0, and fails if systemd has forgotten the unit, and so the count.
    let _ = systemctl(&["reset-failed", AGENT]);
    systemctl(&["start", "--no-block", AGENT]).map(drop)
}

/// The unit starts with the machine from now on.
pub(crate) fn add_trial(folder: &Folder) -> Result<()> {
    let text = include_str!("holdfast-trial.service")
        .replace("@JOURNAL@", &folder.journal.to_string_lossy())
        .replace("@PROGRAM@", &folder.program.to_string_lossy());
    let (unit, link) = (Path::new(UNITS).join(TRIAL), Path::new(STARTED_AT_BOOT).join(TRIAL));
    fs::create_dir_all(STARTED_AT_BOOT)?;
    folder::replace(&unit, text.as_bytes(), 0o644)?;
    folder::remove(&link)?;
    symlink(unit, &link)
        .and_then(|()| wire::durable::sync_folder_of(&link))
        .with_context(|| format!("enable {TRIAL}"))
}

pub(crate) fn start_trial() -> Result<()> {
    systemctl(&["daemon-reload"])?;
    // The process of the last installation may not have quite ended.
    systemctl(&["restart", "--no-block", TRIAL]).map(drop)
}

pub(crate) fn ensure_trial_runs() -> Result<()> {
    systemctl(&["start", "--no-block", TRIAL]).map(drop)
}

/// Also lets the installer that stays look for the next request.
pub(crate) fn remove_trial() -> Result<()> {
    folder::remove(&Path::new(STARTED_AT_BOOT).join(TRIAL))?;
    folder::remove(&Path::new(UNITS).join(TRIAL))?;
    systemctl(&["daemon-reload"])?;
    systemctl(&["start", "--no-block", "holdfast-installer.service"]).map(drop)
}
