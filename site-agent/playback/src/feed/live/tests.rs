//! Recorders with real segmenters film one camera, whose frames carry their numbers. Times are milliseconds.

#![allow(clippy::unwrap_used, reason = "a test's helpers panic like the test itself")]

use std::ops::Range;

use api::live::Recorder;
use archive::Archive;
use archive::fixtures::site;
use archive::live::LiveSegments;
use bytes::Bytes;
use media::{
    ArrivalTime, AudioCodec, AudioFrame, AudioTrack, Segmenter, SegmenterConfig, SegmenterOutput, VideoCodec,
    VideoFrame, VideoTrack,
};
use wire::OriginId;

use super::*;
use crate::feed::FeedFrame;
use crate::tests::at;

const FRAME_MS: i64 = 100;
const MAIN: &str = "door/main";

enum Event {
    Part(LivePart),
    Preview(FragmentPreview),
}

#[derive(Clone)]
struct Machine {
    recorder: Recorder,
    stream: &'static str,
    /// It is killed at the end: its open fragment is lost.
    records: Range<i64>,
    /// Nothing of it arrives before.
    head_start_until: i64,
    delay: i64,
    /// On top of `delay`.
    parts_delay: i64,
    clock_ahead: i64,
    keyframe_interval: i64,
    previews_have_sound: bool,
    /// From when the camera sends a wider picture.
    widens_at: i64,
}

fn machine(recorder: Recorder, records: Range<i64>) -> Machine {
    Machine {
        recorder,
        stream: MAIN,
        records,
        head_start_until: 0,
        delay: 20,
        parts_delay: 0,
        clock_ahead: 0,
        keyframe_interval: 1000,
        previews_have_sound: true,
        widens_at: i64::MAX,
    }
}

impl Machine {
    fn ledger(&self) -> LedgerId {
        let origin = OriginId([self.recorder as u8 + 3 * u8::from(self.records.start > 0); 16]);
        LedgerId { origin, stream: self.stream.parse().unwrap() }
    }

    /// The width tells who has recorded it.
    fn video_track(&self, ms: i64) -> VideoTrack {
        let width = self.recorder as u16 + if ms >= self.widens_at { 200 } else { 100 };
        let sample_entry = Bytes::from_static(b"\0\0\0\x08avc1");
        VideoTrack { codec: VideoCodec::H264, sample_entry, rfc6381: "avc1".into(), width, height: 16 }
    }

    fn preview(&self, mut preview: FragmentPreview) -> Event {
        preview.audio.retain(|_| self.previews_have_sound);
        Event::Preview(preview)
    }

    /// With the times at which they reach the feed.
    fn events(&self) -> Vec<(i64, Event)> {
        let (segment, fragment) = (Duration::from_secs(3), Duration::from_secs(1));
        let mut segmenter =
            Segmenter::new(self.ledger(), SegmenterConfig { segment, fragment, first_segment: segment }, 0);
        let sound =
            AudioTrack { codec: AudioCodec::Ulaw, clock_rate: 8000, channels: 1, rfc6381: String::new() };
        segmenter.connected(self.video_track(0), Some(sound.clone()));
        let mut events = Vec::new();
        for ms in self.records.clone().filter(|ms| ms % FRAME_MS == 0) {
            let arrival = ArrivalTime { wall: at(ms + self.clock_ahead), boot_us: ms.unsigned_abs() * 1000 };
            let (key, sent) = (ms % self.keyframe_interval == 0, ms.max(self.head_start_until) + self.delay);
            let data: Bytes =
                [&[0, 0, 0, 9, if key { 0x65 } else { 0x41 }][..], &ms.to_be_bytes()].concat().into();
            let mut outputs = segmenter.parameters(self.video_track(ms), Some(sound.clone()));
            let frame = VideoFrame {
                pts_90k: ms * 90,
                rtp: 0,
                key,
                data: data.clone(),
                arrival,
                sender_report: None,
            };
            outputs.extend(segmenter.video(frame));
            segmenter.audio(AudioFrame { pts: ms * 8, data, arrival, reported_ntp: None });
            for output in outputs {
                let SegmenterOutput::Part(part) = output else { continue };
                // As a site sends it to the hub.
                if let Ok(rest) = FragmentPreview::of_fragment(&part.data) {
                    events.push((sent, self.preview(rest)));
                }
                let part = LivePart {
                    site: site(),
                    ledger: self.ledger(),
                    segment: part.segment,
                    part: part.part,
                    data: part.data,
                    running_hash: part.running_hash,
                    start: part.first_arrival.wall,
                    end: part.last_arrival.wall,
                    key: part.key,
                    continues: part.continues,
                    since: wire::clock::now(),
                };
                events.push((sent + self.parts_delay, Event::Part(part)));
            }
            events.extend(segmenter.preview().map(|preview| (sent, self.preview(preview))));
        }
        events
    }
}

/// What a viewer has got, and when.
struct Watched(Vec<(i64, FeedItem)>);

fn watch(machines: &[Machine], after: Option<UnixMicros>, until: i64) -> Watched {
    let zero = wire::clock::now();
    let mut switch = Switch::new(MAIN.parse().unwrap(), after, zero);
    let mut events: Vec<_> = (0..until).step_by(200).map(|ms| (ms, None)).collect();
    for machine in machines {
        events.extend(machine.events().into_iter().map(|(ms, event)| (ms, Some((machine, event)))));
    }
    events.sort_by_key(|(ms, _)| *ms);
    let mut items = Vec::new();
    for (ms, event) in events {
        let now = zero + Duration::from_millis(ms.unsigned_abs());
        match event {
            Some((machine, Event::Part(part))) => switch.handle_part(&part, machine.recorder, now),
            Some((machine, Event::Preview(preview)))
                if switch.wanted_previews(now).contains(&&machine.ledger()) =>
            {
                switch.handle_preview(&machine.ledger(), Arc::new(preview), now);
            }
            _ => {}
        }
        items.extend(switch.take_items(now).into_iter().map(|item| (ms, item)));
    }
    let watched = Watched(items);
    watched.check_guarantees();
    watched
}

fn filmed(frame: &FeedFrame) -> i64 {
    i64::from_be_bytes(*frame.data.last_chunk().unwrap())
}

impl Watched {
    fn check_guarantees(&self) {
        let mut last: Option<&FeedFrame> = None;
        assert!(matches!(self.0.first(), None | Some((_, FeedItem::Start(_)))));
        for (_, item) in &self.0 {
            match (item, last) {
                (FeedItem::Start(_), _) => last = None,
                (FeedItem::Video(frame), None) => {
                    assert!(frame.key);
                    last = Some(frame);
                }
                (FeedItem::Video(frame), Some(before)) => {
                    let step = filmed(frame) - filmed(before);
                    assert!(frame.key || step == FRAME_MS, "{} can't be decoded", filmed(frame));
                    assert!((frame.recorded.0 - before.recorded.0 - step * 1000).abs() < 1000);
                    last = Some(frame);
                }
                _ => {}
            }
        }
    }

    /// The widths of all starts.
    fn starts(&self) -> Vec<u16> {
        let width = |(_, item): &(i64, FeedItem)| match item {
            FeedItem::Start(tracks) => Some(tracks.video.width),
            _ => None,
        };
        self.0.iter().filter_map(width).collect()
    }

    fn frames(&self, of_sound: bool) -> Vec<(i64, &FeedFrame)> {
        let frames = self.0.iter().filter_map(|(ms, item)| match (item, of_sound) {
            (FeedItem::Video(frame), false) | (FeedItem::Audio(frame), true) => Some((*ms, frame)),
            _ => None,
        });
        frames.collect()
    }

    /// Where a picture doesn't follow the one before it: the times at which both were filmed.
    fn jumps(&self) -> Vec<(i64, i64)> {
        let frames = self.frames(false);
        let pairs = frames.windows(2).map(|pair| (filmed(pair[0].1), filmed(pair[1].1)));
        pairs.filter(|(before, next)| next - before != FRAME_MS).collect()
    }

    fn longest_break(&self) -> i64 {
        self.frames(false).windows(2).map(|pair| pair[1].0 - pair[0].0).max().unwrap()
    }
}

#[test]
fn sound_keeps_up_with_the_pictures_and_comes_once() {
    for (previews_have_sound, delay_max) in [(true, 220), (false, 1020)] {
        let watched =
            watch(&[Machine { previews_have_sound, ..machine(Recorder::Site, 0..8050) }], None, 9000);
        assert_eq!((watched.starts(), watched.jumps()), (vec![100], vec![]));
        assert_eq!(watched.longest_break(), FRAME_MS);
        let sound = watched.frames(true);
        let heard: Vec<_> = sound.iter().map(|(_, frame)| filmed(frame)).collect();
        assert_eq!(heard, (0..8000).step_by(100).collect::<Vec<_>>());
        for (ms, frame) in sound {
            assert_eq!(frame.recorded, at(filmed(frame)));
            assert!(ms - filmed(frame) <= delay_max, "the sound of {} came at {ms}", filmed(frame));
        }
    }
}

#[test]
fn a_takeover_begins_with_the_head_start_and_the_failback_repeats_nothing() {
    for (delay, clock_ahead) in [(5, 0), (80, 0), (5, 300), (80, -300)] {
        let standby = Machine {
            head_start_until: 7500,
            delay,
            clock_ahead,
            ..machine(Recorder::Standby, 5600..16_500)
        };
        let back = machine(Recorder::Site, 12_000..20_000);
        let watched = watch(&[machine(Recorder::Site, 0..5500), standby, back], None, 20_000);
        assert_eq!(watched.starts(), [100, 101, 100]);
        let jumps = watched.jumps();
        assert_eq!(jumps[0], (5300, 6000));
        assert!(jumps.iter().all(|(before, next)| (1..=1000).contains(&(next - before))), "{jumps:?}");
        assert!(watched.longest_break() < 2200, "{}", watched.longest_break());
    }
}

#[test]
fn a_recorder_that_runs_already_takes_over_as_soon_as_previews_are_missed() {
    for recorder in [Recorder::Standby, Recorder::Partner] {
        let watched = watch(&[machine(Recorder::Site, 0..5150), machine(recorder, 0..12_000)], None, 12_000);
        assert_eq!(
            (watched.starts(), watched.jumps()),
            (vec![100, 100 + recorder as u16], vec![(5000, 6000)])
        );
        assert!(watched.longest_break() < 2000, "{}", watched.longest_break());
    }
}

#[test]
fn a_keyframe_is_not_repeated_because_the_other_clock_is_ahead() {
    let standby = Machine { clock_ahead: 400, ..machine(Recorder::Standby, 0..12_000) };
    assert_eq!(watch(&[machine(Recorder::Site, 0..5250), standby], None, 12_000).jumps(), [(5100, 6000)]);
}

#[test]
fn neither_a_wrong_clock_nor_rare_keyframes_make_the_break_long() {
    for (clock_ahead, keyframe_interval) in [(-3_600_000, 1000), (3_600_000, 1000), (0, 20_000)] {
        let like = |machine| Machine { keyframe_interval, ..machine };
        let standby = Machine { clock_ahead, ..like(machine(Recorder::Standby, 0..15_000)) };
        let watched = watch(&[like(machine(Recorder::Site, 0..8500)), standby], None, 15_000);
        assert_eq!(watched.starts(), [100, 101]);
        assert!(watched.longest_break() <= 2700, "{}", watched.longest_break());
        let repeats_little = |(before, next): &(i64, i64)| before - next < 2 * keyframe_interval;
        assert!(watched.jumps().iter().all(repeats_little), "{clock_ahead}: {:?}", watched.jumps());
    }
}

#[test]
fn a_camera_that_stops_causes_no_change() {
    let standby = Machine { delay: 900, ..machine(Recorder::Standby, 0..5050) };
    assert_eq!(watch(&[machine(Recorder::Site, 0..5550), standby], None, 12_000).starts(), [100]);
}

#[test]
fn another_stream_stands_in_only_from_another_recorder_that_lacks_this_one() {
    let sub = |recorder| Machine { stream: "door/sub", widens_at: 0, ..machine(recorder, 0..12_000) };
    let starts = |others: &[Machine]| {
        watch(&[&[machine(Recorder::Site, 0..5000)][..], others].concat(), None, 12_000).starts()
    };
    assert_eq!(starts(&[sub(Recorder::Site)]), [100]);
    assert_eq!(starts(&[sub(Recorder::Standby)]), [100, 201]);
    assert_eq!(starts(&[sub(Recorder::Partner), machine(Recorder::Partner, 0..12_000)]), [100, 102]);
}

#[test]
fn previews_that_overtake_their_header_get_its_parameters() {
    let site = Machine { parts_delay: 350, widens_at: 4000, ..machine(Recorder::Site, 0..8000) };
    let watched = watch(&[site], None, 9000);
    let second_start = watched.0.iter().rposition(|(_, item)| matches!(item, FeedItem::Start(_))).unwrap();
    assert_eq!(watched.starts(), [100, 200]);
    let (ms, FeedItem::Video(first)) = &watched.0[second_start + 1] else { panic!("no picture follows") };
    assert_eq!((*ms, filmed(first)), (4370, 4000));
}

#[test]
fn a_feed_goes_on_after_the_last_frame_from_another_node() {
    let watched = watch(&[machine(Recorder::Site, 0..4000)], Some(at(1300)), 4000);
    assert_eq!(filmed(watched.frames(false)[0].1), 2000);
}

#[tokio::test]
async fn a_feed_begins_at_the_latest_keyframe_and_asks_for_previews_until_it_is_dropped() {
    let (dir, live) = (tempfile::tempdir().unwrap(), Arc::<LiveSegments>::default());
    let (recorder, previews) = (machine(Recorder::Site, 0..2350), live.previews(&site()));
    let mut latest = None;
    for (_, event) in recorder.events() {
        match event {
            // However slow this machine is, the recorder isn't late.
            Event::Part(part) => {
                live.publish(LivePart { since: part.since + Duration::from_secs(600), ..part })
            }
            Event::Preview(preview) => latest = Some(preview),
        }
    }
    let request =
        FeedRequest { site: site(), stream: MAIN.parse().unwrap(), stand_ins: Vec::new(), after: None };
    let mut feed =
        spawn(LiveFootage { archive: Archive::open(dir.path()).unwrap().read_only(), live }, request);
    let watched = previews.wait_for_watched_change(&[]).await;
    previews.publish(&recorder.ledger(), latest.unwrap());
    let mut pictures = Vec::new();
    while pictures.last() != Some(&2200) {
        if let FeedItem::Video(frame) = feed.recv().await.unwrap() {
            pictures.push(filmed(&frame));
        }
    }
    assert_eq!(pictures, (1000..=2200).step_by(100).collect::<Vec<_>>());
    drop(feed);
    assert_eq!(previews.wait_for_watched_change(&watched).await, []);
}
