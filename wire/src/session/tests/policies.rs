//! Which bytes go, when, and whose first. That nothing goes against a stream's policy is checked at every job and every
//! live part ([`super::link`]).

use super::directed::segment;
use super::settled::reconnect;
use super::world::{NO_FAULTS, World};
use crate::policy::{PRIORITY, ReplicationMode, StreamPolicy};
use crate::proto::hub_message;
use crate::session::hub::VaultView;
use crate::session::site::{Precedence, PreferredSegment, SiteAction};
use crate::{LedgerId, RangeSet, SegmentNumber, Seq, proto};

fn set(world: &mut World, stream: usize, replicate: ReplicationMode) {
    set_with(world, stream, StreamPolicy { replicate, priority: PRIORITY });
}

fn set_with(world: &mut World, stream: usize, policy: StreamPolicy) {
    let stream = world.site.streams[stream].clone();
    world.site.policies.set(stream, policy);
}

/// A connected world whose first stream has this policy; so many segments of both, all quiet.
fn recorded(replicate: ReplicationMode, segments: usize) -> (World, LedgerId) {
    let mut world = World::new(51, NO_FAULTS);
    set(&mut world, 0, replicate);
    world.connect();
    for _ in 0..segments {
        (0..2).for_each(|stream| segment(&mut world, stream));
    }
    world.settle();
    let ledger = world.site.ledger_of(0);
    (world, ledger)
}

/// Ends the runs, which leaves their ledgers to the digest.
fn restart(world: &mut World) {
    world.cut();
    world.site.restart();
}

#[test]
fn entries_replicate_without_their_bytes_and_leave_no_backlog() {
    for replicate in [ReplicationMode::OnDemand, ReplicationMode::Never] {
        let (world, ledger) = recorded(replicate, 3);
        world.check_equal();
        assert_eq!(world.vault.ledger(&ledger).0, Seq(3), "its timeline is known");
        assert!(world.vault.held(&ledger).is_empty());
        assert!(world.vault.ledgers_with_tails().is_empty(), "no tail of it that nobody will close");
        assert_eq!(world.link.unwrap().site.unacked(), 0);
    }
}

#[test]
fn only_requested_segments_are_sent() {
    let (mut world, ledger) = recorded(ReplicationMode::OnDemand, 5);
    world.request_footage(&ledger, 1..3);
    world.settle();
    assert_eq!(world.vault.held(&ledger), RangeSet::from(1..3));
    assert_eq!(world.site.ledgers[&ledger].acked, RangeSet::from(1..3));
    world.check_equal();
    world.check_no_needless_resends();
}

#[test]
fn of_a_stream_that_is_sent_around_events_only_what_is_owed_or_requested_is_sent() {
    let (mut world, ledger) = recorded(ReplicationMode::Events, 6);
    assert!(world.vault.held(&ledger).is_empty());
    assert!(!world.owe(&ledger, 1..3));
    assert_eq!(world.link.as_ref().unwrap().site.owed_by_stream(), [(ledger.stream.clone(), 2)].into());
    assert_eq!(world.link.as_ref().unwrap().site.unacked(), 2);
    world.request_footage(&ledger, 5..6);
    world.settle();
    assert_eq!(world.vault.held(&ledger), RangeSet::from(1..3).union(&(5..6).into()));
    world.check_equal();
    world.check_no_needless_resends();
}

#[test]
fn owed_footage_of_an_ended_run_is_offered_until_the_hub_has_it() {
    let (mut world, ledger) = recorded(ReplicationMode::Events, 4);
    restart(&mut world);
    world.owe(&ledger, 0..1);
    assert_eq!(reconnect(&mut world).0, 3);
    world.cut();
    assert_eq!(reconnect(&mut world).0, 2);
    assert!(world.owe(&ledger, 2..3), "an event that arrives late");
    world.settle();
    assert_eq!(world.vault.held(&ledger), RangeSet::from(0..1).union(&(2..3).into()));
    world.check_equal();
}

#[test]
fn during_an_event_the_open_segment_goes_live() {
    let (mut world, ledger) = recorded(ReplicationMode::Events, 1);
    world.site.has_event = true;
    let recorded = world.site.record(0);
    world.notify_session(Some(recorded));
    world.settle();
    assert!(!world.vault.tail(&ledger, SegmentNumber(1)).is_empty());
    segment(&mut world, 0);
    world.settle();
    assert_eq!(world.vault.held(&ledger), RangeSet::from(1..2));
}

#[test]
fn the_never_policy_overrides_requests() {
    let (mut world, ledger) = recorded(ReplicationMode::Never, 2);
    world.request_footage(&ledger, 0..2);
    world.settle();
    assert!(world.vault.held(&ledger).is_empty());
    assert_eq!(world.link.as_ref().unwrap().site.unacked(), 0, "nor does anybody wait for it");
    world.check_equal();
}

#[test]
fn ended_ledgers_with_site_only_footage_are_part_of_the_digest() {
    for replicate in [ReplicationMode::OnDemand, ReplicationMode::Never] {
        let (mut world, _) = recorded(replicate, 2);
        for _ in 0..50 {
            restart(&mut world);
            world.connect();
            (0..2).for_each(|stream| segment(&mut world, stream));
            world.settle();
        }
        restart(&mut world);
        let (offered, requested) = reconnect(&mut world);
        world.check_equal();
        assert_eq!((offered, requested), (2, 0), "only the present run's");
    }
}

#[test]
fn unsent_entries_of_site_only_footage_are_sent_after_a_crash() {
    let (mut world, ledger) = recorded(ReplicationMode::Never, 2);
    world.cut();
    segment(&mut world, 0);
    world.site.restart();
    let (offered, _) = reconnect(&mut world);
    assert!(offered > 2, "the digests differ");
    assert_eq!(world.vault.ledger(&ledger).0, Seq(3));
    world.check_equal();
}

#[test]
fn footage_of_a_settled_ledger_can_be_requested() {
    let (mut world, ledger) = recorded(ReplicationMode::OnDemand, 4);
    restart(&mut world);
    let (offered, _) = reconnect(&mut world);
    assert_eq!(offered, 2);
    world.request_footage(&ledger, 2..3);
    world.settle();
    assert_eq!(world.vault.held(&ledger), RangeSet::from(2..3));
    world.check_equal();
    // And again in the next connection, of which the digest has it still.
    world.cut();
    assert_eq!(reconnect(&mut world), (2, 0));
    world.request_footage(&ledger, 0..4);
    world.settle();
    assert_eq!(world.vault.held(&ledger), RangeSet::from(0..4));
    world.check_no_needless_resends();
}

#[test]
fn a_policy_change_applies_from_the_next_connection() {
    let (mut world, ledger) = recorded(ReplicationMode::Never, 3);
    restart(&mut world);
    world.connect();
    world.settle();
    world.cut();
    // Footage that stayed at the site is now wanted, including that of ended runs.
    set(&mut world, 0, ReplicationMode::Live);
    world.connect();
    segment(&mut world, 0);
    world.settle();
    world.check_equal();
    assert_eq!(world.vault.held(&ledger), RangeSet::from(0..3));
    // And what is recorded from now on stays; what went before is acked, and stays acked.
    world.cut();
    set(&mut world, 0, ReplicationMode::Never);
    world.connect();
    let running = world.site.ledger_of(0);
    let before = world.vault.held(&running);
    segment(&mut world, 0);
    world.settle();
    assert_eq!(world.vault.held(&running), before);
    assert_eq!(world.vault.ledger(&running).0.0, before.len() + 1);
    assert_eq!(world.link.as_ref().unwrap().site.unacked(), 0);
}

#[test]
fn a_tail_that_a_policy_cut_short_is_completed_when_asked_for() {
    let mut world = World::new(52, NO_FAULTS);
    world.connect();
    world.record_and_settle(2);
    world.cut();
    set(&mut world, 0, ReplicationMode::OnDemand);
    world.connect();
    world.record_and_settle(2);
    let committed = world.site.commit_segment(0);
    world.notify_session(committed);
    world.settle();
    let ledger = world.site.ledger_of(0);
    assert!(world.vault.held(&ledger).is_empty());
    assert!(!world.vault.has(&ledger, SegmentNumber(0), 2));
    world.request_footage(&ledger, 0..1);
    world.settle();
    world.check_equal();
    world.check_no_needless_resends();
}

#[test]
fn scheduled_footage_is_sent_in_its_window_or_on_request() {
    let (mut world, ledger) = recorded(ReplicationMode::Scheduled, 4);
    assert!(world.vault.held(&ledger).is_empty());
    assert_eq!(world.link.as_ref().unwrap().site.unacked(), 4, "it waits");
    world.request_footage(&ledger, 3..4);
    world.settle();
    assert_eq!(world.vault.held(&ledger), RangeSet::from(3..4));
    world.link.as_mut().unwrap().set_window(true);
    world.settle();
    world.check_equal();
    assert_eq!(world.vault.held(&ledger), RangeSet::from(0..4));
}

#[test]
fn while_the_backlog_is_stopped_only_requested_segments_are_sent() {
    let (mut world, ledger) = recorded(ReplicationMode::Scheduled, 4);
    let link = world.link.as_mut().unwrap();
    link.site.stop_backlog(true);
    link.set_window(true);
    world.request_footage(&ledger, 3..4);
    world.settle();
    assert_eq!(world.vault.held(&ledger), RangeSet::from(3..4));
    world.link.as_mut().unwrap().site.stop_backlog(false);
    world.settle();
    assert_eq!(world.vault.held(&ledger), RangeSet::from(0..4));
}

#[test]
fn a_lost_on_demand_segment_is_resent() {
    let (mut world, ledger) = recorded(ReplicationMode::OnDemand, 3);
    world.request_footage(&ledger, 0..2);
    world.settle();
    world.vault.lose(&ledger, SegmentNumber(1), Seq(1));
    let link = world.link.as_mut().unwrap();
    link.hub.on_segment_damaged(&world.vault, &ledger, SegmentNumber(1), Seq(1));
    world.settle();
    assert_eq!(world.vault.held(&ledger), RangeSet::from(0..2));
    world.check_equal();
}

/// The jobs that come out, in their order, while none is carried out.
fn jobs(world: &mut World) -> Vec<(LedgerId, u64, bool)> {
    let link = world.link.as_mut().unwrap();
    while link.deliver_to_site(&world.site) {}
    let outputs = std::iter::from_fn(|| link.site.poll_output());
    let jobs = outputs.filter_map(|output| match output {
        SiteAction::Backlog { ledger, seq, requested } => Some((ledger, seq.0, requested)),
        _ => None,
    });
    jobs.collect()
}

/// Two streams with a backlog of so many segments each, which has begun.
fn backlog(segments: usize, priorities: [u8; 2]) -> (World, [LedgerId; 2]) {
    let mut world = World::new(53, NO_FAULTS);
    for (stream, priority) in priorities.into_iter().enumerate() {
        set_with(&mut world, stream, StreamPolicy { replicate: ReplicationMode::Live, priority });
    }
    world.connect();
    world.settle();
    world.cut();
    for _ in 0..segments {
        (0..2).for_each(|stream| segment(&mut world, stream));
    }
    world.connect();
    let link = world.link.as_mut().unwrap();
    link.events.clear();
    // Up to the hub's answer to the offer, which is not delivered yet.
    for _ in 0..2 {
        while link.deliver_to_site(&world.site) {}
        while link.poll_site(&mut world.site) {}
        while link.deliver_to_hub(&mut world.vault) {}
        while link.poll_hub(&world.vault) {}
    }
    let ledgers = [0, 1].map(|stream| world.site.ledger_of(stream));
    (world, ledgers)
}

#[test]
fn explicitly_ordered_segments_are_sent_first() {
    let (mut world, [low, high]) = backlog(6, [10, 200]);
    // The last two never were, or have gone by the time it is their turn.
    let turns = [(&low, 3), (&high, 2), (&low, 1), (&low, 99), (&low, 3)];
    let turns = turns.map(|(ledger, seq)| (ledger.clone(), Seq(seq)));
    world.link.as_mut().unwrap().site.set_backlog_order(turns);
    let expected = [(&low, 3), (&high, 2), (&low, 1), (&high, 0)];
    assert_eq!(jobs(&mut world), expected.map(|(ledger, seq)| (ledger.clone(), seq, false)));
}

#[test]
fn the_higher_priority_goes_first_and_equal_ones_take_turns() {
    let (mut world, [low, high]) = backlog(6, [10, 200]);
    assert_eq!(jobs(&mut world), [0, 1, 2, 3].map(|seq| (high.clone(), seq, false)));
    for seq in 0..4 {
        world.link.as_mut().unwrap().site.backlog_sent(&high, Seq(seq));
    }
    let next = jobs(&mut world);
    let expected =
        [(&high, 4), (&high, 5), (&low, 0), (&low, 1)].map(|(ledger, seq)| (ledger.clone(), seq, false));
    assert_eq!(next, expected);
    let (mut world, [a, b]) = backlog(6, [PRIORITY, PRIORITY]);
    let expected = [(&a, 0), (&b, 0), (&a, 1), (&b, 1)].map(|(ledger, seq)| (ledger.clone(), seq, false));
    assert_eq!(jobs(&mut world), expected);
}

#[test]
fn requested_segments_overtake_the_backlog() {
    let (mut world, [low, high]) = backlog(9, [10, 200]);
    assert_eq!(jobs(&mut world).len(), 4, "no more are under way at once");
    let want = proto::Want { ledger: Some(low.to_proto()), seqs: RangeSet::from(5..8).to_proto() };
    let link = world.link.as_mut().unwrap();
    link.send_to_site(hub_message::Kind::Want(want));
    assert_eq!(jobs(&mut world), [5, 6, 7].map(|seq| (low.clone(), seq, true)), "beside those under way");
    let link = world.link.as_mut().unwrap();
    link.site.backlog_sent(&low, Seq(5));
    assert_eq!(jobs(&mut world), [], "its place is for what is requested");
    let link = world.link.as_mut().unwrap();
    link.site.backlog_sent(&high, Seq(0));
    assert_eq!(jobs(&mut world), [(high.clone(), 4, false)]);
}

#[test]
fn a_thin_line_begins_few_segments_and_the_preferred_ones_first() {
    let (mut world, [low, high]) = backlog(6, [10, 200]);
    let site = &mut world.link.as_mut().unwrap().site;
    site.set_thin(true);
    site.prefer_backlog(vec![PreferredSegment {
        ledger: low.clone(),
        seq: Seq(4),
        precedence: Precedence::Held,
    }]);
    assert_eq!(jobs(&mut world), [(low.clone(), 4, false), (high, 0, false)]);
    let site = &mut world.link.as_mut().unwrap().site;
    let kinds = [Precedence::Requested, Precedence::Held, Precedence::Preferred];
    assert_eq!(kinds.map(|kind| site.has_waiting(kind)), [false, true, false]);
    site.backlog_sent(&low, Seq(4));
    assert!(!site.has_waiting(Precedence::Held));
}

#[test]
fn a_thin_line_first_finishes_what_the_last_connection_has_begun() {
    let mut world = World::new(54, NO_FAULTS);
    let connect_without_backlog = |world: &mut World| {
        world.connect();
        let link = world.link.as_mut().unwrap();
        link.events.clear();
        link.site.set_thin(true);
        link.site.stop_backlog(true);
        world.settle();
    };
    (0..3).for_each(|_| segment(&mut world, 0));
    connect_without_backlog(&mut world);
    world.record_and_settle(2);
    world.cut();
    segment(&mut world, 0);
    connect_without_backlog(&mut world);
    let ledger = world.site.ledger_of(0);
    let site = &mut world.link.as_mut().unwrap().site;
    assert_eq!(site.tails_without_entry(), [(ledger.clone(), SegmentNumber(3))]);
    site.set_entry_of_tail(&ledger, SegmentNumber(3), Seq(3));
    site.stop_backlog(false);
    assert_eq!(jobs(&mut world), [3, 0].map(|seq| (ledger.clone(), seq, false)));
}
