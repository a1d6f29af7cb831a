//! A site's recorder, cameras and gateway.

use std::net::{SocketAddr, ToSocketAddrs};
use std::ops::Deref;
use std::path::PathBuf;

use anyhow::Context;
use wire::SiteId;
use wire::transport::Identity;

use super::cable::Cable;
use super::cameras::CameraServer;
use super::daemon::Daemon;
use super::gateway::Gateway;
use super::lan::Lan;
use super::plan::CameraPlan;

/// One site, running or not. It stands for its agent wherever a [`Daemon`] is wanted.
pub struct Site<L = Cable> {
    pub id: SiteId,
    pub cameras: Vec<CameraPlan>,
    pub archive: PathBuf,
    /// Where its cameras log what they send.
    pub camera_logs: PathBuf,
    pub gateway: Option<Gateway>,
    pub camera_server: CameraServer,
    pub agent: Daemon,
    // The network comes last, so that it is dropped after the processes in it.
    /// Only a site behind NAT has one.
    pub lan: Option<Lan>,
    /// Its line to the hub.
    pub cable: L,
}

impl<L> Site<L> {
    /// `hub.address` of its configuration.
    pub fn configured_hub(&self) -> anyhow::Result<SocketAddr> {
        let text = std::fs::read_to_string(&self.config).context("read the site's configuration")?;
        let mut section = text.lines().skip_while(|line| *line != "[hub]");
        let address =
            section.find_map(|line| line.strip_prefix("address = ")).context("the site has no hub")?;
        address.trim_matches('"').to_socket_addrs()?.next().context("the hub has no address")
    }

    /// With the certificate that the rig has made for it.
    pub fn load_identity(&self) -> anyhow::Result<Identity> {
        let [ca, certificate, key] =
            ["ca.pem", "site.pem", "site-key.pem"].map(|name| self.config.with_file_name(name));
        Ok(Identity::load(&ca, &certificate, &key)?)
    }
}

impl<L> Deref for Site<L> {
    type Target = Daemon;

    fn deref(&self) -> &Daemon {
        &self.agent
    }
}
