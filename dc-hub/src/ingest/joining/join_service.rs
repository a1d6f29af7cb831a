//! Access to the issuers and to the control log.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::FailedAttempts;
use cluster::config::RunningConfig;
use cluster::issuers::Issuers;
use cluster::sharing::{self, ShareError};
use control_log::{ControlLog, Member};
use decide::NodeId;
use decide::control::join::JoinCommand;
use decide::control::{CommandRefusal, ControlCommand, ControlState, LogPosition};
use enroll::address::NodeAddress;
use enroll::client::HubUrl;
use parking_lot::Mutex;
use serve::{ApiError, DryRun, ErrorKind};
use takeover::camera_lists::CameraLists;
use takeover::gateways::Gateways;
use takeover::quorum::{Quorum, SiteAuthorityView};
use takeover::standby::StandbyConfigStore;
use wire::text::format_error_chain;

use super::voters;

/// Whether any node has footage of a site. After a restore, the control log may not know that site.
type HasFootage = Box<dyn Fn(&wire::SiteId) -> bool + Send + Sync>;

pub struct JoinService {
    pub(super) config: RunningConfig,
    pub(super) quorum: Quorum,
    pub(super) issuers: Arc<Issuers>,
    pub(super) site_authority: Arc<SiteAuthorityView>,
    /// `None` on a witness.
    pub(super) accepted: Option<Arc<StandbyConfigStore>>,
    pub(super) gateways: Arc<Gateways>,
    pub(super) camera_lists: Arc<CameraLists>,
    pub(super) has_footage: HasFootage,
    /// Refused tokens, by address.
    pub(super) attempts: Mutex<FailedAttempts>,
}

pub(super) type App = axum::extract::State<Arc<JoinService>>;

impl JoinService {
    pub fn new(
        config: RunningConfig,
        quorum: Quorum,
        issuers: Arc<Issuers>,
        site_authority: Arc<SiteAuthorityView>,
        accepted: Option<Arc<StandbyConfigStore>>,
        gateways: Arc<Gateways>,
        camera_lists: Arc<CameraLists>,
    ) -> Self {
        Self {
            config,
            quorum,
            issuers,
            site_authority,
            accepted,
            gateways,
            camera_lists,
            has_footage: Box::new(|_| false),
            attempts: Mutex::default(),
        }
    }

    #[must_use]
    pub fn knowing_footage(self, has_footage: HasFootage) -> Self {
        Self { has_footage, ..self }
    }

    pub(super) fn log(&self) -> &ControlLog {
        self.quorum.log()
    }

    pub fn issuers(&self) -> &Arc<Issuers> {
        &self.issuers
    }

    /// `None` for a single node that was never told its address.
    pub(super) fn own_address(&self) -> Option<NodeAddress> {
        let config = self.config.now();
        config.control.members.get(&config.control.node)?.address.parse().ok()
    }

    /// Where other machines reach the API: at this node if it serves them itself, and otherwise at `hub.public_url`. That may
    /// be meant for browsers alone, so it doesn't replace an address that works.
    pub fn public_url(&self) -> Option<String> {
        let config = self.config.now();
        let listen = config.http.listen;
        let own = self.own_address().filter(|_| config.http.tls.is_some());
        let own = own.map(|own| format!("https://{}", NodeAddress { port: listen.port(), ..own }));
        let is_for_others = |url: &String| url.parse::<HubUrl>().is_ok_and(|url| !url.is_loopback());
        if !listen.ip().is_loopback() && own.as_ref().is_some_and(is_for_others) {
            return own;
        }
        let stated = config.hub.public_url.as_ref().map(|url| url.origin().ascii_serialization());
        stated.filter(is_for_others).or(own)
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
        match sharing::commit(self.log(), ControlCommand::Join(command)).await {
            Ok(state) => Ok(Ok(state)),
            Err(ShareError::Refused(refusal)) => Ok(Err(refusal)),
            Err(error) => Err(error.into()),
        }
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
