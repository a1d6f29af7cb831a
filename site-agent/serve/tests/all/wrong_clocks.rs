//! Footage that was recorded before its clock had been compared with the hub's, in timelines, exports and both verifiers.

use archive::ClockConfirmation;
use archive::unfinished::NoUnfinishedSegments;
use media::SegmenterOutput;
use media::proof::{ClockFinding, Report, caveats};
use playback::StreamFootage;
use playback::feed::FeedItem;
use playback::feed::recorded::{Progress, RecordedFeed};
use serde_json::{Value, json};
use wire::proto::ClockSetting;
use wire::proto::entry::Kind;
use wire::time::rfc3339;

use crate::clip::h264;
use crate::hls::{addresses, conforming, values};
use crate::scene::{A, B, C, Scene, Server, at, ledger, site};
use crate::verifiers::{Form, show, verify_export};

const BOOT: u64 = 7;
const CONFIRMED_S: f64 = 500.0;

/// Records 12 s that are stored from `stored_s` on, by a clock according to which the boot was then.
async fn record_unchecked(scene: &Scene, run: u8, boot: u64, stored_s: f64) {
    let mut segmenter = scene.open(run, stored_s).await;
    let mut outputs = h264().send(&mut segmenter, at(stored_s));
    outputs.extend(segmenter.cut());
    for output in &mut outputs {
        if let SegmenterOutput::Closed(segment) = output {
            segment.unchecked_clock = Some(ClockSetting { boot, booted_us: at(stored_s).0 });
        }
    }
    scene.enter(run, outputs).await;
    scene.end(run).await;
}

/// Run C records from `CONFIRMED_S` on.
async fn confirm(scene: &Scene, booted_s: f64, earlier_boots: &[u64]) {
    let confirmation = ClockConfirmation {
        at_us: at(CONFIRMED_S).0,
        boot: BOOT,
        booted_us: at(booted_s).0,
        earlier_boots: earlier_boots.to_vec(),
        checked_until_us: None,
    };
    let mut segmenter = scene.open(C, CONFIRMED_S).await;
    scene.append(C, CONFIRMED_S, Kind::Event(confirmation.to_event())).await;
    scene.record(C, &mut segmenter, h264(), CONFIRMED_S).await;
    scene.end(C).await;
}

fn range(from_s: f64, to_s: f64) -> String {
    format!("from={}&to={}", at(from_s).0, at(to_s).0)
}

async fn coverage(server: &Server, from_s: f64, to_s: f64) -> Value {
    let answer = server.get(&Server::camera(&format!("coverage?summary=1&{}", range(from_s, to_s)))).await;
    serde_json::from_slice(&answer.body).unwrap()
}

async fn playlist(server: &Server, from_s: f64, to_s: f64) -> String {
    conforming(server, &Server::camera(&format!("hls.m3u8?{}", range(from_s, to_s)))).await
}

/// The report, on which both verifiers agree, and the page's words.
async fn export(server: &Server, query: &str) -> (Report, String) {
    let answer = server.get(&Server::camera(&format!("export.mp4?{query}"))).await;
    assert_eq!(answer.status, 200, "{}", String::from_utf8_lossy(&answer.body));
    let report = verify_export(&answer.body[..]);
    assert!(report.ok, "{:?}", report.problems);
    (report, show(&answer.body, &Form::default()).words)
}

#[tokio::test(flavor = "multi_thread")]
async fn footage_with_a_measured_error_is_found_under_both_times_and_both_verifiers_state_both() {
    let scene = Scene::empty().await;
    record_unchecked(&scene, A, BOOT, 0.0).await;
    let server = scene.serve().await;
    assert_eq!(coverage(&server, 2.0, 6.0).await["clock"][0]["state"], "unchecked");
    confirm(&scene, 400.0, &[]).await;
    for (from_s, state, cause) in [(2.0, "recorded", Value::Null), (402.0, "gap", json!("clock"))] {
        let shown = coverage(&server, from_s, from_s + 4.0).await;
        let (span, clock) = (&shown["spans"][0], &shown["clock"][0]);
        assert_eq!((&span["state"], &span["cause"]), (&json!(state), &cause), "{shown:#}");
        assert_eq!((&clock["from_us"], &clock["true_from_us"]), (&json!(at(0.0).0), &json!(at(400.0).0)));
        let bars = server
            .get(&format!("/api/v1/coverage?cameras=shop-7/till-1&{}", range(from_s, from_s + 4.0)))
            .await;
        assert_eq!(
            serde_json::from_slice::<Value>(&bars.body).unwrap()["cameras"][0]["clock"],
            shown["clock"]
        );

        let (report, words) = export(&server, &range(from_s, from_s + 4.0)).await;
        let stated = Vec::from_iter(report.clock.iter().map(|part| (part.from_us, part.true_from_us)));
        assert_eq!((report.frames, stated), (100, vec![(at(2.0).0, Some(at(402.0).0))]));
        assert!(caveats(&report).contains(&"some or all of it is dated by a wrong clock"));
        assert!(
            words.contains("22:13:22") && words.contains("The true time is\n2023-11-14 22:20:02"),
            "{words}"
        );
    }
    let (with_later_footage, _) = export(&server, &range(399.0, CONFIRMED_S + 20.0)).await;
    assert_eq!(with_later_footage.frames, 600);
}

#[tokio::test(flavor = "multi_thread")]
async fn footage_with_a_measured_error_plays_at_its_true_time_although_another_boot_has_its_stored_time() {
    // The clock was behind, or so far ahead that the stored time is still to come.
    for stored_s in [0.0, 1e9] {
        let scene = Scene::empty().await;
        record_unchecked(&scene, A, 5, stored_s).await;
        record_unchecked(&scene, B, BOOT, stored_s).await;
        confirm(&scene, 400.0, &[5]).await;
        let server = scene.serve().await;
        let text = playlist(&server, 390.0, CONFIRMED_S + 4.0).await;
        let dates = [400.0, 404.0, 408.0, CONFIRMED_S].map(|second| rfc3339(at(second)));
        assert_eq!(values(&text, "#EXT-X-PROGRAM-DATE-TIME"), dates, "{text}");
        for (address, run) in addresses(&text).iter().zip([B, B, B, C]) {
            assert!(address.contains(&ledger(run).origin.to_string()), "{text}");
        }
        assert_eq!(server.get(&Server::camera(&format!("still?at={}", at(405.0).0))).await.status, 200);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_has_the_footage_at_its_true_time_also_after_hours_without_any() {
    let scene = Scene::empty().await;
    record_unchecked(&scene, A, BOOT, -1e6).await;
    confirm(&scene, -9000.0, &[]).await;
    let (site, stream) = (site(), ledger(A).stream);
    let footage = StreamFootage::new(&scene.archive, &NoUnfinishedSegments, &site, &stream);
    let (mut feed, mut times) = (RecordedFeed::new(at(-50_000.0), Some(at(0.0))), Vec::new());
    'feed: while let Progress::Items(items) = feed.advance(&footage, at(1000.0)).unwrap() {
        for item in items {
            match item {
                FeedItem::Video(frame) => times.push(frame.recorded),
                FeedItem::End(_) => break 'feed,
                _ => {}
            }
        }
    }
    assert_eq!((times.len(), times[0]), (300, at(-9000.0)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_claimed_error_displaces_no_footage_from_a_playlist() {
    let scene = Scene::empty().await;
    record_unchecked(&scene, A, BOOT, 0.0).await;
    let mut before = scene.open(B, 481.0).await;
    scene.record(B, &mut before, h264(), 481.0).await;
    confirm(&scene, 490.5, &[]).await;
    let text = playlist(&scene.serve().await, 480.0, 520.0).await;
    let seconds_of = |run: u8| -> f64 {
        let segments = values(&text, "#EXTINF").into_iter().zip(addresses(&text));
        let own = segments.filter(|(_, address)| address.contains(&ledger(run).origin.to_string()));
        own.map(|(duration, _)| duration.split_once(',').unwrap().0.parse::<f64>().unwrap()).sum()
    };
    assert_eq!([B, C].map(seconds_of), [12.0; 2], "{text}");
    assert!(seconds_of(A) > 4.0, "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_has_both_readings_of_a_time_that_is_stored_and_true_in_one_stretch() {
    let scene = Scene::empty().await;
    record_unchecked(&scene, A, BOOT, 0.0).await;
    confirm(&scene, 3.0, &[]).await;
    let (report, _) = export(&scene.serve().await, &range(6.0, 8.0)).await;
    assert_eq!(
        (report.from_us, report.to_us, report.clock[0].true_from_us),
        (at(3.0).0, at(8.0).0, Some(at(6.0).0))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_claimed_error_neither_displaces_other_footage_nor_adds_any_to_an_export() {
    let scene = Scene::empty().await;
    record_unchecked(&scene, A, BOOT, 0.0).await;
    let mut between = scene.open(B, 100.0).await;
    scene.record(B, &mut between, h264(), 100.0).await;
    confirm(&scene, CONFIRMED_S - 6.0, &[]).await;
    let server = scene.serve().await;
    assert_eq!(coverage(&server, CONFIRMED_S, CONFIRMED_S + 4.0).await["recorded_s"], 4.0);
    let (report, _) = export(&server, &range(CONFIRMED_S - 4.0, CONFIRMED_S + 4.0)).await;
    assert_eq!((report.from_us, report.frames, report.clock), (at(CONFIRMED_S).0, 100, vec![]));
    assert_eq!(report.gaps[0].cause.as_deref(), Some("clock"));
}

#[tokio::test(flavor = "multi_thread")]
async fn each_of_two_boots_with_the_same_hour_can_be_exported_and_says_that_its_time_is_unknown() {
    let scene = Scene::empty().await;
    record_unchecked(&scene, A, 5, 0.0).await;
    record_unchecked(&scene, B, 6, 0.0).await;
    confirm(&scene, 400.0, &[5, 6]).await;
    let server = scene.serve().await;
    for shown in [coverage(&server, 2.0, 6.0).await, coverage(&server, 450.0, 550.0).await] {
        assert_eq!([&shown["clock"][0]["state"], &shown["clock"][1]["state"]], ["unknown"; 2], "{shown:#}");
    }
    for run in [A, B].map(|run| ledger(run).origin) {
        let (report, words) = export(&server, &format!("{}&recorder={run}", range(2.0, 6.0))).await;
        let stated =
            Vec::from_iter(report.clock.iter().map(|part| (part.origin, part.state, part.true_to_us)));
        assert_eq!(stated, [(run, ClockFinding::Unknown, Some(at(CONFIRMED_S).0))]);
        assert!(words.contains("The true time is unknown"), "{words}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clock_that_turns_out_to_be_right_is_not_mentioned() {
    let scene = Scene::empty().await;
    record_unchecked(&scene, A, BOOT, 0.0).await;
    confirm(&scene, 0.5, &[]).await;
    let server = scene.serve().await;
    assert_eq!(coverage(&server, 0.0, 20.0).await.get("clock"), None);
    let (report, words) = export(&server, &range(2.0, 6.0)).await;
    assert!(report.clock.is_empty() && !words.contains("clock"), "{words}");
}
