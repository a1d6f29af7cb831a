//! An update as the API shows it. Pure.

use std::collections::BTreeMap;

use api::updates::{
    DownloadProgress, SiteUpdate, SiteUpdateState as State, UpdatePackage, UpdateProgress, UpdateState,
    UpdateSummary,
};
use decide::NodeId;
use decide::control::ControlState;
use decide::control::updates::{SiteOutcome, UpdateId, UpdateRecord};
use serde::{Deserialize, Serialize};
use wire::SiteId;

/// What only a site's keeper knows.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Activity {
    /// The update that the rest is about, or 0.
    pub(super) update: UpdateId,
    pub(super) detail: String,
    pub(super) download: Option<DownloadProgress>,
}

/// Of every site that has a session.
pub(super) type Activities = BTreeMap<SiteId, Activity>;

/// What all nodes have answered.
#[derive(Default)]
pub(super) struct Sight {
    pub(super) activities: Activities,
    /// With their names.
    pub(super) silent_nodes: BTreeMap<NodeId, String>,
}

pub(super) fn progress(
    state: &ControlState,
    id: UpdateId,
    update: &UpdateRecord,
    sight: &Sight,
) -> UpdateProgress {
    let open = update.waiting.iter().chain(update.installing.keys());
    let open = open.map(|site| unfinished(state, (id, update), site, sight));
    let ended =
        update.results.iter().map(|(site, result)| row(site, state_of(result.outcome), &result.detail));
    let mut sites = Vec::from_iter(open.chain(ended));
    sites.sort_by(|one, other| one.site.cmp(&other.site));
    let mut counts = BTreeMap::new();
    sites.iter().for_each(|site| *counts.entry(site.state).or_default() += 1);
    let stop = update.stopped.as_ref().map(|stop| format!("site {}: {}", stop.site, stop.why));
    let (state, detail) = match (&update.cancelled_by, stop) {
        (Some(by), Some(stop)) => {
            (UpdateState::Cancelled, format!("cancelled by {by}, after it had stopped at {stop}"))
        }
        (Some(by), None) => (UpdateState::Cancelled, format!("cancelled by {by}")),
        (None, Some(stop)) => (UpdateState::Stopped, stop),
        _ if update.is_running() => (UpdateState::Running, String::new()),
        _ if counts.keys().all(|state| *state == State::Updated) => (UpdateState::Done, String::new()),
        _ => (UpdateState::Incomplete, String::new()),
    };
    let spec = &update.spec;
    let packages = (spec.packages.iter()).map(|package| UpdatePackage {
        architecture: package.architecture.clone(),
        hash: package.sha256.clone(),
    });
    let update = UpdateSummary {
        id,
        version: spec.version.clone(),
        packages: packages.collect(),
        chosen: spec.chosen.clone(),
        at_once: spec.at_once,
        by: spec.by.clone(),
        begun_us: spec.asked,
        state,
        detail,
        counts,
    };
    UpdateProgress { update, sites }
}

fn row(site: &SiteId, state: State, detail: &str) -> SiteUpdate {
    SiteUpdate { site: site.to_string(), state, detail: detail.to_owned(), download: None }
}

fn unfinished(
    state: &ControlState,
    (id, update): (UpdateId, &UpdateRecord),
    site: &SiteId,
    sight: &Sight,
) -> SiteUpdate {
    let activity = sight.activities.get(site);
    let silent_keeper = state.site(site).and_then(|site| sight.silent_nodes.get(&site.vault?));
    let absence = silent_keeper.map(|keeper| format!("its keeper {keeper} doesn't answer"));
    match (update.installing.contains_key(site), activity) {
        (true, Some(activity)) => row(site, State::Installing, &activity.detail),
        (true, None) => row(site, State::Installing, absence.as_deref().unwrap_or("it isn't connected")),
        _ if !update.is_running() => row(site, State::Skipped, "the update ended before its turn"),
        (_, None) => row(site, State::Offline, &absence.unwrap_or_default()),
        (_, Some(Activity { update, detail, download })) if *update == id && id > 0 => {
            let state = if download.is_some() { State::Downloading } else { State::Waiting };
            SiteUpdate { download: *download, ..row(site, state, detail) }
        }
        (_, Some(_)) => match state.updates().of_site(site).filter(|(other, _)| *other < id) {
            Some((earlier, _)) => row(site, State::Waiting, &format!("it hasn't finished update {earlier}")),
            None => row(site, State::Waiting, ""),
        },
    }
}

fn state_of(outcome: SiteOutcome) -> State {
    match outcome {
        SiteOutcome::Updated => State::Updated,
        SiteOutcome::WentBack => State::WentBack,
        SiteOutcome::Vanished => State::Vanished,
        SiteOutcome::Refused => State::Refused,
        SiteOutcome::TooOld => State::TooOld,
        SiteOutcome::NoKey => State::NoKey,
        SiteOutcome::NotPackaged => State::NotPackaged,
        SiteOutcome::NoPackage => State::NoPackage,
        SiteOutcome::Skipped => State::Skipped,
    }
}
