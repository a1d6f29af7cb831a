//! One site, one recorder, no quorum; `quorum/tests/recording.rs` has the rest.

use std::time::Duration;

use super::*;
use crate::fixtures::{Log, answers, beat, camera, home, hub, ms, secs, site, wan};
use crate::heartbeat::CameraState;

struct TrackerFixture {
    recording: RecordingTracker,
    log: Log,
    now: BootInstant,
    number: u64,
    every: Duration,
}

impl TrackerFixture {
    fn new(every: Duration) -> Self {
        let recording = RecordingTracker::new(NodeId(1), DetectorTimers::default(), BootInstant(0));
        Self { recording, log: Log::fleet(1), now: BootInstant(0), number: 0, every }
    }

    /// Heartbeats come for so long, each changed by `change`.
    fn beats(&mut self, time: Duration, change: impl Fn(&mut Heartbeat)) {
        let until = self.now + time;
        while self.now + self.every <= until {
            self.now = self.now + self.every;
            self.number += 1;
            let mut beat = beat(1, 1, self.number);
            change(&mut beat);
            self.recording.handle_heartbeat(self.now, &site(1), &home(1), Some(&wan()), &beat);
        }
    }

    fn silence(&mut self, time: Duration) -> &mut Self {
        self.now = self.now + time;
        self
    }

    fn camera(&mut self) -> CameraStatus {
        self.recording.cameras(self.now, &self.log.state, &site(1))[&camera(&site(1), 1)].clone()
    }

    fn cause(&mut self) -> Option<OutageCause> {
        match self.camera().recorded_by {
            RecordedBy::Nobody(why) | RecordedBy::Unknown(why) => Some(why.cause),
            RecordedBy::Site | RecordedBy::Standby(_) => None,
        }
    }
}

#[test]
fn the_reported_camera_state_determines_the_outage_cause() {
    let mut scene = TrackerFixture::new(ms(500));
    scene.beats(secs(60), |_| {});
    assert_eq!(scene.cause(), None);
    for (state, cause) in [
        (CameraState::Down, OutageCause::CameraDown),
        (CameraState::Refused, OutageCause::CameraRefused),
        (CameraState::DiskFull, OutageCause::DiskFull),
        (CameraState::DiskFailed, OutageCause::DiskFailed),
        (CameraState::Idle, OutageCause::NotScheduled),
    ] {
        scene.beats(ms(500), |beat| beat.cameras[0].state = state);
        assert_eq!(scene.cause(), Some(cause));
    }
    scene.beats(ms(500), |beat| beat.cameras[0].durable = None);
    assert_eq!(scene.cause(), Some(OutageCause::Connecting));
}

#[test]
fn slow_heartbeats_and_long_fragments_are_waited_for() {
    let mut scene = TrackerFixture::new(secs(10));
    scene.beats(secs(60), |_| {});
    assert_eq!(scene.silence(secs(12)).cause(), None);
    assert_eq!(scene.silence(secs(10)).cause(), Some(OutageCause::NoContact));

    let mut scene = TrackerFixture::new(ms(500));
    let long = |beat: &mut Heartbeat| {
        let at = beat.number / 20;
        beat.cameras[0].durable =
            Some(crate::heartbeat::FragmentPosition { segment: wire::SegmentNumber(at), fragment: 1 });
    };
    scene.beats(secs(45), long);
    for _ in 0..60 {
        scene.beats(ms(500), long);
        assert_eq!(scene.cause(), None);
    }
}

#[test]
fn one_long_gap_does_not_extend_the_timeout() {
    let mut scene = TrackerFixture::new(ms(500));
    scene.beats(secs(60), |_| {});
    scene.silence(secs(40)).beats(secs(1), |_| {});
    assert_eq!(scene.cause(), None);
    assert_eq!(scene.silence(secs(5)).cause(), Some(OutageCause::NoContact));
}

#[test]
fn footage_from_a_silence_is_not_taken_for_new() {
    let every_4_s = |last: u64| {
        move |beat: &mut Heartbeat| {
            let segment = wire::SegmentNumber((beat.number / 8).min(last));
            beat.cameras[0].durable = Some(crate::heartbeat::FragmentPosition { segment, fragment: 1 });
        }
    };
    for (last, cause) in [(20, Some(OutageCause::Stalled)), (u64::MAX, None)] {
        let mut scene = TrackerFixture::new(ms(500));
        scene.beats(secs(60), every_4_s(last));
        scene.silence(ms(19_500)).number += 39;
        for _ in 0..10 {
            scene.beats(ms(500), every_4_s(last));
            assert_eq!(scene.cause(), None);
        }
        scene.beats(ms(500), every_4_s(last));
        assert_eq!(scene.cause(), cause);
    }
}

#[test]
fn majority_silence_with_answering_cameras_means_host_down() {
    for others in [false, true] {
        let mut scene = TrackerFixture::new(ms(500));
        scene.beats(secs(60), |_| {});
        for _ in 0..10 {
            let now = scene.silence(ms(500)).now;
            scene.recording.handle_probe_results(now, &answers(1, hub(1)));
            if others {
                scene.recording.handle_silence_report(now, NodeId(2), &[site(1)]);
            }
        }
        let expected = if others { OutageCause::HostDown } else { OutageCause::NoContact };
        assert_eq!(scene.cause(), Some(expected));
    }
}

#[test]
fn the_camera_list_follows_the_sites_latest_report() {
    let mut scene = TrackerFixture::new(ms(500));
    let hidden = CameraId::new("site-1/hidden").unwrap();
    let listed = |scene: &mut TrackerFixture| -> Vec<CameraId> {
        scene.recording.cameras(scene.now, &scene.log.state, &site(1)).keys().cloned().collect()
    };
    let both = [camera(&site(1), 1), camera(&site(1), 2)];
    assert_eq!(listed(&mut scene), both, "as the control log knows them");
    scene.recording.handle_cameras(&site(1), BTreeSet::from([hidden.clone()]));
    assert_eq!(listed(&mut scene), [hidden]);
    scene.beats(ms(500), |_| {});
    assert_eq!(listed(&mut scene), both);
    scene.beats(ms(500), |beat| drop(beat.cameras.remove(0)));
    assert_eq!(listed(&mut scene), both[1..]);
    scene.silence(secs(60));
    assert_eq!(listed(&mut scene), both[1..]);
}

#[test]
fn a_new_camera_is_not_unrecorded_since_before_it_existed() {
    let mut scene = TrackerFixture::new(ms(500));
    let dead = |beat: &mut Heartbeat| {
        beat.cameras[0].state = CameraState::Down;
        beat.cameras[0].durable = None;
    };
    scene.silence(secs(3600)).beats(ms(500), dead);
    let added = scene.now;
    assert_eq!(scene.camera().since, added);
    scene.beats(secs(60), dead);
    assert_eq!(scene.camera().since, added);
    assert_eq!(scene.cause(), Some(OutageCause::CameraDown));
}
