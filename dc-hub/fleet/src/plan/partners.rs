//! Plans and checks the partners of sites. Pure.

use std::collections::{BTreeMap, BTreeSet};

use catalog::settings::PartnerSettings;
use decide::SiteId;
use decide::control::fleet::{Settings, SiteChange, SitePlan};
use decide::control::{COLOCATED_HOSTS_MAX, ControlState};

use super::cameras::Author;
use super::draft::{Draft, Planned, Target};
use super::findings::{Errors, Notes};
use super::present::Present;

/// For how many sites one machine can be the partner.
pub(super) const SITES_PER_PARTNER_MAX: usize = COLOCATED_HOSTS_MAX;

/// A site whose pair a plan begins or changes.
struct Paired<'a> {
    change: &'a SiteChange,
    before: Option<&'a PartnerSettings>,
    after: &'a PartnerSettings,
}

impl Paired<'_> {
    fn is_new(&self) -> bool {
        self.before.is_none_or(|before| before.site != self.after.site)
    }
}

/// Changes nothing else about the site, whatever its profiles say by now. `None` ends the pair.
pub(super) fn plan(
    state: &ControlState,
    site: &SiteId,
    partner: Option<&PartnerSettings>,
    author: &Author,
) -> Result<Planned, String> {
    let (mut draft, site) = (Draft::new(state, author), Present::of(state, site));
    let partner = checked(&site.id, partner, &format!("site {}", site.id), &mut draft.errors);
    let stored = site.plan();
    let plan = SitePlan {
        own: Settings { partner: partner.clone(), ..stored.own },
        resolved: Settings { partner, ..stored.resolved },
        ..stored
    };
    draft.set_site(&site, Target::new(&site, Some(plan)));
    let mut planned = draft.finish(&format!("partner of {}: ", site.id))?;
    check(state, &mut planned, &BTreeSet::new())?;
    Ok(planned)
}

/// As far as that can be told without the rest of the fleet.
pub(super) fn checked(
    site: &SiteId,
    asked: Option<&PartnerSettings>,
    place: &str,
    errors: &mut Errors,
) -> Option<PartnerSettings> {
    let partner = asked?;
    if partner.site == *site {
        errors.add(place, "partner: a site can't be its own partner");
    }
    for (key, what) in partner.check() {
        errors.add(place, format_args!("{key} {what}"));
    }
    Some(partner.clone())
}

/// Checks what the plan changes against the fleet as it will be, and adds its notes. What stays as it is isn't checked
/// again, so that an export can always be applied. `described` are sites that a later apply may add.
pub(super) fn check(
    state: &ControlState,
    planned: &mut Planned,
    described: &BTreeSet<SiteId>,
) -> Result<(), String> {
    let (mut errors, mut notes) = (Errors::default(), Notes::default());
    let pruned: BTreeSet<_> = planned.sites().filter(|one| one.plan.is_none()).map(|one| &one.site).collect();
    for paired in changed(state, planned) {
        let (site, partner) =
            (Present::of(state, &paired.change.site), Present::of(state, &paired.after.site));
        let (place, name) = (format!("site {}", site.id), &partner.id);
        let will_exist =
            partner.has_joined() || described.contains(name) || (partner.exists() && !pruned.contains(name));
        if partner.is_out_of_service() {
            errors.add(
                &place,
                format_args!("partner: site {name} is out of service: see `holdfast why {name}`"),
            );
        } else if !will_exist {
            errors.add(
                &place,
                format_args!("partner: site {name} has neither joined this hub nor is it planned"),
            );
        } else if !partner.has_joined() {
            notes.add("these partners haven't joined, and record when they do", name);
        }
        let known = cameras(state, &site, paired.change);
        let was_chosen = |id: &&String| {
            paired.before.and_then(|one| one.cameras.as_ref()).is_some_and(|all| all.contains(id))
        };
        for id in paired.after.cameras.iter().flatten().filter(|id| !known.contains(*id) && !was_chosen(id)) {
            match site.mirror {
                Some(_) => errors.add(&place, format_args!("partner_cameras: the site has no camera `{id}`")),
                // Its site.toml may have it.
                None => notes
                    .add("the hub doesn't know these chosen cameras yet", format_args!("{}/{id}", site.id)),
            }
        }
        if paired.is_new() {
            notes.add(
                "a partner gets passwords only with `share_with` under [pair] in the site's site.toml, and connects only \
                 where `allow` in its own says",
                format_args!("{} and {name}", site.id),
            );
        } else if paired.before.is_some_and(|before| shortens(before, paired.after)) {
            notes.add(
                "the partners of these sites may keep less of their copy, except what is on hold",
                &site.id,
            );
        }
    }
    errors.check()?;
    check_counts(state, planned)?;
    planned.plan.notes.extend(notes.lines());
    Ok(())
}

pub(super) fn check_counts(state: &ControlState, planned: &Planned) -> Result<(), String> {
    let gaining: BTreeSet<_> = new_pairs(state, planned).map(|(_, partner)| partner).collect();
    let stored = state.fleet().sites().keys().filter(|_| !gaining.is_empty());
    let in_service = stored.filter(|site| state.site(site).is_none_or(|known| known.removed.is_none()));
    let mut partners: BTreeMap<_, _> = in_service.map(|site| (site, state.planned_partner(site))).collect();
    partners.extend(planned.sites().map(|change| (&change.site, partner_after(change))));
    let mut counts = BTreeMap::<_, usize>::new();
    for partner in partners.into_values().flatten().filter(|partner| gaining.contains(&partner.site)) {
        *counts.entry(&partner.site).or_default() += 1;
    }
    let mut errors = Errors::default();
    for (partner, count) in counts.into_iter().filter(|(_, count)| *count > SITES_PER_PARTNER_MAX) {
        let what = format!(
            "it would be the partner of {count} sites, but at most {SITES_PER_PARTNER_MAX} are allowed"
        );
        errors.add(&format!("site {partner}"), what);
    }
    errors.check()
}

fn partner_after(change: &SiteChange) -> Option<&PartnerSettings> {
    change.plan.as_ref()?.resolved.partner.as_ref()
}

fn changed<'a>(state: &'a ControlState, planned: &'a Planned) -> impl Iterator<Item = Paired<'a>> {
    planned.sites().filter_map(|change| {
        let (before, after) = (state.planned_partner(&change.site), partner_after(change)?);
        (before != Some(after)).then_some(Paired { change, before, after })
    })
}

/// Each site with its partner.
pub(super) fn new_pairs<'a>(
    state: &'a ControlState,
    planned: &'a Planned,
) -> impl Iterator<Item = (&'a SiteId, &'a SiteId)> {
    changed(state, planned).filter(Paired::is_new).map(|paired| (&paired.change.site, &paired.after.site))
}

/// The ids of the cameras that the site will have.
fn cameras(state: &ControlState, site: &Present, change: &SiteChange) -> BTreeSet<String> {
    let mut ids: BTreeSet<_> = site.cameras().into_keys().collect();
    ids.extend(site.mirror.into_iter().flat_map(|mirror| mirror.catalog.in_file.keys().cloned()));
    let registered = state.site(&site.id).into_iter().flat_map(|known| known.cameras.keys());
    ids.extend(registered.map(|camera| camera.local().to_owned()));
    for edit in change.cameras.edits() {
        match edit.after {
            Some(_) => ids.insert(edit.camera.clone()),
            None => ids.remove(&edit.camera),
        };
    }
    ids
}

/// Without a limit the partner's own rules apply, which may be either.
fn shortens(before: &PartnerSettings, after: &PartnerSettings) -> bool {
    [(before.keep_days_max, after.keep_days_max), (before.keep_gb_max, after.keep_gb_max)]
        .into_iter()
        .any(|(before, after)| before != after && (before.is_none() || after < before))
}
