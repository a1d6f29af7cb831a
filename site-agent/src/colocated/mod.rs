//! Records the cameras of another site nearby on this machine, either always or while that site's recorder may have failed.
//!
//! It is an ordinary recorder with its own origin; recording a camera twice does no harm. The hub decides whether this machine is a
//! standby for the site and whether it has authority, which doesn't affect what is recorded. The uplink sends the footage to the
//! hub.
//!
//! `probes` checks which of the cameras are reachable.

mod probes;

use std::sync::Arc;
use std::time::Duration;

use api::events::DetectorStatus;
use archive::Archive;
use archive::live::LiveSegments;
use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use recorder::recording::camera::FailedLoginLimit;
use recorder::recording::virtual_server::{StreamStatuses, VirtualServer, VirtualServerContext};
use recorder::settings::Camera;
use sender::replication::ReplicationRulesWatch;
use sender::{RecorderKind, ReplicationSource, UplinkStatus};
use service::config::check::EnumSetting;
use service::workers::{Task, Worker, Workers};
use wire::OriginId;
use wire::proto;

use crate::config::{HostedSiteConfig, When};
use crate::heartbeats::{ColocatedRecorder, HeartbeatSender, stream_beat};

use probes::ProbeResults;

/// How long to keep recording after the site's own recorder works again, since it may still be connecting to its cameras.
const OVERLAP: Duration = Duration::from_secs(10);

/// The state of recording for one other site.
#[derive(Clone)]
pub struct HostedSite {
    pub host: HostedSiteConfig,
    /// The status of sending the footage to the hub.
    pub link: Arc<UplinkStatus>,
    recording: Arc<Mutex<Option<Run>>>,
    probe_results: Arc<Mutex<ProbeResults>>,
}

/// Present while recording.
struct Run {
    origin: OriginId,
    statuses: Arc<StreamStatuses>,
}

impl HostedSite {
    pub fn new(host: &HostedSiteConfig) -> Self {
        Self {
            host: host.clone(),
            link: Arc::default(),
            recording: Arc::default(),
            probe_results: Arc::default(),
        }
    }

    fn recording(&self) -> MutexGuard<'_, Option<Run>> {
        self.recording.lock()
    }

    fn probe_results(&self) -> MutexGuard<'_, ProbeResults> {
        self.probe_results.lock()
    }

    /// What the uplink sends for the site.
    pub fn source(&self, archive: &Archive, live: &Arc<LiveSegments>) -> ReplicationSource {
        ReplicationSource {
            site: self.host.site.clone(),
            recorder: RecorderKind::Standby,
            archive: archive.clone(),
            live: live.clone(),
            replication: Arc::new(ReplicationRulesWatch::unlimited()),
            status: self.link.clone(),
        }
    }

    pub fn status(&self) -> api::status::HostedSite {
        let link = self.link.snapshot();
        api::status::HostedSite {
            site: self.host.site.to_string(),
            when: self.host.when.name().to_owned(),
            recording: self.recording().is_some(),
            connected: link.connected,
            unacked: link.unacked,
            detail: link.detail,
        }
    }
}

impl ColocatedRecorder for HostedSite {
    fn beat(&self, hosting: &[proto::Hosting]) -> proto::ColocatedSiteReport {
        let order = hosting.iter().find(|order| order.site == self.host.site.as_str());
        let (probe_results, run) = (self.probe_results(), self.recording());
        let (unbroken_ms, age_ms) = probe_results.reachable_period(wire::clock::now()).unwrap_or_default();
        let now = wire::clock::wall();
        let camera = |camera: &Camera| proto::ColocatedCamera {
            id: camera.id.clone(),
            recorder: run.as_ref().and_then(|run| run.of(camera)),
            answer: probe_results.answer(&camera.id).into(),
            trial: probe_results.trial(&camera.id, now),
        };
        proto::ColocatedSiteReport {
            site: self.host.site.as_str().to_owned(),
            cameras: self.host.cameras.iter().map(camera).collect(),
            origin: run.as_ref().map(|run| Bytes::copy_from_slice(&run.origin.0)).unwrap_or_default(),
            epoch: order.and_then(|order| order.epoch),
            log: order.map_or(0, |order| order.log),
            unbroken_ms,
            age_ms,
        }
    }
}

impl Run {
    fn of(&self, camera: &Camera) -> Option<proto::StreamBeat> {
        let status = self.statuses.get(&camera.streams.first()?.id)?;
        let detectors = DetectorStatus::all_to_proto(status.observer.detectors().all());
        let findings =
            (!detectors.is_empty()).then(|| proto::StreamFindings { detectors, ..Default::default() });
        Some(proto::StreamBeat { findings: findings.map(Box::new), ..stream_beat(status) })
    }
}

/// Probes and records the cameras as needed. Everything recorded is committed when the worker has stopped.
pub fn start(
    hosted: &HostedSite,
    context: VirtualServerContext,
    heartbeats: &Arc<HeartbeatSender>,
    workers: &Workers,
) -> Task {
    let (hosted, heartbeats) = (hosted.clone(), heartbeats.clone());
    let context = VirtualServerContext { site: hosted.host.site.clone(), ..context };
    workers.spawn_graceful(format!("recorder for {}", hosted.host.site), |worker| async move {
        let stop = worker.stop_token();
        let probing = stop.run_until_cancelled(probes::run(&hosted, &heartbeats));
        tokio::join!(probing, record(&hosted, context, &heartbeats, &worker));
    })
}

async fn record(
    hosted: &HostedSite,
    base: VirtualServerContext,
    heartbeats: &HeartbeatSender,
    worker: &Worker,
) {
    let (host, stop) = (&hosted.host, worker.stop_token());
    loop {
        worker.set_waiting("the hub to request it");
        if stop.run_until_cancelled(until_wanted(host, heartbeats)).await.is_none() {
            return;
        }
        worker.set_running();
        tracing::info!(site = %host.site, cameras = host.cameras.len(), "starting to record the cameras of another site");
        let mut server = VirtualServer::standby(base.clone());
        *hosted.recording() = Some(Run { origin: server.origin(), statuses: server.statuses() });
        // A standby has already tested the cameras, which may have used up its login budget.
        let budget = if heartbeats.hosting(&host.site).ask {
            FailedLoginLimit::Takeover
        } else {
            FailedLoginLimit::Standby
        };
        for camera in &host.cameras {
            let Some(stream) = camera.streams.first() else { continue };
            let login_limiter = Arc::new(camera.login_limiter.with_budget(budget));
            // Nothing tells this machine when the other site runs its modules, so their events would be there twice.
            let camera = &Camera { login_limiter, analysis: Default::default(), ..camera.clone() };
            if let Err(error) = server.start_stream(camera, stream, None).await {
                tracing::error!(
                    site = %host.site, camera = camera.id, %error,
                    "can't start recording a camera as the standby for another site"
                );
            }
        }
        let statuses = server.statuses();
        tokio::select! {
            _ = stop.run_until_cancelled(until_unwanted(host, heartbeats)) => {}
            never = follow_site_recorder(host, heartbeats, &statuses) => match never {},
        }
        server.stop().await;
        *hosted.recording() = None;
        tracing::info!(site = %host.site, "stopped recording as the standby for another site");
    }
}

/// Leaves the cameras' own detections to the other site's recorder while that works.
async fn follow_site_recorder(
    host: &HostedSiteConfig,
    heartbeats: &HeartbeatSender,
    statuses: &StreamStatuses,
) -> std::convert::Infallible {
    loop {
        let stands_in = host.when == When::Lost || heartbeats.hosting(&host.site).record;
        statuses.snapshot().values().for_each(|status| status.observer.set_stands_in(stands_in));
        if host.when == When::Lost {
            return std::future::pending().await;
        }
        heartbeats.wait_for_hosting_instructions(&host.site, |order| order.record != stands_in).await;
    }
}

async fn until_wanted(host: &HostedSiteConfig, heartbeats: &HeartbeatSender) {
    if host.when == When::Lost {
        heartbeats.wait_for_hosting_instructions(&host.site, |order| order.record).await;
    }
}

/// Waits until recording hasn't been needed for a while.
async fn until_unwanted(host: &HostedSiteConfig, heartbeats: &HeartbeatSender) {
    loop {
        match host.when {
            When::Always => std::future::pending().await,
            When::Lost => heartbeats.wait_for_hosting_instructions(&host.site, |order| !order.record).await,
        }
        let again = tokio::time::timeout(
            OVERLAP,
            heartbeats.wait_for_hosting_instructions(&host.site, |order| order.record),
        );
        if again.await.is_err() {
            return;
        }
    }
}
