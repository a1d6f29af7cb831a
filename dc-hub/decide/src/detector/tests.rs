//! Each rule of the detector, with the schedule that breaks it.

use std::time::Duration;

use super::voter_health::VoterHealthLimits;
use super::*;
use crate::evidence::CameraProbeResults;
use crate::fixtures::{answers, beat, camera, hub, ms, no_answers, secs, site, wan};
use crate::heartbeat::CameraState;
use crate::ids::{HostId, PathId};

/// A detector in virtual time. By default, heartbeats and reports arrive every 500 ms.
struct DetectorFixture {
    detector: FailureDetector,
    timers: DetectorTimers,
    now: BootInstant,
    number: u64,
    run: u8,
    beats: bool,
    /// The path holds since, if it does.
    path: Option<BootInstant>,
    via: PathId,
    host: HostId,
}

impl DetectorFixture {
    /// After ten minutes of quiet work.
    fn running() -> Self {
        let timers = DetectorTimers::default();
        let mut scene = Self {
            detector: FailureDetector::new(BootInstant(0)),
            timers,
            now: BootInstant(0),
            number: 0,
            run: 1,
            beats: true,
            path: Some(BootInstant(0)),
            via: wan(),
            host: hub(1),
        };
        scene.advance(secs(600));
        scene
    }

    fn report(&self) -> CameraProbeResults {
        let path_up_for = self.path.map(|since| self.now.since(since));
        let base = if path_up_for.is_some() { answers(1, hub(1)) } else { no_answers(1, hub(1)) };
        CameraProbeResults { path_up_for, path: self.via.clone(), host: self.host.clone(), ..base }
    }

    fn beat(&mut self) {
        self.number += 1;
        let beat = beat(1, self.run, self.number);
        self.detector.handle_heartbeat(self.now, &wan(), &beat, &self.timers);
    }

    /// Lets time pass, in steps of half a second.
    fn advance(&mut self, time: Duration) {
        let until = self.now + time;
        while self.now + ms(500) <= until {
            self.now = self.now + ms(500);
            if self.beats {
                self.beat();
            }
            let report = self.report();
            self.detector.handle_probe_results(self.now, &report);
        }
        self.now = until;
    }

    fn quiet(&self) -> Option<ObservedSilence> {
        self.detector.observed_silence(self.now, &self.timers)
    }

    /// For how long the recorder is silent until the detector says so.
    fn silence_until_quiet(&mut self) -> Duration {
        self.beats = false;
        let from = self.now;
        while self.quiet().is_none() {
            self.advance(ms(100));
            // `pass` counts in steps; keep reports coming every half second of silence.
            if (self.now.0 / 100_000).is_multiple_of(5) {
                let report = self.report();
                self.detector.handle_probe_results(self.now, &report);
            }
            assert!(self.now.since(from) < secs(120), "never quiet");
        }
        self.now.since(from)
    }
}

#[test]
fn the_short_timeout_applies_if_cameras_answer_over_an_unbroken_path() {
    let mut scene = DetectorFixture::running();
    let silence = scene.silence_until_quiet();
    assert!((secs(2)..=ms(2_100)).contains(&silence), "{silence:?}");
    assert!(matches!(scene.quiet().unwrap().evidence, SilenceEvidence::PathUnbroken { .. }));
}

#[test]
fn silence_alone_waits_for_the_long_timer() {
    let mut scene = DetectorFixture::running();
    scene.path = None;
    let silence = scene.silence_until_quiet();
    assert!((secs(15)..=ms(15_100)).contains(&silence), "{silence:?}");
    assert_eq!(scene.quiet().unwrap().evidence, SilenceEvidence::SilenceOnly);
}

#[test]
fn cameras_that_answer_over_another_path_are_no_evidence() {
    // The site's fibre is cut, its cameras answer over LTE: the agent is redialling, not dead.
    let mut scene = DetectorFixture::running();
    scene.via = PathId::new("lte").unwrap();
    assert!(scene.silence_until_quiet() >= secs(15));
}

#[test]
fn a_heartbeat_received_over_two_paths_counts_for_both() {
    // The site has LTE beside its line, and the last heartbeat was heard there first.
    let mut scene = DetectorFixture::running();
    scene.advance(ms(500));
    let (beat, beside) = (beat(1, scene.run, scene.number + 1), PathId::new("lte").unwrap());
    let arrival_paths = [&beside, &wan(), &beside];
    let worth =
        arrival_paths.map(|path| scene.detector.handle_heartbeat(scene.now, path, &beat, &scene.timers));
    assert_eq!(
        worth,
        [HeartbeatFreshness::New { first: false }, HeartbeatFreshness::Old, HeartbeatFreshness::Old]
    );
    let silence = scene.silence_until_quiet();
    assert!((secs(2)..=ms(2_100)).contains(&silence), "{silence:?}");
}

#[test]
fn a_reopened_path_allows_for_the_longest_reconnect_backoff() {
    // The path is cut for 14 s. At 15 s of silence cameras answer again for 1 s: the agent is still redialling.
    let mut scene = DetectorFixture::running();
    scene.beats = false;
    scene.path = None;
    scene.advance(secs(14));
    scene.path = Some(scene.now);
    scene.advance(secs(2));
    assert!(scene.quiet().is_none(), "16 s of silence, but the path is open for 2 s");
    scene.advance(secs(9));
    assert!(scene.quiet().is_none());
    scene.advance(secs(1));
    assert!(
        matches!(scene.quiet().unwrap().evidence, SilenceEvidence::PathReopened { open_for } if open_for >= secs(12))
    );
}

#[test]
fn a_brief_path_outage_rules_out_the_short_timeout() {
    let mut scene = DetectorFixture::running();
    scene.beats = false;
    scene.path = None;
    scene.advance(secs(1));
    scene.path = Some(scene.now);
    scene.advance(secs(10));
    assert!(scene.quiet().is_none(), "a break since the last beat: not the short timer");
}

#[test]
fn a_probe_report_from_before_a_path_outage_is_no_evidence() {
    // Recorder and path go at once. The last report before the break is still fresh when two seconds are over.
    let mut scene = DetectorFixture::running();
    let last = CameraProbeResults { age: ms(400), ..scene.report() };
    let beat_at = scene.now;
    scene.detector.handle_probe_results(beat_at + ms(900), &last);
    let now = beat_at + ms(2_100);
    assert!(scene.detector.answers(now, &scene.timers).is_some(), "the report counts as fresh");
    assert!(
        scene.detector.observed_silence(now, &scene.timers).is_none(),
        "and covers half a second of the silence"
    );
}

#[test]
fn the_short_timer_is_three_times_the_longest_usual_gap() {
    // An agent that heartbeats once in two seconds now and then, over a path that holds.
    let mut scene = DetectorFixture::running();
    for _ in 0..40 {
        scene.beats = false;
        scene.advance(ms(1_500));
        scene.beats = true;
        scene.advance(secs(10));
    }
    let p999 = scene.detector.gap_p999();
    assert!(p999 >= secs(2), "{p999:?}");
    assert!(
        scene.silence_until_quiet() >= DetectorTimers::default().short_silence_max,
        "three times that, but for the cap"
    );
}

#[test]
fn path_outages_do_not_lengthen_the_short_timeout() {
    // A link that flaps every minute for an hour. The gaps are the path's; the short timer stays short.
    let mut scene = DetectorFixture::running();
    for _ in 0..60 {
        scene.beats = false;
        scene.path = None;
        scene.advance(secs(5));
        scene.path = Some(scene.now);
        scene.beats = true;
        scene.advance(secs(55));
    }
    assert!(scene.detector.gap_p999() < ms(700), "{:?}", scene.detector.gap_p999());
    assert!(scene.silence_until_quiet() <= ms(2_100));
}

#[test]
fn stale_and_duplicate_heartbeats_do_not_prove_liveness() {
    let mut scene = DetectorFixture::running();
    let old = beat(1, 1, scene.number);
    scene.run = 2;
    scene.number = 0;
    scene.beat();
    let path = wan();
    let mut novelty =
        |beat: &Heartbeat| scene.detector.handle_heartbeat(scene.now, &path, beat, &scene.timers);
    assert_eq!(novelty(&beat(1, 2, 1)), HeartbeatFreshness::Old, "the same again");
    assert_eq!(novelty(&old), HeartbeatFreshness::Old, "from the run before");
    assert_eq!(novelty(&beat(1, 2, 2)), HeartbeatFreshness::New { first: false });
    assert_eq!(novelty(&beat(1, 3, 1)), HeartbeatFreshness::New { first: true });
}

#[test]
fn a_late_heartbeat_of_an_earlier_run_does_not_mask_the_current_run() {
    // A voter that has just started hears run 2, and then, out of a clogged link, run 1.
    let timers = DetectorTimers::default();
    let (mut detector, path, mut now) = (FailureDetector::new(BootInstant(0)), wan(), BootInstant(0));
    let hear = |detector: &mut FailureDetector, now: BootInstant, run: u8, number: u64| {
        detector.handle_heartbeat(now, &path, &beat(1, run, number), &timers)
    };
    hear(&mut detector, now, 2, 10);
    assert_eq!(
        hear(&mut detector, now, 1, 900),
        HeartbeatFreshness::New { first: true },
        "as a restart would look"
    );
    for number in 11..20 {
        now = now + ms(500);
        hear(&mut detector, now, 2, number);
        assert!(detector.silent_for(now) <= secs(2), "{number}");
    }
    assert_eq!(detector.origin(), Some(crate::fixtures::origin(2)));
    assert_eq!(hear(&mut detector, now, 1, 901), HeartbeatFreshness::Old);
}

#[test]
fn the_short_timeout_is_capped_at_four_seconds() {
    let timers = DetectorTimers::default();
    assert_eq!(timers.short_silence_timeout(ms(500)), secs(2));
    assert_eq!(timers.short_silence_timeout(ms(1_200)), ms(3_600));
    assert_eq!(timers.short_silence_timeout(secs(14)), secs(4));
}

#[test]
fn an_unhealthy_voter_counts_silence_from_its_recovery() {
    let mut scene = DetectorFixture::running();
    scene.beats = false;
    scene.now = scene.now + secs(60);
    scene.detector.ignore_past_silence(scene.now);
    assert!(scene.quiet().is_none(), "a minute of silence that was its own");
    scene.advance(ms(1_900));
    assert!(scene.quiet().is_none());
    scene.advance(ms(600));
    assert!(scene.quiet().is_some());
}

#[test]
fn the_long_timeout_applies_before_the_first_heartbeat() {
    let timers = DetectorTimers::default();
    let mut detector = FailureDetector::new(BootInstant(0));
    detector.handle_probe_results(BootInstant(0) + secs(14), &answers(1, hub(1)));
    assert!(detector.observed_silence(BootInstant(0) + secs(14), &timers).is_none());
    assert!(detector.observed_silence(BootInstant(0) + secs(15), &timers).is_some());
}

#[test]
fn a_reachable_camera_without_new_footage_is_stalled() {
    let mut scene = DetectorFixture::running();
    assert!(scene.detector.stalled(scene.now, &scene.timers).is_empty());
    let stuck = beat(1, 1, scene.number).cameras[0].clone();
    for _ in 0..12 {
        scene.number += 1;
        scene.now = scene.now + ms(500);
        let mut beat = beat(1, 1, scene.number);
        beat.cameras[0] = stuck.clone();
        scene.detector.handle_heartbeat(scene.now, &wan(), &beat, &scene.timers);
        let report = scene.report();
        scene.detector.handle_probe_results(scene.now, &report);
    }
    let stalled = scene.detector.stalled(scene.now, &scene.timers);
    assert_eq!(stalled.into_iter().collect::<Vec<_>>(), [camera(&site(1), 1)]);
    // One that nobody can see either is dark, not gray.
    scene.path = None;
    let report = scene.report();
    scene.detector.handle_probe_results(scene.now, &report);
    assert!(scene.detector.stalled(scene.now, &scene.timers).is_empty());
}

#[test]
fn an_idle_camera_never_stalls() {
    let mut scene = DetectorFixture::running();
    for _ in 0..20 {
        scene.number += 1;
        scene.now = scene.now + ms(500);
        let mut beat = beat(1, 1, scene.number);
        (beat.cameras[0].state, beat.cameras[0].durable) = (CameraState::Idle, None);
        scene.detector.handle_heartbeat(scene.now, &wan(), &beat, &scene.timers);
        let report = scene.report();
        scene.detector.handle_probe_results(scene.now, &report);
    }
    assert!(scene.detector.stalled(scene.now, &scene.timers).is_empty());
}

#[test]
fn a_node_abstains_while_unhealthy_and_during_its_recovery_time() {
    let bounds = VoterHealthLimits::default();
    let well = NodeHealth { loop_lag: Duration::ZERO, sync_time: ms(1) };
    for (vitals, why) in [
        (NodeHealth { loop_lag: secs(1), ..well }, AbstainReason::Lag(secs(1))),
        (NodeHealth { sync_time: secs(3), ..well }, AbstainReason::Disk(secs(3))),
        (NodeHealth { sync_time: Duration::MAX, ..well }, AbstainReason::Disk(Duration::MAX)),
    ] {
        let mut fitness = VoterHealthTracker::new(bounds.clone());
        assert_eq!(fitness.abstain_reason(BootInstant(0)), None);
        assert_eq!(fitness.handle(BootInstant(0), vitals), matches!(why, AbstainReason::Lag(_)));
        assert_eq!(fitness.abstain_reason(BootInstant(0) + secs(1)), Some(why));
        fitness.handle(BootInstant(0) + secs(1), well);
        assert_eq!(fitness.abstain_reason(BootInstant(0) + bounds.recovery_time), None);
    }
}

/// For how long a recorder is silent until it counts as failed, if its cameras answer through a gateway on
/// `line`. The closures say whether the gateway is heard, and relays a proof, so many ms after the last heartbeat.
fn silence_behind_gateway(line: &str, heard: fn(i64) -> bool, proves: fn(i64) -> bool) -> Option<i64> {
    let mut scene = DetectorFixture { via: PathId::new(line).unwrap(), ..DetectorFixture::running() };
    (-20_000..60_000).step_by(500).find(|time| {
        scene.now = scene.now + ms(500);
        if *time <= 0 {
            scene.beat();
        }
        if heard(*time) {
            scene.detector.handle_gateway_heartbeat(scene.now, &scene.via);
        }
        if proves(*time) {
            scene.detector.handle_liveness_proof(&scene.via, scene.now);
        }
        let report = CameraProbeResults { through_gateway: true, ..scene.report() };
        scene.detector.handle_probe_results(scene.now, &report);
        scene.quiet().is_some()
    })
}

#[test]
fn answers_through_a_gateway_count_only_while_this_voter_hears_it() {
    assert_eq!(silence_behind_gateway("wan", |_| true, |_| false), Some(2_000));
    assert_eq!(silence_behind_gateway("wan", |time| time <= 0, |time| time <= 0), Some(15_000));
    assert_eq!(silence_behind_gateway("wan", |time| !(1..1_500).contains(&time), |_| false), Some(15_000));
}

#[test]
fn a_gateway_on_another_line_is_evidence_only_if_it_had_been_relaying_proofs() {
    assert_eq!(silence_behind_gateway("lte", |_| true, |time| time == -5_000), Some(2_000));
    assert_eq!(silence_behind_gateway("lte", |_| true, |time| time == -15_000), Some(15_000));
    assert_eq!(silence_behind_gateway("lte", |_| true, |_| false), Some(15_000));
}

#[test]
fn a_recorder_is_not_silent_while_proofs_arrive() {
    assert_eq!(silence_behind_gateway("lte", |_| true, |_| true), None);
    assert_eq!(silence_behind_gateway("lte", |_| true, |time| time <= 30_000), Some(32_000));
}

/// The seconds until a voter that is always late counts a silence, if the path is up in those seconds for which `is_up` holds.
fn wait_of_late_voter(scene: &mut DetectorFixture, is_up: impl Fn(u32) -> bool) -> Option<u32> {
    scene.beats = false;
    (0..1000).find(|second| {
        scene.path = is_up(*second).then(|| scene.path.unwrap_or(scene.now));
        scene.advance(secs(1));
        scene.detector.set_busy(Busy { late_at: Some(scene.now), crowd_at: None });
        scene.report().path_up_for.is_some_and(|up_for| {
            scene.quiet().is_some() && scene.detector.had_time_to_reconnect(scene.now, up_for, &scene.timers)
        })
    })
}

#[test]
fn a_late_voter_adds_up_the_time_in_which_the_path_was_up_during_one_silence() {
    let mut scene = DetectorFixture::running();
    assert_eq!(wait_of_late_voter(&mut scene, |second| second % 25 >= 5), Some(74));
    scene.beats = true;
    scene.advance(secs(60));
    assert_eq!(wait_of_late_voter(&mut scene, |second| second >= 500), Some(559));
}

#[test]
fn a_recorder_that_dies_as_its_standby_moves_is_noticed_soon_unless_nobody_watched_the_line() {
    for (unwatched, is_soon) in [(ms(500), true), (secs(2), true), (ms(2_500), false)] {
        let mut scene = DetectorFixture::running();
        scene.now = scene.now + unwatched;
        (scene.host, scene.path) = (hub(2), Some(scene.now));
        let expected =
            if is_soon { unwatched + scene.timers.short_silence_min } else { scene.timers.long_silence };
        assert_eq!(unwatched + scene.silence_until_quiet(), expected);
    }
}

#[test]
fn a_standby_that_moves_vouches_neither_for_a_broken_line_nor_for_another_one() {
    for (is_broken, via) in [(true, wan()), (false, PathId::new("lte").unwrap())] {
        let mut scene = DetectorFixture::running();
        (scene.beats, scene.path) = (false, scene.path.filter(|_| !is_broken));
        scene.advance(ms(500));
        (scene.host, scene.path, scene.via) = (hub(2), Some(scene.now), via);
        assert_eq!(ms(500) + scene.silence_until_quiet(), scene.timers.long_silence);
    }
}
