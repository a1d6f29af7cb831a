//! What this machine does for one other site.

use std::sync::Arc;
use std::time::Duration;

use api::status::StreamFindings;
use archive::Archive;
use archive::live::LiveSegments;
use bytes::Bytes;
use parking_lot::Mutex;
use recorder::recording::camera::RoomFor;
use recorder::recording::virtual_server::{StreamStatus, StreamStatuses};
use recorder::settings::Camera;
use sender::replication::ReplicationRulesWatch;
use sender::{RecorderKind, ReplicationSource, UplinkStatus};
use service::config::check::EnumSetting;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use wire::holds::Digest;
use wire::{OriginId, SiteId, proto};

use super::probes::ProbeResults;
use crate::config::{HostedSiteConfig, When};
use crate::heartbeats::stream_beat;

/// The hub repeats a request for room with each heartbeat, so it lasts until two are missing.
const ROOM_LEASE: Duration = Duration::from_millis(1_250);

/// Why a camera is recorded. Each reason has its own run, since their footage is sent and kept differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    /// A `[[host]]` section.
    Listed,
    Paired,
}

/// What follows from a pair.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Paired {
    pub(crate) cameras: Vec<Camera>,
    pub(crate) left_out: Vec<proto::LeftOutCamera>,
    /// The site's holds that are saved here.
    pub(crate) holds: Option<Digest>,
}

pub struct HostedSite {
    pub(super) site: SiteId,
    pub(super) listed: Option<HostedSiteConfig>,
    pub(super) paired: watch::Sender<Option<Paired>>,
    /// How the copy is sent, while there is a pair or footage of one.
    pub(super) copy_rules: watch::Sender<Option<Arc<ReplicationRulesWatch>>>,
    /// The status of sending the footage to the hub.
    pub(crate) link: Arc<UplinkStatus>,
    /// Cancelled when this machine has nothing more to do with the site.
    pub(crate) removed: CancellationToken,
    listed_run: Mutex<Option<Run>>,
    paired_run: Mutex<Option<Run>>,
    pub(super) probe_results: Mutex<ProbeResults>,
}

/// Present while recording.
pub(super) struct Run {
    pub(super) origin: OriginId,
    pub(super) statuses: Arc<StreamStatuses>,
}

impl HostedSite {
    pub(super) fn new(site: SiteId, listed: Option<HostedSiteConfig>) -> Self {
        Self {
            site,
            listed,
            paired: watch::Sender::default(),
            copy_rules: watch::Sender::default(),
            link: Arc::default(),
            removed: CancellationToken::new(),
            listed_run: Mutex::default(),
            paired_run: Mutex::default(),
            probe_results: Mutex::default(),
        }
    }

    pub(crate) fn site(&self) -> &SiteId {
        &self.site
    }

    pub(super) fn run(&self, reason: Reason) -> &Mutex<Option<Run>> {
        match reason {
            Reason::Listed => &self.listed_run,
            Reason::Paired => &self.paired_run,
        }
    }

    pub(super) fn when(&self, reason: Reason) -> When {
        self.listed.as_ref().filter(|_| reason == Reason::Listed).map_or(When::Always, |listed| listed.when)
    }

    /// A camera that the pair records isn't recorded for the section as well.
    pub(super) fn cameras(&self, reason: Reason) -> Vec<Camera> {
        let paired = self.paired.borrow();
        let paired = paired.as_ref().map_or(&[][..], |paired| &paired.cameras);
        let listed = self.listed.iter().flat_map(|listed| &listed.cameras);
        match reason {
            Reason::Paired => paired.to_vec(),
            Reason::Listed => {
                listed.filter(|camera| paired.iter().all(|other| other.id != camera.id)).cloned().collect()
            }
        }
    }

    pub(super) fn all_cameras(&self) -> Vec<Camera> {
        [self.cameras(Reason::Paired), self.cameras(Reason::Listed)].concat()
    }

    /// Leaves the devices of the `turned_away` cameras to the site's own recorder. With authority, only the probes give way.
    pub(super) fn make_room(&self, turned_away: &[String], hosting: &[proto::Hosting]) {
        let has_authority =
            hosting.iter().any(|order| order.site == self.site.as_str() && order.epoch.is_some());
        let asker = if has_authority { RoomFor::Other } else { RoomFor::SiteRecorder };
        let is_named = |camera: &&Camera| turned_away.contains(&format!("{}/{}", self.site, camera.id));
        for device in self.all_cameras().iter().filter(is_named).filter_map(Camera::device) {
            device.ask_for_room(asker, ROOM_LEASE);
        }
    }

    pub(super) fn stream_status(&self, reason: Reason, camera: &Camera) -> Option<StreamStatus> {
        self.run(reason).lock().as_ref()?.statuses.get(&camera.streams.first()?.id)
    }

    /// What the uplink sends for the site, until [`Self::source_changes`].
    pub(crate) fn source(&self, archive: &Archive, live: &Arc<LiveSegments>) -> ReplicationSource {
        let (recorder, replication) = match self.copy_rules.borrow().clone() {
            Some(rules) => (RecorderKind::Partner, rules),
            None => (RecorderKind::Standby, Arc::new(ReplicationRulesWatch::unlimited())),
        };
        let (site, status) = (self.site.clone(), self.link.clone());
        ReplicationSource {
            site,
            recorder,
            archive: archive.clone(),
            live: live.clone(),
            replication,
            status,
        }
    }

    pub(crate) fn source_changes(&self) -> watch::Receiver<Option<Arc<ReplicationRulesWatch>>> {
        self.copy_rules.subscribe()
    }

    /// `None` if only the footage of a pair that has ended is left.
    pub(crate) fn status(&self, trouble: Option<String>) -> Option<api::status::HostedSite> {
        let (link, is_partner) = (self.link.snapshot(), self.paired.borrow().is_some());
        let when = if is_partner { When::Always } else { self.listed.as_ref()?.when };
        Some(api::status::HostedSite {
            site: self.site.to_string(),
            when: when.name().to_owned(),
            recording: self.origin().is_some(),
            connected: link.connected,
            unacked: link.unacked,
            detail: link.detail,
            is_partner,
            trouble,
        })
    }

    pub(crate) fn records_for_pair(&self) -> bool {
        self.paired_run.lock().is_some()
    }

    /// Waits while only the footage of a pair that has ended is left.
    pub(crate) async fn until_in_service(&self) {
        if self.listed.is_none() {
            let _ = self.paired.subscribe().wait_for(Option::is_some).await; // never fails: the sender exists
        }
    }

    fn origin(&self) -> Option<OriginId> {
        [Reason::Paired, Reason::Listed]
            .into_iter()
            .find_map(|reason| Some(self.run(reason).lock().as_ref()?.origin))
    }

    /// `hosting` contains the hub's instructions for this machine. `None` like [`Self::status`].
    pub(crate) fn report(&self, hosting: &[proto::Hosting]) -> Option<proto::ColocatedSiteReport> {
        let paired = self.paired.borrow().as_ref().map(|paired| (paired.left_out.clone(), paired.holds));
        let is_partner = paired.is_some();
        let (left_out, holds) = paired.or_else(|| self.listed.as_ref().map(|_| Default::default()))?;
        let order = hosting.iter().find(|order| order.site == self.site.as_str());
        let (probe_results, now) = (self.probe_results.lock().clone(), wire::clock::wall());
        let (unbroken_ms, age_ms) = probe_results.reachable_period(wire::clock::now()).unwrap_or_default();
        let mut cameras = Vec::new();
        for reason in [Reason::Paired, Reason::Listed] {
            cameras.extend(self.cameras(reason).into_iter().map(|camera| proto::ColocatedCamera {
                recorder: self.stream_status(reason, &camera).map(with_findings),
                answer: probe_results.answer(&camera.id).into(),
                trial: probe_results.trial(&camera.id, now),
                id: camera.id,
            }));
        }
        Some(proto::ColocatedSiteReport {
            site: self.site.as_str().to_owned(),
            cameras,
            origin: self.origin().map(|origin| Bytes::copy_from_slice(&origin.0)).unwrap_or_default(),
            epoch: order.and_then(|order| order.epoch),
            log: order.map_or(0, |order| order.log),
            unbroken_ms,
            age_ms,
            is_partner,
            left_out,
            holds: holds.map(Digest::to_bytes).unwrap_or_default(),
        })
    }
}

fn with_findings(status: StreamStatus) -> proto::StreamBeat {
    let StreamFindings { detectors, flaws, .. } = status.observer.findings();
    let has_any = !detectors.is_empty() || !flaws.is_empty();
    let findings = has_any.then(|| StreamFindings { detectors, flaws, ..StreamFindings::default() }.into());
    proto::StreamBeat { findings: findings.map(Box::new), ..stream_beat(status) }
}
