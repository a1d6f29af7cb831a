//! A site's camera gateway, installed with a join token like a real one.

use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use ops::client::Client;
use serde_json::json;
use wire::SiteId;

use super::lan::Lan;
use super::plan::GatewayLine;
use super::process::programs;
use super::runner::Runner;
use super::wait::wait_until;

const PROGRAM: &str = "holdfast-gateway";
const START: Duration = Duration::from_secs(30);

pub struct Gateway {
    pub config: PathBuf,
    pub state_dir: PathBuf,
    runner: Runner,
}

impl Deref for Gateway {
    type Target = Runner;

    fn deref(&self) -> &Runner {
        &self.runner
    }
}

impl Gateway {
    pub const NAME: &str = "nas-1";

    /// Writes a configuration into `dir`, because the hub doesn't know its address on this line.
    pub(super) fn new(
        dir: &Path,
        log: PathBuf,
        lan: &Lan,
        hub: &str,
        line: GatewayLine,
    ) -> anyhow::Result<Self> {
        let (config, state_dir) = (dir.join("gateway.toml"), dir.join("state"));
        let line = if line == GatewayLine::Lte { "lte" } else { "wan" };
        std::fs::create_dir_all(dir)?;
        std::fs::write(&config, format!("hub = [{hub:?}]\nline = {line:?}\nstate_dir = {state_dir:?}\n"))?;
        Ok(Self { config, state_dir, runner: Runner::new(PROGRAM, Some(lan.gateway.namespace.clone()), log) })
    }

    /// Waits until the hub knows the recorder's key, and runs the line that it prints. It runs in the caller's
    /// namespace, where the hub's API listens.
    pub fn join(&self, hub: &Client, site: &SiteId) -> anyhow::Result<()> {
        let invite = || hub.post("/gateway-tokens", &json!({ "site": site, "name": Self::NAME }));
        // After a timeout, the next request fails with the hub's reason.
        let _ = wait_until("the hub invites a gateway", START, || Ok(invite().is_ok()));
        let invitation = invite()?;
        let line = invitation["command"].as_str().context("an invitation has a command")?;
        self.run(&line.split(' ').skip(1).collect::<Vec<_>>()).map(drop)
    }

    /// Runs a subcommand and returns its output.
    pub fn run(&self, arguments: &[&str]) -> anyhow::Result<String> {
        let mut command = Command::new(self.program_file()?);
        let output = programs::without_proxy(&mut command)
            .args(arguments)
            .arg("--config")
            .arg(&self.config)
            .output()?;
        let [printed, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        ensure!(output.status.success(), "{PROGRAM} failed: {printed}{errors}");
        Ok(printed.into_owned())
    }

    /// Doesn't wait for it to connect.
    pub fn start(&self) -> anyhow::Result<()> {
        self.launch(&programs::daemon_in_file(&self.program_file()?, &self.config), |_| Ok(()))
    }
}
