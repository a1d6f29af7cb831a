//! The contents of heartbeats. Reads the recorders' status without waiting for them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use api::events::{DetectorState, EventSource};
use api::status::SiteListener;
use api::status::StreamFindings;
use bytes::Bytes;
use recorder::recording::virtual_server::{StreamStatus, StreamStatuses};
use recorder::settings::Camera;
use sender::UplinkStatus;
use sender::storage::DAY_S;
use tokio::sync::watch;
use wire::holds::Digest;
use wire::proto::RecordingState;
use wire::time::ClockOffset;
use wire::{OriginId, StreamId, proto};

use crate::config::{DeviceToken, RunningConfig, SiteConfig};

/// One in so many heartbeats carries the outlook.
const OUTLOOK_EVERY: u64 = 7;
/// So do the first ones of a run, so that the hub knows the site's time zone as soon as it knows its cameras.
const OUTLOOK_FIRST: u64 = 20;
/// Likewise for what was found out about each stream.
const FINDINGS_EVERY: u64 = 11;
/// So does every heartbeat for this long after a detector has changed, since a slow line skips some.
const CHANGE_REPEATED_FOR: Duration = Duration::from_secs(5);
/// Of all streams together, so that a heartbeat stays below the size that a hub takes.
const DETECTOR_BYTES_MAX: usize = 256 << 10;

/// The recorders on this machine for the cameras of other sites.
pub trait ColocatedRecorders: Send + Sync {
    /// One report for each site. `hosting` contains the hub's instructions for this machine.
    fn beat(&self, hosting: &[proto::Hosting]) -> Vec<proto::ColocatedSiteReport>;
    /// These cameras, each named `site/camera`, turn their own site's recorder away. This machine may be the cause.
    fn make_room(&self, _cameras: &[String], _hosting: &[proto::Hosting]) {}
}

/// The data sources of heartbeats.
#[derive(Clone)]
pub struct HeartbeatBuilder {
    origin: OriginId,
    cameras: Vec<proto::Camera>,
    /// Main streams of cameras that support several clients, so that a standby can record them at the same time.
    shared: Vec<StreamId>,
    /// All streams in the order of `cameras`.
    streams: Vec<StreamId>,
    /// Cameras whose modules' states stay at the site.
    private: Vec<String>,
    statuses: Arc<StreamStatuses>,
    uplink: Arc<UplinkStatus>,
    hosted: Option<Arc<dyn ColocatedRecorders>>,
    /// It changes only with a restart.
    listener: SiteListener,
    updates: Option<watch::Receiver<proto::UpdateReadiness>>,
    retention: Option<Arc<dyn Fn() -> proto::AppliedRetention + Send + Sync>>,
    /// For the watch tokens, which a reload changes.
    running_config: Option<RunningConfig>,
}

/// The parts of a heartbeat that depend on earlier messages of the hub.
#[derive(Clone, Debug, Default)]
pub(super) struct HubState {
    /// The highest known epoch.
    pub(super) epoch: Option<proto::Epoch>,
    /// A drill is running; voters then ignore the heartbeats.
    pub(super) drilled: bool,
    /// The holds that are in effect here.
    pub(super) holds: Option<Digest>,
    /// What this machine must do for other sites.
    pub(super) hosting: Vec<proto::Hosting>,
    pub(super) clock_offset: Option<ClockOffset>,
}

impl HeartbeatBuilder {
    /// `origin` identifies the current run.
    pub fn new(
        config: &SiteConfig,
        origin: OriginId,
        statuses: Arc<StreamStatuses>,
        uplink: Arc<UplinkStatus>,
    ) -> Self {
        let (cameras, shared, streams, hosted) = (Vec::new(), Vec::new(), Vec::new(), None);
        let (private, listener, updates) = (Vec::new(), config.listener(), None);
        Self {
            origin,
            cameras,
            shared,
            streams,
            private,
            statuses,
            uplink,
            hosted,
            listener,
            updates,
            retention: None,
            running_config: None,
        }
        .with_cameras(&config.cameras)
    }

    /// Replaces the cameras.
    #[must_use]
    pub(super) fn with_cameras(self, configured: &[Camera]) -> Self {
        let cameras = configured.iter().map(|camera| proto::Camera {
            id: camera.id.clone(),
            name: camera.name.clone(),
            streams: camera.streams.iter().map(|stream| stream.id.stream().to_owned()).collect(),
        });
        let shared = configured.iter().filter(|camera| !camera.single_session);
        let shared = shared.filter_map(|camera| camera.streams.first()).map(|stream| stream.id.clone());
        let streams = configured.iter().flat_map(|camera| &camera.streams);
        Self {
            cameras: cameras.collect(),
            shared: shared.collect(),
            streams: streams.map(|stream| stream.id.clone()).collect(),
            private: configured.iter().filter(|one| one.modules_stay()).map(|one| one.id.clone()).collect(),
            ..self
        }
    }

    /// Also reports the recorders for other sites.
    #[must_use]
    pub fn with_colocated_recorders(self, hosted: Arc<dyn ColocatedRecorders>) -> Self {
        Self { hosted: Some(hosted), ..self }
    }

    #[must_use]
    pub(crate) fn with_updates(self, readiness: watch::Receiver<proto::UpdateReadiness>) -> Self {
        Self { updates: Some(readiness), ..self }
    }

    pub(crate) fn with_retention(
        self,
        applied: impl Fn() -> proto::AppliedRetention + Send + Sync + 'static,
    ) -> Self {
        Self { retention: Some(Arc::new(applied)), ..self }
    }

    pub(crate) fn with_watch_tokens_of(self, config: RunningConfig) -> Self {
        Self { running_config: Some(config), ..self }
    }

    /// The first message of a connection.
    pub(crate) fn hello(&self, purpose: proto::Purpose, path: &str) -> proto::Hello {
        proto::Hello {
            protocol_min: wire::PROTOCOL,
            protocol_max: wire::PROTOCOL,
            software: wire::version::SITE_SOFTWARE.to_owned(),
            origin: self.origin(),
            cameras: self.cameras.clone(),
            purpose: purpose.into(),
            path: path.to_owned(),
            policies: Vec::new(), // sent by the session
            hosted: String::new(),
            checks_issuers: true,
            knows_received: false,     // set by the session
            has_modules: false,        // set by the sender of heartbeats
            partner_key: Bytes::new(), // likewise
            knows_cards: true,
            knows_pruning: false, // set by the session
            takes_updates: false, // set by the uplink
            disk: None,           // likewise
            position: None,       // set by the sender of heartbeats
        }
    }

    pub(super) fn beat(&self, number: u64, announced: &HubState) -> proto::Beat {
        let has_findings = number < OUTLOOK_FIRST || number.is_multiple_of(FINDINGS_EVERY);
        let with_findings = |id: &StreamId, status: StreamStatus| proto::StreamBeat {
            findings: (has_findings || status.observer.detectors().has_changed_within(CHANGE_REPEATED_FOR))
                .then(|| Box::new(self.for_hub(id, status.observer.findings()).into())),
            ..stream_beat(status)
        };
        let stream = |id| proto::StreamBeat {
            sent_without_detector: self.uplink.is_sent_without_detector(id),
            owed_entries: self.uplink.owed_entries(id),
            ..self.statuses.get(id).map(|status| with_findings(id, status)).unwrap_or_default()
        };
        let (unacked, lag) = self.uplink.unacked_and_lag();
        proto::Beat {
            number,
            sent_us: wire::clock::uncorrected_wall_time().0,
            streams: with_limited_detectors(self.streams.iter().map(stream).collect()),
            unacked_segments: unacked,
            unacked_bytes: 0,
            live_lag_ms_p50: u32::try_from(lag.p50).unwrap_or(u32::MAX),
            live_lag_ms_p99: u32::try_from(lag.p99).unwrap_or(u32::MAX),
            origin: self.origin(),
            epoch: announced.epoch,
            log: 0,
            drilled: announced.drilled,
            holds: announced.holds.map(Digest::to_bytes).unwrap_or_default(),
            colocated: self.hosted.iter().flat_map(|hosted| hosted.beat(&announced.hosting)).collect(),
            clock_offset_us: announced.clock_offset.map(|offset| offset.0),
            outlook: (number < OUTLOOK_FIRST || number.is_multiple_of(OUTLOOK_EVERY))
                .then(|| self.outlook())
                .flatten(),
        }
    }

    pub(super) fn uplink(&self) -> &UplinkStatus {
        &self.uplink
    }

    pub(super) fn colocated_recorders(&self) -> Option<&dyn ColocatedRecorders> {
        self.hosted.as_deref()
    }

    /// The cameras that are recorded now and that a standby could record at the same time.
    pub(super) fn shared_cameras(&self) -> BTreeSet<String> {
        let recorded = |stream: &&StreamId| {
            self.statuses.get(stream).is_some_and(|status| status.state == RecordingState::Recording)
        };
        self.shared.iter().filter(recorded).map(|stream| stream.camera().to_owned()).collect()
    }

    fn outlook(&self) -> Option<proto::Outlook> {
        let outlook = self.uplink.forecast()?;
        let days_left = outlook.storage.and_then(|storage| storage.days_left);
        Some(proto::Outlook {
            storage_left_s: days_left.map(|days| (days * DAY_S) as u64),
            first_loss_us: outlook.first_loss.map(|at| at.0),
            backlog_bytes: outlook.backlog_bytes,
            live_backlog_bytes: Some(outlook.live_backlog_bytes),
            only_at_site_bytes: Some(outlook.only_here_bytes),
            also_at_hub_bytes: Some(outlook.also_at_hub_bytes),
            limited_by_plan: outlook.limited_by_plan,
            time_zone: outlook.time_zone.unwrap_or_default(),
            http_listen: self.listener.address.to_string(),
            on_second_line: self.uplink.snapshot().is_on_second_line(),
            https: self.listener.https,
            line: self.uplink.line(),
            retention: self.retention.as_ref().map(|applied| applied()),
            watch_tokens: (self.running_config.as_ref())
                .map(|config| DeviceToken::replaying(&config.now().device_tokens)),
            complete_since_us: Some(outlook.complete_since.0),
            updates: self.updates.as_ref().map(|readiness| *readiness.borrow()).unwrap_or_default().into(),
        })
    }

    /// The reason for a module's failure quotes the module, which may quote its state.
    fn for_hub(&self, stream: &StreamId, mut findings: StreamFindings) -> StreamFindings {
        let is_private = self.private.iter().any(|camera| camera == stream.camera());
        for detector in findings.detectors.iter_mut().filter(|_| is_private) {
            if matches!(detector.source, EventSource::Module(_)) && detector.state == DetectorState::Failing {
                "the site's own status names the cause".clone_into(&mut detector.detail);
            }
        }
        findings
    }

    fn origin(&self) -> Bytes {
        Bytes::copy_from_slice(&self.origin.0)
    }
}

/// Those that need attention come first.
fn with_limited_detectors(mut streams: Vec<proto::StreamBeat>) -> Vec<proto::StreamBeat> {
    let mut bytes = 0;
    for is_urgent in [true, false] {
        for findings in streams.iter_mut().filter_map(|stream| stream.findings.as_mut()) {
            findings.detectors.retain(|proto::Detector { source, state, detail, tamper }| {
                if is_urgent != (*state == i32::from(proto::DetectorState::Failing) || !tamper.is_empty()) {
                    return true;
                }
                // At least 64, which also limits their number.
                bytes += 64 + source.len() + detail.len() + tamper.len();
                bytes <= DETECTOR_BYTES_MAX
            });
        }
    }
    streams
}

pub(crate) fn stream_beat(status: StreamStatus) -> proto::StreamBeat {
    let (segment, fragment) = status.durable.unwrap_or_default();
    proto::StreamBeat {
        state: status.state.into(),
        last_durable_us: status.last_durable_us.map_or(0, |at| at.0),
        detail: status.detail,
        segment: segment.0,
        fragment,
        keyframes: status.keyframes,
        findings: None,
        sent_without_detector: false,
        owed_entries: 0,
        turned_away: status.observer.is_turned_away(),
    }
}
