//! What each waiting change will delete. Every node finds that out for itself, and again from time to time, since footage
//! grows and ages.

use std::cmp::Reverse;
use std::time::{Duration, Instant};

use api::deletions::CAMERAS_NAMED_MAX;
use api::retention::{DoomedFootage, RetentionChanged};
use api::status::human;
use decide::control::retention::SiteRetention;
use decide::control::storage::NodeRetention;
use decide::control::waits::{Spared, Wait};
use decide::control::{ControlState, HoldSpec};
use decide::{CameraId, SiteId};
use service::workers::Worker;

use super::{Deletions, at_sites};
use crate::retention::at_sites::Knowledge;
use crate::retention::http::loss;
use crate::retention::preview::SiteChange;

const INTERVAL: Duration = Duration::from_millis(100);
const AGE_MIN: Duration = Duration::from_secs(2);
/// Renewing forecasts takes a fiftieth of the time.
const PAUSE_FACTOR: u32 = 50;
/// For a change that only its sites still delay.
const PAUSE_MAX_WHEN_OVER: Duration = Duration::from_secs(60);
/// A hold that ends sooner after a wait doesn't make the change harmless: one could be placed only to keep it quiet.
const HOLD_OUTLASTS: Duration = Duration::from_secs(30 * 24 * 3600);

pub(super) struct Forecast {
    made: Instant,
    /// The newest wait at that time. A later one can make a harmless change harmful.
    newest: Option<u64>,
    pub(super) loss: Option<String>,
    pub(super) footage: Vec<DoomedFootage>,
    /// The loss is a case that its maker has deleted, and whose footage the hub keeps.
    pub(super) can_be_made_again: bool,
    /// The loss is only of hours of recording.
    pub(super) is_of_hours: bool,
}

impl Deletions {
    pub(super) async fn keep_forecasting(&self, worker: &Worker) {
        let mut rest_until = wire::clock::now();
        loop {
            let (state, began) = (self.log.state(), wire::clock::now());
            let waiting = &state.waits().waiting;
            let oldest = {
                let mut forecasts = self.forecasts.lock();
                forecasts.retain(|id, _| waiting.contains_key(id));
                let newest = waiting.keys().next_back().copied();
                let holds = |forecast: &Forecast| {
                    (forecast.loss.is_some() && !forecast.can_be_made_again) || forecast.newest >= newest
                };
                waiting.keys().map(|id| (forecasts.get(id).map(|one| (holds(one), one.made)), *id)).min()
            };
            let is_due = |(holds, made): (bool, Instant)| !holds || began >= rest_until.max(made + AGE_MIN);
            let Some((_, id)) = oldest.filter(|(made, _)| made.is_none_or(is_due)) else {
                worker.rest(INTERVAL).await;
                continue;
            };
            let forecast = self.forecast(&state, id, &waiting[&id]).await;
            // The time for which a dead node was awaited is no work.
            let wait = &waiting[&id];
            let pause_max = if state.waits().is_over(wait) { PAUSE_MAX_WHEN_OVER } else { wait.length / 10 };
            rest_until = forecast.made + (began.elapsed() * PAUSE_FACTOR).min(pause_max);
            self.forecasts.lock().insert(id, forecast);
        }
    }

    async fn forecast(&self, state: &ControlState, id: u64, wait: &Wait) -> Forecast {
        let (left, newest) = (state.waits().left(wait), state.waits().waiting.keys().next_back().copied());
        let mut found = match &wait.spared {
            Spared::Retention(_) | Spared::AllFootage => {
                let then = self.of_retention(state, id, left, left).await;
                // With a limit that is shorter than the wait, the footage that it deletes isn't recorded yet.
                if then.may_delete() {
                    then
                } else {
                    self.of_retention(state, id, left, Duration::ZERO).await
                }
            }
            Spared::AtSites(_) => {
                let now = wire::clock::wall();
                let then = self.of_sites(state, id, at_sites::due(state, wait, now).since(now)).await;
                if then.may_delete() { then } else { self.of_sites(state, id, Duration::ZERO).await }
            }
            Spared::Case { id, link } => {
                let loss = of_case(state, id, wait);
                let can_be_made_again =
                    loss.is_some() && link.is_none() && self.can_make_again(state, id, &wait.by).await;
                return Forecast {
                    made: wire::clock::now(),
                    newest,
                    loss,
                    footage: Vec::new(),
                    can_be_made_again,
                    is_of_hours: false,
                };
            }
            Spared::Hold { site, id } => match state.site(site).and_then(|site| site.spared_holds.get(id)) {
                Some(hold) => self.of_release(state, site, &hold.order, left).await,
                None => self.retention.doomed(state, &[]).await,
            },
        };
        let losses = found.may_delete().then(|| loss(&found)).into_iter().chain(of_resumption(state, wait));
        let loss = losses.reduce(|footage, cases| format!("{footage} and {cases}"));
        let hours = at_sites::lost_hours(state, wait);
        let is_of_hours = loss.is_none() && hours.is_some();
        let loss = loss.or(hours);
        found.deleted.sort_by_key(|one| Reverse(one.bytes));
        found.deleted.truncate(CAMERAS_NAMED_MAX);
        Forecast {
            made: wire::clock::now(),
            newest,
            loss,
            footage: found.deleted,
            can_be_made_again: false,
            is_of_hours,
        }
    }

    /// What the sites would delete if their footage were older by `ahead`.
    async fn of_sites(&self, state: &ControlState, id: u64, ahead: Duration) -> RetentionChanged {
        let (links, now) = ((self.view.links)(), wire::clock::wall());
        let known = Knowledge { state, links: &links, configured: self.retention.configured(state), now };
        let (changes, unknown) = at_sites::shortenings(&known, id, ahead, now + ahead + HOLD_OUTLASTS);
        let mut found = self.retention.doomed(state, &changes).await;
        if !at_sites::awaits_first_reports(&known, id) {
            found.unknown.extend(unknown);
        }
        found
    }

    /// What the end of the wait would delete if the footage were older by `ahead`.
    async fn of_retention(
        &self,
        state: &ControlState,
        id: u64,
        left: Duration,
        ahead: Duration,
    ) -> RetentionChanged {
        let (configured, lasting) =
            (self.retention.configured(state), wire::clock::wall() + left + HOLD_OUTLASTS);
        let Some(earlier) = state.waits().waiting[&id].spared.retention() else {
            return self.retention.doomed(state, &[]).await;
        };
        let sites = state.sites().keys().filter(|site| earlier.of_site(site, configured).is_some());
        let changes = sites.map(|site| SiteChange {
            site: site.clone(),
            before: state.kept_retention(site, configured, id..).aged_by(ahead),
            after: state.kept_retention(site, configured, id + 1..).aged_by(ahead),
            holds: state.holds_lasting(site, Some(lasting)),
        });
        let changes: Vec<_> = changes.filter(SiteChange::shortens).collect();
        self.retention.doomed(state, &changes).await
    }

    /// What the present rules delete without the hold, less what they delete with it.
    async fn of_release(
        &self,
        state: &ControlState,
        site: &SiteId,
        hold: &HoldSpec,
        left: Duration,
    ) -> RetentionChanged {
        let due = wire::clock::wall() + left;
        let others = state.holds_lasting(site, Some(hold.until.min(due + HOLD_OUTLASTS)));
        if hold.until <= due || others.iter().any(|other| covers(other, hold)) {
            return self.retention.doomed(state, &[]).await;
        }
        let after = state.retention_rules().of_site(site, self.retention.configured(state)).aged_by(left);
        let unlimited = NodeRetention { age_max: None, bytes_max: None, ..after.other_cameras };
        let before = SiteRetention { cameras: Default::default(), other_cameras: unlimited };
        let released = SiteChange { site: site.clone(), before, after, holds: others };
        let mut held = released.clone();
        held.holds.push(hold.clone());
        // Footage arrives and expires between two previews, and either could hide a small hold.
        let earlier = self.retention.doomed(state, std::slice::from_ref(&released)).await.deleted;
        let anyway = self.retention.doomed(state, &[held]).await.deleted;
        let mut found = self.retention.doomed(state, std::slice::from_ref(&released)).await;
        found.deleted.retain_mut(|doomed| {
            let Ok(camera) = CameraId::new(format!("{site}/{}", doomed.camera)) else { return false };
            let bytes_in = |all: &[DoomedFootage]| {
                all.iter().find(|one| one.camera == doomed.camera).map_or(0, |one| one.bytes)
            };
            let bytes = doomed.bytes.max(bytes_in(&earlier)).saturating_sub(bytes_in(&anyway));
            doomed.bytes = bytes;
            let is_in_hold = doomed.from_us < hold.to && doomed.to_us > hold.from;
            if is_in_hold {
                (doomed.from_us, doomed.to_us) = (doomed.from_us.max(hold.from), doomed.to_us.min(hold.to));
            }
            // Footage that counts towards a size again pushes out older footage.
            let has_effect = is_in_hold || released.after.of(&camera).bytes_max.is_some();
            hold.is_of(Some(&camera)) && has_effect && doomed.bytes > 0
        });
        let mut modes = state.storage().policies.get(site).into_iter().flat_map(|modes| modes.iter());
        let is_held =
            |camera: &str| hold.cameras.is_empty() || hold.cameras.iter().any(|id| id.local() == camera);
        if modes.any(|(stream, mode)| mode.stays_at_site() && is_held(stream.camera())) {
            found.unknown.push(format!("{site} has streams that it doesn't send to the hub"));
        }
        found
    }
}

/// The case, if it goes at the end of this wait and would otherwise stay.
fn of_case(state: &ControlState, id: &str, wait: &Wait) -> Option<String> {
    let (case, now) = (state.cases().get(id)?, wire::clock::wall());
    let end = state.case_end(id, now)?;
    let is_lost = end <= state.waits().due(wait, now) && case.kept_until().is_none_or(|kept| end < kept);
    is_lost.then(|| format!("a case of {} with {}", case.site, human::bytes(case.bytes())))
}

/// The cases whose time is over by the end of this wait, if that is what keeps them.
fn of_resumption(state: &ControlState, wait: &Wait) -> Option<String> {
    let due = (wait.spared == Spared::AllFootage).then(|| state.waits().due(wait, wire::clock::wall()))?;
    let over = state.cases().all().values().filter(|case| case.kept_until().is_some_and(|end| end <= due));
    let sizes = Vec::from_iter(over.map(|case| case.bytes()));
    let bytes = human::bytes(sizes.iter().copied().fold(0, u64::saturating_add));
    (!sizes.is_empty()).then(|| format!("{} with {bytes}", human::count(sizes.len(), "case")))
}

fn covers(one: &HoldSpec, other: &HoldSpec) -> bool {
    let has_cameras =
        one.cameras.is_empty() || (!other.cameras.is_empty() && one.cameras.is_superset(&other.cameras));
    has_cameras && one.from <= other.from && one.to >= other.to
}
