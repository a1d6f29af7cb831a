//! Who gets the processor when there isn't enough of it.

use std::io::ErrorKind;
use std::process::Command;

use anyhow::{Context, ensure};

/// For [`pin`].
pub(super) const BOTH: &str = "0-1";

/// Real sites and cameras have processors of their own, so a busy hub must not make the simulated ones late. It needs root.
pub(super) fn prefer_this_thread() -> anyhow::Result<()> {
    let thread = std::fs::read_link("/proc/thread-self")?;
    run(Command::new("renice").args(["-n", "-15", "-p"]).arg(thread.file_name().context("the thread's id")?))
}

/// Where Linux divides CPU time by sessions, a thread's priority counts only within its own. So a node's whole session gives way.
pub(super) fn give_way(node: u32) -> anyhow::Result<()> {
    match std::fs::write(format!("/proc/{node}/autogroup"), "15") {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        written => written.context("lower the priority of a node's session"),
    }
}

/// Confines a process to `cores`, such as `0` or `0-1`. Threads that it starts later stay there too.
pub(super) fn pin(process: u32, cores: &str) -> anyhow::Result<()> {
    run(Command::new("taskset").args(["--all-tasks", "--cpu-list", "--pid", cores, &process.to_string()]))
}

fn run(command: &mut Command) -> anyhow::Result<()> {
    let output = command.output().with_context(|| format!("run {command:?}"))?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
