//! The agent's part in an installation: it tells the installer how it is, and stores nothing new until its version stays.

use std::sync::Arc;
use std::time::Duration;

use recorder::recording::virtual_server::StreamStatuses;
use sender::UplinkStatus;
use service::workers::Worker;
use update::{Health, Places, State};
use wire::proto::RecordingState;

use crate::config::RunningConfig;
use crate::recorded;

const REPORT_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) fn is_installation_under_way(places: &Places) -> bool {
    places.state().is_some_and(|state| !state.is_final())
}

/// Call it before anything is opened.
pub(crate) fn begin_if_due(places: &Places) {
    if is_installation_under_way(places) {
        tracing::info!("an installation is under way; nothing is migrated until it is settled");
        service::trial::begin();
    }
}

pub(crate) struct HealthReports {
    pub(crate) places: Places,
    pub(crate) config: RunningConfig,
    pub(crate) statuses: Arc<StreamStatuses>,
    pub(crate) uplink: Arc<UplinkStatus>,
}

impl HealthReports {
    /// Tells the installer how the agent is while a version is on trial. It never returns.
    pub(crate) async fn run(self: Arc<Self>, worker: &Worker) {
        loop {
            let reports = self.clone();
            if let Err(error) = worker.blocking(move || reports.report()).await {
                tracing::warn!(%error, "can't tell the installer how the agent is");
            }
            worker.rest(REPORT_INTERVAL).await;
        }
    }

    fn report(&self) -> std::io::Result<()> {
        match self.places.state() {
            Some(State::Installing | State::OnTrial) => return self.places.report(&self.health()),
            // The installer has ended every agent of a version that doesn't stay before it says so.
            Some(state) if state.is_final() && service::trial::is_running() => service::trial::end(),
            _ => {}
        }
        Ok(())
    }

    fn health(&self) -> Health {
        let (config, now) = (self.config.now(), wire::clock::wall());
        let mut health = Health {
            invocation: std::env::var("INVOCATION_ID").unwrap_or_default(),
            boot_us: wire::clock::boot_us(),
            is_connected: self.uplink.snapshot().connected,
            ..Health::default()
        };
        for stream in config.cameras.iter().flat_map(|camera| &camera.streams) {
            let status = self.statuses.get(&stream.id).unwrap_or_default();
            // The hours may end during a trial.
            if recorded::is_recorded(&config, &status, now) || status.state == RecordingState::NotScheduled {
                health.recording.insert(stream.id.to_string());
            }
            health.is_starting |= status.last_durable_us.is_none()
                && matches!(status.state, RecordingState::Connecting | RecordingState::Recording);
        }
        health
    }
}
