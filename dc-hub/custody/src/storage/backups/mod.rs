//! Backs the hub up to its store, for `dc-hub rebuild`. `storage.backup_status()` says how that goes.
//!
//! Every full node writes backups of its own. So none depends on a leader, and each node's files are among them.
//!
//! | module | content |
//! |---|---|
//! | [`names`] | their names, and which are kept |
//! | `content` | what is in one |
//! | `comparison` | whether the control log lacks what a backup has |
//! | `audit_copies` | the audit log, which is too large for that |

pub mod audit_copies;
mod comparison;
pub mod content;
pub mod names;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use api::status::{StoreFailure, StoreJob};
use cluster::NodeContext;
use cluster::config::{HubConfig, RunningConfig};
use cluster::issuers::Issuers;
use control_log::ControlLog;
use decide::control::{ControlState, SiteRecord};
use decide::epoch::Generation;
use service::workers::Worker;
use store::{Bucket, Store, StoreError};
use wire::UnixMicros;
use wire::text::format_error_chain;

use super::{Storage, keys};
use audit_copies::AuditCopier;
use content::{Backup, NodeFiles};
use names::BackupName;

/// Also the least time between two backups.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// While a large hub keeps changing, a backup waits this many times as long as the last one took to encode, up to [`PAUSE_MAX`].
const PAUSE_FACTOR: u32 = 10;
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// A large hub advances some mark of expiry every second.
const AFTER_EXPIRY: Duration = Duration::from_secs(10);
/// For all other changes of the control log, and for the audit log.
const AFTER_ANY_CHANGE: Duration = Duration::from_secs(300);
const AT_THE_LATEST: Duration = Duration::from_secs(3600);
/// A store that refuses deletions must not get a backup every few seconds.
const AFTER_FLAW: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// Longer than [`PAUSE_MAX`].
const AWAITED_MAX: Duration = Duration::from_secs(15);
const DELETIONS_MAX: usize = 32;

/// Fails if a hub that was rebuilt or restored later uses the store. Its holds are unknown here, so nothing may be deleted.
pub async fn check_generation(store: &Store, state: &ControlState) -> Result<(), StoreError> {
    match generations(store.bucket(), |other| names::supersedes(other, state.generation())).await?.is_empty()
    {
        true => Ok(()),
        false => Err(StoreError::Superseded { store: store.bucket().url().to_owned() }),
    }
}

/// Those of the wanted ones that have written a backup.
pub async fn generations(
    bucket: &Bucket,
    is_wanted: impl Fn(Generation) -> bool,
) -> Result<Vec<Generation>, StoreError> {
    let mut found = Vec::new();
    for folder in bucket.folders(names::FOLDER).await? {
        // Some servers go on listing a folder whose objects are all hidden.
        if let Some(generation) = names::parse_generation(&folder).filter(|one| is_wanted(*one))
            && !bucket.list(&format!("{}/{folder}", names::FOLDER), None).await?.is_empty()
        {
            found.push(generation);
        }
    }
    Ok(found)
}

/// The latest first.
pub async fn list(bucket: &Bucket) -> Result<Vec<BackupName>, StoreError> {
    let listed = bucket.list(names::FOLDER, None).await?;
    let mut all: Vec<_> = listed.iter().filter_map(|object| BackupName::parse(&object.name)).collect();
    all.sort_unstable_by(|a, b| b.cmp(a));
    Ok(all)
}

impl Storage {
    /// This node's backups. A failure stays until one has succeeded.
    pub fn backup_status(&self) -> StoreJob {
        self.shared.backup.lock().clone()
    }

    /// Waits for a backup of a state that is wanted, but not while backups fail, and no longer than [`AWAITED_MAX`].
    pub(crate) async fn await_backup(&self, is_wanted: impl Fn(&ControlState) -> bool) {
        let is_written = || self.shared.backed_up.lock().as_ref().is_some_and(|last| is_wanted(&last.state));
        let began = wire::clock::now();
        while !is_written() && self.backup_status().failure.is_none() && began.elapsed() < AWAITED_MAX {
            tokio::time::sleep(CHECK_INTERVAL / 20).await;
        }
    }

    /// All changes of substance that this node had applied by then are in a backup. 0 before its first one.
    pub fn backed_up_until(&self) -> UnixMicros {
        let mut last = self.shared.backed_up.lock();
        let Some(last) = last.as_mut() else { return UnixMicros(0) };
        let (now, state) = (wire::clock::wall(), self.log.state());
        if Arc::ptr_eq(&last.state, &state) || !differs_in_substance(&last.state, &state) {
            *last = BackedUp { state, until: now };
        }
        last.until
    }
}

/// The last backup that was written, whatever has failed since.
pub(super) struct BackedUp {
    /// The same in substance as the backup's.
    state: Arc<ControlState>,
    /// A time at which the control log had nothing of substance that the backup lacks.
    until: UnixMicros,
}

pub struct Backups {
    storage: Storage,
    log: ControlLog,
    issuers: Arc<Issuers>,
    config: RunningConfig,
    config_file: PathBuf,
    audit_dir: PathBuf,
}

/// What the last backup has.
struct Saved {
    at: Instant,
    state: Arc<ControlState>,
    config: Arc<HubConfig>,
    /// What went wrong although it was written.
    flaw: Option<String>,
    /// The least time until the next.
    pause: Duration,
}

impl Backups {
    pub fn start(
        node: &NodeContext,
        storage: Storage,
        issuers: Arc<Issuers>,
        config_file: PathBuf,
        audit_dir: PathBuf,
    ) {
        if node.config.now().store.is_some() {
            let (log, config) = (node.log.clone(), node.config.clone());
            let backups = Self { storage, log, issuers, config, config_file, audit_dir };
            node.workers.keep_running("backups to the store", backups, |backups, worker| {
                Box::pin(backups.run(worker))
            });
        }
    }

    async fn run(&self, worker: &Worker) {
        let (mut saved, mut audit_copied) = (None, None);
        loop {
            let store = self.storage.ready().await;
            let failure = self.do_what_is_due(&store, &mut saved, &mut audit_copied).await.err();
            let pause = if saved.is_none() { RETRY_INTERVAL } else { CHECK_INTERVAL };
            self.report(failure.map(|error| format_error_chain(&*error)));
            drop(store);
            worker.rest(pause).await;
        }
    }

    fn report(&self, failure: Option<String>) {
        let mut job = self.storage.shared.backup.lock();
        let since_us = job.failure.as_ref().map_or_else(wire::clock::wall, |failure| failure.since_us);
        if let (Some(why), None) = (&failure, &job.failure) {
            tracing::error!(why, "can't back up the hub to its store; trying again");
        }
        job.failure = failure.map(|why| StoreFailure { since_us, why });
    }

    /// A step that fails stays due, so the result is an error until all have succeeded.
    async fn do_what_is_due(
        &self,
        store: &Store,
        saved: &mut Option<Saved>,
        audit_copied: &mut Option<Instant>,
    ) -> Result<()> {
        self.storage.compare_with_backup(store).await?;
        let began = wire::clock::wall();
        let (at, state, config) = (wire::clock::now(), self.log.state(), self.config.now());
        let mut now = Saved { at, state, config, flaw: None, pause: Duration::ZERO };
        let is_doubted = self.storage.shared.is_backup_due.swap(false, std::sync::atomic::Ordering::Relaxed);
        if is_doubted || saved.as_ref().is_none_or(|saved| is_due(saved, &now)) {
            *audit_copied = None;
            *saved = None;
            self.back_up(store, &mut now, began).await?;
            *saved = Some(now);
        }
        if audit_copied.is_none_or(|at| at.elapsed() >= AFTER_ANY_CHANGE) {
            let (bucket, keyring, keep) = (store.bucket(), store.keyring(), self.config.now().audit_keep);
            let copier = AuditCopier {
                bucket,
                keyring: &keyring,
                dir: &self.audit_dir,
                me: self.config.now().control.node,
                keep,
            };
            store.check_marker().await?;
            *audit_copied = copier
                .copy(wire::clock::trusted(), self.log.state().deletion_permit())
                .await
                .context("copy the audit log")?
                .then(wire::clock::now);
        }
        saved.as_ref().and_then(|saved| saved.flaw.as_ref()).map_or(Ok(()), |flaw| Err(anyhow!("{flaw}")))
    }

    /// Sets its [flaw](Saved::flaw) and [pause](Saved::pause).
    async fn back_up(&self, store: &Store, now: &mut Saved, began: UnixMicros) -> Result<()> {
        let (time, log) = (wire::clock::wall(), self.log.export_for_sealing());
        let (bucket, keyring) = (store.bucket(), store.keyring());
        let state = log.state.clone();
        store.check_marker().await?;
        check_generation(store, &state).await?;
        let (generation, index) = (state.generation(), state.at().map_or(0, |at| at.index));
        let name = BackupName { generation, index, time, node: log.node };
        let (config, file, issuers) = (now.config.clone(), self.config_file.clone(), self.issuers.clone());
        let seal = move || {
            // An issuer that can't be read is a problem of its own.
            let (files, left_out) = NodeFiles::read(&config, &file, issuers.own().unwrap_or_default());
            Backup { log, files }.seal(name, &keyring).map(|object| (object, left_out))
        };
        let sealing = wire::clock::now();
        let (object, left_out) = tokio::task::spawn_blocking(seal).await??;
        now.pause = PAUSE_MAX.min(PAUSE_FACTOR * wire::clock::since(sealing));
        bucket.put(&name.to_string(), object.into()).await?;
        self.storage.shared.backup.lock().done_us = Some(name.time);
        {
            let mut last = self.storage.shared.backed_up.lock();
            let until = last.as_ref().map_or(began, |last| last.until.max(began));
            *last = Some(BackedUp { state: now.state.clone(), until });
        }
        let untidy = tidy(store, &state, name).await.err().map(|error| format_error_chain(&*error));
        now.flaw = left_out.map(|why| format!("it lacks a file, since {why}")).or(untidy);
        Ok(())
    }
}

/// After the backup `latest` was written.
async fn tidy(store: &Store, state: &ControlState, latest: BackupName) -> Result<()> {
    let (bucket, record) = (store.bucket(), state.store().context("the hub has no store")?);
    keys::repair_copies(bucket, record, store.keyring().keys(), keys::Compare::Sizes).await?;
    // An older backup may have what a restored log lacks.
    let Some(permit) = state.deletion_permit() else { return Ok(()) };
    let is_of_present_node = |backup: &BackupName| {
        backup.generation == latest.generation
            && state.nodes().get(&backup.node).is_none_or(|node| !node.removed)
    };
    let superfluous =
        names::superfluous(list(bucket).await?, latest, is_of_present_node, wire::clock::trusted());
    for old in superfluous.iter().take(DELETIONS_MAX) {
        bucket.destroy(&old.to_string(), permit).await.context("delete an old backup")?;
    }
    Ok(())
}

fn is_due(saved: &Saved, now: &Saved) -> bool {
    let (before, state, age) = (&saved.state, &now.state, now.at.duration_since(saved.at));
    if age < saved.pause {
        return false;
    }
    let interval = if saved.flaw.is_some() { AFTER_FLAW } else { AT_THE_LATEST };
    if age >= interval || !Arc::ptr_eq(&saved.config, &now.config) {
        return true;
    }
    let has_expired = || state.sites().keys().any(|site| before.expiry(site) != state.expiry(site));
    before.at() != state.at()
        && (age >= AFTER_ANY_CHANGE
            || differs_in_substance(before, state)
            || (age >= AFTER_EXPIRY && has_expired()))
}

/// In something that people have decided, and that sites wouldn't tell a rebuilt hub again.
///
/// Accounts differ even if their change was undone: a backup from the time in between has the token that is gone again, and
/// only a newer state takes it out.
pub fn differs_in_substance(before: &ControlState, now: &ControlState) -> bool {
    let is_same_site = |before: &SiteRecord, now: &SiteRecord| {
        (&before.holds, &before.spared_holds) == (&now.holds, &now.spared_holds)
            && (before.revoked, before.revoked_until, &before.removed)
                == (now.revoked, now.revoked_until, &now.removed)
            && before.config_version() == now.config_version()
    };
    let is_same = before.sites().keys().eq(now.sites().keys())
        && before.sites().values().zip(now.sites().values()).all(|(before, now)| is_same_site(before, now))
        && (before.generation(), before.deletion_suspended()) == (now.generation(), now.deletion_suspended())
        && (before.nodes(), before.hosts(), before.store()) == (now.nodes(), now.hosts(), now.store())
        && Arc::ptr_eq(before.accounts(), now.accounts())
        && before.encryption() == now.encryption()
        && (before.issuers(), before.joins()) == (now.issuers(), now.joins())
        && (before.storage(), before.retention_rules()) == (now.storage(), now.retention_rules())
        && before.review() == now.review()
        && before.shorten_after() == now.shorten_after()
        && before.waits().waiting.keys().eq(now.waits().waiting.keys())
        && before.cases().revision() == now.cases().revision()
        && before.fleet().revision() == now.fleet().revision()
        && before.camera_catalogs() == now.camera_catalogs();
    !is_same
}

#[cfg(test)]
mod tests {
    use access::{AccountCommand, ApiToken, Scope, SecretHash, UserName};
    use decide::control::{ControlCommand, LogPosition};

    use super::*;

    #[test]
    fn a_token_that_came_and_went_is_a_change_of_substance() {
        let before = ControlState::default();
        let (mut state, name) = (before.clone(), || UserName::new("eve").unwrap());
        let at = |index| LogPosition { index, term: decide::Term(1), time: UnixMicros(1) };
        let _ = state.apply(at(1), &ControlCommand::Unfreeze { sites: Default::default(), by: None });
        assert!(!differs_in_substance(&before, &state));

        let token = ApiToken {
            hash: SecretHash::of("secret"),
            grants: Vec::new(),
            expires: UnixMicros(1_000_000),
            created_by: "root".into(),
            posts_events: Some(Scope::All),
        };
        let commands = [
            AccountCommand::CreateToken { name: name(), token },
            AccountCommand::RemoveToken { name: name() },
        ];
        for (index, command) in (2..).zip(commands) {
            state.apply(at(index), &ControlCommand::Accounts(command)).unwrap();
        }
        assert_eq!(before.accounts(), state.accounts());
        assert!(differs_in_substance(&before, &state));
    }
}
