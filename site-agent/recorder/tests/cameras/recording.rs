//! Recording from simulated cameras: what comes out is what the camera says it sent, and when nothing comes
//! the reason is right.

use std::time::Duration;

use media::{AudioCodec, AudioTrack, VideoCodec};
use recorder::recording::camera::{CameraEvent, CameraSessionOptions};
use recorder::settings::quirks::Teardown;
use wire::proto::GapCause;

use crate::common::camera::{CameraServer, sha256, url};
use crate::common::proxy::{Insert, Proxy, ProxyFaults, Spoil};
use crate::watch::{Collected, SOON, Watch, contiguous, digests, task};

#[tokio::test]
async fn h264_with_aac_and_metadata_arrives_as_sent() {
    let server = CameraServer::start(&["cam=size=320x180,gop=10,audio=aac,onvif_metadata=1"]);
    let task = CameraSessionOptions { audio: true, metadata: true, ..task(server.url("cam")) };
    let mut watch = Watch::start(task, 16);

    let (video, audio, new_session) = watch.connected().await;
    assert!(new_session);
    assert_eq!((video.codec, video.width, video.height), (VideoCodec::H264, 320, 180));
    assert!(video.rfc6381.starts_with("avc1."), "{}", video.rfc6381);
    assert_eq!(&video.sample_entry[4..8], b"avc1");
    let audio = audio.expect("sound");
    assert_eq!((audio.clock_rate, audio.channels, audio.rfc6381.as_str()), (16_000, 1, "mp4a.40.2"));
    let AudioCodec::Aac { sample_entry, frame_length } = audio.codec else { panic!("not AAC") };
    assert_eq!((&sample_entry[4..8], frame_length), (&b"mp4a"[..], 1024));

    let got = watch
        .collect(|got| {
            let reported = got.video.last().is_some_and(|frame| frame.sender_report.is_some());
            reported && got.video.len() > 60 && got.audio.len() > 30 && !got.metadata.is_empty()
        })
        .await;
    watch.stop().await;

    let log = server.log("cam", "video", 0);
    let sent = contiguous(&digests(&got.video, false), &log);
    for ((frame, sent), (next, sent_next)) in
        got.video.iter().zip(sent).zip(got.video.iter().zip(sent).skip(1))
    {
        assert_eq!(frame.key, sent.key);
        let sent_ticks = (sent_next.pts_ns - sent.pts_ns) * 9 / 100_000;
        assert!((next.pts_90k - frame.pts_90k - sent_ticks).abs() <= 1, "times are the camera's");
        assert_eq!(next.rtp.wrapping_sub(frame.rtp), (next.pts_90k - frame.pts_90k) as u32);
        assert!(next.arrival.boot_us >= frame.arrival.boot_us && frame.arrival.boot_us > 0);
        let late_us = frame.arrival.wall.0 - sent.wall_us;
        assert!((0..5_000_000).contains(&late_us), "arrived {late_us} µs after it was sent");
    }
    let report = got.video.last().and_then(|frame| frame.sender_report).unwrap();
    assert!(report.ntp >> 32 > 2_208_988_800, "seconds since 1900");

    let audio: Vec<_> = got.audio.iter().map(|frame| sha256(&frame.data)).collect();
    contiguous(&audio, &server.log("cam", "audio", 0));
    assert!(got.audio.windows(2).all(|pair| pair[1].pts - pair[0].pts == 1024));
    assert!(got.metadata[0].contains("MotionAlarm") && got.metadata[0].ends_with("</tt:MetadataStream>"));
}

#[tokio::test]
async fn h265_arrives_as_sent_and_nothing_is_received_unasked() {
    let server = CameraServer::start(&["cam=codec=h265,size=320x180,gop=10,audio=alaw,onvif_metadata=1"]);
    let mut watch = Watch::of(server.url("cam"));
    let (video, audio, _) = watch.connected().await;
    assert_eq!((video.codec, video.width, video.height), (VideoCodec::H265, 320, 180));
    assert!(video.rfc6381.starts_with("hvc1."), "{}", video.rfc6381);
    assert_eq!(&video.sample_entry[4..8], b"hvc1");
    assert_eq!(audio, None);

    let got = watch.collect(|got| got.video.len() >= 40).await;
    watch.stop().await;
    let log = server.log("cam", "video", 0);
    let sent = contiguous(&digests(&got.video, true), &log);
    assert!(got.video.iter().zip(sent).all(|(frame, sent)| frame.key == sent.key));
    assert!(got.audio.is_empty() && got.metadata.is_empty());
}

#[tokio::test]
async fn g711_arrives_as_sent() {
    let server = CameraServer::start(&["a=size=160x90,audio=alaw", "u=size=160x90,audio=mulaw"]);
    for (name, codec) in [("a", AudioCodec::Alaw), ("u", AudioCodec::Ulaw)] {
        let mut watch = Watch::start(CameraSessionOptions { audio: true, ..task(server.url(name)) }, 16);
        let (_, audio, _) = watch.connected().await;
        let expected = AudioTrack { codec, clock_rate: 8000, channels: 1, rfc6381: String::new() };
        assert_eq!(audio, Some(expected));
        let got = watch.collect(|got| got.audio.len() >= 50).await;
        watch.stop().await;
        let digests: Vec<_> = got.audio.iter().map(|frame| sha256(&frame.data)).collect();
        contiguous(&digests, &server.log(name, "audio", 0));
        assert!(got.audio.windows(2).all(|pair| pair[1].pts - pair[0].pts == 160));
    }
}

#[tokio::test]
async fn changed_parameters_are_reported_before_their_first_frame() {
    let server = CameraServer::start(&["cam=size=320x180,gop=10,change_after=2:160x90"]);
    let mut watch = Watch::of(server.url("cam"));
    let (first, _, _) = watch.connected().await;
    let mut frames = Vec::new();
    let (second, _, new_session) = loop {
        match watch.next().await {
            CameraEvent::Video(frame) => frames.push(frame),
            CameraEvent::Connected { video, audio, new_session, .. } => break (video, audio, new_session),
            other => panic!("unexpected {other:?}"),
        }
    };
    assert!(!new_session);
    assert_eq!((first.width, first.height), (320, 180));
    assert_eq!((second.width, second.height), (160, 90));
    let after = watch.collect(|got| got.video.len() >= 20).await.video;
    assert!(after[0].key, "new parameters begin with a keyframe");
    watch.stop().await;
    frames.extend(after);
    contiguous(&digests(&frames, false), &server.log("cam", "video", 0));
}

#[tokio::test]
async fn parameters_that_come_only_in_band_are_waited_for() {
    let server = CameraServer::start(&["cam=size=320x180,gop=50"]);
    let hide = ProxyFaults {
        replace: Some(("sprop-parameter-sets", "xprop-parameter-sets")),
        ..ProxyFaults::default()
    };
    let proxy = Proxy::start(server.port(), hide).await;
    let at = url(proxy.port(), "cam");
    let mut first = Watch::of(at.clone());
    first.connected().await;
    first.collect(|got| got.video.len() >= 5).await; // the second joins within a group of pictures
    let mut watch = Watch::of(at);
    let (video, _, new_session) = watch.connected().await;
    assert!(new_session);
    assert_eq!((video.width, video.height), (320, 180));
    let got = watch.collect(|got| got.video.len() >= 10).await;
    assert!(got.video[0].key);
    first.stop().await;
    watch.stop().await;
    let log = server.log("cam", "video", 0);
    assert!(contiguous(&digests(&got.video, false), &log)[0].n > 0, "it joined a running camera");
}

#[tokio::test]
async fn a_camera_that_dies_and_comes_back_is_recorded_again() {
    let mut server = CameraServer::start(&["cam=size=160x90,gop=10"]);
    let mut watch = Watch::of(server.url("cam"));
    watch.connected().await;
    let before = watch.collect(|got| got.video.len() >= 20).await;
    server.kill();
    let (cause, detail) = watch.down().await;
    assert_eq!(cause, GapCause::CameraDown);
    assert!(detail.contains(server.url("cam").as_str()), "{detail}");
    let (cause, detail) = watch.down().await;
    assert_eq!(cause, GapCause::CameraDown);
    assert!(detail.contains("is unreachable"), "{detail}");

    server.restart();
    let (_, _, new_session) = watch.connected().await;
    assert!(new_session);
    let after = watch.collect(|got| got.video.len() >= 20).await;
    watch.stop().await;
    contiguous(&digests(&before.video, false), &server.log("cam", "video", 0));
    contiguous(&digests(&after.video, false), &server.log("cam", "video", 1));
}

#[tokio::test]
async fn lost_packets_are_reported_at_their_position() {
    let server = CameraServer::start(&["cam=size=320x180,gop=25,kbit=400"]);
    let lossy = ProxyFaults { lose: 60..62, ..ProxyFaults::default() };
    let proxy = Proxy::start(server.port(), lossy).await;
    let mut watch = Watch::of(url(proxy.port(), "cam"));
    watch.connected().await;
    let mut before = Vec::new();
    let detail = loop {
        match watch.next().await {
            CameraEvent::Video(frame) => before.push(frame),
            CameraEvent::FramesLost { detail } => break detail,
            other => panic!("unexpected {other:?}"),
        }
    };
    assert_eq!(detail, "2 video packets were lost");
    let after = watch.collect(|got| got.video.len() >= 20).await.video;
    watch.stop().await;
    let log = server.log("cam", "video", 0);
    let last = contiguous(&digests(&before, false), &log).last().unwrap().n;
    let next = contiguous(&digests(&after, false), &log)[0].n;
    assert!((last + 2..=last + 4).contains(&next), "frames between {last} and {next} are lost");
}

/// Only the malformed audio or metadata packet is dropped.
#[tokio::test]
async fn broken_sound_and_metadata_cost_no_picture() {
    let server = CameraServer::start(&["cam=size=160x90,gop=10,audio=aac,onvif_metadata=1"]);
    let not_rtp: Spoil = |packet| packet[0] = 0;
    let unmarked: Spoil = |packet| packet[1] &= 0x7f;
    let no_headers: Spoil = |packet| packet[12..14].fill(0);
    let another_source: Spoil = |packet| packet[8] ^= 1;
    const AUDIO: u8 = 2;
    const METADATA: u8 = 4;
    let spoil = Box::leak(Box::new([
        (AUDIO, 3, unmarked),
        (AUDIO, 6, no_headers),
        (AUDIO, 9, not_rtp),
        (AUDIO, 12, another_source),
        (METADATA, 1, not_rtp),
        (METADATA, 2, another_source),
    ]));
    let proxy = Proxy::start(server.port(), ProxyFaults { spoil, ..ProxyFaults::default() }).await;
    let task = CameraSessionOptions { audio: true, metadata: true, ..task(url(proxy.port(), "cam")) };
    let mut watch = Watch::start(task, 16);
    watch.connected().await;
    let enough = |got: &Collected| got.video.len() > 110 && got.audio.len() > 30 && got.metadata.len() > 1;
    let got = watch.collect(enough).await;
    watch.stop().await;
    contiguous(&digests(&got.video, false), &server.log("cam", "video", 0));
    assert_eq!(proxy.seen().connections, 1);
}

#[tokio::test]
async fn a_message_that_is_too_long_is_left_out_and_costs_no_picture() {
    let server = CameraServer::start(&["cam=size=160x90,gop=10,onvif_metadata=1"]);
    let insert = Insert { channel: 2, after: 3, payloads: vec![vec![b'x'; 60_000]; 40] };
    let proxy =
        Proxy::start(server.port(), ProxyFaults { insert: Some(insert), ..ProxyFaults::default() }).await;
    let mut watch =
        Watch::start(CameraSessionOptions { metadata: true, ..task(url(proxy.port(), "cam")) }, 16);
    watch.connected().await;
    let got = watch.collect(|got| got.metadata.len() >= 5).await;
    watch.stop().await;
    assert_eq!(got.metadata.iter().map(String::len).find(|bytes| *bytes > 10_000), None);
    contiguous(&digests(&got.video, false), &server.log("cam", "video", 0));
}

#[tokio::test]
async fn a_frame_that_never_ends_ends_the_session() {
    let server = CameraServer::start(&["cam=size=160x90,gop=10"]);
    // Parts of one slice (FU-A), of which only the first is marked as such.
    let mut payloads = vec![[&[0x7c, 0x05][..], &[1; 60_000]].concat(); 700];
    payloads[0][1] |= 0x80;
    let insert = Insert { channel: 0, after: 15, payloads };
    let proxy =
        Proxy::start(server.port(), ProxyFaults { insert: Some(insert), ..ProxyFaults::default() }).await;
    let mut watch = Watch::of(url(proxy.port(), "cam"));
    let mut frames = 0;
    let (cause, detail) = loop {
        match watch.next().await {
            CameraEvent::Down { cause, detail, .. } => break (cause, detail),
            CameraEvent::Video(_) => frames += 1,
            _ => {}
        }
        assert!(frames <= 15, "the session goes on");
    };
    watch.stop().await;
    assert!(cause == GapCause::CameraDown && detail.contains("no end of a frame"), "{cause:?}: {detail}");
}

#[tokio::test]
async fn a_camera_that_does_not_say_where_its_streams_begin_is_recorded() {
    let server = CameraServer::start(&["cam=size=160x90,gop=10,audio=aac"]);
    let silent = ProxyFaults { replace: Some(("rtptime=", "unknown=")), ..ProxyFaults::default() };
    let proxy = Proxy::start(server.port(), silent).await;
    let mut watch = Watch::start(CameraSessionOptions { audio: true, ..task(url(proxy.port(), "cam")) }, 16);
    watch.connected().await;
    let got = watch.collect(|got| got.video.len() > 20 && got.audio.len() > 5).await;
    watch.stop().await;
    contiguous(&digests(&got.video, false), &server.log("cam", "video", 0));
}

/// A camera, or whoever answers in its place, names another host in `Content-Base`: the password would go there.
#[tokio::test]
async fn a_camera_can_not_have_the_recorder_connect_elsewhere() {
    let server = CameraServer::start(&["cam=size=160x90"]);
    let elsewhere = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let base = |port: u16| &*Box::leak(format!("Content-Base: rtsp://127.0.0.1:{port:05}/").into_boxed_str());
    let redirecting = ProxyFaults {
        replace: Some((base(server.port()), base(elsewhere.local_addr().unwrap().port()))),
        hang_up_on: Some("TEARDOWN"),
        ..ProxyFaults::default()
    };
    let proxy = Proxy::start(server.port(), redirecting).await;
    let mut task = task(url(proxy.port(), "cam"));
    task.stream.quirks.teardown = Teardown::Always;
    let mut watch = Watch::start(task, 16);
    watch.connected().await;
    watch.stop().await;
    // Its session is ended over a new connection, since the first one broke.
    let again = async {
        while proxy.seen().connections < 2 {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        again = tokio::time::timeout(SOON, again) => again.expect("it comes back to the camera"),
        _ = elsewhere.accept() => panic!("it connects to where the camera said"),
    }
}

#[tokio::test]
async fn a_camera_that_falls_silent_is_down() {
    let server = CameraServer::start(&["cam=size=160x90"]);
    let stalling = ProxyFaults { stall_after: Some(30), ..ProxyFaults::default() };
    let proxy = Proxy::start(server.port(), stalling).await;
    let mut watch = Watch::of(url(proxy.port(), "cam"));
    watch.connected().await;
    let (cause, detail) = watch.down().await;
    assert_eq!(cause, GapCause::CameraDown);
    assert!(detail.contains("no frame for 10 s"), "{detail}");
    watch.connected().await;
    watch.stop().await;
}

#[tokio::test]
async fn a_slow_receiver_loses_no_frames_and_causes_no_camera_timeout() {
    let server = CameraServer::start(&["cam=size=160x90,kbit=64,gop=25,audio=aac"]);
    let mut watch = Watch::start(CameraSessionOptions { audio: true, ..task(server.url("cam")) }, 1);
    watch.connected().await;
    // Longer than a silent camera is given; nothing could be awaited instead.
    tokio::time::sleep(Duration::from_secs(11)).await;
    let got = watch.collect(|got| got.video.len() >= 350).await;
    watch.stop().await;
    contiguous(&digests(&got.video, false), &server.log("cam", "video", 0));
}

#[tokio::test]
async fn a_stop_closes_the_session_at_the_camera() {
    let server = CameraServer::start(&["cam=size=160x90"]);
    let proxy = Proxy::start(server.port(), ProxyFaults::default()).await;
    let mut watch = Watch::of(url(proxy.port(), "cam"));
    watch.connected().await;
    let asked = wire::clock::now();
    watch.stop().await;
    assert!(wire::clock::now() - asked < Duration::from_millis(1500));
    assert_eq!(proxy.seen().methods.last().map(String::as_str), Some("TEARDOWN"));

    // A stop is as quick while there is nobody to say goodbye to.
    let mut watch = Watch::of(url(1, "cam"));
    watch.down().await;
    let asked = wire::clock::now();
    watch.stop().await;
    assert!(wire::clock::now() - asked < Duration::from_millis(1500));
}

#[tokio::test]
async fn errors_for_unrecordable_streams_say_what_to_change() {
    let server = CameraServer::start(&["cam=size=160x90"]);
    let mut watch = Watch::of(server.url("other"));
    let (cause, detail) = watch.down().await;
    assert_eq!(cause, GapCause::CameraRefused);
    assert!(detail.contains("check the path"), "{detail}");
    watch.stop().await;

    let jpeg = ProxyFaults { replace: Some(("H264/90000", "XPEG/90000")), ..ProxyFaults::default() };
    let proxy = Proxy::start(server.port(), jpeg).await;
    let mut watch = Watch::of(url(proxy.port(), "cam"));
    let (cause, detail) = watch.down().await;
    assert_eq!(cause, GapCause::Unsupported);
    assert!(detail.contains("offers xpeg") && detail.contains("change the encoding"), "{detail}");
    watch.stop().await;
}
