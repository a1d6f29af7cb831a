//! Fuzz targets for the TOML configuration files.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::OnceLock;

use cluster::config::load_hub_with_env;
use service::config::ValidationResult;
use site_agent::config::load_site_with_env;

pub(crate) fn site(input: &[u8]) -> bool {
    written(input).is_some_and(|file| is_good(&load_site_with_env(&file, std::iter::empty())))
}

pub(crate) fn hub(input: &[u8]) -> bool {
    written(input).is_some_and(|file| is_good(&load_hub_with_env(&file, std::iter::empty())))
}

/// Ignores `identity.*` errors, because the certificate files don't exist.
fn is_good<T>(outcome: &ValidationResult<T>) -> bool {
    outcome.as_ref().map_or_else(|found| found.iter().all(|one| one.key.starts_with("identity.")), |_| true)
}

/// Writes the input to a reused temporary file.
fn written(input: &[u8]) -> Option<PathBuf> {
    static DIR: OnceLock<Option<tempfile::TempDir>> = OnceLock::new();
    let file = DIR.get_or_init(|| tempfile::tempdir().ok()).as_ref()?.path().join("config.toml");
    std::fs::write(&file, input).ok()?;
    // A file with passwords must be readable only by its owner.
    std::fs::set_permissions(&file, Permissions::from_mode(0o600)).ok()?;
    Some(file)
}
