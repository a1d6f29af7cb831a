//! A plan in the making: what it says to people, and what it writes to the control log.

use std::collections::BTreeSet;

use api::fleet::{ChangeAction, FleetChange, FleetPlan, FleetProfile};
use api::status::human;
use catalog::CameraEdit;
use catalog::settings::ExceptionReason;
use decide::control::ControlState;
use decide::control::fleet::HISTORY_BYTES_MAX;
use decide::control::fleet::{
    CameraChanges, FleetKey, Labels, Profile, RevisionPart, Settings, SiteChange, SitePlan,
};
use decide::control::retention::RetentionRule;
use recorder::recording::camera::AddressRange;

use super::cameras::Author;
use super::default_age;
use super::findings::{Errors, Notes};
use super::present::Present;
use super::settings::{Keys, camera_keys, keys, label_keys, network_keys};

/// The plan knows neither the addresses behind host names, nor those in `site.toml`.
const NARROWED: &str =
    "camera_networks allows less than before, so a standby can't record any camera that lies outside it now";

/// A follower has to take an entry within one heartbeat of the log. A site that needs more has an entry to itself.
pub(super) const PART_BYTES_MAX: usize = 64 << 10;

pub(super) struct Draft<'a> {
    state: &'a ControlState,
    author: &'a Author,
    pub(super) notes: Notes,
    pub(super) errors: Errors,
    changes: Vec<FleetChange>,
    profiles: Option<Vec<Profile>>,
    /// The hub's default retention, if the plan states it.
    default_rule: Option<RetentionRule>,
    sites: Vec<SiteChange>,
    /// The cameras with settings of their own, of all sites that were set.
    pub(super) cameras_with_settings: usize,
}

/// A site as it is to be.
pub(super) struct Target {
    /// `None`: the fleet says nothing about it.
    pub(super) plan: Option<SitePlan>,
    pub(super) labels: Labels,
    /// The hub's retention.
    pub(super) rule: RetentionRule,
    pub(super) cameras: CameraChanges,
    /// `None` leaves them as they are.
    pub(super) camera_networks: Option<Vec<String>>,
    /// A change of cameras that the site has rejected is no longer wanted.
    pub(super) withdraws_rejected: bool,
}

pub(super) struct Planned {
    /// Without the footage that it deletes.
    pub(super) plan: FleetPlan,
    /// Empty if nothing changes.
    pub(super) parts: Vec<RevisionPart>,
}

impl Target {
    /// It leaves the hub's retention as it is.
    pub(super) fn new(site: &Present, plan: Option<SitePlan>) -> Self {
        let (labels, rule, cameras) = (site.labels.clone(), site.settings().hub, CameraChanges::default());
        Self { plan, labels, rule, cameras, camera_networks: None, withdraws_rejected: false }
    }

    /// The hub's retention follows the plan. `described` is what the description itself states of it for this site.
    pub(super) fn with_retention(site: &Present, plan: Option<SitePlan>, described: RetentionRule) -> Self {
        let (present, before) = (site.settings().hub, site.plan().resolved.hub);
        let after = plan.as_ref().map(|plan| plan.resolved.hub).unwrap_or_default();
        let rule = RetentionRule {
            age: next_limit(present.age, (before.age, after.age), described.age),
            bytes: next_limit(present.bytes, (before.bytes, after.bytes), described.bytes),
        };
        Self { rule, ..Self::new(site, plan) }
    }
}

/// A limit that was changed through `/retention` stays, unless the fleet's is a new one or the description states it again.
fn next_limit<T: PartialEq>(
    present: Option<T>,
    (before, after): (Option<T>, Option<T>),
    described: Option<T>,
) -> Option<T> {
    let is_asked_for = after.is_some() && (after != before || after == described);
    if present == before || is_asked_for { after } else { present }
}

impl Planned {
    pub(super) fn sites(&self) -> impl Iterator<Item = &SiteChange> {
        self.parts.iter().flat_map(|part| &part.sites)
    }
}

impl<'a> Draft<'a> {
    pub(super) fn new(state: &'a ControlState, author: &'a Author) -> Self {
        let (notes, errors) = Default::default();
        Self {
            state,
            author,
            notes,
            errors,
            changes: Vec::new(),
            profiles: None,
            default_rule: None,
            sites: Vec::new(),
            cameras_with_settings: 0,
        }
    }

    pub(super) fn key(&self) -> FleetKey {
        self.state.fleet().key().unwrap_or(self.author.spare_key)
    }

    /// Call it before any site is set.
    pub(super) fn set_profiles(&mut self, stored: &[Profile], default_rule: Option<RetentionRule>) {
        let present_default = self.state.retention_rules().default;
        let before = default_age::described(self.state.fleet().profiles(), present_default);
        let after = default_age::described(stored, default_rule.unwrap_or(present_default));
        self.list_profiles(&before, &after);
        let loses_profile =
            Profile::position_of_default(&before).is_some() && Profile::position_of_default(&after).is_none();
        if loses_profile && default_rule.is_none() && present_default.age.is_some() {
            let note = "the hub's default retention stays until `holdfast retention unset --default`, also without this profile";
            self.notes.add(note, FleetProfile::EVERYWHERE);
        }
        self.profiles = (self.state.fleet().profiles() != stored).then(|| stored.to_vec());
        self.default_rule = default_rule;
    }

    fn list_profiles(&mut self, before: &[Profile], after: &[Profile]) {
        let subject = |name: &str| FleetChange { profile: Some(name.to_owned()), ..line() };
        let named = |all: &[Profile], name: &str| all.iter().position(|profile| profile.name == name);
        let stated = |profile: &Profile| -> Keys {
            label_keys(&profile.labels).into_iter().chain(keys(&profile.settings)).collect()
        };
        let place = |all: &[Profile], others: &[Profile], name: &str| {
            all.iter().filter(|one| named(others, &one.name).is_some()).position(|one| one.name == name)
        };
        let order = |all: &[Profile], others: &[Profile]| -> Vec<String> {
            all.iter().filter(|one| named(others, &one.name).is_some()).map(|one| one.name.clone()).collect()
        };
        let is_reordered = order(before, after) != order(after, before);
        for Profile { name, .. } in before.iter().filter(|profile| named(after, &profile.name).is_none()) {
            self.changes.push(FleetChange { action: ChangeAction::Remove, ..subject(name) });
        }
        for profile in after {
            let (name, mut new) = (&profile.name, stated(profile));
            let earlier = named(before, name).map(|at| &before[at]);
            let mut old = earlier.map(stated).unwrap_or_default();
            if earlier.is_none() {
                self.changes.push(FleetChange { action: ChangeAction::Add, ..subject(name) });
            } else if is_reordered {
                let key = |at: usize| ("position".to_owned(), (at + 1).to_string());
                old.extend(place(before, after, name).map(key));
                new.extend(place(after, before, name).map(key));
            }
            self.changes.extend(differences(&subject(name), &old, &new));
        }
    }

    pub(super) fn set_site(&mut self, site: &Present, target: Target) {
        let Target { plan, labels, rule, cameras, camera_networks, withdraws_rejected } = target;
        self.cameras_with_settings += plan.as_ref().map_or(0, |plan| plan.resolved.site.cameras.len());
        // The plan will be refused, and settings that are wrong may be of any size.
        if !self.errors.is_empty() {
            return;
        }
        let camera_networks = camera_networks.filter(|networks| networks != site.camera_networks());
        let (stored, before) = (site.plan(), site.settings());
        let wanted = plan.clone().unwrap_or_default();
        let comes_or_goes = !site.has_joined() && site.planned.is_some() != plan.is_some();
        let withdrawn = site.rejection().filter(|_| withdraws_rejected);
        let is_same =
            wanted == stored && labels == site.labels && rule == before.hub && camera_networks.is_none();
        if is_same && !comes_or_goes && cameras.edits().next().is_none() && withdrawn.is_none() {
            return;
        }
        let subject = FleetChange { site: Some(site.id.to_string()), ..line() };
        if comes_or_goes {
            let action = if plan.is_some() { ChangeAction::Add } else { ChangeAction::Remove };
            self.changes.push(FleetChange { action, ..subject.clone() });
        }
        let mut earlier = before.clone();
        let mut later = Settings { hub: rule, ..wanted.resolved.clone() };
        // A limit that moves between the site and the default isn't removed.
        if let Some(default) = self.default_rule {
            earlier.hub.age = earlier.hub.age.or(self.state.retention_rules().default.age);
            later.hub.age = later.hub.age.or(default.age);
        }
        let old = keys(&earlier);
        let new = keys(&later);
        // A setting that moves between a profile and the site changes nothing now, but matters for later.
        let origins = |plan: &SitePlan| -> Keys {
            let own = keys(&plan.own).into_iter().filter(|(key, _)| old.get(key) == new.get(key));
            let ignores = plan.ignore_profiles.then(|| ("ignore_profiles".to_owned(), "true".to_owned()));
            own.map(|(key, value)| (format!("own.{key}"), value)).chain(ignores).collect()
        };
        self.changes.extend(differences(&subject, &label_keys(&site.labels), &label_keys(&labels)));
        if let Some(networks) = &camera_networks {
            let before = network_keys(site.camera_networks());
            self.changes.extend(differences(&subject, &before, &network_keys(networks)));
            if site.has_joined() && !covers(networks, site.camera_networks()) {
                self.notes.add(NARROWED, site.id.to_string());
            }
        }
        let settings = differences(&subject, &old, &new);
        settings.iter().for_each(|change| self.note_setting(site, change));
        let begins_never = settings.iter().any(|change| change.after.as_deref() == Some("never"));
        if begins_never && new.get("tier").is_none_or(|tier| tier != "none") {
            self.notes.add(
                "a standby may still record the `never` streams of these sites: set tier = \"none\"",
                &site.id,
            );
        }
        self.changes.extend(settings);
        self.changes.extend(differences(&subject, &origins(&stored), &origins(&wanted)));
        let rejected = withdrawn.map(|why| ("rejected_change".to_owned(), why.to_string()));
        self.changes.extend(differences(&subject, &rejected.into_iter().collect(), &Keys::new()));
        cameras.edits().for_each(|edit| self.list_camera(&subject, edit));
        if plan.is_some() && !site.has_joined() {
            self.notes
                .add("these sites haven't joined, and get their cameras and settings when they do", &site.id);
        }
        self.sites.push(SiteChange {
            site: site.id.clone(),
            plan,
            labels: (labels != site.labels).then_some(labels),
            rule: (rule != before.hub).then_some(rule),
            cameras,
            camera_networks,
        });
    }

    fn list_camera(&mut self, site: &FleetChange, edit: &CameraEdit) {
        let subject = FleetChange { camera: Some(edit.camera.clone()), ..site.clone() };
        let [mut old, mut new] = [&edit.before, &edit.after].map(|camera| camera.as_ref().map(camera_keys));
        let (Some(before), Some(after)) = (&mut old, &mut new) else {
            let [before, after] = [old, new].map(|keys| keys.and_then(|mut keys| keys.remove("url")));
            let action = if after.is_some() { ChangeAction::Add } else { ChangeAction::Remove };
            return self.changes.push(FleetChange { action, before, after, ..subject });
        };
        let [was, is] = [&edit.before, &edit.after].map(|one| Some(&one.as_ref()?.login.as_ref()?.password));
        if was != is {
            before.extend(was.map(|_| ("password".to_owned(), "(hidden)".to_owned())));
            after.extend(is.map(|_| ("password".to_owned(), "(set anew)".to_owned())));
        }
        self.changes.extend(differences(&subject, before, after));
    }

    fn note_setting(&mut self, site: &Present, change: &FleetChange) {
        let key = change.key.as_deref().unwrap_or_default();
        let name = format!("{} {key}", site.id);
        let is_lock = |value: &Option<String>| match key.rsplit('.').next() {
            Some("tier") => value.as_deref() == Some("none"),
            Some("replicate" | "replicate_sub") => value.as_deref() == Some("never"),
            _ => false,
        };
        let exceptions = self.state.fleet().report(&site.id).into_iter().flat_map(|one| &one.exceptions);
        let reasons: Vec<_> = exceptions.filter(|one| one.key == key).map(|one| one.reason).collect();
        if reasons.contains(&ExceptionReason::InFile) {
            self.notes.add("the site's own site.toml states these keys, and wins", name);
        } else if key == "encrypt" {
            self.notes.add("a site that has begun to encrypt goes on until its site.toml says otherwise; see `holdfast encryption status`", name);
        } else if is_lock(&change.after) {
            self.notes
                .add("`never` and `tier = \"none\"` can't be undone from the hub, only at the site", name);
        } else if site.has_joined() && (is_lock(&change.before) || reasons.contains(&ExceptionReason::Locked))
        {
            self.notes.add("a site that has applied `never` or `tier = \"none\"` keeps it until its site.toml says otherwise", name);
        }
    }

    /// `cause` begins the message, such as `roll-back to revision 3: `. The error has all that is wrong, one a line.
    pub(super) fn finish(self, cause: &str) -> Result<Planned, String> {
        self.errors.check()?;
        let revision = self.state.fleet().revision();
        let (message, key) = (format!("{cause}{}", self.summary()), self.key());
        let empty = RevisionPart {
            history_bytes_max: None,
            default_rule: None,
            number: revision + 1,
            id: self.author.seed,
            by: self.author.by.clone(),
            message: message.clone(),
            is_last: false,
            key: None,
            profiles: None,
            sites: Vec::new(),
        };
        let (mut parts, mut room) = (Vec::<RevisionPart>::new(), 0);
        for site in self.sites {
            let bytes = serde_json::to_vec(&site).map_or(0, |json| json.len());
            match parts.last_mut().filter(|_| bytes <= room) {
                Some(part) => part.sites.push(site),
                None => {
                    parts.push(RevisionPart { sites: vec![site], ..empty.clone() });
                    room = PART_BYTES_MAX;
                }
            }
            room = room.saturating_sub(bytes);
        }
        // Last, so that an apply that is repeated after an interruption still finds the sites of the old profiles.
        parts
            .extend(self.profiles.map(|profiles| RevisionPart { profiles: Some(profiles), ..empty.clone() }));
        // First, so that no site inherits the earlier default in between.
        if let Some(rule) = self.default_rule.filter(|rule| *rule != self.state.retention_rules().default) {
            match parts.first_mut() {
                Some(first) => first.default_rule = Some(rule),
                None => parts.push(RevisionPart { default_rule: Some(rule), ..empty }),
            }
        }
        if self.changes.is_empty() {
            parts.clear();
        }
        parts.iter_mut().for_each(|part| part.history_bytes_max = Some(HISTORY_BYTES_MAX));
        if let Some(first) = parts.first_mut() {
            first.key = self.state.fleet().key().is_none().then_some(key);
        }
        if let Some(last) = parts.last_mut() {
            last.is_last = true;
        }
        let notes = self.notes.lines();
        let plan = FleetPlan { message, revision, changes: self.changes, notes, ..FleetPlan::default() };
        Ok(Planned { plan, parts })
    }

    fn summary(&self) -> String {
        let distinct = |of: fn(&FleetChange) -> &Option<String>| {
            self.changes.iter().flat_map(of).collect::<BTreeSet<_>>().len()
        };
        let cameras = self.sites.iter().map(|site| site.cameras.edits().count()).sum();
        let counts = [
            (distinct(|one| &one.profile), "profile"),
            (distinct(|one| &one.site), "site"),
            (cameras, "camera"),
        ];
        let counts = counts.into_iter().filter(|(count, _)| *count > 0);
        match counts.map(|(count, noun)| human::count(count, noun)).collect::<Vec<_>>().join(", ") {
            none if none.is_empty() => "no changes".to_owned(),
            counts => format!("change {counts}"),
        }
    }
}

fn line() -> FleetChange {
    let action = ChangeAction::Change;
    FleetChange { action, profile: None, site: None, camera: None, key: None, before: None, after: None }
}

fn differences(subject: &FleetChange, before: &Keys, after: &Keys) -> Vec<FleetChange> {
    let keys: BTreeSet<_> = before.keys().chain(after.keys()).collect();
    let changed = keys.into_iter().filter(|key| before.get(*key) != after.get(*key)).map(|key| {
        let (before, after) = (before.get(key).cloned(), after.get(key).cloned());
        let action = match (&before, &after) {
            (None, _) => ChangeAction::Add,
            (_, None) => ChangeAction::Remove,
            _ => ChangeAction::Change,
        };
        FleetChange { action, key: Some(key.clone()), before, after, ..subject.clone() }
    });
    changed.collect()
}

fn covers(ranges: &[String], others: &[String]) -> bool {
    let parsed =
        |all: &[String]| Vec::from_iter(all.iter().filter_map(|one| one.parse::<AddressRange>().ok()));
    let ranges = parsed(ranges);
    parsed(others).iter().all(|other| ranges.iter().any(|range| range.covers(other)))
}
