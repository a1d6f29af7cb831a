//! Carries packages to sites, and tells each when to install. The control log has the updates, and decides whose turn it is.
//!
//! | module | holds |
//! |---|---|
//! | `steps` | what follows from a site's report (pure) |
//! | `view` | an update as the API shows it (pure) |
//! | `request` | checks a new update, and chooses its sites (pure) |
//! | `packages` | the files on this node, which it gets from an upload or from another node |
//! | `session` | the stream to one site that this node keeps |
//! | `upkeep` | copies and deletes packages, and ends the turns of sites that have vanished |
//! | [`http`] | the operations of the API |
//!
//! It has no key, and must not be relied on to tell a good package from a bad one.

pub mod http;
mod packages;
mod request;
mod session;
mod steps;
mod upkeep;
mod view;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use api::status::StoppedUpdate;
use cluster::NodeContext;
use cluster::relay::{Relay, call};
use cluster::sharing::{self, ShareError};
use control_log::ControlLog;
use decide::control::updates::UpdateCommand;
use decide::control::{ControlCommand, ControlState};
use parking_lot::Mutex;
use service::metrics::Encoder;
use tokio::sync::{Semaphore, watch};
use wire::SiteId;
use wire::token_bucket::TokenBucket;

use packages::Packages;
use view::{Activities, Activity, Sight};

// What the sites are doing that have a session with a node.
call!(ACTIVITIES = "updates/activities": () => Activities, within Duration::from_secs(2));

/// Sites that download from one node at a time. More would only make all of them finish later.
const DOWNLOADS_MAX: usize = 32;
/// For all of them together, 100 Mbit/s, since the same line carries live pictures to viewers.
const BYTES_PER_S_MAX: f64 = 12.5e6;

pub struct Updates {
    log: ControlLog,
    relay: Relay,
    packages: Arc<Packages>,
    /// With the id of the connection, so that one that was replaced removes nothing.
    sessions: Mutex<BTreeMap<SiteId, (usize, Activity)>>,
    /// Wakes the sessions when the updates in the log have changed, so that no other entry wakes a thousand tasks.
    changed: watch::Sender<()>,
    downloads: Semaphore,
    line: Mutex<TokenBucket>,
    /// Held while a turn is proposed, or all sites that wait would propose one at once.
    proposing: tokio::sync::Mutex<()>,
    sent_bytes: AtomicU64,
}

impl Updates {
    pub fn start(node: &NodeContext) -> Arc<Self> {
        let NodeContext { log, relay, vault, workers, .. } = node;
        let mut line = TokenBucket::empty(wire::clock::now());
        line.set_rate(BYTES_PER_S_MAX, BYTES_PER_S_MAX / 10.0);
        let updates = Arc::new(Self {
            log: log.clone(),
            relay: relay.clone(),
            packages: Packages::start(vault.archive(), relay),
            sessions: Mutex::default(),
            changed: watch::Sender::new(()),
            downloads: Semaphore::new(DOWNLOADS_MAX),
            line: Mutex::new(line),
            proposing: tokio::sync::Mutex::default(),
            sent_bytes: AtomicU64::new(0),
        });
        relay.answer(ACTIVITIES, &updates, |updates, ()| async move {
            let sessions = updates.sessions.lock();
            Ok(sessions.iter().map(|(site, (_, activity))| (site.clone(), activity.clone())).collect())
        });
        workers.keep_running("updates of sites", updates.clone(), |updates, worker| {
            Box::pin(upkeep::follow_log(updates, worker))
        });
        workers.keep_running("copies of packages", updates.clone(), |updates, worker| {
            Box::pin(upkeep::copy_packages(updates, worker))
        });
        workers.keep_running("overdue updates", updates.clone(), |updates, worker| {
            Box::pin(upkeep::end_overdue_sites(updates, worker))
        });
        updates
    }

    async fn tell(&self, command: UpdateCommand) -> Result<(), ShareError> {
        sharing::tell(&self.log, ControlCommand::Updates(Box::new(command))).await
    }

    async fn sight(&self) -> Sight {
        let mut sight = Sight::default();
        for (node, answer) in
            self.relay.ask_all(self.relay.members().into_keys().collect(), ACTIVITIES, &()).await
        {
            match answer {
                Ok(activities) => sight.activities.extend(activities),
                Err(_) => drop(sight.silent_nodes.insert(node, self.relay.label(node))),
            }
        }
        sight
    }

    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        let state = self.log.state();
        let open = state.updates().all().filter(|(_, update)| update.is_open());
        let (waiting, installing) = open.fold((0, 0), |(waiting, installing), (_, update)| {
            let waits = if update.is_running() { update.waiting.len() as u64 } else { 0 };
            (waiting + waits, installing + update.installing.len() as u64)
        });
        metrics
            .gauge(
                "holdfast_update_sites",
                "Sites that wait for their turn in an update, or are installing it. The same at every node.",
            )
            .values([([("state", "waiting")], waiting), ([("state", "installing")], installing)]);
        metrics
            .counter("holdfast_update_sent_bytes", "Bytes of packages that this node has sent to sites.")
            .value(self.sent_bytes.load(Relaxed));
    }
}

/// For the status.
pub fn stopped(state: &ControlState) -> Vec<StoppedUpdate> {
    let stops = state.updates().open_stops().map(|(id, spec, stop)| StoppedUpdate {
        id,
        version: spec.version.clone(),
        site: stop.site.to_string(),
        why: stop.why.clone(),
        since_us: stop.at,
    });
    stops.collect()
}
