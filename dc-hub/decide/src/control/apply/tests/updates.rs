//! Whose turn it is in an update, and what stops one.

use std::ops::RangeInclusive;

use wire::UnixMicros;

use super::activate;
use crate::control::updates::{
    OPEN_UPDATES_MAX, PackageSpec, SiteOutcome, SiteResult, UPDATES_KEPT, UpdateCommand, UpdateRecord,
    UpdateRefusal, UpdateSpec,
};
use crate::control::{
    CommandRefusal, ControlCommand, HostKind, HostSpec, SiteSpec, StandbyTier, UpdateHindrance,
};
use crate::fixtures::{Log, home, host_spec, hub, site, site_spec};
use crate::ids::NodeId;

fn apply(log: &mut Log, command: UpdateCommand) -> Result<(), CommandRefusal> {
    let command = ControlCommand::Updates(Box::new(command));
    log.apply(command.clone())?;
    assert_eq!(log.apply(command), Err(CommandRefusal::NoChange), "it may be applied twice");
    Ok(())
}

fn begin(log: &mut Log, sites: RangeInclusive<u64>, at_once: u32) -> Result<(), CommandRefusal> {
    let asked = UnixMicros(log.index as i64);
    let package = PackageSpec {
        architecture: "amd64".into(),
        sha256: format!("hash of {}", sites.start()),
        bytes: 1,
        signature: String::new(),
    };
    let (version, chosen, by) = ("0.4.1-1".into(), String::new(), "ada".into());
    let spec = UpdateSpec { version, packages: vec![package], chosen, at_once, by, asked };
    apply(log, UpdateCommand::Begin { spec, sites: sites.map(site).collect() })
}

fn update(log: &Log, id: u64) -> &UpdateRecord {
    log.state.updates().get(id).unwrap()
}

/// Returns what hinders the site, if it doesn't get the turn.
fn turn(log: &mut Log, id: u64, n: u64) -> Option<UpdateHindrance> {
    let hindrance = log.state.update_hindrance(update(log, id), &site(n));
    assert_eq!(apply(log, UpdateCommand::GiveTurn { id, site: site(n) }).is_ok(), hindrance.is_none());
    hindrance
}

fn conclude(log: &mut Log, id: u64, n: u64, outcome: SiteOutcome) -> Result<(), CommandRefusal> {
    let result = SiteResult { outcome, detail: format!("{outcome:?}") };
    apply(log, UpdateCommand::Conclude { id, site: site(n), result })
}

/// Update 1, of which site 1 has shown that it works.
fn proven(log: &mut Log, sites: u64, at_once: u32) {
    begin(log, 1..=sites, at_once).unwrap();
    assert_eq!(turn(log, 1, 1), None);
    conclude(log, 1, 1, SiteOutcome::Updated).unwrap();
}

#[test]
fn the_first_site_installs_alone_and_then_a_few_at_a_time() {
    let mut log = Log::fleet(5);
    begin(&mut log, 1..=5, 2).unwrap();
    // One that ran the version already shows nothing about the package.
    conclude(&mut log, 1, 1, SiteOutcome::Updated).unwrap();
    assert_eq!([2, 3].map(|n| turn(&mut log, 1, n)), [None, Some(UpdateHindrance::FirstSite)]);
    conclude(&mut log, 1, 2, SiteOutcome::Updated).unwrap();
    assert_eq!([3, 4, 5].map(|n| turn(&mut log, 1, n)), [None, None, Some(UpdateHindrance::OtherSites)]);
    apply(&mut log, UpdateCommand::ReturnTurn { id: 1, site: site(3) }).unwrap();
    assert_eq!([5, 3].map(|n| turn(&mut log, 1, n)), [None, Some(UpdateHindrance::OtherSites)]);
    for n in 3..=5 {
        assert_eq!(log.state.updates().needed_packages().len(), 1);
        conclude(&mut log, 1, n, SiteOutcome::Updated).unwrap();
    }
    assert!(!update(&log, 1).is_open() && log.state.updates().needed_packages().is_empty());
    let cancel = UpdateCommand::Cancel { id: 1, by: "ada".into() };
    assert_eq!(apply(&mut log, cancel), Err(UpdateRefusal::Over(1).into()));
}

#[test]
fn only_a_failure_during_a_sites_turn_stops_the_update() {
    for outcome in [SiteOutcome::WentBack, SiteOutcome::Vanished, SiteOutcome::Refused] {
        let mut log = Log::fleet(5);
        proven(&mut log, 5, 5);
        assert_eq!(conclude(&mut log, 1, 2, outcome).is_ok(), outcome != SiteOutcome::Vanished);
        assert!(
            apply(&mut log, UpdateCommand::Stop { id: 1, site: site(5), why: "mischief".into() }).is_err()
        );
        assert_eq!([3, 4].map(|n| turn(&mut log, 1, n)), [None, None]);
        conclude(&mut log, 1, 3, outcome).unwrap();
        assert!(apply(&mut log, UpdateCommand::GiveTurn { id: 1, site: site(5) }).is_err());
        let asked = [4, 5].map(|n| log.state.updates().of_site(&site(n)).is_some());
        assert_eq!(asked, [true, false], "the one that is installing finishes");

        assert_eq!(conclude(&mut log, 1, 3, SiteOutcome::Updated).is_ok(), outcome == SiteOutcome::Vanished);
        let stops =
            |log: &Log| Vec::from_iter(log.state.updates().open_stops().map(|(.., stop)| stop.site.clone()));
        assert_eq!(stops(&log), [site(3)]);
        let mut cancelled = log.clone();
        apply(&mut cancelled, UpdateCommand::Cancel { id: 1, by: "ada".into() }).unwrap();
        begin(&mut log, 5..=5, 1).unwrap();
        assert_eq!((stops(&cancelled).len(), stops(&log).len()), (0, 1));
        begin(&mut log, 3..=3, 1).unwrap();
        assert!(stops(&log).is_empty());
    }
}

#[test]
fn a_site_waits_until_a_standby_could_take_its_cameras() {
    let mut log = Log::fleet(3);
    begin(&mut log, 1..=3, 5).unwrap();
    activate(&mut log, 1);
    log.must(ControlCommand::AssignStandby { site: site(2), host: None });
    assert_eq!(turn(&mut log, 1, 1), Some(UpdateHindrance::AtStandby));
    assert_eq!(turn(&mut log, 1, 2), Some(UpdateHindrance::NoStandby));
    log.must(ControlCommand::SetSite {
        site: site(2),
        spec: SiteSpec { tier: StandbyTier::None, ..site_spec(2) },
    });
    assert_eq!(turn(&mut log, 1, 2), None);
}

#[test]
fn machines_that_record_for_each_other_never_install_together_in_whichever_updates() {
    for (first, second) in [(1, 2), (2, 1)] {
        let mut log = Log::fleet(2);
        log.must(ControlCommand::SetColocatedHosts { site: site(1), hosts: [home(2)].into() });
        begin(&mut log, 1..=1, 5).unwrap();
        begin(&mut log, 2..=2, 5).unwrap();
        let mut lost = log.clone();
        assert_eq!(turn(&mut log, first, first), None);
        assert_eq!(turn(&mut log, second, second), Some(UpdateHindrance::NeighbourInstalls(site(first))));
        activate(&mut lost, 1);
        assert_eq!(turn(&mut lost, 2, 2), Some(UpdateHindrance::NeighbourNeedsIt(site(1))));
    }
}

#[test]
fn a_machine_beside_a_site_stands_in_for_its_standby_only_while_it_works() {
    let mut log = Log::fleet(2);
    log.must(ControlCommand::SetColocatedHosts { site: site(1), hosts: [home(2)].into() });
    log.must(ControlCommand::AssignStandby { site: site(1), host: None });
    begin(&mut log, 1..=1, 5).unwrap();
    assert_eq!(turn(&mut log.clone(), 1, 1), None);
    activate(&mut log, 2);
    assert_eq!(turn(&mut log, 1, 1), Some(UpdateHindrance::NoStandby));
}

#[test]
fn sites_that_share_a_standbys_room_leave_some_for_a_real_failure() {
    for (sites_at_once, installing) in [(1, 1), (2, 1), (4, 3)] {
        let mut log = Log::fleet(8);
        let spec = host_spec(HostKind::Node(NodeId(1)), "dc-1", 2 * sites_at_once);
        let spec = HostSpec { sites_at_once: Some(sites_at_once), ..spec };
        log.must(ControlCommand::SetHost { host: hub(1), spec });
        proven(&mut log, 8, 100);
        let hindrances = Vec::from_iter((2..=8).map(|n| turn(&mut log, 1, n)));
        assert_eq!(update(&log, 1).installing.len(), installing, "{hindrances:?}");
        assert_eq!(hindrances[6], Some(UpdateHindrance::NoRoom(hub(1))));
    }
}

#[test]
fn a_later_update_takes_over_the_sites_that_wait_and_only_so_many_are_kept() {
    let mut log = Log::fleet(2);
    begin(&mut log, 1..=2, 5).unwrap();
    assert_eq!(turn(&mut log, 1, 1), None);
    begin(&mut log, 1..=2, 5).unwrap();
    assert_eq!([1, 2].map(|n| log.state.updates().of_site(&site(n)).unwrap().0), [1, 2]);
    assert_eq!(update(&log, 1).results[&site(2)].outcome, SiteOutcome::Skipped);

    for _ in 0..2 * UPDATES_KEPT {
        begin(&mut log, 1..=2, 5).unwrap();
    }
    assert_eq!((log.state.updates().all().count(), update(&log, 1).is_open()), (UPDATES_KEPT, true));
    for n in 3..=OPEN_UPDATES_MAX as u64 {
        begin(&mut log, n..=n, 5).unwrap();
    }
    assert_eq!(begin(&mut log, 99..=99, 5), Err(UpdateRefusal::TooMany.into()));
}
