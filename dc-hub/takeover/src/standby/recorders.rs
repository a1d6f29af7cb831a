//! Records the cameras of one site into the vault.
//!
//! It is an ordinary recorder with its own origin, so its recordings can't be confused with those of the
//! site, and both appear in the timeline.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::status::StreamFindings;
use archive::ArchiveError;
use decide::heartbeat::{CameraReport, CameraState, FragmentPosition, Heartbeat};
use decide::standby::StreamRole;
use decide::{BootInstant, CameraId, Epoch, SiteId};
use modules::Analysis;
use recorder::recording::camera::{
    self, AllowedAddresses, CameraSessionOptions, DescribedSession, FailedLoginLimit, SiteLine,
    StreamDelivery,
};
use recorder::recording::virtual_server::{
    HeadStart, RunRestarts, StopReason, StreamStatus, StreamStatuses, VirtualServer, VirtualServerContext,
};
use recorder::settings::{Camera, StandbyConfig, Stream};
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;
use wire::proto::RecordingState;
use wire::{ReplicationMode, StreamId};

use super::overlap::Overlap;
use super::{StandbyHostOptions, boot, site_spec};

/// Why a camera is not being recorded.
#[derive(Debug, thiserror::Error)]
pub(super) enum BeginError {
    /// The camera is in the control log, but not in the stored configuration.
    #[error("it is not in the configuration that the site sent")]
    Unknown,
    #[error(transparent)]
    Archive(#[from] ArchiveError),
}

/// The recorders of one site.
pub(super) struct Recorders {
    options: StandbyHostOptions,
    site: SiteId,
    pub(super) line: Arc<SiteLine>,
    /// Whether this host has authority over the site.
    took_over: bool,
    /// The cameras that have refused the site's own recorder, as of its last heartbeat.
    pub(super) refused_at_site: Vec<CameraId>,
    /// The cameras that it was recording then, whose logins are thus known to have worked.
    pub(super) recorded_at_site: Vec<CameraId>,
    /// What runs on each camera now; nothing on the others.
    analyses: BTreeMap<String, Analysis>,
    server: Option<VirtualServer>,
    restarts: RunRestarts,
    beats: u64,
    /// Cameras of the run, including those that were stopped, so that heartbeats mention them.
    cameras: BTreeMap<CameraId, CameraRecording>,
    prepared: BTreeMap<CameraId, PreparedConnection>,
    head_starts: BTreeMap<CameraId, HeadStart>,
    /// The site's standby has counted it.
    is_head_start_spare: bool,
    /// Runs that are closing their segments.
    closing: JoinSet<()>,
}

struct CameraRecording {
    stream: StreamId,
    on: bool,
    /// The stream that this one replaces, while that goes on.
    outgoing: Option<Overlap>,
}

struct PreparedConnection {
    stream: StreamId,
    addresses: AllowedAddresses,
    task: AbortOnDropHandle<Option<DescribedSession>>,
}

impl Recorders {
    pub(super) fn new(options: StandbyHostOptions, site: SiteId) -> Self {
        Self {
            options,
            site,
            took_over: false,
            refused_at_site: Vec::new(),
            recorded_at_site: Vec::new(),
            line: Arc::default(),
            analyses: BTreeMap::new(),
            server: None,
            restarts: RunRestarts::default(),
            beats: 0,
            cameras: BTreeMap::new(),
            prepared: BTreeMap::new(),
            head_starts: BTreeMap::new(),
            is_head_start_spare: false,
            closing: JoinSet::new(),
        }
    }

    /// Is anything being recorded?
    pub(super) fn is_recording(&self) -> bool {
        self.cameras.values().any(|recorded| recorded.on)
    }

    pub(super) fn has_head_start(&self) -> bool {
        !self.head_starts.is_empty()
    }

    pub(super) fn recorded_cameras(&self) -> impl Iterator<Item = &str> {
        self.cameras.iter().filter(|(_, recorded)| recorded.on).map(|(id, _)| id.local())
    }

    pub(super) fn set_analyses(&mut self, accepted: &StandbyConfig, analyses: BTreeMap<String, Analysis>) {
        self.analyses = analyses;
        self.configure(accepted, self.took_over);
    }

    /// Connects to a camera's main stream without starting it.
    pub(super) fn prepare(&mut self, accepted: &StandbyConfig, id: &CameraId) {
        let Some((camera, stream)) = find(accepted, id, StreamRole::Main) else { return };
        let task =
            AbortOnDropHandle::new(tokio::spawn(camera::prepare(CameraSessionOptions::of(camera, stream))));
        self.prepared.insert(
            id.clone(),
            PreparedConnection { stream: stream.id.clone(), addresses: camera.addresses.clone(), task },
        );
    }

    /// Not a stream that the site keeps to itself, nor a camera that a head start has disturbed.
    pub(super) fn may_start_ahead(&self, accepted: &StandbyConfig, id: &CameraId, which: StreamRole) -> bool {
        find(accepted, id, which).is_some_and(|(_, stream)| stream.replicate != ReplicationMode::Never)
            && !self.options.head_starts.was_disturbed(id)
    }

    pub(super) fn begin_head_start(
        &mut self,
        accepted: &StandbyConfig,
        cameras: BTreeMap<CameraId, StreamRole>,
        is_spare: bool,
    ) {
        self.is_head_start_spare = is_spare;
        if !is_spare {
            self.options.head_starts.count_begun();
        }
        for (id, which) in cameras {
            self.start_ahead(accepted, id, which);
        }
    }

    fn start_ahead(&mut self, accepted: &StandbyConfig, id: CameraId, which: StreamRole) {
        let Some((camera, stream)) = find(accepted, &id, which) else { return };
        let options = CameraSessionOptions::of(&self.as_recorded(accepted, camera, stream), stream);
        options.observer.set_line(&self.line);
        self.prepared.remove(&id);
        self.head_starts.insert(id, HeadStart::begin(options, &self.options.head_starts.memory));
    }

    /// Returns its cameras.
    pub(super) fn drop_head_start(&mut self) -> Vec<CameraId> {
        let dropped = std::mem::take(&mut self.head_starts);
        if !self.is_head_start_spare {
            self.options.head_starts.count_dropped(dropped.values().map(HeadStart::received_bytes).sum());
        }
        dropped.into_keys().collect()
    }

    pub(super) async fn record(
        &mut self,
        accepted: &StandbyConfig,
        id: &CameraId,
        which: StreamRole,
    ) -> Result<(), BeginError> {
        let head_start = self.head_starts.remove(id);
        let (camera, stream) = find(accepted, id, which).ok_or(BeginError::Unknown)?;
        let prepared =
            match self.prepared.remove(id).filter(|preparing| preparing.addresses == camera.addresses) {
                // If the connection is not complete yet, a new one is as fast.
                Some(preparing) if preparing.stream == stream.id && preparing.task.is_finished() => {
                    preparing.task.await.ok().flatten()
                }
                _ => None,
            };
        let camera = self.as_recorded(accepted, camera, stream);
        let server = self.server(accepted);
        match head_start.filter(|head_start| *head_start.stream() == stream.id) {
            Some(head_start) => server.start_stream_ahead(&camera, stream, head_start).await?,
            None => server.start_stream(&camera, stream, prepared).await?,
        }
        self.cameras
            .insert(id.clone(), CameraRecording { stream: stream.id.clone(), on: true, outgoing: None });
        Ok(())
    }

    /// Changes a camera's recording or head start to another stream, or ends it because the line has no room for any.
    pub(super) async fn switch(
        &mut self,
        accepted: &StandbyConfig,
        id: &CameraId,
        which: Option<StreamRole>,
    ) -> Result<(), BeginError> {
        let was_ahead = self.head_starts.remove(id).is_some();
        let Some(which) = which else {
            self.end(id, StopReason::Stopped);
            // In a heartbeat it would be idle, which means that it isn't to be recorded.
            self.cameras.remove(id);
            return Ok(());
        };
        let Some(old) =
            self.cameras.get(id).filter(|recorded| recorded.on).map(|recorded| recorded.stream.clone())
        else {
            if was_ahead && self.may_start_ahead(accepted, id, which) {
                self.start_ahead(accepted, id.clone(), which);
            }
            return Ok(());
        };
        let (camera, stream) = find(accepted, id, which).ok_or(BeginError::Unknown)?;
        if stream.id == old {
            return Ok(());
        }
        let outgoing = self.cameras.get(id).and_then(|recorded| recorded.outgoing.as_ref());
        let is_still_recorded = outgoing.is_some_and(|outgoing| outgoing.stream == stream.id);
        let overlaps = !camera.single_session && (which == StreamRole::Main || !is_still_recorded);
        self.status(id).iter().for_each(|status| status.observer.set_stands_in(false));
        if !overlaps {
            self.server(accepted).stop_stream(&old, StopReason::Stopped);
        }
        self.record(accepted, id, which).await.inspect_err(|_| self.end(id, StopReason::Stopped))?;
        if let Some(recorded) = self.cameras.get_mut(id).filter(|_| overlaps) {
            recorded.outgoing = Some(Overlap::begin(old, which, boot(), wire::clock::wall()));
        }
        Ok(())
    }

    /// Stops the replaced streams that are no longer needed.
    pub(super) fn end_overlaps(&mut self) {
        let Some(server) = &self.server else { return };
        let present = self.cameras.keys().filter_map(|id| self.status(id));
        let skipped_at =
            present.filter_map(|status| status.observer.delivery().skipped_us).max().map(BootInstant);
        for (id, recorded) in &mut self.cameras {
            let status = |stream: &StreamId| server.statuses().get(stream).unwrap_or_default();
            let is_over = |overlap: &mut Overlap| {
                overlap.review(boot(), &status(&overlap.stream), &status(&recorded.stream), skipped_at)
            };
            if let Some(overlap) = recorded.outgoing.take_if(is_over) {
                server.stop_stream(&overlap.stream, StopReason::Stopped);
                // The camera may have had no session for both.
                server.connect_now(&[id.local().to_owned()].into());
            }
        }
    }

    /// Whether a stream that the line was too slow for still goes on.
    pub(super) fn is_overlap_filling_line(&self) -> bool {
        self.cameras.values().filter_map(|recorded| recorded.outgoing.as_ref()).any(Overlap::fills_line)
    }

    /// How the streams of recordings and head starts have arrived.
    pub(super) fn deliveries(&self) -> BTreeMap<CameraId, StreamDelivery> {
        let ahead = self.head_starts.iter().map(|(id, ahead)| (id.clone(), ahead.delivery()));
        let recorded =
            self.cameras.keys().filter_map(|id| Some((id.clone(), self.status(id)?.observer.delivery())));
        ahead.chain(recorded).collect()
    }

    /// Cameras that no longer have the stream that is being recorded.
    pub(super) fn cameras_without_stream(&self, accepted: &StandbyConfig) -> Vec<CameraId> {
        let is_gone = |id: &CameraId, recorded: &StreamId| {
            accepted
                .camera(id.local())
                .is_some_and(|camera| camera.streams.iter().all(|stream| stream.id != *recorded))
        };
        let affected =
            self.cameras.iter().filter(|(id, recorded)| recorded.on && is_gone(id, &recorded.stream));
        affected.map(|(id, _)| id.clone()).collect()
    }

    /// Of the present run.
    pub(super) fn statuses(&self) -> Option<Arc<StreamStatuses>> {
        self.server.as_ref().map(VirtualServer::statuses)
    }

    /// The frame count of each camera that is being recorded.
    pub(super) fn frames(&self) -> BTreeMap<CameraId, u64> {
        let Some(statuses) = self.statuses() else {
            return BTreeMap::new();
        };
        let running = self.cameras.iter().filter(|(_, recorded)| recorded.on);
        running
            .filter_map(|(id, recorded)| Some((id.clone(), statuses.get(&recorded.stream)?.frames)))
            .collect()
    }

    /// Says of each camera whether its own detections become events here.
    pub(super) fn set_stands_in(&self, stands_in: impl Fn(&CameraId) -> bool) {
        for id in self.cameras.keys() {
            self.status(id).iter().for_each(|status| status.observer.set_stands_in(stands_in(id)));
        }
    }

    /// Empty unless its pictures arrive.
    pub(super) fn findings(&self, id: &CameraId) -> StreamFindings {
        let recorded = self.status(id).filter(|status| status.state == RecordingState::Recording);
        recorded.map(|status| status.observer.findings()).unwrap_or_default()
    }

    pub(super) fn failure(&self, id: &CameraId) -> Option<String> {
        let status = self
            .status(id)
            .filter(|status| matches!(status.state, RecordingState::Down | RecordingState::Refused));
        status.map(|status| status.detail)
    }

    fn status(&self, id: &CameraId) -> Option<StreamStatus> {
        let recorded = self.cameras.get(id).filter(|recorded| recorded.on)?;
        self.server.as_ref()?.statuses().get(&recorded.stream)
    }

    /// Ends the delay before the next attempt to connect to this camera.
    pub(super) fn connect_now(&self, id: &CameraId) {
        if let Some(server) = &self.server {
            server.connect_now(&[id.local().to_owned()].into());
        }
    }

    /// Applies a changed configuration or change of authority to running recordings, so that for example a
    /// corrected password takes effect at once.
    pub(super) fn configure(&mut self, accepted: &StandbyConfig, took_over: bool) {
        self.took_over = took_over;
        let Some(server) = &self.server else { return };
        for (id, recorded) in self.cameras.iter().filter(|(_, recorded)| recorded.on) {
            let Some(camera) = accepted.camera(id.local()) else { continue };
            let stream = camera.streams.iter().find(|stream| stream.id == recorded.stream);
            if let Some(stream) = stream {
                server.reconfigure(&self.as_recorded(accepted, camera, stream), stream);
            }
        }
    }

    /// This host's share of the failed logins at a camera. Authority adds one, unless a colocated host uses the same password, or
    /// the site has used up its own share.
    pub(super) fn login_budget(&self, accepted: &StandbyConfig, camera: &str) -> FailedLoginLimit {
        let is_refused = self.refused_at_site.iter().any(|refused| refused.local() == camera);
        let is_proven = self.recorded_at_site.iter().any(|recorded| recorded.local() == camera);
        match self.took_over && accepted.hosts.is_empty() && !is_refused {
            true if is_proven => FailedLoginLimit::ProvenTakeover,
            true => FailedLoginLimit::Takeover,
            false => FailedLoginLimit::Standby,
        }
    }

    /// The cameras whose recordings are turned away by their devices.
    pub(super) fn turned_away(&self) -> Vec<CameraId> {
        let is_turned_away =
            |id: &&CameraId| self.status(id).is_some_and(|status| status.observer.is_turned_away());
        self.cameras.keys().filter(is_turned_away).cloned().collect()
    }

    /// The camera has only the recorded stream, so that its modules watch that.
    fn as_recorded(&self, accepted: &StandbyConfig, camera: &Camera, stream: &Stream) -> Camera {
        let budget = self.login_budget(accepted, &camera.id);
        Camera {
            devices: Arc::new(camera.devices.with_budget(budget)),
            analysis: self.analyses.get(&camera.id).cloned().unwrap_or_default(),
            streams: vec![stream.clone()],
            ..camera.clone()
        }
    }

    /// Stops recording, or closes a prepared connection.
    pub(super) fn end(&mut self, id: &CameraId, reason: StopReason) {
        self.prepared.remove(id);
        if let (Some(recorded), Some(server)) = (self.cameras.get_mut(id), &self.server) {
            recorded.on = false;
            server.stop_stream(&recorded.stream, reason);
            if let Some(overlap) = recorded.outgoing.take() {
                server.stop_stream(&overlap.stream, reason);
            }
        }
    }

    /// The present run, started if necessary.
    pub(super) fn server(&mut self, accepted: &StandbyConfig) -> &mut VirtualServer {
        let base = || VirtualServerContext {
            site: self.site.clone(),
            archive: self.options.archive.clone(),
            live: self.options.live.clone(),
            segment: accepted.segment,
            fragment: accepted.fragment,
            modules: self.options.modules.host.clone(),
        };
        self.server.get_or_insert_with(|| VirtualServer::standby(base()).over_line(self.line.clone()))
    }

    /// Ends the run in the background. The next one has another origin.
    pub(super) fn end_run(&mut self) {
        self.cameras.clear();
        self.beats = 0;
        if let Some(server) = self.server.take() {
            self.closing.spawn(server.stop());
        }
        while self.closing.try_join_next().is_some() {}
    }

    /// Ends the run if a stream's recorder has panicked and a restart is due. Returns whether it has.
    pub(super) fn end_crashed_run(&mut self) -> bool {
        let is_due = self.server.as_ref().is_some_and(|server| self.restarts.is_due(server));
        if is_due {
            self.end_run();
        }
        is_due
    }

    /// Stops everything. All recordings are committed when this returns.
    pub(super) async fn close(mut self) {
        self.prepared.clear();
        self.head_starts.clear();
        self.end_run();
        while self.closing.join_next().await.is_some() {}
    }

    /// The heartbeat of the run, if there is one.
    pub(super) fn heartbeat(&mut self, epoch: Epoch, applied_index: u64) -> Option<Heartbeat> {
        let server = self.server.as_ref()?;
        self.beats += 1;
        let statuses = server.statuses().snapshot();
        let camera = |(id, recorded): (&CameraId, &CameraRecording)| {
            let stream = recorded.outgoing.as_ref().map_or(&recorded.stream, |overlap| &overlap.stream);
            camera_beat(id, recorded, statuses.get(stream))
        };
        Some(Heartbeat {
            origin: server.origin(),
            number: self.beats,
            epoch,
            applied_index,
            cameras: self.cameras.iter().map(camera).collect(),
        })
    }
}

fn camera_beat(id: &CameraId, recorded: &CameraRecording, status: Option<&StreamStatus>) -> CameraReport {
    let state = match status.map(|status| status.state) {
        _ if !recorded.on => CameraState::Idle,
        Some(RecordingState::Down) | None => CameraState::Down,
        Some(RecordingState::Refused) => CameraState::Refused,
        Some(RecordingState::DiskFull) => CameraState::DiskFull,
        Some(RecordingState::DiskFailed) => CameraState::DiskFailed,
        Some(RecordingState::NotScheduled) => CameraState::Idle,
        Some(_) => CameraState::Recording,
    };
    let durable = status.and_then(|status| status.durable);
    CameraReport {
        camera: id.clone(),
        state,
        durable: durable.map(|(segment, fragment)| FragmentPosition { segment, fragment }),
        keyframes: status.map_or(0, |status| status.keyframes),
    }
}

fn find<'a>(
    accepted: &'a StandbyConfig,
    id: &CameraId,
    which: StreamRole,
) -> Option<(&'a Camera, &'a Stream)> {
    let camera = accepted.camera(id.local())?;
    Some((camera, site_spec::stream(camera, which)?))
}
