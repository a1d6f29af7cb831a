//! Sends heartbeats to all voters of the hub, so that they know that the site's recorder works.
//!
//! A heartbeat is created at a fixed interval and sent to all voters. The hub node with the site's archive receives it on a
//! stream of the replication session, all others on separate connections. If QUIC doesn't work, TCP and other network paths
//! are used.
//!
//! | module | content |
//! |---|---|
//! | `builder` | contents of a heartbeat |
//! | `drill` | failures that are simulated in a drill (pure) |
//! | `gateway_presence` | whether the site has a gateway (pure) |
//! | `holds` | saves the holds that voters announce |
//! | `outbox` | the latest heartbeat, camera list, list of problems and goodbye message |
//! | `pairings` | what the voters say about pairs, and the offer to the partner |
//! | `paths` | selects the paths for a heartbeat (pure) |
//! | `position` | how far the hub's control log has been; survives restarts |
//! | `problems` | tells the voters the problems in the site's own status |
//! | `session` | the node that the replication session goes to |
//! | `stream` | sends heartbeats over one connection |
//! | `dialling` | connects to a voter |
//! | `connections` | keeps connections to all voters |
//! | `roster` | the voters and what they say about this site; survives restarts |
//!
//! Recorders never wait for anything here.

mod builder;
mod connections;
mod dialling;
mod drill;
mod gateway_presence;
mod holds;
mod outbox;
mod pairings;
mod paths;
mod position;
mod problems;
mod roster;
mod session;
mod stream;
mod voter;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use api::status::{HeartbeatRoute, LineLoad, SiteLine};
use bytes::Bytes;
use futures::future::join_all;
use parking_lot::Mutex;
use prost::Message;
use service::clock::HubClock;
use tokio::sync::watch;
use wire::discover::HubAddress;
use wire::seal::SealingKey;
use wire::signing::Signer;
use wire::transport::Identity;
use wire::{SiteId, frame, proto};

pub(crate) use builder::stream_beat;
pub use builder::{ColocatedRecorders, HeartbeatBuilder};
pub(crate) use dialling::DialContext;
pub use drill::{LENGTH_MAX as DRILL_MAX, SimulatedFailures};
pub(crate) use pairings::PairMailbox;
pub(crate) use paths::{HeartbeatPath, HeartbeatTransport, KEEP_ALIVE, SwitchReason};
pub(crate) use stream::send_heartbeats;
pub(crate) use voter::Voter;

use recorder::settings::Drills;
use retention::site_holds::SiteHolds;
use service::workers::{Task, Workers};
use wire::dial::{AddressBook, PathIndex};

use crate::access_codes::AccessCodes;
use crate::config::defaults::HEARTBEAT_INTERVAL;
use crate::config::{HubConnectionConfig, SiteConfig, UplinkPath};
use crate::module_handover::ModuleHandover;

use builder::HubState;
use drill::AnnouncedDrill;
use gateway_presence::GatewayPresence;
use outbox::Outbox;
use position::SeenPosition;
use roster::Roster;

/// Limits the size of a voter's messages. The largest has the offers of all sites whose partner this is.
pub(crate) const BYTES_MAX: usize = frame::CONTROL_BYTES_MAX;
/// Timeout for acknowledgements of the goodbye message.
const GOODBYE_MAX: Duration = Duration::from_secs(1);
/// How long a site that shuts down keeps recording until a standby takes over.
const HAND_OVER_MAX: Duration = Duration::from_secs(10);

/// Sends heartbeats and keeps what the voters respond.
pub struct HeartbeatSender {
    configured: Mutex<Arc<ReloadableSettings>>,
    /// In order of preference.
    paths: Vec<UplinkPath>,
    pub(crate) parts: AgentParts,
    /// The latest holds received from the hub.
    announced_holds: watch::Sender<Option<proto::Holds>>,
    /// The configured hub. What its voters have said is stored in `file`.
    hub: HubAddress,
    file: PathBuf,
    outgoing: watch::Sender<Outbox>,
    roster: watch::Sender<Roster>,
    position: SeenPosition,
    /// The failures that are simulated in a drill.
    lost: watch::Sender<SimulatedFailures>,
    voters: Mutex<BTreeMap<String, Arc<Voter>>>,
    /// The node to which the replication session is connected.
    session: watch::Sender<Option<String>>,
    /// Addresses of voters by node name.
    books: Mutex<BTreeMap<String, Vec<Arc<AddressBook>>>>,
    gateway: Mutex<GatewayPresence>,
}

/// What acts on the answers of the voters. Heartbeats work without any of it.
#[derive(Default)]
pub struct AgentParts {
    /// Stores the holds that the hub requests.
    pub(crate) holds: Option<Arc<SiteHolds>>,
    /// Stores who may sign in here.
    pub(crate) access_codes: Option<Arc<AccessCodes>>,
    /// Refuses the issuers that the hub has revoked.
    pub(crate) identity: Option<Identity>,
    /// Is told which nodes are revoked, for exports.
    pub(crate) signer: Signer,
    pub(crate) pairs: Option<Arc<PairMailbox>>,
    /// Serves the module streams that nodes open.
    pub(crate) modules: Option<Arc<ModuleHandover>>,
    /// Compares this machine's clock with those of hub nodes.
    pub(crate) clock: Option<Arc<HubClock>>,
}

impl AgentParts {
    fn obey_revocations(&self, roster: &Roster) {
        if let Some(identity) = &self.identity {
            identity.set_revoked_issuers(roster.revoked_issuers.clone());
        }
        self.signer.set_revocations(roster.revocations());
    }
}

/// What changes when the configuration is reloaded.
#[derive(Clone)]
struct ReloadableSettings {
    facts: HeartbeatBuilder,
    /// The permitted drills.
    drills: Drills,
    /// The camera configuration for hub nodes that may be a standby.
    configuration: Option<(SiteId, proto::Configuration)>,
}

/// The hub's instructions for another site; the default if there are none.
fn hosting_for(roster: &Roster, site: &SiteId) -> proto::Hosting {
    let announced = roster.hosting.iter().find(|hosting| hosting.site == site.as_str());
    announced.cloned().unwrap_or_default()
}

impl HeartbeatSender {
    /// Sends heartbeats over the given paths. Loads from `file` what the voters of this hub have said to earlier runs.
    pub fn new(
        facts: HeartbeatBuilder,
        paths: Vec<UplinkPath>,
        link: &HubConnectionConfig,
        file: PathBuf,
        parts: AgentParts,
    ) -> Self {
        let hub = link.address.clone();
        let roster = roster::load(&file, &hub).unwrap_or_default();
        parts.obey_revocations(&roster);
        let configured = ReloadableSettings { facts, drills: Drills::default(), configuration: None };
        Self {
            configured: Mutex::new(Arc::new(configured)),
            paths,
            parts,
            announced_holds: watch::Sender::default(),
            hub,
            position: SeenPosition::load(file.with_extension("position")),
            file,
            outgoing: watch::Sender::default(),
            roster: watch::Sender::new(roster),
            lost: watch::Sender::default(),
            voters: Mutex::default(),
            session: watch::Sender::default(),
            books: Mutex::default(),
            gateway: Mutex::default(),
        }
    }

    /// Applies a new configuration. `announced` is what standbys receive of it.
    ///
    /// Must only be called while there are no connections: heartbeats refer to cameras by their position in the list with which
    /// a connection began.
    pub fn configure(&self, config: &SiteConfig, announced: Option<proto::Configuration>) {
        let facts = self.configured().facts.clone().with_cameras(&config.cameras);
        let configuration = announced.map(|announced| (config.site.id.clone(), announced));
        let configured = ReloadableSettings { facts, drills: config.standby.drills, configuration };
        *self.configured.lock() = Arc::new(configured);
        self.outgoing.send_modify(Outbox::discard_beat);
        self.update_beat();
    }

    /// Replaces what standbys receive, for the same cameras. Open connections send it with their next heartbeat.
    pub(crate) fn update_configuration(&self, announced: Option<proto::Configuration>) {
        let mut configured = self.configured.lock();
        if let (Some((_, before)), Some(announced)) =
            (&mut Arc::make_mut(&mut configured).configuration, announced)
        {
            *before = announced;
        }
    }

    pub(crate) fn configuration_revision(&self) -> Option<u64> {
        self.configured().configuration.as_ref().map(|(_, configuration)| configuration.revision)
    }

    fn configured(&self) -> Arc<ReloadableSettings> {
        self.configured.lock().clone()
    }

    /// The camera configuration, encrypted for a node. `None` if the node hasn't provided a key.
    pub(crate) fn sealed_to(&self, key: &[u8]) -> anyhow::Result<Option<Bytes>> {
        let configured = self.configured();
        let Some((site, configuration)) = configured.configuration.as_ref().filter(|_| !key.is_empty())
        else {
            return Ok(None);
        };
        let key = SealingKey::from_bytes(key).context("invalid key for the camera configuration")?;
        let sealed = key.seal(site, &configuration.encode_to_vec())?;
        let kind = proto::site_message::Kind::Configuration(sealed);
        Ok(Some(frame::encode(&proto::SiteMessage { kind: Some(kind) })?))
    }

    /// Sends this list to every voter, now and on each new connection.
    pub(crate) fn set_camera_list(&self, list: proto::SignedCameraList) {
        self.outgoing.send_modify(|outbox| outbox.set_camera_list(list));
    }

    /// Whether the site has a gateway; `None` until the hub has told.
    pub(crate) fn has_gateway(&self) -> Option<bool> {
        self.gateway.lock().has_gateway
    }

    /// Starts everything that doesn't depend on a connection.
    pub fn start(self: &Arc<Self>, workers: &Workers) -> [Task; 3] {
        [
            workers.keep_running_as_task("heartbeats", self.clone(), |sender, _| {
                Box::pin(async move { match sender.beat().await {} })
            }),
            workers.keep_running_as_task("drills", self.clone(), |sender, _| {
                Box::pin(async move { match sender.drill().await {} })
            }),
            workers.keep_running_as_task("holds", self.clone(), |sender, worker| {
                Box::pin(async move { match sender.keep_holds(worker).await {} })
            }),
        ]
    }

    /// Creates heartbeats regularly. Never returns.
    async fn beat(&self) -> std::convert::Infallible {
        let mut heartbeats = tokio::time::interval(HEARTBEAT_INTERVAL);
        heartbeats.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            heartbeats.tick().await;
            if self.may_slow_down() {
                tokio::time::sleep(wire::SLOW_HEARTBEAT_INTERVAL - HEARTBEAT_INTERVAL).await;
                heartbeats.reset();
            }
            service::failpoint::reached("heartbeat/due");
            if let Some(clock) = &self.parts.clock {
                clock.update();
            }
            self.update_beat();
        }
    }

    /// Whether all voters that hear this site have asked for fewer heartbeats.
    fn may_slow_down(&self) -> bool {
        let voters = self.heard();
        !voters.is_empty() && voters.iter().all(|voter| voter.heartbeat_paths.lock().wants_fewer)
    }

    fn update_beat(&self) {
        let (epoch, drilled) = (self.roster.borrow().epoch, self.lost.borrow().heartbeats);
        let holds = self.parts.holds.as_ref().and_then(|holds| holds.confirmed_digest());
        let hosting = self.roster.borrow().hosting.clone();
        let clock_offset = self.parts.clock.as_ref().and_then(|clock| clock.offset());
        let announced = HubState { epoch, drilled, holds, hosting, clock_offset };
        let configured = self.configured();
        self.outgoing.send_modify(|outgoing| outgoing.beat(&configured.facts, &announced));
    }

    /// Uses the timestamp in a hub node's response to a message that was sent at `asked_boot_us`.
    pub(crate) fn compare_clocks(&self, node: &str, asked_boot_us: u64, hub_us: i64, doubted_us: i64) {
        if let Some(clock) = &self.parts.clock {
            clock.handle_response(node, asked_boot_us, wire::clock::TimeForSites { hub_us, doubted_us });
        }
    }

    /// Executes drills. Never returns.
    async fn drill(&self) -> std::convert::Infallible {
        let (mut roster, mut drilling) = (self.roster.subscribe(), AnnouncedDrill::default());
        loop {
            let now = wire::clock::boot_us();
            drilling.allow(self.configured().drills);
            drilling.handle_order(roster.borrow_and_update().drill.as_ref(), now);
            let lost = drilling.simulated_failures(now);
            self.lost.send_if_modified(|known| {
                let before = std::mem::replace(known, lost);
                if before != lost {
                    tracing::warn!(
                        ?lost,
                        "failover drill: the simulated failures at this site have changed (true means \
                         simulated as down)"
                    );
                }
                before != lost
            });
            let over = async {
                match drilling.remaining(now) {
                    Some(left) => tokio::time::sleep(left).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                _ = roster.changed() => {} // never fails: the sender exists
                () = over => {}
            }
        }
    }

    /// Waits until the hub's instructions for another site fulfil the condition.
    pub async fn wait_for_hosting_instructions(&self, site: &SiteId, so: impl Fn(&proto::Hosting) -> bool) {
        let of = |roster: &Roster| so(&hosting_for(roster, site));
        let _ = self.roster.subscribe().wait_for(of).await; // never fails: the sender exists
    }

    /// The hub's current instructions for another site.
    pub(crate) fn hosting(&self, site: &SiteId) -> proto::Hosting {
        hosting_for(&self.roster.borrow(), site)
    }

    /// Waits until the site's standby stops recording some cameras, and returns them. `known` contains the cameras that it recorded
    /// at the last call.
    pub async fn wait_for_released_cameras(&self, known: &mut BTreeSet<String>) -> BTreeSet<String> {
        let mut roster = self.roster.subscribe();
        loop {
            let now = roster.borrow_and_update().recorded.clone();
            let before = std::mem::replace(known, now);
            let let_go: BTreeSet<String> = before.difference(known).cloned().collect();
            if !let_go.is_empty() {
                return let_go;
            }
            let _ = roster.changed().await; // never fails: the sender exists
        }
    }

    /// The failures that are simulated in a drill.
    pub fn simulated_failures(&self) -> watch::Receiver<SimulatedFailures> {
        self.lost.subscribe()
    }

    /// Waits until connections to the hub are permitted (`true`) or must be closed for a drill.
    pub(crate) async fn until_link(&self, wanted: bool) {
        let _ = self.lost.subscribe().wait_for(|lost| lost.link != wanted).await; // never fails: the sender exists
    }

    /// Sends a goodbye message and waits briefly for acknowledgements. Returns whether any voter has acknowledged it.
    pub async fn goodbye(&self, reason: proto::ByeReason, back_in: Duration) -> bool {
        let back_in_s = u32::try_from(back_in.as_secs()).unwrap_or(u32::MAX);
        let bye = proto::Bye { reason: reason.into(), back_in_s, number: 0 };
        let mut number = 0;
        self.outgoing.send_modify(|outgoing| number = outgoing.goodbye(bye));
        let voters = self.heard();
        let acks = join_all(voters.iter().map(|voter| voter.await_ack(number)));
        if tokio::time::timeout(GOODBYE_MAX, acks).await.is_err() {
            tracing::info!("not all hub nodes have acknowledged the shutdown notice");
        }
        voters.iter().any(|voter| voter.heartbeat_paths.lock().highest_acked() >= number)
    }

    /// Waits until a standby records all cameras that are recorded here. Returns immediately if there is no standby, and after a
    /// timeout.
    pub async fn wait_for_takeover(&self) {
        let mut roster = self.roster.subscribe();
        // Cameras that fail here in the meantime are not waited for.
        let facts = &self.configured().facts;
        let taken_over = roster.wait_for(|roster| roster.has_taken_over(&facts.shared_cameras()));
        if tokio::time::timeout(HAND_OVER_MAX, taken_over).await.is_err() {
            tracing::warn!("timed out waiting for a standby to take over all cameras; shutting down anyway");
        }
    }

    /// The first message of a connection.
    pub(crate) fn hello(&self, purpose: proto::Purpose, path: PathIndex) -> proto::Hello {
        let has_modules = self.parts.modules.as_ref().is_some_and(|modules| modules.has_shared_cameras());
        let partner_key = self.parts.pairs.as_ref().map(|pairs| pairs.key()).unwrap_or_default();
        proto::Hello {
            has_modules,
            partner_key,
            position: self.position.latest(),
            ..self.configured().facts.hello(purpose, &self.path(path).name)
        }
    }

    /// All network paths in order of preference.
    pub(crate) fn paths(&self) -> impl Iterator<Item = (PathIndex, &UplinkPath)> {
        self.paths.iter().enumerate().map(|(place, path)| (PathIndex(place), path))
    }

    pub(crate) fn path(&self, place: PathIndex) -> &UplinkPath {
        &self.paths[place.0]
    }

    /// Name of a path for messages.
    fn name_of(&self, heartbeat_path: HeartbeatPath) -> String {
        let transport = match heartbeat_path.transport {
            HeartbeatTransport::Quic => "QUIC",
            HeartbeatTransport::Tcp => "TCP",
        };
        format!("{} ({transport})", self.path(heartbeat_path.path).name)
    }

    pub(crate) fn voter(&self, node: &str) -> Arc<Voter> {
        let mut voters = self.voters.lock();
        voters.entry(node.to_owned()).or_insert_with(|| Voter::new(node)).clone()
    }

    /// Processes what a hub node says about this site. `trusted` is true for the node of the replication session.
    pub(crate) fn handle_standing(&self, mut standing: proto::Standing, trusted: bool) {
        self.position.note(standing.position, trusted);
        if let Some(holds) = standing.holds.take() {
            self.announced_holds.send_if_modified(|known| {
                // Nodes that lag behind must not overwrite newer holds.
                let newer = known
                    .as_ref()
                    .is_none_or(|known| wire::holds::version(known) < wire::holds::version(&holds));
                if newer {
                    *known = Some(holds);
                }
                newer
            });
        }
        // Nodes that lag behind must not bring back codes that were withdrawn.
        if let Some(codes) = &self.parts.access_codes
            && (trusted || standing.revision >= self.roster.borrow().revision)
        {
            codes.update(&standing.access);
        }
        let mut kept = None;
        self.roster.send_if_modified(|roster| match roster.apply_standing(standing, trusted) {
            Ok(changed) => {
                kept = changed.then(|| roster.clone());
                self.parts.obey_revocations(roster);
                changed
            }
            Err(why) => {
                tracing::warn!(why, "ignoring an invalid list of voting hub nodes");
                false
            }
        });
        if let Some(roster) = kept
            && let Err(error) = roster::save(&self.file, &self.hub, &roster)
        {
            // The file is needed only after a restart.
            tracing::warn!(path = %self.file.display(), %error, "can't save the list of voting hub nodes");
        }
    }

    /// For each voter, the transport and path over which it currently receives heartbeats.
    pub fn status(&self) -> BTreeMap<String, HeartbeatRoute> {
        let now = wire::clock::now();
        let voters = self.voters.lock();
        let shown = voters.iter().map(|(node, voter)| {
            let heartbeat_path = voter.heartbeat_paths.lock().best_working_path(now);
            let over = heartbeat_path.map(|heartbeat_path| match heartbeat_path.transport {
                HeartbeatTransport::Quic if !voter.is_quic_in_tunnel() => "quic",
                HeartbeatTransport::Quic | HeartbeatTransport::Tcp => "tcp",
            });
            let path = heartbeat_path.map(|heartbeat_path| self.path(heartbeat_path.path).name.as_str());
            (node.clone(), HeartbeatRoute { over: over.map(str::to_owned), path: path.map(str::to_owned) })
        });
        shown.collect()
    }

    /// The number of hub nodes that get heartbeats, which is 1 until the hub has named them.
    pub(crate) fn voter_count(&self) -> usize {
        self.roster.borrow().voters.len().max(1)
    }

    /// Judges the site's line by what the hub has said about it.
    pub(crate) fn judge_line(&self, load: LineLoad) -> SiteLine {
        let roster = self.roster.borrow();
        let is_shared = roster.is_line_shared(wire::clock::now());
        let accepted = roster.accepted_line.map(Into::into);
        SiteLine { load: Some(load), is_shared, accepted, ..SiteLine::default() }.judged()
    }

    /// Whether the node was revoked.
    pub(crate) fn is_revoked(&self, node: &str) -> bool {
        self.roster.borrow().revoked.contains(node)
    }

    /// Waits until the node is revoked.
    pub(crate) async fn until_revoked(&self, node: &str) {
        let mut roster = self.roster.subscribe();
        // Never fails: the sender exists.
        let _ = roster.wait_for(|roster| roster.revoked.contains(node)).await;
    }

    /// Voters that currently receive heartbeats.
    fn heard(&self) -> Vec<Arc<Voter>> {
        let now = wire::clock::now();
        let voters = self.voters.lock();
        voters
            .values()
            .filter(|voter| voter.heartbeat_paths.lock().best_working_path(now).is_some())
            .cloned()
            .collect()
    }

    fn put_books(&self, node: &str, books: Vec<Arc<AddressBook>>) {
        self.books.lock().insert(node.to_owned(), books);
    }

    /// Addresses of the node with the site's archive.
    fn books_of_owner(&self) -> Vec<Arc<AddressBook>> {
        let Some(owner) = self.roster.borrow().owner.clone() else { return Vec::new() };
        let books = self.books.lock();
        books.get(&owner).cloned().unwrap_or_default()
    }

    /// Addresses of all voters that aren't revoked.
    fn books_of_voters(&self) -> Vec<Arc<AddressBook>> {
        let roster = self.roster.borrow();
        let books = self.books.lock();
        let trusted = roster.voters.iter().filter(|voter| !roster.revoked.contains(&voter.node));
        trusted.filter_map(|voter| books.get(&voter.node)).flatten().cloned().collect()
    }

    fn listen(&self) -> watch::Receiver<Outbox> {
        self.outgoing.subscribe()
    }
}
