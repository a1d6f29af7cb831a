//! Reboots a daemon's machine.

use anyhow::Context;

use super::daemon::Daemon;

impl Daemon {
    /// Sets variables, as `NAME=value`, for all its later starts.
    pub fn set_environment(&self, variables: Vec<String>) {
        *self.machine.environment.lock() = variables;
    }

    /// Kills it if it runs, and gives its machine a new boot id for all later starts, which then need root. Unlike on a real machine,
    /// the clock since boot goes on, and what wasn't synced is kept.
    pub fn power_off(&self) -> anyhow::Result<()> {
        if self.is_running() {
            self.kill()?;
        }
        if let Some(memory) = &*self.machine.runtime_dir.lock() {
            std::fs::read_dir(memory)?.try_for_each(|file| std::fs::remove_file(file?.path()))?;
        }
        // Beside the log, since tests wipe and replace the daemon's own folders.
        let file = self.log.with_extension("boot-id");
        let id = format!("{:032x}\n", u128::from_be_bytes(wire::clock::random_id()));
        std::fs::write(&file, id).with_context(|| format!("write {}", file.display()))?;
        *self.machine.boot_id_file.lock() = Some(file);
        Ok(())
    }

    /// [`Self::power_off`], and a start.
    pub fn reboot(&self) -> anyhow::Result<()> {
        self.power_off()?;
        self.start()
    }
}
