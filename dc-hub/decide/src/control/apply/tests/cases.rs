//! Cases and their links.

use std::time::Duration;

use access::SecretHash;
use wire::UnixMicros;
use wire::clock::TrustedTime;

use crate::control::cases::{
    CASES_MAX, CaseCommand, CaseFile, CaseRecord, CaseRefusal, DESCRIPTION_BYTES_MAX, LINKS_MAX, LinkRecord,
    LinkUses, Place,
};
use crate::control::{CommandRefusal, ControlCommand, ControlState, LogPosition};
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

fn link(secret: &str, until: u32) -> LinkRecord {
    LinkRecord {
        number: 1,
        hash: SecretHash::of(secret),
        recipient: "police".to_owned(),
        by: "vera".to_owned(),
        created: day(0),
        until: day(until),
        withdrawn: None,
        has_ended: false,
        uses: Default::default(),
        last_used: None,
    }
}

fn case(links: Vec<LinkRecord>) -> CaseRecord {
    CaseRecord { kept_from: Some(day(0)), links, ..CaseRecord::new(site(1), NodeId(1), [NodeId(1)].into()) }
}

fn add(id: &str, case: CaseRecord) -> CaseCommand {
    CaseCommand::Add { id: id.to_owned(), case }
}

/// Returns the cases that are left.
fn age(state: &mut ControlState, today: u32) -> Vec<String> {
    if let Some(command) = state.cases().ageing(TrustedTime::assumed(day(today)), !state.deletion_suspended())
    {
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
