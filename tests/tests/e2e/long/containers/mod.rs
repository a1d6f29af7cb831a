//! The images of hub, site and gateway: built from the packages, set up as `docs/guide/containers.md` says, and used.

mod engine;

use std::path::Path;

use anyhow::{Context, ensure};
use engine::{Engine, Service, output, words};
use holdfast_tests::scene::{PATIENCE, camera};
use testbed::machine::Network;
use testbed::rig::{Process, eventually, programs};

const HUB: &str = "10.6.1.1";
const CAMERA: &str = "10.7.1.9";
/// Takes a URL, the authority's certificate and the file of a token.
const FETCH_JPEG: &str = r#"import ssl, sys, urllib.request as web
request = web.Request(sys.argv[1], headers={"Authorization": "Bearer " + open(sys.argv[3]).read().strip()})
assert web.urlopen(request, context=ssl.create_default_context(cafile=sys.argv[2])).read(2) == b"\xff\xd8""#;

#[test]
#[ignore = "long"]
fn the_images_record_and_the_hub_takes_over_through_the_gateway() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    story(dir.path()).inspect_err(|_| {
        for name in ["hub", "site", "gateway"] {
            let log = std::fs::read_to_string(dir.path().join(format!("{name}.log"))).unwrap_or_default();
            let lines: Vec<_> = log.lines().collect();
            eprintln!("--- {name}\n{}", lines[lines.len().saturating_sub(30)..].join("\n"));
        }
    })
}

fn story(dir: &Path) -> anyhow::Result<()> {
    let engine = Engine::with_images(dir)?;
    let log = dir.join("cameras.log");
    let (datacenter, shop, lan) = (Network::new(&log)?, Network::new(&log)?, Network::new(&log)?);
    // The hub has no route to the camera.
    datacenter.connect(HUB, &shop, "10.6.1.2")?;
    shop.connect("10.7.1.1", &lan, CAMERA)?;
    let cameras = programs::cameras(CAMERA, 554, &dir.join("cameras"), &[camera("till")])?;
    let mut cameras = Process::start("cameras", &lan.inside(cameras), None, &log)?;
    cameras.await_line("ready", PATIENCE)?;

    let hub = engine.service("hub", &datacenter)?;
    let (site, gateway) = (engine.service("site", &shop)?, engine.service("gateway", &shop)?);
    for service in [&hub, &site, &gateway] {
        service.up()?.0.await_line("is not set up yet", PATIENCE)?;
    }

    let created = hub.run(&format!("init {HUB}"))?;
    ensure!(created.contains("start its container"), "{created}");
    ensure!(engine.volume("hub-data").join("holdfast-authority/ca").is_dir(), "the root key is in no volume");
    ensure!(hub.check_health().is_err(), "a hub that isn't running is healthy");
    let running_hub = hub.up()?;
    eventually("the hub is healthy", PATIENCE, || hub.check_health())?;

    site.run(&eventually("the hub adds a site", PATIENCE, || hub.run("holdfast site add shop-1"))?)?;
    let running_site = site.up()?;
    eventually("the site is healthy", PATIENCE, || site.check_health())?;
    let add = format!("holdfast camera add shop-1 till --url rtsp://{CAMERA}/till");
    eventually("the camera is added", PATIENCE, || hub.run(&add))?;
    await_footage(&hub, "-10m")?;

    // ffmpeg decodes, and is confined although it gets no user namespace here.
    let still = format!("https://{HUB}:8443/api/v1/sites/shop-1/cameras/till/still");
    let [ca, token] = ["hub-config/ca.pem", "hub-data/hub/http-token"]
        .map(|file| engine.volume(file).display().to_string());
    let fetch = datacenter.inside(words(&["/usr/bin/python3", "-c", FETCH_JPEG, &still, &ca, &token]));
    eventually("there is a still picture", PATIENCE, || output(&fetch))?;

    gateway.run(&hub.run("holdfast gateway add shop-1 nas-1")?)?;
    let running_gateway = gateway.up()?;
    eventually("the gateway protects the camera", PATIENCE, || {
        let why = hub.run("holdfast why shop-1")?;
        ensure!(why.contains("protected through the gateway nas-1"), "{why}");
        Ok(())
    })?;
    for service in [&hub, &site] {
        eventually("nothing needs attention", PATIENCE, || service.run("holdfast status"))?;
    }
    for (running, program) in
        [(&running_hub, "dc-hub"), (&running_site, "site-agent"), (&running_gateway, "holdfast-gatewa")]
    {
        ensure!(running.user_of(program)? == "7443", "{program} runs as another user");
    }

    running_site.0.kill()?;
    await_footage(&hub, &jiff::Timestamp::from_microsecond(wire::clock::wall().0)?.to_string())?;
    ensure!(site.check_health().is_err(), "a dead recorder is healthy");
    hub.check_health().context("the hub is blamed for a dead recorder")?;

    // New containers find everything in the volumes, as after an update.
    running_gateway.stop()?;
    running_hub.stop()?;
    let running = [hub.up()?, site.up()?];
    await_footage(&hub, "-10m")?;
    await_footage(&site, "-10m")?;
    running.into_iter().try_for_each(engine::Running::stop)?;

    let tried = hub.json("holdfast try --for 3s --json")?;
    ensure!(tried["cameras"][0]["frames_at_hub"].as_u64() > Some(0), "{tried}");
    Ok(())
}

fn await_footage(service: &Service, from: &str) -> anyhow::Result<()> {
    eventually(&format!("there is footage from {from} on"), PATIENCE, || {
        let coverage = service.json(&format!("holdfast coverage shop-1/till --from {from} --json"))?;
        ensure!(coverage["recorded_s"].as_f64() > Some(3.0), "{coverage}");
        Ok(())
    })
}
