//! Checks what the agent asks for, and begins an installation.

use std::fs::{self, DirBuilder, File};
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use update::{
    Attempt, InstallerStatus, Keys, Outcome, PACKAGE_BYTES_MAX, Places, Refusal, Request,
    SIGNATURE_BYTES_MAX, Signature, State, Statement, TRIALS_MAX,
};

use crate::folder::{self, Folder};
use crate::host::Host;
use crate::installation::{self, AgentBefore, Journal, Phase, Record};
use crate::{dpkg, spool, systemd};

/// Publishes which version is installed, and answers a request that is new.
pub(crate) fn check(places: &Places, trial_max: Duration) -> Result<()> {
    let folder = Folder::of(places);
    if folder.journal.exists() {
        // This program may be the one that is on trial.
        return systemd::ensure_trial_runs();
    }
    let _lock = folder.lock()?;
    let installed = dpkg::installed()?.statement;
    let (last, failures) =
        folder.record().map(|record| (record.status.last, record.failures)).unwrap_or_default();
    let mut record = Record { status: InstallerStatus { installed, last }, failures };
    // Otherwise the agent would stay on trial forever.
    if let Some(last) = record.status.last.as_mut().filter(|last| !last.outcome.state.is_final()) {
        last.outcome = Outcome::failed(State::Refused, "the installer's journal was removed at the site");
    }
    let request = spool::read_json::<Request>(&places.spool, Places::REQUEST);
    let is_new =
        |request: &Request| record.status.last.as_ref().is_none_or(|last| last.request != request.id);
    if let Some(request) = request.filter(is_new) {
        let begun = admit(places, &folder, &record).and_then(|new| {
            let journal = Journal {
                request: request.id,
                earlier: record.status.installed.clone(),
                new,
                trial_max,
                failures: record.failures.clone(),
                before: AgentBefore::default(),
                phase: Phase::Preparing,
            };
            installation::begin(&journal, &mut Host::new(places))
        });
        let Err(why) = begun else { return systemd::start_trial() };
        let outcome = Outcome::failed(State::Refused, format!("{why:#}"));
        record.status.last = Some(Attempt { request: request.id, outcome });
    }
    // First, since the disk may be full.
    folder::remove(&folder.trial)?;
    folder.publish(&record)
}

/// Returns the statement of the package, which is then in the installer's own folder.
fn admit(places: &Places, folder: &Folder, record: &Record) -> Result<Statement> {
    let keys = pinned_keys(places)?;
    let signature = match spool::read(&places.spool, Places::SIGNATURE, SIGNATURE_BYTES_MAX) {
        Err(error) if error.kind() == ErrorKind::NotFound => bail!(Refusal::Unsigned),
        Err(_) => bail!(Refusal::NotASignature),
        Ok(bytes) => Signature::parse(&bytes)?,
    };
    keys.know(&signature)?;
    let claim = signature.claim();
    claim.may_replace(&record.status.installed)?;
    let has_failed = record.failures.get(&claim.version).is_some_and(|failures| *failures >= TRIALS_MAX);
    ensure!(!has_failed, Refusal::FailedBefore(claim.version.clone()));

    // The agent can change its file at any moment, so only the copy is checked and installed.
    let package =
        spool::open(&places.spool, Places::PACKAGE, PACKAGE_BYTES_MAX).map_err(|error| {
            match error.kind() {
                ErrorKind::FileTooLarge => Refusal::TooLarge,
                _ => Refusal::Unreadable(error.to_string()),
            }
        })?;
    folder::remove(&folder.trial)?;
    DirBuilder::new().mode(0o700).create(&folder.trial).context("create a folder for the package")?;
    wire::durable::sync_folder_of(&folder.trial)?;
    folder::replace(&folder.new_package, package, 0o600)?;
    let signed = keys.verify(&signature, File::open(&folder.new_package)?)?;

    // Only now may dpkg look at it.
    let found = dpkg::statement_in(&folder.new_package)?;
    ensure!(found == signed, Refusal::OtherContent { signed: signed.to_string(), found: found.to_string() });
    Ok(signed)
}

/// Whoever can change the keys can become root.
fn pinned_keys(places: &Places) -> Result<Keys> {
    let keys = places.pinned_keys()?;
    let target = fs::canonicalize(&places.keys)?;
    for path in places.keys.ancestors().chain(target.ancestors()) {
        let metadata = fs::metadata(path)?;
        ensure!(
            metadata.uid() == 0 && metadata.mode() & 0o022 == 0,
            "the pinned keys don't count, because not only root can change {}; correct that with chown and chmod",
            path.display()
        );
    }
    Ok(keys)
}
