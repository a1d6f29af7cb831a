//! A pair from its beginning to its end, with `holdfast pair` and the fleet's file.

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, play};
use serde_json::{Value, json};
use testbed::rig::{Pair, PairPlan, eventually};
use wire::clock::wall;

#[test]
fn a_pair_is_made_shown_exported_and_ended() {
    let sites = PairPlan::new(vec![camera("till-1"), camera("door")]).sites().unwrap();
    play(&sites, &QUICK, |scene| {
        scene.rig.prepare_pair(Pair::FIRST)?;
        scene.rig.set_pair_key(1, "cameras_max", "1")?;
        scene.rig.start()?;
        scene.await_recording(0)?;
        eventually("the hub knows both sites", PATIENCE, || done(scene, "pair add shop-a shop-b --dry-run"))?;
        ensure!(done(scene, "pair list")?["pairs"] == json!([]), "a dry run has made a pair");
        for (command, cause) in [
            ("pair add shop-a shop-a", "its own partner"),
            ("pair add shop-a shop-z", "shop-z"),
            ("pair add shop-z shop-b", "shop-z"),
            ("pair add shop-a shop-b --camera yard", "no camera `yard`"),
            ("pair add shop-a shop-b --keep-days 0", "--keep-days"),
            ("pair list shop-a", "in no pair"),
        ] {
            let result = at_hub(scene, command)?;
            ensure!(result["error"].as_str().is_some_and(|why| why.contains(cause)), "{command}: {result}");
        }

        done(scene, "pair add shop-a shop-b")?;
        eventually("one camera is beyond the partner's capacity", PATIENCE, || {
            let result = at_hub(scene, "pair list")?;
            let cameras = result["pairs"][0]["cameras"].as_array().context("no pair")?;
            let mut states = Vec::from_iter(cameras.iter().filter_map(|camera| camera["state"].as_str()));
            states.sort_unstable();
            ensure!(result["ok"] == false && states == ["beyond_capacity", "protected"], "{result}");
            Ok(())
        })?;
        for (side, site) in [(Side::Hub, 0), (Side::Site, 1)] {
            let status = scene.holdfast(side, site, &["status"])?;
            ensure!(has_problem(&status, "pair_does_not_protect"), "{side:?}: {status}");
        }

        done(scene, "pair add shop-a shop-b --camera door --keep-days 3")?;
        let pair = eventually("the pair protects its camera", PATIENCE, || done(scene, "pair list shop-b"))?;
        let pair = &pair["pairs"][0];
        ensure!(pair["consent"] == true && pair["chosen"] == json!(["door"]), "{pair}");
        ensure!(!has_problem(&at_hub(scene, "status")?, "pair_does_not_protect"), "the problem stays");
        done(scene, "gaps --site shop-b --since 1m")?;
        let at_site = scene.holdfast(Side::Site, 0, &["status"])?;
        ensure!(at_site["pairs"][0]["partner"] == "shop-b", "{at_site}");

        let file = scene.file("fleet.toml").display().to_string();
        scene.holdfast(Side::Hub, 0, &["fleet", "export", "-o", &file])?;
        let text = std::fs::read_to_string(&file)?;
        let keys = "partner = \"shop-b\"\npartner_cameras = [\"door\"]\npartner_keep_days_max = 3\n";
        ensure!(text.contains(keys), "{text}");
        let again = scene.holdfast(Side::Hub, 0, &["apply", &file])?;
        ensure!(again["changes"] == json!([]), "{again}");

        done(scene, "pair remove shop-a --dry-run")?;
        done(scene, "pair list shop-a")?;
        done(scene, "pair remove shop-a")?;
        scene.rig.await_pair(Pair::FIRST, 0)?;
        ensure!(done(scene, "pair list")?["pairs"] == json!([]), "the pair is still listed");
        scene.holdfast(Side::Hub, 0, &["apply", &file])?;
        scene.rig.await_pair(Pair::FIRST, 1)
    });
}

#[test]
#[ignore = "long: a recorder is killed behind a cut line; ops/test.sh --long"]
fn what_the_partner_has_filled_is_marked_and_is_no_takeover() {
    let sites = PairPlan::new(vec![camera("till-1")]).sites().unwrap();
    play(&sites, &QUICK, |scene| {
        scene.rig.start_paired(Pair::FIRST)?;
        let from = wall();
        scene.await_recorded(Side::Hub, 0, from, 3.0)?;
        // So that no standby at the hub records instead.
        scene.rig.sites[0].cable.cut()?;
        scene.rig.kill_agent(0)?;
        let killed = wall();
        eventually("the partner has recorded for a while", PATIENCE, || {
            let coverage = scene.rig.sites[1].get(&format!(
                "/sites/shop-a/cameras/till-1/coverage?from={}&to={}",
                killed.0,
                wall().0
            ))?;
            ensure!(coverage["recorded_s"].as_f64() >= Some(6.0), "{coverage}");
            Ok(())
        })?;
        scene.rig.start_agent(0)?;
        scene.rig.await_pair(Pair::FIRST, 1)?;
        let to = wall();
        scene.rig.sites[0].cable.heal()?;

        let range = format!("shop-a/till-1 --from @{} --to @{}", from.0 / 1_000_000 + 1, to.0 / 1_000_000);
        let is_partners = |one: &Value| one["source"] == "partner";
        eventually("the hub has the partner's footage", PATIENCE, || {
            let coverage = done(scene, &format!("coverage {range}"))?;
            let spans = coverage["spans"].as_array().context("spans")?;
            let is_whole = spans.iter().all(|span| span["state"] == "recorded");
            ensure!(is_whole && spans.iter().any(is_partners), "{coverage}");
            Ok(())
        })?;
        let export = done(scene, &format!("export {range} -o {}", scene.file("till-1.mp4").display()))?;
        ensure!(export["sources"].as_array().is_some_and(|parts| parts.iter().any(is_partners)), "{export}");
        let gaps = at_hub(scene, "gaps --site shop-a --since 10m")?;
        ensure!(gaps["from_partner_s"].as_f64() >= Some(5.0), "{gaps}");
        let report = scene.rig.hub()?.get(&format!("/report?site=shop-a&from={}&to={}", from.0, to.0))?;
        let site = &report["sites"][0];
        ensure!(site["takeovers"] == json!([]) && site["missing_s"] == 0.0, "{report}");
        ensure!(scene.why(0)?["beside"]["shop-b"]["is_partner"] == true, "`why` doesn't name the partner");
        Ok(())
    });
}

fn at_hub(scene: &Scene, command: &str) -> anyhow::Result<Value> {
    scene.holdfast(Side::Hub, 0, &Vec::from_iter(command.split(' ')))
}

fn done(scene: &Scene, command: &str) -> anyhow::Result<Value> {
    let result = at_hub(scene, command)?;
    ensure!(result["ok"] == true, "holdfast {command}: {result}");
    Ok(result)
}

fn has_problem(status: &Value, kind: &str) -> bool {
    status["problems"].as_array().is_some_and(|problems| problems.iter().any(|one| one["kind"] == kind))
}
