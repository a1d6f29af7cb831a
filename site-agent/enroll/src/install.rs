//! Writes the files of a machine that has joined a hub, and starts its daemon.
//!
//! ```text
//! site.toml  ca.pem  site-key.pem                    read-only for the daemon
//! certificates/site.pem  certificates/site-https.pem   replaced by the daemon at each renewal
//! ```

use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use nix::unistd::{Uid, User};
use rcgen::KeyPair;
use service::config::identity::CA;
use service::private_file;
use tempfile::TempDir;
use wire::transport::Identity;

use crate::messages::{Certificates, MachineKind};

/// The folder and the user of the Debian packages.
pub const PACKAGE_FOLDER: &str = "/etc/holdfast";
const PACKAGE_USER: &str = "holdfast";
const CERTIFICATES: &str = "certificates";

/// What a machine keeps for as long as it is in service.
pub struct Credentials {
    /// The root certificate, in PEM format.
    pub root: String,
    pub key: KeyPair,
}

/// Collects files in a temporary folder. Existing ones are untouched until [`Self::finish`].
pub struct Installer {
    config: PathBuf,
    folder: PathBuf,
    kind: MachineKind,
    staging: TempDir,
    /// Relative to both folders.
    staged: Vec<PathBuf>,
}

/// The HTTPS certificate that is renewed together with this certificate.
pub fn https_file(certificate: &Path) -> PathBuf {
    certificate.with_file_name(format!("{}-https.pem", certificate.file_stem().unwrap_or_default().display()))
}

/// Text as a TOML string, whose escapes include those of JSON.
pub fn toml_string(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

impl Installer {
    /// Fails if the folder of `config` isn't writable, so call it before a token is spent.
    pub fn new(config: &Path, kind: MachineKind) -> Result<Self> {
        let config = std::path::absolute(config)?;
        let folder = config.parent().context("the configuration needs a file name")?.to_owned();
        let staging = fs::create_dir_all(folder.join(CERTIFICATES))
            .and_then(|()| TempDir::with_prefix_in(".new-", &folder))
            .with_context(|| format!("can't write to {} (run this as root)", folder.display()))?;
        fs::create_dir(staging.path().join(CERTIFICATES))?;
        Ok(Self { config, folder, kind, staging, staged: Vec::new() })
    }

    /// Adds a file that only the daemon's user can read.
    pub fn add(&mut self, name: impl Into<PathBuf>, text: &str) -> Result<PathBuf> {
        let name = name.into();
        let file = self.staging.path().join(&name);
        private_file::replace(&file, text.as_bytes()).with_context(|| format!("write {}", file.display()))?;
        self.staged.push(name);
        Ok(file)
    }

    /// Fails unless the certificate is for this key and was signed under this root.
    pub fn add_identity(&mut self, credentials: &Credentials, certificates: &Certificates) -> Result<()> {
        let (stem, _) = self.names();
        let certificate = Path::new(CERTIFICATES).join(format!("{stem}.pem"));
        self.add(https_file(&certificate), &certificates.https)?;
        let identity = Identity::load(
            &self.add(CA, &credentials.root)?,
            &self.add(certificate, &certificates.identity)?,
            &self.add(format!("{stem}-key.pem"), &credentials.key.serialize_pem())?,
        )?;
        // At a time that doesn't depend on this machine's clock.
        Ok(identity.check(identity.expires())?)
    }

    /// Moves the files into place and starts the daemon if it was installed from a package. An existing configuration
    /// is kept instead of `config`. Returns a sentence for the operator.
    pub fn finish(mut self, config: &str) -> Result<String> {
        if !self.config.exists() {
            self.add(self.config.strip_prefix(&self.folder)?.to_owned(), config)?;
        }
        self.move_into_place().with_context(|| format!("write to {}", self.folder.display()))?;
        let (stem, program) = self.names();
        let is_packaged = self.config == Path::new(PACKAGE_FOLDER).join(format!("{stem}.toml"));
        if !is_packaged || !Path::new("/run/systemd/system").exists() {
            return Ok(format!("Start it with `{program} run --config {}`.", self.config.display()));
        }
        let started =
            Command::new("systemctl").args(["restart", program]).status().context("run systemctl")?;
        ensure!(
            started.success(),
            "the machine is set up, but {program} didn't start: run `{program} check`"
        );
        Ok(format!("{program} is running."))
    }

    fn move_into_place(&self) -> Result<()> {
        let group = fs::metadata(&self.folder)?.gid();
        let user = User::from_name(PACKAGE_USER)?;
        let user = user.filter(|user| Uid::effective().is_root() && user.gid.as_raw() == group);
        let hand_over = |path: &Path| {
            user.as_ref().map_or(Ok(()), |user| chown(path, Some(user.uid.as_raw()), Some(group)))
        };
        for name in &self.staged {
            let staged = self.staging.path().join(name);
            hand_over(&staged)?;
            fs::rename(staged, self.folder.join(name))?;
        }
        let certificates = self.folder.join(CERTIFICATES);
        hand_over(&self.config)?;
        hand_over(&certificates)?;
        File::open(certificates)?.sync_all()?;
        Ok(File::open(&self.folder)?.sync_all()?)
    }

    /// The stem of its files, and its program.
    fn names(&self) -> (&'static str, &'static str) {
        match self.kind {
            MachineKind::Site => ("site", "site-agent"),
            MachineKind::Node => ("hub", "dc-hub"),
        }
    }
}
