//! Checks what a daemon needs besides a valid configuration: matching certificates, and folders and ports
//! that it can use. `run` doesn't start if these checks fail, and `check` reports the same problems
//! beforehand.
//!
//! The checks don't create any files or folders.

pub mod database_log;
mod folder;
pub mod landlock;
mod user;

use std::net::{SocketAddr, TcpListener};
use std::path::Path;

use wire::text::format_error_chain;
use wire::transport::{Identity, IdentityError};

use crate::certificates;
use crate::config::{self, ConfigProblem, IdentityFiles, ValidationResult};

pub use folder::{check_writable, why_not_writable};
pub use user::DaemonUserArgs;

use user::become_user;

/// Problems found, with key and message.
#[derive(Debug, Default)]
pub struct StartupProblems {
    /// The daemon can't start.
    pub fatal: Vec<(&'static str, String)>,
    /// The daemon starts, but something doesn't work, for example because its certificate will be rejected.
    pub impaired: Vec<(&'static str, String)>,
    /// Something will stop working soon.
    pub upcoming: Vec<(&'static str, String)>,
}

/// For `run`: what prevents the start is a problem, everything else is logged.
pub fn run_startup_checks<T>(
    file: &Path,
    outcome: ValidationResult<T>,
    check_machine: impl FnOnce(&T) -> StartupProblems,
) -> ValidationResult<T> {
    let (config, warnings) = outcome?;
    let StartupProblems { fatal, impaired, .. } = check_machine(&config);
    problems(file, impaired).iter().for_each(|problem| tracing::error!("{problem}"));
    if fatal.is_empty() { Ok((config, warnings)) } else { Err(problems(file, fatal)) }
}

/// For `check`: everything that doesn't work, or has two meanings, is a problem.
pub fn run_all_checks<T>(
    file: &Path,
    outcome: ValidationResult<T>,
    check_machine: impl FnOnce(&T) -> StartupProblems,
) -> ValidationResult<T> {
    let (config, mut warnings) = outcome?;
    let StartupProblems { mut fatal, impaired, upcoming } = check_machine(&config);
    fatal.extend(impaired);
    warnings.extend(problems(file, upcoming));
    let mut found = problems(file, fatal);
    found.extend(warnings.iter().filter(|warning| warning.is_doubt).cloned());
    if found.is_empty() { Ok((config, warnings)) } else { Err(found) }
}

fn problems(file: &Path, found: Vec<(&'static str, String)>) -> Vec<ConfigProblem> {
    found.into_iter().map(|(key, message)| ConfigProblem::with_key(file, key, message)).collect()
}

/// Prints the result of `check`, run as the user of the daemon. `unit` is the name of its systemd unit.
/// Returns whether there are no problems.
pub fn report<T>(
    (file, unit): (&Path, &str),
    (user, json): (&DaemonUserArgs, bool),
    check: impl FnOnce() -> ValidationResult<T>,
) -> bool {
    let outcome = match become_user(user, unit, file) {
        Ok(()) => check(),
        Err(error) => Err(vec![ConfigProblem::with_key(file, "", format_error_chain(&*error))]),
    };
    config::report(&outcome, json)
}

/// Loads certificate, key and authority.
pub fn load_identity(files: &IdentityFiles) -> Result<Identity, IdentityError> {
    Identity::load(&files.ca, &files.certificate, &files.key)
}

/// Returns why certificate, key and authority can't be loaded, if so.
pub fn identity_problem(config_file: &Path, files: &IdentityFiles) -> Option<ConfigProblem> {
    let error = load_identity(files).err()?;
    Some(ConfigProblem::with_key(config_file, key_of(&error), error.to_string()))
}

/// Checks a daemon's certificate. `check_holder` fails if it belongs to another site or node. An agent with
/// an expired certificate still starts, because it can record.
pub fn check_identity(
    files: &IdentityFiles,
    check_holder: impl Fn(&Identity) -> Result<(), String>,
    found: &mut StartupProblems,
) {
    const KEY: &str = "identity.certificate";
    let identity = match load_identity(files) {
        Ok(identity) => identity,
        Err(error) => return found.fatal.push((key_of(&error), error.to_string())),
    };
    if let Err(why) = check_holder(&identity) {
        return found.fatal.push((KEY, why));
    }
    let now = wire::clock::wall();
    if let Err(error) = identity.check(now) {
        return found.impaired.push((KEY, error.to_string()));
    }
    let soon = certificates::daemon_certificates(&identity)
        .into_iter()
        .filter_map(|certificate| certificate.warning(now));
    found.upcoming.extend(soon.map(|warning| (KEY, warning)));
}

/// The configuration key of the file that is wrong.
fn key_of(error: &IdentityError) -> &'static str {
    match error {
        IdentityError::File { what: "authority", .. } => "identity.ca",
        IdentityError::File { what: "key", .. } | IdentityError::KeyMismatch { .. } => "identity.key",
        _ => "identity.certificate",
    }
}

/// Why HTTP can't be served on an address, if so. Don't call this while the daemon runs, since it uses the
/// address itself.
pub fn http_listen_error(listen: SocketAddr) -> Option<String> {
    let error = TcpListener::bind(listen).err()?;
    Some(format!("can't listen for HTTP on {listen}: {error}"))
}
