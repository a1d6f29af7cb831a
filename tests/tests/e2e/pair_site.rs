//! What the two machines of a pair do on their own: consent, allowed addresses, matching, capacity and restarts.

use anyhow::ensure;
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, camera, play};
use serde_json::{Value, json};
use testbed::rig::{CAMERA_PORT, CameraPlan, Pair, PairPlan, Rig, SiteSpec, eventually};
use wire::{SiteId, UnixMicros};

const PAIR: Pair = Pair::FIRST;
const PASSWORD: &str = "only-with-consent";

fn locked(id: &str) -> CameraPlan {
    let open = camera(id);
    let credentials = Some(("viewer".to_owned(), PASSWORD.to_owned()));
    CameraPlan { spec: format!("{},user=viewer,password={PASSWORD}", open.spec), credentials, ..open }
}

/// Waits until the partner says this of each camera: `recorded`, or the state.
fn await_states(rig: &Rig, expected: Value) -> anyhow::Result<()> {
    eventually(&format!("the partner says {expected}"), PATIENCE, || {
        let pair = rig.pair_status(PAIR)?;
        let state = |camera: &Value| {
            let state =
                if camera["at_partner"] == true { json!("recorded") } else { camera["state"].clone() };
            (camera["id"].as_str().unwrap_or_default().to_owned(), state)
        };
        let states = pair["cameras"].as_array().into_iter().flatten().map(state).collect();
        ensure!(Value::Object(states) == expected, "{pair}");
        Ok(())
    })
}

fn set_and_reload(rig: &Rig, site: usize, key: &str, value: &str) -> anyhow::Result<()> {
    rig.set_pair_key(site, key, value)?;
    rig.reload_agent(site)
}

/// Seconds of the first site's camera that the partner has.
fn copied_s(rig: &Rig, from: UnixMicros) -> anyhow::Result<f64> {
    let path = format!("/sites/shop-a/cameras/till-1/coverage?from={}&to={}", from.0, wire::clock::wall().0);
    Ok(rig.sites[PAIR.partner].get(&path)?["recorded_s"].as_f64().unwrap_or_default())
}

fn await_copied(rig: &Rig, from: UnixMicros) -> anyhow::Result<()> {
    eventually("the partner has two seconds of footage", PATIENCE, || {
        let copied_s = copied_s(rig, from)?;
        ensure!(copied_s >= 2.0, "{copied_s} s");
        Ok(())
    })
}

#[test]
fn a_partner_records_without_the_line_and_the_site_until_the_pair_ends() {
    play(&PairPlan::new(vec![locked("till-1")]).sites().unwrap(), &QUICK, |scene| {
        scene.secrets.push(PASSWORD.to_owned());
        let rig = &scene.rig;
        rig.start_paired(PAIR)?;
        let saved = std::fs::read_to_string(rig.sites[PAIR.partner].archive.join("pairs.json"))?;
        ensure!(saved.contains("shop-a") && !saved.contains(PASSWORD), "{saved}");

        rig.sites[0].cable.cut()?;
        rig.kill_agent(PAIR.site)?;
        rig.kill_agent(PAIR.partner)?;
        let restarted = wire::clock::wall();
        rig.start_agent(PAIR.partner)?;
        await_copied(rig, restarted)?;

        rig.sites[0].cable.heal()?;
        rig.unpair(PAIR)?;
        eventually("the partner has stopped", PATIENCE, || {
            let status = rig.sites[PAIR.partner].get("/status")?;
            ensure!(status["pairs"] == json!([]) && status["hosted"] == json!([]), "{status}");
            let mut workers = status["workers"].as_array().into_iter().flatten();
            ensure!(
                workers.any(|one| one["name"] == "recorder for shop-a" && one["state"] == "waiting"),
                "{status}"
            );
            Ok(())
        })?;
        ensure!(copied_s(rig, restarted)? >= 2.0, "the copy went with the pair");
        Ok(())
    });
}

#[test]
#[ignore = "long: half a minute; ops/test.sh --long"]
fn both_files_limit_what_a_partner_records() {
    let plan = PairPlan {
        cameras: vec![locked("till-1"), locked("till-2")],
        partner_cameras: vec![locked("till-1")],
    };
    play(&plan.sites().unwrap(), &STANDBY, |scene| {
        scene.secrets.push(PASSWORD.to_owned());
        let rig = &scene.rig;
        rig.start()?;
        rig.pair(PAIR, "")?;
        await_states(rig, json!({ "till-1": "recorded", "till-2": "unmatched" }))?;
        set_and_reload(rig, PAIR.site, "share_with", "[\"shop-b\"]")?;
        await_states(rig, json!({ "till-1": "recorded", "till-2": "address_not_allowed" }))?;
        set_and_reload(
            rig,
            PAIR.partner,
            "allow",
            &format!("[\"{}/32\"]", rig.sites[0].camera_server.address()),
        )?;
        await_states(rig, json!({ "till-1": "recorded", "till-2": "recorded" }))?;
        set_and_reload(rig, PAIR.partner, "cameras_max", "1")?;
        await_states(rig, json!({ "till-1": "recorded", "till-2": "beyond_capacity" }))?;

        set_and_reload(rig, PAIR.site, "partner_key", &format!("\"{}\"", "12".repeat(32)))?;
        await_states(rig, json!({}))?;
        ensure!(rig.pair_status(PAIR)?["state"] == "refused", "{}", rig.pair_status(PAIR)?);
        set_and_reload(
            rig,
            PAIR.site,
            "partner_key",
            &rig.sites[PAIR.partner].get("/status")?["partner_key"].to_string(),
        )?;
        rig.await_pair(PAIR, 1)
    });
}

#[test]
#[ignore = "long: half a minute; ops/test.sh --long"]
fn a_pair_takes_cameras_from_a_host_section_and_gives_them_back() {
    play(&PairPlan::new(vec![camera("till-1")]).sites().unwrap(), &STANDBY, |scene| {
        let rig = &scene.rig;
        rig.sites[PAIR.site]
            .change(|text| text.replace("\n[standby]\n", "\n[standby]\nhosts = [\"shop-b\"]\n"))?;
        let section = format!(
            "\n[[host]]\nsite = \"shop-a\"\nwhen = \"always\"\n[[host.camera]]\nid = \"till-1\"\n\
             [[host.camera.stream]]\nname = \"main\"\nurl = \"rtsp://{}:{CAMERA_PORT}/till-1\"\n",
            rig.sites[0].camera_server.address()
        );
        rig.sites[PAIR.partner].change(|text| text.to_owned() + &section)?;
        rig.start()?;
        let await_log = |line: &str, reason: &str, times: usize| {
            eventually(&format!("{times} times `{line}` for {reason}"), PATIENCE, || {
                let log = std::fs::read_to_string(&rig.sites[PAIR.partner].log)?;
                ensure!(
                    log.lines().filter(|one| one.contains(line) && one.contains(reason)).count() == times
                );
                Ok(())
            })
        };
        await_log("starting to record", "Listed", 1)?;
        rig.pair(PAIR, "")?;
        rig.await_pair(PAIR, 1)?;
        await_log("stopped recording", "Listed", 1)?;
        await_copied(rig, wire::clock::wall())?;
        rig.unpair(PAIR)?;
        await_log("stopped recording", "Paired", 1)?;
        await_log("starting to record", "Listed", 2)?;
        await_copied(rig, wire::clock::wall())
    });
}

#[test]
#[ignore = "long: two minutes or more; ops/test.sh --long"]
fn one_partner_records_for_two_sites_and_an_ended_copy_expires() {
    let [site, partner] = PairPlan::new(vec![camera("till-1")]).sites().unwrap();
    let other = SiteSpec::new(SiteId::new("shop-c").unwrap(), vec![camera("till-1")]).beside_first();
    play(&[site, partner, other], &QUICK, |scene| {
        let (rig, second, began) = (&scene.rig, Pair { site: 2, ..PAIR }, wire::clock::wall());
        let at_once = "\n[fleet]\nkeep_days_min = 0\nshorten_after_s = 1\n";
        rig.sites[PAIR.partner].change(|text| text.replace("\n[fleet]\n", at_once))?;
        rig.prepare_pair(second)?;
        rig.start_paired(PAIR)?;
        rig.pair(second, "")?;
        rig.await_pair(second, 1)?;
        await_copied(rig, began)?;
        rig.pair(PAIR, "--keep-days 0.001")?;
        eventually("the partner knows the retention", PATIENCE, || {
            ensure!(rig.pair_status(PAIR)?["keep_days_max"].is_number());
            Ok(())
        })?;
        rig.unpair(PAIR)?;
        eventually("the partner has forgotten the first site", 4 * PATIENCE, || {
            let saved = std::fs::read_to_string(rig.sites[PAIR.partner].archive.join("pairs.json"))?;
            ensure!(!saved.contains("shop-a") && saved.contains("shop-c"), "{saved}");
            Ok(())
        })?;
        rig.await_pair(second, 1)
    });
}
