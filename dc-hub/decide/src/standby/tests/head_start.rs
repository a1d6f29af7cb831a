use std::time::Duration;

use super::*;
use crate::evidence::CameraProbeResults;

fn both() -> Option<StandbyAction> {
    Some(StandbyAction::BeginHeadStart([1, 2].map(|c| (camera(&site(1), c), StreamRole::Main)).into()))
}

impl Hub {
    fn heard(log: Log) -> Self {
        let mut hub = Self { now: BootInstant(0) + secs(7_200), ..Self::new(log) };
        assert_eq!(hub.beat(), None);
        hub
    }

    fn beat(&mut self) -> Option<StandbyAction> {
        self.runner.handle_site_recorder_heartbeat(self.now)
    }

    fn review_with(&mut self, later: Duration, probes: &CameraProbeResults) -> Option<StandbyAction> {
        self.now = self.now + later;
        self.runner.review_head_start(self.now, probes, |_, _| false)
    }

    fn review(&mut self, later: Duration) -> Option<StandbyAction> {
        self.review_with(later, &answers(1, hub(1)))
    }

    /// Reviews ten times a second, and is late all the time. Returns after how long a head start began.
    fn be_late_for(&mut self, length: Duration) -> Option<Duration> {
        let from = self.now;
        let mut began = None;
        while self.now.since(from) < length {
            self.runner.handle_lateness(self.now + ms(100));
            if self.review(ms(100)) == both() {
                began = Some(self.now.since(from));
            }
        }
        began
    }

    fn beat_for(&mut self, length: Duration) {
        for _ in 0..length.as_millis() / 500 {
            assert_eq!((self.review(ms(500)), self.beat()), (None, None));
        }
    }
}

#[test]
fn it_is_stored_only_after_the_verdict_and_then_without_pauses() {
    let mut hub = Hub::heard(Log::fleet(1));
    assert_eq!((hub.review(ms(749)), hub.review(ms(1))), (None, both()));
    assert_eq!(hub.begin(), []);
    hub.now = hub.now + secs(1);
    hub.activate();
    let at_once = [(); 3].map(|()| hub.runner.next(hub.now, &hub.seen));
    assert_eq!(at_once, [Some(record(1)), Some(record(2)), None]);
    assert_eq!(hub.beat(), None, "what is recorded isn't dropped");
}

#[test]
fn a_closed_connection_begins_it_at_once_and_a_heartbeat_ends_it() {
    let mut hub = Hub::heard(Log::fleet(1));
    hub.runner.handle_connection_closed();
    assert_eq!(hub.review(ms(1)), both());
    assert_eq!(hub.beat(), Some(StandbyAction::DropHeadStart));
    assert_eq!(hub.review(ms(1)), None);
}

#[test]
fn only_a_proof_during_the_silence_ends_it() {
    let mut hub = Hub::heard(Log::fleet(1));
    let early = hub.now + ms(100);
    assert_eq!(hub.runner.handle_liveness_proof(early, early), None);
    assert_eq!(hub.review(ms(750)), both());
    assert_eq!(hub.runner.handle_liveness_proof(hub.now, early), None);
    assert_eq!(hub.runner.handle_liveness_proof(hub.now, hub.now), Some(StandbyAction::DropHeadStart));
    assert_eq!(hub.review(ms(100)), None);
}

#[test]
fn a_line_that_is_cut_or_just_back_causes_none() {
    let probes = answers(1, hub(1));
    let cut = CameraProbeResults { age: ms(400), ..probes.clone() };
    let back = CameraProbeResults { path_up_for: Some(ms(100)), ..probes };
    let mut hub = Hub::heard(Log::fleet(1));
    assert_eq!((hub.review_with(ms(800), &cut), hub.review_with(secs(2), &back)), (None, None));
    assert_eq!((hub.review(secs(2)), hub.runner.head_start_due()), (None, None));
}

#[test]
fn false_starts_are_limited_in_number_and_time() {
    for (length, allowed) in [(ms(100), 12), (secs(10), 2), (secs(20), 1)] {
        let mut hub = Hub::heard(Log::fleet(1));
        let false_start = |hub: &mut Hub| {
            let began = hub.review(ms(750)).is_some();
            let dropped = [hub.review(length), hub.beat()];
            assert_eq!(dropped.iter().flatten().count(), usize::from(began));
            began
        };
        assert_eq!((0..20).filter(|_| false_start(&mut hub)).count(), allowed);
        hub.now = hub.now + secs(3_600);
        hub.beat();
        assert!(false_start(&mut hub));
    }
}

#[test]
fn a_late_host_suspects_a_silence_once_it_has_caught_up_or_after_three_seconds() {
    let mut hub = Hub::heard(Log::fleet(1));
    assert_eq!(hub.be_late_for(secs(1)), None);
    assert!(hub.runner.is_silence_excused(hub.now));
    assert_eq!((hub.review(ms(749)), hub.review(ms(1))), (None, both()));

    assert_eq!(Hub::heard(Log::fleet(1)).be_late_for(secs(10)), Some(secs(3)));
}

#[test]
fn a_host_that_slows_heartbeats_down_waits_two_seconds_however_many_false_starts_it_has_made() {
    let mut hub = Hub::heard(Log::fleet(1));
    for _ in 0..5 {
        hub.runner.expect_slow_heartbeats(hub.now);
        assert_eq!((hub.review(ms(1999)), hub.review(ms(1))), (None, both()));
        hub.beat();
    }
}

#[test]
fn a_host_that_was_late_gives_a_returning_recorder_time_to_connect_for_good() {
    let mut hub = Hub::heard(Log::fleet(1));
    hub.now = hub.now + secs(60);
    hub.runner.handle_lateness(hub.now);
    for _ in 0..6 {
        assert_eq!((hub.beat(), hub.review(secs(1)), hub.review(secs(1))), (None, None, None));
    }
    hub.beat();
    assert_eq!(hub.review(ms(750)), both(), "the lateness is long past");
}

#[test]
fn a_late_host_takes_no_answer_from_just_before_a_cut_for_a_line_that_holds() {
    let mut hub = Hub::heard(Log::fleet(1));
    hub.runner.handle_lateness(hub.now + secs(5));
    let read_late = CameraProbeResults { age: secs(4), ..answers(1, super::hub(1)) };
    assert_eq!(hub.review_with(secs(5), &read_late), None);
}

#[test]
fn a_late_host_makes_two_false_starts_and_leaves_the_site_its_allowance() {
    let mut hub = Hub::heard(Log::fleet(1));
    let false_start = |_: &u32| {
        let began = hub.be_late_for(secs(14)).is_some();
        hub.beat();
        began
    };
    assert_eq!((0..20).filter(false_start).count(), 2);

    let mut dying = hub.runner.clone();
    dying.handle_connection_closed();
    assert_eq!(dying.review_head_start(hub.now, &answers(1, super::hub(1)), |_, _| false), both());

    hub.beat_for(secs(13));
    let false_start = |_: &u32| {
        let began = hub.review(ms(750)).is_some();
        hub.beat();
        began
    };
    assert_eq!((0..20).filter(false_start).count(), 12);
}

#[test]
fn a_closed_connection_begins_it_however_long_the_silence_and_whatever_silences_have_cost() {
    let cut = CameraProbeResults { age: secs(60), ..answers(1, hub(1)) };
    let mut unheard = Hub::heard(Log::fleet(1));
    assert_eq!((unheard.review_with(secs(30), &cut), unheard.runner.head_start_due()), (None, None));

    let mut used_up = Hub::heard(Log::fleet(1));
    assert_eq!(
        (used_up.review(secs(1)), used_up.review(secs(20))),
        (both(), Some(StandbyAction::DropHeadStart))
    );
    used_up.beat();
    assert_eq!(used_up.review(secs(1)), None);

    for mut hub in [unheard, used_up] {
        hub.runner.handle_connection_closed();
        assert_eq!(
            (hub.review(secs(10)), hub.review(secs(20))),
            (both(), Some(StandbyAction::DropHeadStart))
        );
        hub.runner.handle_connection_closed();
        assert_eq!(hub.review(secs(1)), None, "one closure gets one head start");
    }
}

#[test]
fn closed_connections_have_an_allowance_too() {
    let mut hub = Hub::heard(Log::fleet(1));
    let false_start = |_: &u32| {
        hub.runner.handle_connection_closed();
        let began = hub.review(ms(1)).is_some();
        hub.beat();
        began
    };
    assert_eq!((0..20).filter(false_start).count(), 12);
}

#[test]
fn a_host_that_distrusts_its_own_hearing_believes_another_nodes_vote() {
    let mut hub = Hub::heard(Log::fleet(1));
    for _ in 0..2 {
        assert!(hub.be_late_for(secs(14)).is_some());
        hub.beat();
    }
    assert_eq!(hub.be_late_for(secs(4)), None);
    let round = hub.round();
    assert_eq!(hub.be_late_for(secs(4)), None, "a question is no vote");
    hub.must(ControlCommand::VoteSilent { site: site(1), round, voter: NodeId(2), quiet: quiet() });
    let cut = CameraProbeResults { age: secs(60), ..answers(1, super::hub(1)) };
    assert_eq!((hub.review_with(ms(1), &cut), hub.review(ms(1))), (None, both()));
    hub.beat();
    assert_eq!(hub.review(ms(500)), None, "it hears the recorder itself");
}

#[test]
fn a_late_host_counts_the_false_starts_of_the_last_ten_minutes_before_it_was_late() {
    for (calm, expected) in [(secs(13), 1), (secs(601), 2)] {
        let mut hub = Hub::heard(Log::fleet(1));
        assert_eq!(hub.review(ms(750)), both());
        hub.beat();
        hub.beat_for(calm);
        let false_start = |_: &u32| {
            let began = hub.be_late_for(secs(14)).is_some();
            hub.beat();
            began
        };
        assert_eq!((0..20).filter(false_start).count(), expected);
    }
}

#[test]
fn it_leaves_out_busy_cameras_and_those_that_the_host_names() {
    let mut hub = Hub::heard(Log::fleet(1));
    let mut probes = answers(1, super::hub(1));
    std::sync::Arc::make_mut(&mut probes.cameras).insert(camera(&site(1), 1), CameraProbeResult::Busy);
    let now = hub.now + secs(1);
    assert_eq!(hub.runner.review_head_start(now, &probes, |id, _| *id == camera(&site(1), 2)), None);
    let second = [(camera(&site(1), 2), StreamRole::Main)].into();
    assert_eq!(hub.review_with(secs(1), &probes), Some(StandbyAction::BeginHeadStart(second)));
}

#[test]
fn beside_a_silent_recorder_it_takes_sub_streams_within_half_of_a_thin_line() {
    let on_line = |megabit: u64| {
        let mut log = Log::fleet(1);
        let spec = crate::control::SiteSpec { uplink: BitsPerSecond(megabit * MEGABIT), ..site_spec(1) };
        log.must(ControlCommand::SetSite { site: site(1), spec });
        Hub::heard(log)
    };
    let subs = |count: u64| {
        Some(StandbyAction::BeginHeadStart(
            (1..=count).map(|c| (camera(&site(1), c), StreamRole::Sub)).collect(),
        ))
    };
    assert_eq!([1, 5, 12].map(|megabit| on_line(megabit).review(secs(1))), [subs(1), subs(2), subs(2)]);
    let mut hub = on_line(12);
    hub.runner.handle_connection_closed();
    assert_eq!(hub.review(ms(1)), both());
}

#[test]
fn it_shrinks_with_the_line_and_grows_only_once_it_is_recorded() {
    let mut hub = Hub::heard(Log::fleet(1));
    assert_eq!(hub.review(secs(1)), both());
    let change = |c, stream| (camera(&site(1), c), stream);
    let thin = Some(BitsPerSecond(MEGABIT / 2));
    assert_eq!(hub.runner.refit(thin, &hub.seen), [change(1, Some(StreamRole::Sub)), change(2, None)]);
    assert_eq!(hub.runner.refit(None, &hub.seen), []);
    hub.activate();
    assert_eq!(hub.begin().last(), Some(&record(2)));
    assert_eq!(hub.runner.refit(None, &hub.seen), [change(1, Some(StreamRole::Main))]);
}

#[test]
fn it_ends_when_another_host_becomes_the_standby() {
    let mut hub = Hub::heard(Log::fleet(1));
    assert_eq!(hub.review(secs(1)), both());
    hub.must(ControlCommand::AssignStandby { site: site(1), host: Some(super::hub(2)) });
    assert!(hub.runner.head_start_due().is_some_and(|due| due <= hub.now));
    assert_eq!(hub.review(ms(1)), Some(StandbyAction::DropHeadStart));
}

#[test]
fn it_outlasts_a_verdict_after_the_long_silence() {
    let (mut hub, timers) = (Hub::heard(Log::fleet(1)), crate::detector::DetectorTimers::default());
    hub.runner.handle_connection_closed();
    assert_eq!(hub.review(ms(1)), both());
    assert_eq!(hub.review(timers.long_silence + timers.vote_time + secs(2)), None);
}

#[test]
fn it_outlasts_the_wait_of_a_late_node() {
    let timers = crate::detector::DetectorTimers::default();
    for (late_for, expected) in [(0, 20), (50, 70), (1000, 320)] {
        let mut hub = Hub::heard(Log::fleet(1));
        assert_eq!(hub.review(secs(1)), both());
        let (began, calm) = (hub.now, hub.now + secs(late_for));
        while hub.review(secs(1)).is_none() {
            hub.runner.handle_lateness(hub.now.min(calm));
        }
        let busy = crate::detector::Busy { late_at: Some(calm), crowd_at: Some(calm) };
        assert!(hub.now > busy.reconnected_by(began, &timers) + timers.vote_time);
        assert_eq!(hub.now.since(began), secs(expected));
    }
}

#[test]
fn after_a_closed_connection_it_lasts_until_the_quorum_has_decided() {
    let waits: [fn(&mut Hub); 3] = [
        |hub| hub.runner.handle_lateness(hub.now),
        |hub| hub.runner.handle_leaderless(hub.now),
        |hub| {
            if hub.log.state.site(&site(1)).unwrap().round.is_none() {
                hub.round();
            }
        },
    ];
    for wait in waits {
        let mut hub = Hub::heard(Log::fleet(1));
        hub.runner.handle_connection_closed();
        assert_eq!(hub.review(ms(1)), both());
        for _ in 0..3_600 {
            wait(&mut hub);
            assert_eq!(hub.review(secs(1)), None);
        }
        assert_eq!(hub.beat(), Some(StandbyAction::DropHeadStart));
    }
}

#[test]
fn it_ends_if_the_quorum_hears_the_recorder_or_sees_no_reason_to_ask() {
    for is_asked in [true, false] {
        let mut hub = Hub::heard(Log::fleet(1));
        hub.runner.handle_connection_closed();
        assert_eq!(hub.review(ms(1)), both());
        if is_asked {
            let round = hub.round();
            assert_eq!(hub.review(secs(60)), None);
            let path = wan();
            hub.must(ControlCommand::VoteHeard { site: site(1), round, voter: NodeId(3), path });
        }
        assert_eq!(hub.review(secs(20)), Some(StandbyAction::DropHeadStart));
    }
}

#[test]
fn a_mere_silence_does_not_make_it_last_without_a_leader() {
    let mut hub = Hub::heard(Log::fleet(1));
    assert_eq!(hub.review(secs(1)), both());
    hub.runner.handle_leaderless(hub.now + secs(20));
    assert_eq!(hub.review(secs(20)), Some(StandbyAction::DropHeadStart));
}

#[test]
fn a_second_host_keeps_what_the_line_can_carry_twice_until_a_host_has_authority() {
    let spare_streams = |megabit: u64| {
        let mut log = Log::fleet(1);
        let spec = crate::control::SiteSpec { uplink: BitsPerSecond(megabit * MEGABIT), ..site_spec(1) };
        log.must(ControlCommand::SetSite { site: site(1), spec });
        let mut hub = Hub::heard(log);
        hub.runner.handle_connection_closed();
        assert_eq!(hub.review(ms(1)), both());
        hub.runner.spare_streams()
    };
    assert_eq!([12, 16, 20].map(|megabit| spare_streams(megabit).len()), [0, 1, 2]);

    for standby_dies in [false, true] {
        let mut hub = Hub::heard(Log::fleet(1));
        let second = hub.log.state.backup_prober(&site(1)).unwrap().clone();
        hub.runner = StandbyRunner::new(site(1), second.clone(), StandbyRunnerSettings::default());
        hub.runner.handle_state(&hub.log.state);
        assert_eq!(hub.runner.begin_spare_head_start(hub.now, spare_streams(20)), both());
        assert_eq!(hub.review(secs(2)), None);
        if standby_dies {
            hub.must(ControlCommand::AssignStandby { site: site(1), host: Some(second) });
            assert_eq!(hub.review(secs(5)), None);
        } else {
            hub.activate();
            assert_eq!(hub.review(ms(1)), Some(StandbyAction::DropHeadStart));
        }
    }
}
