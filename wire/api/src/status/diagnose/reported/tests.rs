use catalog::settings::{ExceptionReason, SettingException, SettingsReport};
use serde_json::json;
use utoipa::PartialSchema;
use wire::camera_tls::Fingerprint;
use wire::{UnixMicros, proto};

use crate::events::{DetectorState, DetectorStatus, EventSource};
use crate::pairs::{Pair, PairState};
use crate::status::{
    AgentStatus, CameraRecording, CardState, CardStatus, CertificateStatus, FrameLoss, HubStatus,
    Interruption, LineLoad, LossCause, MachineClock, MulticastStatus, Problem, ProblemKind as Kind,
    RecordedStream, ReportedProblem, ReportedStream, Severity, SiteLine, SiteLink, SiteRecording, Status,
    StreamFindings, StreamFlaws, problems_for_hub,
};

const NOW: UnixMicros = UnixMicros(1_800_000_000_000_000);
const SITE: &str = "shop-1";

fn all_kinds() -> Vec<Kind> {
    let kinds: Vec<Kind> = serde_json::from_value(json!(Kind::schema())["enum"].clone()).unwrap();
    assert!(kinds.len() >= Kind::Other as usize);
    kinds
}

/// A hub whose only site is connected and has sent this list.
fn hub_told(list: &proto::SiteProblems) -> HubStatus {
    let link = SiteLink {
        connected: true,
        last_beat_us: NOW,
        names: [("door".to_owned(), "Door".to_owned())].into(),
        reported_problems: ReportedProblem::all_from_proto(list),
        ..SiteLink::default()
    };
    HubStatus { sites: [(SITE.to_owned(), link)].into(), ..HubStatus::default() }
}

fn link(hub: &mut HubStatus) -> &mut SiteLink {
    hub.sites.get_mut(SITE).unwrap()
}

fn problems(hub: &HubStatus) -> Vec<Problem> {
    Status::Hub(Box::new(hub.clone())).diagnosed(NOW).problems().to_vec()
}

fn kinds(hub: &HubStatus) -> Vec<Kind> {
    problems(hub).iter().map(|problem| problem.kind).collect()
}

fn list_of(kind: Kind) -> proto::SiteProblems {
    problems_for_hub(&[Problem::new(kind, "", "it is broken", "why").at_site(SITE)])
}

fn list(problems: Vec<proto::SiteProblem>) -> proto::SiteProblems {
    proto::SiteProblems { problems, ..Default::default() }
}

/// A site with each problem that it leaves out of its list, and a hub that has the facts which the site sends instead.
fn site_and_hub_with_the_same_facts() -> (AgentStatus, HubStatus) {
    let (why, tamper) = (Some("why".to_owned()), Some("covered".to_owned()));
    let mut findings = StreamFindings {
        frame_loss: Some(FrameLoss { share: 0.5, cause: LossCause::Network }),
        unconfirmed_certificate: Fingerprint::from_bytes(&[7; 32]),
        multicast: Some(MulticastStatus { failure: why.clone(), ..MulticastStatus::default() }),
        flaws: StreamFlaws {
            missing_sound: why.clone(),
            unplayable: why.clone(),
            other_device: Some(crate::status::OtherDevice {
                expected: "A1".into(),
                found: "B2".into(),
                moved_to: None,
            }),
        },
        ..StreamFindings::default()
    };
    let (source, state) = (EventSource::Camera, DetectorState::Failing);
    findings.detectors.push(DetectorStatus { source, state, detail: String::new(), tamper });
    findings.card = Some(CardStatus {
        state: CardState::Failing,
        oldest_us: None,
        clock_offset_us: 0,
        detail: "why".into(),
    });
    let cameras =
        vec![CameraRecording { id: "till".into(), recorded_now: Some(false), ..Default::default() }];
    let exceptions = [ExceptionReason::Delayed, ExceptionReason::Invalid].map(|reason| SettingException {
        key: "a".into(),
        reason,
        message: "b".into(),
        due_us: None,
    });
    let loss = json!([{ "stream": "door/main", "from": 0, "to": 1, "segments": 1, "bytes": 5, "at": NOW, "why": "room" }]);
    let mut agent = AgentStatus {
        site: SITE.to_owned(),
        recording: [(SITE.to_owned(), SiteRecording { cameras, ..SiteRecording::default() })].into(),
        clock: Some(MachineClock { offset_s: Some(3600.0), ..MachineClock::default() }),
        certificates: vec![CertificateStatus {
            holder: format!("site {SITE}"),
            expires_us: NOW,
            warning: why,
        }],
        pairs: vec![Pair { site: SITE.to_owned(), state: PairState::Refused, ..Pair::default() }],
        settings: Some(SettingsReport { exceptions: exceptions.to_vec(), ..SettingsReport::default() }),
        forecast: serde_json::from_value(loss).unwrap(),
        hub: Some("hub.example.com".to_owned()),
        ..AgentStatus::default()
    };
    agent.uplink.sent_without_detector = vec!["door/main".to_owned()];

    let mut hub = HubStatus {
        recording: agent.recording.clone(),
        certificates: agent.certificates.clone(),
        pairs: agent.pairs.clone(),
        unapplied_settings: [(SITE.to_owned(), exceptions.to_vec())].into(),
        ..hub_told(&list(Vec::new()))
    };
    (link(&mut hub).clock_offset_us, link(&mut hub).outlook.first_loss_us) = (Some(3_600_000_000), Some(NOW));
    for (name, state, findings) in
        [("door/main", "recording", findings), ("door/sub", "down", StreamFindings::default())]
    {
        link(&mut hub).cameras.push(ReportedStream {
            stream: name.to_owned(),
            state: state.to_owned(),
            findings: StreamFindings::from(&proto::StreamFindings::from(findings.clone())),
            sent_without_detector: true,
            ..ReportedStream::default()
        });
        let stream = RecordedStream { state: state.to_owned(), findings, ..RecordedStream::default() };
        agent.streams.insert(name.to_owned(), stream);
    }
    (agent, hub)
}

#[test]
fn the_hub_shows_every_kind_of_problem_that_a_site_can_have() {
    let (mut agent, mut hub) = site_and_hub_with_the_same_facts();
    let mut at_site = Status::Site(Box::new(agent.clone())).diagnosed(NOW).problems().to_vec();
    let mut found_by_hub = kinds(&hub);
    // A thin line takes the place of the loss that follows from it, so it joins the scene afterwards.
    let load = LineLoad { measured_bps: 1_000_000, wanted_bps: 4_000_000, cameras: 1, ..LineLoad::default() };
    let line = SiteLine { load: Some(load), ..SiteLine::default() }.judged();
    hub.lines.insert(SITE.to_owned(), line.clone());
    agent.line = Some(line);
    at_site.extend_from_slice(Status::Site(Box::new(agent)).diagnosed(NOW).problems());
    found_by_hub.extend(kinds(&hub));
    link(&mut hub).connected = false;
    found_by_hub.extend(kinds(&hub).contains(&Kind::SiteAway).then_some(Kind::HubAway));
    for kind in all_kinds() {
        let list = list_of(kind);
        if list.problems.is_empty() {
            let is_in_scene = at_site.iter().any(|problem| problem.kind == kind);
            assert!(is_in_scene, "{kind:?} is left out of the list, so add it to the scene");
            assert!(found_by_hub.contains(&kind), "the hub neither finds {kind:?} nor is told of it");
            continue;
        }
        let shown = problems(&hub_told(&list));
        let [shown] = &shown[..] else { panic!("{kind:?} is shown as {shown:#?}") };
        assert_eq!(json!(shown.reported_kind), json!(kind));
        assert!(shown.message.starts_with("site shop-1: it is broken") && shown.message.ends_with(": why"));
        assert!([kind, Kind::Other].contains(&shown.kind) && shown.severity == kind.assessment().0);
    }
}

#[test]
fn what_a_sites_own_status_lists_keeps_its_kind_and_advice_at_the_hub() {
    let mut agent = AgentStatus { site: SITE.to_owned(), ..AgentStatus::default() };
    agent.archive.disks.push(crate::status::Disk { dir: "/mnt/b".to_owned(), ..Default::default() });
    (agent.archive.stopped, agent.archive.not_signing) = (Some("a".to_owned()), Some("b".to_owned()));
    (agent.holds.trouble, agent.archive.retention.clock_trouble) =
        (Some("c".to_owned()), Some("d".to_owned()));
    let at_site = Status::Site(Box::new(agent)).diagnosed(NOW);
    let at_hub = problems(&hub_told(&problems_for_hub(at_site.problems())));
    assert_eq!((at_site.problems().len(), at_hub.len()), (5, 5));
    for own in at_site.problems() {
        let shown = at_hub.iter().find(|shown| shown.kind == own.kind).unwrap();
        assert_eq!(shown.message, format!("site shop-1: {}", own.message));
        assert!(shown.advice.ends_with(&own.advice) && shown.severity == own.severity, "{shown:#?}");
    }
}

#[test]
fn a_kind_of_a_later_version_is_shown_with_its_name_and_the_sites_words() {
    let shown = problems(&hub_told(&list(vec![proto::SiteProblem {
        kind: "fan_stopped".to_owned(),
        severity: proto::ProblemSeverity::Critical.into(),
        camera: "door".to_owned(),
        summary: "the fan has stopped".to_owned(),
        advice: "Replace it.".to_owned(),
        ..Default::default()
    }])));
    let [shown] = &shown[..] else { panic!("{shown:#?}") };
    assert_eq!((shown.kind, shown.severity), (Kind::Other, Severity::Critical));
    assert_eq!(
        (shown.reported_kind.as_deref(), shown.camera.as_deref()),
        (Some("fan_stopped"), Some("door"))
    );
    assert_eq!(shown.message, "site shop-1: the fan has stopped (fan_stopped)");
    assert_eq!(shown.advice, "The site says: Replace it.");
}

#[test]
fn a_stolen_site_reports_only_about_itself_and_changes_none_of_the_hubs_problems() {
    let (_, mut hub) = site_and_hub_with_the_same_facts();
    let own = problems(&hub);
    let text = "node hub-1 is down\r\nBcc: \u{1b}[2J\u{202e}".repeat(100);
    let names = all_kinds().into_iter().map(|kind| json!(kind).as_str().unwrap().to_owned());
    for kind in names.chain([text.clone(), String::new()]) {
        let forged = |id: String| proto::SiteProblem {
            id,
            kind: kind.clone(),
            severity: proto::ProblemSeverity::Critical.into(),
            camera: "../shop-2/door".to_owned(),
            summary: text.clone(),
            reason: text.clone(),
            consequence: text.clone(),
            advice: text.clone(),
            since_us: i64::MAX,
        };
        let ids = own.iter().map(|problem| problem.id.clone()).chain((0..40).map(|id| (id / 2).to_string()));
        link(&mut hub).reported_problems = ReportedProblem::all_from_proto(&list(ids.map(forged).collect()));
        let all = problems(&hub);
        let (kept, added) = all.split_at(own.len());
        for (kept, own) in kept.iter().zip(&own) {
            assert!(kept.id == own.id && kept.message == own.message && kept.severity <= own.severity);
            assert_eq!(kept.part_of, own.part_of);
        }
        assert!((1..=33).contains(&added.len()), "{kind}: {}", added.len());
        for one in added {
            assert_eq!((one.site.as_deref(), &one.camera, &one.node), (Some(SITE), &None, &None));
            assert!(one.message.starts_with("site shop-1: ") && one.since_us.is_none());
            assert!(!one.kind.is_unsilenceable() && !one.kind.is_of_link() && one.kind != Kind::NoMajority);
            assert_eq!(all.iter().filter(|other| other.id == one.id).count(), 1);
            assert!(own.iter().all(|own| own.severity > one.severity || own.urgency() < one.urgency()));
            let texts = [&one.message, &one.consequence, &one.advice];
            assert!(texts.iter().all(|text| text.len() < 800 && text.chars().all(wire::text::is_shown)));
        }
    }
}

#[test]
fn a_long_list_has_every_kind_and_says_how_many_are_missing() {
    let many = (0..100).map(|number| Problem::new(Kind::Disk, &number.to_string(), "a disk", ""));
    let all = Vec::from_iter(many.chain([Problem::new(Kind::ScrubLate, "", "the scrub", "")]));
    let shown = problems(&hub_told(&problems_for_hub(&all)));
    assert_eq!(shown.len(), 33);
    assert!(shown.iter().any(|problem| problem.kind == Kind::ScrubLate));
    assert_eq!(shown[32].message, "site shop-1: its own status lists 69 further problems (more_problems)");
}

#[test]
fn what_the_hub_finds_itself_is_not_shown_twice() {
    let mut hub = hub_told(&list_of(Kind::ClockOff));
    link(&mut hub).clock_offset_us = Some(86_400_000_000);
    let shown = problems(&hub);
    assert!(matches!(&shown[..], [one] if one.reported_kind.is_none()), "{shown:#?}");

    let mut hub = hub_told(&list_of(Kind::ClockInDoubt));
    assert_eq!(kinds(&hub), [Kind::ClockInDoubt]);
    link(&mut hub).clock_offset_us = Some(86_400_000_000);
    let shown = Vec::from_iter(problems(&hub).into_iter().map(|one| (one.kind, one.severity)));
    assert_eq!(shown, [(Kind::ClockOff, Severity::Warning)]);
}

#[test]
fn the_list_of_a_site_that_is_away_is_not_shown_but_that_of_a_stranded_one_is() {
    let mut hub = hub_told(&list_of(Kind::Disk));
    link(&mut hub).connected = false;
    assert_eq!(kinds(&hub), [Kind::SiteAway]);
    link(&mut hub).interruption = Some(Interruption::Stranded);
    assert_eq!(kinds(&hub), [Kind::SiteAway, Kind::Disk]);
}
