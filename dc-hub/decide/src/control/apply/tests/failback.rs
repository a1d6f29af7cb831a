//! Planned takeovers, healing, failback.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use wire::UnixMicros;

use super::*;
use crate::authority::{AuthorityStage, InvalidTransition};
use crate::control::{CommandRefusal, FailbackCompletion, FailbackPolicy, PlannedOutage};
use crate::fixtures::{camera, origin, secs, site_spec};
use crate::heartbeat::ShutdownNotice;

fn planned(n: u64, expected: Epoch) -> ControlCommand {
    ControlCommand::TakeOver { site: site(n), expected, host: hub(1), reason: TakeoverReason::Planned }
}

fn declare(plan: PlannedOutage) -> ControlCommand {
    ControlCommand::SetPlannedOutage { site: site(1), plan: Some(plan) }
}

fn heal(log: &mut Log) {
    let expected = log.epoch(1);
    log.must(ControlCommand::MarkHealing { site: site(1), expected });
}

fn failback(log: &mut Log) {
    let expected = log.epoch(1);
    log.must(ControlCommand::BeginFailback { site: site(1), expected, by: None });
}

/// The standby records both cameras; the site has so many keyframes of each.
fn back(log: &Log, keyframes: [u64; 2]) -> ControlCommand {
    let cameras = [1, 2].map(|c| camera(&site(1), c));
    ControlCommand::CompleteFailback(FailbackCompletion {
        site: site(1),
        expected: log.epoch(1),
        standby_cameras: Some(cameras.iter().cloned().collect()),
        overlap_keyframes: cameras.into_iter().zip(keyframes).collect(),
        standby_silent_for: Duration::ZERO,
    })
}

#[test]
fn a_shutdown_hands_over_without_a_round_and_a_restart_does_not() {
    let mut log = Log::fleet(1);
    let epoch = log.epoch(1);
    assert_eq!(log.apply(planned(1, epoch)), Err(CommandRefusal::NoPlannedOutage(site(1))));
    log.must(declare(PlannedOutage::Goodbye {
        origin: origin(1),
        goodbye: ShutdownNotice::Restart { back_in: secs(30) },
    }));
    assert_eq!(log.apply(planned(1, epoch)), Err(CommandRefusal::NoPlannedOutage(site(1))));
    log.must(declare(PlannedOutage::Goodbye { origin: origin(1), goodbye: ShutdownNotice::Shutdown }));
    let events = log.must(planned(1, epoch));
    assert_eq!(authorities(&events), [(epoch.next(), hub(1))]);
    assert_eq!(
        log.apply(planned(1, epoch.next())),
        Err(CommandRefusal::NoPlannedOutage(site(1))),
        "it is away already"
    );
}

#[test]
fn a_goodbye_does_not_end_maintenance() {
    let mut log = Log::fleet(1);
    log.must(declare(PlannedOutage::Maintenance { until: UnixMicros(1), by: "ada".into() }));
    let bye = declare(PlannedOutage::Goodbye {
        origin: origin(1),
        goodbye: ShutdownNotice::Restart { back_in: secs(1) },
    });
    assert_eq!(log.apply(bye), Err(CommandRefusal::NoChange));
    let epoch = log.epoch(1);
    log.must(planned(1, epoch));
}

#[test]
fn failback_completes_only_after_recordings_overlap() {
    let mut log = Log::fleet(1);
    let away = activate(&mut log, 1);
    let no_edge = InvalidTransition { from: AuthorityStage::Recording, to: AuthorityStage::Failback };
    let early = log.apply(ControlCommand::BeginFailback { site: site(1), expected: away, by: None });
    assert_eq!(early, Err(CommandRefusal::InvalidTransition(no_edge)), "the site isn't back");
    // While it stands by, another gets ready to be the next.
    log.must(ControlCommand::AssignStandby { site: site(1), host: Some(hub(2)) });
    heal(&mut log);
    failback(&mut log);
    let refused = log.apply(back(&log, [2, 1]));
    assert_eq!(refused, Err(CommandRefusal::OverlapTooShort { camera: camera(&site(1), 2), keyframes: 1 }));
    let events = log.must(back(&log, [2, 2]));
    assert_eq!(authorities(&events), [(away.next(), home(1))]);
    let known = log.state.site(&site(1)).unwrap();
    let place = known.placement.as_ref();
    assert_eq!(
        (known.authority.stage(), place),
        (AuthorityStage::Home, Some(&hub(1))),
        "it stood by well, and goes on"
    );
}

#[test]
fn a_standby_that_is_gone_needs_no_overlap() {
    let mut log = Log::fleet(1);
    let expected = activate(&mut log, 1);
    log.must(ControlCommand::AssignStandby { site: site(1), host: Some(hub(2)) });
    heal(&mut log);
    failback(&mut log);
    let (standby_cameras, overlap_keyframes) = (None, BTreeMap::new());
    log.must(ControlCommand::CompleteFailback(FailbackCompletion {
        site: site(1),
        expected,
        standby_cameras,
        overlap_keyframes,
        standby_silent_for: secs(15),
    }));
    let known = log.state.site(&site(1)).unwrap();
    assert_eq!((known.holder(), known.placement.as_ref()), (&home(1), Some(&hub(2))));
}

#[test]
fn a_single_session_camera_needs_no_overlap_for_failback() {
    let mut log = Log::fleet(1);
    let mut cameras = log.state.site(&site(1)).unwrap().cameras.clone();
    cameras.get_mut(&camera(&site(1), 2)).unwrap().single_session = true;
    log.must(ControlCommand::SetSiteConfig {
        site: site(1),
        revision: 2,
        cameras,
        log_ins_since: None,
        certificate: UnixMicros(1),
    });
    activate(&mut log, 1);
    heal(&mut log);
    failback(&mut log);
    log.must(back(&log, [2, 0]));
}

#[test]
fn a_relapse_during_failback_leaves_authority_with_the_standby() {
    let mut log = Log::fleet(1);
    let expected = activate(&mut log, 1);
    heal(&mut log);
    failback(&mut log);
    log.must(ControlCommand::MarkRelapsed { site: site(1), expected });
    let refused = log.apply(back(&log, [9, 9]));
    assert_eq!(
        refused,
        Err(CommandRefusal::InvalidTransition(InvalidTransition {
            from: AuthorityStage::Recording,
            to: AuthorityStage::Home
        }))
    );
    assert_eq!(log.epoch(1), expected, "authority did not move");
}

#[test]
fn a_manual_policy_requires_an_operator() {
    for policy in [FailbackPolicy::Manual, FailbackPolicy::Never] {
        let mut log = Log::fleet(1);
        log.must(ControlCommand::SetSite {
            site: site(1),
            spec: crate::control::SiteSpec { failback: policy, ..site_spec(1) },
        });
        let expected = activate(&mut log, 1);
        heal(&mut log);
        let by_itself = ControlCommand::BeginFailback { site: site(1), expected, by: None };
        assert_eq!(log.apply(by_itself), Err(CommandRefusal::ManualFailbackOnly(site(1))));
        log.must(ControlCommand::BeginFailback { site: site(1), expected, by: Some("ada".into()) });
        log.must(back(&log, [2, 2]));
    }
}

#[test]
fn a_manual_takeover_needs_a_manual_failback() {
    let mut log = Log::fleet(1);
    let epoch = log.epoch(1);
    log.must(person(1, epoch, hub(2)));
    heal(&mut log);
    let by_itself = ControlCommand::BeginFailback { site: site(1), expected: epoch.next(), by: None };
    assert_eq!(log.apply(by_itself), Err(CommandRefusal::ManualFailbackOnly(site(1))));
}

#[test]
fn assisting_a_stalled_camera_does_not_move_authority() {
    let mut log = Log::fleet(1);
    let epoch = log.epoch(1);
    let cameras = BTreeSet::from([camera(&site(1), 2), camera(&site(9), 1)]);
    let events = log.must(ControlCommand::AssistCameras { site: site(1), cameras });
    let known = BTreeSet::from([camera(&site(1), 2)]);
    assert_eq!(
        events,
        [ControlEvent::AssistedCamerasChanged { site: site(1), cameras: known }],
        "not a camera of another site's"
    );
    assert_eq!(log.epoch(1), epoch);
    activate(&mut log, 1);
    assert!(log.state.site(&site(1)).unwrap().assisted.is_empty(), "the standby records everything now");
}
