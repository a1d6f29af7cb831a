//! The built-in module, with a real site agent and a camera that plays what the test draws.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, play, site};
use jiff::Timestamp;
use serde_json::Value;
use testbed::rig::{CameraPlan, eventually};

const WIDTH: usize = 256;
const HEIGHT: usize = 144;
const FPS: usize = 10;
const WALK_S: usize = 3;

/// The story begins with an empty room.
fn watch_a_film(story: impl FnOnce(&mut Scene, &Path) -> anyhow::Result<()>) {
    let dir = tempfile::tempdir().expect("make a folder");
    let film = dir.path().join("film");
    show(&film, 1, |_| picture(room)).expect("write the film");
    let spec = format!("size={WIDTH}x{HEIGHT},fps={FPS},gop=10,kbit=300,film={}", film.display());
    play(&[site("shop-1", vec![CameraPlan::new("door", spec)])], &QUICK, |scene| {
        scene.rig.sites[0]
            .change(|text| text.replace("id = \"door\"\n", "id = \"door\"\nmotion = true\n"))?;
        scene.rig.sites[0].change(|text| text.replace("#time_zone =", "time_zone ="))?;
        scene.start()?;
        scene.await_recorded(Side::Site, 0, wire::clock::wall(), 2.0)?;
        story(scene, &film)
    });
}

#[test]
fn movement_is_an_event_at_its_time_and_place_and_a_covered_camera_is_a_problem() {
    watch_a_film(|scene, film| {
        let began = wire::clock::wall();
        show(film, WALK_S * FPS + 1, |number| picture(|x, y| walk(number, x, y)))?;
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

        show(film, 1, |_| picture(|_, _| 150))?;
        await_tampered(scene, true)?;
        eventually("the cover is an event", PATIENCE, || {
            let events = events(scene, Side::Hub, "kind=tamper")?;
            ensure!(events.len() == 1 && events[0]["label"] == "covered", "{events:#?}");
            Ok(())
        })?;
        show(film, 1, |_| picture(room))?;
        await_tampered(scene, false)?;
        scene.rig.stop()
    });
}

#[test]
fn movement_at_the_start_of_the_hours_is_dated_after_the_pause() {
    watch_a_film(|scene, film| {
        let shop = &scene.rig.sites[0];
        let walk_on = || show(film, 30 * FPS, |number| picture(|x, y| walk(number % (6 * FPS), x, y)));
        let await_movement = |is_ongoing: bool| {
            eventually(&format!("somebody moves: {is_ongoing}"), PATIENCE, || {
                let events = events(scene, Side::Site, "kind=motion")?;
                ensure!(events.iter().any(|event| event["ongoing"] == true) == is_ongoing, "{events:#?}");
                Ok(events)
            })
        };
        let in_three_days = wire::clock::wall() + Duration::from_secs(3 * 24 * 3600);
        let hours = format!("hours = \"{}\"\n", Timestamp::from_microsecond(in_three_days.0)?.strftime("%a"));
        walk_on()?;
        await_movement(true)?;
        shop.change(|text| text.replace("motion = true\n", &format!("motion = true\n{hours}")))?;
        shop.signal("HUP")?;
        await_movement(false)?;
        ensure!(shop.get("/status")?["streams"]["door/main"]["state"] == "not_scheduled");

        walk_on()?;
        let resumed = wire::clock::wall().0;
        shop.change(|text| text.replace(&hours, ""))?;
        shop.signal("HUP")?;
        for event in await_movement(true)? {
            let is_on_one_side = match event["ongoing"] == true {
                true => event["start_us"].as_i64() > Some(resumed),
                false => event["end_us"].as_i64() < Some(resumed),
            };
            ensure!(is_on_one_side, "the hours began at {resumed}: {event:#}");
        }
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long: ten minutes of video; ops/test.sh --long"]
fn twenty_visits_to_a_corner_are_found_in_a_shop_that_is_never_still_for_ten_minutes() {
    watch_a_film(|scene, film| {
        let empty = picture(room);
        let mut visits = Vec::new();
        for visit in 0..20 {
            let (enters, stays) = (30 + visit * 37 % 130, 20 + visit * 13 % 50);
            show(film, 45 * FPS, |number| busy_shop(&empty, number, enters..enters + stays))?;
            let began = wire::clock::wall();
            visits.push(began.0 + (enters * 1_000_000 / FPS) as i64);
            scene.await_recorded(Side::Site, 0, began, 30.0)?;
        }
        let corner = "kind=motion&area=0,0.65,0.2,0.35";
        let whole = events(scene, Side::Hub, corner)?;
        ensure!(whole.len() == 1, "the shop was still at times: {whole:#?}");
        let found = events(scene, Side::Hub, &format!("{corner}&visits=true"))?;
        let starts: Vec<_> = found.iter().filter_map(|visit| visit["start_us"].as_i64()).collect();
        let off: Vec<_> = visits
            .iter()
            .filter_map(|at| starts.iter().map(|start| start.abs_diff(*at) / 1000).min())
            .collect();
        let right = off.iter().filter(|ms| **ms <= 2000).count();
        println!("{} found, {right} right; off by {off:?} ms", starts.len());
        ensure!(right >= 19 && starts.len() <= right + 1, "{visits:?}: {found:#?}");
        scene.rig.stop()
    });
}

/// Five people walk to and fro, two of them up to the lower left corner. A sixth is in that corner during `visit`.
/// Only they are drawn, since the next film must be ready before the last one ends.
fn busy_shop(empty: &[u8], number: usize, visit: std::ops::Range<usize>) -> Vec<u8> {
    let to_and_fro = |step: usize, length: usize| length - (step % (2 * length)).abs_diff(length);
    let crowd = [(0, 2, 3), (0, 20, 5), (0, 40, 2), (80, 75, 4), (80, 104, 3)]
        .map(|(left, top, pace)| (left + to_and_fro(number * pace + top, WIDTH - 12 - left), top));
    let visitor = visit.contains(&number).then(|| (to_and_fro(2 * (number - visit.start), 36), 102));
    let mut picture = empty.to_vec();
    for (left, top) in crowd.into_iter().chain(visitor) {
        for y in top..top + 36 {
            picture[y * WIDTH + left..][..12].fill(30);
        }
    }
    picture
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
