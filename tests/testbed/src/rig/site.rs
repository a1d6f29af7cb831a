//! A site's recorder, cameras and gateway.

use std::ops::Deref;
use std::path::PathBuf;

use wire::SiteId;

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

impl<L> Deref for Site<L> {
    type Target = Daemon;

    fn deref(&self) -> &Daemon {
        &self.agent
    }
}
