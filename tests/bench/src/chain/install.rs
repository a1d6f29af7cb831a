//! Installs the chain as the guide says: `install.md`, `hub-nodes.md`, `store.md`, `webhooks.md`, `gateway.md` and `encryption.md`.
//!
//! Every setting has its default, except for the sizes here, which are as much smaller as the disks are.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::Value;
use testbed::rig::{StandaloneStore, eventually};

use super::PATIENCE;
use super::host::Host;
use super::layout::{CAMERA_PASSWORD, CAMERA_USER, Chain, Shop, Trait};
use crate::shop_cameras::{CAMERAS, MAIN, SUB};

/// How long the hub keeps footage. The guide's 30 days would never end, and a shorter limit through the API would wait for three days.
pub(super) const KEPT_AT_HUB: Duration = Duration::from_secs(40 * 60);
/// The limit for a site's unfinished segments, which is 8,192 by default.
const UNFINISHED_MB: u32 = 192;
/// The free space below which a recorder deletes, which is 2,048 by default.
const FREE_LOW_MB: u32 = 128;
const STORE_SECRET: &str = "/etc/holdfast/store-secret";

/// Returns once every camera is recorded and protected.
pub(super) fn follow_guide(chain: &Chain, packages: &Path) -> anyhow::Result<()> {
    chain.hosts().try_for_each(|host| host.install(packages))?;
    let hub = &chain.nodes[0];
    start_hub(chain)?;
    eprintln!("the hub runs, with a store");
    for shop in &chain.shops {
        add_shop(hub, shop).with_context(|| format!("add {}", shop.id))?;
    }
    encrypt(chain)?;
    std::thread::scope(|scope| {
        let add =
            |shop: &Shop| add_cameras(hub, shop).with_context(|| format!("add the cameras of {}", shop.id));
        let threads = Vec::from_iter(chain.shops.iter().map(|shop| scope.spawn(move || add(shop))));
        threads.into_iter().try_for_each(super::join)
    })?;
    for shop in &chain.shops {
        await_json(hub, &format!("holdfast why {} --json", shop.id), |why| {
            let is_protected = |state: &Value| state == "Protected" || state == "SubStreamOnly";
            CAMERAS.iter().all(|camera| is_protected(&why["protection"][format!("{}/{camera}", shop.id)]))
        })?;
    }
    eprintln!("all cameras are protected");
    Ok(())
}

fn start_hub(chain: &Chain) -> anyhow::Result<()> {
    let (first, others) = chain.nodes.split_first().context("a hub has nodes")?;
    first.machine.run(&format!("dc-hub init {}", first.address))?;
    for node in others {
        let line = await_success(first, &format!("holdfast node invite {} {}", node.name, node.address))?;
        node.machine.run(&line)?;
    }
    for node in others {
        let root_key = "holdfast-authority/ca/ca-key.pem";
        await_success(first, &format!("holdfast node grant-issuer {} --root-key {root_key}", node.name))?;
    }
    for node in &chain.nodes {
        node.machine.run(&format!(
            "install -m 600 -o holdfast /dev/stdin {STORE_SECRET} <<< {}",
            StandaloneStore::SECRET
        ))?;
        let store = chain.store.section(STORE_SECRET);
        node.edit(|text| format!("{text}\n{store}\n[[alert]]\nwebhook = \"{}\"\n", chain.webhook()))?;
        node.set("vault", "keep_days_max", &format!("{:.4}", KEPT_AT_HUB.as_secs_f64() / 86_400.0))?;
        node.set("limits", "tail_mb_per_site_max", &UNFINISHED_MB.to_string())?;
        node.machine.run("dc-hub check && systemctl restart dc-hub")?;
    }
    await_success(first, "holdfast store init --recovery-key-file recovery.key")?;
    await_success(first, "holdfast store status")?;
    await_success(first, "holdfast alert test").map(drop)
}

fn add_shop(hub: &Host, shop: &Shop) -> anyhow::Result<()> {
    let recorder = &shop.recorder;
    let range =
        if shop.gateway.is_some() { String::new() } else { format!("--cameras {}", shop.camera_range()) };
    let line = hub.machine.run(&format!("holdfast site add {} {range}", shop.id))?;
    recorder.machine.run("ln -sf /usr/share/zoneinfo/Europe/Berlin /etc/localtime")?;
    recorder.machine.run(&line)?;
    recorder.set("archive", "free_low_mb", &FREE_LOW_MB.to_string())?;
    recorder.machine.run("site-agent check && systemctl reload site-agent")?;
    await_json(hub, &format!("holdfast camera list {} --json", shop.id), |list| list["connected"] == true)?;
    if let Some(gateway) = &shop.gateway {
        let key = recorder.machine.run("site-agent gateway-key")?;
        let line = await_success(hub, &format!("holdfast gateway add {} nas-1", shop.id))?;
        ensure!(line.contains(key.trim()), "the hub names another key than the recorder: {line}");
        gateway.machine.run(&line)?;
    }
    Ok(())
}

fn encrypt(chain: &Chain) -> anyhow::Result<()> {
    let hub = &chain.nodes[0];
    let printed = hub.machine.run("holdfast encryption key --recovery-key-file recovery.key")?;
    let fingerprint = printed.lines().find_map(|line| line.trim().strip_prefix("recovery_fingerprint = "));
    let fingerprint = fingerprint.with_context(|| format!("no line for hub.toml: {printed}"))?;
    for node in &chain.nodes {
        node.set("encryption", "recovery_fingerprint", fingerprint)?;
        node.machine.run("dc-hub check && systemctl reload dc-hub")?;
    }
    await_success(hub, "holdfast encryption init --recovery-key-file recovery.key")?;
    for shop in chain.shops.iter().filter(|shop| shop.special == Trait::Encrypts) {
        shop.recorder.set("archive", "encrypt", "true")?;
        shop.recorder.machine.run("site-agent check && systemctl reload site-agent")?;
        await_success(hub, &format!("holdfast encryption confirm {} --yes", shop.id))?;
    }
    await_success(hub, "holdfast encryption status").map(drop)
}

fn add_cameras(hub: &Host, shop: &Shop) -> anyhow::Result<()> {
    for (index, camera) in CAMERAS.into_iter().enumerate() {
        let [main, sub] = [MAIN, SUB].map(|stream| stream.url(shop.camera_address(index), camera));
        let add = format!(
            "holdfast camera add {} {camera} --url {main} --sub-url {sub} --user {CAMERA_USER}",
            shop.id
        );
        hub.machine.run(&format!("{add} <<< {CAMERA_PASSWORD}"))?;
    }
    Ok(())
}

/// Repeats a command until it succeeds, and returns what it has printed.
pub(super) fn await_success(host: &Host, command: &str) -> anyhow::Result<String> {
    persist(&format!("a command succeeds at {}", host.name), || host.machine.run(command))
}

/// Repeats a command until the JSON that it prints is as expected.
fn await_json(host: &Host, command: &str, holds: impl Fn(&Value) -> bool) -> anyhow::Result<()> {
    persist(&format!("`{command}` is as expected"), || {
        let printed = host.machine.run(&format!("{command} || true"))?;
        ensure!(holds(&serde_json::from_str(printed.lines().last().unwrap_or_default())?), "{printed}");
        Ok(())
    })
}

/// Repeats an attempt, and says what it waits for if that takes long.
fn persist<T>(what: &str, mut attempt: impl FnMut() -> anyhow::Result<T>) -> anyhow::Result<T> {
    eventually(what, PATIENCE / 8, &mut attempt).or_else(|error| {
        eprintln!("still waiting: {error:#}");
        eventually(what, PATIENCE, attempt)
    })
}
