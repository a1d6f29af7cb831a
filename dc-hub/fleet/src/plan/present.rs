//! Sites as they are now, from wherever the control log keeps each part.

use std::collections::{BTreeMap, BTreeSet};

use api::cameras::CameraDefinition;
use api::fleet::{FleetDescription, FleetProfile, FleetSite};
use catalog::{CameraSettings, CatalogMirror, Rejection};
use decide::SiteId;
use decide::control::ControlState;
use decide::control::fleet::{Labels, PlannedSite, Settings, SitePlan};

use super::default_age;
use super::settings::{shown, shown_labels};

pub(super) struct Present<'a> {
    state: &'a ControlState,
    pub(super) id: SiteId,
    pub(super) planned: Option<&'a PlannedSite>,
    /// `None` until the site has reported its catalog.
    pub(super) mirror: Option<&'a CatalogMirror>,
    pub(super) labels: Labels,
}

/// Those in service, and those that are planned.
pub(super) fn sites(state: &ControlState) -> impl Iterator<Item = Present<'_>> {
    let ids: BTreeSet<_> = state.sites().keys().chain(state.fleet().sites().keys()).collect();
    ids.into_iter().map(|id| Present::of(state, id)).filter(|site| !site.is_out_of_service())
}

/// Applying it changes nothing.
pub(super) fn description(state: &ControlState) -> FleetDescription {
    let profiles = default_age::described(state.fleet().profiles(), state.retention_rules().default);
    let profiles = profiles.iter().map(|profile| FleetProfile {
        name: profile.name.clone(),
        labels: shown_labels(&profile.labels),
        settings: shown(&profile.settings),
    });
    let sites = sites(state).map(|site| {
        let plan = site.explained();
        FleetSite {
            id: site.id.to_string(),
            labels: shown_labels(&site.labels),
            ignore_profiles: plan.ignore_profiles,
            settings: shown(&plan.own),
            partner: plan.own.partner,
            camera_networks: Some(site.camera_networks().to_vec()).filter(|networks| !networks.is_empty()),
            cameras: site
                .cameras()
                .into_iter()
                .map(|(id, camera)| CameraDefinition::of(&id, camera))
                .collect(),
        }
    });
    FleetDescription { profiles: profiles.collect(), sites: sites.collect() }
}

impl<'a> Present<'a> {
    pub(super) fn of(state: &'a ControlState, id: &SiteId) -> Self {
        Self {
            state,
            id: id.clone(),
            planned: state.fleet().site(id),
            mirror: state.camera_catalogs().get(id).map(AsRef::as_ref),
            labels: state.accounts().labels(id).cloned().unwrap_or_default(),
        }
    }

    pub(super) fn has_joined(&self) -> bool {
        self.state.site(&self.id).is_some()
    }

    pub(super) fn exists(&self) -> bool {
        self.has_joined() || self.planned.is_some()
    }

    pub(super) fn is_out_of_service(&self) -> bool {
        self.state.site(&self.id).is_some_and(|known| known.revoked || known.removed.is_some())
    }

    pub(super) fn camera_networks(&self) -> &'a [String] {
        self.state.joins().networks_of(&self.id)
    }

    pub(super) fn is_invited(&self) -> bool {
        self.state.joins().has_invited(&self.id)
    }

    /// As it is stored.
    pub(super) fn plan(&self) -> SitePlan {
        self.planned.map(|planned| planned.plan.clone()).unwrap_or_default()
    }

    /// What applies. The hub's retention may have been changed through `/retention`.
    pub(super) fn settings(&self) -> Settings {
        Settings { hub: self.state.site_rule(&self.id), ..self.plan().resolved }
    }

    /// Its own settings, with the hub's retention where that was changed through `/retention`.
    pub(super) fn own(&self) -> Settings {
        let (SitePlan { mut own, resolved, .. }, rule) = (self.plan(), self.state.site_rule(&self.id));
        if rule.age != resolved.hub.age {
            own.hub.age = rule.age;
        }
        if rule.bytes != resolved.hub.bytes {
            own.hub.bytes = rule.bytes;
        }
        own
    }

    /// The plan that its own settings and the present profiles would give.
    pub(super) fn replanned(&self) -> SitePlan {
        SitePlan { own: self.own(), ..self.plan() }.resolved_with(self.state.fleet().profiles(), &self.labels)
    }

    /// Whether it was never planned, although a profile for all sites has settings for it.
    pub(super) fn lacks_common_profiles(&self) -> bool {
        let for_all = || SitePlan::default().resolved_with(self.state.fleet().profiles(), &Labels::new());
        self.planned.is_none() && for_all() != SitePlan::default()
    }

    /// A plan that gives the present settings with the present profiles and labels. It ignores the profiles if they don't
    /// explain the site, as after a change of its labels or an apply to a part of the fleet.
    pub(super) fn explained(&self) -> SitePlan {
        let settings = self.settings();
        let plan = self.replanned();
        if plan.resolved == settings {
            return plan;
        }
        SitePlan { ignore_profiles: true, own: settings.clone(), resolved: settings }
    }

    /// Those that it will have when all that waits has arrived, without those of its `site.toml`.
    pub(super) fn cameras(&self) -> BTreeMap<String, CameraSettings> {
        let mut cameras = self.mirror.map(|mirror| mirror.expected().cameras).unwrap_or_default();
        cameras.extend(self.planned.into_iter().flat_map(|planned| planned.held.clone()));
        cameras
    }

    /// The changes of its cameras that it hasn't applied yet.
    pub(super) fn count_waiting_cameras(&self) -> usize {
        let queued = self.mirror.iter().flat_map(|mirror| &mirror.waiting).map(|change| change.edits.len());
        self.planned.map_or(0, |planned| planned.held.len()) + queued.sum::<usize>()
    }

    pub(super) fn has_in_file(&self, camera: &str) -> bool {
        self.mirror.is_some_and(|mirror| mirror.catalog.in_file.contains_key(camera))
    }

    /// Whether a change of this camera stays in the fleet's record.
    pub(super) fn holds(&self, camera: &str) -> bool {
        self.mirror.is_none() || self.planned.is_some_and(|planned| planned.held.contains_key(camera))
    }

    /// Why the site has rejected the fleet's latest change of its cameras, unless they were changed since.
    pub(super) fn rejection(&self) -> Option<&'a Rejection> {
        let (catalog, queued) = (&self.mirror?.catalog, &self.planned?.queued);
        queued.iter().filter_map(|id| catalog.revision_of(*id)).find_map(|revision| {
            let later = catalog.history.iter().filter(|later| later.number > revision.number);
            let changed: BTreeSet<_> = later
                .filter(|later| later.rejection.is_none())
                .flat_map(|later| later.change.edits.iter().map(|edit| &edit.camera))
                .collect();
            let is_open = revision.change.edits.iter().any(|edit| !changed.contains(&edit.camera));
            revision.rejection.as_ref().filter(|_| is_open)
        })
    }
}
