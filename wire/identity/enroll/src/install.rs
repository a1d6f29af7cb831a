//! Writes the files of a machine that has joined a hub, and starts its daemon.
//!
//! ```text
//! site.toml  ca.pem  site-key.pem                    read-only for the daemon
//! certificates/site.pem  certificates/site-https.pem   replaced by the daemon at each renewal
//! ```

use std::fs::{self, DirBuilder};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use nix::unistd::{Uid, User};
use rcgen::KeyPair;
use service::config::identity::CA;
use tempfile::TempDir;
use wire::durable;
use wire::transport::Identity;

use crate::messages::{Certificates, MachineKind};

/// The folder and the user of the Debian packages.
pub const PACKAGE_FOLDER: &str = "/etc/holdfast";
const PACKAGE_USER: &str = "holdfast";
/// Set in the container images.
const IMAGE_VARIABLE: &str = "HOLDFAST_IMAGE";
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
pub fn https_certificate_path(certificate: &Path) -> PathBuf {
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
        durable::replace_private(&file, text.as_bytes())
            .with_context(|| format!("write {}", file.display()))?;
        self.staged.push(name);
        Ok(file)
    }

    /// Fails unless the certificate is for this key and was signed under this root.
    pub fn add_identity(&mut self, credentials: &Credentials, certificates: &Certificates) -> Result<()> {
        let stem = self.file_stem();
        let certificate = Path::new(CERTIFICATES).join(format!("{stem}.pem"));
        self.add(https_certificate_path(&certificate), &certificates.https)?;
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
        let (stem, program) = (self.file_stem(), self.kind.program());
        let is_packaged = self.config == Path::new(PACKAGE_FOLDER).join(format!("{stem}.toml"));
        let Some(mut restart) = restart_command(program).filter(|_| is_packaged) else {
            if is_packaged && std::env::var_os(IMAGE_VARIABLE).is_some() {
                return Ok("Now start its container, or restart it if it is running.".to_owned());
            }
            return Ok(format!("Start it with `{program} run --config {}`.", self.config.display()));
        };
        let started = restart.status().with_context(|| format!("start {program}"))?;
        ensure!(
            started.success(),
            "the machine is set up, but {program} didn't start: run `{program} check`"
        );
        Ok(format!("{program} is running."))
    }

    /// Creates a folder that only the daemon's user can use. An existing one is left as it is.
    pub fn create_data_folder(&self, folder: &Path) -> Result<()> {
        if folder.exists() {
            return Ok(());
        }
        let create = || {
            folder.parent().map_or(Ok(()), fs::create_dir_all)?;
            DirBuilder::new().mode(0o700).create(folder)?;
            self.hand_over(folder)
        };
        create().with_context(|| format!("create {}", folder.display()))
    }

    /// Gives a file, or a folder with all that is in it, to the daemon's user. Links are not followed.
    pub fn hand_over_all(&self, path: &Path) -> Result<()> {
        let kind = fs::symlink_metadata(path)?.file_type();
        if kind.is_dir() {
            fs::read_dir(path)?.try_for_each(|entry| self.hand_over_all(&entry?.path()))?;
        }
        if kind.is_symlink() { Ok(()) } else { self.hand_over(path) }
    }

    /// Gives a file to the packages' user, if the configuration's folder belongs to that user's group.
    fn hand_over(&self, path: &Path) -> Result<()> {
        let group = fs::metadata(&self.folder)?.gid();
        let user = User::from_name(PACKAGE_USER)?;
        let user = user.filter(|user| Uid::effective().is_root() && user.gid.as_raw() == group);
        Ok(user.map_or(Ok(()), |user| chown(path, Some(user.uid.as_raw()), Some(group)))?)
    }

    fn move_into_place(&self) -> Result<()> {
        for name in &self.staged {
            let staged = self.staging.path().join(name);
            self.hand_over(&staged)?;
            fs::rename(staged, self.folder.join(name))?;
        }
        let certificates = self.folder.join(CERTIFICATES);
        self.hand_over(&self.config)?;
        self.hand_over(&certificates)?;
        durable::sync_folder(&certificates)?;
        Ok(durable::sync_folder(&self.folder)?)
    }

    fn file_stem(&self) -> &'static str {
        match self.kind {
            MachineKind::Site => "site",
            MachineKind::Node => "hub",
            MachineKind::Gateway => "gateway",
        }
    }
}

/// `None` unless systemd or OpenWrt's procd manages this machine's services.
fn restart_command(program: &str) -> Option<Command> {
    let script = Path::new("/etc/init.d").join(program);
    let (manager, unit) = match Path::new("/run/systemd/system").exists() {
        true => (Path::new("systemctl"), Some(program)),
        false => (script.exists().then_some(script.as_path())?, None),
    };
    let mut command = Command::new(manager);
    command.arg("restart").args(unit);
    Some(command)
}
