use catalog::settings::{ExceptionReason, SettingException};
use wire::UnixMicros;

use crate::status::{
    CardState, CardStatus, Disk, HubNode, HubStatus, MulticastStatus, NodeReport, NodeState, Problem,
    ProblemKind as Kind, ReportedProblem, ReportedStream, Severity, SiteLink, Status, Storage,
    StreamFindings, VaultStatus, problems_for_hub,
};
use crate::updates::UpdateReadiness;

/// `unreachable` is set as the nodes that are up would report it.
fn hub(asked: &str, states: &[NodeState]) -> HubStatus {
    let named = || states.iter().zip(1..).map(|(state, id)| (format!("hub-{id}"), *state));
    let unreachable = named().filter(|(_, state)| *state == NodeState::Down).map(|(name, _)| name);
    let report = NodeReport { unreachable: unreachable.collect(), ..NodeReport::default() };
    let node = |(name, state)| {
        let report = (state == NodeState::Up).then(|| report.clone());
        HubNode { name, state, voter: true, report, ..HubNode::default() }
    };
    HubStatus { name: asked.to_owned(), nodes: named().map(node).collect(), ..HubStatus::default() }
}

fn problems(hub: HubStatus) -> Vec<Problem> {
    Status::Hub(Box::new(hub)).diagnosed(UnixMicros(1)).problems().to_vec()
}

fn kinds(hub: HubStatus) -> Vec<Kind> {
    problems(hub).iter().map(|problem| problem.kind).collect()
}

#[test]
fn the_majority_is_at_risk_when_one_more_failure_ends_it() {
    use NodeState::{Down, Unknown, Up};
    assert_eq!(kinds(hub("hub-1", &[Up])), []);
    assert_eq!(kinds(hub("hub-1", &[Up, Up])), [Kind::MajorityAtRisk]);
    assert_eq!(kinds(hub("hub-1", &[Up, Up, Up])), []);
    assert_eq!(kinds(hub("hub-1", &[Up, Up, Down])), [Kind::NodeDown, Kind::MajorityAtRisk]);
    assert_eq!(kinds(hub("hub-1", &[Up, Up, Up, Up, Down])), [Kind::NodeDown]);
    assert_eq!(kinds(hub("hub-1", &[Up, Up, Unknown])), [Kind::NodeNotKnown]);
}

#[test]
fn a_node_that_only_another_one_misses_is_the_same_problem() {
    use NodeState::{Down, Up};
    let mut between = hub("hub-1", &[Up, Up, Up]);
    between.nodes[1].report.as_mut().unwrap().unreachable = vec!["hub-3".to_owned()];
    let (between, missing) = (problems(between), problems(hub("hub-2", &[Up, Up, Down])));
    assert_eq!(between[0].summary, "node hub-3 doesn't answer hub-2");
    assert_eq!((&between[0].id, missing[0].summary.as_str()), (&missing[0].id, "node hub-3 is down"));
    let cut_off = problems(hub("hub-1", &[Up, Down, Down]));
    assert_eq!(cut_off[0].summary, "node hub-2 doesn't answer hub-1");
}

#[test]
fn the_same_disk_of_two_nodes_is_two_problems_with_the_same_ids_everywhere() {
    let at = |asked| {
        let mut hub = hub(asked, &[NodeState::Up; 3]);
        for report in hub.nodes[..2].iter_mut().flat_map(|node| &mut node.report) {
            report.vault.archive.disks.push(Disk { dir: "/mnt/a".to_owned(), ..Disk::default() });
        }
        problems(hub).into_iter().map(|problem| (problem.id, problem.summary)).collect::<Vec<_>>()
    };
    let found = at("hub-3");
    assert!(found[0].1.starts_with("node hub-1: disk /mnt/a is not used"), "{found:?}");
    assert!(found.len() == 2 && found[0].0 != found[1].0);
    assert_eq!(found, at("hub-1"));
}

#[test]
fn a_node_that_cant_sign_is_a_problem_at_every_node() {
    let mut hub = hub("hub-3", &[NodeState::Up; 3]);
    hub.nodes[0].report.as_mut().unwrap().vault.archive.not_signing = Some("no key".to_owned());
    let found: Vec<_> = problems(hub).into_iter().map(|problem| (problem.kind, problem.message)).collect();
    assert_eq!(found, [(Kind::NotSigning, "node hub-1: new footage lacks a signature: no key".to_owned())]);
}

#[test]
fn a_vault_is_about_to_fill_unless_retention_keeps_it_level() {
    let is_filling = |capacity_days, days_left| {
        let mut vault = VaultStatus::default();
        vault.archive.storage = Some(Storage { recording_bps: 1, capacity_days, days_left });
        kinds(HubStatus { vault: Some(vault), ..HubStatus::default() }) == [Kind::VaultFilling]
    };
    assert!(is_filling(30.0, Some(2.9)) && is_filling(0.2, Some(0.2)) && is_filling(365.0, Some(6.0)));
    assert!(!is_filling(30.0, Some(3.1)) && !is_filling(365.0, Some(8.0)) && !is_filling(0.2, None));
}

#[test]
fn kinds_of_releases_keep_the_positions_from_which_ids_are_made() {
    assert_eq!([Kind::NotRecorded, Kind::SiteAway, Kind::IndexRebuilt].map(|kind| kind as u8), [0, 11, 36]);
}

#[test]
fn only_a_failing_card_is_a_problem_also_after_a_heartbeat() {
    use CardState::{Empty, Failing, None, Unknown, Working};
    for state in [None, Working, Empty, Failing, Unknown] {
        let card =
            CardStatus { state, oldest_us: Some(UnixMicros(7)), clock_offset_us: -9, detail: "why".into() };
        let sent = StreamFindings { card: Some(card), ..StreamFindings::default() };
        let findings = StreamFindings::from(&wire::proto::StreamFindings::from(sent.clone()));
        assert_eq!(findings, sent);
        let stream = ReportedStream { stream: "door/main".to_owned(), findings, ..ReportedStream::default() };
        let link = SiteLink { connected: true, cameras: vec![stream], ..SiteLink::default() };
        let found =
            problems(HubStatus { sites: [("shop-1".to_owned(), link)].into(), ..HubStatus::default() });
        let message = found.into_iter().find(|one| one.kind == Kind::CardFailing).map(|one| one.message);
        assert_eq!(
            message.as_deref(),
            (state == Failing).then_some("the card of camera shop-1/door fails: why")
        );
    }
}

#[test]
fn multicast_is_a_problem_only_while_it_fails_also_after_a_heartbeat() {
    let message = |multicast| {
        let sent = StreamFindings { multicast: Some(multicast), ..StreamFindings::default() };
        let findings = StreamFindings::from(&wire::proto::StreamFindings::from(sent.clone()));
        assert_eq!(findings, sent);
        let stream = ReportedStream { stream: "door/main".to_owned(), findings, ..ReportedStream::default() };
        let link = SiteLink { connected: true, cameras: vec![stream], ..SiteLink::default() };
        let found =
            problems(HubStatus { sites: [("shop-1".to_owned(), link)].into(), ..HubStatus::default() });
        found.into_iter().find(|one| one.kind == Kind::MulticastFails).map(|one| one.message)
    };
    let group = Some("239.1.1.1:5000".to_owned());
    assert_eq!(message(MulticastStatus { group, failure: None, outlasts_recorder: true }), None);
    assert_eq!(
        message(MulticastStatus { failure: Some("refuses it".to_owned()), ..MulticastStatus::default() })
            .unwrap(),
        "stream shop-1/door/main doesn't arrive by multicast: the camera refuses it"
    );
}

#[test]
fn a_site_that_is_too_old_is_one_problem_with_the_command_that_updates_it() {
    let found = |version: &str, updates| {
        let mut hub = hub("hub-1", &[NodeState::Up]);
        let software = format!("holdfast site-agent {version}");
        let mut link = SiteLink { connected: true, software, outdated: true, ..SiteLink::default() };
        link.version = Some(version.to_owned());
        link.outlook.updates = Some(updates);
        hub.sites.insert("shop-1".to_owned(), link);
        let refused = SettingException {
            key: "hours".to_owned(),
            reason: ExceptionReason::Invalid,
            message: "unknown".to_owned(),
            due_us: None,
        };
        hub.unapplied_settings.insert("shop-1".to_owned(), vec![refused]);
        problems(hub)
    };
    for (version, updates, command) in [
        ("0.5.0", UpdateReadiness::Ready, "`holdfast update PACKAGE --site shop-1`"),
        ("0.4.0", UpdateReadiness::NoKey, "`apt install ./PACKAGE` at the site"),
        ("0.1.0", UpdateReadiness::TooOld, "`apt install ./PACKAGE` at the site"),
    ] {
        let [problem] = &found(version, updates)[..] else { panic!("{:#?}", found(version, updates)) };
        assert_eq!((problem.kind, problem.site.as_deref()), (Kind::SiteTooOld, Some("shop-1")));
        assert_eq!(
            problem.message,
            format!("site shop-1 runs a release before 0.6.0: update it with {command}")
        );
    }
    for version in ["0.6.0", "0.10.0"] {
        let kinds = Vec::from_iter(found(version, UpdateReadiness::Ready).iter().map(|problem| problem.kind));
        assert_eq!(kinds, [Kind::SitesOutdated, Kind::SettingsNotApplied]);
    }
}

#[test]
fn an_outage_has_a_beginning_only_if_earlier_footage_is_known() {
    let since_us = UnixMicros(7);
    for last_recorded_us in [None, Some(since_us)] {
        let lost = super::CameraRecording {
            recorded_now: Some(false),
            since_us,
            last_recorded_us,
            ..Default::default()
        };
        assert_eq!(super::camera("shop-1", &lost).unwrap().since_us, last_recorded_us);
    }
}

#[test]
fn problems_with_one_cause_are_part_of_one_and_keep_their_kinds() {
    let leads = |causes: [Option<&str>; 2], link: SiteLink, nodes: &[NodeState]| {
        let camera = |(id, cause): (&str, Option<&str>)| super::CameraRecording {
            id: id.to_owned(),
            recorded_now: Some(cause.is_none()),
            cause: cause.map(str::to_owned),
            ..Default::default()
        };
        let cameras = ["door", "till"].into_iter().zip(causes).map(camera).collect();
        let mut hub = hub("hub-1", nodes);
        hub.recording.insert("shop-1".to_owned(), super::SiteRecording { cameras, ..Default::default() });
        hub.sites.insert("shop-1".to_owned(), link);
        let all = problems(hub);
        let lead = |one: &Problem| all.iter().find(|lead| Some(&lead.id) == one.part_of.as_ref());
        Vec::from_iter(all.iter().map(|one| (one.kind, lead(one).map(|lead| lead.kind))))
    };
    let (up, dead_camera) = ([NodeState::Up], (Kind::NotRecorded, None));
    assert_eq!(
        leads([Some("host_down"); 2], SiteLink::default(), &up),
        [dead_camera, dead_camera, (Kind::SiteAway, Some(Kind::NotRecorded))]
    );
    assert_eq!(
        leads([Some("camera_down"), None], SiteLink::default(), &up),
        [dead_camera, (Kind::SiteAway, None)],
        "a dead camera doesn't explain a cut line"
    );

    let stream =
        |name: &str| ReportedStream { stream: name.into(), state: "down".into(), ..Default::default() };
    let cameras = ["door/main", "door/sub", "till/main", "till/sub"].map(stream).into();
    assert_eq!(
        leads([Some("camera_down"), None], SiteLink { connected: true, cameras, ..SiteLink::default() }, &up),
        [dead_camera, (Kind::StreamNotRecorded, Some(Kind::NotRecorded)), (Kind::StreamNotRecorded, None)]
    );

    for (severity, lead) in [(Severity::Warning, Some(Kind::LineBudgetUsedUp)), (Severity::Notice, None)] {
        let budget = Problem { severity, ..Problem::new(Kind::LineBudgetUsedUp, "shop-1/lte", "", "") };
        let link = SiteLink {
            connected: true,
            last_beat_us: UnixMicros::MAX,
            backlog_grows_since_us: Some(UnixMicros(1)),
            reported_problems: ReportedProblem::all_from_proto(&problems_for_hub(&[budget])),
            ..SiteLink::default()
        };
        assert!(leads([None; 2], link, &up).contains(&(Kind::BacklogGrows, lead)));
    }

    let (keeper, interruption) = (Some("hub-3".to_owned()), Some(super::Interruption::Stranded));
    let stranded = SiteLink { keeper, interruption, ..SiteLink::default() };
    let of_node = Some(Kind::NodeDown);
    assert_eq!(
        leads([None; 2], stranded, &[NodeState::Up, NodeState::Up, NodeState::Down]),
        [(Kind::NodeDown, None), (Kind::MajorityAtRisk, of_node), (Kind::SiteAway, of_node)]
    );
}

#[test]
fn another_device_at_a_cameras_address_is_a_problem_also_after_a_heartbeat() {
    let mut sent = StreamFindings::default();
    sent.flaws.other_device = Some(crate::status::OtherDevice {
        expected: "Acme A1".into(),
        found: "Acme B2".into(),
        moved_to: None,
    });
    let findings = StreamFindings::from(&wire::proto::StreamFindings::from(sent.clone()));
    assert_eq!(findings, sent);
    let stream = ReportedStream { stream: "door/main".to_owned(), findings, ..ReportedStream::default() };
    let link = SiteLink { connected: true, cameras: vec![stream], ..SiteLink::default() };
    let found = problems(HubStatus { sites: [("shop-1".to_owned(), link)].into(), ..HubStatus::default() });
    let problem = found.into_iter().find(|one| one.kind == Kind::CameraDeviceChanged).unwrap();
    assert_eq!(problem.camera.as_deref(), Some("door"));
    assert!(problem.message.ends_with("run `holdfast camera accept shop-1 door B2`"), "{}", problem.message);
}
