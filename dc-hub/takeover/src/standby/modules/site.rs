//! Which modules one standby runs now.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api::status::StandbyModule;
use decide::SiteId;
use modules::Analysis;
use recorder::settings::StandbyConfig;
use wire::clock;

use super::plan::{self, ModulePlan};
use super::shared::StandbyModules;

/// How often to look whether modules have ended. Meanwhile those of the site wait.
const ENDING_POLL: Duration = Duration::from_millis(20);
const NODE_IS_FULL: &str = "the standby's node already runs standby.modules_max modules";

pub(in crate::standby) struct SiteModuleRuns {
    shared: Arc<StandbyModules>,
    site: SiteId,
    plan: ModulePlan,
    running: BTreeMap<String, Analysis>,
    /// Cameras whose modules were told to stop.
    ending: BTreeSet<String>,
    /// Cameras whose modules are due, but have no room.
    denied: BTreeSet<String>,
}

impl SiteModuleRuns {
    pub(in crate::standby) fn new(shared: Arc<StandbyModules>, site: SiteId) -> Self {
        let (plan, running, ending, denied) = Default::default();
        Self { shared, site, plan, running, ending, denied }
    }

    /// Looks again what the site names and the node has.
    pub(in crate::standby) fn review(&mut self) {
        let lacks = |name: &str| self.shared.host.runnable(name).err();
        let plan = |config: Arc<StandbyConfig>| {
            let names: BTreeSet<_> =
                config.cameras.iter().flat_map(|camera| camera.analysis.names()).collect();
            let lacking: BTreeMap<_, _> =
                names.into_iter().filter_map(|name| Some((name, lacks(name)?))).collect();
            plan::plan(&config, self.shared.places().div_ceil(2), |name| lacking.get(name).cloned())
        };
        self.plan = self.shared.configs.of(&self.site).map(plan).unwrap_or_default();
    }

    /// Returns what is to run on each camera if that has changed.
    pub(in crate::standby) fn update<'a>(
        &mut self,
        config: &StandbyConfig,
        recorded: impl Iterator<Item = &'a str>,
        has_authority: bool,
    ) -> Option<BTreeMap<String, Analysis>> {
        let (shared, site) = (&self.shared, &self.site);
        let mut running = BTreeMap::new();
        self.denied.clear();
        for (id, planned) in recorded.filter_map(|id| self.plan.get_key_value(id)) {
            let Some(analysis) = config.camera(id).map(|camera| plan::analysis(camera, planned)) else {
                continue;
            };
            let count = analysis.names().count();
            if count == 0
                || !shared.with_site(site, |known| known.turns.is_due_here(clock::now(), id, has_authority))
            {
                continue;
            }
            if self.running.get(id) == Some(&analysis) || shared.begin(site, id, count) {
                running.insert(id.clone(), analysis);
            } else {
                self.denied.insert(id.clone());
            }
        }
        self.ending.retain(|id| !running.contains_key(id));
        for id in self.ending.extract_if(.., |id| !shared.host.states().is_in_use(site, id)) {
            shared.end(site, &id);
        }
        self.ending.extend(self.running.keys().filter(|id| !running.contains_key(*id)).cloned());
        (running != self.running).then(|| {
            tracing::info!(%site, cameras = running.len(), "the cameras whose modules the standby runs have changed");
            self.running.clone_from(&running);
            running
        })
    }

    /// When to call [`Self::update`] again at the latest.
    pub(in crate::standby) fn next_step(&self) -> Duration {
        if self.ending.is_empty() { Duration::MAX } else { ENDING_POLL }
    }

    pub(in crate::standby) fn protection(&self, camera: &str) -> Vec<StandbyModule> {
        let judge = |module: &StandbyModule| match module.protected && self.denied.contains(camera) {
            true => plan::unprotected(&module.name, NODE_IS_FULL.to_owned()),
            false => module.clone(),
        };
        self.plan.get(camera).into_iter().flatten().map(judge).collect()
    }
}

impl Drop for SiteModuleRuns {
    fn drop(&mut self) {
        self.running.keys().chain(&self.ending).for_each(|camera| self.shared.end(&self.site, camera));
    }
}
