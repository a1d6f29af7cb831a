//! The line of each site as the API shows it, and an operator's acceptance of one that is too thin.

use api::status::{LineLoad, SiteLine, TakeoverFit};
use decide::SiteId;
use decide::control::{ControlCommand, ControlState, SiteRecord};
use decide::evidence::CameraProbeResult;
use decide::standby::{StandbyReadiness, StreamRole, UnprotectedReason, select_streams};

use super::site_requests::Rejection;
use super::{Quorum, StandbyProtection};

impl Quorum {
    /// Describes a site's line from the control log and the reports of its keeper and its standby, so all nodes say the same.
    pub fn line(&self, state: &ControlState, name: &SiteId) -> Option<SiteLine> {
        let load = match self.of_all_nodes.borrow().as_ref() {
            Some(all) => all.lines.get(name).copied(),
            None => self.sites.line(name),
        };
        self.line_with(state, name, load)
    }

    /// Does the same for a caller that has the site's report, and shows it beside the result.
    pub fn line_with(&self, state: &ControlState, name: &SiteId, load: Option<LineLoad>) -> Option<SiteLine> {
        let site = state.site(name).filter(|site| !site.revoked)?;
        let line = SiteLine {
            stated_bps: state.fleet().uplink(name).map(|rate| rate.0),
            load,
            takeover: Some(takeover_fit(site, &self.standby_cameras())),
            is_shared: site.standby_records_for_now() || was_just_shared(site, wire::clock::wall()),
            accepted: site.accepted_line,
            ..SiteLine::default()
        };
        Some(line.judged())
    }

    /// Returns the command that accepts a site's line as it is now, and the message for the operator.
    pub(super) fn line_acceptance(
        &self,
        state: &ControlState,
        site: &SiteId,
    ) -> Result<(ControlCommand, String), Rejection> {
        let line = SiteLine { accepted: None, ..self.line(state, site).unwrap_or_default() }.judged();
        let Some(shortfall) = line.shortfall() else {
            let why = format!("the line of {site} isn't known to be too thin: {}", line.description);
            return Err(Rejection::Impossible(why));
        };
        let says = format!(
            "the line of {site} is accepted until it gets worse: {}. Footage that doesn't fit stays at the site, which \
             deletes it in the end without a further warning",
            line.description
        );
        Ok((ControlCommand::AcceptLine { site: site.clone(), shortfall: Some(shortfall) }, says))
    }
}

/// Whether a takeover or a drill has ended so recently that the site's measurement may still show it.
fn was_just_shared(site: &SiteRecord, now: wire::UnixMicros) -> bool {
    let drills =
        site.last_drills.values().filter_map(|drill| Some(drill.begun + drill.order.as_ref()?.length));
    let decided = site.last_decision.as_ref().map(|decision| decision.decided_at);
    drills.chain(decided).any(|end| end - LineLoad::LAGS_FOR < now && now < end + LineLoad::LAGS_FOR)
}

/// Counts cameras by what their standby reports. That leaves open the stream of a camera which it couldn't try.
fn takeover_fit(site: &SiteRecord, protections: &StandbyProtection) -> TakeoverFit {
    let cameras = u32::try_from(site.cameras.len()).unwrap_or(u32::MAX);
    let mut fit = TakeoverFit { rate_bps: site.spec.uplink.0, cameras, ..TakeoverFit::default() };
    if site.present_or_next_standby().is_none() {
        return fit;
    }
    let planned = std::cell::LazyCell::new(|| {
        let all = site.cameras.keys().map(|camera| (camera.clone(), CameraProbeResult::Free)).collect();
        select_streams(&site.cameras, &all, site.spec.standby_budget().rate).selected
    });
    for camera in site.cameras.keys() {
        match protections.get(camera).map(|known| known.protection) {
            Some(StandbyReadiness::Unprotected(UnprotectedReason::NoUplink)) => fit.left_out += 1,
            None | Some(StandbyReadiness::Unprotected(_)) => {}
            Some(StandbyReadiness::Protected | StandbyReadiness::Recorded) => fit.in_main_stream += 1,
            Some(StandbyReadiness::SubStreamOnly) => fit.in_sub_stream += 1,
            Some(_) if planned.contains(&(camera.clone(), StreamRole::Sub)) => fit.in_sub_stream += 1,
            Some(_) => fit.in_main_stream += 1,
        }
    }
    fit
}
