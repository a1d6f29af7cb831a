//! Sites take their settings from the hub while they record.

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, play, site, spans};
use serde_json::{Value, json};
use testbed::rig::wait_until;

const SITES: [&str; 3] = ["shop-1", "shop-2", "shop-3"];
/// Its file states the tier.
const STUBBORN: usize = 1;
/// Its line is cut during the first change, and its retention waits for only a second.
const OFFLINE: usize = 2;

#[test]
fn three_sites_take_their_settings_without_losing_a_frame() {
    play(&SITES.map(|id| site(id, vec![camera("till-1")])), &QUICK, |scene| {
        for at in [0, OFFLINE] {
            scene.rig.sites[at].change(|text| text.replace("\ntier = \"none\"\n", "\n"))?;
        }
        scene.rig.sites[OFFLINE]
            .change(|text| text.replace("#shorten_after_s = 86400", "shorten_after_s = 1"))?;
        scene.start()?;
        let began = wire::clock::wall();

        scene.rig.sites[OFFLINE].cable.cut()?;
        apply(scene, "on_demand", "cold")?;
        await_site(scene, 0, "on_demand", &["keep_days_max delayed"])?;
        await_site(scene, STUBBORN, "on_demand", &["keep_days_max delayed", "tier in_file"])?;
        let status = scene.rig.sites[OFFLINE].get("/status")?;
        ensure!(status["settings"].is_null(), "settings have crossed a cut line: {:#}", status["settings"]);
        scene.rig.sites[OFFLINE].cable.heal()?;
        await_site(scene, OFFLINE, "on_demand", &[])?;
        await_delays(scene, &["shop-1", "shop-2"])?;
        // Their footage is too young for the limit.
        await_problems(scene, "retention_shortens", &[])?;
        await_problems(scene, "settings_not_applied", &[])?;
        await_value("the hub has the new tier", json!(["Cold", "None"]), || {
            Ok(json!([scene.why(0)?["known"]["spec"]["tier"], scene.why(STUBBORN)?["known"]["spec"]["tier"]]))
        })?;

        apply(scene, "never", "none")?;
        await_site(scene, 0, "never", &["keep_days_max delayed"])?;
        await_site(scene, STUBBORN, "never", &["keep_days_max delayed", "tier in_file"])?;
        await_site(scene, OFFLINE, "never", &[])?;
        apply(scene, "live", "warm")?;
        let locked = ["keep_days_max delayed", "replicate locked", "tier locked"];
        await_site(scene, 0, "never", &locked)?;
        await_problems(scene, "settings_not_applied", &SITES)?;

        let ended = wire::clock::wall();
        for at in 0..SITES.len() {
            scene.await_recorded(Side::Site, at, ended, 1.0)?;
            let stream = &scene.rig.sites[at].get("/status")?["streams"]["till-1/main"];
            ensure!(stream["connects"] == 1 && stream["holes"] == 0, "{stream:#}");
            let coverage = scene.coverage(Side::Site, at, "till-1", (began, ended))?;
            let is_footage = |span: &Value| span["state"] == "recorded" || span["state"] == "tail";
            ensure!(spans(&coverage)?.iter().all(is_footage), "{coverage:#}");
        }

        scene.rig.kill_hub()?;
        scene.rig.kill_agent(0)?;
        scene.rig.start_agent(0)?;
        await_site(scene, 0, "never", &locked)?;
        await_value("the site knows by itself that the limit deletes nothing", json!([]), || {
            Ok(sites_with(&scene.rig.sites[0].get("/status")?["problems"], "retention_shortens"))
        })
    });
}

#[test]
fn a_replacement_machine_inherits_the_locks_and_sends_nothing_before_it_has_them() {
    play(&[site(SITES[0], vec![camera("till-1")])], &QUICK, |scene| {
        scene.rig.sites[0].change(|text| text.replace("\ntier = \"none\"\n", "\n"))?;
        scene.start()?;
        let (rig, machine) = (&scene.rig, &scene.rig.sites[0]);
        apply(scene, "never", "none")?;
        await_site(scene, 0, "never", &["keep_days_max delayed"])?;
        await_delays(scene, &["shop-1"])?;
        // The first machine never learns that the settings are loosened. The second has reported its locks.
        for _ in 0..2 {
            rig.kill_agent(0)?;
            apply(scene, "live", "warm")?;
            std::fs::remove_file(machine.archive.join("hub-settings"))?;
            machine.cable.cut()?;
            let began = wire::clock::wall();
            rig.start_agent(0)?;
            scene.await_recorded(Side::Site, 0, began, 3.0)?;
            machine.cable.heal()?;
            await_site(scene, 0, "never", &["keep_days_max delayed", "replicate locked", "tier locked"])?;
            await_problems(scene, "settings_not_applied", &["shop-1"])?;
            let coverage = || scene.coverage(Side::Hub, 0, "till-1", (began, wire::clock::wall()));
            let has =
                |coverage: &Value, state| Ok(spans(coverage)?.iter().any(|span| span["state"] == state));
            wait_until("the hub has the entries", PATIENCE, || has(&coverage()?, "at_site"))?;
            let coverage = coverage()?;
            ensure!(!has(&coverage, "recorded")? && !has(&coverage, "tail")?, "{coverage:#}");
        }
        Ok(())
    });
}

fn apply(scene: &Scene, replicate: &str, tier: &str) -> anyhow::Result<()> {
    let settings = json!({
        "time_zone": "Asia/Tokyo",
        "footage": { "keep_days_max": 30, "replicate": replicate },
        "windows": [{ "from": "22:00", "to": "06:00" }],
        "tier": tier,
    });
    let fleet = json!({
        "profiles": [{ "name": "shops", "settings": { "site": settings } }],
        "sites": SITES.map(|id| json!({ "id": id })),
    });
    scene.rig.hubs[0].post("/fleet", &json!({ "fleet": fleet, "accept_deletion": true })).map(drop)
}

/// Each exception is a key and a reason.
fn await_site(scene: &Scene, at: usize, replicate: &str, exceptions: &[&str]) -> anyhow::Result<()> {
    await_value(&format!("{} has its settings", SITES[at]), json!([replicate, exceptions]), || {
        let status = scene.rig.sites[at].get("/status")?;
        let found = status["settings"]["exceptions"].as_array().into_iter().flatten();
        let found: Vec<_> =
            found.map(|one| format!("{} {}", one["key"], one["reason"]).replace('"', "")).collect();
        Ok(json!([status["replicate"]["till-1/main"], found]))
    })
}

fn await_delays(scene: &Scene, sites: &[&str]) -> anyhow::Result<()> {
    await_value("the hub knows who delays its settings", json!(sites), || {
        let status = scene.rig.hubs[0].get("/status")?;
        let unapplied = status["unapplied_settings"].as_object().into_iter().flatten();
        Ok(unapplied
            .filter(|(_, all)| all.to_string().contains("delayed"))
            .map(|(site, _)| site.as_str())
            .collect())
    })
}

fn await_problems(scene: &Scene, kind: &str, sites: &[&str]) -> anyhow::Result<()> {
    await_value(&format!("the hub shows who has the problem {kind}"), json!(sites), || {
        Ok(sites_with(&scene.rig.hubs[0].get("/status")?["problems"], kind))
    })
}

fn sites_with(problems: &Value, kind: &str) -> Value {
    let of_kind = problems.as_array().into_iter().flatten().filter(|problem| problem["kind"] == kind);
    let mut sites: Vec<_> = of_kind.map(|problem| problem["site"].as_str()).collect();
    sites.sort_unstable();
    json!(sites)
}

fn await_value(what: &str, expected: Value, read: impl Fn() -> anyhow::Result<Value>) -> anyhow::Result<()> {
    let mut seen = Value::Null;
    let waited = wait_until(what, PATIENCE, || {
        seen = read()?;
        Ok(seen == expected)
    });
    waited.map(drop).with_context(|| format!("expected {expected}, but saw {seen}"))
}
