use archive::ArchiveChange;
use serde_json::{Value, json};
use wire::proto::entry::Kind;
use wire::proto::{Fragment, Gap, GapCause, Segment};
use wire::{LedgerId, OriginId, StreamId, UnixMicros};

use crate::scene::{BEGIN_S, Scene, Server, site};

async fn gaps(server: &Server, from: i64, to: i64, more: &str) -> Value {
    let path = format!("/api/v1/gaps?from={}&to={}{more}", BEGIN_S + from, BEGIN_S + to);
    let answer = server.get(&path).await;
    assert_eq!(answer.status, 200, "{}", answer.text());
    answer.json()
}

/// Cause, and from when to when, in seconds after the beginning.
fn summary(rows: &Value) -> Vec<(String, f64, f64)> {
    let seconds = |value: &Value| (value.as_i64().unwrap() - BEGIN_S * 1_000_000) as f64 / 1e6;
    let row = |row: &Value| {
        assert_eq!(
            (&row["site"], &row["camera"], &row["stream"]),
            (&json!("shop-7"), &json!("till-1"), &json!("main"))
        );
        (row["cause"].as_str().unwrap().to_owned(), seconds(&row["from_us"]), seconds(&row["to_us"]))
    };
    rows.as_array().unwrap().iter().map(row).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn gaps_match_coverage_and_are_sorted_longest_first() {
    let scene = Scene::new().await;
    let server = scene.serve().await;
    let answer = gaps(&server, -5, 65, "").await;
    let expected = [("host_down", 56.96, 65.0), ("stopped", 37.96, 45.0), ("camera_down", 11.96, 17.0)];
    assert_eq!(summary(&answer["gaps"]), expected.map(|(cause, from, to)| (cause.to_owned(), from, to)));
    let count = |key: &str| answer[key].as_u64().unwrap();
    assert_eq!((count("cameras"), count("unexplained"), count("shorter"), count("gaps_more")), (1, 0, 0, 0));
    assert_eq!(answer["missing_s"], 20.12);
    assert_eq!((&answer["unknown"], &answer["not_scheduled"]), (&json!([]), &json!([])));

    let long = gaps(&server, -5, 65, "&min_ms=6000&site=shop-7&camera=till-1&stream=main").await;
    assert_eq!(summary(&long["gaps"]).len(), 2);
    assert_eq!((&long["shorter"], &long["shorter_s"]), (&json!(1), &json!(5.04)));
    let before = gaps(&server, -50, -5, "").await;
    assert_eq!(
        (before["gaps"].as_array().unwrap().len(), &before["not_scheduled"][0]["camera"]),
        (0, &json!("till-1"))
    );
    // Now nobody records it; that goes on.
    let now = wire::clock::wall().0 / 1_000_000;
    let answer = gaps(&server, now - BEGIN_S - 3600, now - BEGIN_S, "").await;
    assert_eq!(
        (&answer["gaps"][0]["cause"], &answer["gaps"][0]["ongoing"]),
        (&json!("host_down"), &json!(true))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_requests_are_refused_with_suggestions() {
    let scene = Scene::new().await;
    let server = scene.serve().await;
    let now = wire::clock::wall().0 / 1_000_000;
    for (query, status, said) in [
        ("site=shop-8".to_owned(), 404, "known: shop-7/till-1/main"),
        ("min_ms=soon".to_owned(), 400, "min_ms: invalid digit"),
        (format!("from={}", now + 60), 400, "earlier than"),
        (format!("from={}&to={}", now + 60, now + 90), 400, "in the future"),
        ("from=1&to=1700000000".to_owned(), 400, "at most 744 hours"),
    ] {
        let answer = server.get(&format!("/api/v1/gaps?{query}")).await;
        assert_eq!(answer.status, status, "{query}: {}", answer.text());
        assert!(answer.text().contains(said), "{query}: {}", answer.text());
    }
}

/// A day of 200 cameras, with a gap each and one restart of the recorder.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "a measurement: it writes 1.7 million entries"]
async fn a_day_of_200_cameras() {
    const CAMERAS: usize = 200;
    const SEGMENTS: i64 = 8640;
    let scene = Scene::empty().await;
    let now = wire::clock::wall();
    let begin = now.0 - SEGMENTS * 10_000_000;
    let ledger = |camera: usize, run: u8| LedgerId {
        origin: OriginId([run; 16]),
        stream: StreamId::new(&format!("camera-{camera}"), "main").unwrap(),
    };
    let began = wire::clock::now();
    let archive = scene.archive.clone();
    let write = move || {
        for run in [1, 2] {
            for camera in 0..CAMERAS {
                let opened = UnixMicros(begin + i64::from(run - 1) * SEGMENTS / 2 * 10_000_000);
                let change = ArchiveChange::Open { ledger: ledger(camera, run), site: site(), opened };
                archive.submit_blocking(change).unwrap();
            }
            let half = (i64::from(run) - 1) * SEGMENTS / 2;
            for number in half..half + SEGMENTS / 2 {
                let changes = (0..CAMERAS).map(|camera| {
                    let start_us = begin + number * 10_000_000;
                    let kind = entry(number, start_us, number % 4000 == i64::try_from(camera).unwrap());
                    ArchiveChange::Append {
                        ledger: ledger(camera, run),
                        at: UnixMicros(start_us),
                        kind,
                        file: None,
                    }
                });
                archive
                    .submit_all_blocking(changes.collect())
                    .into_iter()
                    .for_each(|done| assert!(done.is_ok(), "{done:?}"));
            }
            if run == 1 {
                for camera in 0..CAMERAS {
                    archive.submit_blocking(ArchiveChange::End { ledger: ledger(camera, run) }).unwrap();
                }
            }
        }
    };
    tokio::task::spawn_blocking(write).await.unwrap();
    println!("written in {:?}", began.elapsed());
    let server = scene.serve().await;
    for round in ["first", "second"] {
        let began = wire::clock::now();
        let answer = server.get(&format!("/api/v1/gaps?from={begin}&to={}", now.0)).await;
        assert_eq!(answer.status, 200, "after {:?}: {}", began.elapsed(), answer.text());
        let answer = answer.json();
        println!(
            "{round}: {:?}, {} cameras, {} gaps, {} s missing",
            began.elapsed(),
            answer["cameras"],
            answer["gaps"].as_array().unwrap().len(),
            answer["missing_s"]
        );
    }
}

/// A segment of ten fragments, as long as a recorder's; or a gap.
fn entry(number: i64, start_us: i64, is_gap: bool) -> Kind {
    let end_us = start_us + 10_000_000;
    if is_gap {
        let (cause, detail) = (GapCause::CameraDown.into(), "no answer".to_owned());
        return Kind::Gap(Gap { start_us, end_us, cause, detail });
    }
    let fragment = |index: i64| Fragment {
        bytes: 500_000,
        key: true,
        start_us: start_us + index * 1_000_000,
        video_frames: 25,
        frames_hash: vec![7; 32].into(),
        hash: vec![8; 32].into(),
        duration_90k: 90_000,
        ..Fragment::default()
    };
    Kind::Segment(Segment {
        number: number.unsigned_abs(),
        start_us,
        end_us,
        bytes: 5_000_000,
        fragments: (0..10).map(fragment).collect(),
        hash: vec![9; 32].into(),
        header_hash: vec![6; 32].into(),
        ..Segment::default()
    })
}
