//! Restores a control log from a backup after most of its nodes were lost.
//!
//! The restoring node needs an id that was never used. It is alone in the new log, and the other nodes are
//! added again. What came after the backup may be lost, so epochs begin above all earlier ones, vaults
//! delete nothing until an operator has checked the holds, and the status asks for a review of who has access.
//!
//! | module | content |
//! |---|---|
//! | `newer` | adds what closes or keeps from states that are newer than the backup |
//! | `copy` | keeps such a state in the vault's folder |

pub(super) mod copy;
pub(super) mod newer;

use std::path::Path;

use anyhow::{Context, ensure};
use cluster::config::HubConfig;
use control_log::{LogBackup, ReplacedLog, restore_and_apply};
use custody::storage::{backups, keys};
use decide::control::review::ReviewCause;
use decide::control::{ControlState, HostKind, NodeRole};
use decide::epoch::Generation;
use store::{Bucket, StoreSettings};

use crate::node::{control_log_marker, startup};
use newer::Newer;

pub(super) const NEWER_IS_IGNORED: &str = "newer state is ignored, as asked";

/// Creates the control log of this node from the backup `from`, or an empty one. Returns a message for the
/// operator.
pub fn restore(config: &HubConfig, from: Option<&Path>, ignores_newer: bool) -> anyhow::Result<String> {
    let control = &config.control;
    let export = match from {
        None => LogBackup::empty(control.node),
        Some(from) => {
            let text = input::file::read_text(from, input::file::BACKUP)
                .with_context(|| format!("read {}", from.display()))?;
            LogBackup::from_json(&text).with_context(|| format!("understand {}", from.display()))?
        }
    };
    ensure!(control.role == NodeRole::Full, "a witness can't restore the control log: use a full node");
    check_store_is_known(config, &export)?;
    let own = control.members.get(&control.node).context("control.member names this node")?.clone();
    let (name, node) = (own.name.clone(), control.node);
    let replaced = ReplacedLog::open(&control.dir, node)
        .context("open the control log that is to be replaced (stop the node, or move a damaged log away)")?;
    let mut newer = Newer::default();
    match ignores_newer {
        true => newer.doubt(NEWER_IS_IGNORED),
        false => find_newer(config, &export.state, replaced.as_ref(), &mut newer),
    }
    let completed = newer.add_to(&export, ReviewCause::Restored);
    check_name(&completed.log.state, &name)?;
    let aside = replaced.as_ref().map(|log| {
        format!("The replaced log is in {}. Delete it once the hub works.\n", log.aside().display())
    });
    // Sites report any higher epoch themselves (`ControlCommand::ReportForeignEpoch`).
    let (seen, chance) = (generation_in_store(config, &export), (wire::clock::wall(), wire::clock::seed()));
    std::fs::create_dir_all(&control.dir).with_context(|| format!("make {}", control.dir.display()))?;
    let (place, further) = ((control.dir.clone(), replaced), std::slice::from_ref(&completed.review));
    restore_and_apply(place, &completed.log, (node, own), seen, chance, further)
        .context("restore the control log (control.node must be an id that was never used)")?;
    note_last_known_time(config, export.state.at().map(|last| last.time))?;
    // The operator has decided that this log belongs to the vault.
    control_log_marker::unbind_vault(&config.vault.dir)?;
    if ignores_newer {
        let vault = &config.vault.dir;
        copy::remove(vault).with_context(|| format!("delete {}", copy::path(vault).display()))?;
    }
    let what = match export.state.at() {
        None => "without a backup".to_owned(),
        Some(at) => format!(
            "from log entry {} as exported by {}, with {} sites",
            at.index,
            export.members.get(&export.node).map_or("a node", |member| member.name.as_str()),
            completed.log.state.sites().len()
        ),
    };
    Ok(format!(
        "{name} is now the only voter, as node {}, {what}:\n{}{}Start it, and run `holdfast review`. Add the other nodes with new ids, \
         check the holds, then run `holdfast resume-deletion`",
        node.0,
        completed.describe(),
        aside.unwrap_or_default()
    ))
}

/// Nothing here prevents the restore, since standbys need the log.
fn find_newer(config: &HubConfig, backup: &ControlState, replaced: Option<&ReplacedLog>, newer: &mut Newer) {
    let replaced = replaced.map(ReplacedLog::state).transpose().map_err(anyhow::Error::from);
    newer.consider("the replaced control log".to_owned(), replaced);
    newer.consider(copy::path(&config.vault.dir).display().to_string(), copy::read(&config.vault.dir));
    if backup.store().is_some()
        && let Err(error) = find_in_store(config, backup, newer)
    {
        newer.doubt(format!("nothing is added from the store: {error:#}"));
    }
}

fn find_in_store(config: &HubConfig, backup: &ControlState, newer: &mut Newer) -> anyhow::Result<()> {
    let bucket = Bucket::open(config.store.as_ref().context("the configuration has no [store]")?)?;
    let identity = startup::node_identity(config).map_err(anyhow::Error::msg)?;
    // The latest state has the most keys.
    let states = newer.states();
    let states = states.iter().map(AsRef::as_ref).chain([backup]);
    let keyring = states
        .filter(|state| !state.is_of_another_log_than(backup))
        .find_map(|state| keys::open_keyring(state, config.control.node, &identity).ok().flatten())
        .context("this node's certificate opens none of its keys. `dc-hub rebuild` opens them with the recovery key")?;
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        bucket.check_marker(keyring.installation()).await?;
        newer.look_in_store(&bucket, &keyring, backup).await
    })
}

/// Sites never talk to a revoked name again.
pub(super) fn check_name(state: &ControlState, name: &str) -> anyhow::Result<()> {
    let host = state.hosts().iter().find(|(host, _)| host.as_str() == name).map(|(_, host)| host);
    let is_free = host.is_none_or(|host| !host.revoked && matches!(host.spec.kind, HostKind::Node(_)));
    ensure!(is_free, "the name {name} is revoked or belongs to a site: set another hub.name");
    Ok(())
}

/// The new log's own entries have this machine's time, which nothing has checked yet.
pub(super) fn note_last_known_time(config: &HubConfig, time: Option<wire::UnixMicros>) -> anyhow::Result<()> {
    let (Some(time), vault) = (time, &config.vault.dir) else { return Ok(()) };
    service::clock::note_last_known_time(vault, time).with_context(|| format!("write to {}", vault.display()))
}

/// A log without the store's keys could never use it again. A store that is down must not prevent the restore, since standbys
/// need the log.
fn check_store_is_known(config: &HubConfig, export: &LogBackup) -> anyhow::Result<()> {
    let (Some(settings), None) = (&config.store, export.state.store()) else { return Ok(()) };
    match generations(settings, None) {
        Ok(found) => ensure!(
            found.is_empty(),
            "a hub has used the store {}, and this control log wouldn't have its keys: use `dc-hub rebuild`, or a backup \
             from after `holdfast store init`",
            settings.url
        ),
        Err(error) => eprintln!(
            "warning: {error:#}. If the hub has used this store, only `dc-hub rebuild` opens it again"
        ),
    }
    Ok(())
}

/// The new generation must be above those in the store, or the hub would take itself for superseded.
fn generation_in_store(config: &HubConfig, export: &LogBackup) -> Generation {
    let (Some(settings), Some(record)) = (&config.store, export.state.store()) else {
        return Generation::default();
    };
    let found = generations(settings, Some(&record.installation)).unwrap_or_else(|error| {
        eprintln!(
            "warning: {error:#}. If the hub was restored or rebuilt since this backup, it will delete nothing"
        );
        Vec::new()
    });
    found.into_iter().max().unwrap_or_default()
}

/// Those that have written a backup, of this installation or of any.
fn generations(settings: &StoreSettings, installation: Option<&str>) -> anyhow::Result<Vec<Generation>> {
    let bucket = Bucket::open(settings)?;
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let found = backups::generations(&bucket.unmarked(), |_| true).await?;
        match installation {
            Some(installation) => bucket.check_marker(installation).await?,
            // An unmounted folder looks like an unused one.
            None if found.is_empty() => drop(bucket.installation().await?),
            None => {}
        }
        anyhow::Ok(found)
    })
}
