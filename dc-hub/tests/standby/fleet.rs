//! A control log of one hub node and its sites, written by hand.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use decide::control::{
    BitsPerSecond, CameraSpec, ControlCommand, ControlState, FailbackCompletion, FailbackPolicy, HostKind,
    HostSpec, LogPosition, Membership, NodeRole, RecordingLoad, SiteSpec, StandbyTier, TakeoverReason,
};
use decide::{CameraId, Epoch, HostId, NodeId, SiteId, Term};
use wire::UnixMicros;

use super::camera;

const MEGABIT: u64 = 1_000_000;

pub(crate) struct FakeControlLog {
    state: ControlState,
    index: u64,
}

pub(crate) fn site() -> SiteId {
    SiteId::new("shop-1").unwrap()
}

pub(crate) fn hub() -> HostId {
    HostId::new("hub-1").unwrap()
}

impl FakeControlLog {
    /// A site with these cameras, whose standby is placed on the hub.
    pub(crate) fn placed(cameras: &[&str]) -> Self {
        let mut fleet = Self { state: ControlState::default(), index: 0 };
        let room = RecordingLoad { streams: 100, rate: BitsPerSecond(1_000 * MEGABIT) };
        let host = |kind, capacity, domain: &str| HostSpec {
            kind,
            capacity,
            domain: domain.to_owned(),
            draining: false,
            sites_at_once: None,
        };
        let home = HostId::new("shop-1").unwrap();
        let spec = SiteSpec {
            home: home.clone(),
            priority: 1,
            tier: StandbyTier::Warm,
            failback: FailbackPolicy::default(),
            uplink: BitsPerSecond(100 * MEGABIT),
            streams_max: u32::MAX,
            prefer: Vec::new(),
        };
        fleet.must(ControlCommand::AddNode { node: NodeId(1), role: NodeRole::Full });
        fleet.must(ControlCommand::SetHost {
            host: hub(),
            spec: host(HostKind::Node(NodeId(1)), room, "dc-1"),
        });
        fleet.must(ControlCommand::Membership(Membership::of([NodeId(1)])));
        fleet.must(ControlCommand::SetHost {
            host: home,
            spec: host(HostKind::Site(site()), RecordingLoad::default(), "shop"),
        });
        fleet.must(ControlCommand::SetSite { site: site(), spec });
        fleet.configure(1, cameras.iter().map(|id| (camera(id), false)).collect());
        fleet.must(ControlCommand::AssignStandby { site: site(), host: Some(hub()) });
        fleet
    }

    /// Adds sites without cameras, whose names come before the others'. The hub has to watch them too.
    pub(crate) fn crowd(&mut self, count: usize) {
        let spec = self.state.site(&site()).unwrap().spec.clone();
        let machine = self.state.hosts().get(&spec.home).unwrap().spec.clone();
        for name in (0..count).map(|number| format!("depot-{number}")) {
            let (site, home) = (SiteId::new(&name).unwrap(), HostId::new(&name).unwrap());
            let machine = HostSpec { kind: HostKind::Site(site.clone()), ..machine.clone() };
            self.must(ControlCommand::SetHost { host: home.clone(), spec: machine });
            self.must(ControlCommand::SetSite {
                site: site.clone(),
                spec: SiteSpec { home, ..spec.clone() },
            });
            self.must(ControlCommand::AssignStandby { site, host: Some(hub()) });
        }
        let watched = self.state.sites().keys().filter(|site| self.state.probes_cameras_of(site, &hub()));
        assert_eq!(watched.count(), count + 1);
    }

    /// Registers a configuration. `cameras` says for each camera whether it allows only one session.
    pub(crate) fn configure(&mut self, revision: u64, cameras: BTreeMap<CameraId, bool>) {
        let spec = |single_session| CameraSpec {
            priority: 1,
            main_rate: BitsPerSecond(2 * MEGABIT),
            sub_rate: None,
            single_session,
        };
        let cameras = cameras.into_iter().map(|(camera, single)| (camera, spec(single))).collect();
        self.must(ControlCommand::SetSiteConfig {
            site: site(),
            revision,
            cameras,
            log_ins_since: None,
            certificate: UnixMicros(1),
        });
    }

    pub(crate) fn take_over(&mut self) {
        let reason = TakeoverReason::Person { by: "test".to_owned(), reason: "a drill".to_owned() };
        self.must(ControlCommand::TakeOver { site: site(), expected: self.epoch(), host: hub(), reason });
    }

    pub(crate) fn suspect(&mut self) {
        self.must(ControlCommand::OpenRound {
            site: site(),
            holder: HostId::new("shop-1").unwrap(),
            answers: None,
        });
    }

    pub(crate) fn heal(&mut self) {
        self.must(ControlCommand::MarkHealing { site: site(), expected: self.epoch() });
    }

    pub(crate) fn fail_back(&mut self) {
        self.must(ControlCommand::BeginFailback {
            site: site(),
            expected: self.epoch(),
            by: Some("test".to_owned()),
        });
    }

    /// Returns authority to the site, with overlapping recordings of every camera.
    pub(crate) fn finish_failback(&mut self) {
        let cameras: BTreeSet<_> = self.state.site(&site()).unwrap().cameras.keys().cloned().collect();
        self.must(ControlCommand::CompleteFailback(FailbackCompletion {
            site: site(),
            expected: self.epoch(),
            overlap_keyframes: cameras.iter().map(|camera| (camera.clone(), 9)).collect(),
            standby_cameras: Some(cameras),
            standby_silent_for: Duration::ZERO,
        }));
    }

    pub(crate) fn state(&self) -> Arc<ControlState> {
        Arc::new(self.state.clone())
    }

    pub(crate) fn index(&self) -> u64 {
        self.index
    }

    pub(crate) fn epoch(&self) -> Epoch {
        self.state.site(&site()).unwrap().epoch
    }

    fn must(&mut self, command: ControlCommand) {
        self.index += 1;
        let stamp = LogPosition { index: self.index, term: Term(1), time: UnixMicros(0) };
        if let Err(refusal) = self.state.apply(stamp, &command) {
            panic!("{command:?} was refused: {refusal}");
        }
    }
}
