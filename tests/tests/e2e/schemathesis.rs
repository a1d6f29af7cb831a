//! schemathesis generates requests from the API's description. Every answer must match it, and contain no secret.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{STANDBY, Scene, Side, camera, play, site};
use serde_json::{Value, json};
use wan::netns::OwnedNamespace;

const PASSWORD: &str = "a password that no answer contains";
/// The last two are in `tests/schemathesis/hooks.py`.
const CHECKS: &str = "status_code_conformance,content_type_conformance,response_headers_conformance,\
                      response_schema_conformance,no_internal_error,no_secret";
/// Answers that never end.
const STREAMS: &str = "/(changes|live.mp4)$";

#[test]
fn answers_match_the_description() {
    let short = ["--seed", "19", "--phases", "fuzzing", "--max-examples", "3", "--mode", "positive"];
    run(&short, &short);
}

#[test]
#[ignore = "takes ten minutes"]
fn answers_match_the_description_for_ten_minutes() {
    run(&["--max-time", "480"], &["--max-time", "120"]);
}

/// Generated requests contain addresses that the daemons may dial, so everything runs in a network without a route out.
fn run(at_hub: &[&str], at_site: &[&str]) {
    let network = OwnedNamespace::new(&format!("hfw-{}-api-{:x}", std::process::id(), wire::clock::seed()))
        .expect("create a network namespace");
    let mut camera = camera("till-1");
    camera.credentials = Some(("viewer".to_owned(), "camera-password-7431".to_owned()));
    let story = |scene: &mut Scene| {
        scene.start()?;
        let names = populate(scene)?;
        for (side, options) in [(Side::Site, at_site), (Side::Hub, at_hub)] {
            schemathesis(scene, side, &names, options)?;
            scene.ensure_no_secret("the metrics", &scene.client(side, 0)?.metrics()?)?;
        }
        // Errors match the description too, so a run with nothing else would pass.
        let answered = std::fs::read_to_string(scene.file("answered.txt"))?;
        for path in ["/status", "/control", "/drills/{id}", "/sites/{site}/why", "/sites/{site}/reconcile"] {
            ensure!(answered.contains(&format!("GET {path}\n")), "{path} was never answered");
        }
        scene.rig.stop()
    };
    network
        .netns()
        .inside(|| play(&[site("shop-1", vec![camera])], &STANDBY, story))
        .expect("enter the network namespace");
}

/// Creates one thing of each kind, since an empty list matches any description. Returns their names.
fn populate(scene: &mut Scene) -> anyhow::Result<Value> {
    let (hub, from) = (scene.rig.hub()?, wire::clock::wall());
    scene.await_protected(0)?;
    let drill = scene.holdfast(Side::Hub, 0, &["drill", "shop-1", "--shadow", "--for", "10s"])?;
    ensure!(drill["reports"][0].is_object(), "{drill:#}");
    let to = wire::clock::wall();
    let range = json!({
        "cameras": ["till-1"], "from_us": from, "to_us": to, "until_us": to.0 + 3_600_000_000, "reason": "a test",
    });
    let grants = json!([{ "role": "viewer", "scope": "all" }]);
    hub.post("/users", &json!({ "user": "vic", "password": PASSWORD, "grants": grants }))?;
    let token = hub.post("/tokens", &json!({ "name": "wall", "grants": grants, "days": 1 }))?;
    scene.secrets.extend([PASSWORD, token["token"].as_str().context("no token")?].map(str::to_owned));
    Ok(json!({
        "sites/{site}": "shop-1", "cameras/{camera}": "till-1", "users/{user}": "vic", "drills/{id}": drill["id"],
        "holds/{hold}": hub.post("/sites/shop-1/holds", &range)?["hold"],
        "exports/{id}": hub.post("/sites/shop-1/exports", &range)?["export"]["id"],
        "fetches/{id}": hub.post("/sites/shop-1/cameras/till-1/fetch", &range)?["id"],
    }))
}

fn schemathesis(scene: &Scene, side: Side, names: &Value, options: &[&str]) -> anyhow::Result<()> {
    let (base, data) = match side {
        Side::Hub => (format!("http://{}", scene.rig.hub_http), &scene.rig.vault),
        Side::Site => (scene.rig.site_http(0), &scene.rig.sites[0].archive),
    };
    let token = std::fs::read_to_string(data.join("http-token"))?;
    let tools = std::env::var("HOLDFAST_TOOLS").context("run `ops/setup.sh --tests` first")?;
    let output = Command::new("setpriv")
        .args(["--pdeathsig", "KILL", &format!("{tools}/schemathesis/bin/schemathesis")])
        .args(["run", &format!("{base}/api/v1/openapi.json"), "--checks", CHECKS])
        .args(["--header", &format!("Authorization: Bearer {}", token.trim())])
        .args(["--exclude-path-regex", STREAMS, "--request-timeout", "90", "--no-shrink"])
        .args(["--suppress-health-check", "all", "--generation-database", "none", "--warnings", "off"])
        .arg("--tls-verify")
        .arg(scene.rig.authority())
        .args(options)
        .env("SCHEMATHESIS_HOOKS", Path::new(env!("CARGO_MANIFEST_DIR")).join("schemathesis/hooks.py"))
        .env("HOLDFAST_TEST_NAMES", names.to_string())
        .env("HOLDFAST_TEST_SECRETS", json!(scene.all_secrets()).to_string())
        .envs([("PYTHONDONTWRITEBYTECODE", "1"), ("PYTHONHASHSEED", "0"), ("no_proxy", "*")])
        .current_dir(scene.rig.dir())
        .output()?;
    println!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    ensure!(output.status.success(), "schemathesis failed ({side:?}); `ops/setup.sh --tests` installs it");
    Ok(())
}
