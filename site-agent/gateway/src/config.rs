//! `gateway.toml`. Nothing that a hub sends changes it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use ipnet::{IpNet, Ipv4Net};
use serde::Deserialize;
use service::config::check::Validator;
use service::config::identity::{IdentityDefaults, IdentitySection};
use service::config::values::Text;
use service::config::{IdentityFiles, ValidationResult, loader, proxy};
use wire::discover::HubAddress;
use wire::transport::{Egress, Proxy};

use crate::network::CameraNetworks;

pub const DEFAULT_STATE_DIR: &str = "/var/lib/holdfast-gateway";
pub const IDENTITY_DEFAULTS: IdentityDefaults =
    IdentityDefaults { certificate: "certificates/gateway.pem", key: "gateway-key.pem" };

pub struct GatewayConfig {
    /// Any of the hub's nodes. They name the others.
    pub hub: Vec<HubAddress>,
    pub state_dir: PathBuf,
    pub identity: IdentityFiles,
    /// The site's line over which it reaches the hub, named like the recorder's paths.
    pub line: String,
    /// Whether nodes may search and replay the cards of listed cameras.
    pub replay: bool,
    pub(crate) egress: Egress,
    pub(crate) camera_networks: CameraNetworks,
    /// Only for the hub, and only if that can't be reached directly.
    pub(crate) proxy: Option<Arc<Proxy>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ConfigFile {
    hub: Vec<Text>,
    state_dir: Option<Text>,
    line: Option<Text>,
    interface: Option<Text>,
    camera_networks: Vec<Text>,
    routed_camera_networks: Vec<Text>,
    replay: bool,
    proxy: Option<Text>,
    identity: IdentitySection,
}

impl GatewayConfig {
    pub fn load(file: &Path) -> ValidationResult<Self> {
        // Without the environment, whose settings may be meant for another daemon on this machine.
        let (mut check, file) = loader::load::<ConfigFile>(file, std::iter::empty()).into_validator();
        let config = file.map(|file| Self::validate(file, &mut check));
        check.finish(config)
    }

    /// The setting `proxy`, as it is written.
    pub(crate) fn stated_proxy(file: &Path) -> Option<String> {
        Some(loader::load::<ConfigFile>(file, std::iter::empty()).value?.proxy?.0)
    }

    fn validate(file: ConfigFile, check: &mut Validator) -> Self {
        if file.hub.is_empty() {
            check.missing("hub", "is missing; write for example hub = [\"hub.example.com:7443\"]");
        }
        let line = file.line.map_or_else(|| wire::dial::CAMERA_PATH.to_owned(), |line| line.0);
        check.parsed("line", &line, wire::id::check_slug);
        Self {
            proxy: proxy::check(("proxy", file.proxy), &Vec::from_iter(loader::environment()), check),
            hub: parse_each(check, "hub", &file.hub, str::parse),
            state_dir: check.folder("state_dir", file.state_dir, DEFAULT_STATE_DIR),
            identity: file.identity.check(&IDENTITY_DEFAULTS, false, check),
            line,
            replay: file.replay,
            egress: Egress::from_interface(file.interface.map(|name| name.0)),
            camera_networks: CameraNetworks {
                only: parse_each(check, "camera_networks", &file.camera_networks, network),
                routed: parse_each(check, "routed_camera_networks", &file.routed_camera_networks, network),
            },
        }
    }
}

fn network(text: &str) -> Result<Ipv4Net, String> {
    match input::address::range(text).map_err(|error| error.to_string())? {
        IpNet::V4(network) => Ok(network),
        IpNet::V6(_) => Err("is an IPv6 range, but a gateway reaches cameras over IPv4".to_owned()),
    }
}

fn parse_each<T, E: std::fmt::Display>(
    check: &mut Validator,
    key: &str,
    texts: &[Text],
    parse: fn(&str) -> Result<T, E>,
) -> Vec<T> {
    texts.iter().filter_map(|text| check.parsed(key, &text.0, parse)).collect()
}
