//! The command line of `holdfast camera`.

use catalog::CameraTransport;
use wire::camera_tls::Fingerprint;

use crate::commands::common::CommonArgs;
use crate::commands::slug;

#[derive(clap::Subcommand, Clone, Debug)]
pub enum Action {
    /// Find ONVIF cameras in a site's networks
    Find(Find),
    /// Add a camera by address or URL, or add all cameras found by ONVIF discovery
    Add(Add),
    /// Change a camera. A new URL or login is only used if it works
    Set(Set),
    /// Stop recording a camera. Its footage is kept
    Remove(Remove),
    /// List a site's cameras and where they are defined
    List(Site),
    /// List the latest changes to a site's cameras, including pending ones
    History(Site),
    /// Roll a site's camera settings back to an earlier revision
    Rollback(Rollback),
    /// Print what the recorder and a camera have said to each other, for a bug report; without passwords or pictures
    Diagnose(Diagnose),
    /// Restart a camera through ONVIF. It first says what won't be recorded, and asks
    Restart(Restart),
    /// Confirm the new TLS certificate of a camera, so that it is recorded again
    Trust(Trust),
    /// Accept the device that has replaced a camera at its address
    Accept(Accept),
    /// Print the RTSP URL at which this hub or site serves a camera to other programs
    Url(Watch),
    /// Print the SDP file with which a player in the site's network watches a camera's multicast group
    Sdp(Watch),
}

impl Action {
    pub(super) fn site(&self) -> &Site {
        match self {
            Self::Find(Find { site, .. })
            | Self::Add(Add { site, .. })
            | Self::Set(Set { site, .. })
            | Self::Remove(Remove { site, .. })
            | Self::Rollback(Rollback { site, .. })
            | Self::Diagnose(Diagnose { site, .. })
            | Self::Restart(Restart { site, .. })
            | Self::Trust(Trust { site, .. })
            | Self::Accept(Accept { site, .. })
            | Self::Url(Watch { site, .. })
            | Self::Sdp(Watch { site, .. })
            | Self::List(site)
            | Self::History(site) => site,
        }
    }
}

#[derive(clap::Args, Clone, Debug)]
pub struct Site {
    /// Site ID
    #[arg(index = 1, value_parser = slug)]
    pub(super) site: String,
    #[command(flatten)]
    pub(super) common: CommonArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub struct Restart {
    /// Camera ID
    #[arg(index = 2, value_parser = slug)]
    pub(super) camera: String,
    #[command(flatten)]
    pub(super) options: crate::commands::support::RestartOptions,
    #[command(flatten)]
    site: Site,
}

#[derive(clap::Args, Clone, Debug)]
pub struct Find {
    /// User name for the cameras; the password is prompted for, or read from standard input
    #[arg(long, value_name = "NAME")]
    pub(super) user: Option<String>,
    /// Query only this device, which may be in another network
    #[arg(long, value_name = "HOST[:PORT]")]
    pub(super) address: Option<String>,
    #[command(flatten)]
    site: Site,
}

#[derive(clap::Args, Clone, Debug)]
#[command(group = clap::ArgGroup::new("source").required(true).args(["all", "address", "url"]))]
pub struct Add {
    /// Camera ID; can't be changed later [default: derived from the device name]
    #[arg(index = 2, value_parser = slug, required_unless_present_any = ["all", "address"])]
    pub(super) camera: Option<String>,
    /// Add every ONVIF camera that is found and accepts the login. The command fails if it has to leave one out
    #[arg(long, conflicts_with_all = ["camera", "name", "sub_url", "onvif"])]
    all: bool,
    /// Add the ONVIF camera at this address
    #[arg(long, value_name = "HOST[:PORT]")]
    pub(super) address: Option<String>,
    #[command(flatten)]
    pub(super) settings: Settings,
    #[command(flatten)]
    pub(super) mode: Mode,
    #[command(flatten)]
    site: Site,
}

#[derive(clap::Args, Clone, Debug)]
pub struct Set {
    /// Camera id
    #[arg(index = 2, value_parser = slug)]
    pub(super) camera: String,
    #[command(flatten)]
    pub(super) settings: Settings,
    /// New address of a camera that has moved; it replaces the host in all its URLs
    #[arg(long)]
    pub(super) host: Option<String>,
    /// Fail if the camera was changed after this revision
    #[arg(long, value_name = "NUMBER")]
    pub(super) base_revision: Option<u64>,
    #[command(flatten)]
    pub(super) mode: Mode,
    #[command(flatten)]
    site: Site,
}

#[derive(clap::Args, Clone, Debug)]
pub struct Remove {
    /// Camera id
    #[arg(index = 2, value_parser = slug)]
    pub(super) camera: String,
    /// Only show what would happen
    #[arg(long)]
    pub(super) dry_run: bool,
    #[command(flatten)]
    site: Site,
}

#[derive(clap::Args, Clone, Debug)]
pub struct Rollback {
    /// Revision number, from `holdfast camera history`
    #[arg(index = 2)]
    pub(super) revision: u64,
    #[command(flatten)]
    pub(super) mode: Mode,
    #[command(flatten)]
    site: Site,
}

#[derive(clap::Args, Clone, Debug)]
pub struct Diagnose {
    /// Camera id
    #[arg(index = 2, value_parser = slug)]
    pub(super) camera: String,
    #[command(flatten)]
    site: Site,
}

#[derive(clap::Args, Clone, Debug)]
pub struct Trust {
    /// Camera id
    #[arg(index = 2, value_parser = slug)]
    pub(super) camera: String,
    /// SHA-256 of the certificate, from `holdfast status`; compare it with the one on the camera's own web page
    #[arg(index = 3)]
    pub(super) fingerprint: Fingerprint,
    #[command(flatten)]
    site: Site,
}

#[derive(clap::Args, Clone, Debug)]
pub struct Accept {
    /// Camera id
    #[arg(index = 2, value_parser = slug)]
    pub(super) camera: String,
    /// Serial number of the new device, from `holdfast status`
    #[arg(index = 3)]
    pub(super) serial: String,
    #[command(flatten)]
    site: Site,
}

#[derive(clap::Args, Clone, Debug)]
pub struct Watch {
    /// Camera id
    #[arg(index = 2, value_parser = slug)]
    pub(super) camera: String,
    /// Name of the camera's stream [default: main, or its first]
    #[arg(long, value_parser = slug)]
    pub(super) stream: Option<String>,
    #[command(flatten)]
    pub(super) site: Site,
}

#[derive(clap::Args, Clone, Debug)]
pub(super) struct Settings {
    /// URL of the main stream: rtsp://…, or rtsps://… for TLS
    #[arg(long)]
    pub(super) url: Option<String>,
    /// RTSP URL of the low-resolution substream; "" for none
    #[arg(long, value_name = "URL")]
    pub(super) sub_url: Option<String>,
    /// URL of the ONVIF device service; "" for none
    #[arg(long, value_name = "URL")]
    pub(super) onvif: Option<String>,
    /// User name for the camera; the password is prompted for, or read from standard input
    #[arg(long, value_name = "NAME")]
    pub(super) user: Option<String>,
    /// Display name
    #[arg(long)]
    pub(super) name: Option<String>,
    /// Record audio
    #[arg(long, value_name = "BOOL")]
    pub(super) audio: Option<bool>,
    /// 0 to 255; after an outage, footage with a higher priority is sent first
    #[arg(long, value_name = "NUMBER")]
    pub(super) priority: Option<u8>,
    /// Set to true if the camera allows only one RTSP session at a time
    #[arg(long, value_name = "BOOL")]
    pub(super) single_session: Option<bool>,
    /// tcp, which changes to UDP if the camera refuses it; udp; or multicast, which has no login [default: tcp]
    #[arg(long, value_parser = transport)]
    pub(super) transport: Option<CameraTransport>,
}

#[derive(clap::Args, Clone, Copy, Debug)]
pub(super) struct Mode {
    /// Test the settings and show what would change, without applying them
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Apply the settings without testing them, for example for a camera that isn't plugged in yet
    #[arg(long)]
    pub(super) force: bool,
}

fn transport(text: &str) -> Result<CameraTransport, &'static str> {
    let mut all = CameraTransport::ALL.into_iter();
    all.find(|known| known.name().eq_ignore_ascii_case(text.trim()))
        .ok_or("write tcp, udp or multicast; for TLS, give an rtsps:// URL")
}
