//! Operators' requests about hub nodes: adding, draining, removing and revoking them. Every request can be repeated to
//! complete an interrupted change.

use std::collections::BTreeSet;
use std::time::Duration;

use api::control::{NodeRequest, NodeRequestBody, NodeRequestOutcome};
use control_log::{Member, MembershipChangeError, ProposeError, TwoVoterPolicy};
use custody::storage::Keeping;
use decide::control::{
    CommandRefusal, ControlCommand, ControlEvent, ControlState, HostKind, HostSpec, LogPosition, NodeRole,
    RecordingLoad,
};
use decide::{HostId, NodeId, SiteId};
use wire::id::check_slug;

use super::Quorum;

/// Time for the election of another leader and for its entries to arrive here.
const APPLY_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for retries of a change of the voters.
const MEMBERSHIP_TIMEOUT: Duration = Duration::from_secs(20);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Why a request was rejected.
#[derive(Debug, thiserror::Error)]
pub enum NodeRejection {
    /// It would lose footage, or is not possible.
    #[error("{0}")]
    Impossible(String),
    #[error(transparent)]
    Change(#[from] MembershipChangeError),
    #[error("{0}")]
    Refused(#[from] CommandRefusal),
    /// The command was not committed, or that is unknown.
    #[error("{0}")]
    NotCommitted(#[from] ProposeError),
}

impl Quorum {
    /// Carries out a request about a hub node.
    pub async fn handle_node_request(
        &self,
        body: NodeRequestBody,
    ) -> Result<NodeRequestOutcome, NodeRejection> {
        let two = if body.two_voters { TwoVoterPolicy::Accept } else { TwoVoterPolicy::Refuse };
        tracing::info!(
            by = body.by, request = ?body.request, dry_run = body.dry_run,
            "an operator requested a change to the hub's nodes"
        );
        let (mut lost_footage, mut drain) = (Vec::new(), None);
        let says = match body.request {
            NodeRequest::Add { node, name, address, witness } => {
                check_slug(&name).map_err(|error| NodeRejection::Impossible(format!("name: {error}")))?;
                if self.log().state().revoked_nodes().any(|revoked| revoked.as_str() == name) {
                    let why =
                        format!("{name} is permanently revoked: a new node needs a new name and certificate");
                    return Err(NodeRejection::Impossible(why));
                }
                let address = input::address::host_and_port(&address);
                let role = if witness { NodeRole::Witness } else { NodeRole::Full };
                let says = format!("{name} is now a voter: node {node} at {address}");
                if body.dry_run {
                    self.check_voters(two, |voters| voters.insert(NodeId(node)))?;
                } else {
                    self.log().add_node(NodeId(node), Member { role, name, address }, two).await?;
                }
                says
            }
            NodeRequest::Remove { name, lost } => {
                let node = self.member_named(&name)?;
                // Two living voters are no worse than three of which one is lost.
                let two = if lost { TwoVoterPolicy::Accept } else { two };
                if !lost {
                    if let Err(why) = check_unused(&self.log().state(), self.keeping(), node, &name) {
                        let holds = self.loss_of(node).await.about_holds();
                        return Err(NodeRejection::Impossible(format!("{why}{holds}")));
                    }
                    self.check_cases_stay(node, &name).await.map_err(NodeRejection::Impossible)?;
                }
                // A dry run also tells what the loss of a working node would mean.
                let objection = if lost { self.check_lost(node, &name).await.err() } else { None };
                if let Some(why) = objection.as_ref().filter(|_| !body.dry_run) {
                    return Err(NodeRejection::Impossible(why.clone()));
                }
                self.check_voters(two, |voters| voters.remove(&node))?;
                self.wait_for_majority().await.map_err(MembershipChangeError::NotDone)?;
                let (mut says, after) = (
                    format!("{name} is not a voter any more; its id can't be used again"),
                    self.loss_of(node).await,
                );
                if !body.dry_run {
                    self.remove_voter(node, two).await?;
                }
                says += &self.conclude_loss(node, &after, body.dry_run).await;
                says.extend(objection.map(|why| format!(" (without --dry-run this is refused: {why})")));
                lost_footage = after.footage;
                says
            }
            NodeRequest::Revoke { name, lost } => {
                let after = match self.member_named(&name).ok() {
                    Some(node) => Some((node, self.loss_of(node).await)),
                    None => None,
                };
                let mut says = self.revoke(&name, lost, body.dry_run).await?;
                if let Some((node, after)) = after {
                    says += &self.conclude_loss(node, &after, body.dry_run).await;
                    lost_footage = after.footage;
                }
                says
            }
            NodeRequest::Drain { name } => {
                let started = self.start_drain(self.member_named(&name)?, body.dry_run).await;
                let (says, progress) = started.map_err(NodeRejection::Impossible)?;
                drain = Some(progress);
                says
            }
            NodeRequest::CancelDrain { name } => self
                .cancel_drain(self.member_named(&name)?, body.dry_run)
                .await
                .map_err(NodeRejection::Impossible)?,
        };
        let message = if body.dry_run { format!("would: {says}") } else { says };
        Ok(NodeRequestOutcome { message, lost: lost_footage, drain })
    }

    pub(super) fn member_named(&self, name: &str) -> Result<NodeId, NodeRejection> {
        let members = self.log().members().borrow().clone();
        let found = members.iter().find(|(_, member)| member.name == name);
        found.map(|(node, _)| *node).ok_or_else(|| unknown(name, members.values()))
    }

    /// Makes the control log's checks of a change of the voters, which a dry run doesn't reach. `change` returns whether it is one.
    fn check_voters(
        &self,
        two: TwoVoterPolicy,
        change: impl FnOnce(&mut BTreeSet<NodeId>) -> bool,
    ) -> Result<(), MembershipChangeError> {
        let before = self.log().state().membership().voters();
        let mut voters = before.clone();
        match (change(&mut voters), voters.len(), before.first()) {
            (true, 0, Some(last)) => Err(MembershipChangeError::LastVoter(*last)),
            (true, 2, _) if two == TwoVoterPolicy::Refuse => Err(MembershipChangeError::TwoVoters),
            _ => Ok(()),
        }
    }
}

impl Quorum {
    /// Revokes a node: first in the log, so that all nodes disconnect it and its votes don't count, then by
    /// removing it from the voters. Can be repeated if it was interrupted.
    async fn revoke(&self, name: &str, lost: bool, dry_run: bool) -> Result<String, NodeRejection> {
        let state = self.log().state();
        let members = self.log().members().borrow().clone();
        let host = HostId::new(name).map_err(|error| NodeRejection::Impossible(format!("name: {error}")))?;
        let node =
            members.iter().find(|(_, member)| member.name == name).map(|(id, member)| (*id, member.role));
        let revoked = state.revoked_nodes().any(|known| *known == host);
        let Some((node, role)) = node else {
            let already = || NodeRejection::Impossible(format!("{name} is revoked already"));
            return Err(if revoked { already() } else { unknown(name, members.values()) });
        };
        if !lost && !revoked {
            check_unused(&state, self.keeping(), node, name)?;
            self.check_cases_stay(node, name).await.map_err(NodeRejection::Impossible)?;
        }
        if !revoked {
            // A witness is registered as a host only if it names its failure domain.
            let kind = HostKind::Node(node);
            let spec = HostSpec {
                kind,
                capacity: RecordingLoad::default(),
                domain: name.to_owned(),
                draining: true,
                sites_at_once: None,
            };
            let known = state.hosts().contains_key(&host);
            assert!(
                known || role == NodeRole::Witness || dry_run,
                "a full node must report its capabilities"
            );
            let commands = (!known).then(|| ControlCommand::SetHost { host: host.clone(), spec });
            let commands = commands.into_iter().chain([ControlCommand::RevokeHost { host: host.clone() }]);
            if dry_run {
                let sites = simulate(&state, commands)?;
                return Ok(revocation_message(name, &sites));
            }
            for command in commands {
                self.propose_until_known(command, &host).await?;
            }
        }
        if !dry_run {
            self.remove_voter(node, TwoVoterPolicy::Accept).await?;
        }
        let state = self.log().state();
        let exposed = state.sites().iter().filter(|(_, site)| {
            site.exposed_passwords.as_ref().is_some_and(|exposed| exposed.hosts.contains(&host))
        });
        let sites: Vec<_> = exposed.map(|(site, _)| site.clone()).collect();
        Ok(revocation_message(name, &sites))
    }

    /// Proposes a command and waits until it shows in the state if its outcome is unknown: the revoked node
    /// may be the leader.
    async fn propose_until_known(&self, command: ControlCommand, host: &HostId) -> Result<(), NodeRejection> {
        let proposed = match self.log().propose(command).await {
            Ok(proposed) => return proposed.outcome.map(drop).map_err(NodeRejection::from),
            Err(error) => error,
        };
        let mut follow = self.log().follow();
        let revoked = async {
            while !self.log().state().revoked_nodes().any(|known| known == host) {
                if follow.next().await.is_none() {
                    return false;
                }
            }
            true
        };
        match tokio::time::timeout(APPLY_TIMEOUT, revoked).await {
            Ok(true) => Ok(()),
            _ => Err(proposed.into()),
        }
    }

    /// Removes a node from the voters. Retries, since a new leader may have to be elected first.
    async fn remove_voter(&self, node: NodeId, two: TwoVoterPolicy) -> Result<(), NodeRejection> {
        let until = wire::clock::now() + MEMBERSHIP_TIMEOUT;
        loop {
            match self.log().remove_node(node, two).await {
                // An earlier attempt with an unknown outcome has succeeded.
                Ok(()) | Err(MembershipChangeError::NoNode(_)) => return Ok(()),
                Err(
                    MembershipChangeError::NotDone(_)
                    | MembershipChangeError::Unknown(_)
                    | MembershipChangeError::Busy,
                ) if wire::clock::now() < until => {
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
}

/// Returns the sites that would need new camera passwords.
fn simulate(
    state: &ControlState,
    commands: impl Iterator<Item = ControlCommand>,
) -> Result<Vec<SiteId>, NodeRejection> {
    let mut copy = state.clone();
    let mut sites = Vec::new();
    for command in commands {
        let at = copy.at().ok_or_else(|| NodeRejection::Impossible("the control log is empty".to_owned()))?;
        for event in copy.apply(LogPosition { index: at.index + 1, ..at }, &command)? {
            if let ControlEvent::NewPasswordsNeeded { site, needed: true } = event {
                sites.push(site);
            }
        }
    }
    Ok(sites)
}

fn revocation_message(name: &str, sites: &[SiteId]) -> String {
    let sites: Vec<_> = sites.iter().map(SiteId::as_str).collect();
    let passwords = match sites.as_slice() {
        [] => "it knew no camera passwords".to_owned(),
        some => format!("the cameras of {} need new passwords", some.join(", ")),
    };
    format!(
        "{name} is permanently revoked: its connections are closed, and it is not a voter any more; {passwords}"
    )
}

/// Fails if sites depend on the node.
fn check_unused(
    state: &ControlState,
    keeping: Keeping,
    node: NodeId,
    name: &str,
) -> Result<(), NodeRejection> {
    let here = |kind: &HostKind| *kind == HostKind::Node(node);
    let hosts: Vec<_> =
        state.hosts().iter().filter(|(_, host)| here(&host.spec.kind)).map(|(id, _)| id).collect();
    let of = |holds: &dyn Fn(&decide::control::SiteRecord) -> bool| -> Vec<&SiteId> {
        state.sites().iter().filter(|(_, site)| holds(site)).map(|(id, _)| id).collect()
    };
    let has_authority = |site: &decide::control::SiteRecord| {
        !site.revoked && site.authority.delegated_to().is_some_and(|host| hosts.contains(&host))
    };
    let stands = of(&has_authority);
    // Also of removed sites, which can't send their footage again.
    let vaults = of(&|site| site.vault == Some(node) || site.elsewhere.contains_key(&node));
    let why = match (stands.first(), vaults.first()) {
        (Some(site), _) => format!(
            "a standby on {name} has taken over {site} and {} other sites: move them first with `holdfast \
             relocate`",
            stands.len() - 1
        ),
        (None, Some(site)) if keeping.has_store() => format!(
            "{name} keeps {site} and {} other sites, or has footage of them that the store lacks: first run `holdfast node drain \
             {name}`",
            vaults.len() - 1
        ),
        (None, Some(site)) => {
            format!(
                "{name} stores the footage of {site} and {} other sites: copy it to the other nodes first with `holdfast node \
                 drain {name}`",
                vaults.len() - 1
            )
        }
        (None, None) => return Ok(()),
    };
    Err(NodeRejection::Impossible(format!("{why}; if {name} is permanently lost, use --lost")))
}

fn unknown<'a>(name: &str, members: impl Iterator<Item = &'a Member>) -> NodeRejection {
    let known: Vec<_> = members.map(|member| member.name.as_str()).collect();
    NodeRejection::Impossible(format!("this hub has no node `{name}`, only {}", known.join(", ")))
}
