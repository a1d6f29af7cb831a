//! From a spreadsheet of 200 shops to a takeover, on three nodes of which one is dead. The steps are in
//! `ops/web/browser/rollout.spec.ts`.

use anyhow::{Context, bail};
use holdfast_tests::browser;
use holdfast_tests::cluster::{CAMERA, Cluster, Layout};
use holdfast_tests::scene::CAMERA_SPEC;
use serde_json::json;
use testbed::rig::{CAMERA_PORT, CameraPlan, programs};

use super::browser_hub::issue_certificate;

#[test]
#[ignore = "long: a browser, three nodes and a takeover; ops/test.sh --long"]
fn a_spreadsheet_of_200_shops_leads_to_a_takeover_with_no_command_but_the_join_line() -> anyhow::Result<()> {
    let camera = CameraPlan::new(CAMERA, format!("{CAMERA_SPEC},user=viewer,password=from-the-sheet"));
    let mut cluster = Cluster::with_camera(Layout { hubs: 3, sites: 1, ..Layout::default() }, &camera)?;
    roll_out(&cluster).inspect_err(|_| {
        cluster.keep_files();
        cluster.print_logs();
    })
}

/// The rig's own site never runs. Its machine has the camera, the browser and the shop that joins, which no node's
/// configuration mentions.
fn roll_out(cluster: &Cluster) -> anyhow::Result<()> {
    let dir = &cluster.dir().join("clients");
    std::fs::create_dir(dir)?;
    issue_certificate(cluster, dir)?;
    let file = dir.join("hub.pem");
    let https = format!("listen = \"0.0.0.0:8443\"\ncertificate = {file:?}\nkey = {file:?}");
    for node in &cluster.hubs {
        node.change(|text| text.replace(&format!("listen = \"{}\"", node.http()), &https))?;
    }
    cluster.start_hub()?;
    cluster.start_cameras(0)?;
    // The second node has no issuer, so it needs the first for every join command.
    let (asked, machine) = (&cluster.hubs[1], &cluster.sites[0]);
    let rig = json!({
        "programs": programs::sibling_binary("holdfast")?.parent(),
        "hub": format!("https://{}:8443", asked.address()),
        "tokenFile": asked.token_file(),
        "authority": dir.join("ca.pem"),
        "nodes": cluster.hubs.iter().map(|node| node.address().to_string()).collect::<Vec<_>>(),
        "camera": format!("rtsp://{}:{CAMERA_PORT}/{CAMERA}", machine.address()),
    });
    browser::run_described("rollout", dir, rig, machine.namespace.as_deref(), |line| {
        match line.split_once(' ').context("expected ACTION NODE")? {
            ("kill-hub", node) => cluster.hubs[node.parse::<usize>()?].kill().map(drop),
            (action, _) => bail!("unknown action `{action}`"),
        }
    })
}
