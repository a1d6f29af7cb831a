//! A hub of three nodes whose status a test changes, and one rule that watches it.

use std::collections::BTreeMap;
use std::time::Duration;

use api::alerts::{AlertEvent, AlertMessage};
use api::status::{
    CameraRecording, HubNode, HubStatus, Interruption, NodeAlerts, NodeReport, NodeState, ProblemKind,
    RecorderKind, Severity, SiteLink, SiteRecording, Status,
};
use wire::{SiteId, UnixMicros};

use crate::{Announced, Criteria, SiteFacts, StoredSilence, Tracker, Troubles};

const START: UnixMicros = UnixMicros(1_700_000_000_000_000);

pub(super) struct World {
    pub(super) status: HubStatus,
    pub(super) facts: BTreeMap<String, SiteFacts>,
    pub(super) silences: Vec<StoredSilence>,
    pub(super) tracker: Tracker,
    pub(super) sites: Vec<SiteId>,
    pub(super) labels: BTreeMap<String, String>,
    pub(super) kinds: Vec<ProblemKind>,
    pub(super) severity: Severity,
    pub(super) is_failing: bool,
    pub(super) now: UnixMicros,
    announced: Announced,
}

pub(super) fn shop(number: usize) -> String {
    format!("shop-{number}")
}

pub(super) fn events(messages: &[AlertMessage]) -> Vec<(AlertEvent, Vec<&str>)> {
    messages.iter().map(|one| (one.event, one.items.iter().map(|item| item.key.as_str()).collect())).collect()
}

impl World {
    /// It has been well for a while. Each site has three cameras, and `hub-1` keeps it.
    pub(super) fn new(sites: usize) -> Self {
        let report = NodeReport { alerts: Some(NodeAlerts::default()), ..NodeReport::default() };
        let node = |id| HubNode {
            name: format!("hub-{id}"),
            id,
            voter: true,
            state: NodeState::Up,
            report: Some(report.clone()),
            ..HubNode::default()
        };
        let mut world = Self {
            status: HubStatus {
                name: "hub-2".into(),
                nodes: [1, 2, 3].map(node).into(),
                ..HubStatus::default()
            },
            facts: BTreeMap::new(),
            silences: Vec::new(),
            tracker: Tracker::default(),
            sites: Vec::new(),
            labels: BTreeMap::new(),
            kinds: Vec::new(),
            severity: Severity::Warning,
            is_failing: false,
            now: START,
            announced: Announced::new(),
        };
        (0..sites).for_each(|site| world.heal(site));
        assert_eq!(world.pass(25), []);
        world
    }

    pub(super) fn heal(&mut self, site: usize) {
        let camera = |number| CameraRecording {
            id: format!("till-{number}"),
            recorded_now: Some(true),
            by: Some(RecorderKind::Site),
            ..CameraRecording::default()
        };
        let recording = SiteRecording { cameras: [0, 1, 2].map(camera).into(), ..SiteRecording::default() };
        let keeper = Some("hub-1".to_owned());
        let link = SiteLink { connected: true, keeper, last_beat_us: UnixMicros::MAX, ..SiteLink::default() };
        self.status.recording.insert(shop(site), recording);
        self.status.sites.insert(shop(site), link);
    }

    pub(super) fn cameras(&mut self, site: usize) -> &mut [CameraRecording] {
        &mut self.status.recording.get_mut(&shop(site)).unwrap().cameras
    }

    pub(super) fn link(&mut self, site: usize) -> &mut SiteLink {
        self.status.sites.get_mut(&shop(site)).unwrap()
    }

    pub(super) fn facts(&mut self, site: usize) -> &mut SiteFacts {
        self.facts.entry(shop(site)).or_default()
    }

    pub(super) fn stop_recording(&mut self, site: usize, camera: usize, cause: &str) {
        let camera = &mut self.cameras(site)[camera];
        (camera.recorded_now, camera.by, camera.cause) = (Some(false), None, Some(cause.to_owned()));
    }

    pub(super) fn darken(&mut self, site: usize) {
        for camera in self.cameras(site) {
            (camera.recorded_now, camera.by, camera.cause) = (None, None, Some("no_contact".to_owned()));
        }
    }

    pub(super) fn take_over(&mut self, site: usize) {
        let recording = self.status.recording.get_mut(&shop(site)).unwrap();
        (recording.authority_at_standby, recording.recorder_down) = (Some("hub-2".to_owned()), true);
        for camera in self.cameras(site) {
            (camera.recorded_now, camera.by, camera.cause) = (Some(true), Some(RecorderKind::Standby), None);
        }
    }

    pub(super) fn kill_keeper(&mut self) {
        (self.status.nodes[0].state, self.status.nodes[0].report) = (NodeState::Down, None);
        for report in self.status.nodes.iter_mut().flat_map(|node| &mut node.report) {
            report.unreachable = vec!["hub-1".to_owned()];
        }
        for link in self.status.sites.values_mut() {
            (link.connected, link.interruption) = (false, Some(Interruption::Stranded));
        }
    }

    pub(super) fn diagnosed(&self) -> HubStatus {
        match Status::Hub(Box::new(self.status.clone())).diagnosed(self.now) {
            Status::Hub(hub) => *hub,
            Status::Site(_) => unreachable!(),
        }
    }

    pub(super) fn troubles(&self) -> Troubles {
        let facts = |site: &str| self.facts.get(site).cloned().unwrap_or_default();
        let mut troubles = Troubles::fold(&self.diagnosed(), &facts, self.now);
        troubles.silence(&self.silences, self.now);
        troubles
    }

    /// The rule has the default times: 60 s to begin, 30 s to be over.
    pub(super) fn pass(&mut self, seconds: u64) -> Vec<AlertMessage> {
        let (mut sent, troubles) = (Vec::new(), self.troubles());
        let rule = Criteria {
            sites: &self.sites,
            labels: &self.labels,
            kinds: &self.kinds,
            severity: self.severity,
            after: Duration::from_secs(60),
            over_after: Duration::from_secs(30),
            is_failing: self.is_failing,
        };
        for _ in 0..seconds {
            self.now = self.now + Duration::from_secs(1);
            for news in self.tracker.observe(rule, &troubles, &self.announced, self.now) {
                for (key, told) in news.changes() {
                    match told {
                        Some(told) => self.announced.insert(key, told.clone()),
                        None => self.announced.remove(&key),
                    };
                }
                sent.push(news.message(String::new(), self.now));
            }
        }
        sent
    }
}

/// Numbers below `bound` that depend on the seed alone.
pub(super) fn dice(mut seed: u64) -> impl FnMut(u64) -> u64 {
    move |bound| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) % bound
    }
}
