//! The site's configuration: a TOML file, overridden by environment variables, and all checks that need no network.
//!
//! 1. [`loader`] reads file and environment into a schema in which all keys are optional, and reports unknown keys and wrong types.
//! 2. [`site_check`] converts the schema to the typed configuration, and reports what is missing, out of range or contradictory.
//!    Nothing is validated later.
//!
//! All problems are reported at once if possible. Each message names the file or environment variable and the key, and says what to
//! do. Passwords are never printed.
//!
//! Keys have their unit as a suffix (`segment_s`, `fragment_ms`). All defaults are in [`defaults`].

pub mod defaults;
mod device_tokens;
#[cfg(test)]
mod disk_tests;
mod events;
mod fleet;
mod host_check;
#[cfg(test)]
mod input_tests;
#[cfg(test)]
mod module_tests;
mod modules_check;
mod pair;
mod paths_check;
mod retention_check;
mod schema;
mod site;
mod site_check;
#[cfg(test)]
mod standby_config_tests;
#[cfg(test)]
mod tests;
mod uplink_check;
mod windows_check;

use std::path::Path;

use service::config::check::Validator;
use service::config::{ValidationResult, keys, loader};
use service::reload::ReloadableConfig;

pub use device_tokens::DeviceToken;
pub(crate) use events::event_rule;
pub use fleet::{FleetConfig, StatedKeys};
pub use pair::PairConfig;
pub use schema::SITE_SECTIONS;
pub use sender::settings::{DailyWindow, RateAllowance, Restore, TrafficClass, TrafficClassLimit};
pub use service::config::HttpConfig;
pub use site::{
    ArchiveConfig, Budget, HostedSiteConfig, HubConnectionConfig, LoginHistory, SiteConfig, SiteDetails,
    UplinkConfig, UplinkPath, When,
};

/// The current configuration, which a reload replaces.
pub type RunningConfig = ReloadableConfig<SiteConfig>;

/// Loads and validates a site's configuration, using this process's environment variables. `Ok` may contain warnings.
pub fn load_site(file: &Path) -> ValidationResult<SiteConfig> {
    load_site_with_env(file, loader::environment())
}

/// Like [`load_site`], with the given environment variables.
pub fn load_site_with_env(
    file: &Path,
    env: impl Iterator<Item = (String, String)>,
) -> ValidationResult<SiteConfig> {
    load(file, env, |_| {})
}

/// Like [`load_site`], but a certificate, key, password or token that can't be read only enters [`SiteConfig::unusable_files`].
pub(crate) fn load_site_despite_unusable_files(file: &Path) -> ValidationResult<SiteConfig> {
    load(file, loader::environment(), Validator::tolerate_unusable_files)
}

fn load(
    file: &Path,
    env: impl Iterator<Item = (String, String)>,
    prepare: fn(&mut Validator),
) -> ValidationResult<SiteConfig> {
    let env: Vec<_> = env.collect();
    let (mut check, schema) = loader::load(file, env.iter().cloned()).into_validator();
    prepare(&mut check);
    match schema {
        Some(schema) => site_check::check(schema, &env, check),
        None => check.finish(None),
    }
}

/// The valid keys at `path`, for example `camera[0].stream[0]`; `""` is the top level.
pub fn site_config_keys(path: &str) -> &'static [&'static str] {
    keys::known::<schema::SiteFile>(&keys::parse(path))
}
