//! Which hub nodes exist, and who is revoked, when any one node may be lying. Pure.
//!
//! One node's word is enough to stop video, for as long as it stands by it. The accused node is still heard:
//! otherwise a stolen node could revoke the others first, and the gateway would never learn of the theft. What
//! two nodes say is final, and voids everything that the revoked node has said.
//!
//! The same goes for revoked issuers. There, the word of the node whose name is in a certificate counts like that of two.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use wire::discover::HubAddress;
use wire::gateway::NODES_MAX;
use wire::id::check_slug;
use wire::proto;
use wire::text::excerpt;
use wire::transport::{CertificateChain, RevokedIssuers};

use crate::refusal::{Refusal, RefusalCode};

const NODES_TO_CONFIRM: usize = 2;
pub(crate) const REVOKED_MAX: usize = 256;
const ADDRESSES_MAX: usize = 4;
const ADDRESS_BYTES_MAX: usize = 260;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct HubNode {
    pub(crate) name: String,
    /// Empty: those in the configuration.
    pub(crate) addresses: Vec<String>,
}

/// The last standing that a node has sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct NodeView {
    nodes: BTreeSet<HubNode>,
    revoked_nodes: BTreeSet<String>,
    gateway_revocation: Option<String>,
    #[serde(default, skip_serializing_if = "RevokedIssuers::is_empty")]
    revoked_issuers: RevokedIssuers,
}

impl NodeView {
    fn new(standing: &proto::GatewayStanding) -> Self {
        let is_address =
            |text: &&String| text.len() <= ADDRESS_BYTES_MAX && text.parse::<HubAddress>().is_ok();
        let nodes = standing.nodes.iter().filter(|node| check_slug(&node.name).is_ok()).map(|node| HubNode {
            name: node.name.clone(),
            addresses: node.addresses.iter().filter(is_address).take(ADDRESSES_MAX).cloned().collect(),
        });
        let revoked = standing.revoked_nodes.iter().filter(|name| check_slug(name).is_ok());
        Self {
            nodes: nodes.take(NODES_MAX).collect(),
            revoked_nodes: revoked.take(REVOKED_MAX).cloned().collect(),
            gateway_revocation: Some(excerpt(&standing.revocation)).filter(|why| !why.is_empty()),
            revoked_issuers: RevokedIssuers::from_proto(&standing.revoked_issuers),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownNodes {
    views: BTreeMap<String, NodeView>,
    revoked_for_good: BTreeSet<String>,
    /// The certificates of the nodes that are connected.
    #[serde(skip)]
    shown: BTreeMap<String, CertificateChain>,
}

impl KnownNodes {
    /// Returns whether anything has changed.
    pub fn handle_standing(&mut self, from: &str, standing: &proto::GatewayStanding) -> bool {
        if self.is_revoked_for_good(from)
            || self.is_connected_to_impostor(from)
            || self.is_unlisted(from)
            || (self.views.len() >= 2 * NODES_MAX && !self.views.contains_key(from))
        {
            return false;
        }
        let before = self.clone();
        let mut view = NodeView::new(standing);
        if view.nodes.is_empty()
            && let Some(earlier) = self.views.get(from)
        {
            // A node tells a revoked gateway nothing about the hub. That doesn't mean that the others have left,
            // or that it withdraws its revocations.
            view.nodes.clone_from(&earlier.nodes);
            let revoked = earlier.revoked_nodes.iter().chain(&view.revoked_nodes);
            view.revoked_nodes = revoked.take(REVOKED_MAX).cloned().collect();
            view.revoked_issuers.add(earlier.revoked_issuers.clone());
        }
        self.views.insert(from.to_owned(), view.clone());
        for node in view.revoked_nodes {
            if self.accusers(&node).count() >= NODES_TO_CONFIRM && self.revoked_for_good.len() < REVOKED_MAX {
                self.views.remove(&node);
                self.revoked_for_good.insert(node);
            }
        }
        // An open accusation is kept, or the accused could erase it by no longer listing its author.
        let is_settled = |view: &NodeView| view.revoked_nodes.iter().all(|node| !self.has_view_of(node));
        let left = self.views.iter().filter(|(node, view)| self.is_unlisted(node) && is_settled(view));
        let left: Vec<_> = left.map(|(node, _)| node.clone()).collect();
        self.views.retain(|node, _| !left.contains(node));
        *self != before
    }

    /// `None` when the connection has ended.
    pub(crate) fn set_certificates(&mut self, node: &str, chain: Option<CertificateChain>) {
        match chain {
            Some(chain) => self.shown.insert(node.to_owned(), chain),
            None => self.shown.remove(node),
        };
    }

    /// Whether a revoked issuer has certainly made up these certificates of `node`.
    pub(crate) fn is_impostor(&self, node: &str, chain: &CertificateChain) -> bool {
        self.refusers(chain).count() >= NODES_TO_CONFIRM || self.refusers(chain).any(|by| by == node)
    }

    pub(crate) fn is_connected_to_impostor(&self, node: &str) -> bool {
        self.shown.get(node).is_some_and(|chain| self.is_impostor(node, chain))
    }

    fn refusers(&self, chain: &CertificateChain) -> impl Iterator<Item = &String> {
        self.views.iter().filter(move |(_, view)| view.revoked_issuers.refuses(chain)).map(|(name, _)| name)
    }

    /// Whether enough other nodes have listed the hub's nodes, and none of them this one.
    fn is_unlisted(&self, node: &str) -> bool {
        let others = self.views.iter().filter(|(name, view)| *name != node && !view.nodes.is_empty());
        others.clone().count() >= NODES_TO_CONFIRM
            && others.flat_map(|(_, view)| &view.nodes).all(|listed| listed.name != node)
    }

    /// For a gateway that has a new certificate. Revocations of nodes stay.
    pub(crate) fn forget_gateway_revocation(&mut self) {
        self.views.values_mut().for_each(|view| view.gateway_revocation = None);
    }

    fn accusers(&self, node: &str) -> impl Iterator<Item = &String> {
        self.views.iter().filter(move |(_, view)| view.revoked_nodes.contains(node)).map(|(name, _)| name)
    }

    pub(crate) fn is_revoked_for_good(&self, node: &str) -> bool {
        self.revoked_for_good.contains(node)
    }

    pub(crate) fn is_revoked(&self, node: &str) -> bool {
        self.is_revoked_for_good(node) || self.accusers(node).next().is_some()
    }

    pub(crate) fn has_view_of(&self, node: &str) -> bool {
        self.views.contains_key(node)
    }

    /// Whether `node` may use the gateway.
    pub fn authorize(&self, node: &str) -> Result<(), Refusal> {
        if let Some(by) = self.shown.get(node).and_then(|chain| self.refusers(chain).next()) {
            let why = format!("hub node {by} says that the issuer of {node} is revoked");
            return Err(Refusal::new(RefusalCode::Revoked, why));
        }
        let revocation =
            self.views.iter().find_map(|(by, view)| Some((by, view.gateway_revocation.as_ref()?)));
        let why = match (revocation, self.accusers(node).next()) {
            (Some((by, why)), _) => format!("hub node {by} says that this gateway is revoked: {why}"),
            (None, Some(by)) => format!("hub node {by} says that {node} is revoked"),
            (None, None) if self.has_view_of(node) && !self.is_unlisted(node) => return Ok(()),
            (None, None) => format!("{node} isn't a node of the hub"),
        };
        Err(Refusal::new(RefusalCode::Revoked, why))
    }

    /// The nodes to connect to. There is room for two whole lists, so one liar can't crowd out the real nodes.
    pub(crate) fn to_dial(&self) -> Vec<HubNode> {
        let mut mentions = BTreeMap::<&HubNode, usize>::new();
        for node in self.views.values().flat_map(|view| &view.nodes) {
            *mentions.entry(node).or_default() += 1;
        }
        let mut nodes: Vec<_> =
            mentions.into_iter().filter(|(node, _)| !self.is_revoked_for_good(&node.name)).collect();
        nodes.sort_by_key(|(_, mentions)| Reverse(*mentions));
        nodes.into_iter().take(2 * NODES_MAX).map(|(node, _)| node.clone()).collect()
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        self.views.keys().chain(&self.revoked_for_good)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is a node.
    fn standing(nodes: &str, revoked: &str) -> proto::GatewayStanding {
        let node = |name: char| proto::GatewayHubNode { name: name.into(), addresses: Vec::new() };
        let revoked_nodes = revoked.chars().map(String::from).collect();
        proto::GatewayStanding {
            nodes: nodes.chars().map(node).collect(),
            revoked_nodes,
            ..Default::default()
        }
    }

    fn three_nodes() -> KnownNodes {
        let mut known = KnownNodes::default();
        for node in ["a", "b", "c"] {
            assert!(known.handle_standing(node, &standing("abc", "")));
        }
        known
    }

    fn served(known: &KnownNodes) -> String {
        ["a", "b", "c", "d"].into_iter().filter(|node| known.authorize(node).is_ok()).collect()
    }

    #[test]
    fn a_certificate_of_a_revoked_issuer_gets_no_video_at_one_word_and_is_not_heard_at_two() {
        use wire::transport::CertificateSubject;
        use wire::{IssuerId, MachineFingerprint, UnixMicros};
        let chain = |node: &str, key| CertificateChain {
            holder: CertificateSubject::Hub(node.to_owned()),
            issued: UnixMicros(0),
            fingerprint: MachineFingerprint([key; 16]),
            issuers: vec![IssuerId([1; 16])],
        };
        let revoked = RevokedIssuers([(IssuerId([1; 16]), [MachineFingerprint([2; 16])].into())].into());
        let revoking = proto::GatewayStanding { revoked_issuers: revoked.to_proto(), ..standing("abc", "") };
        let mut known = three_nodes();
        known.set_certificates("b", Some(chain("b", 2)));
        known.set_certificates("c", Some(chain("c", 9)));
        known.handle_standing("a", &revoking);
        assert_eq!(served(&known), "ab");
        assert!(!known.is_connected_to_impostor("c"), "a may be lying");
        assert!(known.is_impostor("a", &chain("a", 9)), "or it could take back what a has said");
        known.handle_standing("b", &revoking);
        assert!(known.is_connected_to_impostor("c"));
        assert!(!known.handle_standing("c", &standing("abc", "ab")));
    }

    #[test]
    fn only_the_accuser_can_withdraw_a_revocation() {
        let mut known = three_nodes();
        known.handle_standing("a", &standing("ab", "c"));
        assert!(!known.handle_standing("b", &standing("abc", "")));
        known.handle_standing("c", &standing("c", ""));
        assert_eq!(served(&known), "ab");
        known.handle_standing("a", &standing("abc", ""));
        assert_eq!(served(&known), "abc");
    }

    #[test]
    fn a_stolen_node_that_revokes_the_others_first_is_overruled() {
        let mut known = three_nodes();
        let lie = proto::GatewayStanding { revocation: "so there".into(), ..standing("0123456789", "ab") };
        known.handle_standing("c", &lie);
        assert_eq!(served(&known), "");
        assert!(known.to_dial().iter().map(|node| &node.name).take(2).eq(["a", "b"]));
        known.handle_standing("a", &standing("ab", "c"));
        known.handle_standing("b", &standing("ab", "c"));
        assert!(!known.handle_standing("c", &lie));
        assert_eq!((served(&known).as_str(), known.to_dial().len()), ("ab", 2));
    }

    #[test]
    fn nodes_join_and_leave() {
        let mut known = three_nodes();
        assert!(!known.handle_standing("d", &standing("abd", "")), "nobody has named it yet");
        known.handle_standing("a", &standing("abd", ""));
        known.handle_standing("d", &standing("abd", ""));
        assert_eq!(served(&known), "abcd");
        known.handle_standing("b", &standing("abd", ""));
        assert_eq!((served(&known).as_str(), known.to_dial().len()), ("abd", 3));
        assert!(!known.handle_standing("c", &standing("abc", "ab")), "it came back by itself");
    }

    #[test]
    fn a_revoked_node_cannot_remove_its_accuser() {
        let mut known = three_nodes();
        known.handle_standing("c", &standing("abcd", ""));
        known.handle_standing("d", &standing("abd", "c"));
        known.handle_standing("c", &standing("abc", ""));
        assert!(known.authorize("c").is_err());
    }

    #[test]
    fn a_node_stays_revoked_when_the_gateway_is_revoked_and_joins_again() {
        let mut known = three_nodes();
        known.handle_standing("a", &standing("ab", "c"));
        known.handle_standing(
            "a",
            &proto::GatewayStanding { revocation: "lost".into(), ..Default::default() },
        );
        known.forget_gateway_revocation();
        assert_eq!(served(&known), "ab");
    }
}
