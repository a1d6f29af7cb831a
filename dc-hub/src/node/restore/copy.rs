//! Keeps a part of the control log's state in the vault's folder, so that a restore finds it if `control.dir` is lost or emptied.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use control_log::{ControlLog, LogBackup};
use custody::storage::backups::differs_in_substance;
use decide::NodeId;
use decide::control::ControlState;
use service::workers::Worker;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use wire::durable;

/// A [`LogBackup`] of [`ControlState::for_later_restore`], compressed with zstd.
const FILE: &str = "control-copy.zst";
/// While a large hub keeps changing, it pauses this many times as long as it has worked, up to [`PAUSE_MAX`].
const PAUSE_FACTOR: u32 = 10;
const PAUSE_MAX: Duration = Duration::from_secs(10);

pub(super) fn path(vault: &Path) -> PathBuf {
    vault.join(FILE)
}

pub(super) fn read(vault: &Path) -> Result<Option<Arc<ControlState>>> {
    let file = match File::open(path(vault)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file?,
    };
    let mut text = String::new();
    zstd::Decoder::new(file)?.take(input::file::BACKUP.bytes()).read_to_string(&mut text)?;
    Ok(Some(LogBackup::from_json(&text)?.state))
}

pub(super) fn remove(vault: &Path) -> io::Result<()> {
    fs::remove_file(path(vault)).or_else(|error| match error.kind() {
        io::ErrorKind::NotFound => Ok(()),
        _ => Err(error),
    })
}

fn write(vault: &Path, node: NodeId, state: &ControlState) -> Result<()> {
    let (version, state) = (state.format().into(), Arc::new(state.for_later_restore()));
    let text = serde_json::to_string(&LogBackup { version, state, ..LogBackup::empty(node) })?;
    let mut encoder = zstd::Encoder::new(Vec::new(), 1)?;
    encoder.include_checksum(true)?;
    io::copy(&mut text.as_bytes(), &mut encoder)?;
    Ok(durable::replace_private(&path(vault), &encoder.finish()?)?)
}

/// A node that is catching up leaves a later copy alone.
fn is_due(saved: Option<&ControlState>, state: &ControlState) -> bool {
    let follows =
        |saved: &ControlState| state.progress() > saved.progress() && differs_in_substance(saved, state);
    state.at().is_some() && saved.is_none_or(|saved| saved.is_of_another_log_than(state) || follows(saved))
}

/// Writes the copy whenever people have changed something, and once more at `stop`.
pub(crate) async fn keep(log: ControlLog, me: NodeId, vault: PathBuf, worker: Worker) {
    let stop = worker.stop_token();
    let (mut entries, folder) = (log.follow(), vault.clone());
    // One that can't be read is replaced.
    let mut saved = spawn_blocking(move || read(&folder).ok().flatten()).await.unwrap_or_default();
    loop {
        let (is_last, began, state) = (stop.is_cancelled(), wire::clock::now(), log.state());
        if is_due(saved.as_deref(), &state) {
            let (folder, written) = (vault.clone(), state.clone());
            let outcome = spawn_blocking(move || write(&folder, me, &written)).await;
            match outcome.map_err(anyhow::Error::from).flatten() {
                Ok(()) => saved = Some(state),
                Err(error) => worker.retry(format!("can't write {}: {error:#}", path(&vault).display())),
            }
        }
        if is_last {
            return;
        }
        let next = async {
            sleep(PAUSE_MAX.min(PAUSE_FACTOR * wire::clock::since(began))).await;
            entries.latest().await; // never closed, since `log` has the feed
        };
        stop.run_until_cancelled(worker.rest_until(next)).await;
    }
}
