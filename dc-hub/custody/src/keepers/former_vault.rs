//! What this node's vault has, written down beside the control log, in a hub without an object store.
//!
//! A node that starts with another vault, such as an empty one, knows by this what it has lost and what had expired. It notes the
//! loss in the log, and doesn't take expired footage back from the sites.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use archive::VaultArchive;
use decide::control::ControlCommand;
use decide::control::losses::{ForgottenTime, LossCommand};
use serde::{Deserialize, Serialize};
use service::workers::Worker;
use wire::{SiteId, StreamId, UnixMicros, VaultId};

use super::inventory::LedgerInventory;
use super::{Keepers, NOT_COMMITTED, oldest};

/// In `control.dir`.
const FILE: &str = "own-vault.zst";
/// Footage that has expired within this time before the vault is lost may come back, until it expires again.
const SAVE_INTERVAL: Duration = Duration::from_secs(2);
/// A large vault is written down less often. The time that this takes is no measure of its size, since one stall of a busy machine
/// would leave a small vault unwritten for a minute.
const PAUSE_PER_LEDGER: Duration = Duration::from_millis(1);
const SAVE_INTERVAL_MAX: Duration = Duration::from_secs(60);

/// What a vault had at one time.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Contents {
    /// The start of the oldest footage of each site.
    since: BTreeMap<SiteId, UnixMicros>,
    /// The streams of each site.
    streams: BTreeMap<SiteId, BTreeSet<StreamId>>,
    /// The ledgers of each site of which footage is deleted.
    deleted: BTreeMap<SiteId, Vec<LedgerInventory>>,
}

/// A vault that this node has had before its present one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct FormerVault {
    contents: Contents,
    /// When the node started without it.
    until: UnixMicros,
}

/// The content of the file.
#[derive(Serialize, Deserialize)]
struct Record {
    vault: VaultId,
    contents: Contents,
    former: Option<FormerVault>,
}

pub(super) fn file_in(control_dir: &Path) -> PathBuf {
    control_dir.join(FILE)
}

impl FormerVault {
    /// Returns `None` if the node has never had another vault than `archive`, or the file can't be read. A vault that has lost
    /// only its index has a new id too, but still its footage.
    pub(super) fn load(file: &Path, archive: &VaultArchive) -> Option<Self> {
        let text = std::fs::File::open(file).and_then(zstd::decode_all).ok()?;
        let record: Record = serde_json::from_slice(&text).ok()?;
        match record.vault == archive.identity().0 || archive.is_index_lost() {
            true => record.former,
            false => Some(Self { contents: record.contents, until: wire::clock::wall() }),
        }
    }

    pub(super) fn streams(&self, site: &SiteId) -> impl Iterator<Item = &StreamId> {
        self.contents.streams.get(site).into_iter().flatten()
    }

    /// Returns the ledgers of a site of which it had deleted footage.
    pub(super) fn deleted(&self, site: &SiteId) -> Vec<LedgerInventory> {
        self.contents.deleted.get(site).cloned().unwrap_or_default()
    }
}

impl Contents {
    /// Reads this node's index, so it blocks.
    fn of(keepers: &Keepers) -> Result<Self, String> {
        let mut contents = Self { since: oldest::own(keepers, ())?.since, ..Self::default() };
        for (site, stream) in keepers.vault.archive().streams() {
            contents.streams.entry(site).or_default().insert(stream);
        }
        let ledgers = keepers.vault.archive().map_ledgers(|ledger, record| {
            Some((record.site().ok()?, LedgerInventory::of(ledger, record)?.only_deleted()?))
        });
        for (site, ledger) in ledgers {
            contents.deleted.entry(site).or_default().push(ledger);
        }
        Ok(contents)
    }

    /// Returns whether the same would follow from the loss of both.
    fn is_like(&self, other: &Self) -> bool {
        let deleted = |contents: &Self| {
            Vec::from_iter(contents.deleted.values().flatten().map(LedgerInventory::deleted_count))
        };
        self.since == other.since && self.streams == other.streams && deleted(self) == deleted(other)
    }
}

/// Writes the vault's contents down unless they are like those that are `saved`. Returns what the file has afterwards.
fn save(keepers: &Keepers, saved: Option<Contents>) -> anyhow::Result<Contents> {
    let contents = Contents::of(keepers).map_err(anyhow::Error::msg)?;
    if let Some(saved) = saved.filter(|saved| saved.is_like(&contents)) {
        return Ok(saved);
    }
    let former = keepers.former_vault.as_deref().cloned();
    let record = Record { vault: keepers.vault.archive().identity().0, contents, former };
    let text = zstd::encode_all(&serde_json::to_vec(&record)?[..], 1)?;
    wire::durable::replace_private(&keepers.vault_record, &text)?;
    Ok(record.contents)
}

/// Returns whether the log has the loss of the former vault for every site that it knows.
async fn note_loss(keepers: &Keepers, former: &FormerVault) -> bool {
    for (name, from) in &former.contents.since {
        let state = keepers.log.state();
        let Some(site) = state.site(name) else { continue };
        let report = site.losses.report_forgotten(ForgottenTime { from: *from, until: former.until });
        let Some((keeper, report)) = site.vault.zip(report) else { continue };
        let command = LossCommand::Disk { site: name.clone(), keeper, report };
        if !keepers.propose(ControlCommand::Losses(command)).await {
            return false;
        }
    }
    true
}

/// Keeps the file up to date. Removes it once the hub has an object store, which has all that was acknowledged.
pub(super) async fn keep_record(keepers: &Keepers, worker: &Worker) {
    let mut saved = None;
    while !keepers.keeping().has_store() {
        let own = keepers.clone();
        let before = saved.take();
        let saving = move || (save(&own, before), own.vault.archive().map_ledgers(|_, _| Some(())).len());
        let Ok((outcome, ledgers)) = tokio::task::spawn_blocking(saving).await else {
            return; // the hub is stopping
        };
        // A disk that takes nothing is a problem of its own.
        saved =
            outcome.inspect_err(|error| tracing::debug!(%error, "can't write down what the vault has")).ok();
        let pause = PAUSE_PER_LEDGER * u32::try_from(ledgers).unwrap_or(u32::MAX);
        worker.rest(pause.clamp(SAVE_INTERVAL, SAVE_INTERVAL_MAX)).await;
    }
    let _ = tokio::fs::remove_file(&keepers.vault_record).await; // there may be none
    std::future::pending().await
}

/// Enters the loss of the former vault in the log, if there is one.
pub(super) async fn enter_loss(keepers: &Keepers, worker: &Worker) {
    let Some(former) = keepers.former_vault.as_deref() else { return };
    keepers.log.wait_for(|state| !state.sites().is_empty()).await;
    while !keepers.keeping().has_store() && !note_loss(keepers, former).await {
        worker.postpone(NOT_COMMITTED);
        worker.rest(SAVE_INTERVAL).await;
    }
}
