//! Playlists obey RFC 8216. The numbers in the messages are its sections.

use std::time::Duration;

use media::{Segmenter, SegmenterConfig, SegmenterOutput};
use wire::{SegmentNumber, UnixMicros};

use crate::clip::{SendOptions, h264, h265, run};
use crate::live::{parts, publish};
use crate::scene::{A, B, Scene, Server, at, ledger, site};

fn path(from: UnixMicros, to: UnixMicros) -> String {
    Server::camera(&format!("hls.m3u8?from={}&to={}", from.0, to.0))
}

pub(crate) fn values<'a>(playlist: &'a str, tag: &str) -> Vec<&'a str> {
    playlist.lines().filter_map(|line| line.strip_prefix(tag)?.strip_prefix(':')).collect()
}

pub(crate) fn addresses(playlist: &str) -> Vec<String> {
    playlist.lines().filter(|line| !line.starts_with('#')).map(Server::camera).collect()
}

/// What follows the type of the first such box.
fn content<'a>(mp4: &'a [u8], kind: &[u8; 4]) -> &'a [u8] {
    &mp4[mp4.windows(4).position(|found| found == kind).unwrap() + 4..]
}

/// Loads a playlist with all its segments, and checks them.
pub(crate) async fn conforming(server: &Server, path: &str) -> String {
    let answer = server.get(path).await;
    let text = answer.text();
    assert_eq!(answer.header("content-type"), Some("application/vnd.apple.mpegurl"), "4: {text}");
    assert!(text.starts_with("#EXTM3U\n"), "4.3.1.1: {text}");
    for tag in ["#EXT-X-VERSION", "#EXT-X-TARGETDURATION", "#EXT-X-MEDIA-SEQUENCE", "#EXT-X-PLAYLIST-TYPE"] {
        assert_eq!(values(&text, tag).len(), 1, "4.3.3: {tag} in {text}");
    }
    assert!(values(&text, "#EXT-X-VERSION")[0].parse::<u8>().unwrap() >= 6, "7: EXT-X-MAP needs it");
    assert!(
        text.split_once("#EXTINF").is_none_or(|(before, _)| before.contains("#EXT-X-MAP")),
        "3.3: {text}"
    );
    for after in text.split("#EXT-X-DISCONTINUITY\n").skip(1) {
        assert!(after.split("#EXTINF").next().unwrap().contains("PROGRAM-DATE-TIME"), "6.2.1: {text}");
    }
    let dates = values(&text, "#EXT-X-PROGRAM-DATE-TIME");
    for (pair, duration) in dates.windows(2).zip(values(&text, "#EXTINF")) {
        let [start, next] = [pair[0], pair[1]].map(|date| date.parse::<jiff::Timestamp>().unwrap());
        let seconds: f64 = duration.split_once(',').unwrap().0.parse().unwrap();
        assert!(seconds <= next.duration_since(start).as_secs_f64() + 1e-3, "6.2.1: dates overlap in {text}");
    }
    let target: u32 = values(&text, "#EXT-X-TARGETDURATION")[0].parse().unwrap();
    let (durations, mut next_90k) = (values(&text, "#EXTINF"), None);
    assert_eq!(durations.len(), addresses(&text).len(), "4.3.2.1: {text}");
    for (duration, address) in durations.iter().zip(addresses(&text)) {
        let seconds: f64 = duration.split_once(',').unwrap().0.parse().unwrap();
        assert!(seconds.round() <= f64::from(target), "4.3.3.1: {text}");
        let segment = server.get(&address).await;
        assert_eq!(segment.status, 200, "6.2.1: {address} must be available");
        let start_90k = u64::from_be_bytes(content(&segment.body, b"tfdt")[4..12].try_into().unwrap());
        assert_eq!(start_90k, next_90k.unwrap_or(start_90k), "3: timestamps must continue");
        assert_eq!(
            content(&segment.body, b"trun")[20..24],
            [2, 0, 0, 0],
            "3: it should begin with a keyframe"
        );
        next_90k = Some(start_90k + (seconds * 90_000.0).round() as u64);
    }
    text
}

#[tokio::test(flavor = "multi_thread")]
async fn a_playlist_across_gaps_and_recorders_conforms_and_serves_byte_ranges() {
    let scene = Scene::new().await;
    let server = scene.serve().await;
    let playlist = conforming(&server, &path(at(-5.0), at(65.0))).await;
    let first = &addresses(&playlist)[0];
    let whole = server.get(first).await.body;
    let part = server.get_as(&format!("{first}&token={}", server.token), "Range: bytes=10-19\r\n").await;
    assert_eq!((part.status, part.body.as_slice()), (206, &whole[10..20]));
    assert_eq!(part.header("content-range").unwrap(), format!("bytes 10-19/{}", whole.len()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_growing_playlist_lists_unfinished_footage_and_only_changes_at_its_end() {
    let scene = Scene::empty().await;
    let server = scene.serve().await;
    let start_s = wire::clock::wall().since(at(0.0)).as_secs() as f64 - 100.0;
    let growing = path(at(start_s), at(start_s) + Duration::from_secs(3600));
    let mut segmenter = scene.open(A, start_s).await;
    scene.record(A, &mut segmenter, h264(), start_s).await;
    let first = conforming(&server, &growing).await;

    scene.open(B, start_s + 60.0).await;
    parts(B, at(start_s + 60.0))[..5].iter().for_each(|part| publish(&scene, B, part));
    let second = conforming(&server, &growing).await;
    assert!(second.starts_with(&first), "6.2.1:\n{first}\n{second}");
    assert_eq!((addresses(&first).len(), addresses(&second).len()), (3, 4));

    scene.record(A, &mut segmenter, h264(), start_s + 20.0).await;
    assert_eq!(conforming(&server, &growing).await, second, "6.2.1: backlog must not be inserted");
    let restarted = scene.serve().await;
    assert_eq!(conforming(&restarted, &growing).await, second, "6.2.1: nor after a restart");
    let later = conforming(&server, &path(at(start_s), at(start_s + 90.0))).await;
    assert_eq!(addresses(&later).len(), 7, "a new playlist has the backlog");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_listed_segment_stays_available_when_it_is_recovered_under_another_name() {
    let scene = Scene::empty().await;
    let server = scene.serve().await;
    let mut segmenter = scene.open(A, 0.0).await;
    parts(A, at(0.0))[..5].iter().for_each(|part| publish(&scene, A, part));
    let address = addresses(&conforming(&server, &path(at(0.0), at(10.0))).await).remove(0);
    let before = server.get(&address).await.body;

    scene.live.closed(&site(), &ledger(A), SegmentNumber(0));
    let mut outputs = h264().send(&mut segmenter, at(0.0));
    outputs.truncate(6);
    let Some(SegmenterOutput::Closed(segment)) = outputs.last_mut() else {
        panic!("the first segment has five parts")
    };
    let wire::proto::Ledger { origin, stream } = ledger(A).to_proto();
    segment.recovered_from = Some(wire::proto::SegmentName { origin, stream, number: 0 });
    scene.open(B, 20.0).await;
    scene.enter(B, outputs).await;
    assert!(server.get(&address).await.body == before);
}

#[tokio::test(flavor = "multi_thread")]
async fn g711_is_left_out() {
    let scene = Scene::empty().await;
    let mut segmenter = scene.open(A, 0.0).await;
    let mut outputs =
        h264().send_as(&mut segmenter, at(0.0), &SendOptions { sound: Some(7), ..SendOptions::default() });
    outputs.extend(segmenter.cut());
    scene.enter(A, outputs).await;
    let url = scene.serve().await.url(&path(at(0.0), at(12.0)));
    let probe = move || {
        run(
            "ffprobe",
            &["-count_frames", "-show_entries", "stream=codec_name,nb_read_frames", "-of", "csv=p=0", &url],
        )
    };
    let streams = tokio::task::spawn_blocking(probe).await.unwrap();
    assert!(streams.contains("h264,300") && !streams.contains("alaw"), "{streams}");
}

/// Of the first video stream, as ffprobe sees it.
fn probe(url: &str, entries: &str) -> Vec<String> {
    let found = run("ffprobe", &["-select_streams", "v:0", "-show_entries", entries, "-of", "csv=p=0", url]);
    found.lines().map(|line| line.trim_end_matches(',').to_owned()).filter(|line| !line.is_empty()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn h265_is_converted_with_the_times_of_the_recording_and_h264_is_left_alone() {
    let scene = Scene::empty().await;
    let mut a = scene.open(A, 0.0).await;
    scene.record(A, &mut a, h265(), 0.0).await;
    scene.record(A, &mut a, h264(), 20.0).await;
    let server = scene.serve().await;
    let plain = path(at(2.0), at(10.0));
    let converted = format!("{plain}&h264=1");
    conforming(&server, &converted).await;
    let (plain, converted) = (server.url(&plain), server.url(&converted));
    assert_eq!([&plain, &converted].map(|url| probe(url, "stream=codec_name").remove(0)), ["hevc", "h264"]);
    let times = probe(&converted, "frame=pts");
    assert_eq!((times.len(), &times), (8 * 25, &probe(&plain, "frame=pts")));

    let of_h264 = addresses(&server.get(&path(at(20.0), at(24.0))).await.text()).remove(0);
    assert!(server.get(&format!("{of_h264}&h264=1")).await.body == server.get(&of_h264).await.body);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_segment_that_begins_between_keyframes_is_converted_from_the_one_before() {
    let scene = Scene::empty().await;
    drop(scene.open(A, 0.0).await);
    let (four, fragment) = (Duration::from_secs(4), Duration::from_millis(400));
    let config = SegmenterConfig { segment: four, fragment, first_segment: four };
    scene.record(A, &mut Segmenter::new(ledger(A), config, 0).of_site(&site()), h265(), 0.0).await;
    let server = scene.serve().await;
    let query = format!("start_us={}&fragments=1&with_header=true&h264=1", at(0.4).0);
    let url = server.url(&Server::camera(&format!("segments/{}/0.m4s?{query}", ledger(A).origin)));
    assert_eq!(probe(&url, "frame=key_frame")[..2], ["1", "0"]);
    assert_eq!(probe(&url, "frame=pts").len(), 10);
}
