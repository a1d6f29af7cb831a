//! Gets this node the hub keys, passes them on to nodes that ask, and replaces a key that a removed node knows.

use std::time::Duration;

use anyhow::{Context, Result};
use decide::control::store_keys::StoreKeyCommand;
use decide::control::{ControlState, NodeRecord};
use service::workers::Worker;

use super::KeyService;
use crate::storage::keys;

/// Any node may act. Each waits this much longer than the one before it, so that they rarely make two keys at once.
const TURN: Duration = Duration::from_secs(2);

impl KeyService {
    pub(super) async fn share(&self, worker: &Worker) {
        let mut entries = self.log.follow();
        loop {
            worker.rest_until(entries.latest()).await;
            cluster::sharing::repeat_unless_done(worker, self.do_what_is_due().await);
        }
    }

    async fn do_what_is_due(&self) -> Result<()> {
        let (state, me) = (self.log.state(), self.relay.me());
        let Some(record) = state.store().filter(|_| may_hold_keys(&state, me)) else { return Ok(()) };
        let to = self.public_key();
        if state.store_key_recipients().get(&me) != Some(&to.as_str()) {
            // The entry wakes this loop again.
            return self.commit(StoreKeyCommand::Request { node: me, to }).await;
        }
        let is_asked = record.requests.keys().any(|node| may_hold_keys(&state, *node));
        if !(is_asked || state.is_store_key_exposed())
            || keys::open_own(record, &self.identity.opening_key()).is_err()
        {
            return Ok(());
        }
        let before_me = record.holders.keys().filter(|node| **node < me && may_hold_keys(&state, **node));
        tokio::time::sleep(TURN * before_me.count() as u32).await;
        let _changing = self.changing.lock().await;
        self.answer_requests().await?;
        if self.log.state().is_store_key_exposed() {
            self.rotate().await?;
        }
        Ok(())
    }

    async fn answer_requests(&self) -> Result<()> {
        let state = self.log.state();
        let Some(record) = state.store() else { return Ok(()) };
        let all = keys::open_own(record, &self.identity.opening_key())?;
        let newest = all.last().context("the hub has no key")?.id;
        for (node, to) in record.requests.iter().filter(|(node, _)| may_hold_keys(&state, **node)) {
            let keys = keys::seal_for(&record.installation, &all, to)?;
            self.commit(StoreKeyCommand::Grant { node: *node, newest, keys }).await?;
        }
        Ok(())
    }
}

fn may_hold_keys(state: &ControlState, node: decide::NodeId) -> bool {
    state.nodes().get(&node).is_some_and(NodeRecord::can_store_footage)
}
