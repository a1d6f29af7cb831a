//! One machine of the chain, and the API of its daemon.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use ops::client::Client;
use serde::Serialize;
use serde_json::Value;
use testbed::machine::Machine;

/// How long a daemon may be silent in a request.
const SILENCE: Duration = Duration::from_secs(60);
pub(super) const ROLES: [Role; 3] = [Role::Node, Role::Recorder, Role::Gateway];

/// Which of the three packages a machine runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Role {
    Node,
    Recorder,
    Gateway,
}

impl Role {
    pub(super) fn unit(self) -> &'static str {
        match self {
            Self::Node => "dc-hub",
            Self::Recorder => "site-agent",
            Self::Gateway => "holdfast-gateway",
        }
    }

    pub(super) fn package(self) -> &'static str {
        match self {
            Self::Node => "holdfast-hub",
            Self::Recorder => "holdfast-site",
            Self::Gateway => "holdfast-gateway",
        }
    }

    /// Returns the one file of its package in a folder.
    pub(super) fn package_in(self, folder: &Path) -> anyhow::Result<PathBuf> {
        let files = std::fs::read_dir(folder).with_context(|| format!("read {}", folder.display()))?;
        let start = format!("{}_", self.package());
        let is_it = |name: &str| name.starts_with(&start) && name.ends_with(".deb");
        let found = Vec::from_iter(files.flatten().filter(|file| is_it(&file.file_name().to_string_lossy())));
        match &found[..] {
            [file] => Ok(file.path()),
            [] => bail!("{} has no package {}: run ops/package.sh", folder.display(), self.package()),
            _ => bail!("{} has several versions of {}", folder.display(), self.package()),
        }
    }
}

/// A machine with one daemon.
pub(super) struct Host {
    pub(super) name: String,
    pub(super) role: Role,
    pub(super) address: Ipv4Addr,
    pub(super) machine: Machine,
}

impl Host {
    /// Installs its package from a folder.
    pub(super) fn install(&self, packages: &Path) -> anyhow::Result<()> {
        self.machine.copy(&self.role.package_in(packages)?, "package.deb")?;
        self.machine.run("apt install --yes ./package.deb").map(drop)
    }

    /// Runs `work` on this machine's network, with a client that has the daemon's own token.
    pub(super) fn ask<T: Send>(
        &self,
        work: impl FnOnce(&Client) -> anyhow::Result<T> + Send,
    ) -> anyhow::Result<T> {
        let client = match self.role {
            Role::Node => Client::open_with_ca(
                &format!("https://{}:8443", self.address),
                &self.machine.path("/var/lib/holdfast/hub/http-token")?,
                SILENCE,
                &self.machine.path("/etc/holdfast/ca.pem")?,
            ),
            Role::Recorder => {
                let token = self.machine.path("/var/lib/holdfast/site/http-token")?;
                Client::open("http://127.0.0.1:8081", &token, SILENCE)
            }
            Role::Gateway => bail!("a gateway has no API"),
        }?;
        self.machine.network()?.enter(move || work(&client)).with_context(|| format!("ask {}", self.name))
    }

    pub(super) fn get(&self, path: &str) -> anyhow::Result<Value> {
        self.ask(|client| client.get(path))
    }

    /// Sets a key in a section of the daemon's file, as somebody with an editor would.
    pub(super) fn set(&self, section: &str, key: &str, value: &str) -> anyhow::Result<()> {
        self.edit(|text| with_key(text, section, key, value))
    }

    pub(super) fn edit(&self, change: impl FnOnce(&str) -> String) -> anyhow::Result<()> {
        let name = if self.role == Role::Node { "hub" } else { "site" };
        let file = self.machine.path(&format!("/etc/holdfast/{name}.toml"))?;
        let text =
            std::fs::read_to_string(&file).with_context(|| format!("read the file of {}", self.name))?;
        Ok(std::fs::write(file, change(&text))?)
    }
}

/// Returns a configuration in which `key` is set once, and directly below the heading of its section.
fn with_key(text: &str, section: &str, key: &str, value: &str) -> String {
    let heading = format!("[{section}]");
    let mut lines = Vec::from_iter(text.lines().filter(|line| !line.starts_with(&format!("{key} ="))));
    if !lines.contains(&heading.as_str()) {
        lines.push(&heading);
    }
    let set =
        |line: &str| if line == heading { format!("{line}\n{key} = {value}\n") } else { format!("{line}\n") };
    lines.into_iter().map(set).collect()
}
