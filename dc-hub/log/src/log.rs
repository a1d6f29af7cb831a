//! Opening, using and closing a node's replica of the log.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use decide::NodeId;
use decide::control::ControlState;
use futures::future::BoxFuture;
use openraft::RaftMetrics;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::storage::RaftLogStorage;
use service::workers::Worker;
use tokio::sync::{Mutex, watch};
use tokio::task::JoinHandle;

use crate::disk::Disk;
use crate::disk_id::DiskId;
use crate::error::OpenError;
use crate::feed::{AppliedEntryFeed, LogSubscription};
use crate::leadership::{Leadership, WatchChannels, watch};
use crate::link::NetworkFactory;
use crate::member::Member;
use crate::member_formats::track_member_formats;
use crate::options::{LogOptions, RaftTimeouts};
use crate::peer_client::PeerClient;
use crate::peers::PeerTransport;
use crate::raft::{Entry, Types};
use crate::rollback::Rollbacks;
use crate::snapshot_pieces::Arrived;
use crate::state_machine::{Raft, StateMachine, StoredSnapshot};
use crate::store::Store;

/// A replica of the control log. Clones share it. Call [`stop`](Self::stop) before its folder is opened
/// again.
#[derive(Clone)]
pub struct ControlLog(Arc<Inner>);

/// Doesn't keep a replica open.
pub(crate) struct WeakLog(Weak<Inner>);

impl WeakLog {
    pub(crate) fn upgrade(&self) -> Option<ControlLog> {
        self.0.upgrade().map(ControlLog)
    }
}

struct Inner {
    options: LogOptions,
    disk: Arc<Disk>,
    calls: PeerClient,
    feed: Arc<AppliedEntryFeed>,
    raft: Raft,
    watched: Arc<WatchChannels>,
    tasks: [JoinHandle<()>; 2],
    recovery: OnceLock<JoinHandle<()>>,
    /// Held while the log is raised to the baseline, a generation is begun, or the log is set aside.
    recovering: Mutex<()>,
    /// Allows one membership change at a time.
    changing: Mutex<()>,
    arrived_pieces: parking_lot::Mutex<Arrived>,
}

impl ControlLog {
    /// Opens the replica and joins the other nodes. The state includes everything that is known to be
    /// committed. A new replica waits until it is founded or added to a log.
    pub fn open(
        options: LogOptions,
        peers: Arc<dyn PeerTransport>,
    ) -> BoxFuture<'static, Result<Self, OpenError>> {
        // Boxed, so that openraft's generic code is compiled once here, and not in every crate that awaits this.
        Box::pin(Self::start(options, peers))
    }

    async fn start(options: LogOptions, peers: Arc<dyn PeerTransport>) -> Result<Self, OpenError> {
        let (dir, me) = (options.dir.clone(), options.me);
        let opened = tokio::task::spawn_blocking(move || Disk::open(dir, me)).await;
        let unreadable = |why: String| OpenError::Unreadable { dir: options.dir.clone(), why };
        let disk = opened.map_err(|panic| unreadable(panic.to_string()))??;
        let feed = Arc::new(AppliedEntryFeed::new());
        let machine = StateMachine::new(disk.clone(), feed.clone());
        let rollbacks =
            Rollbacks::open(me, disk.clone(), feed.clone()).map_err(|error| unreadable(error.to_string()))?;
        let config = options.timing.config(!rollbacks.findings().is_emptied()).map_err(OpenError::Timing)?;
        let calls = PeerClient::new(peers, disk.clone(), Arc::new(rollbacks))
            .map_err(|error| unreadable(error.to_string()))?;
        let mut store = Store { disk: disk.clone() };
        let last = store.get_log_state().await.map_err(|error| unreadable(error.to_string()))?.last_log_id;
        let raft = Raft::new(me.0, config, NetworkFactory(calls.clone()), store, machine).await;
        let raft = raft.map_err(|error| unreadable(error.to_string()))?;
        // Wait until Raft's metrics include the log on disk: before that there are no members.
        let found = |now: &RaftMetrics<Types>| now.last_log_index >= last.map(|last| last.index);
        let ready = raft.wait(None).metrics(found, "the stored state is loaded").await;
        ready.map_err(|error| unreadable(error.to_string()))?;
        calls.rollbacks().note_start();
        let watched = Arc::new(WatchChannels::default());
        let lease = options.timing.election_max;
        watched.publish_metrics(&raft.metrics().borrow_watched(), lease);
        let parts = (raft.clone(), calls.clone(), disk.clone(), watched.clone());
        let watching = spawn_lasting(parts.clone(), move |(raft, calls, disk, watched)| {
            watch((raft, calls), watched, disk.failed(), lease)
        });
        let tracking = spawn_lasting(parts, |(raft, calls, disk, watched)| {
            track_member_formats((raft, calls), disk, watched)
        });
        let tasks = [watching, tracking];
        let changing = Mutex::default();
        let arrived_pieces = parking_lot::Mutex::default();
        let inner = Arc::new(Inner {
            options,
            disk,
            calls,
            feed,
            raft,
            watched,
            tasks,
            recovery: OnceLock::new(),
            recovering: Mutex::default(),
            changing,
            arrived_pieces,
        });
        inner.recovery.get_or_init(|| spawn_lasting(Arc::downgrade(&inner), |log| WeakLog(log).recover()));
        Ok(Self(inner))
    }

    pub(crate) fn arrived_pieces(&self) -> &parking_lot::Mutex<Arrived> {
        &self.0.arrived_pieces
    }

    pub(crate) fn watched(&self) -> &WatchChannels {
        &self.0.watched
    }

    /// Whether there is a log in this folder.
    pub fn exists(dir: &Path) -> bool {
        dir.join("CURRENT").exists()
    }

    /// Fails if the log in this folder belongs to another node, has a newer format, or has a snapshot or an
    /// entry that can't be read. Read-only.
    pub fn check(dir: &Path, me: NodeId) -> Result<(), OpenError> {
        if !Self::exists(dir) {
            return Ok(());
        }
        let Some(disk) = Disk::open_read_only(dir, me)? else { return Ok(()) };
        let read = disk.get::<StoredSnapshot>("snapshot").and_then(|_| disk.find_last(|_: Entry| None::<()>));
        match read {
            // Other errors may come from a running node, which deletes files meanwhile.
            Err(error) if error.kind() == std::io::ErrorKind::InvalidData => {
                Err(OpenError::Unreadable { dir: dir.to_owned(), why: error.to_string() })
            }
            _ => Ok(()),
        }
    }

    /// The state as applied here. It is the same allocation until the next entry is applied, so `Arc::ptr_eq` detects
    /// changes.
    pub fn state(&self) -> Arc<ControlState> {
        self.0.feed.state()
    }

    /// Subscribes to applied entries, beginning with the present state.
    pub fn follow(&self) -> LogSubscription {
        self.0.feed.follow()
    }

    /// Waits for a state that is wanted, which may be the present one.
    pub async fn wait_for(&self, is_wanted: impl Fn(&ControlState) -> bool) -> Arc<ControlState> {
        let mut entries = self.follow();
        loop {
            let state = self.state();
            if is_wanted(&state) {
                return state;
            }
            entries.latest().await; // never closed, since `self` has the feed
        }
    }

    /// Whether this node has lately led a majority, or heard from a leader. A follower goes on naming one that it can't reach.
    pub fn has_heard_leader(&self) -> bool {
        self.watched().had_leader_within(self.timing().propose)
    }

    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.0.watched.leadership.subscribe()
    }

    /// The log's nodes, including those that don't vote yet. Empty before the log was founded.
    pub fn members(&self) -> watch::Receiver<BTreeMap<NodeId, Member>> {
        self.0.watched.members.subscribe()
    }

    /// Set once this node has stopped taking part.
    pub fn stopped(&self) -> watch::Receiver<Option<String>> {
        self.0.watched.stopped.subscribe()
    }

    /// Set once the other nodes have excluded this one because it has lost its disk.
    pub fn excluded(&self) -> watch::Receiver<Option<String>> {
        self.0.watched.excluded.subscribe()
    }

    /// Whether this replica has any entries.
    pub fn has_entries(&self) -> bool {
        self.0.raft.metrics().borrow_watched().last_log_index.is_some()
    }

    /// The duration of the slowest write to disk since the last call, including unfinished ones.
    pub fn slowest_write(&self) -> Duration {
        self.0.disk.slowest_write()
    }

    /// For how long a write to disk has been waiting, if one is under way.
    pub fn waiting_write(&self) -> Duration {
        self.0.disk.waiting_write()
    }

    /// Stops this replica and closes its folder.
    pub async fn stop(&self) {
        if let Err(error) = self.0.raft.shutdown().await {
            tracing::warn!(%error, "the control log (the hub's Raft log) didn't shut down cleanly");
        }
        let _ = self.rollbacks().save().await; // the disk reports a failure
        self.0.abort_tasks();
        self.0.watched.stop("it was stopped".to_owned());
        self.0.disk.close();
    }

    /// Stops taking part until the next start.
    pub(crate) async fn withdraw(&self, why: String) {
        self.0.watched.stop(why);
        let _ = self.0.raft.shutdown().await; // it may have ended already
    }

    /// Its folder, in which a node also keeps what has to outlive its vault.
    pub fn dir(&self) -> &Path {
        &self.0.options.dir
    }

    pub(crate) fn rollbacks(&self) -> &Rollbacks {
        self.0.calls.rollbacks()
    }

    pub(crate) fn recovery_lock(&self) -> &Mutex<()> {
        &self.0.recovering
    }

    pub(crate) fn me(&self) -> NodeId {
        self.0.options.me
    }

    pub(crate) fn timing(&self) -> &RaftTimeouts {
        &self.0.options.timing
    }

    pub(crate) fn peer_client(&self) -> &PeerClient {
        &self.0.calls
    }

    /// The disk that the membership names for a node.
    pub(crate) fn member_disk_id(&self, node: NodeId) -> Option<DiskId> {
        self.0.raft.metrics().borrow_watched().membership_config.get_node(&node.0)?.disk
    }

    pub(crate) fn exclude(&self, why: &str) {
        self.0.watched.exclude(why);
    }

    pub(crate) fn raft(&self) -> &Raft {
        &self.0.raft
    }

    pub(crate) fn membership_lock(&self) -> &Mutex<()> {
        &self.0.changing
    }

    pub(crate) fn disk(&self) -> &Disk {
        &self.0.disk
    }

    /// The leader by openraft's newest metrics, slightly ahead of [`Self::leadership`].
    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.0.raft.metrics().borrow_watched().current_leader.map(NodeId)
    }

    pub(crate) fn stop_reason(&self) -> Option<String> {
        let failed = self.0.disk.failed().borrow().clone();
        failed.or_else(|| self.0.watched.stopped.borrow().clone())
    }
}

impl Inner {
    fn abort_tasks(&self) {
        self.tasks.iter().chain(self.recovery.get()).for_each(JoinHandle::abort);
    }
}

impl Drop for Inner {
    /// Stops the replica if the caller forgot to.
    fn drop(&mut self) {
        self.abort_tasks();
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            let (raft, disk) = (self.raft.clone(), self.disk.clone());
            runtime.spawn(async move {
                let _ = raft.shutdown().await;
                disk.close();
            });
        }
    }
}

/// Starts a task that begins again with a copy of `state` whenever it panics.
fn spawn_lasting<S, F>(state: S, run: impl Fn(S) -> F + Send + 'static) -> JoinHandle<()>
where
    S: Clone + Send + 'static,
    F: Future<Output = ()> + Send,
{
    tokio::spawn(async move { Worker::default().retry_panics(move || run(state.clone())).await })
}
