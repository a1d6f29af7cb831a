//! Decides which rate of a site's line a takeover counts on. Pure.
//!
//! The result is stored in the control log, so it outlasts the recorder and restarts of nodes. A site can lower its own rate, but
//! never raise it above what an operator has set.

use std::time::Duration;

use api::status::LineLoad;
use cluster::config::StandbyPolicy;
use decide::control::{BitsPerSecond, ControlState, SiteRecord, StandbyTier};
use decide::{BootInstant, SiteId};

/// The lowest rate that an operator could set.
const RATE_BPS_MIN: u64 = 100_000;
/// A higher rate counts once it has lasted this long. A restarted site has measured its line by then, and no site can keep the
/// log busy.
const RISE_AFTER: Duration = Duration::from_secs(20);
/// More than this many times a site's main streams is of no use, even while both the site and its standby send them.
const USEFUL_FACTOR: u64 = 3;

/// What the operator's settings say about one site's line, in bits per second.
#[derive(Clone, Copy, Debug)]
pub(super) struct RateBounds {
    /// The rate of a line that has never been full.
    pub(super) assumed: u64,
    pub(super) ceiling: u64,
    /// The fleet states the rate, so the site's own limit doesn't stand for it.
    is_stated: bool,
}

impl RateBounds {
    pub(super) fn of(state: &ControlState, name: &SiteId, policy: &StandbyPolicy) -> Self {
        let stated = state.fleet().uplink(name).map(|rate| rate.0);
        let assumed = stated.unwrap_or(policy.uplink_bps);
        // Without a setting, a site that has a standby may claim up to half of a node, as with its number of cameras.
        let claimed = state
            .site(name)
            .filter(|site| {
                stated.is_none() && !policy.is_uplink_stated && site.present_or_next_standby().is_some()
            })
            .map_or(0, |site| {
                site.cameras.values().map(|camera| camera.main_rate.0).fold(0, u64::saturating_add)
            });
        let ceiling = claimed.saturating_mul(USEFUL_FACTOR).min(policy.rate_bps_max / 2).max(assumed);
        Self { assumed, ceiling, is_stated: stated.is_some() }
    }

    fn rate_for(self, load: LineLoad) -> u64 {
        let known = if self.is_stated { load.full_at_bps() } else { load.rate_bps() };
        known.unwrap_or(self.assumed.max(load.measured_bps)).max(RATE_BPS_MIN).min(self.ceiling)
    }
}

/// Follows the reports of one connected site.
#[derive(Debug, Default)]
pub(super) struct RateFollower {
    higher_since: Option<BootInstant>,
    shared_at: Option<BootInstant>,
}

impl RateFollower {
    /// Lets a higher rate wait anew, since there is no room for it now.
    pub(super) fn postpone_rise(&mut self) {
        self.higher_since = None;
    }

    /// Notes that the site's node is overloaded. The site then measures what the node takes, which says nothing about its line.
    pub(super) fn handle_overload(&mut self, now: BootInstant) {
        self.shared_at = Some(now);
    }

    /// Returns the site's new rate, if the one in the log should change.
    pub(super) fn update(
        &mut self,
        now: BootInstant,
        site: &SiteRecord,
        bounds: RateBounds,
        mut load: LineLoad,
    ) -> Option<BitsPerSecond> {
        if site.standby_records_for_now() {
            self.shared_at = Some(now);
        }
        // A hot standby never leaves the whole line to the site.
        load.is_lower_bound |= site.spec.tier == StandbyTier::Hot;
        let present = site.spec.uplink.0;
        let rate = if load.is_second_line {
            present
        } else if self.shared_at.is_some_and(|at| now.since(at) < LineLoad::LAGS_FOR) {
            bounds.rate_for(load).min(load.measured_bps).max(present)
        } else {
            bounds.rate_for(load)
        };
        // A standby leaves a fifth of the line free, so a fall matters sooner than a rise.
        let is_lower = rate < present - present / 10;
        let is_higher =
            rate > present.saturating_add(present / 5) || (rate > present && rate == bounds.assumed);
        self.higher_since = is_higher.then(|| self.higher_since.unwrap_or(now));
        let has_risen = self.higher_since.is_some_and(|since| now.since(since) >= RISE_AFTER);
        (is_lower || has_risen).then_some(BitsPerSecond(rate))
    }
}

/// Whether the site's next standby has room for it at this rate. A faster line must not cost a site its standby.
pub(super) fn keeps_standby(
    state: &ControlState,
    name: &SiteId,
    site: &SiteRecord,
    rate: BitsPerSecond,
) -> bool {
    let Some(host) = &site.placement else { return true };
    let mut changed = site.clone();
    changed.spec.uplink = rate;
    changed.load().fits(site.reserved_on(host))
        || state.room_without(host, Some(name)).admits(changed.load(), site.use_of(host))
}
