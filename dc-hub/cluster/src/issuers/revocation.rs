//! Revokes issuers, and says what that means.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use api::Outcome;
use api::joining::IssuerRevocation;
use api::status::human;
use decide::HostId;
use decide::control::ControlCommand;
use decide::control::issuers::{HonouredMachines, IssuerCommand};
use serve::{ApiError, ErrorKind};
use wire::IssuerId;
use wire::text::excerpt;
use wire::transport::CertificateSubject;

use super::Issuers;
use super::seen::{Enrolment, SeenMachines, assess};
use crate::relay::call;
use crate::sharing::{self, ShareError};

call!(WHAT_WAS_SEEN = "issuers.seen": () => SeenMachines);
/// The revoked node may have been the leader.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// Names in a message. The answer's members have all.
const NAMES_SHOWN: usize = 50;

/// The issuers of a node that is being revoked.
pub struct IssuersOfNode {
    name: String,
    /// `None` if it has never told.
    ids: Option<BTreeSet<IssuerId>>,
}

impl Issuers {
    pub(super) fn answer_what_was_seen(self: &Arc<Self>) {
        self.relay.answer(WHAT_WAS_SEEN, self, |issuers, ()| async move { Ok(issuers.seen.lock().clone()) });
    }

    /// Those that aren't revoked yet. Call it while the node is still a member.
    pub fn of_node(&self, name: &str) -> IssuersOfNode {
        let state = self.log.state();
        let logged = HostId::new(name).ok().and_then(|host| state.issuers().of_node(&host).cloned());
        let heard = self.node_named(name).and_then(|node| self.heard.last(node));
        let own = (name == self.host.as_str()).then(|| self.own_ids());
        let told = [logged, heard.map(BTreeSet::from_iter), own].into_iter().flatten();
        let mut ids = told.reduce(|some, more| &some | &more);
        ids.iter_mut().for_each(|ids| ids.retain(|id| !state.issuers().is_revoked(*id)));
        IssuersOfNode { name: name.to_owned(), ids }
    }

    /// After the node itself was revoked. Returns what to tell the operator; an error if the issuer stays trusted.
    pub async fn revoke_with_node(&self, issuers: IssuersOfNode, dry_run: bool) -> Result<String, String> {
        let IssuersOfNode { name, ids } = issuers;
        let Some(ids) = ids else {
            return Ok(format!("{}.", never_told(&name)));
        };
        if ids.is_empty() {
            return Ok("It has no issuer left to revoke.".to_owned());
        }
        self.revoke(&ids, Some(&name), dry_run).await.map(|done| done.message).map_err(|error| {
            let commands: Vec<_> =
                ids.iter().map(|id| format!("`holdfast node revoke-issuer {id}`")).collect();
            format!("Its issuer is NOT revoked: {error}. Then run {}.", commands.join(" and "))
        })
    }

    /// `name` is that of a node, or the id of an issuer.
    pub(super) async fn revoke_named(
        &self,
        name: &str,
        dry_run: bool,
    ) -> Result<Outcome<IssuerRevocation>, ApiError> {
        let refused = |why: String| ApiError::new(ErrorKind::Refused, why);
        let state = self.log.state();
        let was_node =
            self.node_named(name).is_some() || state.hosts().keys().any(|host| host.as_str() == name);
        let ids = match (self.of_node(name).ids, name.parse::<IssuerId>()) {
            (Some(ids), _) if ids.is_empty() => {
                return Err(refused(format!("{name} has no issuer left to revoke")));
            }
            (Some(ids), _) => ids,
            (None, Ok(id)) if state.issuers().is_revoked(id) => {
                return Err(refused(format!("issuer {id} is revoked already")));
            }
            (None, Ok(id)) => [id].into(),
            (None, Err(_)) if was_node => return Err(refused(never_told(name))),
            (None, Err(_)) => {
                return Err(ApiError::not_found(format!(
                    "`{}` is neither a node nor an issuer's id",
                    excerpt(name)
                )));
            }
        };
        Ok(self.revoke(&ids, None, dry_run).await?)
    }

    /// The `stolen` node is neither asked nor honoured.
    async fn revoke(
        &self,
        ids: &BTreeSet<IssuerId>,
        stolen: Option<&str>,
        dry_run: bool,
    ) -> Result<Outcome<IssuerRevocation>, ShareError> {
        let (state, members) = (self.log.state(), self.relay.members());
        let stolen_id = stolen.and_then(|name| self.node_named(name));
        let others = self.relay.others().into_iter().filter(|node| Some(*node) != stolen_id).collect();
        let mut seen =
            Vec::from_iter(self.relay.ask_all(others, WHAT_WAS_SEEN, &()).await.into_values().flatten());
        seen.push(self.seen.lock().clone());
        let mut in_service = Enrolment::all(&state, &members);
        in_service.retain(
            |(holder, _)| !matches!(holder, CertificateSubject::Hub(name) if Some(name.as_str()) == stolen),
        );
        let assessed = assess(&in_service, &seen, ids);
        if !dry_run {
            for issuer in ids {
                self.commit_revocation(*issuer, &assessed.honoured, stolen).await?;
            }
        }
        let result = IssuerRevocation {
            issuers: ids.iter().map(ToString::to_string).collect(),
            honoured: assessed.honoured.nodes.len() + assessed.honoured.sites_and_gateways.len(),
            unknown: assessed.unknown,
            not_enforcing: assessed.not_enforcing,
        };
        let signs =
            |node| self.has_issuer(node) == Some(true) && !self.of_node(&members[&node].name).is_within(ids);
        let is_another_left = members.keys().any(|node| Some(*node) != stolen_id && signs(*node));
        Ok(Outcome { message: message(&result, is_another_left), result })
    }

    async fn commit_revocation(
        &self,
        issuer: IssuerId,
        honoured: &HonouredMachines,
        stolen: Option<&str>,
    ) -> Result<(), ShareError> {
        let command = ControlCommand::Issuers(IssuerCommand::Revoke { issuer, honoured: honoured.clone() });
        let until = wire::clock::now() + ELECTION_TIMEOUT;
        loop {
            match sharing::tell(&self.log, command.clone()).await {
                Err(ShareError::NotCommitted(_)) if stolen.is_some() && wire::clock::now() < until => {
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
                done => return done.map(|()| tracing::info!(%issuer, "revoked an issuer")),
            }
        }
    }
}

impl IssuersOfNode {
    fn is_within(&self, revoked: &BTreeSet<IssuerId>) -> bool {
        self.ids.as_ref().is_none_or(|ids| ids.is_subset(revoked))
    }
}

fn never_told(node: &str) -> String {
    format!(
        "The hub doesn't know whether {node} has an issuer. If it has issuer-key.pem, as the first node does, \
         run `holdfast node revoke-issuer --certificate FILE` with the issuer.pem beside the root's key"
    )
}

fn message(revocation: &IssuerRevocation, is_another_left: bool) -> String {
    let list = |names: &[String]| match names.len().saturating_sub(NAMES_SHOWN) {
        0 => names.join(", "),
        more => format!("{} and {more} more", names[..NAMES_SHOWN].join(", ")),
    };
    let mut text = format!(
        "Issuer {} is revoked: of what it has signed, only the keys of {} in service stay trusted.",
        revocation.issuers.join(" and "),
        human::count(revocation.honoured, "machine")
    );
    if !revocation.unknown.is_empty() {
        let names = list(&revocation.unknown);
        text += &format!(
            " The hub can't vouch for the keys of {names}: those that it signed have to join again."
        );
    }
    if !revocation.not_enforcing.is_empty() {
        text += &format!(
            " These run an earlier release or haven't connected, and would take its thief for a hub node until they are \
             updated and connect: {}.",
            list(&revocation.not_enforcing)
        );
    }
    if !is_another_left {
        text += " No other node has an issuer: run `holdfast node grant-issuer`.";
    }
    text
}
