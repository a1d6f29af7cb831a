//! `holdfast login` and `holdfast logout`.

use std::fs;

use access::UserName;
use anyhow::{Context, ensure};
use api::accounts::SignIn;
use ureq::http::Method;

use super::password::{read_code, read_password};
use super::print;
use super::session_file;
use super::target::TargetArgs;
use crate::client::CodeNeeded;

/// Arguments of `holdfast login`.
#[derive(clap::Args, Clone, Debug)]
pub struct LoginArgs {
    /// User name
    user: String,
    /// For an account with a second factor: the code of its app, or a recovery code; asked for if it is left out
    #[arg(long)]
    code: Option<String>,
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
        let body = SignIn { user: UserName::new(&self.user)?, password, code: self.code.clone() };
        let session = match hub.sign_in(&body) {
            Err(error) if error.is::<CodeNeeded>() => {
                hub.sign_in(&SignIn { code: Some(read_code()?), ..body })?
            }
            session => session?,
        };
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
