//! How far a node has been emptied.

use std::collections::BTreeSet;
use std::sync::Arc;

use api::control::DrainProgress;
use cluster::relay::{RelayError, call};
use decide::NodeId;
use decide::control::ControlState;
use sender::UplinkStatus;
use wire::SiteId;

use super::{ANSWER_TIMEOUT, Keepers};

call!(pub(super) PROGRESS = "keepers/drain": () => DrainProgress, within ANSWER_TIMEOUT);
call!(pub(super) OWN_CASES = "keepers/own-cases": () => usize, within ANSWER_TIMEOUT);

pub(super) fn own_cases(keepers: &Keepers, (): ()) -> Result<usize, String> {
    Ok(serve::HubCases::exports(&keepers.cases).own_cases().len())
}

impl Keepers {
    /// Asks the node itself.
    pub async fn drain_progress(&self, node: NodeId) -> Result<DrainProgress, RelayError> {
        self.relay.await_first_contact(node).await;
        self.relay.ask(node, PROGRESS, &()).await
    }

    /// Asks the node, since one that has just died still counts as up.
    pub async fn answers(&self, node: NodeId) -> bool {
        !matches!(self.drain_progress(node).await, Err(RelayError::Down(_) | RelayError::Lost { .. }))
    }

    /// Looks at every ledger's record, but reads no disk.
    pub fn own_drain_progress(&self) -> DrainProgress {
        let (state, has_store) = (self.log.state(), self.keeping().has_store());
        let ledgers = self.vault.archive().map_ledgers(|_, record| {
            if has_store {
                let bytes = record.local_bytes();
                return (bytes > 0).then_some((record.site().ok()?, bytes, record.pending_bytes()));
            }
            let (unacked, held) = (u128::from(record.unacked().len()), u128::from(record.present().len()));
            let left = (u128::from(record.bytes) * unacked).div_ceil(held.max(1)) as u64;
            (record.bytes > 0).then_some((record.site().ok()?, record.bytes, left))
        });
        let sites_left = state.sites().values().filter(|site| site.vault == Some(self.me)).count() as u64;
        let is_listed = state.sites().values().any(|site| site.elsewhere.contains_key(&self.me));
        let bytes_left = ledgers.iter().map(|(_, _, left)| left).sum();
        let left: BTreeSet<_> =
            ledgers.iter().filter(|(_, _, left)| *left > 0).map(|(site, ..)| site).collect();
        let (draining, recording) = (state.is_draining(self.me), self.recording_standby(&state));
        let cases = self.cases.left();
        let is_empty = sites_left == 0 && bytes_left == 0 && cases.count == 0;
        let done = draining && is_empty && !is_listed && recording.is_none();
        let waits_for = recording
            .or_else(|| (sites_left > 0).then(|| self.missing_successor(&state, self.me)).flatten())
            .or_else(|| left.into_iter().find_map(|site| self.obstacle(&state, site)))
            .or(cases.waits_for)
            .filter(|_| draining);
        DrainProgress {
            draining,
            sites_left,
            bytes_left,
            bytes_total: ledgers.iter().map(|(_, bytes, _)| bytes).sum(),
            cases_left: cases.count,
            done,
            waits_for: waits_for.unwrap_or_default(),
        }
    }

    /// The exports of the hub's cases that have no copy but on `node`.
    pub fn cases_only_on(&self, node: NodeId) -> Vec<String> {
        self.cases.only_on(node)
    }

    /// Asks the node itself. 0 if it doesn't answer.
    pub async fn cases_not_taken_over(&self, node: NodeId) -> usize {
        self.relay.ask(node, OWN_CASES, &()).await.unwrap_or(0)
    }

    /// What is missing if no other node can take the sites of `node`.
    pub fn missing_successor(&self, state: &ControlState, node: NodeId) -> Option<String> {
        let can_take = |other: NodeId| other != node && !state.is_draining(other) && !self.is_down(other);
        let what = "another node that stores footage, is up and is not being drained";
        (!state.full_voters().any(can_take)).then(|| what.to_owned())
    }

    /// Shows the session in which this node sends its copies of a site, or (`None`) that it has ended.
    pub fn show_copying(&self, site: &SiteId, status: Option<Arc<UplinkStatus>>) {
        match status {
            Some(status) => self.copying.lock().insert(site.clone(), status),
            None => self.copying.lock().remove(site),
        };
    }

    fn recording_standby(&self, state: &ControlState) -> Option<String> {
        let (host, _) = state.host_of_node(self.me)?;
        let mut sites = state.sites().iter();
        let (site, _) =
            sites.find(|(_, site)| !site.revoked && site.authority.delegated_to() == Some(host))?;
        Some(format!("the standby of {site} to stop recording here: `holdfast relocate` moves it"))
    }

    fn obstacle(&self, state: &ControlState, site: &SiteId) -> Option<String> {
        if self.keeping().has_store() {
            return self.storage.failure().map(|failure| format!("the store: {}", failure.why));
        }
        let Some(keeper) = state.site(site).and_then(|known| state.keeper_of(known)) else {
            return Some(format!("a node that keeps {site}"));
        };
        let name = self.name_of(keeper);
        if self.is_down(keeper) {
            return Some(format!("{name}, which keeps {site} and is down"));
        }
        let session = self.copying.lock().get(site)?.snapshot();
        let why = session.quarantined.first().unwrap_or(&session.detail);
        (!why.is_empty()).then(|| format!("{name} to take the footage of {site}: {why}"))
    }
}
