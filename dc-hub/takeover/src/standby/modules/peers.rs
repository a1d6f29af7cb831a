//! Gives the other nodes the states that are made here, so that a standby can move, or die, while its site is down.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::NodeContext;
use cluster::relay::{Payload, Raw, Relay, call};
use decide::control::NodeRole;
use decide::{NodeId, SiteId};
use modules::ModuleState;
use modules::sharing::StateOutbox;
use prost::Message;
use service::workers::Worker;
use tokio::task::JoinSet;
use wire::{clock, proto};

use super::shared::StandbyModules;

call!(STATES = "module states": SiteStates => Raw);
const INTERVAL: Duration = Duration::from_millis(250);
/// The pause after a node has refused or not answered.
const RETRY_DELAY: Duration = Duration::from_secs(2);

/// Sent as the site's name, a line break and a `ModuleReport` with states only.
struct SiteStates(SiteId, proto::ModuleReport);

impl Payload for SiteStates {
    fn encode(&self) -> io::Result<Bytes> {
        Ok([format!("{}\n", self.0).into_bytes(), self.1.encode_to_vec()].concat().into())
    }

    fn decode(bytes: Bytes) -> io::Result<Self> {
        let mut parts = bytes.splitn(2, |byte| *byte == b'\n');
        let site = parts.next().and_then(|site| SiteId::new(std::str::from_utf8(site).ok()?).ok());
        let (site, report) = site.zip(parts.next()).ok_or(io::ErrorKind::InvalidData)?;
        Ok(Self(site, proto::ModuleReport::decode(report).map_err(io::Error::other)?))
    }
}

impl StandbyModules {
    pub fn share_with_nodes(self: &Arc<Self>, node: &NodeContext) {
        node.relay.answer(STATES, self, Self::receive);
        node.workers.keep_running(
            "module states at other nodes",
            (self.clone(), node.relay.clone()),
            |(modules, relay), worker| Box::pin(modules.keep_sharing(relay, worker)),
        );
    }

    /// Also deletes the states that are no longer wanted.
    async fn keep_sharing(self: &Arc<Self>, relay: &Relay, worker: &Worker) {
        let (mut senders, mut served) = (JoinSet::new(), BTreeMap::new());
        let mut configs = self.configs.changes();
        configs.mark_changed();
        loop {
            let mut members = relay.members();
            members.retain(|node, member| *node != relay.me() && member.role == NodeRole::Full);
            for node in members.keys() {
                served
                    .entry(*node)
                    .or_insert_with(|| senders.spawn(self.clone().send_to(*node, relay.clone())));
            }
            served.extract_if(.., |node, _| !members.contains_key(node)).for_each(|(_, task)| task.abort());
            while senders.try_join_next().is_some() {}
            if configs.has_changed().is_ok_and(|has_changed| has_changed) {
                configs.mark_unchanged();
                self.prune();
            }
            // A single node has no sender that would make old runs expire.
            self.own_states();
            worker.rest(RETRY_DELAY).await;
        }
    }

    async fn send_to(self: Arc<Self>, node: NodeId, relay: Relay) {
        let mut outboxes: BTreeMap<SiteId, StateOutbox> = BTreeMap::new();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let own = self.own_states();
            outboxes.retain(|site, _| own.contains_key(site));
            for (site, states) in own {
                let outbox = outboxes.entry(site.clone()).or_insert_with(|| StateOutbox::new(clock::now()));
                let states =
                    Vec::from_iter(outbox.take(clock::now(), states).iter().map(ModuleState::to_proto));
                if states.is_empty() {
                    continue;
                }
                let report = proto::ModuleReport { states, ..Default::default() };
                if relay.ask(node, STATES, &SiteStates(site, report)).await.is_err() {
                    outboxes.clear();
                    tokio::time::sleep(RETRY_DELAY).await;
                    break;
                }
            }
        }
    }

    async fn receive(self: Arc<Self>, SiteStates(site, report): SiteStates) -> Result<Raw, String> {
        let states = report.states;
        for state in
            states.into_iter().filter_map(|state| ModuleState::from_proto(&site, state, clock::wall()))
        {
            // The sender may be cut off from a site that works.
            if !self.with_site(&site, |known| known.turns.is_at_site(clock::now(), &state.camera)) {
                self.keep(state);
            }
        }
        Ok(Raw::default())
    }
}
