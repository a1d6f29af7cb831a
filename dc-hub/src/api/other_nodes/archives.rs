//! Carries the questions of [`timeline::others`] over the relay.

use std::sync::Arc;
use std::time::Duration;

use archive::unfinished::UnfinishedSegments;
use archive::{ArchiveReader, LedgerRecord};
use bytes::Bytes;
use cluster::relay::{NodeReach, Raw, Relay, RelayError, call};
use custody::keepers::losses_of;
use decide::NodeId;
use decide::moves::IndexState;
use serve::WorkQueue;
use timeline::others::{self, ArchiveLink, OtherArchive, OtherArchives};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::timeout;
use wire::{SiteId, TimeRange, UnixMicros};

use super::HubNodes;
use super::places::{Place, add_unreported, event_places, places};

call!(ARCHIVE = "archive": Raw => Raw);
/// They have a queue of their own: in that of the API, two nodes whose requests ask each other could wait for ever.
const RUNNING_MAX: usize = 8;
const WAITING_MAX: usize = 1000;
/// A node whose disk hangs may be able to read, or may hang too.
const PATIENCE_WITH_BROKEN: Duration = Duration::from_secs(3);
pub(super) const STORE: &str = "the object store";
const LOSS_NOTICED_WITHIN: Duration = Duration::from_secs(10);
const LOG_CAUGHT_UP_WITHIN: Duration = Duration::from_secs(5);
const DOWN: &str = "is down";

pub(super) fn serve(relay: &Relay, archive: ArchiveReader, tails: Arc<dyn UnfinishedSegments>) {
    let queue = WorkQueue::new("questions of other nodes", RUNNING_MAX, WAITING_MAX);
    relay.answer(ARCHIVE, &(queue, archive, tails), |(queue, archive, tails), Raw(question)| async move {
        let answer = queue.run(move || others::answer(&archive, &*tails, &question)).await;
        answer.map_err(|error| error.to_string())?.map(Raw).map_err(|error| format!("{error:#}"))
    });
}

impl HubNodes {
    /// Removed nodes aren't among them: their footage is lost, not elsewhere.
    pub(super) fn archives_of(&self, site: &SiteId) -> OtherArchives {
        let is_sound = |node| self.hub.is_sound(node);
        let state = self.log.state();
        let mut places = places(&state, site, &is_sound, self.unstored_since(site));
        let is_in_service = state.site(site).is_some_and(|site| !site.revoked);
        if is_in_service && self.other_keeper(site).is_none() && !self.storage.keeping().has_store() {
            add_unreported(&mut places, &state, self.received_until(site));
        }
        places.extend(self.places_unknown_to_the_log());
        places.extend(self.places_with_a_later_index(site, &places));
        let stretches = self.hub.keepers().map(|keepers| keepers.stretches(site)).unwrap_or_default();
        self.archives_at(site, places.into_iter())
            .with_losses(losses_of(&state, site))
            .with_stretches(stretches)
    }

    pub(super) fn event_archives_of(&self, site: &SiteId) -> OtherArchives {
        self.archives_at(site, event_places(&self.log.state(), site).into_iter())
    }

    fn archives_at(&self, site: &SiteId, places: impl Iterator<Item = Place>) -> OtherArchives {
        let (relay, is_sound) = (&self.relay, |node| self.hub.is_sound(node));
        let archive = |Place { node, period, is_keeper }| {
            let uploads_stalled = match relay.reach(node) {
                NodeReach::Down { since } if is_keeper => Some(since),
                _ => None,
            };
            let patience = if is_sound(node) { Duration::MAX } else { PATIENCE_WITH_BROKEN };
            let link = Box::new(Link { relay: relay.clone(), runtime: self.runtime.clone(), node, patience });
            Some(OtherArchive { node: relay.name_of(node)?, period, uploads_stalled, link })
        };
        let store = self.why_store_is_unread(site).map(|why| OtherArchive {
            node: STORE.to_owned(),
            period: TimeRange::ALL,
            uploads_stalled: None,
            link: Box::new(Unread(why)),
        });
        OtherArchives::new(
            site,
            places.filter(|place| place.node != relay.me()).filter_map(archive).chain(store),
        )
    }

    /// `None` also if the site's keeper has the index and answers in its place, as it always must for a witness.
    pub(super) fn why_store_is_unread(&self, site: &SiteId) -> Option<String> {
        let keepers_index = || self.hub.keepers()?.index_of(self.other_keeper(site)?, site);
        (self.storage.keeping_of(site).lacks_index() && keepers_index() < Some(IndexState::Stale))
            .then(|| format!("{} hasn't read yet", self.relay.label(self.relay.me())))
    }

    /// This node's log may be old unless it has been in touch with a leader for a while. The nodes that it lost may then have taken
    /// anything since.
    fn places_unknown_to_the_log(&self) -> Vec<Place> {
        let lost_at = |node| self.relay.lost_at(node, LOG_CAUGHT_UP_WITHIN);
        let leader = self.log.leadership().borrow().leader;
        let may_be_old = leader.is_none_or(|leader| lost_at(leader).is_some());
        let place = |node| {
            let period = TimeRange::new(lost_at(node)? - LOSS_NOTICED_WITHIN, UnixMicros::MAX);
            Some(Place { node, period, is_keeper: false })
        };
        self.log.state().full_voters().filter(|_| may_be_old).filter_map(place).collect()
    }

    /// While this node's index of the store is behind, the others may list footage that it lacks. Those among `known` are asked
    /// anyway. One that is down can have uploaded only before that.
    fn places_with_a_later_index(&self, site: &SiteId, known: &[Place]) -> Vec<Place> {
        let Some(from) = self.storage.unlisted_since(site) else { return Vec::new() };
        let place = |node| {
            let until = match self.relay.reach(node) {
                NodeReach::Up if known.iter().all(|place| place.node != node) => UnixMicros::MAX,
                NodeReach::Down { since } => since,
                NodeReach::Up => return None,
            };
            (from < until).then_some(Place { node, period: TimeRange::new(from, until), is_keeper: false })
        };
        self.log.state().full_voters().filter_map(place).collect()
    }

    /// The time of the site's latest entry in this node's archive.
    fn received_until(&self, site: &SiteId) -> Option<UnixMicros> {
        let last = |_: &_, record: &LedgerRecord| (record.next > 0).then_some(UnixMicros(record.last_us));
        self.archive.map_site_ledgers(site, last).into_iter().max()
    }

    /// Of the site's keeper. `None` unless this node can see the rest in the object store.
    fn unstored_since(&self, site: &SiteId) -> Option<UnixMicros> {
        let is_up_to_date = self.storage.keeping().index() == IndexState::UpToDate;
        self.hub.keepers()?.unstored_since(self.other_keeper(site).filter(|_| is_up_to_date)?, site)
    }
}

/// Completes the sentence "on hub-1, which …".
pub(super) fn why_unseen(reach: NodeReach) -> Option<&'static str> {
    match reach {
        NodeReach::Up => None,
        NodeReach::Down { .. } => Some(DOWN),
    }
}

/// Stands for a store whose index isn't read, so that no answer calls stored footage missing.
struct Unread(String);

impl ArchiveLink for Unread {
    fn ask(&self, _: &[u8]) -> Result<Bytes, String> {
        Err(self.0.clone())
    }
}

struct Link {
    relay: Relay,
    runtime: Handle,
    node: NodeId,
    /// For each answer, within the limit of the relay.
    patience: Duration,
}

impl ArchiveLink for Link {
    fn ask(&self, question: &[u8]) -> Result<Bytes, String> {
        let (relay, node, question) = (self.relay.clone(), self.node, Raw(Bytes::copy_from_slice(question)));
        let (reply, answer) = oneshot::channel();
        let patience = self.patience;
        self.runtime
            .spawn(async move { reply.send(timeout(patience, relay.ask(node, ARCHIVE, &question)).await) });
        let answer = answer.blocking_recv().map_err(|_| "can't be asked while this node stops")?;
        answer.map_err(|_| "doesn't answer")?.map(|Raw(answer)| answer).map_err(|error| match error {
            RelayError::Refused { why, .. } => format!("can't read it: {why}"),
            RelayError::Down(_) | RelayError::Busy(_) | RelayError::Lost { .. } => DOWN.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use archive::fixtures::{append, append_event, event, gap, ledger, open_ledger, record};
    use archive::unfinished::NoUnfinishedSegments;
    use hub_fixtures::calls::{examples, spell};

    use super::*;

    /// Only the archive knows the types of its questions, so a real one answers them.
    #[test]
    fn recorded_questions_get_the_recorded_answers() {
        let dir = tempfile::tempdir().unwrap();
        let archive = archive::Archive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        record(&archive, &ledger(1), 0);
        append(&archive, &ledger(1), gap(5_000_000, 10_000_000), None).unwrap();
        append_event(&archive, &ledger(1), &event(1, "motion", 1..3));
        let examples = examples(ARCHIVE.topic());
        let mut answers = Vec::new();
        for pair in examples.chunks(2) {
            assert!(pair[0].is_question && !pair[1].is_question);
            let answer = others::answer(&archive, &NoUnfinishedSegments, &pair[0].bytes).unwrap();
            println!("! {}", spell(&answer));
            answers.push((&pair[1], answer));
        }
        answers.iter().for_each(|(recorded, answer)| recorded.check(answer));
    }
}
