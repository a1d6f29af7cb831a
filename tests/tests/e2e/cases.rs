//! A case from its export to the police: hold, ZIP file, report, fingerprints and links.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{self, CAMERA};
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, Side, camera, play, site};
use media::proof::FootageRole;
use serde_json::{Value, json};
use testbed::rig::{Daemon, Settings, eventually, programs};
use wire::UnixMicros;
use wire::clock::wall;
use wire::time::rfc3339;

const DAY_US: i64 = 86_400_000_000;

pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) body: Vec<u8>,
}

impl Answer {
    pub(super) fn says(&self, status: u16, words: &str) -> anyhow::Result<()> {
        let text = String::from_utf8_lossy(&self.body);
        ensure!(
            self.status == status && text.contains(words),
            "not {status} {words}, but {} {text}",
            self.status
        );
        Ok(())
    }
}

/// As a browser without a session, over plain HTTP.
pub(super) fn visit(daemon: &Daemon, path: &str) -> anyhow::Result<Answer> {
    daemon.beside_api(|| {
        let request = agent().get(format!("{}{path}", daemon.url())).header("Accept", "text/html");
        answer(request.call()?)
    })
}

/// As a player asks for `bytes=RANGE`.
pub(super) fn play_part(daemon: &Daemon, path: &str, range: &str) -> anyhow::Result<Answer> {
    daemon.beside_api(|| {
        let request =
            agent().get(format!("{}{path}", daemon.url())).header("Range", format!("bytes={range}"));
        answer(request.call()?)
    })
}

fn post_as(daemon: &Daemon, token: &str, path: &str, body: &Value) -> anyhow::Result<Answer> {
    daemon.beside_api(|| {
        let request = agent().post(format!("{}/api/v1{path}", daemon.url()));
        answer(request.header("Authorization", format!("Bearer {token}")).send_json(body)?)
    })
}

fn agent() -> ureq::Agent {
    let config = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
    config.timeout_global(Some(PATIENCE)).build().into()
}

fn answer(mut response: ureq::http::Response<ureq::Body>) -> anyhow::Result<Answer> {
    Ok(Answer { status: response.status().as_u16(), body: response.body_mut().read_to_vec()? })
}

pub(super) fn text(value: &Value) -> anyhow::Result<&str> {
    value.as_str().with_context(|| format!("{value} is no text"))
}

/// The arguments of `holdfast case create` for one second, once the daemon has all of it in its ledger.
pub(super) fn create(
    daemon: &Daemon,
    camera: &str,
    from: UnixMicros,
    number: &str,
) -> anyhow::Result<String> {
    let to = UnixMicros(from.0 + 1_000_000);
    let path = format!("/sites/shop-1/cameras/{camera}/export.mp4?from={}&to={}", from.0, to.0);
    eventually("the second can be exported", PATIENCE, || {
        let report = media::proof::verify_export(daemon.download(&path)?.as_slice());
        ensure!(report.ok && report.to_us >= to.0, "{report:?}");
        Ok(())
    })?;
    let (from, to) = (rfc3339(from), rfc3339(to));
    Ok(format!(
        "case create shop-1 --camera {camera} --from {from} --to {to} --number {number} --reason <b>theft"
    ))
}

/// With another implementation than the one that wrote it.
fn unpack(zip: &Path) -> anyhow::Result<PathBuf> {
    let folder = zip.with_extension("");
    let output = Command::new("python3").args(["-m", "zipfile", "-e"]).arg(zip).arg(&folder).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(folder)
}

fn records(daemon: &Daemon, action: &str) -> anyhow::Result<Vec<Value>> {
    Ok(serde_json::from_value(daemon.get(&format!("/audit?action={action}"))?["records"].take())?)
}

#[test]
fn a_case_is_held_downloaded_verified_and_shared_until_its_link_is_withdrawn() {
    play(&[site("shop-1", vec![camera(CAMERA), camera("yard")])], &QUICK, |scene| {
        scene.start()?;
        scene.await_recorded(Side::Hub, 0, wall(), 0.5)?;
        let (from, hub, shop) = (wall(), &scene.rig.hubs[0], &*scene.rig.sites[0]);
        let (create_case, zip) = (create(hub, CAMERA, from, "2026/1187")?, scene.file("case.zip"));
        only_operators_hold(hub, from)?;
        hub.holdfast(&format!("{create_case} --hold-until +180d --dry-run"))?;
        let rest = "--number 1 --reason theft --hold-until +1d";
        let too_early = format!("case create shop-1 --camera {CAMERA} --from -3h --to +1m {rest}");
        let refused = hub.holdfast_of(None, &too_early)?.json;
        ensure!(text(&refused["error"])?.contains("there is no footage of camera shop-1/"), "{refused}");
        let open_ended = format!("case create shop-1 --camera {CAMERA} --from -1m --to +2h {rest}");
        let refused = hub.holdfast_of(None, &open_ended)?.json;
        ensure!(text(&refused["error"])?.contains("at most an hour ahead"), "{refused}");
        ensure!(hub.get("/holds")?["holds"] == json!([]) && hub.get("/exports")?["exports"] == json!([]));

        let case =
            hub.holdfast(&format!("{create_case} --hold-until +180d --by ada -o {}", zip.display()))?;
        let hold = hub.get("/holds")?["holds"][0].take();
        ensure!(hold["hold"] == case["hold"]["hold"] && hold["cameras"] == json!([CAMERA]), "{hold} {case}");
        ensure!(records(hub, "placeHold")?.len() == 1);
        check_files(hub, &case, &unpack(&zip)?)?;

        let other = hub.holdfast(&create(hub, "yard", from, "other")?)?["files"][0]["name"].take();
        let link = hub.holdfast("case link 2026/1187 --recipient Precinct-4 --until +30d")?;
        let path = text(&link["path"])?;
        visit(hub, path)?.says(200, "Case 2026/1187")?;
        ensure!(visit(hub, &format!("{path}/files/all.zip"))?.body == std::fs::read(&zip)?);
        for name in [text(&other)?, "..%2Fjobs.json"] {
            visit(hub, &format!("{path}/files/{name}"))?.says(404, "no such file")?;
        }
        visit(hub, &path[..path.len() - 1])?.says(404, "no such link")?;
        let secret = path.rsplit('/').next().unwrap_or_default();
        visit(hub, &format!("/api/v1/exports?token={secret}"))?.says(401, "sign in")?;
        visit(hub, path)?.says(200, "Precinct-4")?;
        ensure!(records(hub, "openCaseLink")?.len() == 2 && records(hub, "downloadFromCaseLink")?.len() == 1);

        ensure!(hub.holdfast("case withdraw 2026/1187 1")?["uses"] == 3);
        visit(hub, &format!("{path}/files/all.zip"))?.says(403, "<p>this link was withdrawn")?;
        ensure!(records(hub, "downloadFromCaseLink")?[0]["outcome"] == "refused");
        play_part(hub, &format!("{path}/videos/{}", text(&case["files"][0]["name"])?), "0-")?
            .says(403, "withdrawn")?;
        let everything = format!("{} {}", hub.get("/audit")?, hub.get("/exports")?);
        ensure!(!(everything + &std::fs::read_to_string(scene.rig.hub_log())?).contains(secret));

        let (start, end) =
            (rfc3339(UnixMicros(from.0 - DAY_US / 24)), rfc3339(UnixMicros(from.0 + 1_000_000)));
        let begun_early = format!(
            "case create shop-1 --camera {CAMERA} --from {start} --to {end} --number 2 --reason theft"
        );
        let file = hub.holdfast(&begun_early)?["files"][0].take();
        ensure!(file["gaps"].as_u64() > Some(0), "what is missing at the start counts: {file:#}");

        let refused = shop.holdfast_of(None, &format!("{create_case} --hold-until +1d"))?.json;
        ensure!(text(&refused["error"])?.contains("holds are placed at the hub"), "{refused}");
        let at_site = shop.holdfast(&create_case)?;
        ensure!(at_site["files"][0]["check"]["verdict"] == "verified", "{at_site:#}");
        let link = shop.holdfast("case link 2026/1187 --recipient Precinct-4")?;
        let report = format!("{}/files/report.html", text(&link["path"])?.trim_start_matches("/api/v1"));
        ensure!(update::sha256(&shop.download(&report)?[..])? == text(&at_site["report"]["sha256"])?);
        shop.holdfast("case delete 2026/1187")?;
        ensure!(shop.download(&report).is_err_and(|error| error.to_string().contains("no such link")));
        scene.rig.stop()
    });
}

fn only_operators_hold(hub: &Daemon, from: UnixMicros) -> anyhow::Result<()> {
    let grant = json!({ "role": "viewer", "scope": "all", "export": true });
    let token = hub.post("/tokens", &json!({ "name": "exporter", "grants": [grant], "days": 1 }))?;
    let mut order = json!({
        "cameras": [CAMERA], "from_us": from, "to_us": wall(), "hold_until_us": from.0 + DAY_US,
        "case": { "number": "1", "reason": "theft" },
    });
    let token = text(&token["token"])?;
    post_as(hub, token, "/sites/shop-1/exports", &order)?.says(403, "may not place a hold")?;
    order["hold_until_us"] = Value::Null;
    order["dry_run"] = true.into();
    post_as(hub, token, "/sites/shop-1/exports", &order)?.says(200, "nothing is held")
}

/// What the recipient gets agrees with the job, the audit log and `holdfast verify`.
fn check_files(hub: &Daemon, case: &Value, folder: &Path) -> anyhow::Result<()> {
    let (video, logged) = (&case["files"][0], json!(records(hub, "finishExport")?).to_string());
    let report = std::fs::read_to_string(folder.join("report.html"))?;
    ensure!(folder.join("verify.html").is_file() && std::fs::read_dir(folder)?.count() == 3);
    for (name, stated) in
        [(text(&video["name"])?, &video["sha256"]), ("report.html", &case["report"]["sha256"])]
    {
        let sha256 = update::sha256(std::fs::File::open(folder.join(name))?)?;
        ensure!(
            *stated == *sha256 && logged.contains(&format!("{name}, SHA-256 {sha256}")),
            "{name}: {logged}"
        );
    }
    let ca = folder.with_file_name("fresh-ca.pem");
    let fingerprints = hub.holdfast(&format!("ca -o {}", ca.display()))?["fingerprints"].take();
    ensure!(fingerprints == case["authorities"], "{fingerprints} {case:#}");
    for part in [
        text(&video["sha256"])?,
        text(&fingerprints[0])?,
        "&lt;b&gt;theft",
        "root (ada)",
        ">Recorded<",
        "UTC",
    ] {
        ensure!(report.contains(part), "{part} isn't in {report}");
    }
    let mut verify = Command::new(programs::sibling_binary("holdfast")?);
    let output =
        verify.args(["verify", "--json", "--ca"]).arg(ca).arg(folder.join(text(&video["name"])?)).output()?;
    let verified: Value = serde_json::from_slice(&output.stdout)?;
    ensure!(verified["verdict"] == "verified" && verified["seekable"] == true, "{verified:#}");
    ensure!(verified["exported"]["case"]["number"] == "2026/1187", "{verified:#}");
    let right = text(&fingerprints[0])?;
    let mistyped = format!("{}{}", if right.starts_with('0') { '1' } else { '0' }, &right[1..]);
    let mut verify = Command::new(programs::sibling_binary("holdfast")?);
    let failed = verify
        .args(["verify", "--fingerprint", &mistyped])
        .arg(folder.join(text(&video["name"])?))
        .output()?;
    let said = String::from_utf8_lossy(&failed.stdout);
    ensure!(
        failed.status.code() == Some(1) && said.starts_with("The fingerprint that you typed differs"),
        "{said}"
    );
    let mut verify = Command::new(programs::sibling_binary("holdfast")?);
    let of_zip = verify.arg("verify").arg(folder.with_extension("zip")).output()?;
    ensure!(String::from_utf8_lossy(&of_zip.stdout).contains("this is a ZIP file: unpack it"), "{of_zip:?}");
    Ok(())
}

#[test]
#[ignore = "long: the hub waits half a minute before it salvages"]
fn a_case_across_a_takeover_has_the_dead_recorders_last_seconds_without_a_store() {
    let long_segments = Settings { segment_s: 20, ..STANDBY };
    play(&[site("shop-1", vec![camera(CAMERA)])], &long_segments, |scene| {
        scene.start()?;
        let (hub, shop) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
        scene.await_recorded(Side::Hub, 0, wall(), 2.0)?;
        let from = wall();
        scene.await_protected(0)?;
        scene.await_recorded(Side::Hub, 0, from, 2.0)?;
        shop.kill()?;
        scene
            .await_authority(0, "the standby has authority", |life| life["Standby"]["mode"] == "Recording")?;
        scene.await_recorded(Side::Hub, 0, wall(), 2.0)?;

        let period = format!("--from {} --to {}", rfc3339(from), rfc3339(wall()));
        let zip = scene.file("case.zip");
        let rest = format!("--number 1 --reason theft -o {}", zip.display());
        let case = hub.holdfast(&format!("case create shop-1 --camera {CAMERA} {period} {rest}"))?;
        ensure!(case["complete"] == true, "{case}");
        let name = text(&case["files"][0]["name"])?;
        let proof = media::proof::verify_export(std::fs::read(unpack(&zip)?.join(name))?.as_slice());
        let roles: Vec<FootageRole> = proof.footage.iter().map(|part| part.role).collect();
        ensure!(roles.ends_with(&[FootageRole::Salvage, FootageRole::Standby]), "{roles:?}");
        Ok(())
    });
}

#[test]
#[ignore = "long: three nodes, of which each is killed"]
fn a_link_works_through_any_node_and_survives_a_restart() {
    cluster::play(3, 1, |cluster| {
        let at = cluster.vault_node(0)?;
        let [owner, one, other] = [0, 1, 2].map(|next| &cluster.hubs[(at + next) % 3]);
        let create_case = create(one, CAMERA, wall(), "7")?;
        other.kill()?;
        eventually("two nodes decide", PATIENCE, || {
            one.holdfast("hold add shop-1 --from -2h --to -1h --until +1d --reason x")
        })?;
        let id = one.holdfast(&format!("{create_case} --hold-until +1d"))?["id"].take();
        let id = text(&id)?;
        let link = one.holdfast(&format!("case link {id} --recipient police"))?;
        let (path, zip) = (text(&link["path"])?, owner.download(&format!("/exports/{id}/files/all.zip"))?);
        ensure!(visit(one, &format!("{path}/files/all.zip"))?.body == zip);
        eventually("the maker has the record of the node that served it", PATIENCE, || {
            let uses = records(owner, "downloadFromCaseLink")?;
            ensure!(uses.len() == 1 && uses[0]["from"].is_string(), "{uses:?}");
            Ok(())
        })?;

        other.start()?;
        eventually("the third node finds the link", PATIENCE, || visit(other, path)?.says(200, "Case 7"))?;
        owner.kill()?;
        visit(one, path)?.says(200, "Case 7")?;
        owner.start()?;
        eventually("the link works at its maker again", PATIENCE, || {
            visit(owner, path)?.says(200, "Case 7")
        })?;
        eventually("it is withdrawn", PATIENCE, || other.holdfast(&format!("case withdraw {id} 1")))?;
        for node in [owner, one, other] {
            visit(node, path)?.says(403, "withdrawn")?;
        }

        let before = one.get("/ca")?["pem"].take();
        eventually("the site is revoked", PATIENCE, || owner.holdfast("revoke shop-1"))?;
        eventually("each node hands out the revocation", PATIENCE, || {
            let [first, second] = [one, other].map(|node| node.download("/ca.pem"));
            let pem = String::from_utf8(first?)?;
            ensure!(before != *pem && pem.as_bytes() == second?, "{pem}");
            Ok(())
        })?;
        one.kill()?;
        other.kill()?;
        eventually("a node without a majority refuses", PATIENCE, || {
            let answer = owner.holdfast_of(None, "ca")?.json;
            ensure!(text(&answer["error"])?.contains("no majority"), "{answer}");
            visit(owner, path)?.says(503, "whether the link still holds")
        })
    });
}
