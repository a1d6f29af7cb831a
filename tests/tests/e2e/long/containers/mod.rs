//! The images of hub, site and gateway: built from the packages, set up as `docs/guide/containers.md` says, and used.

mod engine;

use anyhow::{Context, ensure};
use engine::{Engine, Service, output, words};
use holdfast_tests::scene::{PATIENCE, camera};
use serde_json::{Value, json};
use testbed::machine::Network;
use testbed::rig::{Process, eventually, programs};

const HUB: &str = "10.6.1.1";
const CAMERA: &str = "10.7.1.9";
/// Takes a URL, the authority's certificate and the file of a token.
const FETCH_JPEG: &str = r#"import ssl, sys, urllib.request as web
request = web.Request(sys.argv[1], headers={"Authorization": "Bearer " + open(sys.argv[3]).read().strip()})
assert web.urlopen(request, context=ssl.create_default_context(cafile=sys.argv[2])).read(2) == b"\xff\xd8""#;

const SIGN_IN: &str = r#"import contextlib, ssl, sys, urllib.request as web
request = web.Request(sys.argv[1], b'{"user": "ada", "password": "wrong"}', {"Content-Type": "application/json"})
with contextlib.suppress(web.HTTPError): web.urlopen(request, context=ssl._create_unverified_context())"#;

#[test]
#[ignore = "long"]
fn the_images_record_and_the_hub_takes_over_through_the_gateway() -> anyhow::Result<()> {
    let (folder, images) = (tempfile::tempdir()?, engine::build_images()?);
    let dir = folder.path();
    let log = dir.join("cameras.log");
    let (datacenter, shop, lan) = (Network::new(&log)?, Network::new(&log)?, Network::new(&log)?);
    // The hub has no route to the camera.
    datacenter.connect(HUB, &shop, "10.6.1.2")?;
    shop.connect("10.7.1.1", &lan, CAMERA)?;
    let cameras = programs::cameras(CAMERA, 554, &dir.join("cameras"), &[camera("till")])?;
    let mut cameras = Process::start("cameras", &lan.inside(cameras), None, &log)?;
    cameras.await_line("ready", PATIENCE)?;

    let (engine, at_shop) =
        (Engine::start(&dir.join("hub"), &datacenter)?, Engine::start(&dir.join("shop"), &shop)?);
    let (hub, site, gateway) = (
        engine.service("hub", &images)?,
        at_shop.service("site", &images)?,
        at_shop.service("gateway", &images)?,
    );
    for service in [&hub, &site, &gateway] {
        let refusal = service.run("run").err().context("it runs without a configuration")?;
        ensure!(refusal.to_string().contains("is not set up yet"), "{refusal}");
    }

    let created = hub.run(&format!("init {HUB}"))?;
    ensure!(created.contains("start its container"), "{created}");
    ensure!(hub.run("holdfast healthz").is_err(), "a hub that isn't running is healthy");
    hub.up()?;
    engine.docker(&format!("cp holdfast-hub-1:/var/lib/holdfast/holdfast-authority {}", dir.display()))?;
    ensure!(dir.join("holdfast-authority/ca").is_dir(), "the root key is in no volume");
    hub.exec("rm -r holdfast-authority")?;

    site.run(&eventually("the hub adds a site", PATIENCE, || hub.exec("holdfast site add shop-1"))?)?;
    site.up()?;

    let add = format!("holdfast camera add shop-1 till --url rtsp://{CAMERA}/till");
    eventually("the camera is added", PATIENCE, || hub.exec(&add))?;
    await_footage(&hub, "-10m")?;

    // ffmpeg decodes, and is confined although it gets no user namespace here.
    let still = format!("https://{HUB}:8443/api/v1/sites/shop-1/cameras/till/still");
    let [ca, token] =
        [engine.volume("hub-config").join("ca.pem"), engine.volume("hub-data").join("hub/http-token")]
            .map(|file| file.display().to_string());
    let fetch = datacenter.inside(words(&["/usr/bin/python3", "-c", FETCH_JPEG, &still, &ca, &token]));
    eventually("there is a still picture", PATIENCE, || output(&fetch))?;

    // Wrong passwords are counted by address, so the hub must see the real one.
    datacenter.ip("address add fd00:6::1/128 dev lo")?;
    output(&datacenter.inside(words(&[
        "/usr/bin/python3",
        "-c",
        SIGN_IN,
        "https://[fd00:6::1]:8443/api/v1/sign-in",
    ])))?;
    eventually("the audit log has the IPv6 address", PATIENCE, || {
        let records = hub.exec("holdfast audit --json")?;
        ensure!(records.contains("fd00:6::1"), "{records}");
        Ok(())
    })?;

    gateway.run(&hub.exec("holdfast gateway add shop-1 nas-1")?)?;
    gateway.up()?;
    eventually("the gateway protects the camera", PATIENCE, || {
        let why = hub.exec("holdfast why shop-1")?;
        ensure!(why.contains("protected through the gateway nas-1"), "{why}");
        Ok(())
    })?;
    for service in [&hub, &site] {
        eventually("nothing needs attention", PATIENCE, || service.exec("holdfast status"))?;
    }
    for service in [&hub, &site, &gateway] {
        ensure!(service.exec("id -u")?.trim() == "7443", "it runs as another user");
    }
    for service in [&hub, &site] {
        service.await_state("/State/Health/Status", json!("healthy"))?;
        service.compose("kill --signal USR1", "")?;
        service.crash();
        service.await_state("/RestartCount", json!(1))?;
        eventually("all is well after a reload and a crash", PATIENCE, || service.exec("holdfast healthz"))?;
    }
    for engine in [&engine, &at_shop] {
        let volumes = engine.docker("volume ls --quiet")?;
        ensure!(
            volumes.lines().all(|name| name.starts_with("holdfast_")),
            "an update would lose a volume without a name"
        );
    }

    site.compose("kill", "")?;
    await_footage(&hub, &jiff::Timestamp::from_microsecond(wire::clock::wall().0)?.to_string())?;
    hub.exec("holdfast healthz").context("the hub is blamed for a dead recorder")?;

    // New containers find everything in the volumes, as after an update.
    for service in [&gateway, &hub] {
        service.compose("stop", "")?;
        service.await_state("/State/ExitCode", json!(0))?;
    }
    for service in [&hub, &site] {
        service.up()?;
        await_footage(service, "-10m")?;
    }
    for service in [&site, &hub] {
        service.compose("stop", "")?;
        service.await_state("/State/ExitCode", json!(0))?;
    }

    let tried = last_line(&hub.run("holdfast try --for 3s --json")?)?;
    ensure!(tried["cameras"][0]["frames_at_hub"].as_u64() > Some(0), "{tried}");
    Ok(())
}

fn last_line(printed: &str) -> anyhow::Result<Value> {
    Ok(serde_json::from_str(printed.lines().last().unwrap_or_default())?)
}

fn await_footage(service: &Service, from: &str) -> anyhow::Result<()> {
    eventually(&format!("there is footage from {from} on"), PATIENCE, || {
        let coverage =
            last_line(&service.exec(&format!("holdfast coverage shop-1/till --from {from} --json"))?)?;
        ensure!(coverage["recorded_s"].as_f64() > Some(3.0), "{coverage}");
        Ok(())
    })
}
