//! Retention, replication policies and fetches.

use std::sync::Arc;

use super::{CommandRefusal, ControlState};
use crate::control::storage::{Fetch, HUB_FETCHES_MAX, NodeRetention, StorageCommand};
use crate::ids::NodeId;

impl ControlState {
    /// What the nodes that store footage have told. Witnesses and removed nodes don't count.
    pub fn retention_of_nodes(&self) -> impl Iterator<Item = (NodeId, NodeRetention)> {
        let all = self.storage.retention.iter().map(|(node, retention)| (*node, *retention));
        all.filter(|(node, _)| self.stores_footage(*node))
    }

    /// A fetch that isn't in the object store is open again once its node is removed.
    pub fn is_fetched(&self, fetch: &Fetch) -> bool {
        fetch.stored || self.fetched_at(fetch).is_some()
    }

    /// The node that has got all of a fetch, while it is a member.
    pub fn fetched_at(&self, fetch: &Fetch) -> Option<NodeId> {
        fetch.done_at.filter(|node| self.stores_footage(*node))
    }

    pub(super) fn stores_footage(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|known| known.can_store_footage())
    }

    pub(super) fn apply_storage_command(&mut self, command: &StorageCommand) -> Result<(), CommandRefusal> {
        match command {
            StorageCommand::SetRetention { node, retention } => {
                self.nodes.get(node).ok_or(CommandRefusal::UnknownNode(*node))?;
                Arc::make_mut(&mut self.storage).retention.insert(*node, *retention);
            }
            StorageCommand::SetPolicies { site, keeper, modes } => {
                if self.site(site).and_then(|known| known.vault) != Some(*keeper) {
                    return Err(CommandRefusal::KeeperChanged(site.clone()));
                }
                Arc::make_mut(&mut self.storage).policies.insert(site.clone(), Arc::new(modes.clone()));
            }
            StorageCommand::AddFetch { id, fetch } => self.add_fetch(*id, fetch)?,
            StorageCommand::FinishFetch { id, node } => {
                let stored = self.store().is_some();
                let fetch = Arc::make_mut(&mut self.storage).fetches.get_mut(id);
                let fetch = fetch.ok_or(CommandRefusal::NoChange)?;
                (fetch.done_at, fetch.stored) = (Some(*node), stored);
            }
            StorageCommand::CancelFetch { id } => {
                Arc::make_mut(&mut self.storage).fetches.remove(id).ok_or(CommandRefusal::NoChange)?;
            }
            StorageCommand::BeginPruning | StorageCommand::BeginCompression => {}
        }
        Ok(())
    }

    fn add_fetch(&mut self, wanted: u64, fetch: &Fetch) -> Result<(), CommandRefusal> {
        if self.storage.id_of(fetch).is_some() {
            return Err(CommandRefusal::NoChange);
        }
        let known = &self.storage.fetches;
        let id = if known.contains_key(&wanted) { self.storage.last_fetch.saturating_add(1) } else { wanted };
        if known.len() >= HUB_FETCHES_MAX {
            let done = known.iter().find(|(_, known)| self.is_fetched(known));
            let oldest = *done.ok_or(CommandRefusal::TooManyFetches)?.0;
            Arc::make_mut(&mut self.storage).fetches.remove(&oldest);
        }
        let storage = Arc::make_mut(&mut self.storage);
        storage.last_fetch = storage.last_fetch.max(id);
        storage.fetches.insert(id, fetch.clone());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use wire::UnixMicros;

    use super::*;
    use crate::control::store_keys::{SealedKeys, StoreKeyCommand};
    use crate::control::{NodeRecord, NodeRole};
    use crate::ids::SiteId;

    /// Node 3 is a witness.
    fn three_nodes() -> ControlState {
        let node = |id, role| (NodeId(id), NodeRecord { role, removed: false });
        let nodes = [node(1, NodeRole::Full), node(2, NodeRole::Full), node(3, NodeRole::Witness)].into();
        ControlState { nodes, ..ControlState::default() }
    }

    fn fetch(asked: usize) -> Fetch {
        let (site, stream) = (SiteId::new("shop-1").unwrap(), "till-1/main".parse().unwrap());
        let asked = UnixMicros(asked.try_into().unwrap());
        Fetch { site, stream, from: UnixMicros(0), to: UnixMicros(1), asked, done_at: None, stored: false }
    }

    #[test]
    fn the_longest_times_of_the_nodes_that_store_footage_apply() {
        let mut state = three_nodes();
        let keep = |seconds: Option<u64>, bytes| NodeRetention {
            age_max: seconds.map(Duration::from_secs),
            age_min: Duration::from_secs(seconds.unwrap_or(99) / 2),
            bytes_max: Some(bytes),
        };
        for (node, retention) in [(1, keep(Some(10), 1)), (2, keep(Some(30), 2)), (3, keep(None, 3))] {
            state
                .apply_storage_command(&StorageCommand::SetRetention { node: NodeId(node), retention })
                .unwrap();
        }
        let at_first = |state: &ControlState| {
            state
                .retention_of_nodes()
                .map(|(_, one)| one)
                .fold(keep(Some(10), 1), NodeRetention::lengthened_by)
        };
        assert_eq!(at_first(&state), keep(Some(30), 1));
        state.nodes.get_mut(&NodeId(2)).unwrap().removed = true;
        assert_eq!(at_first(&state), keep(Some(10), 1));
        assert_eq!(keep(Some(10), 1).lengthened_by(keep(None, 2)), keep(None, 1));
    }

    #[test]
    fn fetches_of_two_nodes_get_different_ids_and_reopen_when_their_node_is_lost() {
        let mut state = three_nodes();
        let add = |asked| StorageCommand::AddFetch { id: 7, fetch: fetch(asked) };
        (0..HUB_FETCHES_MAX).for_each(|asked| state.apply_storage_command(&add(asked)).unwrap());
        assert_eq!([0, 1].map(|asked| state.storage.id_of(&fetch(asked))), [Some(7), Some(8)]);
        assert_eq!(state.apply_storage_command(&add(1)), Err(CommandRefusal::NoChange));
        assert_eq!(state.apply_storage_command(&add(999)), Err(CommandRefusal::TooManyFetches));

        for id in [8, 9] {
            state.apply_storage_command(&StorageCommand::FinishFetch { id, node: NodeId(2) }).unwrap();
        }
        state.apply_storage_command(&add(999)).unwrap();
        assert_eq!(state.storage.id_of(&fetch(1)), None, "the oldest that was done has made room");
        assert_eq!(state.fetched_at(&state.storage.fetches[&9]), Some(NodeId(2)));
        state.nodes.get_mut(&NodeId(2)).unwrap().removed = true;
        assert_eq!(state.fetched_at(&state.storage.fetches[&9]), None);
    }

    #[test]
    fn a_fetch_that_was_finished_with_a_store_outlives_its_node() {
        let mut state = three_nodes();
        let finish = |state: &mut ControlState, id: u64| {
            state.apply_storage_command(&StorageCommand::AddFetch { id, fetch: fetch(id as usize) }).unwrap();
            state.apply_storage_command(&StorageCommand::FinishFetch { id, node: NodeId(2) }).unwrap();
        };
        finish(&mut state, 1);
        let holders = [(NodeId(1), SealedKeys { to: String::new(), sealed: String::new() })].into();
        let init = StoreKeyCommand::Init {
            installation: String::new(),
            recovery_key: String::new(),
            key: 1,
            holders,
        };
        state.apply_store_key_command(UnixMicros(0), &init).unwrap();
        finish(&mut state, 2);
        state.nodes.get_mut(&NodeId(2)).unwrap().removed = true;
        assert_eq!([1, 2].map(|id| state.is_fetched(&state.storage.fetches[&id])), [false, true]);
        assert_eq!(state.storage.id_of(&fetch(2)), Some(2));
    }
}
