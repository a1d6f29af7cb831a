//! Finds the API of the daemon that a package has installed on this machine.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use api::defaults::{HUB_HTTP_LISTEN, SITE_HTTP_LISTEN};
use enroll::address::NodeAddress;
use enroll::client::HubUrl;
use enroll::install::PACKAGE_FOLDER;
use serde::Deserialize;
use service::config::identity::CA;
use service::config::loader;

pub(super) struct LocalDaemon {
    pub url: String,
    /// The same for other machines, if a hub node knows its own address or that of its proxy.
    pub public_url: Option<String>,
    /// The file with the installation's authority.
    pub authority: PathBuf,
}

impl LocalDaemon {
    /// The authority with which to check the daemon's certificate, if it serves HTTPS.
    pub(super) fn https_authority(self) -> Option<PathBuf> {
        self.url.starts_with("https:").then_some(self.authority)
    }
}

/// The keys of a daemon's configuration that tell where its API is.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Config {
    http: Http,
    identity: Identity,
    hub: Node,
    control: Control,
}

#[derive(Default, Deserialize)]
struct Http {
    listen: Option<String>,
    certificate: Option<String>,
}

#[derive(Default, Deserialize)]
struct Identity {
    ca: Option<String>,
}

#[derive(Default, Deserialize)]
struct Node {
    name: Option<String>,
    address: Option<String>,
    public_url: Option<String>,
}

#[derive(Default, Deserialize)]
struct Control {
    #[serde(default)]
    member: Vec<Node>,
}

/// `None` if there is no configuration that this user can read.
pub(super) fn find() -> Option<LocalDaemon> {
    let folder = Path::new(PACKAGE_FOLDER);
    [("hub.toml", HUB_HTTP_LISTEN), ("site.toml", SITE_HTTP_LISTEN)].into_iter().find_map(
        |(name, default)| {
            let config = loader::load::<Config>(&folder.join(name), loader::environment()).value?;
            let mut listen = input::address::socket(config.http.listen.as_deref().unwrap_or(default))?;
            let is_for_this_machine = listen.ip().is_loopback();
            if listen.ip().is_unspecified() {
                listen.set_ip(Ipv4Addr::LOCALHOST.into());
            }
            let is_https = config.http.certificate.is_some();
            let authority = folder.join(config.identity.ca.as_deref().unwrap_or(CA));
            let own = own_address(&config).filter(|_| is_https);
            let own = own.map(|own| format!("https://{}", NodeAddress { port: listen.port(), ..own }));
            let stated = config.hub.public_url.as_ref().and_then(|url| url.parse::<HubUrl>().ok());
            let stated = stated.map(|url| url.to_string());
            let public_url = if is_for_this_machine { stated.or(own) } else { own.or(stated) };
            Some(LocalDaemon {
                public_url,
                url: format!("{}://{listen}", if is_https { "https" } else { "http" }),
                authority,
            })
        },
    )
}

fn own_address(config: &Config) -> Option<NodeAddress> {
    let mut members = config.control.member.iter();
    members.find(|member| member.name == config.hub.name)?.address.as_ref()?.parse().ok()
}
