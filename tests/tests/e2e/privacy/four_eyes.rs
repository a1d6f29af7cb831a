//! Under four eyes: the machines that an administrator may invite, who is told of a request, and what a request keeps.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::http_receiver::HttpReceiver;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, play, site};
use ops::client::Client;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually, wait_until};
use wire::UnixMicros;
use wire::clock::wall;

use crate::e2e::holds::{await_freed, ensure_no_gap, large};
use crate::e2e::pair_view::{PASSWORD, log_in};

/// Makes recordings need an approval by `officer`.
pub(super) fn require_approvals(hub: &Daemon) -> anyhow::Result<()> {
    hub.change(|text| {
        text.replace("#approvers = []", "approvers = [\"officer\"]\nrequired_for = \"recordings\"")
    })?;
    hub.signal("HUP")?;
    wait_until(
        "the rule is in force",
        PATIENCE,
        || Ok(hub.get("/approvals")?["required_for"] == "recordings"),
    )
    .map(drop)
}

/// Waits until the problems of this kind that the client sees have these messages, in part.
pub(super) fn await_problems(client: &Client, kind: &str, parts: &[&str]) -> anyhow::Result<()> {
    eventually(&format!("{kind}: {parts:?}"), PATIENCE, || {
        let status = client.get("/status")?;
        let all = status["problems"].as_array().context("no problems")?.iter();
        let found =
            Vec::from_iter(all.filter(|one| one["kind"] == kind).map(|one| one["message"].to_string()));
        let has_all = parts.iter().all(|part| found.iter().any(|message| message.contains(part)));
        ensure!(has_all && found.len() == parts.len(), "{found:?}");
        Ok(())
    })
}

fn account(scene: &Scene, user: &str, role: &str, scope: Value) -> anyhow::Result<Client> {
    let hub = &scene.rig.hubs[0];
    hub.post(
        "/users",
        &json!({ "user": user, "password": PASSWORD, "grants": [{ "role": role, "scope": scope }] }),
    )?;
    log_in(scene, &hub.url(), user, PASSWORD)
}

fn ask(client: &Client, (from, to): (UnixMicros, UnixMicros)) -> anyhow::Result<Value> {
    let request = json!({
        "site": "shop-1", "cameras": ["till-1"], "from_us": from, "to_us": to, "reason": "Vic's drawer", "lasts_s": 600,
    });
    client.post("/approvals", &request)
}

fn id_of(asked: &Value) -> anyhow::Result<&str> {
    asked["id"].as_str().context("no id")
}

fn await_holds_at_site(scene: &Scene, count: u64) -> anyhow::Result<()> {
    let line = format!("\nholdfast_holds {count}\n");
    wait_until("the site obeys", PATIENCE, || Ok(scene.rig.sites[0].metrics()?.contains(&line))).map(drop)
}

fn ensure_refused(answer: anyhow::Result<Value>, cause: &str) -> anyhow::Result<()> {
    let said = answer.as_ref().map_or_else(|error| format!("{error:#}"), Value::to_string);
    ensure!(answer.is_err() && said.contains(cause), "instead of `{cause}`: {said}");
    Ok(())
}

#[test]
fn one_administrator_gets_no_machine_past_four_eyes_and_approvers_are_told_of_requests() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let alerts = HttpReceiver::start()?;
        let rule = format!(
            "\n[[alert]]\nwebhook = \"{}\"\nafter_s = 0\nkinds = [\"approval_waits\"]\n",
            alerts.url("/hook")
        );
        // A node without an address can't invite others.
        let address = scene.rig.sites[0].configured_hub()?;
        let member = format!("[[control.member]]\nnode = 1\nname = \"hub-1\"\naddress = \"{address}\"\n");
        scene.rig.hubs[0].change(|text| format!("{text}{rule}{member}"))?;
        scene.start()?;
        scene.await_recorded(Side::Hub, 0, wall(), 1.0)?;
        try_machines(scene)?;
        try_requests(scene, &alerts)
    });
}

fn try_machines(scene: &Scene) -> anyhow::Result<()> {
    let hub = &scene.rig.hubs[0];
    let ada = account(scene, "ada", "administrator", json!("all"))?;
    let node = |witness: bool| json!({ "name": "hub-9", "address": "localhost:7449", "witness": witness });
    let replacement = json!({ "site": "shop-1", "replace": true });
    let earlier =
        [("node", ada.post("/node-tokens", &node(true))?), ("site", ada.post("/join-tokens", &replacement)?)];
    require_approvals(hub)?;

    // The token is checked first, so a request without a key shows whether it would be accepted.
    let join = |kind: &str, created: &Value| {
        hub.post("/join", &json!({ "token": created["token"], "kind": kind, "signing_request": "none" }))
    };
    for (kind, created) in &earlier {
        ensure_refused(join(kind, created), "only root on a hub node")?;
    }
    let reserved = [
        ("/node-tokens", node(true)),
        ("/node-tokens", node(false)),
        (
            "/nodes",
            json!({ "action": "add", "node": 9, "name": "hub-9", "address": "localhost:7449", "dry_run": true }),
        ),
        ("/join-tokens", replacement.clone()),
        ("/join-tokens", json!({ "site": "shop-1", "replace": true, "stolen": true })),
        ("/sites/shop-1/actions", json!({ "action": "allow-restore", "for_s": 60 })),
    ];
    for (path, body) in &reserved {
        ensure_refused(ada.post(path, body), "as root on a hub node")
            .with_context(|| format!("{path} {body}"))?;
    }
    ensure_refused(join("node", &hub.post("/node-tokens", &node(true))?), "signing_request")?;
    ensure_refused(join("site", &hub.post("/join-tokens", &replacement)?), "signing_request")?;
    ensure_refused(
        join("site", &ada.post("/join-tokens", &json!({ "site": "shop-2" }))?),
        "signing_request",
    )?;
    // Root still exports, and the refused token for a stolen machine has revoked nothing.
    let from = wall();
    scene.await_recorded(Side::Hub, 0, from, 2.5)?;
    hub.download(&format!("/sites/shop-1/cameras/till-1/export.mp4?from={}&to={}", from.0, wall().0))
        .map(drop)
}

fn try_requests(scene: &Scene, alerts: &HttpReceiver) -> anyhow::Result<()> {
    let root = scene.rig.hub()?;
    let confirm = || root.post("/approvers/officer/confirm", &json!({}));
    let set_sites = |site: &str| {
        root.put("/users/officer/grants", &json!([{ "role": "viewer", "scope": { "sites": [site] } }]))
    };
    await_problems(&root, "no_approver", &["nobody can give one"])?;
    let officer = account(scene, "officer", "viewer", json!({ "sites": ["shop-2"] }))?;
    await_problems(&root, "no_approver", &["holdfast approval confirm officer"])?;
    confirm()?;
    await_problems(&root, "no_approver", &["no approver has a role at shop-1"])?;
    set_sites("shop-1")?;
    confirm()?;
    await_problems(&root, "no_approver", &[])?;

    let period = (wall() - Duration::from_secs(60), wall());
    let own = ask(&officer, period);
    ensure_refused(own, "nobody else could approve")?;
    let guard = account(scene, "guard", "viewer", json!("all"))?;
    let vic = account(scene, "vic", "operator", json!("all"))?;
    let asked = ask(&guard, period)?;
    let id = id_of(&asked)?;
    for told in [&root, &officer] {
        await_problems(told, "approval_waits", &[id])?;
    }
    let alert =
        eventually("the alert arrives", PATIENCE, || alerts.requests("/hook").pop().context("none"))?.body;
    ensure!(
        alert.contains(id) && !["guard", "drawer", "till-1"].iter().any(|secret| alert.contains(secret)),
        "{alert}"
    );
    await_holds_at_site(scene, 1)?;
    await_problems(&vic, "approval_waits", &[])?;
    for (holds, place) in [(vic.get("/holds")?, "hub"), (scene.rig.sites[0].get("/holds")?, "site")] {
        ensure!(holds["holds"] == json!([]), "at the {place}: {holds}");
    }

    let large = ask(&guard, (wall() - Duration::from_hours(241), wall()))?;
    ensure!(large["message"].to_string().contains("can expire"), "{large}");
    for asked in [&asked, &large] {
        officer.post(&format!("/approvals/{}/approve", id_of(asked)?), &json!({}))?;
    }
    await_problems(&root, "approval_waits", &[])?;
    await_holds_at_site(scene, 2)?;

    let stranded = ask(&guard, period)?;
    set_sites("shop-2")?;
    confirm()?;
    await_problems(&root, "no_approver", &[id_of(&stranded)?, "no approver has a role at shop-1"])
}

#[test]
#[ignore = "long: footage has to exceed the smallest limit of retention twice"]
fn requested_footage_outlives_the_retention_at_hub_and_site_until_the_request_ends() {
    play(&[site("shop-1", vec![large("till-1"), large("door")])], &QUICK, |scene| {
        scene.start()?;
        require_approvals(&scene.rig.hubs[0])?;
        let guard = account(scene, "guard", "viewer", json!("all"))?;
        let began = wall();
        scene.await_recorded(Side::Hub, 0, began, 6.0)?;
        let range = (began, wall());
        scene.await_acked(0, range)?;
        let asked = ask(&guard, range)?;
        await_holds_at_site(scene, 1)?;

        scene.rig.stop_agent(0)?;
        scene.rig.stop_hub()?;
        scene.rig.environment = vec!["HOLDFAST__ARCHIVE__KEEP_GB_MAX=0.01".to_owned()];
        scene.rig.start_agent(0)?;
        scene.rig.environment = ["KEEP_GB_MAX=0.01", "KEEP_DAYS_MIN=0"]
            .map(|setting| format!("HOLDFAST__VAULT__{setting}"))
            .to_vec();
        scene.rig.start_hub()?;
        for side in [Side::Hub, Side::Site] {
            await_freed(scene, side, "door", range)?;
            ensure_no_gap(scene, side, range)?;
        }
        // This rig's deletions don't wait.
        guard.delete(&format!("/approvals/{}", id_of(&asked)?))?;
        [Side::Hub, Side::Site].into_iter().try_for_each(|side| await_freed(scene, side, "till-1", range))
    });
}
