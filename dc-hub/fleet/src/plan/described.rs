//! Plans from a description of the fleet, or of one site's settings. Pure.

use std::collections::BTreeSet;

use api::fleet::{ApplyFleet, CAMERAS_MAX, FleetDescription, FleetSettings, FleetSite, SITES_MAX};
use api::joining::CameraNetworks;
use decide::SiteId;
use decide::control::ControlState;
use decide::control::fleet::{CameraChanges, Labels, Profile, Settings, SitePlan};
use decide::control::retention::RetentionRule;
use wire::text::excerpt;

use super::cameras::{Author, CameraPlanner};
use super::draft::{Draft, Planned, Target};
use super::passwords::Keyring;
use super::present::{self, Present};
use super::settings::{LABELS_MAX, checked, checked_labels, keys, shown};
use super::{default_age, partners, streams, unasked};

pub(super) const PROFILES_MAX: usize = 256;
/// Of all profiles together, which are one entry of the log.
const PROFILES_BYTES_MAX: usize = 256 << 10;

struct Planner<'a> {
    asked: &'a ApplyFleet,
    author: &'a Author,
    keyring: Keyring,
    draft: Draft<'a>,
    only: Labels,
    /// As they are to be.
    profiles: Vec<Profile>,
    /// Those that the description names, with nothing but the hub's retention.
    named: Vec<Profile>,
}

/// The error has all that is wrong, one a line.
pub(super) fn plan(state: &ControlState, asked: &ApplyFleet, author: &Author) -> Result<Planned, String> {
    check_size(&asked.fleet)?;
    let mut draft = Draft::new(state, author);
    let only = checked_labels(&asked.only, &Labels::new(), "only", &mut draft.errors);
    let keyring = Keyring::new(draft.key());
    let mut planner =
        Planner { asked, author, keyring, draft, only, profiles: Vec::new(), named: Vec::new() };
    let touched = planner.profiles(state)?;
    let (mut described, mut chosen) = (BTreeSet::new(), 0);
    for site in &asked.fleet.sites {
        let place = format!("site {}", excerpt(&site.id));
        match SiteId::new(&site.id) {
            Ok(id) if described.insert(id.clone()) => {
                chosen += usize::from(planner.described(&Present::of(state, &id), site, &place));
            }
            Ok(_) => planner.draft.errors.add(&place, "it is described twice"),
            Err(why) => planner.draft.errors.add(&place, format_args!("id: {why}")),
        }
        check_draft(&planner.draft)?;
    }
    for site in present::sites(state).filter(|site| !described.contains(&site.id)) {
        chosen += usize::from(planner.undescribed(&site, &touched));
        check_draft(&planner.draft)?;
    }
    let labels: Vec<_> = planner.only.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let labels = labels.join(", ");
    if chosen == 0 && !labels.is_empty() {
        planner.draft.errors.add("only", format_args!("no site has the labels {labels}"));
    }
    let cause = if labels.is_empty() { String::new() } else { format!("only {}: ", excerpt(&labels)) };
    let mut planned = planner.draft.finish(&cause)?;
    check_growth(state, &planned)?;
    partners::check(state, &mut planned, &described)?;
    Ok(planned)
}

/// Replaces the site's own settings, but not its partner. It also gets its profiles, except for a shorter retention.
pub(super) fn plan_site(
    state: &ControlState,
    site: &SiteId,
    settings: &FleetSettings,
    author: &Author,
) -> Result<Planned, String> {
    let (mut draft, site) = (Draft::new(state, author), Present::of(state, site));
    let place = format!("site {}", site.id);
    let own = Settings {
        partner: site.plan().own.partner,
        ..checked(settings, Some(&site.settings()), &place, &mut draft.errors)
    };
    let mut plan = SitePlan { own, ..site.plan() }.resolved_with(state.fleet().profiles(), &site.labels);
    if site.has_joined() {
        let by_profiles = plan.resolved.clone();
        unasked::keep_footage(&site, &mut plan);
        if plan.resolved != by_profiles {
            draft.notes.add("these sites keep their retention, although their profiles have another that `holdfast apply` gives them", &site.id);
        }
    }
    check_combined(&plan, &place, &mut draft);
    streams::check(&site, &plan, &CameraChanges::default(), &mut draft.errors);
    if *settings != shown(&site.own()) || plan.resolved != site.settings() {
        draft.set_site(&site, Target { rule: plan.resolved.hub, ..Target::new(&site, Some(plan)) });
    }
    draft.finish(&format!("settings of {}: ", site.id))
}

/// Gives new sites their profiles. One that has got a plan in the meantime stays as it is.
pub(super) fn plan_newcomers(
    state: &ControlState,
    sites: &[SiteId],
    author: &Author,
) -> Result<Planned, String> {
    let mut draft = Draft::new(state, author);
    for site in sites.iter().map(|id| Present::of(state, id)).filter(|site| site.planned.is_none()) {
        let plan = site.replanned();
        check_combined(&plan, &format!("site {}", site.id), &mut draft);
        draft.set_site(&site, Target { rule: plan.resolved.hub, ..Target::new(&site, Some(plan)) });
    }
    let planned = draft.finish("profiles of new sites: ")?;
    check_growth(state, &planned)?;
    Ok(planned)
}

fn check_size(fleet: &FleetDescription) -> Result<(), String> {
    let cameras = fleet.sites.iter().map(|site| site.cameras.len()).sum();
    check_count("sites", fleet.sites.len(), SITES_MAX)?;
    check_count("cameras", cameras, CAMERAS_MAX)?;
    check_count("profiles", fleet.profiles.len(), PROFILES_MAX)
}

/// Each site gets a copy of its profiles' cameras, so a small description could make a plan that fills the memory.
fn check_draft(draft: &Draft) -> Result<(), String> {
    if draft.cameras_with_settings > CAMERAS_MAX {
        return Err(format!(
            "the fleet would have more than {CAMERAS_MAX} cameras with settings of their own, the limit"
        ));
    }
    Ok(())
}

/// Several descriptions must not add up to more than one may have.
fn check_growth(state: &ControlState, planned: &Planned) -> Result<(), String> {
    let fleet = state.fleet();
    let of_cameras = |plan: &SitePlan| plan.resolved.site.cameras.len();
    let mut sites = fleet.sites().len();
    let mut held: usize = fleet.sites().values().map(|site| site.held.len()).sum();
    let mut settings: usize = fleet.sites().values().map(|site| of_cameras(&site.plan)).sum();
    for change in planned.sites() {
        let (before, edits) = (fleet.site(&change.site), &change.cameras.held);
        sites = sites + usize::from(change.plan.is_some()) - usize::from(before.is_some());
        held += edits.iter().filter(|edit| edit.after.is_some()).count();
        held -= edits.iter().filter(|edit| edit.before.is_some()).count();
        settings += change.plan.as_ref().map_or(0, of_cameras);
        settings -= before.map_or(0, |site| of_cameras(&site.plan));
    }
    check_count("sites", sites, SITES_MAX)?;
    check_count("cameras that wait for their sites", held, CAMERAS_MAX)?;
    check_count("cameras with settings of their own", settings, CAMERAS_MAX)
}

fn check_count(what: &str, count: usize, most: usize) -> Result<(), String> {
    if count > most {
        return Err(format!("the fleet would have {count} {what}, but at most {most} are allowed"));
    }
    Ok(())
}

/// All other limits hold for a combination if they hold for its parts.
fn check_combined(plan: &SitePlan, place: &str, draft: &mut Draft) {
    let (count, most) = (plan.resolved.site.cameras.len(), catalog::CAMERAS_MAX);
    if count > most {
        draft
            .errors
            .add(place, format_args!("cameras: {count} have settings, but at most {most} are allowed"));
    }
}

impl Planner<'_> {
    /// Returns the profiles whose sites are to be looked at: those that are named or removed, before and after.
    fn profiles(&mut self, state: &ControlState) -> Result<Vec<Profile>, String> {
        let mut named: Vec<Profile> = Vec::new();
        for profile in &self.asked.fleet.profiles {
            let (name, errors) = (profile.name.clone(), &mut self.draft.errors);
            let place = format!("profile {}", excerpt(&name));
            if name.is_empty() || excerpt(&name) != name {
                errors.add(&place, "name must have 1 to 200 bytes and no control characters");
            } else if named.iter().any(|other| other.name == name) {
                errors.add(&place, "it is described twice");
            }
            let labels = checked_labels(&profile.labels, &Labels::new(), &place, errors);
            let stored = state.fleet().profiles().iter().find(|stored| stored.name == name);
            named.push(Profile {
                name,
                labels,
                settings: checked(&profile.settings, stored.map(|stored| &stored.settings), &place, errors),
            });
        }
        self.named = Vec::from_iter(named.iter().map(|Profile { name, labels, settings }| Profile {
            name: name.clone(),
            labels: labels.clone(),
            settings: Settings { hub: settings.hub, ..Settings::default() },
        }));
        let (mut touched, mut in_order) = (named.clone(), named.iter().cloned());
        // The named ones take the places of their predecessors, in their new order.
        for profile in state.fleet().profiles() {
            if self.asked.prune || named.iter().any(|other| other.name == profile.name) {
                touched.push(profile.clone());
                self.profiles.extend(in_order.next());
            } else {
                self.draft.notes.add("these profiles aren't described, and stay", &profile.name);
                self.profiles.push(profile.clone());
            }
        }
        self.profiles.extend(in_order);
        check_count("profiles", self.profiles.len(), PROFILES_MAX)?;
        let bytes = serde_json::to_vec(&self.profiles).map_or(0, |json| json.len());
        check_count("bytes of profiles", bytes, PROFILES_BYTES_MAX)?;
        let default_rule = default_age::take(&mut self.profiles, state, self.asked);
        if self.only.is_empty() {
            self.draft.set_profiles(&self.profiles, default_rule);
        }
        Ok(touched)
    }

    /// What the description itself states of the hub's retention for a site.
    fn described_retention(&self, stated: SitePlan, labels: &Labels) -> RetentionRule {
        stated.resolved_with(&self.named, labels).resolved.hub
    }

    fn is_chosen(&self, labels: &Labels) -> bool {
        self.only.iter().all(|(name, value)| labels.get(name) == Some(value))
    }

    /// Returns whether `only` has chosen it. The others are checked as well, so that the next wave brings no surprise.
    fn described(&mut self, site: &Present, asked: &FleetSite, place: &str) -> bool {
        let mut labels = checked_labels(&asked.labels, &site.labels, place, &mut self.draft.errors);
        let partner = partners::checked(&site.id, asked.partner.as_ref(), place, &mut self.draft.errors);
        let own = Settings {
            partner,
            ..checked(&asked.settings, Some(&site.settings()), place, &mut self.draft.errors)
        };
        let camera_networks = asked.camera_networks.as_deref().and_then(|networks| {
            let read = CameraNetworks::read(networks);
            read.map_err(|why| self.draft.errors.add(place, format_args!("camera_networks: {why}"))).ok()
        });
        let unstated: Vec<_> =
            site.labels.iter().filter(|(name, _)| !self.asked.prune && !labels.contains_key(*name)).collect();
        labels.extend(unstated.iter().map(|&(name, value)| (name.clone(), value.clone())));
        if labels.len() > LABELS_MAX {
            let what = format!("labels: with those that it has, there are more than {LABELS_MAX}");
            self.draft.errors.add(place, what);
        }
        let is_chosen = self.is_chosen(&labels);
        if site.is_out_of_service() {
            self.draft.notes.add("these sites are out of service, and stay as they are", &site.id);
            return is_chosen;
        }
        let cameras = self.cameras(site, asked, place, is_chosen);
        if !is_chosen {
            return false;
        }
        for (name, _) in unstated {
            self.draft
                .notes
                .add("these labels aren't described, and stay", format_args!("{} {name}", site.id));
        }
        let stated = SitePlan { ignore_profiles: asked.ignore_profiles, own, ..SitePlan::default() };
        let mut plan = stated.resolved_with(&self.profiles, &labels);
        let explained = site.explained();
        let is_as_exported = site.exists()
            && plan.ignore_profiles == explained.ignore_profiles
            && keys(&plan.own) == keys(&explained.own)
            && keys(&plan.resolved) == keys(&explained.resolved);
        let target = if is_as_exported {
            streams::check(site, &plan, &cameras, &mut self.draft.errors);
            Target::new(site, Some(site.plan()))
        } else {
            let described = self.described_retention(plan.clone(), &labels);
            if !self.asked.prune {
                let (stated, own) = (keys(&plan.own), plan.own.over(&site.plan().own));
                for key in keys(&own).into_keys().filter(|key| !stated.contains_key(key)) {
                    let name = format!("{} {key}", site.id);
                    self.draft.notes.add("these settings of single sites aren't described, and stay", name);
                }
                plan = SitePlan { own, ..plan }.resolved_with(&self.profiles, &labels);
            }
            check_combined(&plan, place, &mut self.draft);
            streams::check(site, &plan, &cameras, &mut self.draft.errors);
            Target::with_retention(site, Some(plan), described)
        };
        self.draft.set_site(site, Target { labels, cameras, camera_networks, ..target });
        true
    }

    fn cameras(&mut self, site: &Present, asked: &FleetSite, place: &str, is_chosen: bool) -> CameraChanges {
        let Draft { notes, errors, .. } = &mut self.draft;
        if asked.cameras.len() > catalog::CAMERAS_MAX {
            errors.add(place, catalog::Rejection::TooManyCameras(catalog::CAMERAS_MAX));
            return CameraChanges::default();
        }
        let author = Author { dry_run: self.author.dry_run || !is_chosen, ..self.author.clone() };
        let (mut planner, mut described) =
            (CameraPlanner::new(site, &self.keyring, &author), BTreeSet::new());
        for camera in &asked.cameras {
            let id = &camera.id;
            if !described.insert(id) {
                errors.add(place, format_args!("camera `{}`: it is described twice", excerpt(id)));
            } else if site.has_in_file(id) {
                notes.add(
                    "the site's own site.toml defines these cameras, and wins",
                    format_args!("{}/{id}", site.id),
                );
            } else if let Err(why) = planner.describe(camera, self.asked.prune) {
                errors.add(place, why);
            }
        }
        if !is_chosen {
            return CameraChanges::default();
        }
        let others: Vec<_> = planner.present.keys().filter(|id| !described.contains(id)).cloned().collect();
        for id in others {
            if self.asked.prune {
                planner.set(&id, None);
            } else {
                notes.add("these cameras aren't described, and stay", format_args!("{}/{id}", site.id));
            }
        }
        planner.finish().map_err(|why| errors.add(place, why)).unwrap_or_default()
    }

    /// Returns whether `only` has chosen it.
    fn undescribed(&mut self, site: &Present, touched: &[Profile]) -> bool {
        if !self.is_chosen(&site.labels) {
            return false;
        }
        if self.asked.prune && !site.has_joined() {
            let mut planner = CameraPlanner::new(site, &self.keyring, self.author);
            site.cameras().keys().for_each(|id| planner.set(id, None));
            // Only additions and the queue of a catalog can fail.
            let cameras = planner.finish().unwrap_or_default();
            // A site that has a join command may still come.
            let (labels, camera_networks) = (Labels::new(), (!site.is_invited()).then(Vec::new));
            let target = Target::with_retention(site, None, RetentionRule::default());
            self.draft.set_site(site, Target { labels, cameras, camera_networks, ..target });
            return true;
        }
        let kind = match self.asked.prune {
            true => {
                "these sites aren't described, but only `holdfast site remove` takes a site out of service"
            }
            false => "these sites aren't described, and stay",
        };
        self.draft.notes.add(kind, &site.id);
        let plan = site.plan();
        if !plan.ignore_profiles && touched.iter().any(|profile| profile.matches(&site.labels)) {
            let plan = plan.resolved_with(&self.profiles, &site.labels);
            check_combined(&plan, &format!("site {}", site.id), &mut self.draft);
            streams::check(site, &plan, &CameraChanges::default(), &mut self.draft.errors);
            let described = self.described_retention(SitePlan::default(), &site.labels);
            self.draft.set_site(site, Target::with_retention(site, Some(plan), described));
        }
        true
    }
}
