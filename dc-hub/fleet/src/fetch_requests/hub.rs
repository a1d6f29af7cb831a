//! Makes fetches the hub's: every node lists them alike, and whichever node keeps a site carries them out.

use std::collections::BTreeSet;
use std::sync::Arc;

use api::fetches::{Amount, FetchProgress, FetchView};
use cluster::NodeContext;
use cluster::relay::{Relay, call};
use cluster::sharing::{self, ShareError};
use cluster::sites::SiteRegistry;
use control_log::ControlLog;
use custody::keepers::losses_of;
use custody::storage::Storage;
use decide::NodeId;
use decide::control::storage::{Fetch, StorageCommand};
use decide::control::{ControlCommand, ControlState};
use serve::{ApiError, ErrorKind};

use super::{FetchRequestRecord, FetchRequests, LoggedFetches};

call!(UNSHARED = "fetches.unshared": () => Vec<FetchRequestRecord>);
call!(PROGRESS = "fetches.progress": FetchRequestRecord => FetchProgress);
call!(CANCEL = "fetches.cancel": FetchRequestRecord => ());

pub struct HubFetches {
    pub(super) requests: Arc<FetchRequests>,
    pub(super) sites: Arc<SiteRegistry>,
    storage: Storage,
    pub(super) log: ControlLog,
    relay: Relay,
    /// Held while a request moves into the log, so that it isn't cancelled in one place only.
    moving: tokio::sync::Mutex<()>,
}

/// A request, and the node in whose file it is unless the log has it.
pub(super) struct Located {
    pub(super) fetch: FetchRequestRecord,
    pub(super) file_of: Option<NodeId>,
}

impl HubFetches {
    pub fn start(
        node: &NodeContext,
        requests: Arc<FetchRequests>,
        sites: Arc<SiteRegistry>,
        storage: Storage,
    ) -> Arc<Self> {
        let (log, relay) = (node.log.clone(), node.relay.clone());
        requests.storage.get_or_init(|| storage.clone());
        let hub =
            Arc::new(Self { requests, sites, storage, log, relay, moving: tokio::sync::Mutex::default() });
        hub.follow_log();
        hub.relay.answer(UNSHARED, &hub.requests, |requests, ()| async move { Ok(requests.unshared()) });
        hub.relay.answer(PROGRESS, &hub, Self::progress_here);
        hub.relay.answer(CANCEL, &hub, |hub, fetch| async move {
            hub.cancel_here(&fetch).await.map_err(|error| error.to_string())
        });
        node.workers.keep_running("sharing of fetches", hub.clone(), |hub, worker| {
            Box::pin(sharing::repeat(worker, || hub.exchange()))
        });
        hub
    }

    fn follow_log(&self) {
        let me = self.relay.me();
        let mut logged = self.requests.logged.lock();
        let now = read(&self.log.state(), me, &logged.finished);
        let has_work_changed = !now.pending_here().eq(logged.pending_here());
        *logged = now;
        drop(logged);
        if has_work_changed {
            self.requests.changed.send_modify(|changes| *changes += 1);
        }
    }

    /// Also moves into the log whatever only this node's file has.
    async fn exchange(&self) -> Result<(), ShareError> {
        self.follow_log();
        let finished = self.requests.logged.lock().finished.clone();
        for id in finished {
            self.commit(StorageCommand::FinishFetch { id, node: self.relay.me() }).await?;
        }
        for fetch in self.requests.unshared() {
            self.move_into_log(&fetch).await?;
        }
        Ok(())
    }

    async fn commit(&self, command: StorageCommand) -> Result<(), ShareError> {
        sharing::tell(&self.log, ControlCommand::Storage(command)).await?;
        self.follow_log();
        Ok(())
    }

    async fn move_into_log(&self, fetch: &FetchRequestRecord) -> Result<(), ShareError> {
        let _moving = self.moving.lock().await;
        if self.is_in_file(fetch) {
            let logged = Fetch { done_at: fetch.done.then(|| self.relay.me()), ..for_log(fetch) };
            self.commit(StorageCommand::AddFetch { id: fetch.id, fetch: logged }).await?;
            self.remove_from_file(fetch.id).await;
        }
        Ok(())
    }

    fn is_in_file(&self, fetch: &FetchRequestRecord) -> bool {
        self.requests.known.lock().fetches.get(&fetch.id).is_some_and(|own| own.at == fetch.at)
    }

    async fn remove_from_file(&self, id: u64) {
        let requests = self.requests.clone();
        let _ = tokio::task::spawn_blocking(move || requests.forget(id)).await; // fails if the hub is stopping
    }

    /// Moves a new request into the log if that is possible now. Otherwise this node carries it out meanwhile.
    pub(super) async fn share(&self, fetch: FetchRequestRecord) -> Located {
        if let Err(error) = self.move_into_log(&fetch).await {
            tracing::info!(%error, "only this node knows of a new fetch so far");
        }
        match self.log.state().storage().id_of(&for_log(&fetch)) {
            Some(id) => Located { fetch: FetchRequestRecord { id, ..fetch }, file_of: None },
            None => Located { fetch, file_of: Some(self.relay.me()) },
        }
    }

    /// Oldest first. What only the file of a node that is down has is missing.
    pub(super) async fn all(&self) -> Vec<Located> {
        let others = self.relay.ask_all(self.relay.others(), UNSHARED, &()).await;
        let mut files = vec![(self.relay.me(), self.requests.unshared())];
        files.extend(others.into_iter().map(|(node, file)| (node, file.unwrap_or_default())));
        self.follow_log();
        let (state, mut all) = (self.log.state(), Vec::new());
        for (node, mut fetches) in files {
            fetches.retain(|fetch| state.storage().id_of(&for_log(fetch)).is_none());
            all.extend(fetches.into_iter().map(|fetch| Located { fetch, file_of: Some(node) }));
        }
        let logged = self.requests.logged.lock().fetches.clone();
        all.extend(logged.into_values().map(|fetch| Located { fetch, file_of: None }));
        all.sort_by_key(|located| located.fetch.id);
        all
    }

    pub(super) async fn cancel(&self, located: &Located) -> Result<(), ApiError> {
        match located.file_of.filter(|node| *node != self.relay.me()) {
            Some(node) => {
                let cancelled = self.relay.ask(node, CANCEL, &located.fetch).await;
                cancelled.map_err(|error| ApiError::new(ErrorKind::NotDecided, error.to_string()))
            }
            None => Ok(self.cancel_here(&located.fetch).await?),
        }
    }

    async fn cancel_here(&self, fetch: &FetchRequestRecord) -> Result<(), ShareError> {
        let _moving = self.moving.lock().await;
        if self.is_in_file(fetch) {
            self.remove_from_file(fetch.id).await;
        }
        match self.log.state().storage().id_of(&for_log(fetch)) {
            Some(id) => self.commit(StorageCommand::CancelFetch { id }).await,
            None => Ok(()),
        }
    }

    /// From the node that has the footage, or is to get it. While that can't be asked, the fetch is shown as waiting,
    /// unless it is in the object store.
    pub(super) async fn progress(self: &Arc<Self>, located: &Located) -> Result<FetchProgress, ApiError> {
        let (state, fetch) = (self.log.state(), &located.fetch);
        let logged = state.storage().fetches.get(&fetch.id).filter(|_| located.file_of.is_none());
        let fetched_at = || state.fetched_at(logged?);
        let node = located.file_of.or_else(fetched_at).or_else(|| state.site(&fetch.site)?.vault);
        let Some(node) = node.filter(|node| *node != self.relay.me()) else {
            return self.clone().progress_here(fetch.clone()).await.map_err(ApiError::internal);
        };
        let answer = self.relay.ask(node, PROGRESS, fetch).await;
        let is_stored = logged.is_some_and(|fetch| fetch.stored);
        if answer.is_err() && is_stored && self.storage.keeping().is_store_open() {
            return self.clone().progress_here(fetch.clone()).await.map_err(ApiError::internal);
        }
        Ok(answer.unwrap_or_else(|error| FetchProgress {
            fetch: FetchView { done: is_stored, ..view(fetch) },
            connected: false,
            late: Some(format!("the node that keeps this footage can't be asked: {error}")),
            pending: true,
            held: Amount::default(),
            left: Amount::default(),
            lost: Amount::default(),
            unstored: Amount::default(),
            unreadable: Amount::default(),
            recorded_s: 0.0,
            gaps_s: 0.0,
        }))
    }

    /// Stored footage counts as fetched only if the store answers now.
    async fn progress_here(self: Arc<Self>, fetch: FetchRequestRecord) -> Result<FetchProgress, String> {
        let began = wire::clock::wall();
        let progress = self.clone().measure(fetch.clone()).await?;
        if progress.left.segments > 0 || progress.pending || self.storage.has_looked_since(began) {
            return Ok(progress);
        }
        self.storage.look_now().await;
        self.measure(fetch).await
    }

    async fn measure(self: Arc<Self>, fetch: FetchRequestRecord) -> Result<FetchProgress, String> {
        let measure = move || {
            let late = self.sites.delay_reason(&fetch.site);
            let losses = losses_of(&self.log.state(), &fetch.site);
            let progress =
                self.requests.progress(&fetch, late.clone(), losses).map_err(|error| error.to_string())?;
            let only_store_is_left = progress.unstored.segments > 0
                && progress.missing.len() as u64 <= progress.lost.segments
                && !progress.pending;
            if only_store_is_left {
                self.storage.upload_now(&fetch.site);
            }
            // This node may not have read the store's index that far.
            let is_stored = self
                .log
                .state()
                .storage()
                .fetches
                .get(&fetch.id)
                .is_some_and(|logged| logged.stored && logged.asked == fetch.at);
            // The request itself stays open for what is lost, or a clone of the recorder could end it.
            let done = is_stored || progress.is_over() || progress.lacks_only_what_is_lost();
            Ok(FetchProgress {
                fetch: FetchView { done, ..view(&fetch) },
                connected: late.is_none(),
                late,
                pending: progress.pending,
                held: progress.held,
                left: progress.missing_amount,
                lost: progress.lost,
                unstored: progress.unstored,
                unreadable: progress.unreadable,
                recorded_s: progress.totals.recorded.as_secs_f64(),
                gaps_s: progress.totals.gaps.as_secs_f64(),
            })
        };
        tokio::task::spawn_blocking(measure).await.map_err(|error| error.to_string())?
    }
}

/// `finished` are those that this node has found to be done.
fn read(state: &ControlState, me: NodeId, finished: &BTreeSet<u64>) -> LoggedFetches {
    let mut logged = LoggedFetches { last: state.storage().last_fetch, ..LoggedFetches::default() };
    for (&id, fetch) in &state.storage().fetches {
        let is_open = !state.is_fetched(fetch);
        logged.finished.extend((is_open && finished.contains(&id)).then_some(id));
        logged.here.extend((state.site(&fetch.site).and_then(|site| site.vault) == Some(me)).then_some(id));
        let Fetch { site, stream, from, to, asked: at, .. } = fetch.clone();
        let done = !is_open || finished.contains(&id);
        logged.fetches.insert(id, FetchRequestRecord { id, site, stream, from, to, at, done });
    }
    logged
}

fn for_log(fetch: &FetchRequestRecord) -> Fetch {
    let FetchRequestRecord { site, stream, from, to, at: asked, .. } = fetch.clone();
    Fetch { site, stream, from, to, asked, done_at: None, stored: false }
}

pub(super) fn view(fetch: &FetchRequestRecord) -> FetchView {
    FetchView {
        id: fetch.id,
        site: fetch.site.clone(),
        camera: fetch.stream.camera().to_owned(),
        stream: fetch.stream.stream().to_owned(),
        from_us: fetch.from,
        to_us: fetch.to,
        asked_us: fetch.at,
        done: fetch.done,
    }
}
