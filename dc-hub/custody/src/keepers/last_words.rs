//! What every other node has last said that it has, in a hub without an object store. When a keeper dies, this tells its successor
//! which footage the site needn't send again. The last word of a removed node still says what had expired there.
//!
//! A last word that is old or missing only makes the site send more. It never leads to an acknowledgement.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use archive::VaultArchive;
use cluster::facts::keep_asking;
use cluster::relay::call;
use decide::NodeId;
use serde::{Deserialize, Serialize};
use service::workers::Worker;
use wire::{OriginId, SiteId};

use super::Keepers;
use super::inventory::{INVENTORY, LedgerInventory};

call!(pub(super) CHANGES = "keepers/inventory-changes": Option<Position> => Changes);

/// So much of the footage that a dead keeper had is sent twice, at most.
const ASK_INTERVAL: Duration = Duration::from_secs(2);
/// The same after a power cut of all nodes, from which the keeper doesn't come back.
const SAVE_INTERVAL: Duration = Duration::from_secs(300);
/// In the vault's folder.
const FILE: &str = "other-nodes.zst";

/// How far the changes of a node's archive are known.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Position {
    /// Each run of a node counts its revisions anew.
    run: OriginId,
    revision: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Changes {
    position: Position,
    /// Set if the question was about another run. These sites are then asked for one by one, which keeps the answers small.
    all_sites: Option<BTreeSet<SiteId>>,
    ledgers: Vec<(SiteId, LedgerInventory)>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct LastWord {
    position: Position,
    /// Each sorted by ledger.
    sites: BTreeMap<SiteId, Arc<Vec<LedgerInventory>>>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct LastWords(BTreeMap<NodeId, LastWord>);

pub(super) fn changes(keepers: &Keepers, known: Option<Position>) -> Result<Changes, String> {
    Ok(Changes::of(keepers.vault.archive(), keepers.vault.origin(), known))
}

impl Changes {
    fn of(archive: &VaultArchive, run: OriginId, known: Option<Position>) -> Self {
        let known = known.filter(|known| known.run == run);
        let (revision, changed) = archive.ledgers_since(known.map_or(u64::MAX, |known| known.revision));
        let all_sites = || BTreeSet::from_iter(archive.map_ledgers(|_, record| record.site().ok()));
        let ledgers = changed
            .iter()
            .filter_map(|(id, record)| Some((record.site().ok()?, LedgerInventory::of(id, record)?)));
        Self {
            position: Position { run, revision },
            all_sites: known.is_none().then(all_sites),
            ledgers: ledgers.collect(),
        }
    }
}

impl LastWord {
    fn note(&mut self, site: SiteId, ledger: LedgerInventory) {
        let ledgers = Arc::make_mut(self.sites.entry(site).or_default());
        match ledgers.binary_search_by(|known| known.ledger.cmp(&ledger.ledger)) {
            Ok(at) => ledgers[at] = ledger,
            Err(at) => ledgers.insert(at, ledger),
        }
    }

    fn apply(&mut self, changes: Changes) {
        self.position = changes.position;
        changes.ledgers.into_iter().for_each(|(site, ledger)| self.note(site, ledger));
    }
}

impl LastWords {
    /// Nothing is known if the file is missing or damaged.
    pub(super) fn load(archive: &VaultArchive) -> Self {
        let text = std::fs::File::open(file_of(archive)).and_then(zstd::decode_all);
        text.ok().and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
    }

    fn save(&self, file: &Path) -> std::io::Result<()> {
        wire::durable::replace_private(file, &zstd::encode_all(&serde_json::to_vec(self)?[..], 1)?)
    }
}

fn file_of(archive: &VaultArchive) -> PathBuf {
    archive.dir().join(FILE)
}

/// Returns once the hub has an object store.
pub(super) async fn run(keepers: &Keepers, worker: &Worker) {
    let others = || {
        let state = keepers.log.state();
        let keeps_sites = state.full_voters().any(|node| node == keepers.me);
        Vec::from_iter(state.full_voters().filter(|node| keeps_sites && *node != keepers.me))
    };
    let ask = |node| async move { keepers.learn_last_word(node).await.unwrap_or_default() };
    tokio::select! {
        () = keep_asking(ASK_INTERVAL, others, ask) => {}
        () = keep_saving(keepers, worker) => {}
        _ = keepers.log.wait_for(|_| keepers.keeping().has_store()) => {}
    }
    *keepers.last_words.lock() = LastWords::default();
    let _ = tokio::fs::remove_file(file_of(keepers.vault.archive())).await; // there may be none
}

/// Saves now and then, and at once when a node fails.
async fn keep_saving(keepers: &Keepers, worker: &Worker) {
    let (mut saved, mut saved_at) = (BTreeMap::new(), wire::clock::now());
    loop {
        worker.rest(ASK_INTERVAL).await;
        let words = keepers.last_words.lock().clone();
        let is_due = |(node, word): (&NodeId, &LastWord)| match saved.get(node) {
            Some(position) if *position == word.position => false,
            Some(_) => keepers.is_failing(*node) || wire::clock::since(saved_at) >= SAVE_INTERVAL,
            None => true,
        };
        if !words.0.iter().any(is_due) {
            continue;
        }
        saved = words.0.iter().map(|(node, word)| (*node, word.position)).collect();
        saved_at = wire::clock::now();
        let file = file_of(keepers.vault.archive());
        // A disk that takes nothing is a problem of its own.
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || words.save(&file)).await {
            tracing::warn!(%error, "can't save what the other nodes have; after a restart, sites may send more twice");
        }
    }
}

impl Keepers {
    /// `None` if the node doesn't answer.
    async fn learn_last_word(&self, node: NodeId) -> Option<()> {
        let known = self.last_words.lock().0.get(&node).map(|word| word.position);
        let changes = self.relay.ask(node, CHANGES, &known).await.ok()?;
        let Some(sites) = changes.all_sites else {
            self.last_words.lock().0.get_mut(&node)?.apply(changes);
            return Some(());
        };
        let mut word = LastWord { position: changes.position, sites: BTreeMap::new() };
        for site in sites {
            let mut ledgers = self.relay.ask(node, INVENTORY, &site).await.ok()?.ledgers;
            ledgers.sort_by(|one, other| one.ledger.cmp(&other.ledger));
            word.sites.insert(site, Arc::new(ledgers));
        }
        self.last_words.lock().0.insert(node, word);
        Some(())
    }

    /// Whether a site that leaves `node` is spared sending its footage again, even if the node is down.
    pub fn has_last_word_of(&self, node: NodeId) -> bool {
        self.last_words.lock().0.contains_key(&node)
    }

    /// What the node had of the site when it last answered. `None` if it never has, and with an object store.
    pub(super) fn last_word(&self, node: NodeId, site: &SiteId) -> Option<Vec<LedgerInventory>> {
        let ledgers = self.last_words.lock().0.get(&node)?.sites.get(site).cloned();
        (!self.keeping().has_store()).then(|| Arc::unwrap_or_clone(ledgers.unwrap_or_default()))
    }
}

#[cfg(test)]
mod tests {
    use archive::fixtures::{ledger, open_ledger, record, site};

    use super::super::inventory::Inventory;
    use super::*;

    #[test]
    fn changes_add_up_to_the_inventory_and_outlive_a_restart() {
        let (dir, run) = (tempfile::tempdir().unwrap(), OriginId([1; 16]));
        let archive = VaultArchive::open(dir.path()).unwrap();
        let mut word =
            LastWord { position: Changes::of(&archive, run, None).position, sites: BTreeMap::new() };
        for (number, segments) in [(2, 0..2), (1, 0..1), (2, 2..3)] {
            if segments.start == 0 {
                open_ledger(&archive, &ledger(number));
            }
            for segment in segments {
                record(&archive, &ledger(number), segment);
            }
            let changes = Changes::of(&archive, run, Some(word.position));
            assert_eq!((changes.ledgers.len(), &changes.all_sites), (1, &None));
            word.apply(changes);
        }
        let after_restart = Changes::of(&archive, OriginId([2; 16]), Some(word.position));
        assert_eq!(after_restart.all_sites, Some([site()].into()));

        LastWords([(NodeId(1), word)].into()).save(&file_of(&archive)).unwrap();
        let mut whole = Inventory::of(&archive, &site()).ledgers;
        whole.sort_by(|one, other| one.ledger.cmp(&other.ledger));
        assert_eq!(*LastWords::load(&archive).0[&NodeId(1)].sites[&site()], whole);
    }
}
