use std::sync::Arc;

use api::status::{HubNode, HubNodeRole, NodeReport, NodeState, NodeStore, StoreState, StoreSummary};
use decide::NodeId;
use decide::control::FootagePeriod;
use wire::{SiteId, UnixMicros};

use super::merge::{SiteFacts, StoreFacts, merge};
use super::own::Resending;
use crate::overview::merge::{Nodes, Testimony};
use crate::overview::report::{SiteReport, SiteUploads};

const fn at(seconds: i64) -> UnixMicros {
    UnixMicros(seconds * 1_000_000)
}

/// hub-1 kept the site and died at 505, with all stored until 500. hub-2 has stored all until 590, and hub-3 is a witness.
struct Hub {
    site: SiteFacts,
    last_word: Option<SiteUploads>,
    resent_from: Option<UnixMicros>,
    resent_until: UnixMicros,
    is_second_up: bool,
}

impl Hub {
    fn moved() -> Self {
        let left = FootagePeriod { from: at(495), until: Some(at(512)) };
        Self {
            site: SiteFacts {
                keeper: Some(NodeId(2)),
                elsewhere: [(NodeId(1), left)].into(),
                past_standbys: Vec::new(),
            },
            last_word: Some(SiteUploads {
                stored_until: at(500),
                pending_bytes: 7,
                ..SiteUploads::default()
            }),
            resent_from: None,
            resent_until: at(520),
            is_second_up: true,
        }
    }

    fn summary(self) -> StoreSummary {
        let site = SiteId::new("shop-1").unwrap();
        let store = NodeStore {
            stored_until_us: at(590),
            upload_every_s: 5,
            pending_bytes: 3,
            ..NodeStore::default()
        };
        let second = SiteUploads {
            resent_from: self.resent_from,
            resent_until: self.resent_until,
            ..SiteUploads::default()
        };
        let node = |id: u64, is_up: bool, store: Option<NodeStore>| HubNode {
            id,
            name: format!("hub-{id}"),
            role: if id == 3 { HubNodeRole::Witness } else { HubNodeRole::Full },
            state: if is_up { NodeState::Up } else { NodeState::Down },
            since_us: Some(at(505)),
            report: is_up.then(|| NodeReport { store, ..NodeReport::default() }),
            ..HubNode::default()
        };
        let listed = [node(1, false, None), node(2, self.is_second_up, Some(store)), node(3, true, None)];
        let testimony = |(node, uploads): (&HubNode, Option<SiteUploads>)| {
            let sites =
                Arc::new([(site.clone(), Arc::new(SiteReport { uploads, ..SiteReport::default() }))].into());
            (NodeId(node.id), Testimony { state: node.state, sites, ..Testimony::default() })
        };
        let all = listed.iter().zip([self.last_word, Some(second), None]).map(testimony).collect();
        let facts = StoreFacts { since: Some(at(100)), sites: [(site, self.site)].into() };
        let status = merge(&facts, &listed, &Nodes { me: NodeId(3), all, reach_majority: true }, at(600));
        assert_eq!(status.sites["shop-1"].stored_until_us, status.summary.stored_until_us);
        status.summary
    }
}

#[test]
fn a_dead_keeper_holds_the_time_back_until_its_site_has_sent_everything_again() {
    let kept =
        Hub { site: SiteFacts { keeper: Some(NodeId(1)), ..SiteFacts::default() }, ..Hub::moved() }.summary();
    assert_eq!((kept.stored_until_us, kept.state), (at(500), StoreState::Behind));
    assert_eq!((kept.waits_for, kept.pending_bytes), (vec!["hub-1".to_owned()], 3));
    assert_eq!(Hub { resent_until: at(511), ..Hub::moved() }.summary().stored_until_us, at(500));
    let resent = Hub::moved().summary();
    assert_eq!(
        (resent.stored_until_us, resent.state, resent.waits_for.len()),
        (at(590), StoreState::Working, 0)
    );
}

#[test]
fn footage_that_no_site_sends_again_holds_it_back_for_good() {
    let mut only_there = Hub::moved();
    only_there.last_word.as_mut().unwrap().has_only_copy = true;
    assert_eq!(only_there.summary().stored_until_us, at(500));
}

#[test]
fn a_first_upload_holds_it_back_only_if_the_site_has_deleted_some_of_it() {
    let stored_until = |unstored_since, at_site_since| {
        let mut hub = Hub { resent_from: Some(at(at_site_since)), ..Hub::moved() };
        let last = hub.last_word.as_mut().unwrap();
        (last.has_only_copy, last.is_only_first_upload) = (true, true);
        hub.site.elsewhere.get_mut(&NodeId(1)).unwrap().from = at(unstored_since);
        hub.summary().stored_until_us
    };
    assert_eq!(stored_until(50, 60), at(500));
    assert_eq!(stored_until(50, 40), at(590));
    assert_eq!(stored_until(495, 500), at(590), "the upload ended after the node's last report");
}

#[test]
fn a_node_that_never_heard_the_dead_one_goes_by_the_control_log() {
    let unheard = || Hub { last_word: None, ..Hub::moved() };
    assert_eq!(unheard().summary().stored_until_us, at(590));
    let (mut standby, mut before_the_store) = (unheard(), unheard());
    standby.site.past_standbys.push(NodeId(1));
    before_the_store.site.elsewhere.get_mut(&NodeId(1)).unwrap().from = at(50);
    assert_eq!([standby, before_the_store].map(|hub| hub.summary().stored_until_us), [at(495), at(50)]);
}

#[test]
fn a_witness_that_hears_no_full_node_knows_nothing() {
    let alone = Hub { is_second_up: false, ..Hub::moved() }.summary();
    assert_eq!((alone.state, alone.stored_until_us), (StoreState::Unknown, at(0)));
}

#[test]
fn what_was_sent_again_counts_once_it_is_stored() {
    let mut resending = Resending::default();
    let steps = [(10, false, 9), (11, true, 9), (12, true, 9), (13, false, 11), (14, false, 14)];
    let counted = steps.map(|(now, has_all, stored)| resending.observe(has_all.then(|| at(now)), at(stored)));
    assert_eq!(counted, [0, 0, 0, 11, 11].map(at));
}
