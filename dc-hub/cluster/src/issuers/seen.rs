//! The keys with which this node has first seen the hub's machines. They decide who stays trusted when an issuer is
//! revoked: its thief can copy a machine's name and dates, but comes later than the machine. Pure.

use std::collections::{BTreeMap, BTreeSet};

use control_log::Member;
use decide::NodeId;
use decide::control::ControlState;
use decide::control::issuers::HonouredMachines;
use serde::{Deserialize, Serialize};
use service::state_file::VersionedState;
use wire::transport::{CertificateChain, CertificateSubject, GatewayId};
use wire::{IssuerId, MachineFingerprint, UnixMicros};

/// Names that are kept as enforcing. Only a thief could have so many.
const ENFORCING_MAX: usize = 1 << 16;

/// How the control log knows the present machine of a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Enrolment {
    /// A site or gateway that has joined, and got a certificate with this time of issue.
    Token(UnixMicros),
    Node(NodeId),
    /// A site that just connected one day. The root has signed it, or a thief.
    ByHand,
}

type Members = BTreeMap<NodeId, Member>;

impl Enrolment {
    /// `None` for a machine that is unknown, removed or revoked.
    pub(super) fn of(holder: &CertificateSubject, state: &ControlState, members: &Members) -> Option<Self> {
        match holder {
            CertificateSubject::Site(site) => match (state.joins().sites.get(site), state.site(site)) {
                (Some(joined), known) => known
                    .is_none_or(|known| known.trusts(joined.certificate))
                    .then_some(Self::Token(joined.certificate)),
                (None, known) => known.filter(|known| known.trusts(known.certificate)).map(|_| Self::ByHand),
            },
            CertificateSubject::Gateway(GatewayId { site, name }) => {
                let joined = state.joins().gateway(site, name).filter(|joined| !joined.is_revoked());
                joined.map(|joined| Self::Token(joined.certificate))
            }
            CertificateSubject::Hub(name) if state.revoked_nodes().any(|node| node.as_str() == name) => None,
            CertificateSubject::Hub(name) => {
                let member = members.iter().find(|(_, member)| member.name == *name).map(|(id, _)| *id);
                let mut waiting =
                    state.joins().nodes.iter().filter(|(id, _)| !state.nodes().contains_key(id));
                member
                    .or_else(|| Some(*waiting.find(|(_, node)| node.name.as_str() == name)?.0))
                    .map(Self::Node)
            }
        }
    }

    /// All machines that are in service.
    pub(super) fn all(state: &ControlState, members: &Members) -> Vec<(CertificateSubject, Self)> {
        let joins = state.joins();
        let sites: BTreeSet<_> = joins.sites.keys().chain(state.sites().keys()).cloned().collect();
        let gateways = joins.gateways.iter().flat_map(|(site, gateways)| {
            gateways
                .keys()
                .map(|name| CertificateSubject::Gateway(GatewayId { site: site.clone(), name: name.clone() }))
        });
        let joined = joins.nodes.values().map(|node| node.name.to_string());
        let nodes: BTreeSet<_> = members.values().map(|member| member.name.clone()).chain(joined).collect();
        let all = sites.into_iter().map(CertificateSubject::Site).chain(gateways);
        let all = all.chain(nodes.into_iter().map(CertificateSubject::Hub));
        all.filter_map(|holder| Self::of(&holder, state, members).map(|enrolment| (holder, enrolment)))
            .collect()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Sighting {
    enrolment: Enrolment,
    fingerprint: MachineFingerprint,
    /// Who had signed its certificate then. `None` is the root.
    issuer: Option<IssuerId>,
    /// `None` if this node is sure, because it has signed the key or owns it. That sorts first.
    since: Option<UnixMicros>,
}

/// By the machines' names, such as `site shop-1`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SeenMachines {
    first: BTreeMap<String, Sighting>,
    /// Sites and gateways that obey the revocation of an issuer, by their last hello.
    enforcing: BTreeSet<String>,
}

impl VersionedState for SeenMachines {}

/// What the revocation of some issuers means for the machines in service.
#[derive(Debug, Default)]
pub(super) struct Assessment {
    pub(super) honoured: HonouredMachines,
    pub(super) unknown: Vec<String>,
    pub(super) not_enforcing: Vec<String>,
}

impl SeenMachines {
    /// `since` is as in [`Sighting`]. Returns whether anything has changed.
    pub(super) fn note(
        &mut self,
        chain: &CertificateChain,
        enrolment: Enrolment,
        since: Option<UnixMicros>,
    ) -> bool {
        let (name, issuer) = (chain.holder.to_string(), chain.issuers.first().copied());
        let is_news = match (enrolment, self.of(&name, enrolment)) {
            (Enrolment::Token(issued), _) if issued != chain.issued => false,
            (_, None) => true,
            (Enrolment::ByHand, Some(known)) => known.issuer != issuer,
            (_, Some(known)) => {
                since.is_none() && (known.since, known.fingerprint) != (None, chain.fingerprint)
            }
        };
        if is_news {
            self.first.insert(name, Sighting { enrolment, fingerprint: chain.fingerprint, issuer, since });
        }
        is_news
    }

    /// Returns whether anything has changed.
    pub(super) fn set_enforcing(&mut self, holder: &CertificateSubject, enforces: bool) -> bool {
        match enforces {
            true => self.enforcing.len() < ENFORCING_MAX && self.enforcing.insert(holder.to_string()),
            false => self.enforcing.remove(&holder.to_string()),
        }
    }

    pub(super) fn knows(&self, holder: &CertificateSubject, enrolment: Enrolment) -> bool {
        self.of(&holder.to_string(), enrolment).is_some()
    }

    /// Whether the machine of this name has another key or time of issue.
    pub(super) fn contradicts(&self, chain: &CertificateChain, enrolment: Enrolment) -> bool {
        let known = self.of(&chain.holder.to_string(), enrolment).filter(|_| enrolment != Enrolment::ByHand);
        known.is_some_and(|known| known.fingerprint != chain.fingerprint)
    }

    fn of(&self, name: &str, enrolment: Enrolment) -> Option<Sighting> {
        self.first.get(name).copied().filter(|known| known.enrolment == enrolment)
    }
}

/// Where nodes disagree about a machine, the one that has seen it first is right.
pub(super) fn assess(
    in_service: &[(CertificateSubject, Enrolment)],
    nodes: &[SeenMachines],
    revoked: &BTreeSet<IssuerId>,
) -> Assessment {
    let mut result = Assessment::default();
    for (holder, enrolment) in in_service {
        let name = holder.to_string();
        let first =
            nodes.iter().filter_map(|seen| seen.of(&name, *enrolment)).min_by_key(|known| known.since);
        let is_node = matches!(enrolment, Enrolment::Node(_));
        if !is_node && !nodes.iter().any(|seen| seen.enforcing.contains(&name)) {
            result.not_enforcing.push(name.clone());
        }
        let honoured =
            if is_node { &mut result.honoured.nodes } else { &mut result.honoured.sites_and_gateways };
        match (enrolment, first) {
            (Enrolment::ByHand, first) => {
                let is_affected =
                    first.and_then(|first| first.issuer).is_some_and(|id| revoked.contains(&id));
                result.unknown.extend(is_affected.then_some(name));
            }
            (_, Some(first)) => honoured.extend([first.fingerprint]),
            (_, None) => result.unknown.push(name),
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use wire::SiteId;

    use super::*;

    const ISSUER: IssuerId = IssuerId([1; 16]);
    const JOINED: Enrolment = Enrolment::Token(UnixMicros(5));

    fn site(name: &str) -> CertificateSubject {
        CertificateSubject::Site(SiteId::new(name).unwrap())
    }

    fn chain(name: &str, issued: i64, key: u8) -> CertificateChain {
        let fingerprint = MachineFingerprint([key; 16]);
        CertificateChain {
            holder: site(name),
            issued: UnixMicros(issued),
            fingerprint,
            issuers: vec![ISSUER],
        }
    }

    #[test]
    fn only_the_first_key_of_a_machine_that_has_joined_is_honoured() {
        let (mut early, mut late) = <(SeenMachines, SeenMachines)>::default();
        let at = |time| Some(UnixMicros(time));
        assert!(!early.note(&chain("shop-1", 6, 9), JOINED, at(1)), "the log has another time of issue");
        assert!(early.note(&chain("shop-1", 5, 1), JOINED, at(2)));
        assert!(!early.note(&chain("shop-1", 5, 9), JOINED, at(3)));
        assert!(
            early.contradicts(&chain("shop-1", 5, 9), JOINED)
                && !early.contradicts(&chain("shop-1", 5, 1), JOINED)
        );
        assert!(late.note(&chain("shop-1", 5, 9), JOINED, at(3)));
        late.note(&chain("made-up", 5, 8), Enrolment::ByHand, at(3));
        late.note(&chain("replaced", 4, 7), Enrolment::Token(UnixMicros(4)), at(1));
        late.set_enforcing(&site("shop-1"), true);

        let in_service =
            [(site("shop-1"), JOINED), (site("made-up"), Enrolment::ByHand), (site("replaced"), JOINED)];
        let result = assess(&in_service, &[late, early], &[ISSUER].into());
        assert_eq!(result.honoured.sites_and_gateways, [MachineFingerprint([1; 16])].into());
        assert_eq!(result.unknown, ["site made-up", "site replaced"]);
        assert_eq!(result.not_enforcing, result.unknown);
    }
}
