//! Reports of sites' machines that record for other sites at the same location. Pure.
//!
//! These hosts don't follow the control log. Their reports are part of their heartbeats, which every voter
//! receives. Since the cameras are next to them, an answer of a camera alone says nothing about the network
//! connection to the site. So a path only counts as up for as long as their own heartbeats have arrived over
//! it without interruption.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use decide::control::{BitsPerSecond, ControlState, RecordingLoad, SiteRecord};
use decide::evidence::CameraProbeResults;
use decide::standby::{StandbyReadiness, streams};
use decide::{BootInstant, CameraId, HostId, PathId, SiteId};

use crate::heartbeats::ColocatedSiteReport;
use crate::standby::CameraProtection;
use crate::standby::protection::trial;

/// After this time without a heartbeat the path counts as interrupted: two are missing.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_millis(1_250);

/// The last known state of colocated hosts.
#[derive(Debug, Default)]
pub(super) struct ColocatedHosts {
    /// For each host and path, since when heartbeats have arrived without interruption, and the time of the
    /// last one.
    paths: BTreeMap<(HostId, PathId), (BootInstant, BootInstant)>,
    /// When a drill last simulated that a site's cameras can't be reached. The path counts as reopened then.
    cameras_hidden_at: BTreeMap<SiteId, BootInstant>,
    protection: BTreeMap<SiteId, BTreeMap<CameraId, CameraProtection>>,
}

impl ColocatedHosts {
    /// Returns the path of the heartbeat, and since when they have arrived over it without interruption.
    pub(super) fn handle_heartbeat(
        &mut self,
        now: BootInstant,
        host: &HostId,
        path: &PathId,
    ) -> Option<(PathId, BootInstant)> {
        let way = (host.clone(), path.clone());
        if !self.paths.contains_key(&way) {
            self.paths.retain(|_, (_, last)| now.since(*last) <= HEARTBEAT_TIMEOUT);
        }
        let way = self.paths.entry(way).or_insert((now, now));
        if now.since(way.1) > HEARTBEAT_TIMEOUT {
            way.0 = now;
        }
        way.1 = now;
        Some((path.clone(), way.0))
    }

    /// Converts a host's report about the cameras of another site.
    pub(super) fn probe_results(
        &mut self,
        now: BootInstant,
        (name, site): (&SiteId, &SiteRecord),
        host: &HostId,
        (path, since): &(PathId, BootInstant),
        report: &ColocatedSiteReport,
    ) -> CameraProbeResults {
        if site.simulates_unreachable_cameras() {
            self.cameras_hidden_at.insert(name.clone(), now);
        }
        let hidden = self.cameras_hidden_at.get(name).copied();
        let since = hidden.map_or(*since, |hidden| hidden.max(*since));
        let sees = report.answering_for.filter(|_| hidden != Some(now));
        let answers = CameraProbeResults {
            site: name.clone(),
            host: host.clone(),
            path: path.clone(),
            through_gateway: false,
            path_up_for: sees.map(|unbroken| unbroken.min(now.since(since))),
            age: report.age,
            cameras: Arc::new(if sees.is_some() { report.answers.clone() } else { BTreeMap::new() }),
        };
        self.protection.insert(name.clone(), protection(site, &answers, report));
        answers
    }

    /// The protection of cameras whose standby is a colocated host.
    pub(super) fn protection(&self) -> impl Iterator<Item = (&CameraId, &CameraProtection)> {
        self.protection.values().flatten()
    }

    /// Forgets hosts and sites that don't need it any more.
    pub(super) fn handle_applied(&mut self, state: &ControlState) {
        let stands_by = |name: &SiteId| {
            let beside = |site: &SiteRecord| {
                site.placement.as_ref().is_some_and(|host| site.colocated_hosts.contains(host))
            };
            state.site(name).is_some_and(beside)
        };
        self.protection.retain(|name, _| stands_by(name));
        self.cameras_hidden_at.retain(|name, _| stands_by(name));
        self.paths.retain(|(host, _), _| state.hosts().get(host).is_some_and(|host| !host.revoked));
    }
}

/// A colocated host doesn't need the site's uplink.
fn protection(
    site: &SiteRecord,
    answers: &CameraProbeResults,
    report: &ColocatedSiteReport,
) -> BTreeMap<CameraId, CameraProtection> {
    let unlimited = RecordingLoad { streams: u32::MAX, rate: BitsPerSecond(u64::MAX) };
    let tried = |camera: &CameraId, _| report.trials.get(camera).map(trial);
    let mut all = streams::standby_readiness(&site.cameras, &answers.cameras, unlimited, tried);
    let recorded =
        report.heartbeat.iter().flat_map(|beat| &beat.cameras).filter(|camera| camera.is_recorded());
    all.extend(recorded.map(|camera| (camera.camera.clone(), StandbyReadiness::Recorded)));
    let with_trial = |(camera, protection)| {
        let tried = report.trials.get(&camera).cloned();
        (camera, CameraProtection::new(protection, tried, None))
    };
    all.into_iter().map(with_trial).collect()
}

#[cfg(test)]
pub(super) mod tests {
    use decide::evidence::CameraProbeResult;

    use super::*;

    const S: Duration = Duration::from_secs(1);

    pub(in crate::quorum) fn site() -> SiteRecord {
        use decide::control::{
            ControlCommand, FailbackPolicy, HostKind, HostSpec, LogPosition, RecordingLoad, SiteSpec,
            StandbyTier,
        };
        let (name, home) = (SiteId::new("shop-1").unwrap(), HostId::new("shop-1").unwrap());
        let kind = HostKind::Site(name.clone());
        let host = HostSpec {
            kind,
            capacity: RecordingLoad::default(),
            domain: "a".to_owned(),
            draining: false,
            sites_at_once: None,
        };
        let spec = SiteSpec {
            home: home.clone(),
            priority: 1,
            tier: StandbyTier::Warm,
            failback: FailbackPolicy::default(),
            uplink: BitsPerSecond(1),
            streams_max: 9,
            prefer: Vec::new(),
        };
        let mut state = ControlState::default();
        let set = [
            ControlCommand::SetHost { host: home, spec: host },
            ControlCommand::SetSite { site: name.clone(), spec },
        ];
        for (index, command) in (1..).zip(set) {
            let at = LogPosition { index, term: decide::Term(1), time: wire::UnixMicros(0) };
            state.apply(at, &command).unwrap();
        }
        state.site(&name).unwrap().clone()
    }

    fn report() -> ColocatedSiteReport {
        let camera = CameraId::new("shop-1/till-1").unwrap();
        ColocatedSiteReport {
            site: SiteId::new("shop-1").unwrap(),
            heartbeat: None,
            answers: BTreeMap::from([(camera, CameraProbeResult::Free)]),
            answering_for: Some(60 * S),
            age: Duration::ZERO,
            trials: BTreeMap::new(),
        }
    }

    #[test]
    fn colocated_probes_count_for_as_long_as_the_host_was_continuously_heard() {
        let (host, name, site) = (HostId::new("shop-2").unwrap(), SiteId::new("shop-1").unwrap(), site());
        let path = PathId::new("wan").unwrap();
        let (mut colocated_hosts, began) = (ColocatedHosts::default(), BootInstant(1_000_000_000));
        let mut unbroken = |ms: u64| {
            let now = began + Duration::from_millis(ms);
            let heard = colocated_hosts.handle_heartbeat(now, &host, &path).unwrap();
            colocated_hosts.probe_results(now, (&name, &site), &host, &heard, &report()).path_up_for
        };
        assert_eq!(unbroken(0), Some(Duration::ZERO));
        assert_eq!((unbroken(1_000), unbroken(2_250)), (Some(S), Some(Duration::from_millis(2_250))));
        assert_eq!(unbroken(3_501), Some(Duration::ZERO), "the way was broken, whatever it saw meanwhile");
        assert_eq!(unbroken(4_501), Some(S));
    }

    #[test]
    fn a_link_drill_hides_colocated_probes_and_resets_the_path() {
        let (host, name, home) = (HostId::new("shop-2").unwrap(), SiteId::new("shop-1").unwrap(), site());
        let drilled = {
            use decide::control::{Drill, DrillKind, DrillSpec};
            let order = DrillSpec {
                id: "x".into(),
                kind: DrillKind::Wan,
                shadow: true,
                length: 30 * S,
                by: "ada".into(),
            };
            SiteRecord {
                drill: Some(Box::new(Drill { index: 1, order, begun: None, failure_over: false })),
                ..home.clone()
            }
        };
        let path = PathId::new("wan").unwrap();
        let (mut colocated_hosts, began) = (ColocatedHosts::default(), BootInstant(1_000_000_000));
        let mut at = |s: u32, site: &SiteRecord| {
            let now = began + s * S;
            let heard = colocated_hosts.handle_heartbeat(now, &host, &path).unwrap();
            colocated_hosts.probe_results(now, (&name, site), &host, &heard, &report())
        };
        let (before, during, after) = (at(0, &home), at(1, &drilled), at(2, &home));
        assert_eq!((before.cameras.len(), during.cameras.len(), after.cameras.len()), (1, 0, 1));
        assert_eq!((during.path_up_for, after.path_up_for), (None, Some(S)));
    }
}
