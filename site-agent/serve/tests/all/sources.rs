//! Footage from a card and from a partner is marked in every answer, and only where it is needed.

use std::io::Cursor;

use media::proof::OtherSource;
use serde_json::{Value, json};

use crate::clip::h264;
use crate::scene::{BEGIN_S, CARD, CARD_TIME_ERROR_US, PARTNER, Scene, Server, at};
use crate::verifiers::verify_export;

/// The card has 8 – 20 s, around the gap of 12 – 17 s. The partner has 36 – 48 s, around that of 38 – 45 s.
async fn filled() -> Scene {
    let scene = Scene::new().await;
    for (origin, start) in [(CARD, 8.0), (PARTNER, 36.0)] {
        let mut segmenter = scene.open(origin, start).await;
        scene.record(origin, &mut segmenter, h264(), start).await;
        scene.end(origin).await;
    }
    scene
}

fn range() -> String {
    format!("from={BEGIN_S}&to={}", BEGIN_S + 56)
}

/// The source, the range in whole seconds, and the time error of each item that has a source.
fn marked(items: &Value) -> Vec<Value> {
    let second = |us: &Value| ((us.as_i64().unwrap() - at(0.0).0) as f64 / 1e6).round() as i64;
    let mark = |one: &Value| {
        json!([one["source"], second(&one["from_us"]), second(&one["to_us"]), one["time_error_us"]])
    };
    items.as_array().unwrap().iter().filter(|one| !one["source"].is_null()).map(mark).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn coverage_bars_and_gaps_say_what_has_filled_a_gap() {
    let scene = filled().await;
    let server = scene.serve().await;
    let expected = [json!(["card", 12, 17, CARD_TIME_ERROR_US]), json!(["partner", 38, 45, null])];
    let summary = server.get(&Server::camera(&format!("coverage?summary=1&{}", range()))).await.json();
    assert_eq!(marked(&summary["spans"]), expected, "{summary}");
    let single = server.get(&Server::camera(&format!("coverage?{}", range()))).await.json();
    assert!(marked(&single["spans"]).contains(&json!(["card", 12, 16, CARD_TIME_ERROR_US])), "{single}");

    let bars = server.get(&format!("/api/v1/coverage?cameras=shop-7/till-1&{}", range())).await.json();
    assert_eq!(marked(&bars["cameras"][0]["sources"]), expected, "{bars}");
    assert_eq!(bars["cameras"][0]["spans"], json!([]));
    let gaps = server.get(&format!("/api/v1/gaps?{}", range())).await.json();
    let seconds =
        ["from_card_s", "from_partner_s", "missing_s"].map(|key| gaps[key].as_f64().unwrap().round() as i64);
    assert_eq!(seconds, [5, 7, 0], "{gaps}");
}

#[tokio::test(flavor = "multi_thread")]
async fn both_verifiers_name_the_parts_from_a_card_and_a_partner() {
    let scene = filled().await;
    let server = scene.serve().await;
    let answer = server.get(&Server::camera(&format!("export.mp4?{}", range()))).await;
    let report = verify_export(Cursor::new(&answer.body));
    assert!(report.ok && report.gaps.is_empty(), "{:?}, {:?}", report.problems, report.gaps);
    let sources: Vec<_> = report.sources.iter().map(|period| (period.source, period.time_error_us)).collect();
    assert_eq!(sources, [(OtherSource::Card, Some(CARD_TIME_ERROR_US)), (OtherSource::Partner, None)]);
}
