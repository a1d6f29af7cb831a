//! Site and hub say for each camera whether it has a working card, and how far back it reaches.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{CAMERA_SPEC, PATIENCE, QUICK, Scene, Side, camera, play, site};
use serde_json::Value;
use testbed::rig::{CameraPlan, wait_until};
use wire::UnixMicros;
use wire::clock::wall;

/// Its clock is 7 minutes ahead.
pub(super) fn camera_with_card(id: &str, card: &str) -> CameraPlan {
    CameraPlan::new(id, format!("{CAMERA_SPEC},onvif=wsse,onvif_ahead=420,card={card}"))
}

/// Null if that side says nothing about a card.
fn card(scene: &Scene, side: Side, camera: &str) -> anyhow::Result<Value> {
    let (status, stream) = (scene.client(side, 0)?.get("/status")?, format!("{camera}/main"));
    let at_hub =
        || status["sites"]["shop-1"]["cameras"].as_array()?.iter().find(|one| one["stream"] == stream);
    let found = if side == Side::Site { status["streams"].get(&stream) } else { at_hub() };
    Ok(found.map(|stream| stream["card"].clone()).unwrap_or_default())
}

pub(super) fn await_card(scene: &Scene, side: Side, camera: &str, state: &str) -> anyhow::Result<Value> {
    let what = format!("the card of {camera} is {state} ({side:?})");
    let waited = wait_until(&what, PATIENCE, || Ok(card(scene, side, camera)?["state"] == state));
    let found = card(scene, side, camera)?;
    waited.with_context(|| found.to_string())?;
    Ok(found)
}

#[test]
fn status_tells_working_cards_from_empty_and_missing_ones() {
    let cameras = vec![
        camera_with_card("till-1", "on"),
        camera_with_card("door-1", "empty"),
        CameraPlan::new("yard-1", format!("{CAMERA_SPEC},onvif=wsse")),
        camera("plain-1"),
    ];
    play(&[site("shop-1", cameras)], &QUICK, |scene| {
        let began = wall();
        scene.start()?;
        let started = wall();
        for side in [Side::Site, Side::Hub] {
            let working = await_card(scene, side, "till-1", "working")?;
            let offset_us = working["clock_offset_us"].as_i64().context("an offset")?;
            ensure!(offset_us.abs_diff(420_000_000) < 1_000_000, "{working}");
            let oldest = UnixMicros(working["oldest_us"].as_i64().context("how far back it reaches")?);
            let slack = Duration::from_secs(2);
            ensure!((began - slack..started + slack).contains(&oldest), "{working}, started at {began}");
            ensure!(await_card(scene, side, "door-1", "empty")?["oldest_us"].is_null());
            await_card(scene, side, "yard-1", "none")?;
            ensure!(card(scene, side, "plain-1")?.is_null());
            let problems = scene.client(side, 0)?.get("/status")?["problems"].take();
            ensure!(!problems.to_string().contains("card_failing"), "{problems:#}");
        }
        Ok(())
    });
}
