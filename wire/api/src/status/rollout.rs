//! How far the sites have come from being described to being recorded with a standby.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Of each kind of step, in a brief status.
const STEPS_LISTED_MAX: usize = 10;

/// None of this is a problem, so it doesn't change whether the status is `ok`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Rollout {
    /// Sites in service.
    pub joined: usize,
    /// Those, and the sites that are only described.
    pub total: usize,
    /// By site. A site that needs nothing isn't listed.
    pub next_steps: BTreeMap<String, NextStep>,
    /// How many sites a brief status leaves out, by step.
    pub omitted: BTreeMap<SetUpStep, usize>,
    /// The sites that need nothing, so that they can be counted again for a caller who may see only some.
    #[serde(skip)]
    finished: BTreeSet<String>,
}

/// What has to happen next for a site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NextStep {
    pub step: SetUpStep,
    /// What holds it up. May be empty.
    pub detail: String,
    /// The label `name` is what people call the site.
    pub labels: BTreeMap<String, String>,
    /// How many cameras the hub has for it that it hasn't taken yet.
    pub waiting_cameras: usize,
}

/// In the order in which a site takes them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SetUpStep {
    /// It has no join command that works.
    Invite,
    /// Its join command hasn't been run.
    Join,
    /// Its machine has used the command, but its recorder has never connected.
    Connect,
    AddCameras,
    WaitForCameras,
    /// It has rejected a camera.
    CorrectCameras,
    /// Its standby may not connect to the addresses of its cameras.
    AllowNetwork,
    /// One that a later release knows.
    #[serde(other)]
    Other,
}

impl SetUpStep {
    pub fn is_before_joining(self) -> bool {
        self <= Self::Connect
    }
}

impl FromIterator<(String, Option<NextStep>)> for Rollout {
    fn from_iter<T: IntoIterator<Item = (String, Option<NextStep>)>>(sites: T) -> Self {
        let mut all = Self::default();
        for (site, next) in sites {
            all.total += 1;
            all.joined += usize::from(next.as_ref().is_none_or(|next| !next.step.is_before_joining()));
            match next {
                Some(next) => drop(all.next_steps.insert(site, next)),
                None => drop(all.finished.insert(site)),
            }
        }
        all
    }
}

impl Rollout {
    pub(super) fn restrict(&mut self, is_visible: &dyn Fn(&str) -> bool) {
        let Self { next_steps, finished, .. } = std::mem::take(self);
        let unfinished = next_steps.into_iter().map(|(site, next)| (site, Some(next)));
        let sites = finished.into_iter().map(|site| (site, None)).chain(unfinished);
        *self = sites.filter(|(site, _)| is_visible(site)).collect();
    }

    pub(super) fn shorten(&mut self) {
        let mut counts = BTreeMap::<SetUpStep, usize>::new();
        self.next_steps.retain(|_, next| {
            let count = counts.entry(next.step).or_default();
            *count += 1;
            *count <= STEPS_LISTED_MAX
        });
        let beyond = counts.into_iter().filter(|(_, count)| *count > STEPS_LISTED_MAX);
        self.omitted = beyond.map(|(step, count)| (step, count - STEPS_LISTED_MAX)).collect();
    }
}
