//! No machine stores a frame from outside a camera's hours.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::clock::Clock;
use holdfast_tests::scene::{PATIENCE, STANDBY, Side, camera, play, site};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::json;
use testbed::rig::{Pair, PairPlan, Settings, eventually, wait_until};
use wire::UnixMicros;
use wire::clock::wall;

use super::{Sent, marked};
use crate::e2e::camera_setup::url;

const LEAD: Duration = Duration::from_secs(45);
const PAUSE: Duration = Duration::from_secs(60);

#[test]
#[ignore = "long: hours are whole minutes"]
fn a_standby_that_has_taken_over_pauses_when_summer_time_changes() {
    pause_for_a_minute(true);
}

#[test]
#[ignore = "long: hours are whole minutes"]
fn a_recorder_that_dies_outside_the_hours_has_a_standby_when_they_begin() {
    pause_for_a_minute(false);
}

#[test]
#[ignore = "long: the quorum's own tests have the rule"]
fn a_recorder_that_returns_outside_the_hours_gets_its_cameras_back() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        let in_three_days = Timestamp::from_microsecond((wall() + Duration::from_secs(3 * 24 * 3600)).0)?;
        let with_hours = format!("\nid = \"till-1\"\nhours = \"{}\"\n", in_three_days.strftime("%a"));
        scene.rig.sites[0].change(|text| {
            text.replace("#time_zone =", "time_zone =").replace("\nid = \"till-1\"\n", &with_hours)
        })?;
        scene.rig.start()?;
        scene.await_protected(0)?;
        scene.rig.kill_agent(0)?;
        scene
            .await_authority(0, "the standby has the site", |life| life["Standby"]["mode"] == "Recording")?;
        scene.rig.start_agent(0)?;
        scene.await_authority(0, "authority is back home", |life| life == "Home")?;
        scene.rig.stop()
    });
}

/// The hours leave out the first minute after the clocks have next changed.
fn pause_for_a_minute(dies_before: bool) {
    let plan = PairPlan::new(vec![marked("office", 48)]);
    play(
        &plan.sites().expect("two sites"),
        &Settings { tier: if dies_before { "hot" } else { "warm" }, ..STANDBY },
        |scene| {
            let (zone, rig) = (jiff::tz::db().get("Europe/Berlin")?, &scene.rig);
            let change = zone
                .following(Timestamp::from_microsecond((wall() + LEAD * 2).0)?)
                .next()
                .context("no summer time")?
                .timestamp();
            let (pause, hour) = (UnixMicros(change.as_microsecond()), zone.to_datetime(change).hour());
            let ahead = Duration::from_secs(pause.since(wall() + LEAD).as_secs());
            let clock = Clock::new(scene, "clock", &format!("+{}", ahead.as_secs()))?;
            rig.daemons().try_for_each(|daemon| clock.attach(daemon))?;
            let hours = format!("except {hour}:00-{hour}:01");
            rig.sites[0].change(|text| {
                text.replace("#time_zone =", "time_zone =")
                    .replace("\nid = \"office\"\n", &format!("\nid = \"office\"\nhours = \"{hours}\"\n"))
            })?;
            let until = |after_s: i64| {
                wait_until("the time has come", PATIENCE * 2, || {
                    Ok((wall() + ahead).0 > pause.0 + after_s * 1_000_000)
                })
            };
            rig.start_paired(Pair::FIRST)?;
            wait_until("it is protected", PATIENCE, || {
                Ok(scene.why(0)?["standby_cameras"]["shop-a/office"]["protected"] == true)
            })?;
            until(-25)?;
            if dies_before {
                rig.kill_agent(0)?;
                scene.await_authority(0, "the standby records", |life| {
                    life["Standby"]["mode"] == "Recording"
                })?;
            }
            ensure!(wall() + ahead < pause, "the start took too long");
            let is_named = || {
                eventually("the gap names the hours", PATIENCE, || {
                    let coverage =
                        scene.coverage(Side::Hub, 0, "office", (pause, pause + PAUSE / 2))?.to_string();
                    ensure!(coverage.contains("not_scheduled") && coverage.contains(&hours), "{coverage}");
                    Ok(())
                })
            };
            until(35)?;
            if !dies_before {
                for daemon in rig.daemons() {
                    let problems = daemon.get("/problems")?.to_string();
                    ensure!(!problems.contains("office"), "{}: {problems}", daemon.name);
                }
                ensure!(scene.authority_changes(0)? == 0, "a pause is no failure");
                is_named()?;
                rig.kill_agent(0)?;
            }
            until(68)?;
            rig.start_agent(0)?;
            // A recorder enters its gaps once a minute, so the last ones of a crashed recorder are `host_down`.
            if dies_before {
                is_named()?;
            }
            rig.stop_daemons()?;

            let sent = Sent::by_office(&rig.sites[0].camera_logs)?;
            for daemon in rig.daemons() {
                let after_s = Vec::from_iter(
                    frames_in(&daemon.store, &sent)?
                        .iter()
                        .map(|at| ((*at + ahead).0 - pause.0) as f64 / 1e6),
                );
                let count =
                    |range: std::ops::Range<f64>| after_s.iter().filter(|at| range.contains(at)).count();
                let found = [count(-45.0..0.0), count(0.0..60.0), count(60.0..65.0)];
                ensure!(
                    found[0] > 0 && found[1] == 0 && (found[2] > 0 || daemon.name == "shop-a"),
                    "{}: {found:?}",
                    daemon.name
                );
            }
            Ok(())
        },
    );
}

fn frames_in(path: &Path, sent: &Sent) -> anyhow::Result<Vec<UnixMicros>> {
    if path.is_dir() {
        return std::fs::read_dir(path)?
            .try_fold(Vec::new(), |all, entry| Ok([all, frames_in(&entry?.path(), sent)?].concat()));
    }
    let is_read = path.is_file() && !path.to_string_lossy().contains("ballast");
    Ok(if is_read { sent.found_in(&std::fs::read(path)?) } else { Vec::new() })
}

#[test]
fn the_hubs_hours_wait_like_a_deletion_and_spare_a_camera_of_the_file() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        let (hub, shop) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
        shop.change(|text| text.replace("\n[fleet]\n", "\n[fleet]\nshorten_after_s = 1\n"))?;
        hub.set_wait(600)?;
        scene.start()?;
        let add = format!("camera add shop-1 office --url {}?again", url(&scene.rig, "till-1"));
        eventually("the camera is added", PATIENCE, || hub.holdfast(&add))?;
        let hour = TimeZone::UTC.to_datetime(Timestamp::from_microsecond(wall().0)?).hour();
        let set = |zone: &str| {
            let site = json!({ "time_zone": zone, "footage": { "hours": format!("{hour}:00-{}:00", (hour + 2) % 24) } });
            hub.client()?.put(
                "/sites/shop-1/settings",
                &json!({ "settings": { "site": site }, "accept_deletion": true }),
            )
        };
        let expect = |office: &str, waits: bool| {
            eventually(&format!("the office is {office}; a change waits: {waits}"), PATIENCE, || {
                let (status, waiting) =
                    (shop.get("/status")?, hub.get("/deletions")?["deletions"].to_string());
                let (settings, states) = (
                    status["settings"].to_string(),
                    ["office/main", "till-1/main"].map(|id| &status["streams"][id]["state"]),
                );
                let told =
                    [waiting.contains("hours of recording"), settings.contains("as soon as it permits")];
                ensure!(
                    states == [office, "recording"]
                        && told == [waits; 2]
                        && (waits || !settings.contains("delayed")),
                    "{states:?} {waiting} {settings}"
                );
                Ok(())
            })
        };
        let wait_for = |seconds: u64| {
            hub.set_wait(seconds).and_then(|()| hub.signal("HUP"))?;
            wait_until("the wait has changed", PATIENCE, || {
                Ok(hub.get("/deletions")?["shorten_after_s"] == seconds)
            })
        };

        let yard = json!({ "id": "yard", "url": format!("{}?yard", url(&scene.rig, "till-1")) });
        let of_yard = json!({ "yard": { "hours": format!("{hour}:00-{}:00", (hour + 2) % 24) } });
        let settings = json!({ "site": { "time_zone": "Asia/Tokyo", "cameras": of_yard } });
        let described = json!({ "id": "shop-1", "settings": settings, "cameras": [yard] });
        hub.post("/fleet", &json!({ "fleet": { "sites": [described] } }))?;
        wait_until("a new camera has its hours without a wait", PATIENCE, || {
            Ok(shop.get("/status")?["streams"]["yard/main"]["state"] == "not_scheduled")
        })?;
        expect("recording", false)?;

        set("Asia/Tokyo")?;
        expect("recording", true)?;
        hub.holdfast("deletions cancel")?;
        expect("recording", false)?;
        wait_for(1)?;
        set("Asia/Tokyo")?;
        expect("not_scheduled", false)?;
        eventually("the hub sees no problem in it", PATIENCE, || {
            let status = hub.get("/status")?;
            ensure!(
                status["recording"].to_string().contains("not_scheduled")
                    && !status["problems"].to_string().contains("office"),
                "{status}"
            );
            Ok(())
        })?;
        set("UTC")?;
        expect("recording", false)?;
        wait_for(600)?;
        set("Asia/Tokyo")?;
        expect("recording", true)
    });
}
