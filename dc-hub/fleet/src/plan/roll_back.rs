//! Plans the way back to an earlier revision. Pure.

use std::collections::BTreeMap;

use decide::SiteId;
use decide::control::ControlState;
use decide::control::fleet::{ReplacedSite, Revision};
use decide::control::retention::RetentionRule;

use super::cameras::{Author, CameraPlanner};
use super::draft::{Draft, Planned, Target};
use super::partners;
use super::passwords::Keyring;
use super::present::Present;

/// Restores what the revisions after `to` have replaced. What they didn't touch stays as it is.
pub(super) fn plan(state: &ControlState, to: Option<u64>, author: &Author) -> Result<Planned, String> {
    let (history, latest) = (state.fleet().history(), state.fleet().revision());
    let oldest = history.front().ok_or("the fleet has no revision that could be rolled back")?.number - 1;
    let to = to.unwrap_or(latest - 1);
    if !(oldest..=latest).contains(&to) {
        return Err(format!("to: the history reaches from revision {oldest} to {latest}, not to {to}"));
    }
    let undone: Vec<&Revision> =
        history.iter().filter(|later| later.number > to).map(AsRef::as_ref).collect();
    let mut draft = Draft::new(state, author);
    let keyring = Keyring::new(draft.key());
    let profiles = undone.iter().find_map(|revision| revision.profiles.as_deref());
    let default_rule = undone.iter().find_map(|revision| revision.default_rule);
    // No revision changes the default limit on the size.
    let default_rule =
        default_rule.map(|earlier| RetentionRule { age: earlier.age, ..state.retention_rules().default });
    draft.set_profiles(profiles.map_or(state.fleet().profiles(), Vec::as_slice), default_rule);
    for (id, mut earlier) in earliest(&undone) {
        let (site, place) = (Present::of(state, id), format!("site {id}"));
        if site.is_out_of_service() {
            draft.notes.add("these sites are out of service, and stay as they are", id);
            continue;
        }
        let withdraws_rejected = !earlier.cameras.is_empty() || !earlier.passwords.is_empty();
        let mut planner = CameraPlanner::new(&site, &keyring, author);
        for (camera, password) in earlier.passwords {
            // A camera that has lost its login since, or is gone, has no use for its password.
            let later = earlier
                .cameras
                .get(&camera)
                .cloned()
                .unwrap_or_else(|| planner.present.get(&camera).cloned());
            if let Some(mut settings) = later
                && let Some(login) = &mut settings.login
            {
                login.password = password;
                earlier.cameras.insert(camera, Some(settings));
            }
        }
        for (camera, settings) in earlier.cameras {
            let name = format!("{id}/{camera}");
            match settings {
                None => planner.set(&camera, None),
                Some(_) if site.has_in_file(&camera) => {
                    draft.notes.add("the site's own site.toml defines these cameras, and wins", name);
                }
                Some(settings) => match planner.restore(&camera, settings, earlier.fingerprints.get(&camera)) {
                    Ok(true) => {}
                    Ok(false) => draft.notes.add(
                        "the hub no longer has the earlier passwords of these cameras, so apply a description with them",
                        name,
                    ),
                    Err(why) => draft.errors.add(&place, why),
                },
            }
        }
        let target = Target {
            plan: if earlier.is_plan_kept {
                site.planned.map(|planned| planned.plan.clone())
            } else {
                earlier.plan
            },
            labels: earlier.labels.unwrap_or_else(|| site.labels.clone()),
            rule: earlier.rule.unwrap_or_else(|| state.site_rule(id)),
            cameras: planner.finish().map_err(|why| draft.errors.add(&place, why)).unwrap_or_default(),
            camera_networks: earlier.camera_networks,
            withdraws_rejected,
        };
        draft.set_site(&site, target);
    }
    let planned = draft.finish(&format!("roll-back to revision {to}: "))?;
    partners::check_counts(state, &planned)?;
    Ok(planned)
}

/// Each part of each site as it was before the first of these revisions that changed it. Its `passwords` are earlier than its `cameras`.
fn earliest<'a>(revisions: &[&'a Revision]) -> BTreeMap<&'a SiteId, ReplacedSite> {
    let mut sites = BTreeMap::<_, ReplacedSite>::new();
    for (id, replaced) in revisions.iter().rev().flat_map(|revision| &revision.sites) {
        let site =
            sites.entry(id).or_insert_with(|| ReplacedSite { is_plan_kept: true, ..ReplacedSite::default() });
        if !replaced.is_plan_kept {
            (site.plan, site.is_plan_kept) = (replaced.plan.clone(), false);
        }
        site.labels = replaced.labels.clone().or(site.labels.take());
        site.camera_networks = replaced.camera_networks.clone().or(site.camera_networks.take());
        site.rule = replaced.rule.or(site.rule);
        site.cameras.extend(replaced.cameras.clone());
        site.passwords.retain(|camera, _| !replaced.cameras.contains_key(camera));
        site.passwords.extend(replaced.passwords.clone());
        site.fingerprints.extend(replaced.fingerprints.clone());
    }
    sites
}
