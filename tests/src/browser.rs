//! Runs Playwright tests against a scene. They control it through a socket; the other end is
//! `ops/web/browser/rig.ts`.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, bail, ensure};
use nix::sched::{CloneFlags, unshare};
use serde_json::{Value, json};
use testbed::rig::{Site, programs};

use crate::play::Browser;
use crate::scene::Scene;

/// As in `harness.ts`.
const PASSWORD: &str = "correct horse battery";

/// The folder of the web interface.
pub fn ui_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../ops/web")
}

/// The `size=` setting of a camera. Only screenshots need the full size, which takes longer to encode.
pub fn camera_size(width: u32, height: u32) -> String {
    let divisor = if takes_screenshots() { 1 } else { 2 };
    format!("size={}x{}", width / divisor, height / divisor)
}

/// The `scene=` setting of a camera. Only screenshots need more than colour bars.
pub fn camera_scene(name: &str) -> String {
    format!("scene={}", if takes_screenshots() { name } else { "" })
}

pub fn takes_screenshots() -> bool {
    std::env::var_os("HOLDFAST_BLESS").is_some()
}

/// Moves this thread, and all that it starts, into a new network namespace. Chromium aborts its requests with
/// `ERR_NETWORK_CHANGED` whenever an address appears or disappears, and other tests add and remove them all the time.
pub fn isolate_network() {
    if is_staying() {
        return; // a person's browser has to reach it
    }
    let isolate = || {
        unshare(CloneFlags::CLONE_NEWNET).context("make a network namespace: the browser tests need root")?;
        ensure!(Command::new("ip").args(["link", "set", "lo", "up"]).status()?.success(), "start loopback");
        Ok(())
    };
    isolate().unwrap_or_else(|error| panic!("{error:#}"));
}

fn is_staying() -> bool {
    std::env::var_os("HOLDFAST_BROWSER_STAY").is_some()
}

/// Runs `browser/NAME.spec.ts`. With `HOLDFAST_BROWSER_STAY=1` it prints the command instead, and keeps the scene running.
pub fn run(scene: &mut Scene, name: &str) -> anyhow::Result<()> {
    run_in(Browser::Chromium, scene, name)
}

pub fn run_in(browser: Browser, scene: &mut Scene, name: &str) -> anyhow::Result<()> {
    scene.secrets.push(PASSWORD.to_owned());
    let (mut description, dir) = (describe(scene)?, scene.rig.dir().to_owned());
    description["firefox"] = json!(matches!(browser, Browser::Firefox));
    run_described(name, &dir, description, None, |line| act(scene, line))
}

/// Like [`run`], for any installation. The browser runs in `namespace`, and `act` carries out the test's actions.
/// If `rig` names a file as `hosts`, that is the namespace's `/etc/hosts`.
pub fn run_described(
    name: &str,
    dir: &Path,
    mut rig: Value,
    namespace: Option<&str>,
    act: impl FnMut(&str) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let (socket, description) = (dir.join("rig.socket"), dir.join("rig.json"));
    (rig["socket"], rig["dir"]) = (json!(socket), json!(dir));
    let listener = UnixListener::bind(&socket).context("listen for the browser test")?;
    std::fs::write(&description, rig.to_string())?;
    let spec = format!("browser/{name}.spec.ts");
    if is_staying() {
        eprintln!("HOLDFAST_RIG={} npx playwright test {spec}", description.display());
        return serve(&listener, act);
    }
    let mut playwright = Command::new("setpriv");
    playwright.args(["--pdeathsig", "INT"]);
    playwright.args(namespace.into_iter().flat_map(|name| ["ip", "netns", "exec", name]));
    if let Some(hosts) = rig["hosts"].as_str() {
        playwright.args([
            "unshare",
            "--mount",
            "sh",
            "-c",
            r#"mount --bind "$0" /etc/hosts && exec "$@""#,
            hosts,
        ]);
    }
    playwright.envs(rig["authority"].as_str().map(|file| ("NODE_EXTRA_CA_CERTS", file)));
    playwright.args(["node_modules/.bin/playwright", "test", &spec]);
    playwright.current_dir(ui_dir()).env("HOLDFAST_RIG", description);
    let mut playwright = playwright.spawn().context("start Playwright: run ops/setup.sh --tests")?;
    let waiting = std::thread::spawn(move || {
        let status = playwright.wait();
        UnixStream::connect(socket)?.write_all(b"end\n").and(status)
    });
    serve(&listener, act)?;
    let status = waiting.join().ok().context("wait for Playwright")??;
    ensure!(status.success(), "{spec} failed");
    Ok(())
}

fn describe(scene: &Scene) -> anyhow::Result<Value> {
    let rig = &scene.rig;
    let site = |(index, site): (usize, &Site)| {
        json!({
            "id": site.id.as_str(), "url": rig.site_http(index), "config": site.config,
            "namespace": site.cable.namespace, "address": site.cable.site_address, "hubAddress": site.cable.hub_address,
        })
    };
    Ok(json!({
        "programs": programs::sibling_binary("holdfast")?.parent(),
        "hub": format!("http://{}", rig.hub_http),
        "hubLog": rig.hub_log(),
        "tokenFile": rig.vault.join("http-token"),
        "authority": rig.authority(),
        "sites": rig.sites.iter().enumerate().map(site).collect::<Vec<_>>(),
    }))
}

/// Each connection sends `ACTION SITE` in one line, and gets `ok` or the error.
fn serve(listener: &UnixListener, mut act: impl FnMut(&str) -> anyhow::Result<()>) -> anyhow::Result<()> {
    loop {
        let (mut stream, _) = listener.accept()?;
        let mut line = String::new();
        BufReader::new(&stream).read_line(&mut line)?;
        if line.trim() == "end" {
            return Ok(());
        }
        let answer = act(line.trim()).map_or_else(|error| format!("{error:#}"), |()| "ok".to_owned());
        let _ = stream.write_all(answer.as_bytes()); // the test may have timed out
    }
}

fn act(scene: &mut Scene, line: &str) -> anyhow::Result<()> {
    let (action, site) = line.split_once(' ').context("expected ACTION SITE")?;
    let (rig, site): (_, usize) = (&mut scene.rig, site.parse()?);
    match action {
        "start-hub" => rig.start_hub(),
        "kill-hub" => rig.kill_hub(),
        "start-agent" => rig.start_agent(site),
        "kill-agent" => rig.kill_agent(site),
        "start-cameras" => rig.start_cameras(site),
        "kill-cameras" => rig.kill_cameras(site),
        "cut" => rig.sites[site].cable.cut(),
        "heal" => rig.sites[site].cable.heal(),
        "await-recording" => scene.await_recording(site),
        "await-protected" => scene.await_protected(site),
        _ => bail!("unknown action `{action}`"),
    }
}
