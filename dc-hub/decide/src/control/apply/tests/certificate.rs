//! A stolen machine, and the one that takes its place.

use std::collections::BTreeSet;

use wire::UnixMicros;

use super::*;
use crate::authority::AuthorityState;
use crate::control::{
    CommandRefusal, HostKind, IneligibleReason, REVISION_STEP_MAX, RestoreApproval,
    RevokedHostsWithPasswords, StaleSiteConfig, StandbyFootageRejection,
};
use crate::fixtures::camera;

const DAY: i64 = 24 * 3600 * 1_000_000;

/// Site 1 shows a certificate of that day.
fn config(day: i64, revision: u64, log_ins_since: Option<u64>) -> ControlCommand {
    let spec = crate::fixtures::camera_spec();
    let cameras = [(camera(&site(1), 1), spec)].into();
    ControlCommand::SetSiteConfig {
        site: site(1),
        revision,
        cameras,
        log_ins_since,
        certificate: UnixMicros(day * DAY),
    }
}

fn revoke(day: i64) -> ControlCommand {
    ControlCommand::RevokeSite { site: site(1), until: Some(UnixMicros(day * DAY)) }
}

fn trusts(log: &Log, day: i64) -> bool {
    log.state.site(&site(1)).unwrap().trusts(UnixMicros(day * DAY))
}

#[test]
fn replacing_revoked_certificates_keeps_the_site_state() {
    let mut log = Log::fleet(1);
    log.must(ControlCommand::SetVault { site: site(1), node: NodeId(2) });
    log.must(config(100, 7, None));
    let before = log.state.site(&site(1)).unwrap().clone();
    let events = log.must(revoke(200));
    assert!(events.contains(&ControlEvent::SiteRevoked(site(1))), "{events:?}");
    assert!(!trusts(&log, 100) && !trusts(&log, 200), "also one that the hub never saw");
    assert!(trusts(&log, 201));
    assert_eq!(log.apply(config(150, 8, None)), Err(CommandRefusal::CertificateRevoked(site(1))));
    assert_eq!(log.apply(revoke(200)), Err(CommandRefusal::NoChange));

    log.must(config(201, 1, None));
    let after = log.state.site(&site(1)).unwrap();
    assert_eq!((after.vault, &after.holds, after.epoch), (before.vault, &before.holds, before.epoch));
    assert_eq!(after.placement, before.placement);
    assert!(!trusts(&log, 200) && trusts(&log, 201), "the old one stays revoked");
}

#[test]
fn a_seen_certificate_is_revoked_regardless_of_its_issue_time() {
    let mut log = Log::fleet(1);
    log.must(config(300, 7, None));
    log.must(revoke(200));
    assert!(!trusts(&log, 300) && trusts(&log, 301));
}

/// The cameras are still there when the recorder is gone.
#[test]
fn a_standby_takes_over_a_revoked_site_and_fails_back_to_its_new_machine() {
    let mut log = Log::fleet(1);
    log.must(config(100, 7, None));
    log.must(revoke(200));
    let epoch = activate(&mut log, 1);
    let life = |log: &Log| log.state.site(&site(1)).unwrap().authority.clone();
    assert_eq!(life(&log).delegated_to(), Some(&hub(1)));
    log.must(revoke(250));
    assert_eq!(life(&log).delegated_to(), Some(&hub(1)), "revoked again: the standby records on");
    log.must(config(300, 1, None));
    log.must(ControlCommand::MarkHealing { site: site(1), expected: epoch });
    assert_ne!(life(&log), AuthorityState::Home, "it is given back like any other");
}

#[test]
fn a_revoked_machine_cannot_be_a_standby_until_it_is_replaced() {
    let mut log = Log::fleet(2);
    log.must(config(100, 7, Some(3)));
    let cameras = log.state.site(&site(2)).unwrap().cameras.clone();
    let certificate = UnixMicros(DAY);
    log.must(ControlCommand::SetSiteConfig {
        site: site(2),
        revision: 5,
        cameras,
        log_ins_since: Some(0),
        certificate,
    });
    log.must(ControlCommand::SetColocatedHosts { site: site(2), hosts: BTreeSet::from([home(1)]) });
    let capacity = crate::fixtures::host_spec(HostKind::Site(site(1)), "place-1", 9);
    log.must(ControlCommand::SetHost { host: home(1), spec: capacity });
    log.must(ControlCommand::AssignStandby { site: site(2), host: Some(home(1)) });
    let bring =
        |log: &Log| log.state.check_was_standby(&site(2), &home(1), |kind| *kind == HostKind::Site(site(1)));
    assert_eq!(bring(&log), Ok(()));

    let events = log.must(revoke(200));
    assert_eq!(bring(&log), Err(StandbyFootageRejection::Revoked(home(1))));
    assert_eq!(log.state.site(&site(2)).unwrap().placement, None);
    assert_eq!(log.state.ineligible(&site(2), &home(1)), Some(IneligibleReason::Revoked));
    for exposed in [site(1), site(2)] {
        let needed = ControlEvent::NewPasswordsNeeded { site: exposed.clone(), needed: true };
        assert!(events.contains(&needed), "it had the passwords of {exposed}: {events:?}");
    }
    log.must(config(201, 1, Some(0)));
    assert_eq!(bring(&log), Ok(()));
    assert_eq!(log.state.ineligible(&site(2), &home(1)), None);
}

#[test]
fn passwords_stay_exposed_until_changed_on_the_new_machine() {
    let mut log = Log::fleet(1);
    log.must(config(100, 1_000_000, Some(3)));
    log.must(revoke(200));
    let exposed = |log: &Log| log.state.site(&site(1)).unwrap().exposed_passwords.clone();
    log.must(config(201, 50, Some(0)));
    assert_eq!(
        exposed(&log),
        Some(RevokedHostsWithPasswords { hosts: [home(1)].into(), revision: 50 }),
        "it counts anew"
    );
    log.must(config(201, 51, Some(51)));
    assert_eq!(exposed(&log), None);
}

#[test]
fn revisions_cannot_be_exhausted_and_restart_with_a_new_certificate() {
    let mut log = Log::fleet(1);
    log.must(config(100, 7, None));
    let refused = |log: &mut Log, day, revision| match log.apply(config(day, revision, None)) {
        Err(CommandRefusal::StaleSiteConfig { why, .. }) => why,
        other => panic!("{other:?}"),
    };
    let step = StaleSiteConfig::RevisionTooHigh { current: 7, offered: u64::MAX };
    assert_eq!(refused(&mut log, 100, u64::MAX), step);
    log.must(config(100, 7 + REVISION_STEP_MAX, None));
    assert_eq!(
        refused(&mut log, 100, 8),
        StaleSiteConfig::OldRevision { current: 7 + REVISION_STEP_MAX, offered: 8 }
    );
    log.must(config(101, 8, None));
    assert_eq!(
        refused(&mut log, 100, 9),
        StaleSiteConfig::OlderCertificate,
        "the old certificate has no say any more"
    );
    // A certificate that was renewed, and nothing else.
    log.must(config(102, 8, None));
    log.must(config(102, 9, None));
}

#[test]
fn a_restore_approval_covers_one_certificate_and_expires() {
    let mut log = Log::fleet(1);
    log.must(config(100, 7, None));
    let approve = |day: i64| ControlCommand::AllowRestore {
        site: site(1),
        approval: RestoreApproval {
            certificate: UnixMicros(day * DAY),
            until: UnixMicros(300 * DAY),
            by: "ada".into(),
        },
    };
    let may = |log: &Log, certificate: i64, now: i64| {
        log.state.site(&site(1)).unwrap().may_restore(UnixMicros(certificate * DAY), UnixMicros(now * DAY))
    };
    assert!(!may(&log, 100, 101));
    assert_eq!(log.apply(approve(99)), Err(CommandRefusal::CertificateChanged(site(1))));
    log.must(approve(100));
    assert!(may(&log, 100, 299) && !may(&log, 100, 300) && !may(&log, 99, 299) && !may(&log, 101, 299));
    log.must(ControlCommand::EndRestore { site: site(1), by: "ada".into() });
    assert!(!may(&log, 100, 299));

    log.must(approve(100));
    log.must(revoke(200));
    assert!(!may(&log, 100, 299), "the machine is stolen since");
    assert_eq!(log.apply(approve(100)), Err(CommandRefusal::CertificateChanged(site(1))));
    log.must(config(201, 1, None));
    assert!(!may(&log, 201, 299), "the next one needs its own");
}

fn remove(day: i64) -> ControlCommand {
    let (by, reason) = ("ada".to_owned(), "closed".to_owned());
    ControlCommand::RemoveSite { site: site(1), until: UnixMicros(day * DAY), by, reason }
}

#[test]
fn a_removed_site_has_no_standby_until_it_returns_with_a_new_certificate() {
    let mut log = Log::fleet(2);
    log.must(ControlCommand::SetVault { site: site(1), node: NodeId(2) });
    log.must(config(100, 7, Some(3)));
    let order = crate::control::HoldSpec {
        cameras: BTreeSet::new(),
        from: UnixMicros(1),
        to: UnixMicros(2),
        until: UnixMicros(DAY),
        reason: "theft".into(),
        by: "ada".into(),
    };
    log.must(ControlCommand::PlaceHold { site: site(1), order });
    let epoch = activate(&mut log, 1);
    let events = log.must(remove(200));
    assert!(events.contains(&ControlEvent::SiteRevoked(site(1))), "its connections end: {events:?}");
    let passwords = events.iter().any(|event| matches!(event, ControlEvent::NewPasswordsNeeded { .. }));
    assert!(!passwords, "nobody stole the machine: {events:?}");
    let known = log.state.site(&site(1)).unwrap();
    assert!(!known.trusts(UnixMicros(100 * DAY)) && known.trusts(UnixMicros(201 * DAY)));
    assert!(!crate::standby::admission::needs_standby(known) && !known.has_unconfirmed_holds());
    assert_eq!((known.holds.len(), known.vault), (1, Some(NodeId(2))), "its footage is kept as before");
    assert_eq!(log.apply(remove(200)), Err(CommandRefusal::SiteRemoved(site(1))));
    let place = ControlCommand::AssignStandby { site: site(1), host: Some(hub(1)) };
    assert_eq!(log.apply(place.clone()), Err(CommandRefusal::SiteRemoved(site(1))));
    assert_eq!(log.apply(config(150, 8, None)), Err(CommandRefusal::CertificateRevoked(site(1))));

    log.must(config(201, 1, None));
    let known = log.state.site(&site(1)).unwrap();
    assert_eq!((&known.authority, &known.removed, known.revoked), (&AuthorityState::Home, &None, false));
    assert!(known.epoch > epoch, "what its standby had is over");
    assert_eq!((known.holds.len(), known.vault), (1, Some(NodeId(2))));
    assert!(!log.state.hosts()[&home(1)].revoked);
    log.must(place);
}
