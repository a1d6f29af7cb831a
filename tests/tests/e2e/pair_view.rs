//! With the line cut and a site's recorder dead, its partner shows its cameras to those who may see them.

use std::io::{Read, Write};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use holdfast_tests::play::decoded_frames;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, camera, play, spans};
use ops::client::Client;
use serde_json::{Value, json};
use testbed::rig::{Pair, PairPlan, eventually, programs, wait_until};

pub(super) const PASSWORD: &str = "correct horse battery staple";
const OF_A: &str = "/sites/shop-a/cameras/till-1";
const OF_B: &str = "/sites/shop-b/cameras/till-1";

#[test]
#[ignore = "long: three accounts, and their codes have to reach both sites"]
fn the_partner_shows_a_dead_sites_cameras_to_its_people_only() {
    // Both sites have a camera of the same name.
    let plan = PairPlan { cameras: vec![camera("till-1")], partner_cameras: vec![camera("till-1")] };
    play(&plan.sites().unwrap(), &QUICK, |scene| {
        scene.secrets.push(PASSWORD.to_owned());
        scene.rig.start_paired(Pair::FIRST)?;
        let people = [("ann", "administrator", 0), ("bob", "operator", 1), ("bea", "administrator", 1)];
        let [of_a, of_b, administrator] = people.map(|(user, role, site)| {
            access_code(scene, user, json!({ "role": role, "export": true }), site)
        });
        let (of_b, administrator) = (sign_in(scene, "bob", &of_b?)?, sign_in(scene, "bea", &administrator?)?);
        let of_a = sign_in(scene, "ann", &of_a?)?;
        scene.rig.sites[0].cable.cut()?;
        scene.rig.kill_agent(0)?;
        let died = wire::clock::wall();

        ensure!(sites_of(&of_a)? == ["shop-a"] && sites_of(&of_b)? == ["shop-b"]);
        ensure!(sites_of(&administrator)? == ["shop-a", "shop-b"]);
        let range = format!("from={}&to={}", died.0, died.0 + 3_000_000);
        let coverage = eventually("the partner has recorded the dead site", PATIENCE, || {
            let coverage = of_a.get(&format!("{OF_A}/coverage?{range}&summary=1"))?;
            let [span] = spans(&coverage)?.as_slice() else { bail!("{coverage}") };
            ensure!(span["state"] == "recorded", "{coverage}");
            Ok(span.clone())
        })?;
        ensure!(coverage["source"] == "partner", "{coverage}");
        let bars = of_a.get(&format!("/coverage?cameras=shop-a/till-1&{range}"))?;
        ensure!(bars["cameras"][0]["sources"][0]["source"] == "partner", "{bars}");
        let playlist = text(&of_a, &format!("{OF_A}/hls.m3u8?{range}"))?;
        ensure!(playlist.contains("partner until"), "{playlist}");
        let exported = scene.file("export.mp4");
        let mut export = administrator.download(&format!("{OF_A}/export.mp4?{range}"))?.1;
        std::io::copy(&mut export, &mut std::fs::File::create(&exported)?)?;
        ensure!(decoded_frames(&exported.to_string_lossy())? >= 30);
        for query in ["", "?source=partner"] {
            let mut start = vec![0; 20_000];
            of_a.download(&format!("{OF_A}/live.mp4{query}"))?.1.read_exact(&mut start)?;
            ensure!(start.windows(4).any(|name| name == b"mdat"), "no live video with `{query}`");
        }

        for route in ["coverage", "hls.m3u8", "still", "live.mp4"] {
            refused(of_a.get(&format!("{OF_B}/{route}")), "may not view site shop-b")?;
            refused(of_b.get(&format!("{OF_A}/{route}")), "may not view site shop-a")?;
        }
        refused(of_a.get(&format!("{OF_A}/export.mp4?{range}")), "may not export")?;
        refused(of_a.get("/sites/shop-a/camera-settings"), "may not administer")?;
        refused(of_a.get("/disks"), "may not view all sites")?;
        refused(administrator.post(&format!("{OF_A}/events"), &json!({})), "only the partner")?;
        of_b.get("/disks")?;
        for path in ["/problems", "/gaps", "/cameras?limit=9", "/holds"] {
            let seen = of_b.get(path)?.to_string();
            ensure!(!seen.contains("shop-a"), "{path}: {seen}");
        }
        let status = of_b.get("/status")?;
        ensure!(status["pairs"] == json!([]) && status["hosted"] == json!([]), "{status}");
        ensure!(administrator.get("/status")?["pairs"][0]["site"] == "shop-a");
        let status = of_a.get("/status")?;
        ensure!(status["streams"] == json!({}) && status["recording"]["shop-b"].is_null(), "{status}");
        Ok(())
    });
}

fn sites_of(client: &Client) -> anyhow::Result<Vec<String>> {
    let list = client.get("/sites?sort=name")?;
    let sites = list["sites"].as_array().context("no sites")?;
    Ok(sites.iter().filter_map(|site| site["site"].as_str().map(str::to_owned)).collect())
}

fn text(client: &Client, path: &str) -> anyhow::Result<String> {
    Ok(std::io::read_to_string(client.download(path)?.1)?)
}

pub(super) fn refused(answer: anyhow::Result<Value>, why: &str) -> anyhow::Result<()> {
    let error = answer.err().with_context(|| format!("expected `{why}`, but it was allowed"))?;
    ensure!(format!("{error:#}").contains(why), "expected `{why}`: {error:#}");
    Ok(())
}

/// Creates an account with a role at one site, and waits until that site has its code.
pub(super) fn access_code(
    scene: &mut Scene,
    user: &str,
    mut grant: Value,
    site: usize,
) -> anyhow::Result<String> {
    let (id, saved) =
        (scene.rig.sites[site].id.clone(), scene.rig.sites[site].archive.join("access-codes.json"));
    grant["scope"] = json!({ "sites": [id] });
    scene.rig.hub()?.post("/users", &json!({ "user": user, "password": PASSWORD, "grants": [grant] }))?;
    let at_hub = log_in(scene, &format!("http://{}", scene.rig.hub_http), user, PASSWORD)?;
    let created = at_hub.post(&format!("/sites/{id}/access-code"), &json!({}))?;
    let code = created["code"].as_str().context("no code")?.to_owned();
    scene.secrets.push(code.clone());
    let has_it =
        || Ok(std::fs::read_to_string(&saved).is_ok_and(|text| text.contains(&format!("\"{user}\""))));
    wait_until("the site has the code", PATIENCE, has_it)?;
    Ok(code)
}

/// At the partner. Nothing shows that a code of the other site has arrived there, and five failures lock the account.
pub(super) fn sign_in(scene: &Scene, user: &str, code: &str) -> anyhow::Result<Client> {
    let attempt = || log_in(scene, &scene.rig.site_http(1), user, code);
    [1, 4, 16].into_iter().fold(attempt(), |earlier, pause_s| {
        earlier.or_else(|_| {
            std::thread::sleep(Duration::from_secs(pause_s));
            attempt()
        })
    })
}

pub(super) fn log_in(scene: &Scene, at: &str, user: &str, secret: &str) -> anyhow::Result<Client> {
    let home = tempfile::tempdir()?;
    let mut login = Command::new(programs::sibling_binary("holdfast")?)
        .args(["login", user, "--at", at])
        .env("HOLDFAST_CA", scene.rig.authority())
        .env("XDG_CONFIG_HOME", home.path())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    login.stdin.take().context("its input")?.write_all(secret.as_bytes())?;
    let output = login.wait_with_output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let session =
        std::fs::read_dir(home.path().join("holdfast"))?.next().context("no session was kept")??;
    Client::open_with_ca(at, &session.path(), PATIENCE, &scene.rig.authority())
}
