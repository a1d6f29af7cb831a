//! `holdfast login` and `holdfast logout`.

use std::fs;

use access::UserName;
use anyhow::{Context, ensure};
use api::accounts::SignIn;
use ureq::http::Method;

use super::password::read_password;
use super::print;
use super::session_file;
use super::target::TargetArgs;

/// Arguments of `holdfast login`.
#[derive(clap::Args, Clone, Debug)]
pub struct LoginArgs {
    /// User name
    user: String,
    #[command(flatten)]
    target: TargetArgs,
}

/// Arguments of `holdfast logout`.
#[derive(clap::Args, Clone, Debug)]
pub struct LogoutArgs {
    #[command(flatten)]
    target: TargetArgs,
}

impl LoginArgs {
    pub fn run(&self) -> anyhow::Result<bool> {
        let hub = self.target.open()?;
        let password = read_password(&format!("Password for {} at {}: ", self.user, hub.base()))?;
        let session = hub.sign_in(&SignIn { user: UserName::new(&self.user)?, password })?;
        let file = session_file::path(hub.base())?;
        session_file::write(&file, &session).with_context(|| format!("write {}", file.display()))?;
        print(&format!("Signed in to {} as {} for 12 hours.\n", hub.base(), self.user))?;
        Ok(true)
    }
}

impl LogoutArgs {
    pub fn run(&self) -> anyhow::Result<bool> {
        let hub = self.target.open()?;
        let file = session_file::path(hub.base())?;
        ensure!(file.exists(), "not signed in to {}", hub.base());
        let ended = hub.call::<serde::de::IgnoredAny>(Method::DELETE, "/session", None::<&()>);
        fs::remove_file(&file).with_context(|| format!("delete {}", file.display()))?;
        ended.context("signed out here, but the hub may accept the session until it expires")?;
        print(&format!("Signed out of {}.\n", hub.base()))?;
        Ok(true)
    }
}
