//! The configuration of the rebuilt node while it is being put together. The files that it names don't exist yet, so it
//! can't be loaded as a whole.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use cluster::config::{self, HubConfig, defaults};
use serde::Deserialize;
use service::config::check::Validator;
use service::config::identity::{IdentityDefaults, IdentitySection};
use service::config::values::{Integer, Text};
use service::config::{ConfigProblem, IdentityFiles, loader};
use store::{StoreSection, StoreSettings};

/// A file beside the real one, so that relative paths mean the same. It is deleted when this is dropped.
pub(super) struct Draft {
    real: PathBuf,
    file: PathBuf,
}

/// The settings that a rebuild needs.
pub(super) struct Outline {
    pub name: Option<String>,
    pub node: Option<u64>,
    /// Names and addresses.
    pub members: Vec<(String, String)>,
    pub store: StoreSettings,
    pub identity: IdentityFiles,
    pub https_certificate: Option<PathBuf>,
    pub https_key: Option<PathBuf>,
    pub openid_secret: Option<PathBuf>,
    pub vault_dir: PathBuf,
    pub control_dir: PathBuf,
    pub states_wait: bool,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct PartialFile {
    hub: Keys,
    identity: IdentitySection,
    vault: Keys,
    control: Keys,
    http: Keys,
    openid: Option<Keys>,
    store: Option<StoreSection>,
}

/// Of several sections.
#[derive(Deserialize, Default)]
#[serde(default)]
struct Keys {
    name: Option<Text>,
    dir: Option<Text>,
    node: Option<Integer>,
    member: Vec<MemberKeys>,
    certificate: Option<Text>,
    key: Option<Text>,
    secret_file: Option<Text>,
    shorten_after_s: Option<Integer>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct MemberKeys {
    name: Option<Text>,
    address: Option<Text>,
}

impl Draft {
    pub(super) fn beside(real: &Path) -> Self {
        Self { real: real.to_owned(), file: real.with_added_extension("rebuilding") }
    }

    pub(super) fn outline(&self, text: &str) -> Result<Outline> {
        self.write(text)?;
        let mut loaded = loader::load::<PartialFile>(&self.file, loader::environment());
        // All other keys are unknown here, and checked in the end.
        loaded.problems.retain(|problem| problem.key.is_empty() || problem.key.starts_with("store"));
        let (mut check, file) = loaded.into_validator();
        let outline = file.and_then(|file| outline(file, &mut check));
        Ok(check.finish(outline).map_err(|problems| self.invalid(problems))?.0)
    }

    pub(super) fn load(&self, text: &str) -> Result<HubConfig> {
        self.write(text)?;
        Ok(config::load_hub(&self.file).map_err(|problems| self.invalid(problems))?.0)
    }

    fn write(&self, text: &str) -> Result<()> {
        wire::durable::replace_private(&self.file, text.as_bytes())
            .with_context(|| format!("write {}", self.file.display()))
    }

    fn invalid(&self, problems: Vec<ConfigProblem>) -> anyhow::Error {
        let line = |problem: ConfigProblem| match problem.file == self.file {
            true => ConfigProblem { file: self.real.clone(), ..problem }.to_string(),
            false => problem.to_string(),
        };
        let lines: Vec<_> = problems.into_iter().map(line).collect();
        anyhow!("{} (sections that this file lacks are taken from the backup)", lines.join("; "))
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.file);
    }
}

fn outline(file: PartialFile, check: &mut Validator) -> Option<Outline> {
    let names = IdentityDefaults { certificate: defaults::HUB_CERTIFICATE, key: defaults::HUB_KEY };
    let member = |member: MemberKeys| Some((member.name?.0, member.address?.0));
    if file.store.is_none() {
        check.missing("store", "is missing: add that section, or name the store's folder with --store");
    }
    Some(Outline {
        name: file.hub.name.map(|name| name.0),
        node: file.control.node.map(|node| node.0),
        members: file.control.member.into_iter().filter_map(member).collect(),
        store: file.store?.check(check)?,
        identity: file.identity.check(&names, false, check),
        https_certificate: file
            .http
            .certificate
            .map(|text| check.path("http.certificate", Some(text), "https.pem")),
        https_key: file.http.key.map(|text| check.path("http.key", Some(text), "https-key.pem")),
        openid_secret: file
            .openid
            .map(|keys| check.path("openid.secret_file", keys.secret_file, "openid-secret")),
        states_wait: file.vault.shorten_after_s.is_some(),
        vault_dir: check.folder("vault.dir", file.vault.dir, defaults::VAULT_DIR),
        control_dir: check.folder("control.dir", file.control.dir, defaults::CONTROL_DIR),
    })
}
