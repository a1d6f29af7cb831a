//! Changes of the fleet. They are made on a copy of the state, since one may touch many sites and fail at the last.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::AccountCommand;
use catalog::settings::SettingsReport;
use catalog::{CameraEdit, MirrorCommand, Rejection};
use wire::UnixMicros;

use crate::control::fleet::{
    CameraChanges, DEFAULT_PRIORITY, FleetCommand, FleetRefusal, HELD_PASSWORD_MARK, Labels, PlannedSite,
    Profile, ReplacedSite, Revision, RevisionPart, SiteChange, SitePlan,
};
use crate::control::refusal::CommandRefusal;
use crate::control::retention::{RetentionRule, SiteRules};
use crate::control::state::ControlState;
use crate::ids::SiteId;

type Done = Result<(), CommandRefusal>;

impl ControlState {
    pub(super) fn apply_fleet_command(&mut self, now: UnixMicros, command: &FleetCommand) -> Done {
        let mut next = self.clone();
        match command {
            FleetCommand::Change(part) => next.change_fleet(now, part),
            FleetCommand::Release { site, cameras } => next.release_cameras(site, cameras),
            FleetCommand::Report { site, report } => next.record_settings_report(site, report),
        }?;
        *self = next;
        Ok(())
    }

    /// The hub's retention for the site as a whole: its rule, or the one that it gets when it joins.
    pub fn site_rule(&self, site: &SiteId) -> RetentionRule {
        let rule = match self.site(site) {
            Some(_) => self.retention_rules.sites.get(site).map(|rules| rules.site),
            None => self.fleet.site(site).map(|planned| planned.plan.resolved.hub),
        };
        rule.unwrap_or_default()
    }

    pub(super) fn set_site_rule(&mut self, site: &SiteId, rule: RetentionRule) {
        if self.site(site).is_none() || self.site_rule(site) == rule {
            return;
        }
        let sites = &mut Arc::make_mut(&mut self.retention_rules).sites;
        let rules = Arc::make_mut(sites.entry(site.clone()).or_default());
        rules.site = rule;
        if *rules == SiteRules::default() {
            sites.remove(site);
        }
    }

    /// The sites whose planned limit on the age at the hub is a [copy](crate::control::fleet::FleetRecord::copied_default_age).
    pub fn sites_with_copied_default(&self) -> Vec<SiteId> {
        let Some(copied) = self.fleet.copied_default_age() else { return Vec::new() };
        let no_labels = Labels::new();
        let has_copy = |site: &SiteId, plan: &SitePlan| {
            let labels = self.accounts.labels(site).unwrap_or(&no_labels);
            let limiting = self.fleet.profiles().iter().filter(|profile| profile.settings.hub.age.is_some());
            !plan.ignore_profiles
                && plan.own.hub.age.is_none()
                && plan.resolved.hub.age == Some(copied)
                && limiting.filter(|profile| profile.matches(labels)).count() == 1
        };
        let sites = self.fleet.sites().iter().filter(|(site, planned)| has_copy(site, &planned.plan));
        sites.map(|(site, _)| site.clone()).collect()
    }

    /// Lets those sites inherit the hub's default. A rule that was changed since it was copied stays. Returns whether there was a
    /// profile to copy from.
    pub(super) fn drop_copied_default(&mut self) -> bool {
        let Some(copied) = self.fleet.copied_default_age() else { return false };
        for site in self.sites_with_copied_default() {
            let rule = self.site_rule(&site);
            self.set_site_rule(&site, RetentionRule { age: rule.age.filter(|age| *age != copied), ..rule });
            self.planned_mut(&site).plan.resolved.hub.age = None;
        }
        let profiles = Arc::make_mut(&mut Arc::make_mut(&mut self.fleet).profiles);
        if let Some(at) = Profile::position_of_default(profiles) {
            profiles[at].settings.hub.age = None;
        }
        true
    }

    fn record_settings_report(&mut self, site: &SiteId, report: &SettingsReport) -> Done {
        self.active_site(site)?;
        if self.fleet.report(site) == Some(report) {
            return Err(CommandRefusal::NoChange);
        }
        let reports = Arc::make_mut(&mut Arc::make_mut(&mut self.fleet).reports);
        reports.insert(site.clone(), Arc::new(report.clone()));
        Ok(())
    }

    fn change_fleet(&mut self, now: UnixMicros, part: &RevisionPart) -> Done {
        let RevisionPart {
            number,
            id,
            by,
            message,
            is_last,
            key,
            profiles,
            sites,
            history_bytes_max,
            default_rule,
        } = part;
        let fleet = Arc::make_mut(&mut self.fleet);
        let latest = fleet.revision();
        let is_continued =
            |begun: &mut Arc<Revision>| (begun.number, begun.id) == (*number, *id) && !begun.is_complete;
        let mut revision = match fleet.history.back_mut().is_some_and(is_continued) {
            true => fleet.history.pop_back().map(Arc::unwrap_or_clone),
            false => (latest.checked_add(1) == Some(*number)).then(|| Revision {
                number: *number,
                id: *id,
                by: by.clone(),
                at: now,
                message: message.clone(),
                is_complete: false,
                profiles: None,
                sites: BTreeMap::new(),
                default_rule: None,
            }),
        }
        .ok_or(FleetRefusal::Changed(latest))?;
        revision.is_complete = *is_last;
        fleet.key = fleet.key.or(*key);
        if let Some(profiles) = profiles {
            let replaced = std::mem::replace(&mut fleet.profiles, Arc::new(profiles.clone()));
            revision.profiles.get_or_insert(replaced);
        }
        if let Some(rule) = default_rule {
            let replaced = std::mem::replace(&mut Arc::make_mut(&mut self.retention_rules).default, *rule);
            revision.default_rule.get_or_insert(replaced);
        }
        for change in sites {
            let replaced = self.replaced_by(change, history_bytes_max.is_some());
            self.change_planned_site(now, change)?;
            revision.sites.entry(change.site.clone()).or_insert(Arc::new(replaced));
        }
        let history = &mut Arc::make_mut(&mut self.fleet).history;
        history.push_back(Arc::new(revision));
        Revision::trim(history, *history_bytes_max);
        Ok(())
    }

    fn replaced_by(&self, change: &SiteChange, is_short: bool) -> ReplacedSite {
        let (site, planned) = (&change.site, self.fleet.site(&change.site));
        let fingerprint =
            |edit: &CameraEdit| Some((edit.camera.clone(), planned?.fingerprints.get(&edit.camera)?.clone()));
        let password = |edit: &CameraEdit| {
            Some((edit.camera.clone(), edit.replaced_password().filter(|_| is_short)?.clone()))
        };
        let passwords: BTreeMap<_, _> = change.cameras.edits().filter_map(password).collect();
        let others = change.cameras.edits().filter(|edit| !passwords.contains_key(&edit.camera));
        let plan = planned.map(|planned| &planned.plan);
        let is_plan_kept = is_short && plan.is_some() && plan == change.plan.as_ref();
        ReplacedSite {
            plan: plan.filter(|_| !is_plan_kept).cloned(),
            is_plan_kept,
            labels: change.labels.as_ref().map(|_| self.accounts.labels(site).cloned().unwrap_or_default()),
            rule: change.rule.map(|_| self.site_rule(site)),
            camera_networks: change.camera_networks.as_ref().map(|_| self.joins.networks_of(site).to_vec()),
            cameras: others.map(|edit| (edit.camera.clone(), edit.before.clone())).collect(),
            passwords,
            fingerprints: change.cameras.edits().filter_map(fingerprint).collect(),
        }
    }

    fn change_planned_site(&mut self, now: UnixMicros, change: &SiteChange) -> Done {
        let SiteChange { site, plan, labels, rule, cameras, camera_networks } = change;
        if let Some(labels) = labels
            && self.accounts.labels(site).map_or(!labels.is_empty(), |present| present != labels)
        {
            let command = AccountCommand::SetLabels { site: site.clone(), labels: labels.clone() };
            Arc::make_mut(&mut self.accounts).apply(now, &command)?;
        }
        if let Some(rule) = rule {
            self.set_site_rule(site, *rule);
        }
        if let Some(networks) = camera_networks {
            let all = &mut Arc::make_mut(&mut self.joins).camera_networks;
            match networks.is_empty() {
                true => all.remove(site),
                false => all.insert(site.clone(), networks.clone()),
            };
        }
        self.change_cameras(site, cameras)?;
        if plan.is_none() && self.site(site).is_none() {
            Arc::make_mut(&mut Arc::make_mut(&mut self.fleet).sites).remove(site);
            return Ok(());
        }
        let (plan, planned) = (plan.clone().unwrap_or_default(), self.planned_mut(site));
        if planned.plan.resolved.site != plan.resolved.site {
            planned.revise_settings(now);
        }
        let priority = plan.resolved.priority;
        let uplink = plan.resolved.uplink();
        let before = std::mem::replace(&mut planned.plan, plan);
        if let Some(known) = self.sites.get_mut(site).filter(|_| before.resolved.priority != priority) {
            Arc::make_mut(known).spec.priority = priority.unwrap_or(DEFAULT_PRIORITY);
        }
        // It applies at once, so that an operator can correct the rate while the recorder is dead.
        if let Some(rate) = uplink.filter(|_| before.resolved.uplink() != uplink)
            && let Some(known) = self.sites.get_mut(site)
        {
            Arc::make_mut(known).spec.uplink = rate;
        }
        Ok(())
    }

    fn change_cameras(&mut self, site: &SiteId, changes: &CameraChanges) -> Done {
        let refuse = |why| FleetRefusal::Cameras { site: site.clone(), why };
        for change in &changes.queued {
            self.active_site(site)?;
            let mirror = Arc::make_mut(&mut self.camera_catalogs).entry(site.clone()).or_default();
            Arc::make_mut(mirror).apply(&MirrorCommand::Submit(change.clone())).map_err(refuse)?;
        }
        let mirror = self.camera_catalogs.get(site).cloned().unwrap_or_default();
        let planned = self.planned_mut(site);
        planned.queued.retain(|id| mirror.waiting.iter().any(|change| change.id == *id));
        planned.queued.extend(changes.queued.iter().map(|change| change.id));
        for CameraEdit { camera, before, after } in &changes.held {
            if planned.held.remove(camera) != *before {
                return Err(refuse(Rejection::Conflict(camera.clone())).into());
            }
            planned.held.extend(after.clone().map(|after| (camera.clone(), after)));
        }
        for edit in changes.edits().filter(|edit| edit.after.is_none()) {
            planned.fingerprints.remove(&edit.camera);
        }
        planned.fingerprints.extend(changes.fingerprints.clone());
        Ok(())
    }

    /// From now on the hub can't read the passwords of these cameras, nor their earlier ones in the history.
    fn release_cameras(&mut self, site: &SiteId, cameras: &CameraChanges) -> Done {
        self.active_site(site)?;
        self.change_cameras(site, cameras)?;
        let history = Arc::make_mut(&mut self.fleet).history.iter_mut();
        let has_cameras = |site: &Arc<ReplacedSite>| {
            site.cameras.values().any(Option::is_some) || !site.passwords.is_empty()
        };
        for revision in history.filter(|revision| revision.sites.get(site).is_some_and(has_cameras)) {
            let Some(replaced) = Arc::make_mut(revision).sites.get_mut(site).map(Arc::make_mut) else {
                continue;
            };
            let logins = replaced.cameras.values_mut().flatten().filter_map(|camera| camera.login.as_mut());
            for password in logins.map(|login| &mut login.password).chain(replaced.passwords.values_mut()) {
                if password.0.starts_with(HELD_PASSWORD_MARK) {
                    password.0.truncate(HELD_PASSWORD_MARK.len());
                }
            }
        }
        Ok(())
    }

    pub(super) fn planned_mut(&mut self, site: &SiteId) -> &mut PlannedSite {
        let sites = Arc::make_mut(&mut Arc::make_mut(&mut self.fleet).sites);
        Arc::make_mut(sites.entry(site.clone()).or_default())
    }
}
