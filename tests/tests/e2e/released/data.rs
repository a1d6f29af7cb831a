//! What a release stored is all there. Each daemon starts alone, so that the other side can't make up for a loss.

use anyhow::{Context, ensure};
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::installation::{HUB, Installation, SHOP, items, text};

pub(super) fn sha256(bytes: &[u8]) -> String {
    Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The coded frames of an MP4 file, whatever boxes are around them.
pub(super) fn frames(mut mp4: &[u8]) -> Vec<u8> {
    let mut frames = Vec::new();
    while let Some(size) = mp4.first_chunk().map(|size| u32::from_be_bytes(*size) as usize)
        && let Some((whole, rest)) = mp4.split_at_checked(size).filter(|_| size >= 8)
    {
        frames.extend(whole[4..].strip_prefix(b"mdat").unwrap_or_default());
        mp4 = rest;
    }
    frames
}

/// Whether `now` has all that `before` has. Later releases may add keys.
fn includes(now: &Value, before: &Value) -> bool {
    match before {
        Value::Object(before) => before.iter().all(|(key, before)| includes(&now[key], before)),
        Value::Array(before) => {
            before.iter().all(|before| items(now).iter().any(|now| includes(now, before)))
        }
        _ => now == before,
    }
}

pub(super) fn ensure_includes(what: &str, now: &Value, before: &Value) -> anyhow::Result<()> {
    ensure!(!before.is_null() && includes(now, before), "{what}:\n{now}\nlacks some of\n{before}");
    Ok(())
}

/// What `holdfast verify` says of an intact file if it has nothing to trust.
fn report_without_trust(installation: &Installation, file: &str) -> anyhow::Result<Value> {
    let output = installation.run(&format!("holdfast verify {file} --json"))?;
    let report: Value = serde_json::from_slice(&output.stdout).with_context(|| format!("{output:?}"))?;
    ensure!(output.status.code() == Some(1) && report["intact"] == true, "{report:#}");
    Ok(report)
}

pub(super) fn opens_whole(installation: &mut Installation) -> anyhow::Result<()> {
    // Those releases called a file verified although they had nothing to trust.
    let mut expected = installation.expected["export"].clone();
    expected["ok"] = false.into();
    expected["verified"] = false.into();
    ensure_includes("the export", &report_without_trust(installation, "export.mp4")?, &expected)?;
    for (file, before) in installation.expected["signed"]["exports"].as_object().into_iter().flatten() {
        let verified = installation.must_run(&format!("holdfast verify {file} --ca trusted.pem --json"))?;
        ensure_includes(file, &serde_json::from_str(verified.lines().last().unwrap_or_default())?, before)?;
    }
    for site in installation.sites() {
        installation.start(&site)?;
        has_footage(installation, &site, &site)?;
        if site == SHOP {
            let holds = &installation.get(SHOP, "/holds")?.json()["holds"];
            ensure_includes("the site's holds", holds, &installation.expected["site_holds"][SHOP])?;
        }
        installation.stop(&site)?;
    }
    installation.start(HUB)?;
    installation.sites().iter().try_for_each(|site| has_footage(installation, HUB, site))?;
    has_decisions(installation)?;
    is_exported_with_its_signatures(installation)?;
    has_settings_and_case(installation)?;
    has_waits_factor_and_update(installation)
}

fn has_footage(installation: &Installation, daemon: &str, site: &str) -> anyhow::Result<()> {
    let expected = &installation.expected;
    let cameras = installation.get(daemon, &format!("/cameras?site={site}"))?.json();
    let camera = format!("/sites/{site}/cameras/{}", text(&cameras["cameras"][0]["camera"]));
    has_segments(installation, daemon, &camera, &expected["segments"][daemon][site])?;
    let range = format!("from={}&to={}", expected["from_us"], expected["to_us"]);
    let events = installation.get(daemon, &format!("{camera}/events?{range}"))?.json();
    let events =
        items(&events["events"]).iter().map(|event| serde_json::json!([event["at_us"], event["kind"]]));
    ensure_includes("events", &events.collect(), &expected["events"][daemon][site])?;
    if site == SHOP && expected.get("typed_events").is_some() {
        let typed = installation.get(daemon, &format!("/events?site={site}&{range}"))?.json();
        ensure_includes("typed events", &typed["events"], &expected["typed_events"][daemon])?;
    }
    Ok(())
}

pub(super) fn has_segments(
    installation: &Installation,
    daemon: &str,
    camera: &str,
    segments: &Value,
) -> anyhow::Result<()> {
    ensure!(!items(segments).is_empty(), "nothing is expected of {camera} at {daemon}");
    for segment in items(segments) {
        let path = format!("{camera}/segments/{}/{}.m4s", text(&segment["origin"]), segment["segment"]);
        let hash = sha256(&frames(&installation.get(daemon, &path)?.body));
        ensure!(hash == segment["pictures"], "{daemon}: {path} has other frames");
    }
    Ok(())
}

fn has_decisions(installation: &Installation) -> anyhow::Result<()> {
    let expected = &installation.expected;
    installation.wait_for("the hub leads", HUB, "/control", |state| {
        state["log"]["leadership"]["own_term"].is_number()
    })?;
    let get = |path: &str| installation.get(HUB, path).map(|answer| answer.json());
    let sites = &get("/control")?["sites"];
    for key in ["holder", "epoch"] {
        ensure_includes(key, &sites[SHOP][key], &expected["authority"][SHOP][key])?;
    }
    for site in items(&expected["revoked"]).iter().map(|site| &sites[text(site)]) {
        ensure!(site["revoked"] == true || site["revoked_until_us"].is_number(), "not revoked: {site}");
    }
    ensure_includes("holds", &get("/holds")?["holds"], &expected["holds"])?;
    ensure_includes("fetches", &get("/fetches")?["fetches"], &expected["fetches"])?;
    ensure_includes(
        "the drill",
        &get(&format!("/drills/{}", text(&expected["drill"]["id"])))?,
        &expected["drill"],
    )?;
    let Some(accounts) = expected.get("accounts") else { return Ok(()) };
    let login = serde_json::json!({ "user": accounts["user"], "password": accounts["password"] });
    ensure!(
        installation.ask(HUB, &format!("POST /api/v1/sign-in {login}"))?.status == 200,
        "the user can't sign in"
    );
    ensure_includes("grants", &get("/users")?["users"][0]["grants"], &accounts["grants"])?;
    let audit = get(&format!("/audit?from={}&to={}&limit=1000", expected["from_us"], expected["to_us"]))?;
    ensure_includes("the audit log", &audit["records"], &expected["audit"])?;
    let job = &expected["export_job"];
    ensure!(
        sha256(&installation.get(HUB, text(&job["path"]))?.body) == job["sha256"],
        "the export job's file differs"
    );
    Ok(())
}

/// Recorders sign from 0.3.0 on. Earlier footage has to be intact, and must not pass for signed.
fn is_exported_with_its_signatures(installation: &Installation) -> anyhow::Result<()> {
    let segment = &installation.expected["segments"][HUB][SHOP][0];
    let from_us = segment["from_us"].as_i64().context("a segment")? + 1_000_000;
    let path = format!("/sites/{SHOP}/cameras/till-1/export.mp4?from={from_us}&to={}", from_us + 2_000_000);
    std::fs::write(installation.path("again-at-hub.mp4"), installation.get(HUB, &path)?.body)?;
    let report = report_without_trust(installation, "again-at-hub.mp4")?;
    let role = if installation.expected.get("signed").is_some() { "recorder" } else { "unsigned" };
    ensure!(report["footage"][0]["role"] == role, "expected the role `{role}`: {report:#}");
    Ok(())
}

fn has_settings_and_case(installation: &Installation) -> anyhow::Result<()> {
    let Some(case) = installation.expected.get("case") else { return Ok(()) };
    for (path, before) in installation.expected["settings"].as_object().context("settings")? {
        let mut before = before.clone();
        // These come from the site, which doesn't run.
        before.as_object_mut().context("an answer")?.retain(|key, _| key != "delivery" && key != "applied");
        ensure_includes(path, &installation.get(HUB, path)?.json(), &before)?;
    }
    let job = installation.get(HUB, &format!("/exports/{}", text(&case["job"]["id"])))?.json();
    ensure_includes("the case", &job, &case["job"])?;
    for (name, hash) in case["files"].as_object().context("the case's files")? {
        let through = |link: &str| installation.ask(HUB, &format!("GET {}/files/{name}", text(&case[link])));
        ensure!(sha256(&through("link")?.body) == *hash, "the link gives another {name}");
        ensure!(through("withdrawn_link")?.status == 403, "the withdrawn link works again");
    }
    Ok(())
}

fn has_waits_factor_and_update(installation: &Installation) -> anyhow::Result<()> {
    let expected = &installation.expected;
    let Some(waits) = expected.get("waits") else { return Ok(()) };
    let get = |path: &str| installation.get(HUB, path).map(|answer| answer.json());
    ensure_includes("waiting deletions", &get("/deletions")?["deletions"], &waits["deletions"])?;
    let update = get(&format!("/updates/{}", expected["update"]["id"]))?;
    for key in ["version", "packages", "state"] {
        ensure_includes("the update", &update[key], &expected["update"][key])?;
    }
    let factor = &expected["second_factor"];
    for (code, is_right) in [(&factor["used_code"], false), (&factor["recovery_codes"][0], true)] {
        let mut login = factor["login"].clone();
        login["code"] = code.clone();
        let status = installation.ask(HUB, &format!("POST /api/v1/sign-in {login}"))?.status;
        ensure!((status == 200) == is_right, "the recovery code {code} gives status {status}");
    }
    Ok(())
}

/// Stops everything, and restores the release's backup of the control log last.
pub(super) fn is_unchanged(mut installation: Installation) -> anyhow::Result<()> {
    installation.stop(HUB)?;
    installation.stop(SHOP)?;
    for daemon in installation.sites().iter().map(String::as_str).chain([HUB]) {
        let (program, _, data) = Installation::files(daemon);
        installation.must_run(&format!("{program} verify {data}"))?;
    }
    for (file, hash) in installation.expected["files"].as_object().context("files")? {
        ensure!(sha256(&std::fs::read(installation.path(file))?) == *hash, "{file} has changed");
    }
    installation.edit_config(HUB, |config| {
        config.replace("\nnode = 1\n", "\nnode = 9\n").replace("\ndir = \"control\"", "\ndir = \"restored\"")
    })?;
    installation.must_run("dc-hub restore --config hub/hub.toml --from control-backup.json").map(drop)
}
