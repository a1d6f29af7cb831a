//! Who gets the processor when there isn't enough of it.

use std::process::Command;

use anyhow::{Context, ensure};

/// Real sites and cameras have processors of their own, so a busy hub must not make the simulated ones late. It needs root.
pub(super) fn prefer_this_thread() -> anyhow::Result<()> {
    let thread = std::fs::read_link("/proc/thread-self")?;
    run(Command::new("renice").args(["-n", "-15", "-p"]).arg(thread.file_name().context("the thread's id")?))
}

/// Threads that it starts later stay there too.
pub(super) fn pin_to_first(process: u32) -> anyhow::Result<()> {
    run(Command::new("taskset").args(["--all-tasks", "--pid", "1", &process.to_string()]))
}

fn run(command: &mut Command) -> anyhow::Result<()> {
    let output = command.output().with_context(|| format!("run {command:?}"))?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
