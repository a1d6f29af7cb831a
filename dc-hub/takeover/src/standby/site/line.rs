//! Fits the streams of one site to its line: tells the governor what the routes and sessions show, and carries out its budget.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use decide::CameraId;
use decide::control::{BitsPerSecond, ControlState, RecordingLoad, SiteRecord, SiteSpec};
use decide::standby::LineDemand;
use recorder::recording::camera::LineState;

use super::{RETRY_INTERVAL, SiteTask};
use crate::gateways::GatewayLink;
use crate::standby::boot;
use crate::standby::uplink_governor::{LineSample, UplinkGovernor};

/// A heartbeat of the site's recorder shows for this long that the line works.
const HEARD_WITHIN: Duration = Duration::from_millis(1_500);

impl SiteTask {
    /// Updates the budget for the site's line, and switches the cameras to the streams that fit it.
    pub(super) async fn fit_line(&mut self, state: &ControlState, links: &[Arc<GatewayLink>]) {
        self.recorders.end_overlaps();
        self.review_line(state, links);
        self.switch_streams().await;
    }

    /// Gives the governor a sample of how the line is doing, and tells the recorders the line's state.
    fn review_line(&mut self, state: &ControlState, links: &[Arc<GatewayLink>]) {
        let Some(site) = state.site(&self.site) else { return };
        let stated = state.fleet().uplink(&self.site).unwrap_or_else(&*self.shared.options.configured_uplink);
        let now = boot();
        let demand = self.runner.demand(self.routes.answering());
        let deliveries = self.recorders.deliveries();
        let measure =
            |camera: &CameraId| Some((camera.clone(), self.recorders.findings(camera).video?.rate_bps?));
        let measured_bps: BTreeMap<_, _> = demand.open.keys().filter_map(measure).collect();
        // On a full line all probes may fail while frames still arrive.
        let video = deliveries.values().map(|delivery| delivery.video).sum();
        let video_before = std::mem::replace(&mut self.delivered_video, video);
        let is_down = video_before == video
            && self.routes.answering().is_empty()
            && self.last_heartbeat.is_none_or(|heard| now.since(heard) > HEARD_WITHIN)
            && !links.iter().any(|link| link.is_heard());
        let is_used = |link: &GatewayLink| {
            demand
                .open
                .keys()
                .any(|camera| self.routes.gateway_of(camera) == Some(link.certificate.name.as_str()))
        };
        let sample = LineSample {
            demand: &demand,
            deliveries: &deliveries,
            measured_bps: &measured_bps,
            ceiling_bps: ceiling_bps(&demand, site, stated),
            round_trip: self.routes.round_trip(),
            is_congested: self.routes.is_congested()
                || links.iter().any(|link| link.is_uplink_full() && is_used(link)),
            is_void: is_down
                || self.shared.options.load.is_late()
                || self.recorders.is_overlap_filling_line(),
        };
        if demand.open.is_empty() && self.runner.authority().is_none() {
            self.governor = UplinkGovernor::default();
        } else {
            self.governor.update(now, &sample);
        }
        let before = self.recorders.line.state();
        self.recorders.line.set_state(LineState {
            // A budget is four fifths of a line.
            rate_bps: self
                .governor
                .budget_bps()
                .map_or(site.spec.uplink.0, |bps| bps.saturating_add(bps / 4)),
            used_bps: if demand.open.is_empty() { demand.planned_bps } else { demand.used_bps() },
            round_trip: sample.round_trip,
            is_on_trial: self.governor.is_on_trial(now),
            congested_us: sample.is_congested.then_some(now.0).or(before.congested_us),
            down_us: is_down.then_some(now.0).or(before.down_us),
        });
    }

    /// Changes the stream of each camera for which the runner has selected another under the present budget.
    async fn switch_streams(&mut self) {
        let Some(accepted) = &self.accepted else { return };
        let budget_bps = self.governor.budget_bps();
        let changes = self.runner.refit(budget_bps.map(BitsPerSecond), self.routes.answering());
        for (camera, stream) in changes {
            tracing::info!(%camera, ?stream, budget_bps, "standby changes the camera's stream to fit the site's line");
            if let Err(error) = self.recorders.switch(accepted, &camera, stream).await {
                tracing::error!(%camera, %error, "standby can't record");
                self.retry_at.insert(camera, boot() + RETRY_INTERVAL);
            }
        }
    }

    /// Returns the load that the standby may add at present: the planned one, with the governor's rate if it has found one.
    pub(super) fn budget(&self, site: &SiteRecord) -> RecordingLoad {
        let planned = site.spec.standby_budget();
        RecordingLoad { rate: self.governor.budget_bps().map_or(planned.rate, BitsPerSecond), ..planned }
    }
}

/// Returns the highest budget that the governor may try. A dead recorder can't report that its line has recovered, so a measured rate
/// may be exceeded until every camera has a stream. The `stated` rate is never exceeded, nor is a reservation that the host had no
/// room to raise.
fn ceiling_bps(demand: &LineDemand, site: &SiteRecord, stated: BitsPerSecond) -> u64 {
    if demand.planned_bps < site.spec.standby_budget().rate.0 {
        return demand.planned_bps;
    }
    let allowed = SiteSpec { uplink: stated, ..site.spec.clone() }.standby_budget().rate;
    demand.every_camera_bps.min(allowed.0).max(demand.planned_bps)
}
