//! Reads the keys and backups in a store. It writes nothing there.

use std::collections::BTreeSet;

use anyhow::{Context, Result, bail, ensure};
use control_log::{ExportError, LogBackup};
use custody::storage::backups::content::{Backup, NodeFiles};
use custody::storage::backups::names::BackupName;
use custody::storage::{backups, keys};
use decide::control::ControlState;
use decide::epoch::Generation;
use enroll::recovery_key::RecoveryKey;
use store::{Bucket, Keyring, MARKER, StoreError};

pub(super) struct Source {
    /// It can be read also if its marker is lost.
    pub bucket: Bucket,
    /// With all keys in the store, also those that are newer than the backup.
    pub keyring: Keyring,
    pub name: BackupName,
    pub log: LogBackup,
    /// From the last backup of each node that was a member then, by their ids. At least one.
    pub nodes: Vec<NodeFiles>,
    /// The highest in the store.
    pub generation: Generation,
    pub warnings: Vec<String>,
}

impl Source {
    /// A later state may know the order of more keys than the backup does.
    pub(super) fn order_keys_as_in(&mut self, state: &ControlState) -> Result<()> {
        let record = state.store().context("the backup is of a hub without a store")?;
        let keys = keys::in_order(record, self.keyring.keys().to_vec())?;
        self.keyring =
            Keyring::new(self.keyring.installation().to_owned(), keys).context("there is no key")?;
        Ok(())
    }
}

/// Takes the latest backup that isn't damaged, unless one is `wanted`.
pub(super) async fn read(bucket: &Bucket, recovery: &RecoveryKey, wanted: Option<&str>) -> Result<Source> {
    let (url, recovery) = (bucket.url(), recovery.opening_key());
    let unordered = keys::recover(bucket, &recovery).await?;
    let (installation, found) = (unordered.installation().to_owned(), unordered.keys().to_vec());
    let mut warnings = Vec::new();
    let is_marked = match bucket.check_marker(&installation).await {
        Ok(()) => true,
        Err(StoreError::NoMarker { .. } | StoreError::Damaged(_) | StoreError::OtherInstallation { .. }) => {
            false
        }
        Err(error) => return Err(error.into()),
    };
    if !is_marked {
        warnings.push(format!(
            "{MARKER} is missing or damaged in the store {url}. If the store is a copy, make sure that it is complete. The hub \
             uses it once you have repeated `holdfast store init` with this recovery key"
        ));
    }
    let bucket = if is_marked { bucket.clone() } else { bucket.unmarked() };
    let mut names = backups::list(&bucket).await?;
    ensure!(!names.is_empty(), "the store {url} has no backup of a hub in hub/");
    if let Some(wanted) = wanted {
        let wanted = input::pasted::trim(wanted);
        let at = names.iter().position(|name| name.to_string().ends_with(wanted));
        names.drain(
            ..at.with_context(|| format!("the store {url} has no such backup; the latest is {}", names[0]))?,
        );
    }

    let (mut latest, mut nodes) = (None::<(BackupName, LogBackup)>, Vec::new());
    let mut read = BTreeSet::new();
    for name in names {
        let is_removed = |log: &LogBackup| log.state.nodes().get(&name.node).is_none_or(|node| node.removed);
        if read.contains(&name.node) || latest.as_ref().is_some_and(|(_, log)| is_removed(log)) {
            continue;
        }
        match Backup::open(name, &bucket.get(&name.to_string()).await?, &unordered, &recovery) {
            Ok(Backup { log, files }) => {
                latest.get_or_insert((name, log));
                read.insert(name.node);
                nodes.push((name.node, files));
            }
            Err(error) if error.is::<ExportError>() || (wanted.is_some() && latest.is_none()) => {
                return Err(error.context(format!("can't use {name}")));
            }
            Err(_) if latest.is_some() => {}
            Err(error) => warnings.push(format!(
                "an earlier backup is used, which may lack holds, accounts and revocations: {name} can't be read ({error:#})"
            )),
        }
    }
    let Some((name, log)) = latest else { bail!("all backups in the store {url} are damaged") };
    let record = log.state.store().context("the backup is of a hub without a store")?;
    let keyring = Keyring::new(installation, keys::in_order(record, found)?).context("there is no key")?;
    // A node may have backed up its own removal.
    nodes.sort_by_key(|(node, _)| (log.state.nodes().get(node).is_none_or(|known| known.removed), *node));
    let generation = backups::generations(&bucket, |_| true).await?.into_iter().max().unwrap_or_default();
    Ok(Source {
        bucket,
        keyring,
        name,
        log,
        nodes: nodes.into_iter().map(|(_, files)| files).collect(),
        generation,
        warnings,
    })
}
