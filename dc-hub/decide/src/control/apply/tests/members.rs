//! Identities of nodes, hosts and sites.

use super::*;
use crate::control::{
    BitsPerSecond, CameraSpec, CommandRefusal, HostKind, IneligibleReason, Membership, NodeRole,
    RevokedHostsWithPasswords, SiteSpec, StaleSiteConfig, StandbyFootageRejection, TakeoverReason,
};
use crate::fixtures::{Log, camera, camera_spec, host, host_spec, room_for, site_spec};

fn refused_for(log: &mut Log, n: u64, to: HostId) -> IneligibleReason {
    match log.apply(ControlCommand::AssignStandby { site: site(n), host: Some(to) }) {
        Err(CommandRefusal::NotEligible { why, .. }) => why,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_node_id_is_given_once() {
    let mut log = Log::fleet(0);
    for used in [3, 1] {
        let again = log.apply(ControlCommand::AddNode { node: NodeId(used), role: NodeRole::Full });
        assert_eq!(again, Err(CommandRefusal::NodeIdUsed(NodeId(used))));
    }
    // After a restore from an older backup: 2 may have been given by the history that was lost.
    let mut log = Log::default();
    log.must(ControlCommand::AddNode { node: NodeId(3), role: NodeRole::Full });
    assert!(log.apply(ControlCommand::AddNode { node: NodeId(2), role: NodeRole::Full }).is_err());
}

#[test]
fn the_next_best_node_is_the_backup_prober() {
    let mut log = Log::fleet(2);
    let beside = |log: &Log, n, nodes: [u64; 2]| {
        nodes.iter().any(|node| log.state.backup_prober(&site(n)) == Some(&hub(*node)))
    };
    assert!(beside(&log, 1, [2, 3]), "beside hub-1, which has the place");
    let spec = SiteSpec { prefer: vec![hub(3)], ..site_spec(1) };
    log.must(ControlCommand::SetSite { site: site(1), spec });
    assert_eq!(log.state.backup_prober(&site(1)), Some(&hub(3)));
    log.must(ControlCommand::AssignStandby { site: site(1), host: Some(hub(3)) });
    assert!(beside(&log, 1, [1, 2]));
    for n in [1, 2] {
        assert_eq!((1..=3).filter(|node| log.state.probes_cameras_of(&site(n), &hub(*node))).count(), 2);
    }
    assert!(!log.state.probes_cameras_of(&site(1), &home(1)), "a site's own machine is no node");
    log.must(ControlCommand::RevokeHost { host: hub(1) });
    assert_eq!(log.state.backup_prober(&site(1)), Some(&hub(2)));
    log.must(ControlCommand::RevokeSite { site: site(1), until: None });
    assert_eq!(log.state.backup_prober(&site(1)), None);
}

#[test]
fn an_ineligible_host_is_refused_as_standby() {
    let mut log = Log::fleet(2);
    assert_eq!(refused_for(&mut log, 1, home(2)), IneligibleReason::OtherSite);
    assert_eq!(refused_for(&mut log, 1, home(1)), IneligibleReason::HasAuthority);
    log.must(ControlCommand::AddNode { node: NodeId(9), role: NodeRole::Witness });
    log.must(ControlCommand::SetHost {
        host: host("witness"),
        spec: host_spec(HostKind::Node(NodeId(9)), "dc-9", 9),
    });
    assert_eq!(refused_for(&mut log, 1, host("witness")), IneligibleReason::Witness);
    log.must(ControlCommand::SetHost { host: hub(2), spec: host_spec(HostKind::Node(NodeId(2)), "dc-2", 1) });
    assert_eq!(refused_for(&mut log, 1, hub(2)), IneligibleReason::NoCapacity, "two cameras");
    log.must(ControlCommand::SetHost {
        host: host("beside"),
        spec: host_spec(HostKind::Site(site(1)), "place-1", 2),
    });
    log.must(ControlCommand::AssignStandby { site: site(1), host: Some(host("beside")) });
    log.must(ControlCommand::RevokeHost { host: host("beside") });
    assert_eq!(log.state.site(&site(1)).unwrap().placement, None);
    assert_eq!(refused_for(&mut log, 1, host("beside")), IneligibleReason::Revoked);
}

#[test]
fn a_host_name_is_reusable_only_after_its_node_is_removed() {
    let mut log = Log::fleet(1);
    let as_node =
        |n| ControlCommand::SetHost { host: hub(1), spec: host_spec(HostKind::Node(NodeId(n)), "dc-1", 20) };
    let taken = Err(CommandRefusal::HostNameTaken(hub(1)));
    log.must(ControlCommand::AddNode { node: NodeId(4), role: NodeRole::Full });
    assert_eq!(log.apply(as_node(4)), taken, "the node of that name votes");
    log.must(ControlCommand::Membership(Membership::of([2, 3, 4].map(NodeId))));
    assert_eq!(log.apply(as_node(5)), taken, "nobody knows that one");
    let site_of_its_name =
        ControlCommand::SetHost { host: hub(1), spec: host_spec(HostKind::Site(site(1)), "x", 0) };
    assert_eq!(log.apply(site_of_its_name), taken);
    log.must(as_node(4));
    assert_eq!(log.apply(as_node(1)), taken, "it was taken out");
    assert_eq!(log.state.site(&site(1)).unwrap().placement, Some(hub(1)));
    log.must(ControlCommand::Membership(Membership::of([2, 3].map(NodeId))));
    log.must(ControlCommand::RevokeHost { host: hub(1) });
    assert_eq!(log.apply(as_node(3)), Err(CommandRefusal::HostRevoked(hub(1))), "for ever");
}

#[test]
fn standby_assignments_respect_capacity_and_are_kept_during_takeover() {
    let mut log = Log::fleet(1);
    log.must(ControlCommand::SetHost { host: hub(1), spec: host_spec(HostKind::Node(NodeId(1)), "dc-1", 2) });
    log.add_site(2);
    assert_eq!(refused_for(&mut log, 2, hub(1)), IneligibleReason::NoCapacity, "reserved for site 1");
    activate(&mut log, 1);
    assert_eq!(refused_for(&mut log, 2, hub(1)), IneligibleReason::NoCapacity, "used by site 1");
    assert_eq!(refused_for(&mut log, 1, hub(1)), IneligibleReason::HasAuthority);
    let (round, epoch) = (suspect(&mut log, 2), log.epoch(2));
    log.must(silent(2, round, 1));
    log.must(silent(2, round, 2));
    assert!(matches!(log.apply(lost(2, round, epoch)), Err(CommandRefusal::NotEligible { .. })));
    log.must(lost_to(2, round, epoch, hub(3)));
}

#[test]
fn a_site_that_grows_while_its_standby_records_takes_no_room_from_others() {
    let mut log = Log::fleet(2);
    log.must(ControlCommand::SetHost { host: hub(1), spec: host_spec(HostKind::Node(NodeId(1)), "dc-1", 4) });
    activate(&mut log, 1);
    let spec = CameraSpec { main_rate: BitsPerSecond(u64::MAX), ..camera_spec() };
    let cameras = (1..=256).map(|c| (camera(&site(1), c), spec)).collect();
    log.must(ControlCommand::SetSiteConfig {
        site: site(1),
        revision: 2,
        cameras,
        log_ins_since: None,
        certificate: wire::UnixMicros(1),
    });
    let known = log.state.site(&site(1)).unwrap();
    assert_eq!((known.holder(), known.reserved_on(&hub(1))), (&hub(1), room_for(2)), "it has what it had");
    activate(&mut log, 2);
}

#[test]
fn no_site_reserves_all_the_room_of_a_host() {
    let mut log = Log::fleet(1);
    log.must(ControlCommand::SetHost { host: hub(1), spec: host_spec(HostKind::Node(NodeId(1)), "dc-1", 5) });
    let spec = SiteSpec { streams_max: 3, ..site_spec(1) };
    log.must(ControlCommand::SetSite { site: site(1), spec });
    let cheap = CameraSpec { main_rate: BitsPerSecond(1), sub_rate: None, ..camera_spec() };
    log.must(ControlCommand::SetSiteConfig {
        site: site(1),
        revision: 2,
        cameras: (1..=256).map(|c| (camera(&site(1), c), cheap)).collect(),
        log_ins_since: None,
        certificate: wire::UnixMicros(1),
    });
    let known = log.state.site(&site(1)).unwrap();
    assert_eq!((known.placement.as_ref(), known.reserved_on(&hub(1)).streams), (Some(&hub(1)), 3));
    log.add_site(2);
    log.must(ControlCommand::AssignStandby { site: site(2), host: Some(hub(1)) });
}

#[test]
fn a_draining_host_keeps_its_sites_and_gets_no_new_ones() {
    let mut log = Log::fleet(1);
    log.add_site(2);
    let mut spec = host_spec(HostKind::Node(NodeId(1)), "dc-1", 20);
    spec.draining = true;
    log.must(ControlCommand::SetHost { host: hub(1), spec });
    assert_eq!(refused_for(&mut log, 2, hub(1)), IneligibleReason::Draining);
    assert_eq!(log.state.check_eligible(&site(1), &hub(1)), Ok(()));
}

#[test]
fn a_revoked_site_or_host_stays_so() {
    let mut log = Log::fleet(2);
    let round = suspect(&mut log, 1);
    let events = log.must(ControlCommand::RevokeSite { site: site(1), until: None });
    assert!(events.contains(&ControlEvent::SiteRevoked(site(1))));
    assert_eq!(log.apply(silent(1, round, 1)), Err(CommandRefusal::SiteRevoked(site(1))));
    assert_eq!(
        log.apply(ControlCommand::SetSite { site: site(1), spec: site_spec(1) }),
        Err(CommandRefusal::SiteRevoked(site(1)))
    );
    log.must(ControlCommand::RevokeHost { host: hub(1) });
    let spec = host_spec(HostKind::Node(NodeId(1)), "dc-1", 20);
    assert_eq!(
        log.apply(ControlCommand::SetHost { host: hub(1), spec }),
        Err(CommandRefusal::HostRevoked(hub(1)))
    );
}

#[test]
fn stale_configurations_and_changes_of_the_home_host_are_refused() {
    let mut log = Log::fleet(2);
    let cameras = log.state.site(&site(1)).unwrap().cameras.clone();
    let old = log.apply(ControlCommand::SetSiteConfig {
        site: site(1),
        revision: 1,
        cameras,
        log_ins_since: None,
        certificate: wire::UnixMicros(1),
    });
    assert!(matches!(
        old,
        Err(CommandRefusal::StaleSiteConfig {
            why: StaleSiteConfig::OldRevision { current: 1, offered: 1 },
            ..
        })
    ));
    let moved = crate::control::SiteSpec { home: home(2), ..site_spec(1) };
    let refused = log.apply(ControlCommand::SetSite { site: site(1), spec: moved });
    assert!(matches!(refused, Err(CommandRefusal::HomeIsFixed { .. })));
}

#[test]
fn a_witness_keeps_no_vault() {
    let mut log = Log::fleet(1);
    log.must(ControlCommand::AddNode { node: NodeId(4), role: NodeRole::Witness });
    let refused = log.apply(ControlCommand::SetVault { site: site(1), node: NodeId(4) });
    assert_eq!(refused, Err(CommandRefusal::NodeIsWitness(NodeId(4))));
    log.must(ControlCommand::SetVault { site: site(1), node: NodeId(2) });
}

#[test]
fn a_host_name_stays_bound_to_one_machine() {
    let mut log = Log::fleet(1);
    let taken = log.apply(ControlCommand::SetHost {
        host: home(1),
        spec: host_spec(HostKind::Node(NodeId(1)), "dc-1", 9),
    });
    assert_eq!(taken, Err(CommandRefusal::HostNameTaken(home(1))));
}

#[test]
fn only_current_or_former_standbys_may_forward_footage() {
    let mut log = Log::fleet(2);
    let node = |n: u64| move |kind: &HostKind| *kind == HostKind::Node(NodeId(n));
    let bring = |log: &Log, n: u64| log.state.check_was_standby(&site(1), &hub(n), node(n));
    assert_eq!(bring(&log, 1), Ok(()), "it has the place");
    let never = |n: u64| Err(StandbyFootageRejection::NeverStandby { host: hub(n), site: site(1) });
    assert_eq!(bring(&log, 2), never(2), "it has none, though it is a host like the other");
    log.must(ControlCommand::AssignStandby { site: site(1), host: Some(hub(2)) });
    assert_eq!((bring(&log, 1), bring(&log, 2), bring(&log, 3)), (Ok(()), Ok(()), never(3)));
    // A person may send it to a host without a place.
    let by = "tester".to_owned();
    let reason = TakeoverReason::Person { by, reason: "a test".to_owned() };
    let expected = log.epoch(1);
    log.must(ControlCommand::TakeOver { site: site(1), expected, host: hub(3), reason });
    assert_eq!(bring(&log, 3), Ok(()));
    // The name is not enough: it has to be the machine that the log knows by it.
    let unknown = Err(StandbyFootageRejection::UnknownHost(hub(1)));
    assert_eq!(
        log.state.check_was_standby(&site(1), &hub(1), |kind| matches!(kind, HostKind::Site(_))),
        unknown
    );
    assert_eq!(
        log.state.check_was_standby(&site(9), &hub(1), node(1)),
        Err(StandbyFootageRejection::UnknownSite(site(9)))
    );
    log.must(ControlCommand::RevokeHost { host: hub(1) });
    assert_eq!(bring(&log, 1), Err(StandbyFootageRejection::Revoked(hub(1))));
}

fn configured(log: &mut Log, n: u64, revision: u64, log_ins_since: Option<u64>) -> Vec<ControlEvent> {
    let cameras = log.state.site(&site(n)).unwrap().cameras.clone();
    log.must(ControlCommand::SetSiteConfig {
        site: site(n),
        revision,
        cameras,
        log_ins_since,
        certificate: wire::UnixMicros(1),
    })
}

#[test]
fn votes_of_a_revoked_node_are_ignored() {
    let mut log = Log::fleet(1);
    let (round, epoch) = (suspect(&mut log, 1), log.epoch(1));
    log.must(silent(1, round, 1));
    log.must(silent(1, round, 2));
    log.must(ControlCommand::RevokeHost { host: hub(2) });
    assert!(
        matches!(log.apply(lost(1, round, epoch)), Err(CommandRefusal::NoMajority(_))),
        "said before it was revoked"
    );
    assert_eq!(log.apply(silent(1, round, 2)), Err(CommandRefusal::NodeRemoved(NodeId(2))));
    assert_eq!(refused_for(&mut log, 1, hub(2)), IneligibleReason::Revoked);
    log.must(silent(1, round, 3));
    log.must(lost(1, round, epoch));
    // Two of three configured voters are left, and then two of two: neither can be spared.
    assert_eq!(
        log.apply(ControlCommand::RevokeHost { host: hub(3) }),
        Err(CommandRefusal::NoMajorityLeft(hub(3)))
    );
    log.must(ControlCommand::Membership(Membership::of([1, 3].map(NodeId))));
    assert_eq!(
        log.apply(ControlCommand::RevokeHost { host: hub(3) }),
        Err(CommandRefusal::NoMajorityLeft(hub(3)))
    );
    assert_eq!(log.state.revoked_nodes().collect::<Vec<_>>(), [&hub(2)]);
}

#[test]
fn revoking_a_node_marks_passwords_exposed_until_all_are_changed() {
    let mut log = Log::fleet(2);
    configured(&mut log, 1, 5, Some(0));
    let events = log.must(ControlCommand::RevokeHost { host: hub(2) });
    let needed = |needed| ControlEvent::NewPasswordsNeeded { site: site(1), needed };
    assert!(events.contains(&needed(true)), "{events:?}");
    assert!(log.state.site(&site(2)).unwrap().exposed_passwords.is_none(), "its cameras ask for no password");
    let exposed = |log: &Log| log.state.site(&site(1)).unwrap().exposed_passwords.clone();
    assert_eq!(exposed(&log), Some(RevokedHostsWithPasswords { hosts: [hub(2)].into(), revision: 5 }));
    // Some log-in is as old as that, or older, or the site can't tell.
    for (revision, since) in [(6, 0), (7, 3), (8, 5)] {
        assert_eq!(configured(&mut log, 1, revision, Some(since)), []);
        assert!(exposed(&log).is_some());
    }
    assert_eq!(configured(&mut log, 1, 9, Some(8)), [needed(false)]);
    assert_eq!(exposed(&log), None);
}

#[test]
fn revoking_a_witness_exposes_no_passwords() {
    let mut log = Log::fleet(1);
    configured(&mut log, 1, 2, Some(0));
    log.must(ControlCommand::AddNode { node: NodeId(9), role: NodeRole::Witness });
    log.must(ControlCommand::SetHost {
        host: host("witness"),
        spec: host_spec(HostKind::Node(NodeId(9)), "dc-9", 0),
    });
    assert_eq!(
        log.must(ControlCommand::RevokeHost { host: host("witness") }),
        [ControlEvent::HostRevoked(host("witness"))]
    );
}

#[test]
fn a_former_partner_may_not_forward_although_it_was_the_standby() {
    let mut log = Log::fleet(2);
    let bring =
        |log: &Log| log.state.check_was_standby(&site(1), &home(2), |kind| *kind == HostKind::Site(site(2)));
    let named = || ControlCommand::SetColocatedHosts { site: site(1), hosts: [home(2)].into() };
    log.must(named());
    log.must(ControlCommand::AssignStandby { site: site(1), host: Some(home(2)) });
    log.must(ControlCommand::SetColocatedHosts { site: site(1), hosts: [].into() });
    log.must(ControlCommand::AssignStandby { site: site(1), host: Some(hub(1)) });
    assert_eq!(bring(&log), Err(StandbyFootageRejection::NoLongerNamed { host: home(2), site: site(1) }));
    log.must(named());
    assert_eq!(bring(&log), Ok(()));
}

#[test]
fn a_declared_colocated_host_may_forward_and_stand_by() {
    let mut log = Log::fleet(2);
    let by_machine = |n: u64| move |kind: &HostKind| *kind == HostKind::Site(site(n));
    let bring = |log: &Log| log.state.check_was_standby(&site(1), &home(2), by_machine(2));
    assert_eq!(bring(&log), Err(StandbyFootageRejection::NeverStandby { host: home(2), site: site(1) }));
    let named = |hosts: &[u64]| ControlCommand::SetColocatedHosts {
        site: site(1),
        hosts: hosts.iter().map(|n| home(*n)).collect(),
    };
    log.must(named(&[2]));
    assert_eq!(log.apply(named(&[2])), Err(CommandRefusal::NoChange));
    assert_eq!(bring(&log), Ok(()));
    // A hub node of that name is not that machine.
    let as_node = log.state.check_was_standby(&site(1), &home(2), |kind| matches!(kind, HostKind::Node(_)));
    assert_eq!(as_node, Err(StandbyFootageRejection::UnknownHost(home(2))));
    assert_eq!(refused_for(&mut log, 2, home(1)), IneligibleReason::OtherSite, "nobody named that one");
    let wanted = |log: &Log| log.state.site(&site(1)).unwrap().wants_recording_by(&home(2));
    let mut placed = log.clone();
    placed.must(ControlCommand::AssignStandby { site: site(1), host: Some(home(2)) });
    assert!(placed.state.probes_cameras_of(&site(1), &home(2)) && !wanted(&placed));
    let camera = crate::fixtures::camera(&site(1), 1);
    placed.must(ControlCommand::AssistCameras { site: site(1), cameras: [camera].into() });
    assert!(wanted(&placed), "a standby helps a recorder that does not progress");
    let expected = log.epoch(1);
    let reason = TakeoverReason::Person { by: "tester".to_owned(), reason: "a test".to_owned() };
    placed.must(ControlCommand::TakeOver { site: site(1), expected, host: home(2), reason });
    assert_eq!(placed.state.site(&site(1)).unwrap().holder(), &home(2));
    assert!(placed.state.site(&site(1)).unwrap().standby_changed_at() > 0);
    assert!(!wanted(&log));
    suspect(&mut log, 1);
    assert!(wanted(&log), "there is a doubt");
    let many: Vec<u64> = (2..=10).collect();
    assert_eq!(log.apply(named(&many)), Err(CommandRefusal::TooManyColocatedHosts(9)));
    log.must(named(&[]));
    assert!(bring(&log).is_err());
}

#[test]
fn a_colocated_host_is_ineligible_while_its_footage_does_not_arrive() {
    let mut log = Log::fleet(2);
    let footage = |arrives| ControlCommand::ReportFootage { site: site(1), host: home(2), arrives };
    let refused = Err(CommandRefusal::NotColocated { site: site(1), host: home(2) });
    assert_eq!(log.apply(footage(false)), refused);
    log.must(ControlCommand::SetColocatedHosts { site: site(1), hosts: [home(2)].into() });
    assert_eq!(log.apply(footage(true)), Err(CommandRefusal::NoChange));
    let spec = host_spec(HostKind::Site(site(2)), "place-2", 9);
    log.must(ControlCommand::SetHost { host: home(2), spec });
    log.must(ControlCommand::AssignStandby { site: site(1), host: Some(home(2)) });
    let events = log.must(footage(false));
    assert!(events.contains(&ControlEvent::StandbyAssigned { site: site(1), host: None }), "{events:?}");
    assert_eq!(refused_for(&mut log, 1, home(2)), IneligibleReason::NoFootage);
    log.must(footage(true));
    log.must(ControlCommand::AssignStandby { site: site(1), host: Some(home(2)) });
}
