//! Operators' requests that change where footage is: moving a vault, draining a node, and what follows from losing one. An error is
//! a sentence for the operator.

use std::collections::BTreeMap;
use std::time::Duration;

use api::control::{DrainProgress, LOSSES_IN_MESSAGE_MAX, LostFootage};
use api::status::human;
use custody::keepers::{Keepers, loss};
use custody::storage::Keeping;
use decide::control::{ControlCommand, HoldId, HostSpec, NodeRecord, SiteRecord, losses};
use decide::{NodeId, SiteId};

use super::Quorum;

/// Time for an election, if the node that was just lost was the leader.
const MAJORITY_TIMEOUT: Duration = Duration::from_secs(8);
const MAJORITY_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long an answer waits for a lost node's sites to get new keepers. They get them in any case.
const NEW_KEEPERS_TIMEOUT: Duration = Duration::from_secs(5);

/// What follows from removing a node, by the state before.
pub(super) struct NodeLoss {
    pub(super) footage: Vec<LostFootage>,
    periods: BTreeMap<SiteId, losses::NodeLoss>,
    is_acknowledged_stored: bool,
    copied_holds: Vec<(SiteId, HoldId)>,
    why_store_is_unsound: Option<String>,
    /// The ids of their exports.
    cases: Vec<String>,
    sites_kept: usize,
    voters_left: usize,
    has_successor: bool,
}

impl NodeLoss {
    /// Sentences that name the holds with footage on the node, to append to an answer.
    pub(super) fn about_holds(&self) -> String {
        let at_risk =
            self.footage.iter().flat_map(|lost| lost.holds.iter().map(|id| (lost.site.as_str(), *id)));
        let copied = self.copied_holds.iter().map(|(site, id)| (site.as_str(), id.0));
        let sentence = |start: &str, holds: Vec<(&str, u64)>| {
            let named =
                holds.iter().take(LOSSES_IN_MESSAGE_MAX).map(|(site, id)| format!("hold {id} of {site}"));
            let more = holds.len().checked_sub(LOSSES_IN_MESSAGE_MAX).filter(|more| *more > 0);
            let list = Vec::from_iter(named.chain(more.map(|more| format!("and {more} more")))).join(", ");
            if list.is_empty() { list } else { format!(". {start} {list}") }
        };
        sentence("It may have the only copy of footage under", at_risk.collect())
            + &sentence("Another copy is known of its footage under", copied.collect())
    }
}

impl Quorum {
    fn keepers(&self) -> Result<&Keepers, String> {
        self.keepers.as_ref().ok_or_else(|| "this node can't reach the other nodes".to_owned())
    }

    pub(super) fn keeping(&self) -> Keeping {
        self.keepers().map(Keepers::keeping).unwrap_or_default()
    }

    /// The command that moves a site's vault, and what it does.
    pub(super) async fn vault_move(
        &self,
        site: &SiteId,
        known: &SiteRecord,
        name: &str,
    ) -> Result<(ControlCommand, String), String> {
        let (keepers, state) = (self.keepers()?, self.log().state());
        let to = self.member_named(name).map_err(|error| error.to_string())?;
        let from =
            known.vault.ok_or_else(|| format!("no node keeps {site} yet: try again once it is connected"))?;
        if from == to {
            return Err(format!("{name} keeps {site} already"));
        }
        let command = ControlCommand::MoveVault { site: site.clone(), from, to };
        if !state.full_voters().any(|node| node == to) {
            return Err(format!(
                "{name} is a witness or no voter yet, and keeps no sites: specify a full node"
            ));
        } else if state.is_draining(to) {
            return Err(format!(
                "{name} is being drained: end that first with `holdfast node drain {name} --cancel`"
            ));
        } else if keepers.is_down(to) {
            return Err(format!("{name} is down: specify a node that is up"));
        }
        let former = keepers.name_of(from);
        let older = match keepers.is_down(from) {
            _ if keepers.keeping().has_store() => "what is in the store is not sent again".to_owned(),
            true if !keepers.has_last_word_of(from) => format!(
                "{former} is down and can't say what it has, so the site sends again all that it still has"
            ),
            _ => format!("its older footage stays on {former}, and is not sent again"),
        };
        Ok((command, format!("{site} uploads to {name} from now on; {older}")))
    }

    pub(super) async fn drain_progress(&self, node: NodeId) -> Result<DrainProgress, String> {
        self.keepers()?.drain_progress(node).await.map_err(|error| error.to_string())
    }

    /// Fails if a case would be lost with the node. Only the node knows those that the hub hasn't taken over.
    pub(super) async fn check_cases_stay(&self, node: NodeId, name: &str) -> Result<(), String> {
        let Ok(keepers) = self.keepers() else { return Ok(()) };
        let own = keepers.cases_not_taken_over(node).await;
        match keepers.cases_only_on(node).len() + own {
            0 => Ok(()),
            count => Err(format!(
                "{name} has the only copy of {}: first run `holdfast node drain {name}`; if {name} is permanently lost, use --lost",
                human::count(count, "case")
            )),
        }
    }

    /// May be repeated.
    pub(super) async fn start_drain(
        &self,
        node: NodeId,
        dry_run: bool,
    ) -> Result<(String, DrainProgress), String> {
        let (keepers, state) = (self.keepers()?, self.log().state());
        let name = keepers.name_of(node);
        if state.host_of_node(node).is_none()
            || !state.nodes().get(&node).is_some_and(NodeRecord::can_store_footage)
        {
            return Err(format!("{name} stores no footage: there is nothing to drain"));
        }
        if let Some(missing) = keepers.missing_successor(&state, node) {
            return Err(format!("draining {name} needs {missing}"));
        }
        let progress = self.drain_progress(node).await.map_err(|why| {
            format!("{why}: start it, or, if it is lost, use `holdfast node remove {name} --lost`")
        })?;
        if !dry_run && !state.is_draining(node) {
            self.set_draining(node, true).await?;
        }
        let to = if keepers.keeping().has_store() { "the store" } else { "them" };
        let says = format!(
            "{name} gets no new sites or standbys, gives its {} to other nodes, and copies about {} of footage to {to}",
            human::count(progress.sites_left, "site"),
            human::bytes(progress.bytes_left)
        );
        Ok((says, DrainProgress { draining: progress.draining || !dry_run, ..progress }))
    }

    pub(super) async fn cancel_drain(&self, node: NodeId, dry_run: bool) -> Result<String, String> {
        let name = self.keepers()?.name_of(node);
        if !self.log().state().is_draining(node) {
            return Err(format!("{name} is not being drained"));
        }
        if !dry_run {
            self.set_draining(node, false).await?;
        }
        Ok(format!(
            "{name} stops copying, and gets sites and standbys again; sites that have moved stay where they are"
        ))
    }

    async fn set_draining(&self, node: NodeId, draining: bool) -> Result<(), String> {
        let state = self.log().state();
        let (host, known) = state.host_of_node(node).ok_or_else(|| format!("{node} stores no footage"))?;
        let command =
            ControlCommand::SetHost { host: host.clone(), spec: HostSpec { draining, ..known.spec.clone() } };
        let proposed = self.log().propose(command).await.map_err(|error| error.to_string())?;
        proposed.outcome.map(drop).map_err(|refusal| refusal.to_string())
    }

    pub(super) async fn wait_for_majority(&self) -> Result<(), String> {
        let reached = async {
            while !self.has_majority() {
                tokio::time::sleep(MAJORITY_POLL_INTERVAL).await;
            }
        };
        let why = "this node doesn't reach a majority of the voters: start them, or see `dc-hub restore`";
        tokio::time::timeout(MAJORITY_TIMEOUT, reached).await.map_err(|_| why.to_owned())
    }

    /// Otherwise one request could write off the footage of a node that works.
    pub(super) async fn check_lost(&self, node: NodeId, name: &str) -> Result<(), String> {
        let is_revoked = self.log().state().revoked_nodes().any(|revoked| revoked.as_str() == name);
        match &self.keepers {
            Some(keepers) if !is_revoked && keepers.answers(node).await => Err(format!(
                "{name} answers, so it isn't lost: empty it with `holdfast node drain {name}` and remove it without --lost. If it \
                 is broken, stop it first; if it was stolen, use `holdfast node revoke {name}`"
            )),
            _ => Ok(()),
        }
    }

    pub(super) async fn loss_of(&self, node: NodeId) -> NodeLoss {
        let why_store_is_unsound = match &self.keepers {
            Some(keepers) => keepers.why_store_is_unsound().await,
            None => None,
        };
        let state = self.log().state();
        let unstored_since = |site: &SiteId| self.keepers.as_ref()?.unstored_since(node, site);
        let findings = self.keepers().map(|keepers| keepers.hold_findings(&state)).unwrap_or_default();
        let lost = loss::lost_with(
            &state,
            node,
            why_store_is_unsound.is_none(),
            |site| self.sites.complete_since(site),
            unstored_since,
            &findings,
        );
        NodeLoss {
            footage: lost.sites,
            periods: self.keepers().map(|keepers| keepers.periods_lost_with(node)).unwrap_or_default(),
            is_acknowledged_stored: lost.is_acknowledged_stored,
            copied_holds: lost.copied_holds,
            why_store_is_unsound,
            cases: self.keepers().map(|keepers| keepers.cases_only_on(node)).unwrap_or_default(),
            sites_kept: state
                .sites()
                .values()
                .filter(|site| site.vault == Some(node) && !site.revoked)
                .count(),
            voters_left: state.membership().voters().iter().filter(|voter| **voter != node).count(),
            has_successor: self
                .keepers()
                .is_ok_and(|keepers| keepers.missing_successor(&state, node).is_none()),
        }
    }

    /// Notes the loss in the log, once the node is removed. Returns sentences to append to the answer.
    pub(super) async fn conclude_loss(&self, node: NodeId, loss: &NodeLoss, dry_run: bool) -> String {
        let mut says = String::new();
        if let Some(keepers) = self.keepers.as_ref().filter(|_| !dry_run && !loss.periods.is_empty())
            && !keepers.note_lost_node(node, &loss.periods).await
        {
            says += ". Timelines and holds won't call its footage lost, since the control log didn't take a note of it";
        }
        if loss.voters_left == 2 {
            says +=
                ". Two voters are left, and the hub decides nothing while either is down: add a third node";
        }
        let sites = human::count(loss.sites_kept, "site");
        if loss.sites_kept > 0 && !loss.has_successor {
            says += &format!(". No other node can keep its {sites}: add or start one");
        } else if loss.sites_kept > 0 {
            let have_moved = match self.keepers() {
                Ok(keepers) if !dry_run => keepers.wait_for_sites_to_leave(node, NEW_KEEPERS_TIMEOUT).await,
                _ => true,
            };
            says +=
                &format!(". Other nodes take its {sites}{}", if have_moved { "" } else { " in a moment" });
        }
        if let Some(first) = loss.cases.first() {
            let cases = human::count(loss.cases.len(), "case");
            says += &format!(
                ". No other node that is up has a copy of {cases}, the first of which is export {first}"
            );
        }
        says += &loss.about_holds();
        if let Some(why) = &loss.why_store_is_unsound {
            says += &format!(
                ". The object store may lack acknowledged footage ({why}), and this node may have the last copy of it"
            );
        } else if loss.is_acknowledged_stored {
            says += match loss.cases.is_empty() {
                true => ". Nothing that was acknowledged is lost: it is in the store",
                false => ". The footage that was acknowledged is in the store",
            };
        }
        for lost in loss.footage.iter().take(LOSSES_IN_MESSAGE_MAX) {
            says += &format!(". {}", lost.message);
        }
        if let more @ 1.. = loss.footage.len().saturating_sub(LOSSES_IN_MESSAGE_MAX) {
            says += &format!(". It has footage of {} more", human::count(more, "site"));
        }
        says
    }
}
