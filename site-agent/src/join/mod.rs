//! `site-agent join`: makes this machine a site of a hub.

mod update_keys;

use std::path::Path;

use anyhow::{Context, Result, ensure};
use enroll::client::{self, HubUrl, JoinLine};
use enroll::install::{Installer, toml_string};
use enroll::messages::{JoinResponse, MachineKind};
use enroll::proxy::ProxyOption;
use serde_json::{Value, json};
use service::config::loader;
use wire::discover::HubAddress;

use crate::cameras::Handover;
use crate::config::defaults::{FLEET_KEEP_DAYS_MIN, FLEET_KEEP_DAYS_MIN_RANGE};

const CERTIFICATE: &str = "certificates/site.pem";
const HTTPS_SECTION: &str = r#"
[http]
listen = "[::]:8081"
certificate = "certificates/site-https.pem"
key = "site-key.pem"
"#;

/// Returns what to tell the operator. An existing configuration is kept, and the token must be for its site.
pub fn join(
    config: &Path,
    (line, proxy): (&JoinLine, &ProxyOption),
    site: Option<String>,
    update_keys: &[String],
) -> Result<String> {
    let (url, token) = line.read()?;
    let update_keys = update_keys::read(update_keys)?;
    let mut installer = Installer::new(config, MachineKind::Site)?;
    let file = loader::load::<Value>(config, std::iter::empty()).value.unwrap_or_default();
    let configured = config.exists().then(|| configured_site(config, &file)).transpose()?;
    if let (Some(configured), Some(site)) = (&configured, &site) {
        ensure!(
            configured == site,
            "{} is the configuration of {configured}, not of {site}",
            config.display()
        );
    }
    let detour = proxy.choose((config, file["hub"]["proxy"].as_str()), &url, &mut installer)?;
    let mut handover = Handover::with_new_key();
    let (credentials, joined) = client::join(
        (&url, detour),
        &token,
        MachineKind::Site,
        configured.or(site),
        Some(handover.sealing_key()),
    )?;
    installer.add_identity(&credentials, &joined.certificates)?;
    if let Some(cameras) = &joined.cameras {
        handover.catalog = serde_json::from_str(cameras).context("read the cameras that the hub has sent")?;
        installer
            .add(Path::new(CERTIFICATE).with_file_name(Handover::FILE), &serde_json::to_string(&handover)?)?;
    }
    let pinned = update_keys::pin(config, &update_keys)?;
    let daemon = installer.finish(&new_config(&joined, &url))?;
    Ok(format!("This machine has joined as site {}. {pinned}{daemon}", joined.name))
}

fn configured_site(config: &Path, file: &Value) -> Result<String> {
    let config = config.display();
    let id = file["site"]["id"].as_str();
    let id =
        id.with_context(|| format!("can't read site.id from {config}: correct the file, or remove it"))?;
    ensure!(
        file["identity"] == json!({ "certificate": CERTIFICATE }),
        "to keep {config}, make `certificate = \"{CERTIFICATE}\"` the only key of its [identity] section, and try again"
    );
    Ok(id.to_owned())
}

fn new_config(joined: &JoinResponse, url: &HubUrl) -> String {
    let host = joined.hub_host.as_deref().unwrap_or(url.host()).to_owned();
    // Scripts that append a [fleet] section go on working while the hub has the default.
    let floor = joined
        .site_keep_days_min
        .filter(|days| *days != FLEET_KEEP_DAYS_MIN && FLEET_KEEP_DAYS_MIN_RANGE.contains(days));
    let fleet =
        |days| format!("\n[fleet]\n# The hub's limits delete no younger footage.\nkeep_days_min = {days}\n");
    let text = format!(
        include_str!("site.toml"),
        id = toml_string(&joined.name),
        hub = toml_string(&HubAddress::Fixed { host, port: joined.hub_port }.to_string()),
        restore = toml_string(if joined.restore { "all" } else { "standby" }),
        fleet = floor.map(fleet).unwrap_or_default(),
        http = if joined.serves_https { HTTPS_SECTION } else { "" },
    );
    format!("{}\n", text.trim_end())
}
