//! Cameras that were tampered with, and detectors that fail.
//!
//! A problem has the same id whether the site or a standby has found it, so a takeover doesn't announce it again.

use std::collections::BTreeSet;

use wire::text::excerpt;

use super::super::agent::AgentStatus;
use super::super::hub::HubStatus;
use super::super::problem::{Problem, ProblemKind as Kind};
use crate::events::{DetectorState, DetectorStatus, EventSource};

/// The detectors of one stream.
struct Watched<'a> {
    site: &'a str,
    /// `CAMERA` or `CAMERA/STREAM`.
    stream: &'a str,
    /// Otherwise that is the problem, not its detectors.
    is_recorded: bool,
    detectors: &'a [DetectorStatus],
}

pub(super) fn at_hub(hub: &HubStatus) -> Vec<Problem> {
    let of_standbys = hub.standby_detectors.iter().filter_map(|(camera, detectors)| {
        let (site, stream) = camera.split_once('/')?;
        Some(Watched { site, stream, is_recorded: true, detectors })
    });
    let of_sites = hub.sites.iter().filter(|(_, link)| link.connected).flat_map(|(site, link)| {
        link.cameras.iter().map(move |stream| Watched {
            site,
            stream: &stream.stream,
            is_recorded: stream.state == "recording",
            detectors: &stream.findings.detectors,
        })
    });
    problems(of_standbys.chain(of_sites))
}

pub(super) fn at_site(agent: &AgentStatus) -> Vec<Problem> {
    problems(agent.streams.iter().map(|(name, stream)| Watched {
        site: &agent.site,
        stream: name,
        is_recorded: stream.state == "recording",
        detectors: &stream.findings.detectors,
    }))
}

fn problems<'a>(streams: impl Iterator<Item = Watched<'a>>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for Watched { site, stream, is_recorded, detectors } in streams {
        for detector in detectors.iter().filter(|detector| detector.needs_attention()) {
            let camera = format!("{site}/{}", stream.split('/').next().unwrap_or_default());
            let name = match &detector.source {
                EventSource::Camera => "its own detection".to_owned(),
                EventSource::Module(name) => format!("module {name}"),
                other => other.to_string(),
            };
            if let Some(label) = &detector.tamper {
                let what = format!("camera {camera} may have been tampered with");
                let why = format!("{name} says `{}`", excerpt(label));
                problems.push(Problem::about(Kind::CameraTampered, &camera, what, &why));
            }
            if is_recorded && detector.state == DetectorState::Failing {
                let (subject, what) = (format!("{camera}/{name}"), format!("camera {camera}: {name} fails"));
                problems.push(Problem::about(
                    Kind::DetectorFails,
                    &subject,
                    what,
                    &excerpt(&detector.detail),
                ));
            }
        }
    }
    let mut ids = BTreeSet::new();
    problems.retain(|problem| ids.insert(problem.id.clone()));
    problems
}

#[cfg(test)]
mod tests {
    use super::super::super::hub::{ReportedStream, SiteLink};
    use super::*;

    fn hub(state: &str, detector: DetectorStatus) -> HubStatus {
        let mut stream =
            ReportedStream { stream: "door/sub".to_owned(), state: state.to_owned(), ..Default::default() };
        stream.findings.detectors = vec![detector];
        let link = SiteLink { connected: true, cameras: vec![stream], ..SiteLink::default() };
        HubStatus { sites: [("shop-1".to_owned(), link)].into(), ..HubStatus::default() }
    }

    fn motion(state: DetectorState, tamper: Option<&str>) -> DetectorStatus {
        let source = EventSource::Module("motion".to_owned());
        DetectorStatus { source, state, detail: "it hangs".to_owned(), tamper: tamper.map(str::to_owned) }
    }

    #[test]
    fn a_detector_fails_only_while_its_camera_is_recorded() {
        let found = at_hub(&hub("recording", motion(DetectorState::Failing, None)));
        assert_eq!(found[0].message, "camera shop-1/door: module motion fails: it hangs");
        assert_eq!((found[0].site.as_deref(), found[0].camera.as_deref()), (Some("shop-1"), Some("door")));
        assert!(at_hub(&hub("down", motion(DetectorState::Failing, None))).is_empty());
        assert!(at_hub(&hub("recording", motion(DetectorState::Waiting, None))).is_empty());
    }

    #[test]
    fn site_and_standby_find_the_same_problem() {
        let covered = motion(DetectorState::Working, Some("covered"));
        let mut hub = hub("recording", covered.clone());
        let ids =
            |hub: &HubStatus| Vec::from_iter(at_hub(hub).into_iter().map(|found| (found.kind, found.id)));
        let at_first = ids(&hub);
        assert!(matches!(at_first[..], [(Kind::CameraTampered, _)]));
        hub.standby_detectors.insert("shop-1/door".to_owned(), vec![covered]);
        assert_eq!(ids(&hub), at_first);
        hub.sites.clear();
        assert_eq!(ids(&hub), at_first);
    }
}
