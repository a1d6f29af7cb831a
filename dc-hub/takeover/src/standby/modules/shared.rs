//! What the standbys, the streams of sites and the other nodes share about modules.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use decide::SiteId;
use modules::{Module, ModuleHost, ModuleState};
use parking_lot::Mutex;
use recorder::settings::StandbyConfig;
use service::metrics::Encoder;
use tokio::sync::watch;

use super::turns::Turns;
use crate::standby::config_store::StandbyConfigStore;

/// The modules of a node that can run standbys.
pub struct StandbyModules {
    pub(in crate::standby) host: ModuleHost,
    pub(super) configs: Arc<StandbyConfigStore>,
    /// `standby.modules_max`.
    places: AtomicUsize,
    sites: Mutex<BTreeMap<SiteId, SiteModules>>,
    refused_states: AtomicU64,
}

#[derive(Default)]
pub(super) struct SiteModules {
    pub(super) turns: Turns,
    /// Wakes the site's streams.
    pub(super) changed: watch::Sender<()>,
}

/// Whether the site names the module, and lets its state leave.
pub(super) fn is_named(config: &StandbyConfig, state: &ModuleState) -> bool {
    let camera = config.camera(&state.camera).filter(|camera| !config.modules_stay.contains(&camera.id));
    camera.is_some_and(|camera| camera.analysis.names().any(|name| name == state.module))
}

impl StandbyModules {
    /// Runs nothing until it is configured.
    pub fn new(host: ModuleHost, configs: Arc<StandbyConfigStore>) -> Arc<Self> {
        let (places, sites, refused_states) = Default::default();
        Arc::new(Self { host, configs, places, sites, refused_states })
    }

    pub fn configure(&self, modules: Vec<Module>, modules_max: usize) {
        self.host.set_modules(modules);
        self.places.store(modules_max, Ordering::Relaxed);
    }

    pub(super) fn places(&self) -> usize {
        self.places.load(Ordering::Relaxed)
    }

    pub(super) fn with_site<T>(&self, site: &SiteId, work: impl FnOnce(&mut SiteModules) -> T) -> T {
        work(self.sites.lock().entry(site.clone()).or_default())
    }

    pub fn handle_heartbeat(&self, site: &SiteId) {
        if let Some(known) = self.sites.lock().get_mut(site) {
            known.turns.handle_heartbeat(wire::clock::now());
        }
    }

    pub(crate) fn handle_death(&self, site: &SiteId) {
        if let Some(known) = self.sites.lock().get_mut(site) {
            known.turns.handle_death();
        }
    }

    /// Takes places for the modules of a camera, instead of those that it has. False if the node is full.
    pub(super) fn begin(&self, site: &SiteId, camera: &str, modules: usize) -> bool {
        let mut sites = self.sites.lock();
        let others =
            sites.iter().map(|(id, known)| known.turns.count_modules((id == site).then_some(camera)));
        let fits = others.sum::<usize>() + modules <= self.places();
        if fits {
            let known = sites.entry(site.clone()).or_default();
            known.turns.begin(camera, wire::clock::wall(), modules);
            known.changed.send_replace(());
        }
        fits
    }

    pub(super) fn end(&self, site: &SiteId, camera: &str) {
        self.with_site(site, |known| {
            known.turns.end(camera, wire::clock::now());
            known.changed.send_replace(());
        });
    }

    /// Keeps a state from a site or another node, unless the one here is the latest.
    pub(super) fn keep(&self, state: ModuleState) {
        if !self.configs.of(&state.site).is_some_and(|config| is_named(&config, &state)) {
            self.refused_states.fetch_add(1, Ordering::Relaxed);
        } else if !self.with_site(&state.site, |known| known.turns.has_latest_state(&state.camera)) {
            self.host.states().put(state);
        }
    }

    /// The sites for which modules have run here lately, with the states that they have made.
    pub(super) fn own_states(&self) -> BTreeMap<SiteId, Vec<ModuleState>> {
        let (mut sites, now) = (self.sites.lock(), wire::clock::now());
        let of_site = |(site, known): (&SiteId, &mut SiteModules)| {
            known.turns.expire(now);
            known.turns.running().chain(known.turns.owed().map(|(camera, _)| camera)).next()?;
            let mut states = self.host.states().of_site(site);
            states.retain(|state| known.turns.has_latest_state(&state.camera));
            Some((site.clone(), states))
        };
        sites.iter_mut().filter_map(of_site).collect()
    }

    /// Deletes the states that their sites no longer name or no longer let leave.
    pub(super) fn prune(&self) {
        self.host
            .states()
            .retain(|state| self.configs.of(&state.site).is_some_and(|config| is_named(&config, state)));
    }

    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        self.host.encode_metrics(metrics);
        let running: usize = self.sites.lock().values().map(|known| known.turns.count_modules(None)).sum();
        metrics
            .gauge("holdfast_standby_modules", "Modules that standbys on this node run.")
            .value(running as u64);
        metrics
            .counter(
                "holdfast_module_states_refused",
                "States of modules that their site's configuration doesn't name.",
            )
            .value(self.refused_states.load(Ordering::Relaxed));
    }
}
