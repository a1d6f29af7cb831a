//! A store that is lost for good, or fails over to a replica that lags.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, ensure};
use serde_json::Value;

use super::{PATIENCE, TestStore};
use crate::rig::daemon::Daemon;
use crate::rig::wait::eventually;

/// The objects that a store had at one time.
pub struct Replica(BTreeMap<String, Vec<u8>>);

impl TestStore {
    /// As a real replica may, it lacks what is uploaded or deleted while it is taken.
    pub fn replicate(&self) -> anyhow::Result<Replica> {
        let copy = |name: String| self.read(&name).ok().map(|bytes| (name, bytes));
        Ok(Replica(self.objects("")?.into_iter().filter_map(|object| copy(object.name)).collect()))
    }

    /// Gives the store the replica's objects, without a single request that fails. Returns the names of those that it loses.
    pub fn fail_over_to(&self, Replica(replica): &Replica) -> anyhow::Result<Vec<String>> {
        let present = Vec::from_iter(self.objects("")?.into_iter().map(|object| object.name));
        for (name, bytes) in replica.iter().filter(|(name, _)| !present.contains(name)) {
            if let Some(folder) = self.directory().join(name).parent().filter(|_| self.service.is_none()) {
                std::fs::create_dir_all(folder).context("make a folder in the store")?;
            }
            self.write(name, bytes)?;
        }
        // A node may delete one at the same time.
        let is_lost = |name: &String| !replica.contains_key(name) && self.delete(name).is_ok();
        Ok(present.into_iter().filter(is_lost).collect())
    }

    /// Runs `holdfast store replace` for a directory that was [taken away](Self::take_away), until the hub accepts it. Returns
    /// what it prints, also if footage is lost.
    pub fn replace(&self, node: &Daemon, options: &str) -> anyhow::Result<Value> {
        let key = self.recovery_key_file();
        let command = format!("store replace --lost --recovery-key-file {} {options}", key.display());
        eventually("the store is replaced", PATIENCE, || self.try_to_replace(node, &command))
    }

    /// One attempt of [`Self::replace`] with `--dry-run`.
    pub fn check_replacement(&self, node: &Daemon) -> anyhow::Result<Value> {
        let key = self.recovery_key_file();
        self.try_to_replace(
            node,
            &format!("store replace --lost --recovery-key-file {} --dry-run", key.display()),
        )
    }

    fn try_to_replace(&self, node: &Daemon, command: &str) -> anyhow::Result<Value> {
        let printed = node.holdfast_of(None, command)?.json;
        // An upload that was under way has landed in the mount point.
        if printed["error"].as_str().is_some_and(|error| error.contains("is not empty")) {
            self.objects("")?.iter().try_for_each(|object| self.delete(&object.name))?;
        }
        ensure!(printed["error"].is_null(), "{printed}");
        Ok(printed)
    }

    /// Where the directory is that was taken away.
    pub fn old_directory(&self) -> PathBuf {
        self.dir.join("unmounted")
    }

    pub fn burn_old_one(&self) -> anyhow::Result<()> {
        std::fs::remove_dir_all(self.old_directory()).context("delete the old store")
    }
}
