//! Cases and their links.

use std::time::Duration;

use access::SecretHash;
use wire::UnixMicros;
use wire::clock::TrustedTime;

use crate::control::cases::{
    CASES_MAX, CaseCommand, CaseFile, CaseRecord, CaseRefusal, DESCRIPTION_BYTES_MAX, LINKS_MAX, LinkRecord,
    LinkUses, Place,
};
use crate::control::waits::WaitCommand;
use crate::control::{CommandRefusal, ControlCommand, ControlState, LogFormat, LogPosition, NodeRole};
use crate::epoch::Term;
use crate::fixtures::site;
use crate::ids::NodeId;

const DAY: Duration = Duration::from_secs(24 * 3600);

fn day(number: u32) -> UnixMicros {
    UnixMicros(0) + DAY * number
}

/// The leader's clock shows `today`.
fn apply_on(today: u32, state: &mut ControlState, command: ControlCommand) -> Result<(), CommandRefusal> {
    let at = LogPosition { index: state.at().map_or(1, |at| at.index + 1), term: Term(1), time: day(today) };
    state.apply(at, &command).map(drop)
}

fn apply(state: &mut ControlState, command: CaseCommand) -> Result<(), CommandRefusal> {
    apply_on(1, state, ControlCommand::Cases(Box::new(command)))
}

pub(super) fn link(secret: &str, until: u32) -> LinkRecord {
    LinkRecord {
        number: 1,
        hash: SecretHash::of(secret),
        recipient: "police".to_owned(),
        by: "vera".to_owned(),
        by_created: None,
        created: day(0),
        until: day(until),
        withdrawn: None,
        keeps_case: false,
        has_ended: false,
        uses: Default::default(),
        last_used: None,
    }
}

pub(super) fn case(links: Vec<LinkRecord>) -> CaseRecord {
    CaseRecord { kept_from: Some(day(0)), links, ..CaseRecord::new(site(1), NodeId(1), [NodeId(1)].into()) }
}

pub(super) fn add(id: &str, case: CaseRecord) -> CaseCommand {
    CaseCommand::Add { id: id.to_owned(), case }
}

/// Returns the cases that are left.
fn age(state: &mut ControlState, today: u32) -> Vec<String> {
    if let Some(command) = state.ageing_of_cases(TrustedTime::assumed(day(today))) {
        apply(state, command).unwrap();
    }
    state.cases().all().keys().cloned().collect()
}

#[test]
fn a_case_lasts_a_week_from_a_trusted_time_or_as_long_as_its_last_link() {
    let mut state = ControlState::default();
    apply(&mut state, add("plain", case(Vec::new()))).unwrap();
    apply(&mut state, add("shared", case(vec![link("short", 2), link("long", 30)]))).unwrap();
    apply(&mut state, add("undated", CaseRecord { kept_from: None, ..case(Vec::new()) })).unwrap();
    let count = ControlCommand::Cases(Box::new(CaseCommand::Count { node: NodeId(1), links: Vec::new() }));
    assert_eq!(
        apply_on(400, &mut state, count),
        Err(CommandRefusal::NoChange),
        "the leader's clock ends nothing"
    );
    assert_eq!(age(&mut state, 6), ["plain", "shared", "undated"]);
    let has_ended = |secret| state.cases().link(SecretHash::of(secret)).unwrap().1.has_ended;
    assert!(has_ended("short") && !has_ended("long"));
    assert_eq!(age(&mut state, 8), ["shared", "undated"]);
    assert_eq!(age(&mut state, 14), ["shared"]);
    state.deletion_suspended = true;
    assert_eq!(age(&mut state, 31), ["shared"]);
    state.deletion_suspended = false;
    assert!(age(&mut state, 31).is_empty());
}

#[test]
fn a_command_that_comes_twice_adds_nothing_and_opens_no_link_again() {
    let (mut state, id) = (ControlState::default(), || "a".to_owned());
    let uses = LinkUses { case: id(), link: 1, uses: 3, last: day(1) };
    let commands = [
        add("a", case(vec![link("one", 9)])),
        CaseCommand::AddLink { id: id(), link: link("two", 9) },
        CaseCommand::Withdraw { id: id(), link: 1, by: "ada".to_owned() },
        CaseCommand::Copied { id: id(), to: Some(Place::Node(NodeId(2))) },
        CaseCommand::Count { node: NodeId(2), links: vec![uses] },
    ];
    commands.iter().for_each(|command| apply(&mut state, command.clone()).unwrap());
    for command in commands {
        assert_eq!(apply(&mut state, command), Err(CommandRefusal::NoChange));
    }
    let links = &state.cases().get("a").unwrap().links;
    assert_eq!((links[0].withdrawn, links[1].number, state.cases().revision()), (Some(day(1)), 2, 4));
}

#[test]
fn the_log_takes_only_so_much() {
    let mut state = ControlState::default();
    let described = |bytes| CaseRecord { description: "x".repeat(bytes).into(), ..case(Vec::new()) };
    let outside = CaseFile { name: "../jobs.json".to_owned(), bytes: 1, sha256: "00".to_owned() };
    for invalid in [
        add("..", case(Vec::new())),
        add("a", described(DESCRIPTION_BYTES_MAX + 1)),
        add("a", CaseRecord { files: vec![outside], ..case(Vec::new()) }),
    ] {
        assert_eq!(apply(&mut state, invalid), Err(CaseRefusal::Invalid.into()));
    }
    let links = (0..=LINKS_MAX).map(|number| link(&number.to_string(), 9)).collect();
    assert_eq!(apply(&mut state, add("a", case(links))), Err(CaseRefusal::TooManyLinks.into()));
    assert!(state.cases().is_empty());
    for (bytes, fit) in [(1, CASES_MAX), (DESCRIPTION_BYTES_MAX, 256)] {
        let mut state = ControlState::default();
        let added =
            (0..=CASES_MAX).filter(|id| apply(&mut state, add(&id.to_string(), described(bytes))).is_ok());
        assert_eq!(added.count(), fit);
    }
}

/// A hub that waits three days, with the case `a` and its link of 30 days.
fn waiting_hub() -> ControlState {
    let mut state = ControlState::with_initial_nodes([(NodeId(1), NodeRole::Full)]);
    wait(&mut state, WaitCommand::Configure { node: NodeId(1), shorten_after: DAY * 3 });
    apply(&mut state, add("a", case(vec![link("one", 30)]))).unwrap();
    state
}

fn wait(state: &mut ControlState, command: WaitCommand) {
    apply_on(1, state, ControlCommand::Waits(command)).unwrap();
}

/// Lets so much running time pass for the waits that have begun.
fn run_for(state: &mut ControlState, time: Duration) {
    for step in [Duration::from_micros(1), time] {
        let from = state.waits().running_time;
        wait(state, WaitCommand::Count { from, to: from + step, now: day(1) });
    }
}

fn cancel(state: &mut ControlState) {
    let waits = state.waits().waiting.keys().copied().collect();
    wait(state, WaitCommand::Cancel { waits, by: "ada".to_owned() });
}

#[test]
fn a_deleted_case_stays_until_its_wait_is_over_and_comes_back_if_that_is_cancelled() {
    let mut state = waiting_hub();
    let delete = CaseCommand::Delete { id: "a".to_owned(), by: "thief".to_owned() };
    apply(&mut state, delete.clone()).unwrap();
    assert_eq!(apply(&mut state, delete.clone()), Err(CommandRefusal::NoChange));
    assert_eq!(state.case_end("a", day(10)), Some(day(13)));
    run_for(&mut state, DAY * 2);
    assert!(state.cases().get("a").unwrap().is_deleted);
    cancel(&mut state);
    assert!(!state.cases().get("a").unwrap().is_deleted);
    assert_eq!(state.case_end("a", day(10)), Some(day(30)));

    apply(&mut state, delete).unwrap();
    run_for(&mut state, DAY * 3);
    assert!(state.cases().all().is_empty() && state.waits().waiting.is_empty());
}

#[test]
fn withdrawing_the_link_that_keeps_a_case_lets_it_go_only_after_the_wait() {
    let mut state = waiting_hub();
    apply(&mut state, CaseCommand::Withdraw { id: "a".to_owned(), link: 1, by: "thief".to_owned() }).unwrap();
    assert_eq!((state.case_end("a", day(1)), state.case_end("a", day(10))), (Some(day(7)), Some(day(13))));
    assert_eq!(age(&mut state, 12), ["a"]);

    let mut cancelled = state.clone();
    cancel(&mut cancelled);
    assert_eq!(age(&mut cancelled, 29), ["a"]);
    assert!(cancelled.cases().get("a").unwrap().links[0].withdrawn.is_some());

    run_for(&mut state, DAY * 3);
    assert!(age(&mut state, 13).is_empty());
}

#[test]
fn no_case_goes_between_a_restore_and_the_end_of_the_wait_for_resuming_deletion() {
    for format in [LogFormat::FIRST, LogFormat::DELETION_PERMIT] {
        let mut state = waiting_hub();
        state.format = format;
        apply(&mut state, add("b", case(vec![link("two", 50)]))).unwrap();
        apply(&mut state, CaseCommand::Delete { id: "b".to_owned(), by: "thief".to_owned() }).unwrap();
        let restore = ControlCommand::BeginGeneration { seen: state.generation(), salt: 1 };
        apply_on(1, &mut state, restore).unwrap();
        assert_eq!(state.count_waits(DAY * 9, day(10)), None, "the wait of `b` stands still");

        apply_on(1, &mut state, ControlCommand::ConfirmDeletion { by: "thief".to_owned() }).unwrap();
        assert!(state.count_waits(DAY, day(10)).is_some());
        run_for(&mut state, DAY * 2);
        assert_eq!(age(&mut state, 31), ["a", "b"]);
        run_for(&mut state, DAY);
        assert!(age(&mut state, 31).is_empty());
    }
}
