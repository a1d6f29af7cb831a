//! The files through which the agent and the installer talk. Each writes only into a folder of its own.
//!
//! They are written by one version and read by another, so members are only ever added, with a default.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::outcome::{Outcome, Refusal, State};
use crate::signature::{Keys, Signature};
use crate::statement::Statement;

/// Where these files are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Places {
    /// The pinned keys. Only root may write this file.
    pub keys: PathBuf,
    /// The agent's folder. The installer trusts nothing in it.
    pub spool: PathBuf,
    /// The installer's folder, which the agent can only read.
    pub installer: PathBuf,
}

/// Asks the installer to install what is in the spool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The installer acts only on an ID that differs from the last one, so a version that has failed needs a new ID to be tried again.
    pub id: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstallerStatus {
    /// According to dpkg. While a version is on trial, this is still the one before.
    pub installed: Statement,
    pub last: Option<Attempt>,
}

/// What has become of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    pub request: u64,
    pub outcome: Outcome,
}

/// What the agent says about itself, each second while an installation is under way.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// systemd's ID for this run of the agent.
    pub invocation: String,
    /// When this was written, in microseconds since the machine has started.
    pub boot_us: u64,
    pub is_connected: bool,
    /// Some streams have neither been recorded nor failed yet.
    pub is_starting: bool,
    /// The streams whose footage reaches the site's own disk.
    pub recording: BTreeSet<String>,
}

/// Why a site can't be updated through the hub.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Off {
    #[error("no key for updates is pinned at the site")]
    NoKey,
    #[error("the site's keys for updates can't be used: {0}")]
    BadKeys(String),
    #[error("the site has no installer, which comes with the Debian package and needs systemd")]
    NoInstaller,
}

/// A site that can be updated through the hub.
#[derive(Clone, Debug)]
pub struct Ready {
    pub keys: Keys,
    pub installed: Statement,
}

impl Ready {
    /// Refuses what isn't worth downloading.
    pub fn admit(&self, signature: &Signature) -> Result<(), Refusal> {
        self.keys.know(signature)?;
        signature.claim().may_replace(&self.installed)
    }
}

impl Places {
    pub const PACKAGE: &str = "package.deb";
    pub const SIGNATURE: &str = "package.deb.minisig";
    pub const REQUEST: &str = "request.json";
    pub const HEALTH: &str = "health.json";

    /// The places that the package's units use. For a configuration outside `/etc/holdfast` they are all beside it, so that a
    /// second agent on the machine doesn't take the first one's installer for its own.
    pub fn of(configuration: &Path) -> Self {
        let folder = configuration.parent().unwrap_or(Path::new(""));
        let (spool, installer) = if folder == Path::new("/etc/holdfast") {
            ("/var/lib/holdfast/update".into(), "/var/lib/holdfast-installer".into())
        } else {
            (folder.join("update"), folder.join("installer"))
        };
        Self { keys: folder.join("update-keys.pub"), spool, installer }
    }

    /// Where the agent puts the package.
    pub fn package(&self) -> PathBuf {
        self.spool.join(Self::PACKAGE)
    }

    pub fn status_file(&self) -> PathBuf {
        self.installer.join("status.json")
    }

    /// Never empty.
    pub fn pinned_keys(&self) -> Result<Keys, Off> {
        let bad = |why: String| Off::BadKeys(format!("{}: {why}", self.keys.display()));
        let text = match input::file::read_text(&self.keys, input::file::PEM) {
            Err(error) if error.is_missing() => return Err(Off::NoKey),
            text => text.map_err(|error| bad(format!("it {error}")))?,
        };
        let keys = text.parse::<Keys>().map_err(|error| bad(error.to_string()))?;
        if keys.0.is_empty() { Err(Off::NoKey) } else { Ok(keys) }
    }

    /// `None` if no installer has ever run.
    pub fn status(&self) -> Option<InstallerStatus> {
        serde_json::from_slice(&fs::read(self.status_file()).ok()?).ok()
    }

    /// Reads the files anew, so a key counts as soon as it is pinned.
    pub fn ready(&self) -> Result<Ready, Off> {
        let keys = self.pinned_keys()?;
        Ok(Ready { keys, installed: self.status().ok_or(Off::NoInstaller)?.installed })
    }

    /// Starts the installer, once [the package](Self::package) is complete and synced. Repeating it does no harm.
    pub fn hand_over(&self, request: &Request, signature: &[u8]) -> io::Result<()> {
        self.put(Self::SIGNATURE, signature)?;
        self.put(Self::REQUEST, &serde_json::to_vec(request)?)
    }

    /// `None` if this request isn't the last one that was handed over or acted on.
    pub fn outcome(&self, request: &Request) -> Option<Outcome> {
        let last = self.status().and_then(|status| status.last).filter(|last| last.request == request.id);
        last.map(|last| last.outcome).or_else(|| {
            let waiting: Request =
                serde_json::from_slice(&fs::read(self.spool.join(Self::REQUEST)).ok()?).ok()?;
            (waiting == *request).then(|| State::Waiting.into())
        })
    }

    /// How far the installer is with its last request.
    pub fn state(&self) -> Option<State> {
        Some(self.status()?.last?.outcome.state)
    }

    pub fn report(&self, health: &Health) -> io::Result<()> {
        self.put(Self::HEALTH, &serde_json::to_vec(health)?)
    }

    /// Replaces a file in the spool atomically.
    fn put(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        fs::create_dir_all(&self.spool)?;
        wire::durable::replace_private(&self.spool.join(name), bytes)
    }
}
