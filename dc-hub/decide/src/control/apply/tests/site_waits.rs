//! A shorter retention of a site waits like one of the hub.

use catalog::keep::SiteKeep;
use catalog::settings::{ExceptionReason, PartnerSettings, SettingException, SettingsReport};

use super::waits::{WAIT, cancel_all, pass, waiting_hub};
use super::*;
use crate::control::LogFormat;
use crate::control::fleet::{FleetCommand, RevisionPart, Settings, SiteChange, SitePlan};
use crate::fixtures::secs;

fn days(days: f64) -> Settings {
    let mut settings = Settings::default();
    settings.site.footage.keep_days_max = Some(days.try_into().unwrap());
    settings
}

fn set_part(log: &mut Log, n: u64, settings: Settings, number: u64, is_last: bool) {
    let plan = Some(SitePlan { ignore_profiles: false, own: settings.clone(), resolved: settings });
    let cameras = Default::default();
    let change = SiteChange { site: site(n), plan, labels: None, rule: None, cameras, camera_networks: None };
    log.must(ControlCommand::Fleet(Box::new(FleetCommand::Change(RevisionPart {
        number,
        id: number,
        by: "eve".into(),
        message: String::new(),
        is_last,
        key: None,
        profiles: None,
        sites: vec![change],
        history_bytes_max: None,
        default_rule: None,
    }))));
}

fn set(log: &mut Log, settings: Settings) {
    let number = log.state.fleet().revision() + 1;
    set_part(log, 1, settings, number, true);
}

/// Site 1 has these settings, and nothing waits.
fn covered(mut log: Log, settings: Settings) -> Log {
    set(&mut log, settings);
    assert!(
        log.state.waits().waiting.is_empty(),
        "the entries of an earlier format are replayed as they were applied"
    );
    log.must(ControlCommand::RaiseFormat { format: LogFormat::SITE_WAITS });
    log
}

fn report(log: &mut Log, n: u64, is_delayed: bool) {
    let (revision, _) = log.state.fleet().site_settings(&site(n)).unwrap();
    let (key, reason) = ("keep_days_max".to_owned(), ExceptionReason::Delayed);
    let delayed = SettingException { key, reason, message: String::new(), due_us: None };
    let report = SettingsReport { revision, exceptions: Vec::from_iter(is_delayed.then_some(delayed)) };
    log.must(ControlCommand::Fleet(Box::new(FleetCommand::Report { site: site(n), report })));
}

fn kept(log: &Log) -> Option<f64> {
    log.state.kept_at_site(&site(1)).map(|kept| kept.others.days.unwrap().into())
}

fn plan(log: &Log) -> SitePlan {
    log.state.fleet().site(&site(1)).unwrap().plan.clone()
}

#[test]
fn a_site_has_no_permit_until_the_wait_is_over_and_is_listed_until_it_has_applied_the_change() {
    let mut log = covered(waiting_hub(), days(30.0));
    set(&mut log, days(7.0));
    report(&mut log, 1, false);
    pass(&mut log, WAIT - 1);
    assert_eq!(kept(&log), Some(30.0));
    pass(&mut log, 1);
    assert!(kept(&log).is_none() && !log.state.has_present_settings(&site(1)));
    assert_eq!(log.state.count_waits(secs(WAIT), log.time), None);
    report(&mut log, 1, true);
    assert_eq!(log.state.waits().waiting.len(), 1);
    report(&mut log, 1, false);
    assert!(log.state.waits().waiting.is_empty());
}

#[test]
fn cancelling_restores_the_limits_also_of_a_removed_site_and_at_a_hub_that_does_not_wait() {
    for hub in [waiting_hub(), Log::fleet(2)] {
        let mut log = covered(hub, days(30.0));
        let before = plan(&log);
        // More revisions than the fleet's history keeps.
        (1..30).rev().for_each(|shorter| set(&mut log, days(f64::from(shorter))));
        report(&mut log, 1, true);
        let (until, by, reason) = (log.time, "eve".into(), String::new());
        log.must(ControlCommand::RemoveSite { site: site(1), until, by, reason });
        cancel_all(&mut log);
        assert_eq!(plan(&log), before);
        assert!(log.state.waits().waiting.is_empty() && !log.state.has_present_settings(&site(1)));
    }
}

#[test]
fn going_back_to_the_longer_limit_ends_the_wait_and_leaves_no_credit() {
    let mut log = covered(waiting_hub(), days(30.0));
    set(&mut log, days(7.0));
    pass(&mut log, WAIT - 1);
    set(&mut log, days(20.0));
    assert_eq!(kept(&log), Some(30.0));
    set(&mut log, days(30.0));
    assert!(log.state.waits().waiting.is_empty());
    set(&mut log, days(7.0));
    pass(&mut log, WAIT - 1);
    assert_eq!(kept(&log), Some(30.0));
}

#[test]
fn the_parts_of_a_revision_share_a_wait_that_counts_the_sites_that_have_applied_it() {
    let mut log = covered(waiting_hub(), days(30.0));
    set_part(&mut log, 1, days(7.0), 2, false);
    pass(&mut log, WAIT - 1);
    set_part(&mut log, 2, days(7.0), 2, true);
    pass(&mut log, WAIT - 1);
    assert_eq!(log.state.kept_at_site(&site(2)), Some(SiteKeep::default()));
    pass(&mut log, 1);
    report(&mut log, 2, false);
    let waits = Vec::from_iter(log.state.waits().waiting.values().filter_map(|wait| wait.spared.at_sites()));
    assert_eq!((waits.len(), waits[0].sites.len(), waits[0].applied), (1, 1, 1));
}

#[test]
fn no_site_has_a_permit_between_a_restore_and_the_end_of_the_wait_for_resuming_deletion() {
    let mut log = covered(waiting_hub(), days(30.0));
    log.must(ControlCommand::BeginGeneration { seen: log.state.generation(), salt: 1 });
    assert_eq!(kept(&log), Some(30.0));
    log.must(ControlCommand::ConfirmDeletion { by: "eve".into() });
    pass(&mut log, WAIT - 1);
    assert_eq!(kept(&log), Some(30.0));
    pass(&mut log, 1);
    assert_eq!(kept(&log), None);
}

#[test]
fn a_partner_keeps_its_copy_by_the_earlier_limits_during_the_wait() {
    let paired = |days: Option<f64>| {
        let keep_days_max = days.map(|days| days.try_into().unwrap());
        let partner = Some(PartnerSettings { keep_days_max, ..PartnerSettings::new(site(2)) });
        Settings { partner, ..Settings::default() }
    };
    let kept = |log: &Log| {
        let asked = log.state.planned_partner(&site(1)).unwrap();
        log.state.kept_at_partner(&site(1), asked).keep_days_max.map(f64::from)
    };
    let mut log = covered(waiting_hub(), paired(Some(20.0)));
    set(&mut log, paired(Some(30.0)));
    assert!(log.state.waits().waiting.is_empty());
    for shorter in [Some(7.0), None] {
        set(&mut log, paired(shorter));
        assert_eq!(kept(&log), Some(30.0));
        cancel_all(&mut log);
        assert_eq!(plan(&log).own, paired(Some(30.0)));
    }
    set(&mut log, paired(Some(7.0)));
    pass(&mut log, WAIT);
    assert_eq!(kept(&log), Some(7.0));
}

#[test]
fn a_pair_that_is_ended_and_made_again_with_shorter_limits_waits() {
    let paired = |days: f64| {
        let keep_days_max = Some(days.try_into().unwrap());
        let partner = Some(PartnerSettings { keep_days_max, ..PartnerSettings::new(site(2)) });
        Settings { partner, ..Settings::default() }
    };
    for before_the_end in [30.0, 1.0] {
        let mut log = covered(waiting_hub(), paired(30.0));
        assert!(log.state.site(&site(2)).is_some());
        for settings in [paired(before_the_end), Settings::default(), paired(1.0)] {
            set(&mut log, settings);
        }
        let asked = log.state.planned_partner(&site(1)).unwrap();
        assert_eq!(log.state.kept_at_partner(&site(1), asked).keep_days_max.map(f64::from), Some(30.0));
        cancel_all(&mut log);
        assert_eq!(plan(&log).own, paired(30.0));
    }
}
