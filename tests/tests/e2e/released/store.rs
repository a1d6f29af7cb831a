//! What a release put into an object store is all there. The vault has evicted it and no site runs, so it comes from the store.

use std::fs;

use anyhow::{Context, ensure};
use serde_json::{Value, json};

use super::data::{ensure_includes, has_segments, sha256};
use super::installation::{HUB, Installation, items, text};

const CAMERA: &str = "/sites/shop-1/cameras/till-1";

pub(super) fn is_read_whole(installation: Installation) -> anyhow::Result<()> {
    let mut installation = installation.in_folder("with-store");
    let store = installation.path("store").display().to_string();
    installation.edit_config(HUB, |config| config.replace("/srv/with-store/store", &store))?;
    has_everything(&mut installation)?;

    fs::remove_dir_all(installation.path("hub"))?;
    fs::remove_dir_all(installation.path("ca"))?;
    let rebuilt = installation.must_run(&format!(
        "dc-hub rebuild --json --recovery-key-file recovery.key --store {store} --address 127.0.0.1:7443 --config hub/hub.toml"
    ))?;
    let rebuilt: Value = serde_json::from_str(rebuilt.lines().last().unwrap_or_default())?;
    // The configuration in each backup has an empty section that today's hub doesn't know.
    ensure!(rebuilt["warnings"] == json!([]), "{rebuilt:#}");
    has_everything(&mut installation)?;

    for (object, hash) in installation.expected["objects"].as_object().context("objects")? {
        ensure!(sha256(&fs::read(installation.path(object))?) == *hash, "{object} has changed");
    }
    Ok(())
}

fn has_everything(installation: &mut Installation) -> anyhow::Result<()> {
    installation.start(HUB)?;
    let token = fs::read_to_string(installation.path("hub/vault/http-token"))?;
    installation.expected["tokens"][HUB] = token.trim().into();
    let expected = &installation.expected;
    let range = format!("from={}&to={}", expected["from_us"], expected["to_us"]);
    installation.wait_for("the store is read", HUB, &format!("{CAMERA}/coverage?{range}"), |coverage| {
        let recorded = items(&coverage["spans"]).iter().filter(|span| span["state"] == "recorded");
        recorded.count() >= items(&expected["segments"]).len()
    })?;
    has_segments(installation, HUB, CAMERA, &expected["segments"])?;
    let get = |path: &str| installation.get(HUB, path).map(|answer| answer.json());
    let events = get(&format!("/events?site=shop-1&from={}", expected["from_us"]))?;
    ensure_includes("typed events", &events["events"], &expected["typed_events"])?;
    ensure_includes("holds", &get("/holds")?["holds"], &expected["holds"])?;
    ensure_includes("retention", &get("/retention")?["rules"], &expected["retention"])?;
    ensure_includes("the fleet", &get("/fleet")?, &expected["fleet"])?;
    for (name, hash) in expected["case"]["files"].as_object().into_iter().flatten() {
        let file = installation.ask(HUB, &format!("GET {}/files/{name}", text(&expected["case"]["link"])))?;
        ensure!(sha256(&file.body) == *hash, "the link gives another {name}, with status {}", file.status);
    }
    installation.stop(HUB)
}
