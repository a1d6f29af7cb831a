//! The built-in module, with a real site agent and a camera that plays what the test draws.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, play, site};
use serde_json::Value;
use testbed::rig::{CameraPlan, eventually};

const WIDTH: usize = 256;
const HEIGHT: usize = 144;
const FPS: usize = 10;
const WALK_S: usize = 3;

#[test]
fn movement_is_an_event_at_its_time_and_place_and_a_covered_camera_is_a_problem() {
    let dir = tempfile::tempdir().unwrap();
    let film = dir.path().join("film");
    show(&film, 1, |_| picture(room)).unwrap();
    let spec = format!("size={WIDTH}x{HEIGHT},fps={FPS},gop=10,kbit=300,film={}", film.display());
    play(&[site("shop-1", vec![CameraPlan::new("door", spec)])], &QUICK, |scene| {
        scene.rig.sites[0]
            .change(|text| text.replace("id = \"door\"\n", "id = \"door\"\nmotion = true\n"))?;
        scene.start()?;
        scene.await_recorded(Side::Site, 0, wire::clock::wall(), 2.0)?;

        let began = wire::clock::wall();
        show(&film, WALK_S * FPS + 1, |number| picture(|x, y| walk(number, x, y)))?;
        let event = eventually("the walk has ended", PATIENCE, || {
            let events = events(scene, Side::Hub, "kind=motion")?;
            ensure!(events.len() == 1 && events[0]["ongoing"] == false, "{events:#?}");
            Ok(events[0].clone())
        })?;
        let is_near = |key: &str, seconds: usize| {
            let expected = began + Duration::from_secs(seconds as u64);
            // Events begin and end at whole seconds of the video, and the camera has a delay.
            event[key].as_i64().is_some_and(|at| (-1_200_000..2_500_000).contains(&(at - expected.0)))
        };
        ensure!(is_near("start_us", 0) && is_near("end_us", WALK_S), "it began at {}: {event:#}", began.0);
        ensure!(event["source"] == "module:motion", "{event:#}");
        for (area, found) in [("0.2,0.6,0.1,0.1", 1), ("0.7,0,0.3,1", 0), ("0,0,1,0.3", 0)] {
            let events = events(scene, Side::Site, &format!("kind=motion&area={area}"))?;
            ensure!(events.len() == found, "in {area}: {events:#?}");
        }

        show(&film, 1, |_| picture(|_, _| 150))?;
        await_tampered(scene, true)?;
        eventually("the cover is an event", PATIENCE, || {
            let events = events(scene, Side::Hub, "kind=tamper")?;
            ensure!(events.len() == 1 && events[0]["label"] == "covered", "{events:#?}");
            Ok(())
        })?;
        show(&film, 1, |_| picture(room))?;
        await_tampered(scene, false)?;
        scene.rig.stop()
    });
}

/// Of the first site, since a day ago, the oldest first.
pub(crate) fn events(scene: &Scene, side: Side, query: &str) -> anyhow::Result<Vec<Value>> {
    let from = wire::clock::wall().0 - 86_400_000_000;
    let page = scene.client(side, 0)?.get(&format!("/events?from={from}&order=oldest&{query}"))?;
    page["events"].as_array().cloned().with_context(|| format!("no events in {page:#}"))
}

fn await_tampered(scene: &Scene, is_expected: bool) -> anyhow::Result<()> {
    eventually("the hub knows whether the camera is covered", PATIENCE, || {
        let status = scene.holdfast(Side::Hub, 0, &["status"])?;
        let problems = status["problems"].as_array().context("no problems")?;
        let is_cover = |problem: &Value| {
            problem["kind"] == "camera_tampered" && problem["message"].to_string().contains("covered")
        };
        ensure!(if is_expected { problems.iter().any(is_cover) } else { problems.is_empty() }, "{status:#}");
        Ok(())
    })
}

/// Boxes of many greys.
fn room(x: usize, y: usize) -> u8 {
    let (column, row) = (x / 23, y / 19);
    90 + ((column * column * 37 + row * row * 59 + column * row * 17) % 120) as u8
}

/// Somebody crosses the lower left part.
fn walk(number: usize, x: usize, y: usize) -> u8 {
    let is_person = (4 * number..4 * number + 12).contains(&(x + 12)) && (80..116).contains(&y);
    if is_person { 30 } else { room(x, y) }
}

fn picture(grey: impl Fn(usize, usize) -> u8) -> Vec<u8> {
    let mut picture: Vec<_> = (0..WIDTH * HEIGHT).map(|pixel| grey(pixel % WIDTH, pixel / WIDTH)).collect();
    picture.resize(WIDTH * HEIGHT * 3 / 2, 128);
    picture
}

fn show(film: &Path, pictures: usize, draw: impl Fn(usize) -> Vec<u8>) -> anyhow::Result<()> {
    let new = film.with_extension("new");
    std::fs::write(&new, (0..pictures).map(draw).collect::<Vec<_>>().concat())?;
    Ok(std::fs::rename(new, film)?)
}
