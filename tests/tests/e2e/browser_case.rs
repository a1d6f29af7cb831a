//! H.265 and MJPEG in a browser that decodes neither: on the timeline, and behind the link of a case. The steps are in
//! `ops/web/browser/case.spec.ts`.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::browser;
use holdfast_tests::cluster::{CAMERA, Cluster, play_in};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{CameraPlan, Daemon, eventually};
use wire::UnixMicros;
use wire::clock::wall;

use super::case_copies::{maker_first, three_nodes};
use super::cases::text;

#[test]
#[ignore = "long: three nodes and a browser; ops/test.sh --long"]
fn a_link_plays_and_checks_an_h265_case_while_one_of_three_nodes_is_dead() -> anyhow::Result<()> {
    let camera = |id, codec: &str| CameraPlan::new(id, format!("{codec},clock=1,size=320x176,fps=10,gop=10"));
    let till = CameraPlan {
        audio: true,
        ..camera(CAMERA, &format!("codec=h265,kbit=200,audio=alaw,{}", browser::camera_scene("till")))
    };
    let cluster = Cluster::with_cameras(
        three_nodes(),
        &[till, camera("yard", &format!("codec=mjpeg,{}", browser::camera_scene("yard")))],
    )?;
    cluster.sites[0].change(|text| {
        let named = text.replace("\nname = \"till-1\"", "\nname = \"Kasse\"");
        named.replace("#time_zone = \"Europe/Berlin\"", "time_zone = \"Asia/Kolkata\"")
    })?;
    play_in(cluster, |cluster| {
        let [maker, one, other] = maker_first(cluster)?;
        one.ask(|client| client.put("/sites/shop-1/labels", &json!({ "name": "Köln Süd" })))?;
        let from = wall() - Duration::from_secs(1);
        cluster.await_recorded(maker, 0, from, 3.0)?;
        cluster.kill_cameras(0)?;
        // A shorter gap wouldn't show whether the page's clock jumps with the video.
        std::thread::sleep(Duration::from_secs(2));
        cluster.start_cameras(0)?;
        cluster.await_recorded(maker, 0, wall(), 3.0)?;
        let case = make_case(one, from, wall())?;

        // The browser's node has neither the footage nor the case.
        let has_copy = case["copies"]["nodes"].as_array().context("its copies")?.contains(&json!(one.name));
        let (dead, visited) = if has_copy { (one, other) } else { (other, one) };
        dead.kill()?;
        let link =
            eventually("two nodes decide", PATIENCE, || visited.holdfast("case link 7 --recipient police"))?;
        let dir = &cluster.dir().join("browser");
        std::fs::create_dir(dir)?;
        let rig = json!({
            "hub": visited.url(), "tokenFile": visited.token_file(), "link": link["path"],
            "programs": testbed::rig::programs::sibling_binary("holdfast")?.parent(),
        });
        browser::run_described("case", dir, rig, visited.namespace.as_deref(), |_| Ok(()))
    });
    Ok(())
}

fn make_case(node: &Daemon, from: UnixMicros, to: UnixMicros) -> anyhow::Result<Value> {
    let case = json!({ "number": "7", "reason": "Theft at the till" });
    let order = json!({ "cameras": [CAMERA, "yard"], "from_us": from, "to_us": to, "case": case });
    let path = format!("/exports/{}", text(&node.post("/sites/shop-1/exports", &order)?["export"]["id"])?);
    eventually("the case is done", PATIENCE, || {
        let case = node.get(&path)?;
        ensure!(case["state"] == "done", "{case}");
        Ok(case)
    })
}
