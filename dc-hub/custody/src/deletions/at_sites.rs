//! What sites will delete because of a waiting change, and what no cancellation reaches there. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api::status::human;
use catalog::keep::SiteKeep;
use decide::SiteId;
use decide::control::ControlState;
use decide::control::earlier_at_sites::EarlierAtSites;
use decide::control::waits::Wait;
use wire::UnixMicros;

use crate::retention::at_sites::{
    Knowledge, NAMED_MAX, blind_spot, delayed_settings, named, retention_in_force,
};
use crate::retention::preview::SiteChange;

/// The time that a site which has just joined gets to say how old its footage is.
const FIRST_REPORT_WITHIN: Duration = Duration::from_secs(30);

fn sites_of(wait: &Wait) -> impl Iterator<Item = &SiteId> {
    wait.spared.at_sites().into_iter().flat_map(|earlier| earlier.sites.keys())
}

/// When the change begins to delete: once the hub's wait is over, and the delay of the first of its sites too.
pub(super) fn due(state: &ControlState, wait: &Wait, now: UnixMicros) -> UnixMicros {
    let of_site = |site| delayed_settings(state, site, now).map(|one| one.due_us).min().flatten();
    let at_hub = if state.waits().is_over(wait) { now } else { state.waits().due(wait, now) };
    sites_of(wait).map(of_site).min().flatten().map_or(at_hub, |at_site| at_site.max(at_hub))
}

/// The hub's wait is over, and the sites themselves announce the rest. One that is out of service can't.
pub(super) fn is_left_to_sites(state: &ControlState, wait: &Wait) -> bool {
    let is_in_service =
        |site| state.site(site).is_some_and(|known| !known.revoked && known.removed.is_none());
    state.waits().is_over(wait) && sites_of(wait).all(is_in_service)
}

/// Whether wait `id` has only just begun, and none of its sites has said yet how old its footage is. That is so when a site gets its
/// profiles as it joins. It ends long before the wait does, so it hides nothing.
pub(super) fn awaits_first_reports(known: &Knowledge, id: u64) -> bool {
    let has_reported = |site| {
        let applied = known.links.get(site).and_then(|link| link.outlook.retention.as_ref());
        applied.is_some_and(|applied| applied.oldest_us.is_some())
    };
    known.state.waits().waiting.get(&id).is_some_and(|wait| {
        let waited = wait.length.saturating_sub(known.state.waits().left(wait));
        let is_young = waited.max(known.now.since(wait.asked)) < FIRST_REPORT_WITHIN.min(wait.length / 3);
        is_young && !sites_of(wait).any(has_reported)
    })
}

/// The recording that ends with a wait because it narrows the hours, in words.
pub(super) fn lost_hours(state: &ControlState, wait: &Wait) -> Option<String> {
    let narrowed = wait.spared.at_sites()?.sites.iter().filter(|(site, earlier)| {
        state.fleet().site(site).is_some_and(|planned| earlier.records_more_than(&planned.plan.resolved))
    });
    Some(format!("recording at some hours at {}", named(narrowed.map(|(site, _)| site))?))
}

/// What wait `id` changes for footage that is older by `ahead`, and why the hub can't tell all of it. Only the holds count that
/// last until `lasting`.
pub(super) fn shortenings(
    known: &Knowledge,
    id: u64,
    ahead: Duration,
    lasting: UnixMicros,
) -> (Vec<SiteChange>, Vec<String>) {
    let (state, mut changes, mut unknown) = (known.state, Vec::new(), BTreeMap::<_, Vec<_>>::new());
    let waits =
        Vec::from_iter(state.waits().waiting.range(id..).filter_map(|(_, wait)| wait.spared.at_sites()));
    let Some((own, later)) = waits.split_first() else { return Default::default() };
    for (site, earlier) in &own.sites {
        let Some(asked) = state.fleet().site(site).map(|planned| &planned.plan.resolved) else { continue };
        let later = later.iter().filter_map(|wait| wait.sites.get(site));
        let after = later.fold(SiteKeep::of(&asked.site), |kept, later| kept.widened_by(&later.keep));
        let change = SiteChange {
            site: site.clone(),
            before: retention_in_force(known, site, &after.widened_by(&earlier.keep), ahead),
            after: retention_in_force(known, site, &after, ahead),
            holds: state.holds_lasting(site, Some(lasting)),
        };
        if earlier.keeps_more_at_partner(asked) {
            unknown.entry("the partners of these sites may have the only copy").or_default().push(site);
        }
        if change.shortens() {
            blind_spot(&change, known).into_iter().for_each(|why| unknown.entry(why).or_default().push(site));
            changes.push(change);
        }
    }
    let lines = unknown.into_iter().filter_map(|(why, sites)| Some(format!("{why}: {}", named(sites)?)));
    (changes, lines.collect())
}

/// The sites that delay a shorter retention for which no wait remembers the earlier one.
fn unguarded(state: &ControlState, now: UnixMicros) -> impl Iterator<Item = &SiteId> {
    let guarded: BTreeSet<_> = state.waits().waiting.values().flat_map(|wait| sites_of(wait)).collect();
    let is_delaying = move |site: &&SiteId| delayed_settings(state, site, now).next().is_some();
    state.sites().keys().filter(move |site| !guarded.contains(site)).filter(is_delaying)
}

fn sentences(delaying: Vec<&SiteId>, untold: BTreeSet<&SiteId>) -> Vec<String> {
    let delaying = named(delaying).map(|sites| {
        format!(
            "{sites} will apply a shorter retention, and the hub doesn't know the earlier one: see `holdfast fleet status`, \
             and set a longer one"
        )
    });
    let untold = named(untold).map(|sites| {
        format!(
            "{sites} can't be told of the hub's latest settings: an agent keeps its footage meanwhile, unless it is too old to get \
             settings"
        )
    });
    delaying.into_iter().chain(untold).collect()
}

/// A sentence for each reason.
pub(super) fn not_cancellable(state: &ControlState, now: UnixMicros) -> Vec<String> {
    let (told, untold): (Vec<_>, Vec<_>) =
        unguarded(state, now).partition(|site| state.has_present_settings(site));
    sentences(told, untold.into_iter().collect())
}

/// The sites that may have the permit for one of these changes, since the hub's wait for it is over.
pub(super) fn permitted<'a>(state: &'a ControlState, ids: &[u64]) -> BTreeSet<&'a SiteId> {
    let waits = ids.iter().filter_map(|id| state.waits().waiting.get(id));
    waits.filter(|wait| state.waits().is_over(wait)).flat_map(|wait| sites_of(wait)).collect()
}

pub(super) struct Cancellation<'a> {
    pub(super) before: &'a ControlState,
    /// `None` for a dry run.
    pub(super) after: Option<&'a ControlState>,
    pub(super) ids: &'a [u64],
    /// The caller has chosen none, and wants nothing to be deleted anywhere.
    pub(super) is_of_all: bool,
}

impl Cancellation<'_> {
    /// A sentence for each reason.
    pub(super) fn not_undone(&self, now: UnixMicros) -> Vec<String> {
        let Self { before, after, ids, is_of_all } = *self;
        let (delaying, untold): (Vec<_>, Vec<_>) =
            unguarded(before, now).filter(|_| is_of_all).partition(|site| before.has_present_settings(site));
        let is_untold = |site: &&SiteId| match after {
            Some(after) => !after.has_present_settings(site),
            None => before.site(site).is_none_or(|known| known.revoked),
        };
        let untold = permitted(before, ids).into_iter().filter(is_untold).chain(untold).collect();
        let applied = |id: &u64| {
            let EarlierAtSites { applied, revision, .. } =
                before.waits().waiting.get(id)?.spared.at_sites()?;
            let sites = human::count(usize::try_from(*applied).ok().filter(|count| *count > 0)?, "site");
            Some(format!(
                "revision {revision} of the fleet is in force at {sites} already: see `holdfast fleet rollback`"
            ))
        };
        sentences(delaying, untold)
            .into_iter()
            .chain(ids.iter().filter_map(applied).take(NAMED_MAX))
            .collect()
    }
}
