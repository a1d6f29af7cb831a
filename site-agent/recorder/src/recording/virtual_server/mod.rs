//! Records the cameras of a site into an archive, on the site's own machine or on a standby.
//!
//! Recording needs no permission: this module knows no hub and no network except the cameras'.
//!
//! - At the site, [`VirtualServer::start`] begins a new run with a new origin id, recovers what earlier runs have left,
//!   and records every stream until it is stopped.
//! - On a standby, [`VirtualServer::standby`] records into the hub's archive, beside others. Cameras are started and
//!   stopped individually. Its ledgers end when it stops.
//!
//! A camera's modules run while it is recorded. Each stream is recorded on its own thread. Nothing is appended to a ledger of an earlier run.

mod detections;
mod head_start;
mod inbox;
mod recorder;
mod recording;
mod recover;
mod restarts;
mod session;
mod state_log;
mod status;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use archive::live::LiveSegments;
use archive::{Archive, ArchiveChange, ArchiveError};
use media::{ArrivalTime, SegmenterConfig};
use modules::{AnalysedStream, ModuleHost, RunContext, RunningModules};
use wire::{LedgerId, OriginId, OriginKind, SegmentNumber, SiteId, StreamId};

use crate::recording::camera::{CameraSessionOptions, DescribedSession, SiteLine, arrival_now};
use crate::settings::Camera;
use crate::source::stream::Stream;

pub use crate::recording::virtual_server::recorder::StopReason;
pub use head_start::{HeadStart, HeadStartMemory};
pub use recover::{recover, recover_standby_runs};
pub use restarts::RunRestarts;
pub use status::{StreamStatus, StreamStatuses, state_name};

use crate::recording::virtual_server::recorder::{Recorder, RecorderState};
use recording::Recording;
use recover::start_run;
use session::{CameraEvents, CameraSession};

/// State shared by all recorders of a virtual server.
#[derive(Clone)]
pub struct VirtualServerContext {
    /// The site whose cameras are recorded.
    pub site: SiteId,
    pub archive: Archive,
    /// Receives recorded fragments immediately, for live views and replication.
    pub live: Arc<LiveSegments>,
    /// Approximate length of a segment.
    pub segment: Duration,
    /// Maximum length of a fragment.
    pub fragment: Duration,
    pub modules: ModuleHost,
}

/// Records all or some cameras of a site.
pub struct VirtualServer {
    context: VirtualServerContext,
    origin: OriginId,
    statuses: Arc<StreamStatuses>,
    recordings: BTreeMap<StreamId, Recording>,
    modules: RunningModules,
    /// The first free segment number of each stream that has recovered segments but wasn't recorded yet in this run.
    numbers: BTreeMap<StreamId, SegmentNumber>,
    is_standby: bool,
    line: Option<Arc<SiteLine>>,
}

impl VirtualServer {
    /// Starts recording all streams of a site, after recovering what the last run has left.
    pub async fn start(context: VirtualServerContext, cameras: &[Camera]) -> Result<Self, ArchiveError> {
        let now = arrival_now();
        let opened = now.wall;
        let (origin, numbers) = {
            let (archive, site) = (context.archive.clone(), context.site.clone());
            let streams: Vec<_> = streams(cameras).map(|(_, stream)| stream.id.clone()).collect();
            let begin = move || start_run(&archive, &site, opened, &streams);
            tokio::task::spawn_blocking(begin).await.map_err(|_| ArchiveError::Closed)??
        };
        let mut server = Self { numbers, ..Self::new(context, origin, false) };
        for (camera, stream) in streams(cameras) {
            let number = server.numbers.remove(&stream.id).unwrap_or_default();
            let state = RecorderState::first(number, now);
            let session = server.connect(camera, stream, None);
            server.record(camera, stream, session, state)?;
        }
        Ok(server)
    }

    /// Creates a standby that records nothing yet. [`recover_standby_runs`] must have run before.
    pub fn standby(context: VirtualServerContext) -> Self {
        Self::new(context, archive::random_origin_id(), true)
    }

    /// For a standby that receives its cameras over the site's line.
    #[must_use]
    pub fn over_line(self, line: Arc<SiteLine>) -> Self {
        Self { line: Some(line), ..self }
    }

    /// Like [`Self::standby`], for the other machine of a pair.
    pub fn partner(context: VirtualServerContext) -> Self {
        Self::new(context, archive::random_origin_id().with_kind(OriginKind::Partner), true)
    }

    fn new(context: VirtualServerContext, origin: OriginId, is_standby: bool) -> Self {
        let VirtualServerContext { site, archive, live, fragment, modules: host, .. } = context.clone();
        Self {
            modules: RunningModules::new(RunContext { site, archive, live, host, fragment, is_standby }),
            context,
            origin,
            statuses: Arc::default(),
            recordings: BTreeMap::new(),
            numbers: BTreeMap::new(),
            line: None,
            is_standby,
        }
    }

    /// Identifies this run.
    pub fn origin(&self) -> OriginId {
        self.origin
    }

    pub fn statuses(&self) -> Arc<StreamStatuses> {
        self.statuses.clone()
    }

    /// Starts to record a stream unless it is being recorded. A stream that was stopped in this run continues in the same
    /// ledger, after its last recorder has finished.
    pub async fn start_stream(
        &mut self,
        camera: &Camera,
        stream: &Stream,
        prepared: Option<DescribedSession>,
    ) -> Result<(), ArchiveError> {
        if self.is_recording(&stream.id) {
            return Ok(());
        }
        let state = self.open(&stream.id, arrival_now()).await?;
        let session = self.connect(camera, stream, prepared);
        self.record(camera, stream, session, state)
    }

    /// Like [`Self::start_stream`], but the recording begins with what the head start has received, and goes on in its
    /// session.
    pub async fn start_stream_ahead(
        &mut self,
        camera: &Camera,
        stream: &Stream,
        head_start: HeadStart,
    ) -> Result<(), ArchiveError> {
        if self.is_recording(&stream.id) {
            return Ok(());
        }
        let state = self.open(&stream.id, head_start.began()).await?;
        let session = head_start.take_over().await.unwrap_or_else(|| self.connect(camera, stream, None));
        let observer = session.0.options.borrow().observer.clone();
        self.statuses.add(&stream.id).lock().observer = observer;
        self.record(camera, stream, session, state)?;
        self.reconfigure(camera, stream);
        // The camera may have had no session for the head start.
        self.connect_now(&[camera.id.clone()].into());
        Ok(())
    }

    fn is_recording(&self, stream: &StreamId) -> bool {
        self.recordings.get(stream).is_some_and(|recording| !recording.is_stopping())
    }

    /// Opens the stream's ledger, or waits for its last recorder.
    async fn open(&mut self, stream: &StreamId, since: ArrivalTime) -> Result<RecorderState, ArchiveError> {
        let ledger = LedgerId { origin: self.origin, stream: stream.clone() };
        if let Some(recording) = self.recordings.remove(stream) {
            return recording.finished().await.ok_or(ArchiveError::Ended(ledger));
        }
        let (site, opened) = (self.context.site.clone(), since.wall);
        let open = match self.is_standby {
            true => ArchiveChange::OpenStandby { ledger, site, opened },
            false => ArchiveChange::Open { ledger, site, opened },
        };
        self.context.archive.submit(open).await?;
        Ok(RecorderState::first(self.numbers.remove(stream).unwrap_or_default(), since))
    }

    fn connect(
        &self,
        camera: &Camera,
        stream: &Stream,
        prepared: Option<DescribedSession>,
    ) -> (CameraSession, CameraEvents) {
        let observer = self.statuses.add(&stream.id).lock().observer.clone();
        self.line.iter().for_each(|line| observer.set_line(line));
        CameraSession::start(
            CameraSessionOptions { observer, ..CameraSessionOptions::of(camera, stream) },
            prepared,
        )
    }

    /// Applies the current settings to a stream's recorder, if it has one.
    pub fn reconfigure(&self, camera: &Camera, stream: &Stream) {
        self.analyse(camera, stream);
        if let Some(recording) = self.recordings.get(&stream.id) {
            recording.reconfigure(CameraSessionOptions::of(camera, stream));
        }
    }

    /// Lets the camera's modules use this stream, if it is being recorded.
    fn analyse(&self, camera: &Camera, stream: &Stream) {
        let is_recorded = self.is_recording(&stream.id);
        let Some(status) = self.statuses.get(&stream.id).filter(|_| is_recorded) else { return };
        let analysed = AnalysedStream {
            ledger: LedgerId { origin: self.origin, stream: stream.id.clone() },
            detectors: status.observer.detectors().clone(),
            is_main: camera.streams.first().is_some_and(|main| main.id == stream.id),
            rate_bps: stream.rate_bps,
        };
        self.modules.set_stream(&camera.analysis, analysed);
    }

    /// Stops recording a stream. Returns immediately; the recorder commits what is open in the background.
    pub fn stop_stream(&self, stream: &StreamId, reason: StopReason) {
        if let Some(recording) = self.recordings.get(stream) {
            recording.stop(reason);
        }
        self.modules.remove_stream(stream);
    }

    /// Another machine has disconnected from these cameras, so retries those that aren't recorded immediately.
    pub fn connect_now(&self, cameras: &BTreeSet<String>) {
        let of = |(stream, _): &(&StreamId, &Recording)| cameras.contains(stream.camera());
        self.recordings.iter().filter(of).for_each(|(_, recording)| recording.connect_now());
    }

    /// Simulates a failure of this recorder for a drill: closes all camera sessions.
    pub fn pause(&self) {
        self.recordings.keys().for_each(|stream| self.stop_stream(stream, StopReason::Drill));
    }

    /// Records exactly these cameras from now on, and resumes recording after [`VirtualServer::pause`]. Streams that are already
    /// being recorded don't miss a frame, unless their settings require a new camera session.
    pub async fn set_cameras(&mut self, cameras: &[Camera]) {
        let configured: BTreeSet<_> = streams(cameras).map(|(_, stream)| &stream.id).collect();
        for (stream, recording) in self.recordings.iter().filter(|(stream, _)| !configured.contains(stream)) {
            recording.stop(StopReason::Removed);
            self.modules.remove_stream(stream);
            self.statuses.remove(stream);
        }
        for (camera, stream) in streams(cameras) {
            self.reconfigure(camera, stream);
            if let Err(error) = self.start_stream(camera, stream, None).await {
                tracing::error!(stream = %stream.id, %error, "can't start recording");
            }
        }
    }

    /// Whether a stream of these cameras could not be started, for example on a full disk.
    pub fn has_unstarted_stream(&self, cameras: &[Camera]) -> bool {
        streams(cameras).any(|(_, stream)| !self.recordings.contains_key(&stream.id))
    }

    /// The streams whose recorder's thread has panicked. This run can't record them any more.
    pub fn crashed_streams(&self) -> impl Iterator<Item = &StreamId> {
        self.recordings.iter().filter(|(_, recording)| recording.has_crashed()).map(|(stream, _)| stream)
    }

    /// Stops recording. Everything recorded is committed when this returns.
    pub async fn stop(self) {
        for recording in self.recordings.values() {
            recording.stop(StopReason::Stopped);
        }
        // Their events go into the ledgers, which take nothing after their end.
        self.modules.stop().await;
        for (stream, recording) in self.recordings {
            let closed = recording.finished().await.is_some();
            let ledger = LedgerId { origin: self.origin, stream };
            let standby = self.context.archive.ledger(&ledger).is_some_and(|record| record.standby);
            // On a site, the next run ends the ledgers, since it recovers what a crashed recorder has left.
            if closed
                && standby
                && let Err(error) = self.context.archive.submit(ArchiveChange::End { ledger }).await
            {
                tracing::error!(
                    site = %self.context.site, %error,
                    "can't mark a standby's recording as finished in the index"
                );
            }
        }
    }

    fn record(
        &mut self,
        camera: &Camera,
        stream: &Stream,
        (session, events): (CameraSession, CameraEvents),
        state: RecorderState,
    ) -> Result<(), ArchiveError> {
        let segmenter = SegmenterConfig {
            segment: self.context.segment,
            fragment: self.context.fragment,
            first_segment: self.context.segment,
        };
        let recorder_context = recorder::RecorderContext {
            site: self.context.site.clone(),
            is_standby: self.is_standby,
            ledger: LedgerId { origin: self.origin, stream: stream.id.clone() },
            archive: self.context.archive.clone(),
            live: self.context.live.clone(),
            status: self.statuses.add(&stream.id),
        };
        let recording = Recording::start(session, events, Recorder::new(recorder_context, segmenter, state))?;
        self.recordings.insert(stream.id.clone(), recording);
        self.analyse(camera, stream);
        Ok(())
    }
}

fn streams(cameras: &[Camera]) -> impl Iterator<Item = (&Camera, &Stream)> {
    cameras.iter().flat_map(|camera| camera.streams.iter().map(move |stream| (camera, stream)))
}
