//! `holdfast store init`, `rotate-key` and `unlock`.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use api::Outcome;
use api::store::{NewStore, StoreKeyInfo, StoreUnlock};
use enroll::recovery_key::RecoveryKey;
use ureq::http::Method;

use crate::client::clean;
use crate::commands::common::CommonArgs;
use crate::commands::line;

type Answer = Outcome<StoreKeyInfo>;

#[derive(clap::Args, Clone, Debug)]
pub struct InitArgs {
    /// Where to write the recovery key. If the file has one already, that is used; nothing is ever overwritten
    #[arg(long, value_name = "FILE")]
    recovery_key_file: PathBuf,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub struct UnlockArgs {
    /// The file that `holdfast store init` wrote. The key is sent to the hub, which doesn't keep it
    #[arg(long, value_name = "FILE")]
    recovery_key_file: PathBuf,
    #[command(flatten)]
    common: CommonArgs,
}

impl InitArgs {
    /// The key is on the disk before the hub depends on it, and isn't written if the hub would refuse it.
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        service::secret_memory::protect_command();
        self.common.run(|hub| {
            let (file, shown) = (&self.recovery_key_file, self.recovery_key_file.display());
            let saved = saved_key(file)?;
            let is_new = saved.is_none();
            let key = saved.unwrap_or_else(RecoveryKey::random);
            let new = NewStore { recovery_public_key: key.public_text() };
            if is_new {
                hub.call::<Answer>(Method::POST, "/store/init?dry_run=true", Some(&new))?;
                save_key(&key, file)?;
            }
            let done = hub.call::<Answer>(Method::POST, "/store/init", Some(&new)).with_context(|| {
                format!("can't set up the store with the recovery key in {shown} (keep that file, and name it again)")
            })?;
            let text = format!(
                "{}\nThe recovery key is in {shown}. Keep it in a safe place, away from the hub: it opens all \
                 footage, and without it the store is unreadable once the nodes are lost.\n",
                clean(&done.message)
            );
            Ok((done, text))
        })
    }
}

pub(crate) fn save_key(key: &RecoveryKey, file: &Path) -> anyhow::Result<()> {
    let shown = file.display();
    key.save(file).with_context(|| format!("can't write the recovery key to {shown}"))?;
    ensure!(
        RecoveryKey::read(file)?.public_text() == key.public_text(),
        "{shown} has another key than was just written"
    );
    Ok(())
}

/// `None` if there is no such file, or an empty one.
pub(crate) fn saved_key(file: &Path) -> anyhow::Result<Option<RecoveryKey>> {
    let Ok(found) = file.metadata() else { return Ok(None) };
    ensure!(found.is_file(), "{} is not a file: name a file for the recovery key", file.display());
    let key = (found.len() > 0).then(|| RecoveryKey::read(file)).transpose();
    key.context("the file for the recovery key exists, and is never overwritten")
}

pub(super) fn rotate(common: &CommonArgs) -> anyhow::Result<bool> {
    let done = common.open()?.call::<Answer>(Method::POST, "/store/keys", None::<&()>)?;
    common.show(true, &done, &line(&done.message))
}

impl UnlockArgs {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        service::secret_memory::protect_command();
        self.common.run(|hub| {
            let unlock = StoreUnlock { recovery_key: RecoveryKey::read(&self.recovery_key_file)?.reveal() };
            let done = hub.call::<Answer>(Method::POST, "/store/unlock", Some(&unlock))?;
            let text = line(&done.message);
            Ok((done, text))
        })
    }
}
