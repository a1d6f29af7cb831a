//! One node's way to the store. What it does is in `upload`, `follow`, `summary` and `read`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use archive::{
    AppliedObject, AppliedSummary, ArchiveError, LedgerUpdate, Pack, PackId, SegmentEntry, VaultArchive,
    VaultChange,
};
use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::{Mutex, RwLock};
use prost::Message;
use service::failpoint;
use tokio::sync::broadcast;
use wire::{LedgerId, SiteId, UnixMicros};

use crate::bucket::Bucket;
use crate::error::StoreError;
use crate::keys::Keyring;
use crate::loading::Loading;
use crate::name_times::NameTimes;
use crate::objects::{IndexObject, midnight};
use crate::source::Source;
use crate::state::{RecentSegments, SiteState};
use crate::upload_window::UploadWindow;

/// Listeners that are further behind miss announcements.
const ANNOUNCEMENTS_MAX: usize = 1024;

/// When retention and holds let a pack go, if ever. It is given the pack's end by the hub's clock.
type KeptUntil = dyn Fn(&SiteId, &LedgerId, &Pack, &archive::Dating) -> Option<UnixMicros> + Send + Sync;

/// Gets a segment from another node that has its file.
pub type OtherCopies = dyn Fn(SiteId, SegmentEntry) -> BoxFuture<'static, Option<Bytes>> + Send + Sync;

/// An index object and its packs, which are to be looked for again.
pub(crate) struct Watched {
    pub(crate) site: SiteId,
    pub(crate) name: String,
    pub(crate) packs: Vec<(LedgerId, PackId)>,
    pub(crate) since: Instant,
    /// A pack that has just expired is missed once at a node that hasn't heard of that yet.
    pub(crate) was_missed: bool,
}

/// Clones share everything.
#[derive(Clone)]
pub struct Store(pub(crate) Arc<Shared>);

pub(crate) struct Shared {
    pub(crate) bucket: Bucket,
    pub(crate) archive: VaultArchive,
    /// This node's name.
    pub(crate) me: String,
    pub(crate) runtime: tokio::runtime::Handle,
    pub(crate) window: UploadWindow,
    pub(crate) loading: Loading,
    pub(crate) recent: Mutex<RecentSegments>,
    pub(crate) suspects: broadcast::Sender<(LedgerId, PackId)>,
    keyring: RwLock<Arc<Keyring>>,
    sites: Mutex<BTreeMap<SiteId, Arc<SiteState>>>,
    published: broadcast::Sender<(SiteId, String)>,
    pub(crate) name_times: Mutex<NameTimes>,
    pub(crate) kept_until: OnceLock<Box<KeptUntil>>,
    pub(crate) other_copies: OnceLock<Box<OtherCopies>>,
    /// The last segment that was asked of the store couldn't be read.
    pub(crate) fails_to_read: AtomicBool,
    /// The generation up to which an earlier run has withdrawn the packs of all sites.
    pub(crate) withdrawn: AtomicU32,
    pub(crate) watched: Mutex<VecDeque<Watched>>,
}

impl Store {
    pub(crate) fn without_reader(
        bucket: Bucket,
        keyring: Keyring,
        archive: VaultArchive,
        me: String,
    ) -> Self {
        Self(Arc::new(Shared {
            bucket,
            archive,
            me,
            runtime: tokio::runtime::Handle::current(),
            window: UploadWindow::default(),
            loading: Loading::default(),
            recent: Mutex::default(),
            suspects: broadcast::Sender::new(ANNOUNCEMENTS_MAX),
            keyring: RwLock::new(Arc::new(keyring)),
            sites: Mutex::default(),
            published: broadcast::Sender::new(ANNOUNCEMENTS_MAX),
            name_times: Mutex::new(NameTimes::new(wire::clock::wall_and_boot_time())),
            kept_until: OnceLock::new(),
            other_copies: OnceLock::new(),
            fails_to_read: AtomicBool::new(false),
            withdrawn: AtomicU32::new(0),
            watched: Mutex::default(),
        }))
    }

    pub fn bucket(&self) -> &Bucket {
        &self.0.bucket
    }

    pub fn archive(&self) -> &VaultArchive {
        &self.0.archive
    }

    pub fn keyring(&self) -> Arc<Keyring> {
        self.0.keyring.read().clone()
    }

    pub fn set_keyring(&self, keyring: Keyring) {
        *self.0.keyring.write() = Arc::new(keyring);
    }

    /// Sets the memory for packs on their way to the store. Until then there is room for two.
    pub fn set_upload_memory(&self, bytes: u64) {
        self.0.window.set_memory(bytes);
    }

    /// The number of the hub's sites decides how many of them a new node loads at once.
    pub fn set_site_count(&self, sites: usize) {
        self.0.loading.set_site_count(sites);
    }

    /// Lets the locks of packs end with their retention. Only the first call counts.
    pub fn limit_locks(
        &self,
        kept_until: impl Fn(&SiteId, &LedgerId, &Pack, &archive::Dating) -> Option<UnixMicros>
        + Send
        + Sync
        + 'static,
    ) {
        self.0.kept_until.get_or_init(|| Box::new(kept_until));
    }

    /// Without a summary, one that skips nothing.
    pub(crate) fn summary_in_force(&self, site: &SiteId) -> Result<AppliedSummary, StoreError> {
        let pending = self.site(site).following.lock().summary.clone();
        match pending {
            Some(pending) => Ok(pending),
            None => Ok(self.archive().applied_summary(site)?.unwrap_or_default()),
        }
    }

    /// Fails unless the store is there, and is this hub's.
    pub async fn check_marker(&self) -> Result<(), StoreError> {
        let keyring = self.keyring();
        self.bucket().check_marker_of(keyring.installation(), keyring.generation()).await
    }

    pub fn pack_name(&self, site: &SiteId, id: PackId) -> String {
        self.keyring().pack_name(site, id)
    }

    /// It ends with a slash.
    pub fn packs_prefix(&self, site: &SiteId) -> String {
        self.keyring().packs_prefix(site)
    }

    /// It ends with a slash.
    pub fn index_prefix(&self, site: &SiteId) -> String {
        self.keyring().index_prefix(site)
    }

    /// It ends with a slash.
    pub fn summaries_prefix(&self, site: &SiteId) -> String {
        self.keyring().summaries_prefix(site)
    }

    /// Packs that a reader has found missing or damaged.
    pub fn suspects(&self) -> broadcast::Receiver<(LedgerId, PackId)> {
        self.0.suspects.subscribe()
    }

    /// The names of the index objects that this node uploads.
    pub fn published(&self) -> broadcast::Receiver<(SiteId, String)> {
        self.0.published.subscribe()
    }

    /// An update that says nothing yet.
    pub fn update_about(&self, ledger: &LedgerId) -> Result<LedgerUpdate, StoreError> {
        let record =
            self.archive().ledger(ledger).ok_or_else(|| ArchiveError::UnknownLedger(ledger.clone()))?;
        Ok(self.archive().update_about((ledger, &record), &self.0.me)?)
    }

    /// Uploads one index object, and applies it here.
    pub async fn publish(&self, site: &SiteId, ledgers: Vec<LedgerUpdate>) -> Result<(), StoreError> {
        self.check_marker().await?;
        self.put_index_object(site, ledgers, String::new()).await
    }

    /// Uploads again what a missing or damaged index object said, and deletes what is left of that.
    pub async fn restate(&self, site: &SiteId, lost: &AppliedObject) -> Result<(), StoreError> {
        let spans = lost.spans.clone();
        let restated = move |archive: &VaultArchive, me: &str| {
            spans.iter().map(|span| archive.restated(span, me)).collect::<Result<Vec<_>, _>>()
        };
        let ledgers = self.in_archive(restated).await?.concat();
        self.check_marker().await?;
        self.put_index_object(site, ledgers, lost.name.clone()).await?;
        self.bucket().delete(&lost.name).await
    }

    pub async fn read_index_object(&self, name: &str) -> Result<IndexObject, StoreError> {
        let (object, keyring, name) = (self.bucket().get(name).await?, self.keyring(), name.to_owned());
        off_runtime(move || IndexObject::open(&keyring, &name, &object)).await
    }

    /// Uploads an index object or a summary, and gives it back.
    pub(crate) async fn write_index_object(
        &self,
        name: &str,
        object: IndexObject,
    ) -> Result<IndexObject, StoreError> {
        let keyring = self.keyring();
        let sealed_as = name.to_owned();
        let seal = move || Ok((keyring.seal_object(&sealed_as, &object.to_content()), object));
        let (sealed, object) = off_runtime(seal).await?;
        self.bucket().put(name, sealed.into()).await.map(|()| object)
    }

    /// The caller has checked the marker.
    pub(crate) async fn put_index_object(
        &self,
        site: &SiteId,
        ledgers: Vec<LedgerUpdate>,
        replaces: String,
    ) -> Result<(), StoreError> {
        let at = self.0.name_times.lock().next(wire::clock::wall_and_boot_time());
        // However slow the clock is, nobody must skip the object.
        let (keyring, earliest) = (self.keyring(), midnight(self.summary_in_force(site)?.until_day));
        let (name, node) = (keyring.index_name(site, at.max(earliest)), self.0.me.clone());
        let object =
            IndexObject { site: site.to_string(), node, ledgers, replaces, ..IndexObject::default() };
        let mut object = self.write_index_object(&name, object).await?;
        // Had a folder been unmounted meanwhile, the objects would be on this machine's disk.
        self.check_marker().await?;
        failpoint::reached("store/indexed");
        for update in &mut object.ledgers {
            update.received_us.clear();
            update.receipts.clear();
        }
        if object.replaces.is_empty() {
            self.watch(site, &name, object.ledgers.iter().map(LedgerUpdate::span));
        }
        if !self.apply(site, &name, object).await? {
            self.site(site).following.lock().waiting.insert(name.clone());
        }
        let _ = self.0.published.send((site.clone(), name)); // there may be no other node
        Ok(())
    }

    /// Returns `false` if a part of it has to wait for another object.
    pub(crate) async fn apply(
        &self,
        site: &SiteId,
        name: &str,
        mut object: IndexObject,
    ) -> Result<bool, StoreError> {
        let (state, site, name) = (self.site(site), site.clone(), name.to_owned());
        let store = self.clone();
        self.in_archive(move |archive, _| {
            // Taken on this thread, so that it lasts until the commit even if the caller gives up.
            let mut summary = state.applying.lock();
            store.mark_earlier_packs(&mut object);
            let applied =
                AppliedObject { name, spans: object.ledgers.iter().map(LedgerUpdate::span).collect() };
            let (source, mut is_whole) =
                (Source { site: &site, object: &applied.name, node: &object.node }, true);
            for updates in in_rounds(object.ledgers) {
                let change = |update| VaultChange::Stored { site: site.clone(), update };
                for done in archive.submit_all_blocking(updates.into_iter().map(change).collect()) {
                    is_whole &= source.is_settled(done.map(drop))?;
                }
                if let Some(summary) = summary.as_mut() {
                    summary.advance(archive)?;
                }
            }
            failpoint::reached("store/applied");
            if is_whole {
                let mut following = state.following.lock();
                following.waiting.remove(&applied.name);
                following.unreadable.retain(|name| *name != applied.name && *name != object.replaces);
                drop(following);
                let replaced = (!object.replaces.is_empty())
                    .then(|| VaultChange::Replaced { site: site.clone(), name: object.replaces });
                let changes = replaced.into_iter().chain([VaultChange::Applied { site, object: applied }]);
                archive
                    .submit_all_blocking(changes.collect())
                    .into_iter()
                    .try_for_each(|done| done.map(drop))?;
            }
            Ok(is_whole)
        })
        .await
    }

    pub(crate) fn site(&self, site: &SiteId) -> Arc<SiteState> {
        self.0.sites.lock().entry(site.clone()).or_default().clone()
    }

    /// `work` also gets this node's name.
    pub(crate) async fn in_archive<T: Send + 'static>(
        &self,
        work: impl FnOnce(&VaultArchive, &str) -> Result<T, ArchiveError> + Send + 'static,
    ) -> Result<T, StoreError> {
        let shared = self.0.clone();
        off_runtime(move || Ok(work(&shared.archive, &shared.me)?)).await
    }
}

/// Splits the updates so that no ledger occurs twice in a round.
fn in_rounds(updates: Vec<LedgerUpdate>) -> Vec<Vec<LedgerUpdate>> {
    let (mut rounds, mut round, mut seen) = (Vec::new(), Vec::new(), BTreeSet::new());
    for update in updates {
        let ledger = update.ledger.as_ref().map(Message::encode_to_vec);
        if seen.contains(&ledger) {
            rounds.push(std::mem::take(&mut round));
            seen.clear();
        }
        seen.insert(ledger);
        round.push(update);
    }
    rounds.push(round);
    rounds
}

pub(crate) async fn off_runtime<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> Result<T, StoreError> {
    tokio::task::spawn_blocking(work).await.unwrap_or(Err(ArchiveError::Closed.into()))
}
