//! A hub of one node and a site, as `holdfast init` makes them, on free ports of loopback.

use std::collections::BTreeSet;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, ToSocketAddrs, UdpSocket};

use access::{Grant, Role, Scope, UserName};
use anyhow::Context;
use api::accounts::NewUser;
use input::address_range::AddressRange;
use serde::de::IgnoredAny;
use ureq::http::Method;
use wire::SiteId;

use super::cameras::Camera;
use super::daemon::{Daemon, Programs};
use super::folder::Folder;
use crate::init::{self, HubPlan, InstallationPlan, SitePlan};

pub(super) const SITE: &str = "my-site";
/// The sign-in page submits a link by itself only for this account, and only on loopback.
const USER: &str = "try";
const FOOTAGE: &str = "footage";
/// Instead of ten minutes, so that the user sees the way back too.
const FAILBACK_AFTER_S: u64 = 3;
/// Less than the trial leaves free, so that the site deletes nothing.
const FREE_LOW_MB: u64 = 64;

pub(super) struct Installation {
    pub(super) site: Daemon,
    pub(super) hub: Daemon,
    /// The site's configuration without cameras.
    site_config: String,
    /// Dropped after the daemons.
    pub(super) folder: Folder,
}

impl Installation {
    pub(super) fn create(folder: Folder, programs: Programs, port: Option<u16>) -> anyhow::Result<Self> {
        let [hub_http, site_http, uplink] = free_addresses(port)?;
        let hub = HubPlan {
            listen: Some(uplink.to_string()),
            http_listen: Some(hub_http.to_string()),
            vault_dir: Some(FOOTAGE.to_owned()),
            control_dir: Some("control".to_owned()),
            stable_min_s: Some(FAILBACK_AFTER_S),
            ..HubPlan::new(api::defaults::HUB_NAME)
        };
        let site = SitePlan {
            archive_dir: Some(FOOTAGE.to_owned()),
            free_low_mb: Some(FREE_LOW_MB),
            http_listen: Some(site_http.to_string()),
            ..SitePlan::new(SiteId::new(SITE)?)
        };
        let mut made = init::init(&InstallationPlan {
            hub: Some(hub),
            sites: vec![site],
            hub_address: uplink.to_string().parse()?,
            ..InstallationPlan::new(folder.path())
        })?;
        let (hub, (_, site)) = made.hub.zip(made.sites.pop()).context("a configuration is missing")?;
        Ok(Self {
            site_config: fs::read_to_string(&site).context("read the site's configuration")?,
            site: Daemon::new(programs.site, site, site_http, FOOTAGE),
            hub: Daemon::new(programs.hub, hub, hub_http, FOOTAGE),
            folder,
        })
    }

    /// Starts the site's agent, or tells the running one that these are its only cameras.
    pub(super) fn record(&mut self, cameras: &[&Camera]) -> anyhow::Result<()> {
        let sections = init::camera_sections(cameras.iter().map(|camera| &camera.planned));
        let text = format!("{}{sections}", self.site_config);
        wire::durable::replace_private(&self.site.config, text.as_bytes()).context("write site.toml")?;
        if self.site.is_started() { self.site.reload() } else { self.site.start(&self.folder) }
    }

    /// Its standby may connect to these cameras and nothing else. Single addresses may also be this machine's own.
    pub(super) fn start_hub(&mut self, cameras: &[&Camera]) -> anyhow::Result<()> {
        let hosts = cameras.iter().filter_map(|camera| camera.url.host_str());
        // If a name has just stopped resolving, the standby says that it can't reach the camera.
        let found = hosts.flat_map(|host| (host.trim_matches(['[', ']']), 0).to_socket_addrs()).flatten();
        let addresses: BTreeSet<_> = found.map(|address| address.ip().to_canonical()).collect();
        let site = SiteId::new(SITE)?;
        let allowed: Vec<_> =
            addresses.into_iter().map(|one| (site.clone(), AddressRange::single(one))).collect();
        let text = fs::read_to_string(&self.hub.config).context("read hub.toml")?;
        fs::write(&self.hub.config, text + &init::allow_sections(&allowed)).context("write hub.toml")?;
        self.hub.start(&self.folder)
    }

    /// Creates an administrator, and returns a link that signs in and shows the live pictures.
    pub(super) fn invite(&self) -> anyhow::Result<String> {
        let password = format!("{:032x}", u128::from_le_bytes(wire::clock::random_id()));
        let grants = vec![Grant::new(Role::Administrator, Scope::All, true)];
        let user = NewUser { user: UserName::new(USER)?, password: Some(password.clone()), grants };
        self.hub.client()?.call::<IgnoredAny>(Method::POST, "/users", Some(&user))?;
        Ok(format!("http://{}/live#user={USER}&password={password}", self.hub.http))
    }
}

/// Three different ones. The last is free for UDP as well.
fn free_addresses(first_port: Option<u16>) -> anyhow::Result<[SocketAddr; 3]> {
    let listen = |port: u16| {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port));
        let listener = listener.with_context(|| format!("can't listen on 127.0.0.1:{port}"))?;
        anyhow::Ok((listener.local_addr()?, listener))
    };
    let (first, second) = (listen(first_port.unwrap_or(0))?, listen(0)?);
    let third = (0..100).filter_map(|_| listen(0).ok()).find(|(address, _)| UdpSocket::bind(address).is_ok());
    Ok([first.0, second.0, third.context("found no free port on 127.0.0.1")?.0])
}
