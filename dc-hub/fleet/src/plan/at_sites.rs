//! What sites will really make of a new retention and of new hours, and from when. Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use api::status::{AppliedRetention, human};
use catalog::SiteHours;
use catalog::keep::SiteKeep;
use catalog::settings::SiteSettings;
use custody::retention::at_sites::Knowledge;
use custody::retention::kept_longer::days;
use wire::SiteId;

use super::draft::Planned;
use super::findings::Notes;
use super::present::Present;
use super::unrecorded::takes_hours;

/// `new_floor` is that of the sites that haven't joined.
pub(super) fn notes(planned: &Planned, known: &Knowledge, new_floor: Duration) -> Notes {
    let (state, none, mut notes) = (known.state, SiteSettings::default(), Notes::default());
    for change in planned.sites() {
        let (site, id) = (Present::of(state, &change.site), &change.site);
        let before = state.fleet().site_settings(id).map_or(&none, |(_, settings)| settings);
        let after = change.plan.as_ref().map_or(&none, |plan| &plan.resolved.site);
        note_hours(before, after, id.as_str(), &mut notes);
        let applied = known.links.get(id).and_then(|link| link.outlook.retention.as_ref());
        let ([was, is], hours) = ([before, after].map(SiteKeep::of), SiteHours::of(after));
        if site.has_joined() && (was.keeps_more_than(&is) || takes_hours(state, change)) {
            let when = match applied {
                Some(applied) => {
                    human::duration(state.shorten_after().max(Duration::from_secs(applied.delay_s)))
                }
                None => "their own delay, which is usually a day".to_owned(),
            };
            notes.add(
                format!("these sites keep and record what they do now, and apply the change after {when}"),
                id,
            );
        }
        let named =
            applied.iter().flat_map(|applied| &applied.limits).filter_map(|limit| limit.camera.as_ref());
        let cameras: BTreeSet<_> =
            is.cameras.keys().chain(named).map(|camera| Some(camera.as_str())).chain([None]).collect();
        for camera in cameras {
            let [old, new] = [&was, &is].map(|keep| camera.map_or(keep.others, |id| keep.of_camera(id)).days);
            let Some(asked) =
                new.filter(|_| old != new).map(|days| Duration::from_secs_f64(f64::from(days) * 86_400.0))
            else {
                continue;
            };
            let note = match applied {
                Some(applied) => other_limit(applied, (id, camera), asked),
                None if site.has_joined() => {
                    Some("these haven't said whether their site.toml allows the new limit".to_owned())
                }
                None => (asked < new_floor).then(|| {
                    instead(new_floor, asked, "vault.site_keep_days_min in hub.toml when they join")
                }),
            };
            note.into_iter().for_each(|note| {
                notes.add(note, camera.map_or_else(|| id.to_string(), |camera| format!("{id}/{camera}")))
            });
        }
        let in_file = site.mirror.iter().flat_map(|mirror| mirror.catalog.in_file.keys());
        for camera in in_file.filter(|camera| SiteHours::of(before).records_more_of(Some(camera), &hours)) {
            notes.add(
                "site.toml defines these cameras, so the hub's hours don't apply to them",
                format_args!("{id}/{camera}"),
            );
        }
    }
    for profile in planned.parts.iter().flat_map(|part| part.profiles.iter().flatten()) {
        let before = state.fleet().profiles().iter().find(|stored| stored.name == profile.name);
        let before = before.map_or(&none, |stored| &stored.settings.site);
        note_hours(before, &profile.settings.site, &format!("profile {}", profile.name), &mut notes);
    }
    notes
}

/// Says how much of the week the changed hours of a site or profile record, and what may be a slip in them.
fn note_hours(before: &SiteSettings, after: &SiteSettings, owner: &str, notes: &mut Notes) {
    let [old, new] = [before, after].map(SiteHours::of);
    let with_own_hours =
        before.cameras.iter().chain(&after.cameras).filter(|(_, camera)| camera.hours.is_some());
    let cameras: BTreeSet<_> = with_own_hours.map(|(id, _)| Some(id.as_str())).chain([None]).collect();
    for camera in cameras.into_iter().filter(|camera| old.of_camera(*camera) != new.of_camera(*camera)) {
        let Some(written) = new.written(camera) else { continue };
        let name = camera.map_or_else(|| owner.to_owned(), |camera| format!("{owner}/{camera}"));
        notes.add(format!("each of these records {}", written.hours.share_of_week()), &name);
        for doubt in written.doubts {
            notes.add(format!("the key `hours` {doubt}"), &name);
        }
    }
}

fn other_limit(
    applied: &AppliedRetention,
    (site, camera): (&SiteId, Option<&str>),
    asked: Duration,
) -> Option<String> {
    let kept = applied.age_with(site.as_str(), camera, Some(asked))?;
    let key = if applied.in_file(site.as_str(), camera).is_some() {
        "keep_days_max"
    } else {
        "fleet.keep_days_min"
    };
    // Sites report whole seconds.
    (kept.as_secs() != asked.as_secs())
        .then(|| instead(kept, asked, &format!("{key} in their own site.toml")))
}

fn instead(kept: Duration, asked: Duration, key: &str) -> String {
    format!("these will keep {} instead of {}, because of {key}", days(kept), days(asked))
}
