//! Gives a keeper to sites that are new, whose keeper was removed, or whose keeper is being drained.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use cluster::relay::call;
use decide::NodeId;
use decide::control::{ControlCommand, ControlState, HostKind, MoveReason, SiteRecord, SiteSpec, VaultMove};
use service::workers::Worker;
use wire::{SiteId, UnixMicros};

use super::{ANSWER_TIMEOUT, Keepers, NOT_COMMITTED};

call!(pub(super) FREE_BYTES = "keepers/free-bytes": () => u64, within ANSWER_TIMEOUT);
call!(pub(super) SITES_MAX = "keepers/sites-max": () => usize, within ANSWER_TIMEOUT);

/// One node chooses, so that two don't choose differently. After this time a second may: the first may hang.
const SECOND_CHOOSER_AFTER: Duration = Duration::from_secs(2);
/// How long a site's session waits for a keeper. After that the site uploads to the node that it has called.
const SESSION_WAIT: Duration = Duration::from_secs(3);
/// While a site waits or a node is drained. Nothing announces that a site has called, or that a node is up again.
const TICK: Duration = Duration::from_millis(250);
/// Free space is asked for again after this time.
const FREE_BYTES_VALID: Duration = Duration::from_secs(1);

/// What the nodes that are up have said.
struct Offers {
    free_bytes: BTreeMap<NodeId, u64>,
    /// A node whose answer was lost is missing.
    sites_max: BTreeMap<NodeId, usize>,
}

#[derive(Clone, Copy, Debug)]
struct Candidate {
    node: NodeId,
    streams: u64,
    free_bytes: u64,
}

/// The node with the most free space for each stream. The favourite wins if it is within a tenth of that.
fn choose(candidates: &[Candidate], favourite: Option<NodeId>) -> Option<NodeId> {
    let room = |candidate: &Candidate| candidate.free_bytes / (candidate.streams + 1);
    let best = candidates.iter().max_by_key(|one| (room(one), Reverse((one.streams, one.node))))?;
    let is_close =
        |one: &&Candidate| Some(one.node) == favourite && room(one) >= room(best) - room(best) / 10;
    Some(candidates.iter().find(is_close).unwrap_or(best).node)
}

/// With an object store, free space is only a cache. The favourite wins a tie.
fn choose_least_loaded(candidates: &[Candidate], favourite: Option<NodeId>) -> Option<NodeId> {
    Some(candidates.iter().min_by_key(|one| (one.streams, Some(one.node) != favourite, one.node))?.node)
}

/// Nodes that keep as many sites as they take are left out, unless all do.
fn candidates(state: &ControlState, offers: &Offers) -> Vec<Candidate> {
    let candidate = |node| {
        Some(Candidate {
            node,
            free_bytes: *offers.free_bytes.get(&node)?,
            streams: state.streams_kept_by(node),
        })
    };
    let has_room = |one: &Candidate| {
        let kept = state.sites().values().filter(|site| site.vault == Some(one.node) && !site.revoked);
        offers.sites_max.get(&one.node).is_none_or(|max| kept.count() < *max)
    };
    let all = state.full_voters().filter(|node| !state.is_draining(*node)).filter_map(candidate);
    let (with_room, full): (Vec<_>, _) = all.partition(has_room);
    if with_room.is_empty() { full } else { with_room }
}

/// The only full node of a hub takes its new sites by itself, as it registers them.
fn needs_keeper(state: &ControlState, site: &SiteRecord, has_choice: bool) -> bool {
    match state.keeper_of(site) {
        Some(keeper) => state.is_draining(keeper),
        None => site.vault.is_some() || (has_choice && !site.revoked),
    }
}

fn has_choice(state: &ControlState) -> bool {
    state.full_voters().count() > 1
}

pub(super) fn free_bytes(keepers: &Keepers, (): ()) -> Result<u64, String> {
    match keepers.vault.poisoned() {
        Some(why) => Err(why.to_owned()),
        None => Ok(keepers.vault.archive().recordable_bytes(0)),
    }
}

pub(super) async fn run(keepers: &Keepers, worker: &Worker) {
    let mut follow = keepers.log.follow();
    let mut waiting = BTreeMap::<SiteId, Instant>::new();
    let mut free: Option<(Instant, Offers)> = None;
    loop {
        let state = keepers.log.state();
        let is_idle = waiting.is_empty() && !state.full_voters().any(|node| state.is_draining(node));
        worker
            .rest_until(tokio::time::timeout(if is_idle { Duration::MAX } else { TICK }, follow.latest()))
            .await;
        let (state, now) = (keepers.log.state(), wire::clock::now());
        let (leads, has_choice) =
            (keepers.log.leadership().borrow().leader == Some(keepers.me), has_choice(&state));
        let needy = state.sites().iter().filter(|(_, site)| needs_keeper(&state, site, has_choice));
        waiting = needy.map(|(name, _)| (name.clone(), waiting.get(name).copied().unwrap_or(now))).collect();
        let mut is_committed = true;
        for (name, since) in &waiting {
            let state = keepers.log.state();
            let Some(site) = state.site(name).filter(|site| needs_keeper(&state, site, has_choice)) else {
                continue;
            };
            let has_called = (keepers.is_connected)(name);
            let is_first = if site.vault.is_none() { has_called } else { leads };
            if !(is_first || (leads || has_called) && now - *since >= SECOND_CHOOSER_AFTER) {
                continue;
            }
            let (asked, bytes) =
                match free.take().filter(|(asked, _)| wire::clock::since(*asked) < FREE_BYTES_VALID) {
                    Some(known) => known,
                    None => (wire::clock::now(), keepers.offers(state.full_voters().collect()).await),
                };
            let favourite = if has_called { Some(keepers.me) } else { site.elsewhere.keys().next().copied() };
            let chosen = keepers.choose_keeper(&state, name, candidates(&state, &bytes), favourite);
            free = Some((asked, bytes));
            if let Some(keeper) = chosen {
                is_committed &= keepers.assign(name, keeper).await;
            }
        }
        if leads {
            is_committed &= keepers.move_standbys_off_draining_nodes().await;
        }
        if !is_committed {
            worker.postpone(NOT_COMMITTED);
        }
    }
}

impl Keepers {
    fn choose_keeper(
        &self,
        state: &ControlState,
        site: &SiteId,
        mut candidates: Vec<Candidate>,
        favourite: Option<NodeId>,
    ) -> Option<NodeId> {
        if !self.keeping().has_store() {
            return choose(&candidates, favourite);
        }
        let best = self.watch.lock().successors(state, site);
        if candidates.iter().any(|one| best.contains(&one.node)) {
            candidates.retain(|one| best.contains(&one.node));
        }
        choose_least_loaded(&candidates, favourite)
    }

    /// Without an object store: spreads the sites in service of a failed keeper like new ones, the largest first. `None` if no node
    /// can take them.
    pub(super) async fn moves_off(
        &self,
        state: &ControlState,
        from: NodeId,
        reason: MoveReason,
    ) -> Option<ControlCommand> {
        let working = state.full_voters().filter(|node| *node != from && self.watch.lock().works(*node));
        let mut candidates = candidates(state, &self.offers(working.collect()).await);
        let mut kept = Vec::from_iter(
            state.sites().iter().filter(|(_, site)| site.vault == Some(from) && !site.revoked),
        );
        kept.sort_by_key(|(_, site)| Reverse(site.streams()));
        let mut sites = BTreeMap::new();
        for (name, site) in kept {
            let to = choose(&candidates, None)?;
            candidates.iter_mut().find(|one| one.node == to)?.streams += site.streams();
            sites.insert(name.clone(), VaultMove { to, unstored_since: UnixMicros(0) });
        }
        Some(ControlCommand::MoveVaults { from, sites, reason })
    }

    async fn offers(&self, nodes: Vec<NodeId>) -> Offers {
        let (answers, sites_max) = tokio::join!(
            self.relay.ask_all(nodes.clone(), FREE_BYTES, &()),
            self.relay.ask_all(nodes, SITES_MAX, &()),
        );
        Offers {
            free_bytes: answers.into_iter().filter_map(|(node, bytes)| Some((node, bytes.ok()?))).collect(),
            sites_max: sites_max.into_iter().filter_map(|(node, max)| Some((node, max.ok()?))).collect(),
        }
    }

    /// Returns whether the control log has taken the commands.
    async fn assign(&self, name: &SiteId, keeper: NodeId) -> bool {
        let state = self.log.state();
        let Some(known) = state.site(name).filter(|site| needs_keeper(&state, site, true)) else {
            return true;
        };
        let site = name.clone();
        let command = match known.vault {
            Some(from) if known.revoked || state.keeper_of(known).is_some() => {
                ControlCommand::MoveVault { site, from, to: keeper }
            }
            _ => ControlCommand::SetVault { site, node: keeper },
        };
        if known.vault.is_none() {
            for command in standby_at_keeper(&state, (name, known), keeper) {
                self.propose(command).await;
            }
        }
        let is_committed = self.propose(command).await;
        if is_committed {
            tracing::info!(site = %name, node = self.name_of(keeper), "chose the node that stores a site's footage");
        }
        is_committed
    }

    /// A site keeps its place on a draining node if no other has room. Returns whether the control log has taken the commands.
    async fn move_standbys_off_draining_nodes(&self) -> bool {
        let state = self.log.state();
        for draining in state.full_voters().filter(|node| state.is_draining(*node)) {
            let Some((leaving, _)) = state.host_of_node(draining) else { continue };
            for (name, site) in
                state.sites().iter().filter(|(_, site)| site.placement.as_ref() == Some(leaving))
            {
                let now = self.log.state();
                let living = now.keeper_of(site).into_iter().chain(now.full_voters());
                let hosts =
                    living.filter(|node| !self.is_down(*node)).filter_map(|node| now.host_of_node(node));
                let host = hosts.map(|(host, _)| host).find(|host| {
                    *host != leaving && *host != site.holder() && now.check_eligible(name, host).is_ok()
                });
                let command = host.map(|host| ControlCommand::AssignStandby {
                    site: name.clone(),
                    host: Some(host.clone()),
                });
                if let Some(command) = command
                    && !self.propose(command).await
                {
                    return false;
                }
            }
        }
        true
    }

    /// Waits until a site that has called this node has a keeper, for a few seconds at most. Returns its name if it is another
    /// node.
    pub async fn wait_for_keeper(&self, site: &SiteId) -> Option<String> {
        let keeper = |state: &ControlState| state.keeper_of(state.site(site)?);
        let chosen = self.log.wait_for(|state| !has_choice(state) || keeper(state).is_some());
        let _ = tokio::time::timeout(SESSION_WAIT, chosen).await; // without a majority, footage is accepted all the same
        keeper(&self.log.state()).filter(|keeper| *keeper != self.me).map(|keeper| self.name_of(keeper))
    }

    /// Waits until no site in service has this node as its keeper. Returns whether that happened in time.
    pub async fn wait_for_sites_to_leave(&self, node: NodeId, timeout: Duration) -> bool {
        let keeps = |state: &ControlState| {
            state.sites().values().any(|site| site.vault == Some(node) && !site.revoked)
        };
        tokio::time::timeout(timeout, self.log.wait_for(|state| !keeps(state))).await.is_ok()
    }
}

/// A new site prefers the node that registered it as its standby's host. On its keeper, the standby's footage needs no forwarding.
fn standby_at_keeper(
    state: &ControlState,
    (name, site): (&SiteId, &SiteRecord),
    keeper: NodeId,
) -> Vec<ControlCommand> {
    let Some((host, _)) = state.host_of_node(keeper).filter(|(host, _)| !site.spec.prefer.contains(host))
    else {
        return Vec::new();
    };
    let spec = SiteSpec { prefer: vec![host.clone()], ..site.spec.clone() };
    let placed = site.placement.as_ref().and_then(|placed| state.hosts().get(placed));
    let follows = placed.is_none_or(|placed| matches!(placed.spec.kind, HostKind::Node(_)));
    let assign =
        follows.then(|| ControlCommand::AssignStandby { site: name.clone(), host: Some(host.clone()) });
    [ControlCommand::SetSite { site: name.clone(), spec }].into_iter().chain(assign).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of sites of four streams that each node gets, if all call the first.
    fn spread(free_bytes: [u64; 3], sites: usize) -> [u64; 3] {
        let mut nodes =
            [0, 1, 2].map(|n| Candidate { node: NodeId(n as u64), streams: 0, free_bytes: free_bytes[n] });
        for _ in 0..sites {
            let chosen = choose(&nodes, Some(NodeId(0))).unwrap();
            nodes[chosen.0 as usize].streams += 4;
        }
        nodes.map(|node| node.streams / 4)
    }

    #[test]
    fn the_node_that_was_called_wins_a_tie() {
        assert_eq!(spread([950_000, 1_000_000, 990_000], 1), [1, 0, 0]);
        assert_eq!(spread([500_000, 1_000_000, 990_000], 1), [0, 1, 0]);
    }

    #[test]
    fn with_a_store_only_streams_count() {
        let node = |n, streams, free_bytes| Candidate { node: NodeId(n), streams, free_bytes };
        let nodes = [node(0, 8, 1_000_000), node(1, 4, 10), node(2, 4, 20)];
        assert_eq!(choose_least_loaded(&nodes, Some(NodeId(0))), Some(NodeId(1)));
        assert_eq!(choose_least_loaded(&nodes, Some(NodeId(2))), Some(NodeId(2)));
    }

    #[test]
    fn nodes_get_sites_in_proportion_to_their_free_space() {
        assert_eq!(spread([1_000_000; 3], 6), [2, 2, 2]);
        assert_eq!(spread([0, 1_000_000, 3_000_000], 12), [0, 3, 9]);
        assert_eq!(choose(&[], Some(NodeId(0))), None);
    }
}
