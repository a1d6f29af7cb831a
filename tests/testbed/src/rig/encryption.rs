//! Sites that encrypt their footage, set up as `docs/guide/encryption.md` says.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};

use super::daemon::Daemon;
use super::process::programs;
use super::wait::eventually;

const PATIENCE: Duration = Duration::from_secs(60);

static ALL_RIGS: AtomicBool = AtomicBool::new(false);

/// From now on, every rig of this process starts with encryption.
pub fn encrypt_all_rigs() {
    ALL_RIGS.store(true, Ordering::Relaxed);
}

pub(super) fn is_for_all_rigs() -> bool {
    ALL_RIGS.load(Ordering::Relaxed)
}

/// It is also that of the rig's store.
pub fn recovery_key_file(rig_dir: &Path) -> PathBuf {
    rig_dir.join("store/recovery-key")
}

/// Returns the line for `hub.toml`.
pub(super) fn make_recovery_key(rig_dir: &Path) -> anyhow::Result<String> {
    std::fs::create_dir_all(rig_dir.join("store"))?;
    let mut command = Command::new(programs::sibling_binary("holdfast")?);
    let output = command
        .args(["encryption", "key", "--recovery-key-file"])
        .arg(recovery_key_file(rig_dir))
        .output()?;
    let printed = String::from_utf8(output.stdout)?;
    Ok(printed
        .lines()
        .find(|line| line.starts_with("recovery_fingerprint"))
        .context("no fingerprint was printed")?
        .to_owned())
}

impl Daemon {
    /// Turns a site's encryption on, with `more` keys of `[archive]`, and gives it a folder in memory as systemd would.
    pub fn encrypt(&self, more: &str) -> anyhow::Result<()> {
        *self.machine.runtime_dir.lock() =
            Some(tempfile::Builder::new().prefix("holdfast-keys-").tempdir_in("/dev/shm")?);
        self.change(|text| text.replace("\n[archive]\n", &format!("\n[archive]\nencrypt = true\n{more}\n")))
    }

    pub fn init_encryption(&self, rig_dir: &Path) -> anyhow::Result<()> {
        let init = format!("encryption init --recovery-key-file {}", recovery_key_file(rig_dir).display());
        eventually("the hub has its key", PATIENCE, || self.holdfast(&init).map(drop))
    }

    /// Until so many sites are confirmed, and none waits.
    pub fn confirm_addresses(&self, sites: usize) -> anyhow::Result<()> {
        eventually("the addresses are confirmed", PATIENCE, || {
            self.holdfast("encryption confirm --all --yes")?;
            let status = self.holdfast("encryption status")?;
            ensure!(status["sites"].as_array().map(Vec::len) == Some(sites), "{status}");
            Ok(())
        })
    }
}
