//! From a till's journal to a case of clips whose footage is still at the site.

use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, play, site};
use serde_json::json;
use testbed::rig::{CameraPlan, eventually};
use wire::ReplicationMode;
use wire::time::rfc3339;

use super::cases::{text, visit};

#[test]
fn a_journal_is_imported_once_and_its_refund_is_in_a_case_whose_footage_is_fetched() {
    let yard = CameraPlan { replicate: ReplicationMode::OnDemand, ..camera("yard") };
    play(&[site("shop-1", vec![camera("till"), yard])], &QUICK, |scene| {
        scene.start()?;
        scene.await_recording(0)?;
        let (began, hub, journal) = (wire::clock::wall(), &scene.rig.hubs[0], scene.file("journal.csv"));
        scene.await_recorded(Side::Site, 0, began, 5.0)?;
        let at = |seconds| rfc3339(began + Duration::from_secs(seconds));
        let rows = ["Refund;51,50;7", "Refund;9,00;7", "Refund;9,00;7", "Refund;70,00;8"]
            .map(|row| format!("{};{row}\r\n", at(2)));
        std::fs::write(&journal, format!("\u{feff}Time;Event Type;Total;Cashier\r\n{}", rows.concat()))?;
        for (added, repeated) in [(4, 0), (0, 4)] {
            let file = journal.display();
            let done =
                hub.holdfast(&format!("events shop-1/till --import {file} --column event_type=kind"))?;
            ensure!(done["columns"][1]["meaning"] == "kind" && done["warnings"] == json!([]), "{done}");
            ensure!(done["added"] == added && done["repeated"] == repeated, "{done}");
        }
        eventually("one refund is found", PATIENCE, || {
            let found =
                hub.holdfast("events --kind refund --where total>50 --where cashier=7")?["events"].take();
            ensure!(
                found[0]["fields"] == json!({ "total": 51.5, "cashier": 7 }) && found[1].is_null(),
                "{found}"
            );
            Ok(())
        })?;

        let clips =
            format!("--clip yard,{},{},<b>leaves,hurrying --clip till,{},{}", at(3), at(4), at(1), at(3));
        let case = hub.holdfast(&format!("case create shop-1 {clips} --number 7 --reason theft"))?;
        for (index, camera) in ["till", "yard"].into_iter().enumerate() {
            let file = &case["files"][index];
            ensure!(
                file["camera"] == camera && file["check"]["verdict"] == "verified" && file["gaps"] == 0,
                "{case:#}"
            );
        }
        ensure!(case["complete"] == true, "{case:#}");
        let hold = hub.get("/holds")?["holds"][0].take();
        ensure!(hold["hold"] == case["hold"]["hold"] && hold["cameras"] == json!(["till", "yard"]), "{hold}");
        ensure!(!text(&hold["reason"])?.contains("theft"), "{hold}");
        a_case_and_an_export_wait_for_their_end(scene)?;
        let page = visit(hub, text(&hub.holdfast("case link 7 --recipient police")?["path"])?)?;
        page.says(200, "&lt;b&gt;leaves,hurrying")?;
        page.says(200, "total 51.5")?;

        let locked = hub.holdfast("case link 7 --recipient insurer --with-password")?;
        let path = text(&locked["path"])?;
        visit(hub, path)?.says(200, "This link has a password")?;
        for path in [path.to_owned(), path.replace("hflock", "hfcase")] {
            visit(hub, &format!("{path}/files/all.zip"))?.says(404, "no such link")?;
        }
        ensure!(
            !format!("{} {}", hub.get("/audit")?, hub.get("/exports")?).contains(text(&locked["password"])?)
        );
        scene.rig.stop()
    });
}

/// One camera is sent live, and the other only when it is fetched.
fn a_case_and_an_export_wait_for_their_end(scene: &Scene) -> anyhow::Result<()> {
    let hub = &scene.rig.hubs[0];
    let to = wire::clock::wall() + Duration::from_secs(1);
    let range = format!("--from -2s --to {}", rfc3339(to));
    let case = hub.holdfast(&format!(
        "case create shop-1 --camera till --camera yard {range} --number 8 --reason theft"
    ))?;
    for file in [&case["files"][0], &case["files"][1]] {
        ensure!(file["gaps"] == 0 && file["to_us"].as_i64() >= Some(to.0), "{case:#}");
    }
    let file = scene.file("now.mp4");
    let export = hub.holdfast(&format!("export shop-1/till --from -2s --to now -o {}", file.display()))?;
    ensure!(export["complete"] == true && export["gaps"] == json!([]), "{export:#}");
    Ok(())
}
