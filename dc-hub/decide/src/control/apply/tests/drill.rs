//! Drills begin where all is well, one at a time, and end in two steps.

use wire::UnixMicros;

use super::*;
use crate::authority::AuthorityStage;
use crate::control::{
    CommandRefusal, DRILL_MAX, DrillKind, DrillPolicy, DrillSpec, PlannedOutage, SiteSpec, StandbyTier,
};
use crate::fixtures::{secs, site_spec};
use crate::ids::NodeId;

fn order(kind: DrillKind, shadow: bool) -> DrillSpec {
    DrillSpec { id: "drill-1".into(), kind, shadow, length: secs(30), by: "ada".into() }
}

fn drill(kind: DrillKind, shadow: bool) -> ControlCommand {
    ControlCommand::BeginDrill { site: site(1), order: order(kind, shadow) }
}

fn over(drill: u64, by: Option<&str>) -> ControlCommand {
    ControlCommand::EndSimulatedFailure { site: site(1), drill, by: by.map(str::to_owned) }
}

fn drilled(drill: u64, passed: bool, by: Option<u64>) -> ControlCommand {
    ControlCommand::RecordDrillResult { site: site(1), drill, passed, node: by.map(NodeId) }
}

fn last(log: &Log) -> &crate::control::LastDrill {
    &log.state.site(&site(1)).unwrap().last_drills[&DrillKind::Recorder]
}

fn running(log: &Log) -> u64 {
    log.state.site(&site(1)).unwrap().drill.as_ref().unwrap().index
}

#[test]
fn a_drill_finishes_only_after_its_simulated_failure_ends() {
    let mut log = Log::fleet(1);
    log.time = UnixMicros(7);
    log.must(drill(DrillKind::Recorder, true));
    let index = running(&log);
    assert_eq!(index, log.index);
    assert_eq!(
        log.apply(ControlCommand::FinishDrill { site: site(1), drill: index }),
        Err(CommandRefusal::DrillNotRunning(site(1))),
        "its time is not over: the site would be told nothing"
    );
    log.must(over(index, None));
    assert_eq!(log.apply(over(index, None)), Err(CommandRefusal::NoChange));
    log.must(ControlCommand::FinishDrill { site: site(1), drill: index });
    assert_eq!(log.state.site(&site(1)).unwrap().drill, None);
    let measured = |good| drilled(index, good, Some(1));
    log.must(measured(true));
    assert_eq!(log.apply(measured(true)), Err(CommandRefusal::NoChange));
    let known = log.state.site(&site(1)).unwrap();
    assert_eq!(known.last_passed_drill, Some(UnixMicros(7)));
    assert_eq!(known.last_drills[&DrillKind::Recorder].passed, Some(true));
    // A later one that is not good takes nothing from that.
    log.time = UnixMicros(8);
    log.must(drill(DrillKind::Recorder, true));
    let later = running(&log);
    log.must(drilled(later, false, Some(1)));
    let known = log.state.site(&site(1)).unwrap();
    assert_eq!(
        (known.last_passed_drill, known.last_drills[&DrillKind::Recorder].passed),
        (Some(UnixMicros(7)), Some(false))
    );
    assert_eq!(
        log.apply(measured(true)),
        Err(CommandRefusal::DrillNotRunning(site(1))),
        "it is not the last one any more"
    );
}

#[test]
fn a_drill_is_refused_unless_its_preconditions_hold() {
    let refused = |prepare: &dyn Fn(&mut Log), why: CommandRefusal| {
        let mut log = Log::fleet(2);
        prepare(&mut log);
        assert_eq!(log.apply(drill(DrillKind::Recorder, false)), Err(why));
    };
    refused(
        &|log| _ = suspect(log, 1),
        CommandRefusal::NotAtHome { site: site(1), stage: AuthorityStage::Suspect },
    );
    refused(
        &|log| _ = activate(log, 1),
        CommandRefusal::NotAtHome { site: site(1), stage: AuthorityStage::Recording },
    );
    let maintenance = PlannedOutage::Maintenance { until: UnixMicros(9), by: "ada".into() };
    let plan = ControlCommand::SetPlannedOutage { site: site(1), plan: Some(maintenance) };
    refused(&|log| drop(log.must(plan.clone())), CommandRefusal::OutagePlanned(site(1)));
    refused(
        &|log| drop(log.must(ControlCommand::AssignStandby { site: site(1), host: None })),
        CommandRefusal::NoStandby(site(1)),
    );
    let none = SiteSpec { tier: StandbyTier::None, ..site_spec(1) };
    refused(
        &|log| drop(log.must(ControlCommand::SetSite { site: site(1), spec: none.clone() })),
        CommandRefusal::NoStandby(site(1)),
    );
    let freeze = ControlCommand::Freeze { sites: [site(1)].into(), total_sites: 2 };
    refused(&|log| drop(log.must(freeze.clone())), CommandRefusal::Frozen(site(1)));
    refused(
        &|log| drop(log.must(ControlCommand::RevokeSite { site: site(1), until: None })),
        CommandRefusal::SiteRevoked(site(1)),
    );
    refused(
        &|log| drop(log.must(drill(DrillKind::Wan, true))),
        CommandRefusal::DrillRunning { site: site(1), drill: Log::fleet(2).index + 1 },
    );
    let mut log = Log::fleet(1);
    for length in [secs(4), DRILL_MAX + secs(1)] {
        let order = DrillSpec { length, ..order(DrillKind::Wan, true) };
        assert_eq!(
            log.apply(ControlCommand::BeginDrill { site: site(1), order }),
            Err(CommandRefusal::InvalidDrillLength(length))
        );
    }
}

#[test]
fn a_drill_can_be_ended_early_only_if_the_site_is_reachable() {
    for (kind, shadow, hears) in [
        (DrillKind::Recorder, false, true),
        (DrillKind::Wan, true, true),
        (DrillKind::Wan, false, false),
        (DrillKind::Site, false, false),
    ] {
        let mut log = Log::fleet(1);
        log.must(drill(kind, shadow));
        let index = running(&log);
        let result = log.apply(over(index, Some("ada")));
        assert_eq!(result.is_ok(), hears, "{kind:?} {shadow}");
        if !hears {
            assert_eq!(result, Err(CommandRefusal::SiteCutOff(site(1))));
            log.must(over(index, None));
        }
    }
}

#[test]
fn commands_for_another_drill_are_ignored_and_a_revoked_site_has_none() {
    let mut log = Log::fleet(2);
    log.must(drill(DrillKind::Recorder, true));
    let index = running(&log);
    assert_eq!(log.apply(over(index + 1, None)), Err(CommandRefusal::DrillNotRunning(site(1))));
    let other = ControlCommand::EndSimulatedFailure { site: site(2), drill: index, by: None };
    assert_eq!(log.apply(other), Err(CommandRefusal::DrillNotRunning(site(2))));
    log.must(ControlCommand::RevokeSite { site: site(1), until: None });
    assert_eq!(log.state.site(&site(1)).unwrap().drill, None);
}

#[test]
fn a_leader_change_interrupts_and_fails_a_drill() {
    let quiet = |log: &mut Log| log.must(over(running(log), None));
    for when in 0..3 {
        let mut log = Log::fleet(1);
        log.must(drill(DrillKind::Recorder, true));
        let index = running(&log);
        log.term += u64::from(when == 0);
        quiet(&mut log);
        log.term += u64::from(when == 1);
        log.must(ControlCommand::FinishDrill { site: site(1), drill: index });
        log.term += u64::from(when == 2);
        log.must(drilled(index, true, Some(1)));
        let interrupted = when < 2;
        assert_eq!((last(&log).interrupted, last(&log).passed), (interrupted, Some(!interrupted)), "{when}");
        let good = log.state.site(&site(1)).unwrap().last_passed_drill;
        assert_eq!(good.is_some(), !interrupted, "who led while it was measured changes nothing");
    }
}

#[test]
fn a_drill_counts_as_unreported_until_its_result_arrives() {
    let mut log = Log::fleet(1);
    log.must(drill(DrillKind::Recorder, true));
    let index = running(&log);
    log.must(over(index, None));
    log.must(ControlCommand::FinishDrill { site: site(1), drill: index });
    log.must(drilled(index, false, None));
    assert_eq!((last(&log).passed, last(&log).measured_by), (Some(false), None));
    assert_eq!(log.apply(drilled(index, false, None)), Err(CommandRefusal::NoChange));
    log.must(drilled(index, true, Some(2)));
    assert_eq!((last(&log).passed, last(&log).measured_by), (Some(true), Some(NodeId(2))));
    assert_eq!(log.apply(drilled(index, false, None)), Err(CommandRefusal::NoChange), "it was told of");
    assert_eq!(last(&log).order.as_ref().map(|order| order.id.as_str()), Some("drill-1"));
}

#[test]
fn a_drill_policy_restricts_only_its_own_site() {
    let allow = |allowed| ControlCommand::AllowDrills { site: site(1), allowed };
    let mut log = Log::fleet(2);
    assert_eq!(log.apply(allow(DrillPolicy::All)), Err(CommandRefusal::NoChange));
    for (allowed, real, shadow) in [(DrillPolicy::ShadowOnly, false, true), (DrillPolicy::None, false, false)]
    {
        log.must(allow(allowed));
        for (over_shadow, goes) in [(false, real), (true, shadow)] {
            let result = log.clone().apply(drill(DrillKind::Recorder, over_shadow));
            let refused = Err(CommandRefusal::DrillNotAllowed { site: site(1), allowed });
            assert_eq!(result.is_ok(), goes);
            assert!(goes || result == refused, "{result:?}");
        }
        let other = ControlCommand::BeginDrill { site: site(2), order: order(DrillKind::Recorder, false) };
        log.clone().must(other);
    }
    let why = CommandRefusal::DrillNotAllowed { site: site(1), allowed: DrillPolicy::ShadowOnly }.to_string();
    assert!(why.contains("only shadow drills") && why.contains("standby.drills"), "{why}");
}
