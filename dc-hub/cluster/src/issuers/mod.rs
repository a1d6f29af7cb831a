//! The issuing authorities of the hub's nodes. `docs/design/joining.md` has the reasons.
//!
//! | module | content |
//! |---|---|
//! | `own` | this node's issuers, and their files |
//! | `living` | which nodes can sign now |
//! | `grant` | gives a node an issuer |
//! | `seen` | the machines' keys, as this node has first seen them |
//! | `connections` | notes those keys, and ends connections that a revocation covers |
//! | `revocation` | revokes an issuer |
//! | [`http`] | the API for granting and revoking |

mod connections;
mod grant;
pub mod http;
mod living;
mod own;
mod revocation;
mod seen;

use std::collections::BTreeSet;
use std::sync::Arc;

use control_log::ControlLog;
use decide::control::ControlCommand;
use decide::control::issuers::IssuerCommand;
use decide::{HostId, NodeId};
use parking_lot::Mutex;
use service::state_file::StateFile;
use tokio::sync::Notify;
use wire::IssuerId;
use wire::transport::Identity;

use super::facts::Facts;
use super::relay::Relay;
use super::sharing::{self, ShareError};
use crate::config::RunningConfig;
use crate::context::NodeContext;
pub use own::Issuer;
use own::OwnIssuers;
use seen::SeenMachines;

/// In the vault's folder.
const SEEN_FILE: &str = "seen-machines";

pub struct Issuers {
    config: RunningConfig,
    identity: Identity,
    log: ControlLog,
    relay: Relay,
    host: HostId,
    own: OwnIssuers,
    /// What each node, this one too, has answered last.
    heard: Facts<Option<IssuerId>>,
    seen: Mutex<SeenMachines>,
    seen_changed: Notify,
}

impl Issuers {
    /// From its return on, `identity` refuses the issuers that the log has revoked.
    pub fn start(node: &NodeContext) -> anyhow::Result<Arc<Self>> {
        let NodeContext { config, identity, log, relay, workers, .. } = node;
        let now = config.now();
        let file = StateFile::new(now.vault.dir.join(SEEN_FILE));
        let seen = file.load_or_set_aside("this node learns the keys of the hub's machines again");
        identity.set_revoked_issuers(log.state().issuers().revoked_for_nodes());
        let issuers = Arc::new(Self {
            identity: identity.clone(),
            log: log.clone(),
            relay: relay.clone(),
            host: HostId::new(&now.hub.name)?,
            own: OwnIssuers::load(&now.vault.dir),
            heard: Facts::default(),
            seen: Mutex::new(seen.unwrap_or_default()),
            seen_changed: Notify::new(),
            config: config.clone(),
        });
        issuers.answer_who_signs();
        issuers.answer_grants();
        issuers.answer_what_was_seen();
        workers.keep_running("issuers", issuers.clone(), |issuers, _| Box::pin(issuers.obey_revocations()));
        workers.keep_running("issuers of other nodes", issuers.clone(), |issuers, _| {
            Box::pin(issuers.watch_nodes())
        });
        workers.keep_running("sharing of issuers", issuers.clone(), |issuers, worker| {
            Box::pin(sharing::repeat(worker, || issuers.report()))
        });
        workers.keep_running(
            "keys of the hub's machines",
            (issuers.clone(), file),
            |(issuers, file), worker| Box::pin(issuers.save_seen(file, worker)),
        );
        Ok(issuers)
    }

    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    pub fn relay(&self) -> &Relay {
        &self.relay
    }

    /// This node's issuer, unless it has none or that is revoked.
    pub fn own(&self) -> anyhow::Result<Option<Issuer>> {
        let state = self.log.state();
        let mut all = self.own.all(&self.config.now().identity);
        all.retain(|issuer| !issuer.as_ref().is_ok_and(|issuer| state.issuers().is_revoked(issuer.id)));
        // One that works comes before the reason why another doesn't.
        all.into_iter().min_by_key(Result::is_err).transpose()
    }

    /// Revoked ones too.
    fn own_ids(&self) -> BTreeSet<IssuerId> {
        self.own.all(&self.config.now().identity).into_iter().flatten().map(|issuer| issuer.id).collect()
    }

    /// So that the others know what to revoke if this node is stolen.
    async fn report(&self) -> Result<(), ShareError> {
        for issuer in self.own_ids().into_iter().map(Some).chain([None]) {
            self.report_one(issuer).await?;
        }
        Ok(())
    }

    async fn report_one(&self, issuer: Option<IssuerId>) -> Result<(), ShareError> {
        if !self.log.state().issuers().knows(&self.host, issuer) {
            let report = IssuerCommand::Report { node: self.host.clone(), issuer };
            sharing::tell(&self.log, ControlCommand::Issuers(report)).await?;
        }
        Ok(())
    }

    async fn obey_revocations(&self) {
        let (mut entries, mut obeyed) = (self.log.follow(), Arc::default());
        while let Some(applied) = entries.latest().await {
            if !Arc::ptr_eq(&obeyed, applied.state.issuers()) {
                obeyed = applied.state.issuers().clone();
                self.identity.set_revoked_issuers(obeyed.revoked_for_nodes());
            }
        }
    }

    fn node_named(&self, name: &str) -> Option<NodeId> {
        self.relay.members().into_iter().find(|(_, member)| member.name == name).map(|(id, _)| id)
    }
}
