//! What the gateway remembers over a power cut, and what it allows because of that.

use std::fs::{DirBuilder, File};
use std::net::SocketAddr;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, lchown};
use std::path::Path;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use wire::camera_tls::Fingerprint;
use wire::gateway::{CameraList, ListedStream, MacAddress, RecorderPublicKey, UrlPathHash};
use wire::proto::{self, TunnelKind};
use wire::{SiteId, StreamId, UnixMicros};

use crate::nodes::KnownNodes;
use crate::refusal::{Refusal, RefusalCode};

pub(crate) const STATE_FILE: &str = "state.json";
/// While this file exists, nothing is sent into the site's network.
pub(crate) const OFF_FILE: &str = "off";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayState {
    pub pinned_key: RecorderPublicKey,
    pub list: CameraList,
    /// False if `list` was stored by a release that left out its cards.
    #[serde(default)]
    pub(crate) list_has_cards: bool,
    pub nodes: KnownNodes,
    /// It is this late, or later.
    pub known_time_us: UnixMicros,
    #[serde(skip)]
    pub(crate) switched_off: bool,
    /// From the configuration.
    #[serde(skip)]
    pub(crate) passes_replay: bool,
}

impl VersionedState for GatewayState {}

/// Where a tunnel leads. All of it is from the recorder's list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TunnelDestination {
    pub(crate) camera: String,
    pub(crate) address: SocketAddr,
    pub(crate) mac: Option<MacAddress>,
    pub(crate) certificate: Option<Fingerprint>,
    pub(crate) service: CameraService,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CameraService {
    Rtsp(UrlPathHash),
    Onvif { paths: Vec<String> },
    Search { paths: Vec<String> },
    Replay(UrlPathHash),
    Probe,
}

impl TunnelDestination {
    fn new(id: &StreamId, listed: &ListedStream, kind: TunnelKind) -> Option<Self> {
        let mut address = listed.address;
        let service = match kind {
            TunnelKind::Rtsp => CameraService::Rtsp(listed.path),
            TunnelKind::Probe => CameraService::Probe,
            TunnelKind::Onvif => {
                let onvif = listed.onvif.as_ref()?;
                address.set_port(onvif.port);
                CameraService::Onvif { paths: onvif.paths.clone() }
            }
            TunnelKind::Search => {
                let (onvif, card) = (listed.onvif.as_ref()?, listed.card.as_ref()?);
                address.set_port(onvif.port);
                CameraService::Search { paths: [&onvif.paths[..], &card.onvif_paths].concat() }
            }
            TunnelKind::Replay => {
                let card = listed.card.as_ref()?;
                address.set_port(card.port);
                CameraService::Replay(card.path)
            }
            TunnelKind::Unspecified => return None,
        };
        let certificate =
            listed.certificate.filter(|_| !matches!(kind, TunnelKind::Onvif | TunnelKind::Search));
        Some(Self { camera: id.camera().to_owned(), address, mac: listed.mac, certificate, service })
    }
}

impl GatewayState {
    pub fn new(pinned_key: RecorderPublicKey) -> Self {
        Self {
            pinned_key,
            list: CameraList::default(),
            list_has_cards: true,
            nodes: KnownNodes::default(),
            known_time_us: UnixMicros(0),
            switched_off: false,
            passes_replay: false,
        }
    }

    /// Returns whether the list is new. If a successor of the pinned key has signed it, the successor is pinned.
    pub fn handle_list(&mut self, site: &SiteId, signed: &proto::SignedCameraList) -> Result<bool, Refusal> {
        let offered = signed
            .verify_pinned(site, &self.pinned_key)
            .map_err(|error| Refusal::new(RefusalCode::UntrustedList, error))?;
        let (number, known) = (offered.list.number, self.list.number);
        if offered.key != self.pinned_key || number > known || number == known && !self.list_has_cards {
            (self.pinned_key, self.list, self.list_has_cards) = (offered.key, offered.list, true);
            Ok(true)
        } else if offered.list == self.list {
            Ok(false)
        } else {
            Err(Refusal::new(
                RefusalCode::OldList,
                format!("camera list {number} isn't newer than list {known}"),
            ))
        }
    }

    /// What nodes are told. With 0, they send the list again.
    pub(crate) fn list_number(&self) -> u64 {
        if self.passes_replay && !self.list_has_cards { 0 } else { self.list.number }
    }

    /// Whether anything may be sent into the site's network for `node`.
    pub(crate) fn authorize(&self, node: &str) -> Result<(), Refusal> {
        if self.switched_off {
            return Err(Refusal::new(RefusalCode::SwitchedOff, "the gateway was switched off at the site"));
        }
        self.nodes.authorize(node)
    }

    pub fn destination(&self, node: &str, open: &proto::OpenTunnel) -> Result<TunnelDestination, Refusal> {
        self.authorize(node)?;
        // Unlike a stream that was just removed from the list, this is no accident.
        if open.stream.parse::<StreamId>().is_err() && wire::id::check_slug(&open.stream).is_err() {
            return Err(Refusal::new(
                RefusalCode::ForbiddenRequest,
                "the request must name a camera or a stream",
            ));
        }
        let is_for_card = matches!(open.kind(), TunnelKind::Search | TunnelKind::Replay);
        if is_for_card && !self.passes_replay {
            return Err(Refusal::forbidden_request(
                "the gateway's configuration doesn't have `replay = true`",
            ));
        }
        let is_meant = |id: &StreamId| {
            id.as_str() == open.stream || (open.kind() != TunnelKind::Rtsp && id.camera() == open.stream)
        };
        let mut streams = self.list.streams.iter().filter(|(id, _)| is_meant(id));
        streams.find_map(|(id, listed)| TunnelDestination::new(id, listed, open.kind())).ok_or_else(|| {
            let what = match open.kind() {
                _ if is_for_card => "card",
                TunnelKind::Onvif => "ONVIF service",
                _ => "stream",
            };
            Refusal::new(RefusalCode::NotListed, format!("the recorder hasn't listed this {what}"))
        })
    }

    /// A missing or damaged file is an error: starting afresh would forget revocations and accept old lists.
    pub fn load(state_dir: &Path) -> Result<Self> {
        let file = StateFile::<Self>::new(state_dir.join(STATE_FILE));
        let (path, advice) = (file.path().display(), "run `holdfast-gateway pin KEY`");
        let state =
            file.load().with_context(|| format!("read {path} (if it is damaged, delete it and {advice})"))?;
        let state = state.with_context(|| format!("{path} doesn't exist: join a hub, or {advice}"))?;
        Ok(Self { switched_off: is_switched_off(state_dir), ..state })
    }

    pub fn save(&self, state_dir: &Path) -> Result<()> {
        let file = StateFile::new(state_dir.join(STATE_FILE));
        file.save(self).with_context(|| format!("write {}", file.path().display()))?;
        // What root has written must stay readable for the daemon's user.
        let owner = state_dir.metadata()?.uid();
        if owner != 0 && file.path().metadata()?.uid() == 0 {
            lchown(file.path(), Some(owner), None)?;
        }
        Ok(())
    }
}

/// Also if that can't be found out.
pub(crate) fn is_switched_off(state_dir: &Path) -> bool {
    state_dir.join(OFF_FILE).try_exists().unwrap_or(true)
}

/// Keeps other processes from changing the state until the result is dropped.
pub(crate) fn lock(state_dir: &Path) -> Result<File> {
    let folder = File::open(state_dir).with_context(|| format!("open {}", state_dir.display()))?;
    folder
        .try_lock()
        .with_context(|| format!("a gateway is using {}: stop it first", state_dir.display()))?;
    Ok(folder)
}

/// Creates the state of a new gateway, in place of any earlier one.
pub fn initialize(state_dir: &Path, pinned: RecorderPublicKey) -> Result<()> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(state_dir);
    created.with_context(|| format!("create {}", state_dir.display()))?;
    let _lock = lock(state_dir)?;
    GatewayState::new(pinned).save(state_dir)
}
