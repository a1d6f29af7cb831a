//! Starts the daemon's own parts, as `dc-hub` does: control log, vault, clock guard, storage, upkeep and keepers.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use cluster::NodeContext;
use cluster::config::{HubConfig, RunningConfig, load_hub_with_env};
use cluster::relay::Relay;
use cluster::time::NodeClock;
use control_log::{ControlLog, LogOptions, RaftTimeouts};
use custody::cases::Cases;
use custody::keepers::Keepers;
use custody::retention::HubRetention;
use custody::storage::upkeep::Upkeep;
use custody::storage::{self, Storage};
use rcgen::CertificateParams;
use service::workers::Workers;
use store::{Bucket, StoreSettings};
use vault::Vault;
use wire::SiteId;
use wire::transport::{Identity, hub_dns_names};

use super::network::{Listener, Port, node_id};
use crate::time::secs;

/// Slower than a real hub's, since heartbeats would take most of a run's CPU time.
const RAFT: RaftTimeouts = RaftTimeouts {
    heartbeat: secs(1),
    election_min: secs(2),
    election_max: secs(3),
    propose: secs(5),
    catch_up: secs(60),
};

pub(super) fn node_name(node: usize) -> String {
    format!("h{node}")
}

#[derive(Clone, Copy)]
pub(super) struct Settings {
    pub(super) upload_every: Duration,
    pub(super) expire_every: Duration,
    pub(super) retention: Duration,
}

/// What a node reads at each start.
pub(super) struct Installed {
    pub(super) config: HubConfig,
    pub(super) identity: Identity,
}

impl Installed {
    pub(super) fn new(dir: &Path, node: usize, settings: Settings) -> Result<Self> {
        let (name, key) = (node_name(node), wire::new_key()?);
        let certificate = CertificateParams::new(hub_dns_names(&name)?.to_vec())?.self_signed(&key)?;
        let [file, ca, own, own_key] =
            ["hub.toml", "ca.pem", "hub.pem", "hub-key.pem"].map(|name| dir.join(name));
        fs::create_dir(dir)?;
        fs::write(&file, "")?;
        fs::write(&ca, certificate.pem())?;
        fs::write(&own, certificate.pem())?;
        fs::write(&own_key, key.serialize_pem())?;
        let (mut config, _) =
            load_hub_with_env(&file, std::iter::empty()).map_err(|problems| anyhow!("{problems:?}"))?;
        (config.hub.name, config.control.node) = (name, node_id(node));
        (config.vault.dir, config.control.dir) = (dir.join("vault"), dir.join("control"));
        (config.vault.keep.age_max, config.vault.keep_min) = (Some(settings.retention), Duration::ZERO);
        let store = config.store.insert(StoreSettings::directory(&dir.join("unused")));
        (store.upload_every, store.expire_every) = (settings.upload_every, settings.expire_every);
        store.standby_room_bytes = Some(0);
        Ok(Self { config, identity: Identity::load(&ca, &own, &own_key)? })
    }
}

/// The parts of a running node.
#[derive(Clone)]
pub(super) struct Parts {
    pub(super) log: ControlLog,
    pub(super) relay: Relay,
    pub(super) clock: NodeClock,
    pub(super) vault: Vault,
    pub(super) storage: Storage,
    pub(super) keepers: Keepers,
    pub(super) workers: Workers,
    /// Each is held by the site's session.
    pub(super) sessions: Arc<Vec<(SiteId, tokio::sync::Mutex<()>)>>,
}

impl Parts {
    pub(super) async fn start(
        installed: &Installed,
        port: Port,
        bucket: Bucket,
        sites: &[SiteId],
    ) -> Result<Self> {
        let (Installed { config, identity }, workers) = (installed, Workers::default());
        let (me, nodes) = (config.control.node, port.network.sockets.len());
        let clock = NodeClock::load(&config.vault.dir);
        let vault = Vault::open(&config.vault.dir, cluster::config::defaults::JOURNAL_FILE_BYTES)?;
        let options = LogOptions { me, dir: config.control.dir.clone(), timing: RAFT };
        let log = ControlLog::open(options, Arc::new(port.clone())).await?;
        let relay = Relay::over(&log, me, Box::new(port));
        let (config, identity) = (RunningConfig::new(config.clone()), identity.clone());
        let node = NodeContext { config, identity, log, relay, vault, workers };
        clock.start(&node, nodes);

        let retention = HubRetention::new(node.config.clone());
        let storage = Storage::start(&node, Box::new(move |_| Ok(bucket.clone())));
        storage::clock::start(&node, &storage, &clock);
        retention.share(&node, &storage);
        Upkeep::start(&node, storage.clone(), Box::new(move |state| retention.is_told(state)));

        // There are no cases, so their jobs needn't run.
        let stopped = Workers::default();
        stopped.shutdown_token().cancel();
        let cases = Cases::start(&NodeContext { workers: stopped, ..node.clone() }, &storage);
        let sessions =
            Arc::new(Vec::from_iter(sites.iter().map(|site| (site.clone(), tokio::sync::Mutex::new(())))));
        let all = sessions.clone();
        let is_connected =
            move |site: &SiteId| all.iter().any(|(name, turn)| name == site && turn.try_lock().is_err());
        let keepers = Keepers::start(&node, &storage, &cases, Arc::new(is_connected));
        let NodeContext { log, relay, vault, workers, .. } = node;
        Ok(Self { log, relay, clock, vault, storage, keepers, workers, sessions })
    }

    pub(super) fn listener(&self, runtime: &tokio::runtime::Handle) -> Listener {
        Listener { runtime: runtime.clone(), log: self.log.clone(), relay: self.relay.clone() }
    }
}
