//! Finds out how much of a site's line a standby may use, from how its streams arrive. Pure.
//!
//! The planned rate may be unknown, wrong or out of date. When the line is full, the budget goes straight to what has arrived. It grows
//! again in steps, and more rarely after each step that has failed. Budgets are sums of planned rates, which have a margin.
//! So if the streams need far less than was planned, the budget grows by that factor at once, until every camera has a stream.

use std::collections::BTreeMap;
use std::time::Duration;

use decide::standby::{LineDemand, OpenStream};
use decide::{BootInstant, CameraId};
use recorder::recording::camera::StreamDelivery;
use wire::backoff::Backoff;

/// How long a full line is measured.
const MEASURE_FOR: Duration = Duration::from_millis(1_400);
/// So many round trips are added to each wait, since TCP needs them to reach its rate.
const ROUND_TRIPS: u32 = 8;
/// A late or skipped frame shows a full line for this long.
const SIGN_LASTS: Duration = Duration::from_secs(3);
/// After a reduction the stopped streams drain, and the new ones begin.
const SETTLE_TIME: Duration = Duration::from_secs(3);
/// Late streams that deliver this share of real time are catching up, or at least keeping up.
const KEEPING_UP: f64 = 0.97;
/// The share of what has arrived that is used if some main streams stay, and if cameras have to be left out.
const SHARE_WITH_MAIN_STREAMS: f64 = 0.75;
const SHARE_FOR_CAMERAS: f64 = 0.9;
/// A stream's measured rate may be too low for this long after the stream was late.
const MEASUREMENT_LAGS: Duration = Duration::from_secs(25);
/// After a step has failed, the streams need this long to deliver the frames that have waited.
const CATCH_UP_TIME: Duration = Duration::from_secs(10);
const GROW_AFTER: Backoff = Backoff::new(Duration::from_secs(20), Duration::from_secs(640));

/// The state of a site's line at one moment.
pub(super) struct LineSample<'a> {
    pub(super) demand: &'a LineDemand,
    pub(super) deliveries: &'a BTreeMap<CameraId, StreamDelivery>,
    /// The rates that were last measured of the recorded streams.
    pub(super) measured_bps: &'a BTreeMap<CameraId, u64>,
    /// The highest budget that may be tried.
    pub(super) ceiling_bps: u64,
    pub(super) round_trip: Duration,
    /// Probes wait in a queue, or a gateway says that its uplink is full.
    pub(super) is_congested: bool,
    /// The line is down, this node is late or a replaced stream still fills the line, so that delays say nothing about its rate.
    pub(super) is_void: bool,
}

#[derive(Debug, Default)]
pub(super) struct UplinkGovernor {
    /// `None` while the planned budget holds.
    budget_bps: Option<u64>,
    /// Since when the line is full, and what had arrived by then.
    full: Option<(BootInstant, BTreeMap<CameraId, StreamDelivery>)>,
    settled_at: BootInstant,
    /// Since when the line has carried the present streams.
    calm_since: Option<BootInstant>,
    /// What was used before the last step up, until that step has proved itself.
    before_growth_bps: Option<u64>,
    failed_steps: u32,
    step_failed_at: Option<BootInstant>,
    /// What was used when the line was last found full.
    too_much_bps: u64,
    /// The share of their planned rates that the streams needed when the budget was fitted to them. `None` stands for all of it.
    fitted_need: Option<f64>,
    /// Whether the budget has grown because the streams needed less than was planned. Only then may it exceed the ceiling.
    is_stretched: bool,
}

/// An open stream, and the share of real time that it has delivered.
type Measured = (OpenStream, f64);

/// What the open streams that were measured really need, with the same margin as a plan.
struct Need {
    bps: u64,
    /// The share of their planned rates that this is.
    share: f64,
}

impl UplinkGovernor {
    pub(super) fn budget_bps(&self) -> Option<u64> {
        self.budget_bps
    }

    /// Whether a step that may be too large is being tried, or has just been taken back. It then explains why streams are behind.
    pub(super) fn is_on_trial(&self, now: BootInstant) -> bool {
        self.before_growth_bps.is_some()
            || self.step_failed_at.is_some_and(|at| now.since(at) < CATCH_UP_TIME)
    }

    pub(super) fn update(&mut self, now: BootInstant, line: &LineSample<'_>) {
        if line.is_void || now < self.settled_at {
            self.full = None;
            self.calm_since = None;
        } else if line.is_full(now) {
            self.calm_since = None;
            self.reduce(now, line);
        } else {
            self.full = None;
            self.follow_need(now, line);
            self.grow(now, line);
        }
    }

    fn reduce(&mut self, now: BootInstant, line: &LineSample<'_>) {
        let slack = ROUND_TRIPS * line.round_trip;
        self.full.get_or_insert_with(|| (now, line.deliveries.clone()));
        let Some((since, before)) = self.full.take_if(|(since, _)| now.since(*since) >= MEASURE_FOR + slack)
        else {
            return;
        };
        let mut all = Vec::new();
        let mut late = Vec::new();
        for (camera, stream, delivery) in line.streams() {
            let video = delivery.video.saturating_sub(before.get(camera).unwrap_or(delivery).video);
            let measured = (*stream, video.div_duration_f64(now.since(since)));
            all.push(measured);
            late.extend(is_recent(delivery.behind_us, now).then_some(measured));
        }
        if delivered_share(&late) >= KEEPING_UP {
            return;
        }
        self.too_much_bps = line.demand.used_bps();
        let before_growth = self.before_growth_bps.take();
        self.failed_steps += u32::from(before_growth.is_some());
        self.step_failed_at = before_growth.map(|_| now);
        if before_growth.is_none() {
            self.fitted_need = line.need().map(|need| need.share);
        }
        self.budget_bps = Some(before_growth.unwrap_or_else(|| carried_bps(all, line.demand.used_bps())));
        self.settled_at = now + SETTLE_TIME + slack;
    }

    /// Makes room for the cameras that are left out if the streams need at most half of what the budget was fitted to. Takes that room
    /// back if what really arrives exceeds the ceiling.
    fn follow_need(&mut self, now: BootInstant, line: &LineSample<'_>) {
        let Some(need) = line.need() else { return };
        let budget = self.budget_bps.unwrap_or(line.demand.planned_bps);
        if self.is_stretched && need.bps > line.ceiling_bps {
            self.budget_bps = Some(budget.min(line.ceiling_bps));
            self.fitted_need = None;
            self.is_stretched = false;
            return;
        }
        let was_late = line.streams().any(|(_, _, delivery)| {
            delivery.behind_us.is_some_and(|at_us| now.since(BootInstant(at_us)) < MEASUREMENT_LAGS)
        });
        let factor = self.fitted_need.unwrap_or(1.0) / need.share;
        if factor >= 2.0 && budget < line.demand.every_camera_bps && !was_late && !line.is_congested {
            self.budget_bps = Some(((budget as f64 * factor) as u64).min(line.demand.every_camera_bps));
            self.fitted_need = Some(need.share);
            self.is_stretched = true;
            self.before_growth_bps = Some(line.demand.used_bps());
            self.calm_since = Some(now);
        }
    }

    fn grow(&mut self, now: BootInstant, line: &LineSample<'_>) {
        let calm_for = now.since(*self.calm_since.get_or_insert(now));
        // A line that is slightly too slow takes a while to show it, but has a queue from the start.
        if calm_for >= GROW_AFTER.after(0) && !line.is_congested && self.before_growth_bps.take().is_some() {
            self.failed_steps = 0;
        }
        let used = line.demand.used_bps();
        let Some(step) = line.demand.next_step_bps else { return };
        // That a larger step has failed says nothing about a small camera that is left out.
        let is_untried = used < line.demand.every_camera_bps && used.saturating_add(step) < self.too_much_bps;
        if calm_for < GROW_AFTER.after(if is_untried { 0 } else { self.failed_steps }) || line.is_congested {
            return;
        }
        let next = used.saturating_add(step.max(used / 2)).min(line.ceiling_bps);
        if next > self.budget_bps.unwrap_or(line.demand.planned_bps) {
            // After a failure only the smallest step is tried.
            let next = if self.failed_steps > 0 { next.min(used.saturating_add(step)) } else { next };
            self.budget_bps = Some(next).filter(|next| *next != line.demand.planned_bps);
            self.before_growth_bps = Some(used);
            self.calm_since = Some(now);
        }
    }
}

impl LineSample<'_> {
    fn streams(&self) -> impl Iterator<Item = (&CameraId, &OpenStream, &StreamDelivery)> {
        self.demand
            .open
            .iter()
            .filter_map(|(camera, stream)| Some((camera, stream, self.deliveries.get(camera)?)))
    }

    /// `None` until a stream has been measured.
    fn need(&self) -> Option<Need> {
        let mut bps = 0_u64;
        let mut planned_bps = 0_u64;
        for (camera, stream) in &self.demand.open {
            let Some(&measured) = self.measured_bps.get(camera) else { continue };
            bps = bps.saturating_add(measured).saturating_add(measured / 8);
            planned_bps = planned_bps.saturating_add(stream.rate_bps);
        }
        (bps > 0 && planned_bps > 0).then(|| Need { bps, share: bps as f64 / planned_bps as f64 })
    }

    /// A late stream alone may have a wrong clock or a weak radio link. It takes a queue as well, or else, since some lines drop
    /// packets instead, skipped frames in most of the traffic.
    fn is_full(&self, now: BootInstant) -> bool {
        let is_late = self.streams().any(|(_, _, delivery)| is_recent(delivery.behind_us, now));
        let skipping = self.streams().filter(|(_, _, delivery)| is_recent(delivery.skipped_us, now));
        let skipping = Vec::from_iter(skipping.map(|(_, stream, _)| stream));
        let skipping_bps = skipping.iter().map(|stream| stream.rate_bps).fold(0, u64::saturating_add);
        let costs_no_other_camera =
            skipping.len() > 1 || skipping.iter().any(|one| one.smallest_bps < one.rate_bps);
        is_late && (self.is_congested || (skipping_bps > self.demand.used_bps() / 2 && costs_no_other_camera))
    }
}

fn is_recent(at_us: Option<u64>, now: BootInstant) -> bool {
    at_us.is_some_and(|at_us| now.since(BootInstant(at_us)) < SIGN_LASTS)
}

/// The share of the streams' rate that has arrived.
fn delivered_share(streams: &[Measured]) -> f64 {
    let arrived: f64 = streams.iter().map(|(stream, share)| stream.rate_bps as f64 * share).sum();
    let planned: f64 = streams.iter().map(|(stream, _)| stream.rate_bps as f64).sum();
    if planned > 0.0 { (arrived / planned).min(1.0) } else { 1.0 }
}

/// The budget for a full line. No camera is left out before the smallest streams were tried, and never the last one.
fn carried_bps(mut streams: Vec<Measured>, used_bps: u64) -> u64 {
    let smallest = || streams.iter().map(|(stream, _)| stream.smallest_bps);
    let every_camera = smallest().fold(0, u64::saturating_add);
    if every_camera < used_bps {
        return every_camera
            .max((used_bps as f64 * delivered_share(&streams) * SHARE_WITH_MAIN_STREAMS) as u64);
    }
    let any_camera = smallest().max().unwrap_or(0);
    // A camera that sends nothing may be dead, which must cost no other camera its place.
    streams.retain(|(_, share)| *share > 0.0);
    any_camera.max((used_bps as f64 * delivered_share(&streams) * SHARE_FOR_CAMERAS) as u64)
}

#[cfg(test)]
mod tests {
    use decide::standby::StreamRole;

    use super::*;

    const MAIN: u64 = 4_500_000;
    const SUB: u64 = 450_000;
    const TICK: Duration = Duration::from_millis(500);

    /// Eight cameras of 4 and 0.4 Mbit/s, whose streams all get the same share of what they need.
    #[derive(Default)]
    struct Shop {
        governor: UplinkGovernor,
        now: BootInstant,
        planned_bps: u64,
        deliveries: BTreeMap<CameraId, StreamDelivery>,
        has_no_queue: bool,
        overloaded: Duration,
        /// What each camera really sends, if that is measured.
        real_bps: Option<u64>,
        /// The operator has set the line's rate, so the plan is the ceiling.
        is_rate_stated: bool,
    }

    impl Shop {
        /// The numbers of cameras and of main streams.
        fn selection(&self) -> (u64, u64) {
            let budget = self.governor.budget_bps().unwrap_or(self.planned_bps);
            ((budget / SUB).min(8), (budget.saturating_sub(8 * SUB) / (MAIN - SUB)).min(8))
        }

        fn demand(&self) -> LineDemand {
            let (cameras, mains) = self.selection();
            let stream = |n| {
                let (role, rate_bps) =
                    if n < mains { (StreamRole::Main, MAIN) } else { (StreamRole::Sub, SUB) };
                (
                    CameraId::new(format!("shop/cam-{n}")).unwrap(),
                    OpenStream { role, rate_bps, smallest_bps: SUB },
                )
            };
            LineDemand {
                open: (0..cameras).map(stream).collect(),
                planned_bps: self.planned_bps,
                every_camera_bps: 8 * SUB,
                next_step_bps: (mains < 8).then_some(if cameras < 8 { SUB } else { MAIN - SUB }),
            }
        }

        fn run(&mut self, seconds: u32, mbit: f64) -> (u64, u64) {
            for _ in 0..2 * seconds {
                self.now = self.now + TICK;
                let demand = self.demand();
                let measured = |camera: &CameraId| Some((camera.clone(), self.real_bps?));
                let measured_bps: BTreeMap<_, _> = demand.open.keys().filter_map(measured).collect();
                let needed_bps =
                    self.real_bps.map_or(demand.used_bps(), |bps| bps / 8 * 9 * demand.open.len() as u64);
                let share = (mbit * 1.125e6 / needed_bps as f64).min(1.0);
                self.overloaded += TICK * u32::from(share < 1.0);
                for camera in demand.open.keys() {
                    let delivery = self.deliveries.entry(camera.clone()).or_default();
                    delivery.video += TICK.mul_f64(share);
                    delivery.behind_us = delivery.behind_us.max((share < 1.0).then_some(self.now.0));
                }
                let sample = LineSample {
                    demand: &demand,
                    deliveries: &self.deliveries,
                    measured_bps: &measured_bps,
                    ceiling_bps: if self.is_rate_stated {
                        self.planned_bps
                    } else {
                        self.planned_bps.max(8 * SUB)
                    },
                    round_trip: Duration::ZERO,
                    is_congested: share < 1.0 && !self.has_no_queue,
                    is_void: mbit <= 0.0,
                };
                self.governor.update(self.now, &sample);
            }
            self.selection()
        }
    }

    #[test]
    fn an_unknown_line_is_found_in_one_step_and_rarely_tried_again() {
        let mut shop = Shop { planned_bps: 8 * MAIN, ..Shop::default() };
        assert_eq!(shop.run(2, 10.0), (8, 1));
        assert_eq!(shop.run(3600, 10.0), (8, 1));
        assert!(shop.overloaded < Duration::from_secs(36), "{:?}", shop.overloaded);
    }

    #[test]
    fn a_changing_line_is_followed_and_cameras_are_left_out_last() {
        let mut shop = Shop { planned_bps: 16_000_000, ..Shop::default() };
        assert_eq!([shop.run(60, 20.0), shop.run(3, 3.0), shop.run(9, 3.0)], [(8, 3), (8, 0), (6, 0)]);
        assert_eq!(shop.run(120, 20.0), (8, 3));
        assert_eq!(shop.run(15, 0.1), (1, 0));
    }

    #[test]
    fn a_plan_that_is_too_low_is_exceeded_up_to_the_ceiling() {
        let mut shop = Shop { planned_bps: 2_400_000, ..Shop::default() };
        assert_eq!([shop.run(5, 20.0), shop.run(600, 20.0)], [(5, 0), (8, 0)]);
    }

    #[test]
    fn one_more_camera_does_not_wait_for_a_larger_step_that_has_failed() {
        // The line carries five cameras. Six are tried at second 20.5, and the line is calm again from 25.5.
        let mut shop = Shop { planned_bps: 4 * SUB, ..Shop::default() };
        assert_eq!([shop.run(21, 2.1), shop.run(24, 2.1), shop.run(1, 2.1)], [(6, 0), (4, 0), (5, 0)]);
    }

    #[test]
    fn only_a_step_of_its_own_and_its_aftermath_are_a_trial() {
        let mut shop = Shop { planned_bps: 4 * SUB, ..Shop::default() };
        let mut is_on_trial_after = |seconds, mbit| {
            shop.run(seconds, mbit);
            shop.governor.is_on_trial(shop.now)
        };
        let steps = [(19, 2.1), (2, 2.1), (8, 2.1), (8, 2.1), (3, 1.0)];
        assert_eq!(
            steps.map(|(seconds, mbit)| is_on_trial_after(seconds, mbit)),
            [false, true, true, false, false]
        );
    }

    #[test]
    fn a_burst_a_cut_and_slow_clocks_change_nothing() {
        let mut shop = Shop { planned_bps: 8_000_000, ..Shop::default() };
        assert_eq!([shop.run(1, 3.0), shop.run(5, 10.0), shop.run(30, 0.0)], [(8, 1); 3]);
        shop.has_no_queue = true;
        assert_eq!(shop.run(60, 3.0), (8, 1));
    }

    #[test]
    fn cameras_that_send_a_tenth_of_their_plan_all_get_room_at_once_within_a_stated_rate() {
        let mut shop =
            Shop { planned_bps: SUB, real_bps: Some(40_000), is_rate_stated: true, ..Shop::default() };
        assert_eq!([shop.run(1, 20.0), shop.run(600, 20.0)], [(8, 0); 2]);
        shop.real_bps = Some(400_000);
        assert_eq!(shop.run(1, 20.0), (1, 0));
    }

    #[test]
    fn room_that_the_line_does_not_have_is_given_only_once() {
        let mut shop =
            Shop { planned_bps: SUB, real_bps: Some(40_000), is_rate_stated: true, ..Shop::default() };
        assert_eq!(shop.run(600, 0.1), (1, 0));
        assert_eq!(shop.overloaded, Duration::from_secs(2));
    }
}
