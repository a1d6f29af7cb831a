//! The object store's keys. No key that is made after a node's removal is ever sealed to that node.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{CommandRefusal, ControlState};
use crate::control::NodeRecord;
use crate::control::store_keys::{
    HUB_KEYS_MAX, Replacement, SealedKeys, StoreKeyCommand, StoreKeyRefusal, StoreRecord,
};
use crate::ids::NodeId;

impl ControlState {
    /// `None` before `holdfast store init`. A store is never taken away.
    pub fn store(&self) -> Option<&StoreRecord> {
        self.store.as_deref()
    }

    /// The nodes that get the next hub key, with their public keys.
    pub fn store_key_recipients(&self) -> BTreeMap<NodeId, &str> {
        let Some(store) = self.store() else { return BTreeMap::new() };
        let holders = store.holders.iter().map(|(node, keys)| (*node, keys.to.as_str()));
        let waiting = store.requests.iter().map(|(node, to)| (*node, to.as_str()));
        holders.chain(waiting).filter(|(node, _)| self.may_hold_keys(*node)).collect()
    }

    /// Whether a node that was removed or revoked knows the key that encrypts new objects.
    pub fn is_store_key_exposed(&self) -> bool {
        self.store().is_some_and(|store| store.holders.keys().any(|node| !self.may_hold_keys(*node)))
    }

    fn may_hold_keys(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(NodeRecord::can_store_footage)
    }

    fn check_holder(&self, node: NodeId) -> Result<(), CommandRefusal> {
        self.check_node(node)?;
        if self.may_hold_keys(node) { Ok(()) } else { Err(CommandRefusal::NodeIsWitness(node)) }
    }

    pub(super) fn apply_store_key_command(
        &mut self,
        now: wire::UnixMicros,
        command: &StoreKeyCommand,
    ) -> Result<(), CommandRefusal> {
        let known = || self.store().cloned().ok_or(StoreKeyRefusal::NoStore);
        let unchanged = |is_so: bool| if is_so { Ok(()) } else { Err(StoreKeyRefusal::Changed) };
        let store = match command {
            StoreKeyCommand::Init { .. } if self.store.is_some() => {
                return Err(StoreKeyRefusal::HasStore.into());
            }
            StoreKeyCommand::Init { installation, recovery_key, key, holders } => {
                unchanged(!holders.is_empty())?;
                holders.keys().try_for_each(|node| self.check_holder(*node))?;
                StoreRecord {
                    installation: installation.clone(),
                    recovery_key: recovery_key.clone(),
                    since: now,
                    keys: vec![*key],
                    holders: holders.clone(),
                    requests: BTreeMap::new(),
                    replaced: None,
                }
            }
            StoreKeyCommand::Request { node, to } => {
                let mut store = known()?;
                self.check_holder(*node)?;
                if self.store_key_recipients().get(node) == Some(&to.as_str()) {
                    return Err(CommandRefusal::NoChange);
                }
                // What the node had stays until it is answered: the key that it has lost may turn up.
                store.requests.insert(*node, to.clone());
                store
            }
            StoreKeyCommand::Grant { node, newest, keys } => {
                let store = known()?;
                self.check_holder(*node)?;
                unchanged(store.keys.last() == Some(newest) && store.requests.get(node) == Some(&keys.to))?;
                with_holder(store, *node, keys)
            }
            StoreKeyCommand::Rotate { after, key, holders }
            | StoreKeyCommand::Replace { after, key, holders } => {
                let mut store = known()?;
                let sealed_to = holders.iter().map(|(node, keys)| (*node, keys.to.as_str()));
                unchanged(store.keys.last() == Some(after) && !store.keys.contains(key))?;
                unchanged(!holders.is_empty() && sealed_to.eq(self.store_key_recipients()))?;
                if matches!(command, StoreKeyCommand::Replace { .. }) {
                    store.replaced = Some(Replacement { generation: store.keys.len() as u32, at: now });
                }
                store.keys.push(*key);
                StoreRecord { holders: holders.clone(), requests: BTreeMap::new(), ..store }
            }
            StoreKeyCommand::Recover { node, keys, sealed } => {
                let store = known()?;
                self.check_holder(*node)?;
                // Other holders would lack the keys that are added.
                let is_alone = self.store_key_recipients().keys().all(|other| other == node);
                unchanged(*keys == store.keys || (is_alone && keys.starts_with(&store.keys)))?;
                with_holder(StoreRecord { keys: keys.clone(), ..store }, *node, sealed)
            }
        };
        if store.keys.len() > HUB_KEYS_MAX {
            return Err(StoreKeyRefusal::TooManyKeys.into());
        }
        self.store = Some(Arc::new(store));
        Ok(())
    }
}

fn with_holder(mut store: StoreRecord, node: NodeId, keys: &SealedKeys) -> StoreRecord {
    store.requests.remove(&node);
    store.holders.insert(node, keys.clone());
    store
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::ControlCommand;
    use crate::fixtures::{Log, hub};

    const CHANGED: Result<(), CommandRefusal> = Err(CommandRefusal::StoreKeys(StoreKeyRefusal::Changed));

    fn sealed(node: u64) -> SealedKeys {
        SealedKeys { to: format!("public {node}"), sealed: format!("for {node}") }
    }

    fn holders(nodes: &[u64]) -> BTreeMap<NodeId, SealedKeys> {
        nodes.iter().map(|node| (NodeId(*node), sealed(*node))).collect()
    }

    fn apply(log: &mut Log, command: StoreKeyCommand) -> Result<(), CommandRefusal> {
        log.apply(ControlCommand::StoreKeys(command)).map(drop)
    }

    fn init(nodes: &[u64]) -> StoreKeyCommand {
        let (installation, recovery_key) = ("ours".to_owned(), "recovery".to_owned());
        StoreKeyCommand::Init { installation, recovery_key, key: 10, holders: holders(nodes) }
    }

    fn rotate(after: u64, nodes: &[u64]) -> StoreKeyCommand {
        StoreKeyCommand::Rotate { after, key: after + 1, holders: holders(nodes) }
    }

    #[test]
    fn a_revoked_node_never_gets_the_next_key() {
        let mut log = Log::fleet(0);
        apply(&mut log, init(&[1, 2, 3])).unwrap();
        assert_eq!(apply(&mut log, init(&[1])), Err(StoreKeyRefusal::HasStore.into()));
        assert_eq!(apply(&mut log, rotate(10, &[1, 2])), CHANGED, "nobody is left out");
        log.must(ControlCommand::RevokeHost { host: hub(3) });
        assert!(log.state.is_store_key_exposed());
        assert_eq!(apply(&mut log, rotate(10, &[1, 2, 3])), CHANGED);
        apply(&mut log, rotate(10, &[1, 2])).unwrap();
        assert_eq!(apply(&mut log, rotate(10, &[1, 2])), CHANGED, "two nodes tried at once");
        assert!(!log.state.is_store_key_exposed());
        let request = StoreKeyCommand::Request { node: NodeId(3), to: sealed(3).to };
        assert_eq!(apply(&mut log, request), Err(CommandRefusal::NodeRemoved(NodeId(3))));
    }

    #[test]
    fn a_replacement_gives_up_the_earlier_keys_once_and_outlasts_rotations() {
        let mut log = Log::fleet(0);
        apply(&mut log, init(&[1, 2])).unwrap();
        apply(&mut log, rotate(10, &[1, 2])).unwrap();
        assert_eq!(log.state.store().unwrap().generation(), 0);
        let replace = || StoreKeyCommand::Replace { after: 11, key: 12, holders: holders(&[1, 2]) };
        apply(&mut log, replace()).unwrap();
        assert_eq!(apply(&mut log, replace()), CHANGED, "two operators tried at once");
        apply(&mut log, rotate(12, &[1, 2])).unwrap();
        let store = log.state.store().unwrap();
        assert_eq!((store.generation(), store.keys.as_slice()), (2, [10, 11, 12, 13].as_slice()));
    }

    #[test]
    fn a_grant_needs_the_request_and_the_newest_key() {
        let mut log = Log::fleet(0);
        apply(&mut log, init(&[1])).unwrap();
        apply(&mut log, rotate(10, &[1])).unwrap();
        let grant = |newest| StoreKeyCommand::Grant { node: NodeId(2), newest, keys: sealed(2) };
        assert_eq!(apply(&mut log, grant(11)), CHANGED);
        let request = StoreKeyCommand::Request { node: NodeId(2), to: sealed(2).to };
        assert!(ControlCommand::StoreKeys(request.clone()).check_proposer(NodeId(3)).is_err());
        apply(&mut log, request).unwrap();
        assert_eq!(apply(&mut log, grant(10)), CHANGED);
        apply(&mut log, grant(11)).unwrap();
        let store = log.state.store().unwrap();
        assert_eq!((&store.holders, store.requests.len()), (&holders(&[1, 2]), 0));
    }

    #[test]
    fn recovery_adds_keys_only_for_a_node_that_is_alone() {
        let recover = |node, keys: &[u64]| StoreKeyCommand::Recover {
            node: NodeId(node),
            keys: keys.to_vec(),
            sealed: sealed(node),
        };
        let mut log = Log::fleet(0);
        apply(&mut log, init(&[1])).unwrap();
        assert_eq!(apply(&mut log, recover(1, &[11, 10])), CHANGED);
        apply(&mut log, recover(1, &[10, 11])).unwrap();
        assert_eq!(apply(&mut log, recover(2, &[10, 11, 12])), CHANGED);
        apply(&mut log, recover(2, &[10, 11])).unwrap();
    }
}
