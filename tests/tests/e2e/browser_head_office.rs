//! A support desk, two guards and an auditor at work, while one of three nodes is dead. The steps are in
//! `ops/web/browser/head-office.spec.ts`.

use anyhow::{bail, ensure};
use holdfast_tests::browser;
use holdfast_tests::cluster::{CAMERA, Cluster, play_in};
use serde_json::json;
use testbed::rig::{CAMERA_PORT, CameraPlan, programs};
use wire::clock::wall;

use super::browser_hub::{issue_certificate, serve_https};
use super::case_copies::{maker_first, three_nodes};

fn camera(id: &str, scene: &str, more: &str) -> CameraPlan {
    CameraPlan::new(id, format!("clock=1,fps=10,gop=10,kbit=200,{more},{}", browser::camera_scene(scene)))
}

#[test]
#[ignore = "long: three nodes and two browsers; ops/test.sh --long"]
fn head_office_acts_on_what_it_sees_while_one_of_three_nodes_is_dead() -> anyhow::Result<()> {
    let cameras = [
        camera(CAMERA, "till", "size=160x176,pixel=2/1"),
        camera("back-door", "stockroom", "size=320x176,onvif=wsse,onvif_events=plain"),
    ];
    let cluster = Cluster::with_cameras(three_nodes(), &cameras)?;
    cluster.sites[0].change(|text| text.replace("\nonvif = ", "\nonvif_events = true\nonvif = "))?;
    play_in(cluster, |cluster| {
        let ([keeper, other, dead], site) = (maker_first(cluster)?, &cluster.sites[0]);
        let dir = &cluster.dir().join("browser");
        std::fs::create_dir(dir)?;
        issue_certificate(cluster, dir)?;
        [keeper, other].iter().try_for_each(|node| serve_https(node, dir, site))?;
        dead.kill()?;
        // The camera server has no such stream.
        let url = format!("rtsp://{}:{CAMERA_PORT}/yard", site.address());
        site.change(|text| {
            format!(
                "{text}\n[[camera]]\nid = \"yard\"\n[[camera.stream]]\nname = \"main\"\nurl = \"{url}\"\n"
            )
        })?;
        site.signal("HUP")?;

        let urls = [other, keeper].map(|node| format!("https://{}:8443", node.address()));
        let rig = json!({
            "programs": programs::sibling_binary("holdfast")?.parent(),
            "hub": urls[0],
            "nodes": urls,
            "tokenFile": other.token_file(),
            "authority": dir.join("ca.pem"),
            "cameraLogs": site.camera_logs,
        });
        let (began, mut killed) = (wall(), None);
        browser::run_described("head-office", dir, rig, site.namespace.as_deref(), |line| match line {
            "kill-agent 0" => site.kill().map(|at| _ = killed.get_or_insert(at)),
            "start-agent 0" => site.start(),
            _ => bail!("unknown action `{line}`"),
        })?;

        // The restarts come before the first takeover.
        let mut holes = cluster.account()?.remove("shop-1").map(|account| account.holes).unwrap_or_default();
        holes.retain(|(_, to)| began < *to && Some(*to) < killed);
        ensure!(killed.is_some() && holes.is_empty(), "the restarts have left holes: {holes:?}");
        Ok(())
    });
    Ok(())
}
