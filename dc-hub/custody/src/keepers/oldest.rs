//! How far back each node's archive goes. That bounds what is unknown while a node is down, and what is lost with it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use archive::{LedgerRecord, VaultArchive};
use cluster::facts::keep_asking;
use cluster::relay::call;
use decide::NodeId;
use serde::{Deserialize, Serialize};
use timeline::others::Stretch;
use wire::{LedgerId, RangeSet, Seq, SiteId, UnixMicros};

use super::{ANSWER_TIMEOUT, Keepers};

call!(pub(super) OLDEST = "keepers/oldest": () => Oldest, within ANSWER_TIMEOUT);

/// All nodes keep asking, since the answer is needed once a node is dead.
const ASK_INTERVAL: Duration = Duration::from_secs(5);
const FIRST_ASK_INTERVAL: Duration = Duration::from_millis(250);

/// How far back one archive goes, or several together.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Oldest {
    /// When that was so.
    pub(super) at: UnixMicros,
    /// The start of the oldest footage of each site.
    pub since: BTreeMap<SiteId, UnixMicros>,
    /// When the first run of each site began of which there are entries.
    #[serde(default)]
    pub entries_since: BTreeMap<SiteId, UnixMicros>,
}

impl Oldest {
    /// Returns `None` if the archive had neither footage nor entries of the site. If it had only entries, its footage is later
    /// than its answer.
    fn stretch(&self, site: &SiteId) -> Option<Stretch> {
        let footage = self.since.get(site).copied();
        let first = footage.into_iter().chain(self.entries_since.get(site).copied()).min()?;
        let footage_since = footage.unwrap_or(self.at);
        Some(Stretch { entries_since: first.min(footage_since), footage_since })
    }
}

/// The first segment with footage of each ledger, so that an index is read only where that has changed.
#[derive(Default)]
pub(super) struct FirstSegments(BTreeMap<LedgerId, FirstSegment>);

#[derive(Clone, Copy)]
struct FirstSegment {
    seq: Seq,
    start: UnixMicros,
    /// How many entries were present before it. Footage that arrives late adds to them.
    present_before: u64,
}

fn count_before(present: &RangeSet, seq: Seq) -> u64 {
    present.intersection(&RangeSet::from(0..seq.0)).len()
}

fn note_earlier(times: &mut BTreeMap<SiteId, UnixMicros>, site: &SiteId, time: UnixMicros) {
    let earliest = times.entry(site.clone()).or_insert(time);
    *earliest = time.min(*earliest);
}

impl FirstSegments {
    fn survey(&mut self, archive: &VaultArchive) -> archive::Result<Oldest> {
        let mut oldest = Oldest { at: wire::clock::wall(), ..Oldest::default() };
        let ledgers = archive.map_ledgers(|ledger, record: &LedgerRecord| {
            let footage = (record.bytes > 0).then(|| (ledger.clone(), record.present()));
            Some((record.site().ok()?, record.opened(), footage))
        });
        let before = std::mem::take(&mut self.0);
        for (site, opened, footage) in ledgers {
            note_earlier(&mut oldest.entries_since, &site, opened);
            let Some((ledger, present)) = footage else { continue };
            let first = first_segment(archive, &ledger, &present, before.get(&ledger).copied())?;
            let Some(first) = first else { continue };
            note_earlier(&mut oldest.since, &site, first.start);
            self.0.insert(ledger, first);
        }
        Ok(oldest)
    }
}

/// Finds a ledger's first segment among the entries that are `present`. `known` is the result of the last search.
fn first_segment(
    archive: &VaultArchive,
    ledger: &LedgerId,
    present: &RangeSet,
    known: Option<FirstSegment>,
) -> archive::Result<Option<FirstSegment>> {
    let known = known.filter(|known| count_before(present, known.seq) <= known.present_before);
    if let Some(known) = known.filter(|known| present.contains(known.seq.0)) {
        return Ok(Some(FirstSegment { present_before: count_before(present, known.seq), ..known }));
    }
    let unread = present.difference(&RangeSet::from(0..known.map_or(0, |known| known.seq.0)));
    let first = archive.stored_segments(ledger, &unread, 1)?.pop();
    Ok(first.map(|first| FirstSegment {
        seq: first.seq,
        start: first.start,
        present_before: count_before(present, first.seq),
    }))
}

/// Reads this node's index, so it blocks.
pub(super) fn own(keepers: &Keepers, (): ()) -> Result<Oldest, String> {
    keepers.first_segments.lock().survey(keepers.vault.archive()).map_err(|error| error.to_string())
}

/// Keeps asking the other nodes, in a hub without an object store.
pub(super) async fn run(keepers: &Keepers) {
    let nodes = || if keepers.keeping().has_store() { Vec::new() } else { keepers.other_full_voters() };
    let ask = |node| async move { keepers.relay.ask(node, OLDEST, &()).await.ok().map(Arc::new) };
    // Without a first answer, the loss of a node would have no beginning.
    let unheard = || Vec::from_iter(nodes().into_iter().filter(|node| keepers.oldest.last(*node).is_none()));
    let ask_first = |node| keepers.oldest.learn(node, ask(node));
    tokio::join!(
        keepers.oldest.keep_learning(ASK_INTERVAL, nodes, ask),
        keep_asking(FIRST_ASK_INTERVAL, unheard, ask_first)
    );
}

impl Keepers {
    fn other_full_voters(&self) -> Vec<NodeId> {
        self.log.state().full_voters().filter(|node| *node != self.me).collect()
    }

    /// Returns how far back the other nodes had a site when they last answered, by their names. A node that had nothing of it is
    /// left out, since it may have received anything since.
    pub fn stretches(&self, site: &SiteId) -> BTreeMap<String, Stretch> {
        let stretch = |node| Some((self.relay.name_of(node)?, self.oldest.last(node)?.stretch(site)?));
        self.other_full_voters().into_iter().filter_map(stretch).collect()
    }

    /// Returns how far back the archives of all nodes go together. A node that is down is taken at its last word.
    pub async fn oldest_of_all(&self) -> Oldest {
        let keepers = self.clone();
        let own = tokio::task::spawn_blocking(move || own(&keepers, ()));
        let up = self.other_full_voters().into_iter().filter(|node| !self.is_down(*node)).collect();
        let mut answers = self.relay.ask_all(up, OLDEST, &()).await;
        let mut all = own.await.ok().and_then(Result::ok).unwrap_or_default();
        for node in self.other_full_voters() {
            let answer = answers.remove(&node).and_then(Result::ok).map(Arc::new);
            let Some(oldest) = answer.or_else(|| self.oldest.last(node)) else { continue };
            oldest.since.iter().for_each(|(site, time)| note_earlier(&mut all.since, site, *time));
            oldest
                .entries_since
                .iter()
                .for_each(|(site, time)| note_earlier(&mut all.entries_since, site, *time));
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_with_only_entries_of_a_site_hides_no_time_before_them() {
        let site = SiteId::new("shop-1").unwrap();
        let stretch = |oldest: &Oldest| {
            oldest.stretch(&site).map(|stretch| (stretch.entries_since.0, stretch.footage_since.0))
        };
        let mut oldest = Oldest { at: UnixMicros(100), ..Oldest::default() };
        assert_eq!(stretch(&oldest), None);
        oldest.entries_since.insert(site.clone(), UnixMicros(10));
        assert_eq!(stretch(&oldest), Some((10, 100)));
        oldest.since.insert(site.clone(), UnixMicros(90));
        assert_eq!(stretch(&oldest), Some((10, 90)));
    }
}
