//! Cameras that should be protected and aren't. Each is a problem, unless another problem names the same cause.

use std::collections::BTreeSet;
use std::time::Duration;

use wire::{UnixMicros, limits};

use crate::status::hub::HubStatus;
use crate::status::problem::{Problem, ProblemKind as Kind};
use crate::status::recording::{StandbyCamera, UnprotectedCause as Cause};

/// The time that a site gets to report on its line after it has connected.
const LINE_REPORT_WITHIN: Duration = Duration::from_secs(30);

pub(super) fn cameras(hub: &HubStatus, now: UnixMicros) -> Vec<Problem> {
    let reported = hub.nodes.iter().flat_map(|node| &node.report).flat_map(|report| &report.unprotected);
    let without_network: BTreeSet<_> = hub.unprotected.keys().chain(reported).map(String::as_str).collect();
    let mut problems = Vec::new();
    for (name, camera) in hub.standby_cameras.iter().filter(|(_, camera)| camera.needs_attention) {
        let site = name.split_once('/').map_or(name.as_str(), |(site, _)| site);
        let is_reported = match camera.cause {
            _ if without_network.contains(site) => true,
            Some(Cause::NoAnswer) => has_failing_gateway(hub, site, now),
            Some(Cause::NoUplink) => is_line_accounted_for(hub, site, now),
            Some(Cause::TooManyCameras) => is_beyond(hub, site, &limits::STANDBY_CAMERAS),
            Some(Cause::NoStandby) => is_beyond(hub, site, &limits::WATCHED_SITES),
            _ => false,
        };
        if !is_reported {
            problems.push(problem(name, camera));
        }
    }
    problems
}

fn problem(name: &str, camera: &StandbyCamera) -> Problem {
    let what = format!("camera {name} is {}", camera.description);
    let problem = Problem::about(Kind::StandbyFails, name, what, "");
    let advice = match camera.cause {
        Some(Cause::NoAnswer) => {
            "Check the VPN, route or gateway from the hub to the camera. If the site needs no standby, set its tier to `none`."
        }
        Some(Cause::NoUplink) => {
            "State the line's rate as the site's uplink_mbit in the fleet file, or give its cameras sub streams."
        }
        Some(Cause::TooManyCameras) => limits::STANDBY_CAMERAS.advice,
        Some(Cause::NoStandby) => "`holdfast why` says for each node why it can't be the site's standby.",
        _ => return problem,
    };
    Problem { advice: advice.to_owned(), ..problem }
}

fn has_failing_gateway(hub: &HubStatus, site: &str, now: UnixMicros) -> bool {
    let mut problems = hub.gateways.get(site).into_iter().flatten().flat_map(|one| one.problems(site, now));
    problems.any(|problem| matches!(problem.kind, Kind::GatewayUnavailable | Kind::GatewayRefused))
}

/// Whether the site's line is a problem of its own, was accepted as it is, or can't be judged at present.
fn is_line_accounted_for(hub: &HubStatus, site: &str, now: UnixMicros) -> bool {
    let link = hub.sites.get(site);
    let is_unreported =
        link.is_none_or(|link| !link.connected || now.since(link.since_us) < LINE_REPORT_WITHIN);
    is_unreported
        || hub.lines.get(site).is_some_and(|line| {
            let left_out = line.takeover.map_or(0, |takeover| takeover.left_out);
            line.shortfall().is_some()
                || line.accepted.is_some_and(|accepted| left_out <= accepted.unprotected)
                || line.is_shared
                || line.load.is_some_and(|load| load.is_second_line)
        })
}

fn is_beyond(hub: &HubStatus, site: &str, which: &limits::Limit) -> bool {
    let mut reached = hub.limits.iter().filter(|limit| limit.is_reached);
    reached.any(|limit| limit.name == which.name && limit.site.as_deref() == Some(site))
}

#[cfg(test)]
mod tests {
    use wire::SiteId;

    use super::*;
    use crate::status::{
        CameraRecording, GatewayState, GatewayStatus, LimitUse, LineLoad, ProtectedCameras, SiteLine,
        SiteLink, SiteRecording, Status, TakeoverFit,
    };

    const NOW: UnixMicros = UnixMicros(3_600_000_000);

    /// A hub whose site `shop-1` has one camera that is unprotected for `cause`, while that of `shop-2` is protected.
    fn hub(cause: Cause) -> HubStatus {
        let unprotected = StandbyCamera {
            protected: Some(false),
            cause: Some(cause),
            needs_attention: true,
            ..StandbyCamera::default()
        };
        let protected = StandbyCamera { protected: Some(true), ..StandbyCamera::default() };
        let door = CameraRecording { id: "door".to_owned(), recorded_now: Some(true), ..Default::default() };
        let mut hub = HubStatus::default();
        for (site, known) in [("shop-1", unprotected), ("shop-2", protected)] {
            let link = SiteLink { connected: true, last_beat_us: NOW, ..SiteLink::default() };
            hub.sites.insert(site.to_owned(), link);
            hub.recording
                .insert(site.to_owned(), SiteRecording { cameras: vec![door.clone()], ..Default::default() });
            hub.standby_cameras.insert(format!("{site}/door"), known);
        }
        hub
    }

    fn kinds(hub: &HubStatus) -> Vec<Kind> {
        let status = Status::Hub(Box::new(hub.clone())).diagnosed(NOW);
        status.problems().iter().map(|problem| problem.kind).collect()
    }

    #[test]
    fn a_silent_camera_is_a_problem_unless_its_gateway_is() {
        let mut hub = hub(Cause::NoAnswer);
        assert_eq!(kinds(&hub), [Kind::StandbyFails]);
        for (state, kind) in
            [(GatewayState::Connected, Kind::StandbyFails), (GatewayState::Away, Kind::GatewayUnavailable)]
        {
            hub.gateways
                .insert("shop-1".to_owned(), vec![GatewayStatus { state, ..GatewayStatus::default() }]);
            assert_eq!(kinds(&hub), [kind]);
        }
    }

    #[test]
    fn a_camera_that_is_left_out_is_a_problem_unless_the_line_is_one_or_was_accepted() {
        let mut hub = hub(Cause::NoUplink);
        let mut kinds_with = |line: SiteLine| {
            hub.lines.insert("shop-1".to_owned(), line.judged());
            kinds(&hub)
        };
        let takeover = Some(TakeoverFit { cameras: 1, left_out: 1, ..TakeoverFit::default() });
        let unmeasured = SiteLine { takeover, load: Some(LineLoad::default()), ..SiteLine::default() };
        assert_eq!(kinds_with(unmeasured.clone()), [Kind::StandbyFails]);
        let stated = SiteLine { stated_bps: Some(1_000_000), ..unmeasured };
        assert_eq!(kinds_with(stated.clone()), [Kind::LineTooThin]);
        assert_eq!(kinds_with(SiteLine { accepted: stated.shortfall(), ..stated }), []);
    }

    #[test]
    fn a_camera_beyond_the_limit_is_one_problem() {
        let mut hub = hub(Cause::TooManyCameras);
        assert_eq!(kinds(&hub), [Kind::StandbyFails]);
        hub.limits.push(LimitUse::reached(&limits::STANDBY_CAMERAS, Some(&SiteId::new("shop-1").unwrap())));
        assert_eq!(kinds(&hub), [Kind::LimitReached]);
    }

    #[test]
    fn only_the_cameras_that_a_caller_may_see_are_counted() {
        let mut hub = hub(Cause::NoAnswer);
        assert_eq!(hub.count_protected_cameras(None), ProtectedCameras { protected: 1, total: 2 });
        hub.restrict(&|site| site == "shop-1");
        assert_eq!(hub.protected_cameras, Some(ProtectedCameras { protected: 0, total: 1 }));
    }
}
