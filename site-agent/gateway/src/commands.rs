//! What a person at the gateway can do. None of it needs the hub, and the hub can undo none of it.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde_json::json;
use wire::UnixMicros;
use wire::gateway::{CameraList, RecorderPublicKey};

use crate::config::GatewayConfig;
use crate::nodes::KnownNodes;
use crate::shared::Gateway;
use crate::state::{self, GatewayState, OFF_FILE, STATE_FILE};

pub fn check(config: GatewayConfig) -> Result<()> {
    let gateway = Gateway::load(config)?;
    gateway.identity.check(gateway.now())?;
    println!(
        "The configuration, certificate and state of gateway {} are valid.",
        gateway.identity.gateway()?
    );
    Ok(())
}

pub fn status(state_dir: &Path, as_json: bool) -> Result<()> {
    let GatewayState { pinned_key, list, nodes, switched_off, .. } = GatewayState::load(state_dir)?;
    let refusals: BTreeMap<_, _> =
        nodes.names().map(|node| (node, nodes.authorize(node).err().map(|refusal| refusal.detail))).collect();
    let streams =
        list.streams.iter().map(|(id, listed)| (id, listed.address, listed.mac.map(|mac| mac.to_string())));
    if as_json {
        let streams: Vec<_> =
            streams.map(|(id, address, mac)| json!({ "id": id, "address": address, "mac": mac })).collect();
        let nodes: Vec<_> =
            refusals.iter().map(|(name, why)| json!({ "name": name, "refused": why })).collect();
        return service::cli::print_json(&json!({
            "switched_off": switched_off, "pinned_key": pinned_key, "list_number": list.number,
            "streams": streams, "nodes": nodes,
        }));
    }
    println!("The gateway is switched {}.", if switched_off { "off" } else { "on" });
    println!("Recorder's key: {pinned_key}");
    match list.number {
        0 => println!("It has no camera list yet."),
        number => println!("Camera list {number}:"),
    }
    for (id, address, mac) in streams {
        println!("  {:24} {address:21} {}", id.as_str(), mac.unwrap_or_default());
    }
    for (node, why) in refusals {
        println!("Hub node {node}: {}", why.as_deref().unwrap_or("allowed"));
    }
    Ok(())
}

pub fn switch_off(state_dir: &Path) -> Result<()> {
    let file = state_dir.join(OFF_FILE);
    wire::durable::replace_private(&file, b"").with_context(|| format!("write {}", file.display()))?;
    println!("Switched off. The hub can't reach the cameras until you run `holdfast-gateway on`.");
    Ok(())
}

pub fn switch_on(state_dir: &Path) -> Result<()> {
    let file = state_dir.join(OFF_FILE);
    if state::is_switched_off(state_dir) {
        fs::remove_file(&file).with_context(|| format!("remove {}", file.display()))?;
        wire::durable::sync_folder(state_dir)?;
    }
    println!("Switched on.");
    Ok(())
}

pub fn pin_recorder_key(state_dir: &Path, key: RecorderPublicKey) -> Result<()> {
    if !state_dir.join(STATE_FILE).try_exists()? {
        state::initialize(state_dir, key)?;
    }
    edit(state_dir, |state| {
        if state.pinned_key != key {
            (state.pinned_key, state.list) = (key, CameraList::default());
        }
    })?;
    println!("Pinned the recorder's key {key}.");
    Ok(())
}

pub fn forget_nodes(state_dir: &Path) -> Result<()> {
    edit(state_dir, |state| (state.nodes, state.known_time_us) = (KnownNodes::default(), UnixMicros(0)))?;
    println!(
        "Cleared the saved hub nodes, revocations and hub time. The gateway will get them again from the \
         nodes in its configuration."
    );
    Ok(())
}

fn edit(state_dir: &Path, change: impl FnOnce(&mut GatewayState)) -> Result<()> {
    let _lock = state::lock(state_dir)?;
    let mut state = GatewayState::load(state_dir)?;
    change(&mut state);
    state.save(state_dir)
}
