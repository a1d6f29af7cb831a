//! Edges, places, ramps, evidence, and what one host does.

use crate::authority::{AuthorityStage, AuthorityState, StandbyMode};
use std::collections::{BTreeMap, BTreeSet};

use super::streams::standby_readiness;
use super::*;
use crate::authority::{TRANSITIONS, apply_state_transition};
use crate::control::{
    BitsPerSecond, CameraHandoverState, CameraSpec, ControlCommand, HostKind, IneligibleReason,
    RecordingLoad, RoundOutcome, RoundVerdict, SiteSpec, StandbyTier, TakeoverReason,
};
use crate::epoch::Epoch;
use crate::evidence::CameraProbeResult;
use crate::fixtures::{
    Log, MEGABIT, answers, camera, camera_spec, home, host_spec, hub, ms, quiet, room_for, secs, site,
    site_spec, wan,
};
use crate::ids::{CameraId, HostId, NodeId};
use crate::time::BootInstant;

fn lives() -> [AuthorityState; 6] {
    let (epoch, host) = (Epoch::default(), hub(1));
    [
        AuthorityState::Home,
        AuthorityState::Suspect,
        AuthorityState::Standby { epoch, host: host.clone(), mode: StandbyMode::Armed },
        AuthorityState::Standby { epoch, host: host.clone(), mode: StandbyMode::Recording },
        AuthorityState::Healing { epoch, host: host.clone() },
        AuthorityState::Failback { epoch, host },
    ]
}

#[test]
fn only_listed_transitions_are_allowed() {
    for (from, to) in lives().iter().flat_map(|from| lives().map(|to| (from.clone(), to))) {
        let mut life = from.clone();
        let edge = (from.stage(), to.stage());
        match apply_state_transition(&mut life, to.clone()) {
            Ok(was) => assert!(TRANSITIONS.contains(&edge) && was == from && life == to),
            Err(no) => assert!(!TRANSITIONS.contains(&edge) && (no.from, no.to) == edge && life == from),
        }
    }
}

#[test]
fn authority_is_delegated_only_in_recording_healing_and_failback() {
    let away: Vec<AuthorityStage> =
        lives().iter().filter(|life| life.delegated_to().is_some()).map(AuthorityState::stage).collect();
    assert_eq!(away, [AuthorityStage::Recording, AuthorityStage::Healing, AuthorityStage::Failback]);
}

#[test]
fn delegated_authority_returns_only_through_failback() {
    for (from, _) in TRANSITIONS.iter().filter(|(_, to)| *to == AuthorityStage::Home) {
        assert!(
            [AuthorityStage::Suspect, AuthorityStage::Armed, AuthorityStage::Failback].contains(from),
            "{from:?}"
        );
    }
}

fn need(n: u64, priority: u8, cameras: u32) -> PlacementRequest {
    PlacementRequest {
        site: site(n),
        priority,
        load: room_for(cameras),
        prefer: Vec::new(),
        current: None,
        backup_prober: None,
        avoid_domain: None,
        how: crate::control::RoomUse::Waiting,
        candidates: candidates(&[]),
        colocated: BTreeSet::new(),
    }
}

fn candidates(draining: &[u64]) -> BTreeMap<HostId, Option<IneligibleReason>> {
    (1..=3).map(|n| (hub(n), draining.contains(&n).then_some(IneligibleReason::Draining))).collect()
}

fn hosts(rooms: &[(u64, u32, &str)]) -> BTreeMap<HostId, HostCapacity> {
    let room = |(n, cameras, domain): &(u64, u32, &str)| {
        (
            hub(*n),
            HostCapacity {
                room: crate::control::StandbyRoom::new(room_for(*cameras), None),
                domain: (*domain).to_owned(),
            },
        )
    };
    rooms.iter().map(room).collect()
}

#[test]
fn the_higher_priority_site_is_placed_and_the_other_gets_a_reason() {
    let hosts = hosts(&[(1, 4, "a"), (2, 2, "b")]);
    let placement =
        place(&[need(1, 1, 3), PlacementRequest { candidates: candidates(&[2]), ..need(2, 9, 3) }], &hosts);
    assert_eq!(placement.placed, BTreeMap::from([(site(2), hub(1))]));
    let reasons =
        BTreeMap::from([(hub(1), IneligibleReason::NoCapacity), (hub(2), IneligibleReason::NoCapacity)]);
    assert_eq!(placement.unplaced, BTreeMap::from([(site(1), PlacementFailure { reasons })]));
}

#[test]
fn a_colocated_host_ranks_last_unless_preferred() {
    let hosts = hosts(&[(1, 9, "a"), (2, 9, "b"), (3, 1, "c")]);
    let with = |prefer: Vec<HostId>, current, cameras| {
        let colocated = BTreeSet::from([hub(1)]);
        place(&[PlacementRequest { prefer, current, colocated, ..need(1, 1, cameras) }], &hosts).placed
            [&site(1)]
            .clone()
    };
    assert_eq!(with(Vec::new(), None, 1), hub(2));
    assert_eq!(with(Vec::new(), Some(hub(1)), 1), hub(2), "also if it has the place");
    assert_eq!(with(vec![hub(1)], Some(hub(2)), 1), hub(1));
    let need = PlacementRequest {
        colocated: BTreeSet::from([hub(1)]),
        candidates: candidates(&[2]),
        ..need(1, 1, 5)
    };
    assert_eq!(place(&[need], &hosts).placed[&site(1)], hub(1), "nobody else has room");
}

#[test]
fn hosts_rank_by_failure_domain_then_preference_then_current_placement() {
    let hosts = hosts(&[(1, 9, "same"), (2, 9, "other"), (3, 9, "third")]);
    let with = |prefer: Vec<HostId>, current| {
        let need = PlacementRequest { prefer, current, avoid_domain: Some("same".into()), ..need(1, 1, 1) };
        place(&[need], &hosts).placed[&site(1)].clone()
    };
    assert_eq!(with(vec![hub(1), hub(3)], None), hub(3));
    assert_eq!(with(vec![hub(3)], Some(hub(2))), hub(3));
    assert_eq!(with(Vec::new(), Some(hub(3))), hub(3), "what stays needs no move");
}

#[test]
fn without_hosts_every_site_gets_a_reason() {
    let placement = place(&[need(1, 1, 1)], &BTreeMap::new());
    assert_eq!(placement.unplaced, BTreeMap::from([(site(1), PlacementFailure::default())]));
}

proptest::proptest! {
    #[test]
    fn placement_respects_capacity_and_accounts_for_every_site(
        needs in proptest::collection::vec((0..5u8, 0..6u32), 0..20),
        rooms in proptest::collection::vec(0..12u32, 0..4),
    ) {
        let needs: Vec<PlacementRequest> = (1..).zip(&needs).map(|(n, (priority, cameras))| need(n, *priority, *cameras)).collect();
        let rooms: Vec<(u64, u32, &str)> = (1..).zip(&rooms).map(|(n, room)| (n, *room, "d")).collect();
        let hosts = hosts(&rooms);
        let placement = place(&needs, &hosts);
        for need in &needs {
            proptest::prop_assert!(placement.placed.contains_key(&need.site) != placement.unplaced.contains_key(&need.site));
        }
        for (host, spec) in &hosts {
            let here = needs.iter().filter(|need| placement.placed.get(&need.site) == Some(host));
            let load = here.fold(Default::default(), |sum: crate::control::RecordingLoad, need| sum + need.load);
            proptest::prop_assert!(spec.room.can_record(load));
        }
    }

    #[test]
    fn selected_streams_fit_the_uplink_budget(
        cameras in proptest::collection::vec((0..4u8, 1..9u64, proptest::option::of(1..9u64), proptest::bool::ANY), 0..12),
        budget in 0..40u64,
    ) {
        let spec = |(priority, main, sub, _): &(u8, u64, Option<u64>, bool)| CameraSpec {
            priority: *priority,
            main_rate: BitsPerSecond(*main),
            sub_rate: sub.map(BitsPerSecond),
            single_session: false,
        };
        let specs: BTreeMap<CameraId, CameraSpec> =
            (1..).zip(&cameras).map(|(c, camera_of)| (camera(&site(1), c), spec(camera_of))).collect();
        let answering = (1..).zip(&cameras).filter(|(_, camera_of)| camera_of.3);
        let answering = answering.map(|(c, _)| (camera(&site(1), c), CameraProbeResult::Free)).collect();
        let selection = select_streams(&specs, &answering, BitsPerSecond(budget));
        let spent: u64 = selection.selected.iter().map(|(camera, stream)| super::streams::stream_rate(&specs[camera], *stream)).sum();
        proptest::prop_assert!(spent <= budget);
        let listed: BTreeSet<&CameraId> = selection.selected.iter().map(|(camera, _)| camera).chain(selection.not_selected.keys()).collect();
        proptest::prop_assert_eq!(listed.len(), specs.len());
    }
}

fn cameras(n: u64) -> BTreeMap<CameraId, CameraSpec> {
    (1..=n).map(|c| (camera(&site(1), c), camera_spec())).collect()
}

fn answering(n: u64) -> BTreeMap<CameraId, CameraProbeResult> {
    (1..=n).map(|c| (camera(&site(1), c), CameraProbeResult::Free)).collect()
}

#[test]
fn all_cameras_get_the_sub_stream_before_any_gets_the_main_stream() {
    // Three cameras of 4 and 0.5 Mbit/s on 5.5 Mbit/s: one in full, by priority, and two small ones.
    let mut specs = cameras(4);
    specs.get_mut(&camera(&site(1), 3)).unwrap().priority = 7;
    let selection = select_streams(&specs, &answering(3), BitsPerSecond(11 * MEGABIT / 2));
    let chosen: Vec<_> = selection.selected.into_iter().collect();
    let expected = [(3, StreamRole::Main), (1, StreamRole::Sub), (2, StreamRole::Sub)];
    assert_eq!(chosen, expected.map(|(c, stream)| (camera(&site(1), c), stream)));
    assert_eq!(selection.not_selected, BTreeMap::from([(camera(&site(1), 4), UnprotectedReason::NoAnswer)]));
}

#[test]
fn protection_is_reported_before_any_failure() {
    let mut seen = answering(3);
    seen.insert(camera(&site(1), 2), CameraProbeResult::Busy);
    let budget = RecordingLoad { streams: 4, rate: BitsPerSecond(5 * MEGABIT) };
    let worked = |_: &CameraId, _| Some(StreamTestOutcome::Succeeded);
    let protection_of = standby_readiness(&cameras(5), &seen, budget, worked);
    let of = |c| protection_of[&camera(&site(1), c)];
    assert_eq!(
        (of(1), of(2), of(3)),
        (StandbyReadiness::Protected, StandbyReadiness::NoSpareSession, StandbyReadiness::SubStreamOnly)
    );
    assert_eq!(of(4), StandbyReadiness::Unprotected(UnprotectedReason::NoAnswer));
    let protection_of = standby_readiness(&cameras(5), &seen, RecordingLoad { streams: 2, ..budget }, worked);
    assert_eq!(
        protection_of[&camera(&site(1), 3)],
        StandbyReadiness::Unprotected(UnprotectedReason::TooManyCameras)
    );
}

#[test]
fn protection_requires_a_successful_probe() {
    let refused = StandbyReadiness::Unprotected(UnprotectedReason::LogInRefused);
    let unlimited = RecordingLoad { streams: u32::MAX, rate: BitsPerSecond(u64::MAX) };
    for (trial, expected) in [
        (None, StandbyReadiness::NotTried),
        (Some(StreamTestOutcome::Succeeded), StandbyReadiness::Protected),
        (Some(StreamTestOutcome::NoSession), StandbyReadiness::NoSpareSession),
        (Some(StreamTestOutcome::Failed(UnprotectedReason::LogInRefused)), refused),
    ] {
        let protection_of = standby_readiness(&cameras(1), &answering(1), unlimited, |_, _| trial);
        assert_eq!(protection_of[&camera(&site(1), 1)], expected, "{trial:?}");
    }
    let protection_of =
        standby_readiness(&cameras(1), &answering(0), unlimited, |_, _| Some(StreamTestOutcome::Succeeded));
    assert_eq!(
        protection_of[&camera(&site(1), 1)],
        StandbyReadiness::Unprotected(UnprotectedReason::NoAnswer),
        "it is gone since"
    );
}

#[test]
fn a_broken_path_is_detected_within_one_probe_interval_and_timeout() {
    let mut prober = CameraReachability::new(site(1), hub(1), wan(), secs(1));
    let at = |tenths: u64| BootInstant(tenths * 100_000);
    assert_eq!(prober.report(at(0)).path_up_for, None);
    for tenths in [0, 5, 10, 15, 20] {
        prober.handle_answer(at(tenths), &camera(&site(1), 1), Some(CameraProbeResult::Busy));
    }
    let report = prober.report(at(24));
    assert_eq!((report.path_up_for, report.age), (Some(secs(2)), ms(400)));
    assert_eq!(prober.report(at(31)).path_up_for, None, "1.1 s without any answer");
    prober.handle_answer(at(35), &camera(&site(1), 1), Some(CameraProbeResult::Busy));
    assert_eq!(prober.report(at(35)).path_up_for, Some(ms(0)), "and counts anew");
    prober.handle_answer(at(40), &camera(&site(1), 1), None);
    assert!(!prober.report(at(40)).any_camera_answers(), "the path holds, and no camera answers");
}

/// Hub-1's runner for site 1, following a log.
struct Hub {
    log: Log,
    runner: StandbyRunner,
    now: BootInstant,
    seen: BTreeMap<CameraId, CameraProbeResult>,
}

impl Hub {
    fn new(log: Log) -> Self {
        let runner = StandbyRunner::new(site(1), hub(1), StandbyRunnerSettings::default());
        let mut hub = Self { log, runner, now: BootInstant(0), seen: answering(2) };
        hub.follow();
        hub
    }

    fn follow(&mut self) -> Vec<StandbyAction> {
        self.runner.handle_state(&self.log.state)
    }

    fn must(&mut self, command: ControlCommand) -> Vec<StandbyAction> {
        self.log.must(command);
        self.follow()
    }

    /// All that is begun when there is time enough.
    fn begin(&mut self) -> Vec<StandbyAction> {
        let mut acts = Vec::new();
        for _ in 0..20 {
            self.now = self.now + ms(50);
            acts.extend(self.runner.next(self.now, &self.seen));
        }
        acts
    }

    fn round(&mut self) -> crate::epoch::VoteRound {
        self.must(ControlCommand::OpenRound { site: site(1), holder: home(1), answers: None });
        self.log.state.site(&site(1)).unwrap().round.as_ref().unwrap().round
    }

    fn activate(&mut self) -> Vec<StandbyAction> {
        let (round, expected) = (self.round(), self.log.epoch(1));
        for voter in [1, 2] {
            self.must(ControlCommand::VoteSilent {
                site: site(1),
                round,
                voter: NodeId(voter),
                quiet: quiet(),
            });
        }
        let finding = RoundOutcome::RecorderLost { answers: answers(1, hub(1)) };
        self.must(ControlCommand::Verdict(RoundVerdict {
            site: site(1),
            round,
            expected,
            proposer: NodeId(1),
            finding,
        }))
    }

    fn give_back(&mut self) -> Vec<StandbyAction> {
        let expected = self.log.epoch(1);
        self.must(ControlCommand::MarkHealing { site: site(1), expected });
        self.must(ControlCommand::BeginFailback { site: site(1), expected, by: None })
    }
}

fn record(c: u64) -> StandbyAction {
    StandbyAction::Record { camera: camera(&site(1), c), stream: StreamRole::Main }
}

fn stop(c: u64, hand_over: bool) -> StandbyAction {
    StandbyAction::Stop { camera: camera(&site(1), c), hand_over }
}

#[test]
fn cameras_are_prepared_on_suspicion_and_started_one_by_one_on_takeover() {
    let mut hub = Hub::new(Log::fleet(1));
    assert_eq!(hub.begin(), []);
    hub.round();
    assert_eq!(hub.begin(), [1, 2].map(|c| StandbyAction::Prepare(camera(&site(1), c))));
    let mut hub = Hub::new(Log::fleet(1));
    let epoch = hub.log.epoch(1).next();
    assert_eq!(hub.activate(), [StandbyAction::Authority(Some(epoch))]);
    assert_eq!(hub.runner.next(hub.now, &hub.seen), Some(record(1)));
    assert_eq!(hub.runner.next(hub.now, &hub.seen), None, "not all at once");
    assert_eq!(hub.begin(), [record(2)]);
}

#[test]
fn prepared_cameras_are_released_when_the_recorder_is_heard() {
    let mut hub = Hub::new(Log::fleet(1));
    let round = hub.round();
    hub.begin();
    let path = wan();
    let acts = hub.must(ControlCommand::VoteHeard { site: site(1), round, voter: NodeId(3), path });
    assert_eq!(acts, [stop(1, false), stop(2, false)]);
}

#[test]
fn a_site_heartbeat_briefly_pauses_camera_startup() {
    let mut hub = Hub::new(Log::fleet(1));
    hub.activate();
    assert_eq!(hub.runner.next(hub.now, &hub.seen), Some(record(1)));
    hub.runner.handle_site_recorder_heartbeat(hub.now);
    assert_eq!(hub.begin(), [], "a second with a beat");
    assert_eq!(hub.begin(), [record(2)]);
}

#[test]
fn recording_starts_for_late_cameras_and_restarts_after_it_ends() {
    let mut hub = Hub::new(Log::fleet(1));
    hub.seen = answering(1);
    hub.activate();
    assert_eq!(hub.begin(), [record(1)]);
    hub.seen = answering(2);
    assert_eq!(hub.begin(), [record(2)]);
    hub.runner.handle_ended(&camera(&site(1), 1));
    assert_eq!(hub.begin(), [record(1)]);
}

#[test]
fn a_main_stream_makes_room_for_a_camera_that_answers_late() {
    let mut log = Log::fleet(1);
    let spec = crate::control::SiteSpec { uplink: BitsPerSecond(5 * MEGABIT), ..site_spec(1) };
    log.must(ControlCommand::SetSite { site: site(1), spec });
    let mut hub = Hub::new(log);
    hub.seen = answering(1);
    hub.activate();
    assert_eq!(hub.begin(), [record(1)]);
    hub.seen = answering(2);
    assert_eq!(hub.runner.refit(None, &hub.seen), [(camera(&site(1), 1), Some(StreamRole::Sub))]);
    assert_eq!(hub.begin(), [StandbyAction::Record { camera: camera(&site(1), 2), stream: StreamRole::Sub }]);
}

#[test]
fn one_camera_is_recorded_and_kept_although_the_plan_has_room_for_none() {
    let mut log = Log::fleet(1);
    let spec = SiteSpec { uplink: BitsPerSecond(MEGABIT / 2), ..site_spec(1) };
    log.must(ControlCommand::SetSite { site: site(1), spec });
    let mut hub = Hub::new(log);
    hub.activate();
    let sub = |c| StandbyAction::Record { camera: camera(&site(1), c), stream: StreamRole::Sub };
    assert_eq!(hub.begin(), [sub(1)]);
    assert_eq!(hub.runner.refit(Some(BitsPerSecond(1)), &hub.seen), []);
    assert_eq!(hub.runner.refit(Some(BitsPerSecond(MEGABIT)), &hub.seen), []);
    assert_eq!(hub.begin(), [sub(2)]);
}

#[test]
fn failback_starts_no_cameras_and_releases_single_session_ones() {
    // Were a camera begun now that the site doesn't record, giving back would lose it.
    let mut log = Log::fleet(1);
    let mut specs = cameras(3);
    specs.get_mut(&camera(&site(1), 2)).unwrap().single_session = true;
    log.must(ControlCommand::SetSiteConfig {
        site: site(1),
        revision: 2,
        cameras: specs,
        log_ins_since: None,
        certificate: wire::UnixMicros(1),
    });
    let mut hub = Hub::new(log);
    hub.activate();
    hub.begin();
    assert_eq!(hub.give_back(), [stop(2, true)]);
    hub.seen = answering(3);
    assert_eq!(hub.begin(), []);
    assert_eq!(
        hub.runner.recording().map(|(camera, _)| camera.clone()).collect::<Vec<_>>(),
        [camera(&site(1), 1)]
    );
}

#[test]
fn a_standby_records_no_more_than_was_reserved_however_its_site_grows() {
    let mut log = Log::fleet(1);
    log.must(ControlCommand::SetHost { host: hub(1), spec: host_spec(HostKind::Node(NodeId(1)), "dc-1", 2) });
    let mut hub = Hub::new(log);
    hub.activate();
    hub.begin();
    let mut specs = cameras(9);
    specs.values_mut().for_each(|spec| spec.main_rate = BitsPerSecond(u64::MAX));
    hub.must(ControlCommand::SetSiteConfig {
        site: site(1),
        revision: 2,
        cameras: specs,
        log_ins_since: None,
        certificate: wire::UnixMicros(1),
    });
    hub.seen = answering(9);
    assert_eq!(hub.begin(), []);
    assert_eq!(hub.runner.recording().count(), 2);
}

#[test]
fn a_handed_over_camera_is_released_and_can_be_taken_back() {
    let mut hub = Hub::new(Log::fleet(1));
    hub.activate();
    hub.begin();
    let expected = hub.log.epoch(1);
    hub.must(ControlCommand::MarkHealing { site: site(1), expected });
    let hand_over = |how| {
        let cameras = BTreeMap::from([(camera(&site(1), 2), how)]);
        ControlCommand::HandOverCameras { site: site(1), expected, cameras }
    };
    assert_eq!(hub.must(hand_over(CameraHandoverState::ReleasedToSite)), [stop(2, true)]);
    assert_eq!(hub.begin(), [], "it is the site's now");
    hub.must(hand_over(CameraHandoverState::TakenBack));
    hub.runner.handle_site_recorder_heartbeat(hub.now);
    assert_eq!(hub.begin(), [record(2)]);
}

#[test]
fn a_hot_standby_records_before_and_after_takeover() {
    let mut log = Log::fleet(1);
    log.must(ControlCommand::SetSite {
        site: site(1),
        spec: SiteSpec { tier: StandbyTier::Hot, ..site_spec(1) },
    });
    let mut hub = Hub::new(log);
    assert_eq!(hub.begin(), [record(1), record(2)]);
    let epoch = hub.log.epoch(1).next();
    assert_eq!(hub.activate(), [StandbyAction::Authority(Some(epoch))], "nothing is begun anew");
    assert_eq!(hub.begin(), []);
}

#[test]
fn an_armed_host_records_nothing() {
    let mut hub = Hub::new(Log::fleet(1));
    let (round, expected) = (hub.round(), hub.log.epoch(1));
    for voter in [1, 2] {
        hub.must(ControlCommand::VoteSilent { site: site(1), round, voter: NodeId(voter), quiet: quiet() });
    }
    let finding = RoundOutcome::SiteDark { host: Some(self::hub(1)) };
    hub.must(ControlCommand::Verdict(RoundVerdict {
        site: site(1),
        round,
        expected,
        proposer: NodeId(1),
        finding,
    }));
    hub.begin();
    assert_eq!((hub.runner.recording().count(), hub.runner.authority()), (0, None));
}

#[test]
fn assisting_records_only_the_assisted_camera() {
    let mut hub = Hub::new(Log::fleet(1));
    hub.must(ControlCommand::AssistCameras { site: site(1), cameras: BTreeSet::from([camera(&site(1), 2)]) });
    assert_eq!(hub.begin(), [record(2)]);
    assert_eq!(
        hub.must(ControlCommand::AssistCameras { site: site(1), cameras: BTreeSet::new() }),
        [stop(2, false)]
    );
}

#[test]
fn a_replaced_standby_stops_and_acts_no_more() {
    let mut hub = Hub::new(Log::fleet(1));
    hub.activate();
    hub.begin();
    let reason = TakeoverReason::Person { by: "ada".into(), reason: "relocate".into() };
    let expected = hub.log.epoch(1);
    let acts = hub.must(ControlCommand::TakeOver { site: site(1), expected, host: self::hub(2), reason });
    assert_eq!(acts, [StandbyAction::Authority(None), stop(1, false), stop(2, false)]);
}

#[test]
fn a_simulated_path_failure_hides_cameras_and_resets_path_uptime() {
    let mut prober = CameraReachability::new(site(1), hub(1), wan(), secs(1));
    let at = |tenths: u64| BootInstant(tenths * 100_000);
    let answer = |prober: &mut CameraReachability, tenths| {
        prober.handle_answer(at(tenths), &camera(&site(1), 1), Some(CameraProbeResult::Free));
    };
    [0, 5, 10].into_iter().for_each(|tenths| answer(&mut prober, tenths));
    prober.simulate_path_failure(true);
    answer(&mut prober, 15);
    let report = prober.report(at(15));
    assert!(!report.any_camera_answers() && report.path_up_for.is_none() && prober.answering().is_empty());
    prober.simulate_path_failure(false);
    answer(&mut prober, 20);
    assert_eq!(prober.report(at(20)).path_up_for, Some(ms(0)), "as after a cut");
}

mod head_start;
