use std::time::Duration;

use media::AudioCodec;
use playback::feed::FeedFrame;
use proptest::prelude::*;
use retina::rtcp::PacketRef;
use wire::clock::now;

use super::{aac, filler, frame, g711, h264_with, packetizer, picture};
use crate::rtp::{Burst, Mode, Track};

const HOUR_MS: i64 = 3_600_000;

/// In milliseconds: how far timestamps move when the time of recording moves by `step` and `waited` has passed.
fn moved(mode: Mode, is_start: bool, step: i64, waited: u64) -> u32 {
    let (tracks, began) = (h264_with(None), now());
    let mut packetizer = packetizer(&tracks, mode);
    packetizer.video(&picture(0, true), began).unwrap();
    let before = packetizer.video(&picture(100, false), began).unwrap();
    if is_start {
        packetizer.start(&tracks).unwrap();
    }
    let after = packetizer.video(&picture(100 + step, true), began + Duration::from_millis(waited)).unwrap();
    let moved = after.timestamp.wrapping_sub(before.timestamp) / 90;
    assert_eq!(after.first_sequence, before.first_sequence.wrapping_add(1));
    assert_eq!(after.at - before.at, Duration::from_millis(moved.into()));
    assert_eq!((before.is_jump, after.is_jump), (false, (i64::from(moved) - step).abs() > 250));
    moved
}

#[test]
fn a_live_break_keeps_its_length_whatever_the_other_clock_says() {
    assert_eq!(moved(Mode::Live, true, 2900, 3000), 2900);
    assert_eq!(moved(Mode::Live, true, 500, 3000), 500, "the standby had a head start");
    assert_eq!(moved(Mode::Live, true, HOUR_MS, 3000), 3000);
    assert_eq!(moved(Mode::Live, true, -HOUR_MS, 3000), 3000);
    assert_eq!(moved(Mode::Live, true, -20, 3000), 100, "and missed nothing");
    assert_eq!(moved(Mode::Live, false, 60_000, 60_100), 60_000);
    assert_eq!(moved(Mode::Live, false, HOUR_MS, 100), 100, "the clock was set");
}

#[test]
fn a_recorded_gap_or_a_seek_takes_one_frame() {
    assert_eq!(moved(Mode::Recorded, false, HOUR_MS, 0), 100);
    assert_eq!(moved(Mode::Recorded, true, 3000, 0), 100);
    assert_eq!(moved(Mode::Recorded, true, -HOUR_MS, 9000), 100);
    assert_eq!(moved(Mode::Recorded, true, 140, 0), 140);
    assert_eq!(moved(Mode::Recorded, false, 2000, 0), 2000, "a slow camera");
}

#[test]
fn b_frames_have_their_presentation_times_and_a_new_start_is_shown_after_all_of_them() {
    let tracks = h264_with(None);
    let mut packetizer = packetizer(&tracks, Mode::Recorded);
    let origin = packetizer.timestamp_at(Track::Video, Duration::ZERO).unwrap();
    let mut shown = Vec::new();
    for (decoded, shown_after, key) in [(0, 0, true), (40, 120, false), (80, -40, false), (120, 0, true)] {
        if key {
            packetizer.start(&tracks).unwrap();
        }
        let frame = FeedFrame { shown_after_us: shown_after * 1000, ..picture(decoded, key) };
        shown.push(packetizer.video(&frame, now()).unwrap().timestamp.wrapping_sub(origin) / 90);
    }
    assert_eq!(shown, [0, 160, 40, 200]);
}

#[test]
fn sound_has_no_seams_from_rounding() {
    let mut packetizer = packetizer(&h264_with(Some(aac())), Mode::Live);
    packetizer.video(&picture(0, true), now()).unwrap();
    // Half a tick after the picture, where rounding goes either way.
    let sounds = (0..100).map(|number| frame(10 + number * 1_024_000 / 48 + number % 2, true, filler(9)));
    let timestamps: Vec<_> = sounds.map(|sound| packetizer.audio(&sound).unwrap().timestamp).collect();
    assert!(timestamps.windows(2).all(|pair| pair[1].wrapping_sub(pair[0]) == 1024));
}

#[test]
fn sound_that_a_recording_overlaps_is_sent_but_not_the_same_sound_after_a_start() {
    let tracks = h264_with(Some(g711(AudioCodec::Alaw)));
    let mut packetizer = packetizer(&tracks, Mode::Recorded);
    packetizer.video(&picture(0, true), now()).unwrap();
    let sound = |us: i64| frame(us, true, filler(1600));
    let sent = [0, 50_000, 50_125, 250_125].map(|us| packetizer.audio(&sound(us)).unwrap().timestamp);
    assert_eq!(sent.map(|timestamp| timestamp.wrapping_sub(sent[0])), [0, 400, 401, 2001]);
    packetizer.start(&tracks).unwrap();
    let picture = packetizer.video(&picture(100, true), now()).unwrap();
    let again = 100_000 + 300_000 - i64::try_from(picture.at.as_micros()).unwrap();
    assert!(packetizer.audio(&sound(again)).is_none());
    assert!(packetizer.audio(&sound(again + 200_000)).is_some());
}

#[test]
fn sound_stays_with_its_pictures_across_a_gap() {
    let tracks = h264_with(Some(g711(AudioCodec::Alaw)));
    let mut packetizer = packetizer(&tracks, Mode::Recorded);
    let sound = |ms: i64| frame(ms * 1000, true, filler(160));
    assert!(packetizer.audio(&sound(0)).is_none(), "before any picture");
    packetizer.video(&picture(0, true), now()).unwrap();
    let first = packetizer.audio(&sound(0)).unwrap();
    assert!(packetizer.audio(&sound(0)).is_none(), "twice");
    assert!(packetizer.audio(&sound(HOUR_MS)).is_none(), "the viewer would wait for an hour");
    let after = packetizer.video(&picture(HOUR_MS, true), now()).unwrap();
    let second = packetizer.audio(&sound(HOUR_MS)).unwrap();
    assert_eq!((second.at, second.timestamp.wrapping_sub(first.timestamp)), (after.at, 320));
}

proptest! {
    #[test]
    fn no_track_ever_steps_back(
        is_live: bool,
        items in prop::collection::vec((0..3_u8, prop_oneof![-100..100_i64, -9000..9000_i64]), 1..60),
    ) {
        let tracks = h264_with(Some(g711(AudioCodec::Ulaw)));
        let mut packetizer = packetizer(&tracks, if is_live { Mode::Live } else { Mode::Recorded });
        let (mut ms, mut latest) = (0, [None; 2]);
        for (kind, step) in items {
            ms += step;
            let packets = match kind {
                0 => packetizer.start(&tracks).map(|()| None).unwrap(),
                1 => packetizer.video(&picture(ms, true), now()).ok(),
                _ => packetizer.audio(&frame(ms * 1000, true, filler(160))),
            };
            let Some(packets) = packets else { continue };
            if let Some((at, timestamp)) = latest[packets.track.index()].replace((packets.at, packets.timestamp)) {
                prop_assert!(packets.at >= at && packets.timestamp.wrapping_sub(timestamp).cast_signed() >= 0);
            }
        }
    }
}

fn parts(burst: &Burst) -> Vec<PacketRef<'_>> {
    let (mut rest, mut parts) = (burst.datagrams().next().unwrap(), Vec::new());
    while !rest.is_empty() {
        let (part, behind) = PacketRef::parse(rest).unwrap();
        parts.push(part);
        rest = behind;
    }
    parts
}

#[test]
fn reports_tie_both_tracks_to_the_time_of_recording() {
    let mut packetizer = packetizer(&h264_with(Some(aac())), Mode::Recorded);
    let kinds = |burst: Burst| parts(&burst).iter().map(PacketRef::payload_type).collect::<Vec<_>>();
    assert_eq!(kinds(packetizer.report(Track::Video)), [201, 202]);
    packetizer.video(&picture(0, true), now()).unwrap();
    let picture = packetizer.video(&picture(HOUR_MS + 500, true), now()).unwrap();
    let sound = packetizer.audio(&frame((HOUR_MS + 500) * 1000, true, filler(9))).unwrap();
    for packets in [picture, sound] {
        let burst = packetizer.report(packets.track);
        let report = parts(&burst).remove(0).as_sender_report().unwrap().unwrap();
        assert_eq!(report.ntp_timestamp().0, ((2_208_988_800 + 1_700_003_600) << 32) | (1 << 31));
        assert_eq!(
            (report.ssrc(), report.rtp_timestamp()),
            (packetizer.ssrc(packets.track), packets.timestamp)
        );
    }
    assert_ne!(packetizer.ssrc(Track::Video), packetizer.ssrc(Track::Audio));
    assert_eq!(kinds(packetizer.goodbye(Track::Audio)), [200, 202, 203]);
}

#[test]
fn reports_hide_a_small_step_back_but_such_steps_do_not_add_up() {
    let tracks = h264_with(None);
    let mut packetizer = packetizer(&tracks, Mode::Live);
    let reported_ms = [1000, 990, 980, 970, 960, 950, 940].map(|recorded| {
        packetizer.start(&tracks).unwrap();
        packetizer.video(&picture(recorded, true), now()).unwrap();
        let burst = packetizer.report(Track::Video);
        let ntp = parts(&burst).remove(0).as_sender_report().unwrap().unwrap().ntp_timestamp().0;
        ((ntp - ((2_208_988_800 + 1_700_000_000) << 32)) * 1000) >> 32
    });
    assert_eq!(reported_ms, [1000, 1040, 1080, 1120, 1160, 1200, 940]);
}
