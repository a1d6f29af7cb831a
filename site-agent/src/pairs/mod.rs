//! Pairs: this site's offer to its partner, and what this machine records as the partner of others.
//!
//! The hub says who is paired and relays sealed offers. Both are saved, so a partner records without the hub.
//! [`crate::colocated`] does the recording.
//!
//! | module | content |
//! |---|---|
//! | `saved` | the pairs, pinned keys and serial numbers (pure) |
//! | `offer` | what a site tells its partner (pure) |
//! | `choice` | matching, allowed addresses and capacity at the partner (pure) |
//! | `state` | which offers count (pure) |
//! | `view` | the status |

mod choice;
mod offer;
mod saved;
mod state;
#[cfg(test)]
mod tests;
mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api::pairs::Pair;
use archive::Archive;
use parking_lot::Mutex;
use recorder::recording::camera::DeviceRegistry;
use recorder::recording::virtual_server::StreamStatuses;
use retention::plan::{DeletionRules, RetentionPolicy};
use retention::site_holds::PartnerHolds;
use sender::replication::ReplicationRulesWatch;
use service::state_file::StateFile;
use service::workers::Worker;
use wire::seal::OpeningKey;
use wire::transport::Identity;
use wire::{OriginKind, ReplicationMode, SiteId, StreamId, StreamPolicies, StreamPolicy};

use crate::access_codes::AccessCodes;
use crate::colocated::{HostedSites, Paired, Recorders};
use crate::config::{RunningConfig, SiteConfig};
use crate::heartbeats::PairMailbox;

use choice::{Partner, Plan, Request};
use saved::{SavedCopy, SavedPairs};
use state::PairState;
use view::PairsView;

/// In the archive's directory.
const FILE: &str = "pairs.json";
const KEY_CONTEXT: &str = "holdfast 2026-12 key of a partner v1";
/// For what changes without notice: serial numbers, certificates, rates, a disk that works again.
const REVIEW_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) struct PairSources {
    pub(crate) config: RunningConfig,
    pub(crate) archive: Archive,
    pub(crate) replication: Arc<ReplicationRulesWatch>,
    pub(crate) holds: PartnerHolds,
    pub(crate) access_codes: Arc<AccessCodes>,
    pub(crate) devices: Arc<DeviceRegistry>,
    pub(crate) hosted: HostedSites,
}

pub struct Pairs {
    sources: PairSources,
    /// `None` without a hub: then copies only expire.
    link: Option<(OpeningKey, Arc<PairMailbox>)>,
    file: StateFile<SavedPairs>,
    /// With what is on disk. Locked while that is written.
    state: Mutex<(PairState, SavedPairs)>,
    view: Mutex<Arc<PairsView>>,
}

impl Pairs {
    /// The saved pairs apply when this returns.
    pub(crate) fn open(sources: PairSources, identity: Option<&Identity>) -> Self {
        let config = sources.config.now();
        let file = StateFile::<SavedPairs>::new(sources.archive.dir().join(FILE));
        let lost = "nothing is recorded for other sites until the hub is connected, and the partner's key is pinned anew";
        let mut saved = file.load_or_set_aside(lost).unwrap_or_default();
        if saved.hub != config.hub_address() {
            (saved.hub, saved.version) = (config.hub_address(), Default::default());
        }
        if config.hub.is_none() {
            saved.version = Default::default();
            saved.apply(&config.site.id, &Default::default());
        }
        let link = identity.map(|identity| {
            let key = OpeningKey::derive(&identity.opening_key().derive_secret(KEY_CONTEXT));
            let mailbox = PairMailbox::new(config.site.id.clone(), key.sealing_key().to_bytes());
            (key, Arc::new(mailbox))
        });
        let state = PairState::new(saved.clone(), link.as_ref().map(|(key, _)| key));
        let pairs = Self { sources, link, file, state: Mutex::new((state, saved)), view: Mutex::default() };
        pairs.review();
        pairs
    }

    pub(crate) fn mailbox(&self) -> Option<Arc<PairMailbox>> {
        self.link.as_ref().map(|(_, mailbox)| mailbox.clone())
    }

    /// Follows the hub and the configuration. Everything recorded for other sites is committed when this returns.
    pub(crate) async fn run(self: Arc<Self>, mut recorders: Recorders, worker: Worker) {
        let (stop, mut changes) = (worker.stop_token(), self.sources.config.changes());
        let mailbox = self.mailbox();
        loop {
            recorders.follow(&self.sources.hosted).await;
            tokio::select! {
                () = stop.cancelled() => return recorders.stop().await,
                Some(()) = futures::future::OptionFuture::from(mailbox.as_deref().map(PairMailbox::arrived)) => {}
                _ = changes.changed() => {} // never fails: the sender exists
                () = tokio::time::sleep(REVIEW_INTERVAL) => {}
            }
            let pairs = self.clone();
            if let Err(error) = tokio::task::spawn_blocking(move || pairs.review()).await {
                worker.record_error(error);
            }
        }
    }

    /// Saves what has changed, and then acts on it, even if it couldn't be saved. Blocks.
    fn review(&self) {
        let config = self.sources.config.now();
        let (state, on_disk) = &mut *self.state.lock();
        state.saved.serials.update(config.all_cameras());
        if let Some((key, mailbox)) = &self.link {
            if let Some(heard) = mailbox.changed() {
                state.hear(&config.site.id, heard, key);
            }
            state.make_offer(&config, wire::clock::wall());
        }
        state.follow_retention(config.fleet.shorten_after, wire::clock::now());
        let is_over = |copy: &SavedCopy| copy.has_ended && !self.has_footage(&copy.site);
        for over in state.saved.copies.extract_if(.., |copy| is_over(copy)) {
            self.sources.access_codes.update_paired(&over.site, &[]);
            self.sources.hosted.forget_copy(&over.site);
        }
        let plans = self.plan(&config, state);
        for (copy, plan) in state.saved.copies.iter_mut().zip(&plans) {
            copy.replicate
                .extend(plan.policies.iter().map(|(stream, policy)| (stream.clone(), policy.replicate)));
        }
        let unsaved = self.save(&state.saved, on_disk).err();
        let mut troubles = BTreeMap::new();
        for (copy, plan) in state.saved.copies.iter().zip(plans) {
            let trouble = self.carry_out(state, copy, plan).or_else(|| unsaved.clone());
            troubles.extend(trouble.map(|trouble| (copy.site.clone(), trouble)));
        }
        let view = Arc::new(PairsView::new(state, troubles));
        let before = std::mem::replace(&mut *self.view.lock(), view.clone());
        view.log_changes(&before);
        if let Some((_, mailbox)) = &self.link {
            mailbox.set_partner(state.saved.own.as_ref().map(|own| &own.partner));
            mailbox.set_offer(state.own_offer.clone());
        }
    }

    /// One for each copy.
    fn plan(&self, config: &SiteConfig, state: &PairState) -> Vec<Plan> {
        let offer = |site: &SiteId| state.offers.get(site)?.as_ref().ok();
        let copies = state.saved.copies.iter();
        let requests: Vec<_> =
            copies.map(|copy| Request { terms: &copy.terms, offer: offer(&copy.site) }).collect();
        Partner { config, serials: &state.saved.serials, devices: &self.sources.devices }.plan(&requests)
    }

    fn save(&self, saved: &SavedPairs, on_disk: &mut SavedPairs) -> Result<(), String> {
        // Most revisions of the hub's log change nothing here.
        on_disk.version = saved.version;
        if saved != on_disk {
            self.file.save(saved).map_err(|error| {
                format!(
                    "can't write {}, so a restart without the hub would undo changes: {error}",
                    self.file.path().display()
                )
            })?;
            on_disk.clone_from(saved);
        }
        Ok(())
    }

    /// Returns what is wrong with the pair.
    fn carry_out(&self, state: &PairState, copy: &SavedCopy, plan: Plan) -> Option<String> {
        let PairSources { config, holds, access_codes, hosted, replication, .. } = &self.sources;
        let (site, own) = (&copy.site, config.now().site.id.clone());
        let told = state.heard_of(site, &own).filter_map(|pair| pair.holds.as_ref());
        let newest = told.max_by_key(|holds| wire::holds::version(holds));
        let unheld = newest.and_then(|newest| holds.apply_update(site, newest).err());
        let offer = state.offers.get(site);
        access_codes.update_paired(site, &copy.access);
        let policies = self.policies(copy, &plan);
        let Plan { cameras, left_out, .. } = plan;
        let paired = Paired { cameras, left_out, holds: holds.confirmed_digest(site) };
        hosted.keep_copy(site, replication, policies, (!copy.has_ended).then_some(paired));
        match (offer, unheld) {
            _ if copy.has_ended => None,
            (None, _) => Some(format!(
                "{site} hasn't offered its cameras yet: it has to be connected, and of this release or a later one"
            )),
            (Some(Err(why)), _) => Some(why.clone()),
            (_, unheld) => unheld.map(|error| format!("can't save the holds of {site}: {error}")),
        }
    }

    /// Footage whose policy was lost with the file stays here.
    fn policies(&self, copy: &SavedCopy, plan: &Plan) -> StreamPolicies {
        let only = |replicate| StreamPolicy { replicate, ..StreamPolicy::default() };
        let recorded: BTreeSet<StreamId> = (self.sources.archive)
            .map_site_ledgers(&copy.site, |ledger, _| {
                (ledger.origin.kind() == OriginKind::Partner).then(|| ledger.stream.clone())
            })
            .into_iter()
            .collect();
        let mut policies: BTreeMap<_, _> =
            recorded.into_iter().map(|stream| (stream, only(ReplicationMode::Never))).collect();
        policies.extend(copy.replicate.iter().map(|(stream, replicate)| (stream.clone(), only(*replicate))));
        policies.extend(plan.policies.clone());
        policies.into_iter().collect()
    }

    fn has_footage(&self, site: &SiteId) -> bool {
        let found = self.sources.archive.map_site_ledgers(site, |ledger, record| {
            (ledger.origin.kind() == OriginKind::Partner && record.bytes > 0).then_some(())
        });
        !found.is_empty() || self.sources.hosted.get(site).is_some_and(|hosted| hosted.records_for_pair())
    }

    fn view(&self) -> Arc<PairsView> {
        self.view.lock().clone()
    }

    /// Adds how long copies are kept, and what the hub waits for.
    pub(crate) fn add_retention(&self, rules: &mut DeletionRules) {
        rules.partner_copies = self.copies_retention();
        for hosted in self.sources.hosted.now() {
            for (ledger, seqs) in hosted.link.awaited().iter() {
                seqs.iter().for_each(|range| rules.owed.insert(ledger, range));
            }
        }
    }

    pub(crate) fn copies_retention(&self) -> BTreeMap<SiteId, RetentionPolicy> {
        self.view().retention()
    }

    /// The sites of which this machine has a copy as their partner, also from a pair that has ended.
    pub(crate) fn copied_sites(&self) -> BTreeSet<SiteId> {
        self.view().retention().into_keys().collect()
    }

    pub(crate) fn key_text(&self) -> Option<String> {
        self.link.as_ref().map(|(key, _)| key.sealing_key().to_text())
    }

    /// `statuses` are those of the site's own recorder.
    pub(crate) fn status(&self, statuses: &StreamStatuses) -> Vec<Pair> {
        self.view().pairs(&self.sources.config.now(), statuses, &self.sources.hosted)
    }

    pub(crate) fn trouble(&self, site: &SiteId) -> Option<String> {
        self.view().troubles.get(site).cloned()
    }
}
