//! Carries the questions of [`archive::others`] over the relay.

use std::sync::Arc;

use archive::Archive;
use archive::others::{self, ArchiveLink, OtherArchive, OtherArchives};
use archive::unfinished::UnfinishedSegments;
use bytes::Bytes;
use decide::NodeId;
use decide::control::ControlState;
use serve::WorkQueue;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use wire::SiteId;

use super::places::{Place, places};
use crate::cluster::relay::{NodeReach, Relay, RelayError};

const TOPIC: &str = "archive";
/// They have a queue of their own: in that of the API, two nodes whose requests ask each other could wait for ever.
const RUNNING_MAX: usize = 8;
const WAITING_MAX: usize = 1000;
const DOWN: &str = "is down";
const OUTDATED: &str = "runs an earlier version and must be asked itself";

pub(super) fn serve(relay: &Relay, archive: Archive, tails: Arc<dyn UnfinishedSegments>) {
    let queue = WorkQueue::new("questions of other nodes", RUNNING_MAX, WAITING_MAX);
    relay.answer_raw(TOPIC, move |_, question| {
        let (queue, archive, tails) = (queue.clone(), archive.clone(), tails.clone());
        async move {
            let answer = queue.run(move || others::answer(&archive, &*tails, &question)).await;
            answer.map_err(|error| error.to_string())?.map_err(|error| format!("{error:#}"))
        }
    });
}

/// Removed nodes aren't among them: their footage is lost, not elsewhere.
pub(super) fn of_site(relay: &Relay, runtime: &Handle, state: &ControlState, site: &SiteId) -> OtherArchives {
    let archive = |Place { node, period, is_keeper }| {
        let uploads_stalled = match relay.reach(node) {
            NodeReach::Down { since } if is_keeper => Some(since),
            _ => None,
        };
        let link = Box::new(Link { relay: relay.clone(), runtime: runtime.clone(), node });
        Some(OtherArchive { node: relay.name_of(node)?, period, uploads_stalled, link })
    };
    let places = places(state, site, &|node| relay.reach(node) == NodeReach::Up).into_iter();
    OtherArchives::new(site, places.filter(|place| place.node != relay.me()).filter_map(archive))
}

/// Completes the sentence "on hub-1, which …".
pub(super) fn why_unseen(reach: NodeReach) -> Option<&'static str> {
    match reach {
        NodeReach::Up => None,
        NodeReach::Down { .. } => Some(DOWN),
        NodeReach::Outdated => Some(OUTDATED),
    }
}

struct Link {
    relay: Relay,
    runtime: Handle,
    node: NodeId,
}

impl ArchiveLink for Link {
    fn ask(&self, question: &[u8]) -> Result<Bytes, String> {
        let (relay, node, question) = (self.relay.clone(), self.node, question.to_vec());
        let (reply, answer) = oneshot::channel();
        self.runtime.spawn(async move { reply.send(relay.call_raw(node, TOPIC, &question).await) });
        let answer = answer.blocking_recv().map_err(|_| "can't be asked while this node stops")?;
        answer.map_err(|error| match error {
            RelayError::Outdated(_) => OUTDATED.to_owned(),
            RelayError::Refused { why, .. } => format!("can't read it: {why}"),
            RelayError::Down(_) | RelayError::Busy(_) | RelayError::Lost { .. } => DOWN.to_owned(),
        })
    }
}
