use catalog::settings::PartnerSettings;
use wire::proto::{
    ColocatedCamera, ColocatedSiteReport, LeftOutCamera, LeftOutCause, PartnerOffer, RecordingState,
    StreamBeat,
};
use wire::{SiteId, UnixMicros};

use super::{Pair, PairFacts, PairState, PairTrouble, PairedCameraState as State};
use crate::status::{
    AgentStatus, CameraRecording, HubStatus, Problem, ProblemKind as Kind, SiteRecording, Status,
};

fn settings() -> PartnerSettings {
    PartnerSettings::new(SiteId::new("shop-b").unwrap())
}

fn report(cameras: &[(&str, RecordingState)], left_out: &[(&str, LeftOutCause)]) -> ColocatedSiteReport {
    let camera = |&(id, state): &(&str, RecordingState)| ColocatedCamera {
        id: id.to_owned(),
        recorder: Some(StreamBeat {
            state: state.into(),
            detail: "no answer".to_owned(),
            ..Default::default()
        }),
        ..Default::default()
    };
    let left = |&(id, cause): &(&str, LeftOutCause)| LeftOutCamera { id: id.to_owned(), cause: cause.into() };
    ColocatedSiteReport {
        is_partner: true,
        cameras: cameras.iter().map(camera).collect(),
        left_out: left_out.iter().map(left).collect(),
        ..Default::default()
    }
}

fn facts<'a>(
    settings: &'a PartnerSettings,
    at_site: &[(&str, Option<bool>)],
    report: Option<&'a ColocatedSiteReport>,
) -> PairFacts<'a> {
    let at_site = at_site.iter().map(|&(id, is_recorded)| (id.to_owned(), is_recorded)).collect();
    PairFacts { site: "shop-a", settings, at_site, offer: None, report }
}

fn states(pair: &Pair) -> Vec<State> {
    pair.cameras.iter().map(|camera| camera.state).collect()
}

fn problems(status: Status) -> Vec<Problem> {
    status.diagnosed(UnixMicros(1)).problems().to_vec()
}

fn hub(pair: Pair) -> HubStatus {
    HubStatus { pairs: vec![pair], ..HubStatus::default() }
}

#[test]
fn each_camera_is_judged_by_both_machines() {
    use RecordingState::{Down, Recording};
    let report = report(
        &[("a", Recording), ("b", Recording), ("c", Down), ("d", Down), ("e", Recording)],
        &[
            ("f", LeftOutCause::Unmatched),
            ("g", LeftOutCause::Unmatched),
            ("h", LeftOutCause::BeyondCapacity),
        ],
    );
    let (yes, no) = (Some(true), Some(false));
    let at_site =
        [("a", yes), ("b", no), ("c", yes), ("d", no), ("e", None), ("f", yes), ("g", yes), ("h", yes)];
    let pair = facts(&settings(), &at_site, Some(&report)).assess();
    let expected = [
        State::Protected,
        State::DisconnectedAtSite,
        State::DisconnectedAtPartner,
        State::DisconnectedAtBoth,
        State::Unknown,
        State::Unmatched,
        State::Unmatched,
        State::BeyondCapacity,
    ];
    assert_eq!((states(&pair), pair.state), (expected.to_vec(), PairState::Incomplete));
    let found = problems(Status::Hub(Box::new(hub(pair))));
    assert_eq!(
        Vec::from_iter(found.iter().map(|problem| problem.message.as_str())),
        [
            "partner shop-b doesn't record cameras f, g of site shop-a: unmatched",
            "partner shop-b doesn't record camera h of site shop-a: beyond the partner's capacity",
            "partner shop-b doesn't record camera c of site shop-a: disconnected at the partner (no answer)",
        ]
    );
    assert!(found[0].advice.contains("pair.share_with") && found[0].id != found[1].id);
}

#[test]
fn only_chosen_cameras_count_and_one_that_is_gone_is_named() {
    let (report, at_site) =
        (report(&[("a", RecordingState::Recording)], &[]), [("a", Some(true)), ("b", None)]);
    let assess = |chosen: &[&str]| {
        let cameras = Some(chosen.iter().map(|id| id.to_string()).collect());
        facts(&PartnerSettings { cameras, ..settings() }, &at_site, Some(&report)).assess()
    };
    assert_eq!(assess(&["a"]).state, PairState::Protected);
    assert!(problems(Status::Hub(Box::new(hub(assess(&["a"]))))).is_empty());
    assert_eq!(states(&assess(&["a", "z"])), [State::Protected, State::NoSuchCamera]);
}

#[test]
fn a_silent_partner_is_a_problem_at_the_hub_which_should_hear_it() {
    let as_host =
        ColocatedSiteReport { is_partner: false, ..report(&[("a", RecordingState::Recording)], &[]) };
    for report in [None, Some(&as_host)] {
        let pair = facts(&settings(), &[("a", Some(true))], report).assess();
        assert_eq!(pair.state, PairState::Unknown);
        let agent = AgentStatus { pairs: vec![pair.clone()], ..AgentStatus::default() };
        assert!(problems(Status::Site(Box::new(agent))).is_empty());
        assert_eq!(problems(Status::Hub(Box::new(hub(pair))))[0].kind, Kind::PairDoesNotProtect);
    }
}

#[test]
fn a_refusal_counts_only_for_the_present_partner() {
    let state = |partner: &str| {
        let refusal = "its key has changed".to_owned();
        let offer = PartnerOffer { partner: partner.to_owned(), refusal, ..Default::default() };
        PairFacts { offer: Some(&offer), ..facts(&settings(), &[("a", Some(true))], None) }.assess().state
    };
    assert_eq!([state("shop-b"), state("shop-c")], [PairState::Refused, PairState::Unknown]);
}

#[test]
fn footage_is_not_called_missing_while_the_partner_records_it() {
    let report = report(&[("a", RecordingState::Recording), ("b", RecordingState::Down)], &[]);
    let mut hub = hub(facts(&settings(), &[("a", Some(false)), ("b", Some(false))], Some(&report)).assess());
    let dead =
        |id: &str| CameraRecording { id: id.to_owned(), recorded_now: Some(false), ..Default::default() };
    let recording = SiteRecording { cameras: vec![dead("a"), dead("b")], ..SiteRecording::default() };
    hub.recording.insert("shop-a".to_owned(), recording);
    let kinds = Vec::from_iter(problems(Status::Hub(Box::new(hub))).iter().map(|problem| problem.kind));
    assert_eq!(kinds, [Kind::OnlyPartnerRecords, Kind::NotRecorded]);
}

#[test]
fn a_partner_that_records_but_cannot_deliver_or_lacks_the_holds_does_not_protect() {
    let report = report(&[("a", RecordingState::Recording)], &[]);
    let mut pair = facts(&settings(), &[("a", Some(true))], Some(&report)).assess();
    for trouble in
        [PairTrouble::CopyDoesNotArrive, PairTrouble::HoldsUnconfirmed, PairTrouble::CopyDoesNotArrive]
    {
        pair.add_trouble(trouble);
        assert_eq!(pair.state, PairState::Incomplete);
    }
    let found = problems(Status::Hub(Box::new(hub(pair))));
    assert_eq!(Vec::from_iter(found.iter().map(|problem| problem.kind)), [Kind::PairDoesNotProtect; 2]);
    for text in ["can't deliver its copy", "hasn't confirmed the holds"] {
        assert!(found.iter().any(|problem| problem.message.contains(text)), "{found:?}");
    }
    assert_ne!(found[0].id, found[1].id);
}
