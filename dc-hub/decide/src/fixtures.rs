//! A small fleet for tests: three hub nodes, each a host, and sites with two cameras.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use wire::{OriginId, SegmentNumber, UnixMicros};

use crate::control::{
    BitsPerSecond, CameraSpec, CommandRefusal, ControlCommand, ControlEvent, ControlState, FailbackPolicy,
    HostKind, HostSpec, LogPosition, Membership, NodeRole, RecordingLoad, SiteSpec, StandbyTier,
};
use crate::detector::{ObservedSilence, SilenceEvidence};
use crate::epoch::{Epoch, Term};
use crate::evidence::{CameraProbeResult, CameraProbeResults};
use crate::heartbeat::{CameraReport, CameraState, FragmentPosition, Heartbeat};
use crate::ids::{CameraId, HostId, NodeId, PathId, SiteId};

pub(crate) fn site(n: u64) -> SiteId {
    SiteId::new(format!("site-{n}")).unwrap()
}

pub(crate) fn host(name: &str) -> HostId {
    HostId::new(name).unwrap()
}

/// The host that hub node `n` is.
pub(crate) fn hub(n: u64) -> HostId {
    host(&format!("hub-{n}"))
}

/// The machine of site `n`.
pub(crate) fn home(n: u64) -> HostId {
    host(&format!("home-{n}"))
}

pub(crate) fn wan() -> PathId {
    PathId::new("wan").unwrap()
}

pub(crate) fn camera(site: &SiteId, n: u64) -> CameraId {
    CameraId::new(format!("{site}/camera-{n}")).unwrap()
}

pub(crate) fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

pub(crate) fn secs(s: u64) -> Duration {
    Duration::from_secs(s)
}

pub(crate) const MEGABIT: u64 = 1_000_000;

pub(crate) fn camera_spec() -> CameraSpec {
    CameraSpec {
        priority: 1,
        main_rate: BitsPerSecond(4 * MEGABIT),
        sub_rate: Some(BitsPerSecond(MEGABIT / 2)),
        single_session: false,
    }
}

pub(crate) fn site_spec(n: u64) -> SiteSpec {
    SiteSpec {
        home: home(n),
        priority: 1,
        tier: StandbyTier::Warm,
        failback: FailbackPolicy::default(),
        uplink: BitsPerSecond(100 * MEGABIT),
        streams_max: u32::MAX,
        prefer: Vec::new(),
    }
}

pub(crate) fn room_for(cameras: u32) -> RecordingLoad {
    RecordingLoad { streams: cameras, rate: BitsPerSecond(u64::from(cameras) * 4 * MEGABIT) }
}

pub(crate) fn host_spec(kind: HostKind, domain: &str, cameras: u32) -> HostSpec {
    HostSpec {
        kind,
        capacity: room_for(cameras),
        domain: domain.to_owned(),
        draining: false,
        sites_at_once: None,
    }
}

/// A control log: a state and where it stands.
#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    pub(crate) state: ControlState,
    pub(crate) index: u64,
    pub(crate) term: u64,
    pub(crate) time: UnixMicros,
}

impl Log {
    /// Three voters with room for 20 cameras each, and so many sites with their places on hub-1.
    pub(crate) fn fleet(sites: u64) -> Self {
        let mut log = Self { term: 1, ..Self::default() };
        for n in 1..=3 {
            log.must(ControlCommand::AddNode { node: NodeId(n), role: NodeRole::Full });
            let spec = host_spec(HostKind::Node(NodeId(n)), &format!("dc-{n}"), 20);
            log.must(ControlCommand::SetHost { host: hub(n), spec });
        }
        log.must(ControlCommand::Membership(Membership::of([1, 2, 3].map(NodeId))));
        for n in 1..=sites {
            log.add_site(n);
            log.must(ControlCommand::AssignStandby { site: site(n), host: Some(hub(1)) });
        }
        log
    }

    pub(crate) fn add_site(&mut self, n: u64) {
        let spec = host_spec(HostKind::Site(site(n)), &format!("place-{n}"), 0);
        self.must(ControlCommand::SetHost { host: home(n), spec });
        self.must(ControlCommand::SetSite { site: site(n), spec: site_spec(n) });
        let cameras = (1..=2).map(|c| (camera(&site(n), c), camera_spec())).collect();
        self.must(ControlCommand::SetSiteConfig {
            site: site(n),
            revision: 1,
            cameras,
            log_ins_since: None,
            certificate: UnixMicros(1),
        });
    }

    pub(crate) fn apply(&mut self, command: ControlCommand) -> Result<Vec<ControlEvent>, CommandRefusal> {
        self.index += 1;
        self.state.apply(LogPosition { index: self.index, term: Term(self.term), time: self.time }, &command)
    }

    pub(crate) fn must(&mut self, command: ControlCommand) -> Vec<ControlEvent> {
        self.apply(command.clone()).unwrap_or_else(|refusal| panic!("{command:?} was refused: {refusal}"))
    }

    pub(crate) fn epoch(&self, n: u64) -> Epoch {
        self.state.site(&site(n)).unwrap().epoch
    }
}

/// The probe results of `host` when all cameras answer, on a path that has been up for an hour.
pub(crate) fn answers(n: u64, host: HostId) -> CameraProbeResults {
    let cameras: BTreeMap<_, _> = (1..=2).map(|c| (camera(&site(n), c), CameraProbeResult::Free)).collect();
    CameraProbeResults {
        site: site(n),
        host,
        path: wan(),
        through_gateway: false,
        path_up_for: Some(secs(3_600)),
        age: Duration::ZERO,
        cameras: cameras.into(),
    }
}

/// The probe results of `host` when no camera answers.
pub(crate) fn no_answers(n: u64, host: HostId) -> CameraProbeResults {
    CameraProbeResults { path_up_for: None, cameras: Arc::default(), ..answers(n, host) }
}

pub(crate) fn quiet() -> ObservedSilence {
    let evidence = SilenceEvidence::PathUnbroken { gap_p999: ms(600) };
    ObservedSilence { silent_for: secs(2), required: secs(2), evidence }
}

pub(crate) fn origin(n: u8) -> OriginId {
    OriginId([n; 16])
}

/// Beat `number` of run `run` of a site whose cameras both make a fragment and a keyframe a second.
pub(crate) fn beat(n: u64, run: u8, number: u64) -> Heartbeat {
    let camera_beat = |c| CameraReport {
        camera: camera(&site(n), c),
        state: CameraState::Recording,
        durable: Some(FragmentPosition {
            segment: SegmentNumber(number / 20),
            fragment: (number as u32 % 20) / 2,
        }),
        keyframes: number / 2,
    };
    Heartbeat {
        origin: origin(run),
        number,
        epoch: Epoch::default(),
        applied_index: 0,
        cameras: (1..=2).map(camera_beat).collect(),
    }
}
