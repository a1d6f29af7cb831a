//! Access to the issuing authority and to the control log.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use access::FailedAttempts;
use anyhow::ensure;
use control_log::{ControlLog, Member};
use decide::NodeId;
use decide::control::join::JoinCommand;
use decide::control::{CommandRefusal, ControlCommand, ControlState, LogPosition};
use enroll::address::NodeAddress;
use enroll::authority::{CertificateAuthority, ISSUER_FILES};
use parking_lot::Mutex;
use serve::{ApiError, DryRun, ErrorKind};
use wire::text::format_error_chain;

use super::voters;
use crate::config::RunningConfig;
use crate::takeover::camera_lists::CameraLists;
use crate::takeover::gateways::Gateways;
use crate::takeover::quorum::{Quorum, SiteAuthorityView};
use crate::takeover::standby::StandbyConfigStore;

/// Time for a committed entry to reach this node.
const APPLY_TIMEOUT: Duration = Duration::from_secs(10);

pub struct JoinService {
    pub(super) config: RunningConfig,
    pub(super) quorum: Quorum,
    pub(super) site_authority: Arc<SiteAuthorityView>,
    /// `None` on a witness.
    pub(super) accepted: Option<Arc<StandbyConfigStore>>,
    pub(super) gateways: Arc<Gateways>,
    pub(super) camera_lists: Arc<CameraLists>,
    /// Refused tokens, by address.
    pub(super) attempts: Mutex<FailedAttempts>,
}

pub(super) type App = axum::extract::State<Arc<JoinService>>;

impl JoinService {
    pub fn new(
        config: RunningConfig,
        quorum: Quorum,
        site_authority: Arc<SiteAuthorityView>,
        accepted: Option<Arc<StandbyConfigStore>>,
        gateways: Arc<Gateways>,
        camera_lists: Arc<CameraLists>,
    ) -> Self {
        Self { config, quorum, site_authority, accepted, gateways, camera_lists, attempts: Mutex::default() }
    }

    pub(super) fn log(&self) -> &ControlLog {
        self.quorum.log()
    }

    /// The issuing authority and the certificate of its root. They are read at each use, so that the files can be
    /// added and removed while the node runs.
    pub(super) fn issuer(&self) -> anyhow::Result<(CertificateAuthority, String)> {
        let config = self.config.now();
        let (folder, [certificate, key]) =
            (config.identity.key.parent().unwrap_or(Path::new(".")), ISSUER_FILES);
        ensure!(
            folder.join(key).exists(),
            "hub node {} can't sign certificates: use the hub's first node, or copy {certificate} and {key} next to this node's key",
            config.hub.name
        );
        let issuer = CertificateAuthority::open(folder, ISSUER_FILES)?;
        let root = issuer.find_root_certificate(&config.identity.ca)?;
        Ok((issuer, root))
    }

    /// `None` for a single node that was never told its address.
    pub(super) fn own_address(&self) -> Option<NodeAddress> {
        let config = self.config.now();
        config.control.members.get(&config.control.node)?.address.parse().ok()
    }

    /// Where other machines reach this node's API, if it serves them itself.
    pub fn public_url(&self) -> Option<String> {
        let config = self.config.now();
        let address = NodeAddress { port: config.http.listen.port(), ..self.own_address()? };
        config.http.tls.is_some().then(|| format!("https://{address}"))
    }

    /// The hub's nodes, and those that have joined but don't vote yet.
    pub(super) fn nodes(&self, state: &ControlState) -> BTreeMap<NodeId, Member> {
        let mut nodes = self.log().members().borrow().clone();
        nodes.extend(voters::pending_voters(state, &nodes));
        nodes
    }

    /// Returns a state that includes the change.
    pub(super) async fn commit(
        &self,
        command: JoinCommand,
    ) -> Result<Result<Arc<ControlState>, CommandRefusal>, ApiError> {
        let proposed = self.log().propose(ControlCommand::Join(command)).await;
        let proposed = proposed.map_err(|error| ApiError::new(ErrorKind::NotDecided, error.to_string()))?;
        let mut entries = self.log().follow();
        while let Ok(Some(applied)) = tokio::time::timeout(APPLY_TIMEOUT, entries.next()).await {
            if applied.state.at().is_some_and(|at| at.index >= proposed.index) {
                return Ok(proposed.outcome.map(|_| applied.state));
            }
        }
        Err(ApiError::new(ErrorKind::NotDecided, "this node has lost contact with the other hub nodes"))
    }

    /// Like [`Self::commit`]. A dry run applies the command to a copy of the state.
    pub(super) async fn commit_or_dry_run(
        &self,
        dry_run: DryRun,
        command: JoinCommand,
    ) -> Result<Arc<ControlState>, ApiError> {
        if !dry_run.is_set() {
            return self.commit(command).await?.map_err(refused);
        }
        let mut copy = ControlState::clone(&self.log().state());
        let last =
            copy.at().ok_or_else(|| ApiError::new(ErrorKind::NotDecided, "the control log is empty"))?;
        let stamp = LogPosition { index: last.index + 1, time: wire::clock::wall(), ..last };
        copy.apply(stamp, &ControlCommand::Join(command)).map_err(refused)?;
        Ok(Arc::new(copy))
    }
}

pub(super) fn refused(error: impl Into<anyhow::Error>) -> ApiError {
    ApiError::new(ErrorKind::Refused, format_error_chain(&*error.into()))
}
