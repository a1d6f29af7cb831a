//! A hub with an object store: footage is received first, and acknowledged once it is stored.

use super::directed::segment;
use super::world::{NO_FAULTS, World};
use crate::session::hub::{Peer, VaultView};
use crate::{LedgerId, RangeSet, SegmentNumber, Seq};

/// Two segments that have arrived at a hub whose store has taken nothing yet.
fn received(peer: Peer) -> (World, LedgerId) {
    let mut world = World::new(41, NO_FAULTS);
    (world.vault.has_store, world.peer) = (true, peer);
    world.connect();
    segment(&mut world, 0);
    segment(&mut world, 0);
    world.settle();
    let ledger = world.site.ledger_of(0);
    assert_eq!(world.vault.received(&ledger), RangeSet::from(0..2));
    (world, ledger)
}

#[test]
fn footage_is_acked_only_once_it_is_stored() {
    let (mut world, ledger) = received(Peer::Site);
    let link = world.link.as_ref().unwrap();
    assert_eq!((link.site.unacked(), link.site.unreceived(), link.site.has_backlog()), (2, 0, false));
    assert!(world.site.ledgers[&ledger].acked.is_empty());
    world.store(&ledger, 1);
    world.settle();
    assert_eq!(world.site.ledgers[&ledger].acked, RangeSet::from(1..2));
    assert_eq!(world.link.as_ref().unwrap().received[&ledger], RangeSet::from(0..1));
    world.store_all();
    world.check_equal();
}

#[test]
fn naming_too_much_as_stored_acks_nothing_early() {
    let (mut world, ledger) = received(Peer::Site);
    world.vault.store(&ledger, 1);
    world.link.as_mut().unwrap().hub.on_stored(&world.vault, &ledger, &RangeSet::from(0..u64::MAX));
    world.settle();
    assert_eq!(world.site.ledgers[&ledger].acked, RangeSet::from(1..2));
}

#[test]
fn a_node_is_acked_without_waiting_for_the_store() {
    let (world, _) = received(Peer::Node);
    world.check_equal();
}

#[test]
fn no_site_sends_received_footage_again_after_a_cut_or_a_restart() {
    let (mut world, ledger) = received(Peer::Site);
    for restarts in [false, true] {
        world.cut();
        if restarts {
            world.site.restart();
        }
        world.connect();
        world.settle();
        let link = world.link.as_ref().unwrap();
        assert!(link.sent.is_empty() && link.again.is_empty(), "{:?}", link.sent);
        assert!(world.site.ledgers[&ledger].acked.is_empty());
    }
    world.store_all();
    world.check_equal();
}

#[test]
fn a_received_segment_that_is_lost_is_sent_again() {
    for reconnects in [false, true] {
        let (mut world, ledger) = received(Peer::Site);
        if reconnects {
            world.cut();
            world.connect();
            world.settle();
        }
        world.vault.lose(&ledger, SegmentNumber(0), Seq(0));
        let link = world.link.as_mut().unwrap();
        link.hub.on_segment_damaged(&world.vault, &ledger, SegmentNumber(0), Seq(0));
        while link.poll_hub(&world.vault) {}
        while link.deliver_to_site(&world.site) {}
        assert_eq!(link.site.unreceived(), 1);
        world.settle();
        world.store_all();
        world.check_equal();
    }
}

#[test]
fn a_segment_that_is_lost_before_its_result_is_handled_is_not_acked() {
    let (mut world, ledger) = received(Peer::Site);
    world.vault.lose(&ledger, SegmentNumber(0), Seq(0));
    let hub = &mut world.link.as_mut().unwrap().hub;
    let held = crate::session::hub::AssemblyResult::Held;
    hub.handle_assembly_result(&world.vault, &ledger, SegmentNumber(0), Seq(0), held);
    assert_eq!(hub.poll_output(), None);
}

#[test]
fn what_is_stored_under_the_name_of_a_different_ledger_acks_nothing() {
    let (mut world, ledger) = received(Peer::Site);
    world.cut();
    world.vault.ledgers.get_mut(&ledger).unwrap().entries.swap(0, 1);
    world.connect();
    world.settle();
    assert!(world.link.as_ref().unwrap().quarantined.contains(&ledger));
    world.store_all();
    assert!(world.site.ledgers[&ledger].acked.is_empty());
}

#[test]
fn a_site_keeps_nothing_for_each_received_segment() {
    let (mut world, ledger) = received(Peer::Site);
    for _ in 0..50 {
        segment(&mut world, 0);
    }
    world.settle();
    let view = &world.link.as_ref().unwrap().site.ledgers[&ledger];
    assert_eq!(view.received, RangeSet::from(0..52));
    assert!(view.parts.is_empty() && view.seqs.is_empty() && view.sent.is_empty(), "{view:?}");
}
