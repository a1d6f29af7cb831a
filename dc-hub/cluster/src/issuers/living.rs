//! Which nodes can sign certificates now. They are asked, since the control log may be unable to say.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use api::status::IssuerStatus;
use decide::{HostId, NodeId};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use serde::{Deserialize, Serialize};
use wire::IssuerId;

use super::Issuers;
use crate::relay::{NodeReach, call};

call!(WHO_SIGNS = "issuers.who-signs": () => Option<Signer>);
const ASK_INTERVAL: Duration = Duration::from_secs(2);

/// A node that can sign.
#[derive(Debug, Serialize, Deserialize)]
pub struct Signer {
    pub node: NodeId,
    issuer: IssuerId,
    /// The certificate of its root, in PEM format.
    pub root: String,
}

impl Issuers {
    pub(super) fn answer_who_signs(self: &Arc<Self>) {
        self.relay.answer(WHO_SIGNS, self, |issuers, ()| async move {
            Ok(issuers.own_signer().unwrap_or_default())
        });
    }

    fn own_signer(&self) -> Result<Option<Signer>> {
        Ok(self.own()?.map(|own| Signer { node: self.relay.me(), issuer: own.id, root: own.root }))
    }

    /// This node if it has an issuer, or else the first that answers. The error says why there is none.
    pub async fn signer(&self) -> Result<Signer> {
        let here = match self.own_signer() {
            Ok(Some(signer)) => return Ok(signer),
            Ok(None) => None,
            Err(error) => Some(format!("{}: {error:#}", self.host)),
        };
        let mut answers: FuturesUnordered<_> =
            self.relay.others().into_iter().map(|node| self.ask(node)).collect();
        while let Some(answer) = answers.next().await {
            if let Some(signer) = answer {
                return Ok(signer);
            }
        }
        let mut reasons = Vec::from_iter(here);
        for (node, member) in self.relay.members() {
            match (self.relay.reach(node), self.has_issuer(node)) {
                (NodeReach::Down { .. }, Some(true)) => {
                    reasons.push(format!("{} has an issuer, but is down", member.name))
                }
                (NodeReach::Down { .. }, None) => reasons.push(format!("{} is down", member.name)),
                _ => {}
            }
        }
        reasons.push("`holdfast node grant-issuer NODE --root-key FILE` gives a node an issuer".to_owned());
        bail!(
            "hub node {} can't sign certificates, and reaches no node that can: {}",
            self.host,
            reasons.join("; ")
        )
    }

    async fn ask(&self, node: NodeId) -> Option<Signer> {
        let asked = wire::clock::now();
        let answer = self.relay.ask(node, WHO_SIGNS, &()).await.ok()?;
        self.heard.note(node, answer.as_ref().map(|signer| signer.issuer), asked);
        let signer = answer.filter(|signer| !self.log.state().issuers().is_revoked(signer.issuer))?;
        Some(Signer { node, ..signer })
    }

    pub(super) async fn watch_nodes(&self) {
        let nodes = || {
            self.look_at_own();
            [self.relay.others(), vec![self.relay.me()]].concat()
        };
        let ask = |node| async move {
            Some(self.relay.ask(node, WHO_SIGNS, &()).await.ok()?.map(|its| its.issuer))
        };
        self.heard.keep_learning(ASK_INTERVAL, nodes, ask).await;
    }

    pub(super) fn look_at_own(&self) {
        let own = self.own().unwrap_or_default().map(|own| own.id);
        self.heard.note(self.relay.me(), own, wire::clock::now());
        if let Ok(chain) = self.identity.chain() {
            self.vouch_for(&chain);
        }
    }

    /// Whether a node has an issuer that isn't revoked, by its last word. `None` if it has never told.
    pub fn has_issuer(&self, node: NodeId) -> Option<bool> {
        let state = self.log.state();
        let works = |issuer: &IssuerId| !state.issuers().is_revoked(*issuer);
        let heard = self.heard.last(node).map(|issuer| issuer.iter().any(works));
        let name = HostId::new(self.relay.name_of(node)?).ok()?;
        let logged = state.issuers().of_node(&name).map(|issuers| issuers.iter().any(works));
        heard.or(logged)
    }

    pub fn status(&self) -> IssuerStatus {
        let (mut status, mut is_certain) = (IssuerStatus::default(), true);
        let members = self.relay.members();
        for (node, member) in &members {
            match (self.relay.reach(*node), self.has_issuer(*node)) {
                (NodeReach::Down { .. }, Some(true)) => status.down.push(member.name.clone()),
                (NodeReach::Down { .. }, _) | (NodeReach::Up, Some(false)) => {}
                (NodeReach::Up, Some(true)) => status.living.push(member.name.clone()),
                (NodeReach::Up, None) => is_certain = false,
            }
        }
        // An installation by `holdfast init` needs none until a machine joins with a token.
        let joins = self.log.state().joins().clone();
        let has_none_joined = joins.sites.is_empty() && joins.nodes.is_empty() && joins.gateways.is_empty();
        let is_needed = !status.down.is_empty()
            || !has_none_joined
            || self.identity.chain().is_ok_and(|own| !own.issuers.is_empty());
        status.missing =
            status.living.is_empty() && is_certain && is_needed && members.contains_key(&self.relay.me());
        status
    }
}
