//! Restores a control log from a backup after most of its nodes were lost.
//!
//! The restoring node needs an id that was never used. It is alone in the new log, and the other nodes are
//! added again. Everything after the backup is lost, so epochs begin above all earlier ones, and vaults
//! delete nothing until an operator has checked the holds.

use std::path::Path;

use anyhow::{Context, ensure};
use control_log::{LogBackup, restore as write};
use decide::control::NodeRole;
use decide::epoch::Generation;
use store::{Bucket, StoreSettings};

use crate::config::HubConfig;
use crate::node::control_log_marker;
use crate::storage::backups;

/// Creates the control log of this node from the backup `from`, or an empty one. Returns a message for the
/// operator.
pub fn restore(config: &HubConfig, from: Option<&Path>) -> anyhow::Result<String> {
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
    // Sites report any higher epoch themselves (`ControlCommand::ReportForeignEpoch`).
    let (seen, chance) = (generation_in_store(config, &export), wire::clock::seed());
    std::fs::create_dir_all(&control.dir).with_context(|| format!("make {}", control.dir.display()))?;
    write(control.dir.clone(), &export, (node, own), seen, (wire::clock::wall(), chance))
        .context("restore the control log (control.node must be an id that was never used)")?;
    note_last_known_time(config, export.state.at().map(|last| last.time))?;
    // The operator has decided that this log belongs to the vault.
    control_log_marker::unbind_vault(&config.vault.dir)?;
    let what = match export.state.at() {
        None => "without holds and revocations: revoke sites again if necessary".to_owned(),
        Some(at) => format!(
            "from log entry {} as exported by {}, with {} sites",
            at.index,
            export.members.get(&export.node).map_or("a node", |member| member.name.as_str()),
            export.state.sites().len()
        ),
    };
    Ok(format!(
        "{name} is now the only voter, as node {}, {what}. Start it, add the other nodes with new ids, check the holds, then run `holdfast resume-deletion`",
        node.0
    ))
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
