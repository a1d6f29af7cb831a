//! `holdfast-gateway join`: makes this machine a site's camera gateway.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use arguments::gateway::JoinArgs;
use enroll::client::{self, HubUrl};
use enroll::install::{Installer, toml_string};
use enroll::messages::{JoinResponse, MachineKind};
use wire::discover::HubAddress;
use wire::gateway::RecorderPublicKey;
use wire::text::excerpt;

use crate::config::{DEFAULT_STATE_DIR, GatewayConfig};
use crate::state::{self, GatewayState, STATE_FILE};

/// An existing configuration and state are kept. Local obstacles are found before the token is spent.
pub fn join(config: &Path, args: &JoinArgs) -> Result<()> {
    let (url, token) = args.join_line.read()?;
    let line = args.line.as_deref().unwrap_or(wire::dial::CAMERA_PATH);
    wire::id::check_slug(line).context("--line")?;
    let mut installer = Installer::new(config, MachineKind::Gateway)?;
    let state_dir = state_dir(config, args)?;
    installer.create_data_folder(&state_dir)?;
    let lock = state::lock(&state_dir)?;
    let state = state_after_joining(&state_dir, args.recorder_key)?;

    let detour =
        args.proxy.choose((config, GatewayConfig::stated_proxy(config).as_deref()), &url, &mut installer)?;
    let (credentials, joined) = client::join((&url, detour), &token, MachineKind::Gateway, None, None)?;
    installer.add_identity(&credentials, &joined.certificates)?;
    let hub = hub_address(&joined, &url).to_string();
    if !config.exists() {
        println!("The hub is at {}.", excerpt(&hub));
    }
    let text = format!(
        include_str!("gateway.toml"),
        hub = toml_string(&hub),
        state_dir = toml_string(&state_dir.to_string_lossy()),
        line = toml_string(line),
    );
    state.save(&state_dir)?;
    drop(lock);
    let daemon = installer.finish(&text)?;
    println!("This machine has joined as gateway {}. {daemon}", excerpt(&joined.name));
    println!("It trusts only the recorder on which `site-agent gateway-key` prints {}", args.recorder_key);
    Ok(())
}

fn state_dir(config: &Path, args: &JoinArgs) -> Result<PathBuf> {
    let file = config.display();
    if config.exists() {
        ensure!(
            args.line.is_none() && args.state_dir.is_none(),
            "{file} exists and is kept: set `line` and `state_dir` there, or remove it"
        );
        return Ok(service::cli::require_valid_config(config, GatewayConfig::load(config))?.state_dir);
    }
    ensure!(
        args.state_dir.is_some()
            || !Path::new("/var").canonicalize().is_ok_and(|var| var.starts_with("/tmp")),
        "/var doesn't survive a reboot on this machine: add --state-dir /etc/holdfast/gateway"
    );
    Ok(std::path::absolute(args.state_dir.as_deref().unwrap_or(DEFAULT_STATE_DIR.as_ref()))?)
}

/// The key comes from the hub, which could revoke a gateway just to have somebody paste a new line. So joining again
/// changes neither the pinned key nor the list.
fn state_after_joining(state_dir: &Path, key: RecorderPublicKey) -> Result<GatewayState> {
    if !state_dir.join(STATE_FILE).try_exists()? {
        return Ok(GatewayState::new(key));
    }
    let mut state = GatewayState::load(state_dir)?;
    ensure!(
        state.pinned_key == key,
        "this gateway trusts another recorder: if that was replaced, run `site-agent gateway-key` on the new one, then `holdfast-gateway pin KEY` here, and try again"
    );
    state.nodes.forget_gateway_revocation();
    Ok(state)
}

/// Only the answering node, since each configured address lets nodes name others of its kind, such as private ones.
fn hub_address(joined: &JoinResponse, url: &HubUrl) -> HubAddress {
    let is_loopback = |host: &str| host.parse::<IpAddr>().is_ok_and(|ip| ip.to_canonical().is_loopback());
    let host = joined.hub_host.as_deref().filter(|host| !is_loopback(host)).unwrap_or(url.host());
    HubAddress::Fixed { host: host.to_owned(), port: joined.hub_port }
}
