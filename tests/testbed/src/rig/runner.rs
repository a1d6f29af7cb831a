//! A program that is started and ended again and again, always in the same namespace and with the same log.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use parking_lot::Mutex;
use wire::UnixMicros;

use super::process::{Process, programs};

/// The process is killed when this is dropped, and when the thread that started it ends.
pub struct Runner {
    program: &'static str,
    /// `None` is that of this process.
    pub namespace: Option<String>,
    pub log: PathBuf,
    /// The folder with the programs of another release.
    release: Mutex<Option<PathBuf>>,
    process: Mutex<Option<Process>>,
}

impl Runner {
    pub(super) fn new(program: &'static str, namespace: Option<String>, log: PathBuf) -> Self {
        Self { program, namespace, log, release: Mutex::default(), process: Mutex::default() }
    }

    /// From its next start on, the program is the one in this folder; with `None`, that of this build.
    pub fn install(&self, release: Option<&Path>) {
        *self.release.lock() = release.map(Path::to_owned);
    }

    /// Whether the program is that of this build.
    pub fn is_current(&self) -> bool {
        self.has_installed(None)
    }

    /// Whether [`Self::install`] was last called with this folder.
    pub fn has_installed(&self, release: Option<&Path>) -> bool {
        self.release.lock().as_deref() == release
    }

    pub(super) fn program_file(&self) -> anyhow::Result<PathBuf> {
        programs::of_release(self.program, self.release.lock().as_deref())
    }

    /// Counts as running only if `await_ready` succeeds.
    pub(super) fn launch(
        &self,
        command: &[String],
        await_ready: impl FnOnce(&mut Process) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        ensure!(!self.is_running(), "{} is running; its log is {}", self.program, self.log.display());
        let mut process = Process::start(self.program, command, self.namespace.as_deref(), &self.log)?;
        await_ready(&mut process)?;
        *self.process.lock() = Some(process);
        Ok(())
    }

    /// An exit of its own is noticed only by [`Self::await_end`].
    pub fn is_running(&self) -> bool {
        self.process.lock().is_some()
    }

    pub fn process_id(&self) -> anyhow::Result<u32> {
        Ok(self.process.lock().as_ref().with_context(|| self.is_not_running())?.id())
    }

    /// Sends a signal by name.
    pub fn signal(&self, name: &str) -> anyhow::Result<()> {
        self.process.lock().as_ref().with_context(|| self.is_not_running())?.signal(name)
    }

    pub fn freeze(&self) -> anyhow::Result<()> {
        self.signal("STOP")
    }

    pub fn thaw(&self) -> anyhow::Result<()> {
        self.signal("CONT")
    }

    /// Sends SIGKILL, and returns the time of the signal.
    pub fn kill(&self) -> anyhow::Result<UnixMicros> {
        self.end(Process::kill)
    }

    /// Sends SIGTERM, waits for the exit, and returns the time of the signal.
    pub fn stop(&self) -> anyhow::Result<UnixMicros> {
        self.end(Process::stop)
    }

    pub fn stop_if_running(&self) -> anyhow::Result<()> {
        if self.is_running() { self.stop().map(drop) } else { Ok(()) }
    }

    /// Waits until it ends by itself; false if it doesn't in time.
    pub fn await_end(&self, limit: Duration) -> bool {
        let mut process = self.process.lock();
        let ended = process.as_mut().is_none_or(|process| process.await_end(limit));
        process.take_if(|_| ended);
        ended
    }

    fn end(&self, how: fn(Process) -> anyhow::Result<()>) -> anyhow::Result<UnixMicros> {
        let process = self.process.lock().take().with_context(|| self.is_not_running())?;
        let at = wire::clock::wall();
        how(process).map(|()| at)
    }

    fn is_not_running(&self) -> String {
        format!("{} is not running; its log is {}", self.program, self.log.display())
    }
}
