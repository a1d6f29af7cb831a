//! Restarts the agent or a camera at the hub's request.
//!
//! Each restart costs footage, so somebody with a stolen token could blind a shop with them. Therefore the site's own file limits
//! their number, only one device restarts at a time, and the gap names who has asked.

use std::time::Duration;

use api::status::human;
use catalog::Rejection;
use provision::messages::{Response, RestartRequest};
use recorder::recording::camera::{CameraSessionOptions, RestartAnswer, restart_device};
use recorder::settings::Camera;
use wire::UnixMicros;
use wire::proto::RecordingState;
use wire::text::excerpt;

use super::SupportDesk;
use super::runs::Restart;
use crate::config::SiteConfig;

const HOUR: Duration = Duration::from_secs(3600);
/// A device may go on sending for this long after it has agreed to restart.
const SHUTDOWN_MAX: Duration = Duration::from_secs(30);
/// A device that isn't back after this long no longer keeps others from being restarted.
const RESTART_MAX: Duration = Duration::from_secs(300);
/// A disk that hangs must not prevent the restart that may cure it.
const COUNT_TIMEOUT: Duration = Duration::from_secs(3);
/// The time for the answer to leave, before the agent stops.
const ANSWER_DELAY: Duration = Duration::from_millis(500);

/// The error with which the agent ends after a request for a restart. Its program should then be started again.
#[derive(Debug, thiserror::Error)]
#[error("a restart was requested: start this program again")]
pub struct RestartRequested;

impl SupportDesk {
    pub(super) async fn restart(&self, request: RestartRequest) -> Response {
        let _alone = self.restarting.lock().await;
        let config = self.config.now();
        let camera = match &request.camera {
            None => None,
            Some(id) => match config.cameras.iter().find(|camera| camera.id == *id) {
                None => return Response::Rejected(Rejection::UnknownCamera(excerpt(id))),
                found => found,
            },
        };
        let concerned = concerned_cameras(&config, camera);
        let is_repeated = self.runs.recent_restarts().iter().any(|restart| restart.id == request.id);
        let request = RestartRequest { by: excerpt(&request.by), camera: None, ..request };
        let done = match (self.check(&config, camera), camera) {
            _ if is_repeated => Ok(()),
            (Err(why), _) => Err(why),
            (Ok(()), _) if request.dry_run => Ok(()),
            (Ok(()), None) => self.restart_agent(&request).await,
            (Ok(()), Some(camera)) => self.restart_camera(camera, &concerned, &request).await,
        };
        let ids = || concerned.iter().map(|camera| camera.id.clone()).collect();
        done.map_or_else(Response::Refused, |()| Response::Restarts(ids()))
    }

    fn check(&self, config: &SiteConfig, camera: Option<&Camera>) -> Result<(), String> {
        let now = wire::clock::wall();
        let recent = self.runs.recent_restarts();
        check_rate(config.fleet.restarts_per_hour, &recent, now)?;
        if self.is_ending() {
            return Err("the agent is stopping or being updated already".to_owned());
        }
        let Some(camera) = camera else { return Ok(()) };
        if camera.onvif.is_none() {
            return Err(format!(
                "camera {} has no ONVIF address, so only its power can restart it",
                camera.id
            ));
        }
        let is_under_way = |restart: &&Restart| {
            let age = now.since(restart.at);
            // A recording from before the request shows nothing while the device may still be shutting down.
            let since = if age < SHUTDOWN_MAX { restart.at } else { UnixMicros::MIN };
            age < RESTART_MAX
                && restart.camera.as_ref().is_some_and(|id| !self.is_recorded_since(config, id, since))
        };
        match recent.iter().filter(is_under_way).find_map(|restart| restart.camera.as_ref()) {
            Some(other) => Err(format!(
                "camera {other} is restarting: wait until it is recorded again, or for {}",
                human::duration(RESTART_MAX)
            )),
            None => Ok(()),
        }
    }

    fn is_ending(&self) -> bool {
        self.workers.is_restart_due()
            || self.workers.shutdown_token().is_cancelled()
            || crate::trial::is_installation_under_way(&update::Places::of(&self.config_file))
    }

    /// Whether the camera is being recorded, and that has begun after `time`.
    fn is_recorded_since(&self, config: &SiteConfig, id: &str, time: UnixMicros) -> bool {
        let main =
            config.cameras.iter().find(|camera| camera.id == id).and_then(|camera| camera.streams.first());
        let status = main.and_then(|main| self.statuses.get(&main.id));
        status.is_some_and(|status| status.state == RecordingState::Recording && status.since_us > time)
    }

    async fn count(&self, id: u64, camera: Option<String>) -> std::io::Result<()> {
        let runs = self.runs.clone();
        let counting = tokio::task::spawn_blocking(move || runs.count_restart(id, camera));
        tokio::time::timeout(COUNT_TIMEOUT, counting).await??
    }

    async fn restart_agent(&self, RestartRequest { id, by, .. }: &RestartRequest) -> Result<(), String> {
        if let Err(error) = self.count(*id, None).await {
            // The next run won't know of this restart, so the time since the start has to prove the rate.
            let pause =
                Duration::from_secs(HOUR.as_secs() / self.config.now().fleet.restarts_per_hour.max(1));
            let started = self.runs.starts().first().map_or(UnixMicros::MAX, |start| start.at_us);
            if wire::clock::wall().since(started) < pause {
                self.runs.uncount_restart();
                let pause = human::duration(pause);
                return Err(format!(
                    "the site can't count restarts ({error}), so its agent has to run for {pause} between two"
                ));
            }
        }
        let note = format!("the recorder was restarted at the request of {by}");
        self.statuses.snapshot().values().for_each(|status| status.observer.set_stop_note(&note));
        self.workers.restart_on_request(note, ANSWER_DELAY);
        Ok(())
    }

    async fn restart_camera(
        &self,
        camera: &Camera,
        concerned: &[&Camera],
        RestartRequest { id, by, .. }: &RestartRequest,
    ) -> Result<(), String> {
        let main = camera.streams.first().ok_or("the camera has no stream")?;
        // This run knows of it in any case.
        drop(self.count(*id, Some(camera.id.clone())).await);
        let streams = concerned.iter().flat_map(|camera| &camera.streams);
        let observers =
            Vec::from_iter(streams.filter_map(|stream| Some(self.statuses.get(&stream.id)?.observer)));
        // Before the request, since the device may drop its sessions before it answers.
        let note = format!("the camera was restarted at the request of {by}");
        observers.iter().for_each(|observer| observer.set_restart_note(Some(&note)));
        let why = match restart_device(&CameraSessionOptions::of(camera, main)).await {
            RestartAnswer::Restarts => {
                tracing::info!(camera = camera.id, by, "restarting a camera on request");
                return Ok(());
            }
            // It stays counted, so that repeated requests can't make the camera lock the recorder out.
            RestartAnswer::Refuses(why) => {
                self.runs.forget_camera_of_last_restart();
                why
            }
            RestartAnswer::NotAsked(why) => {
                self.runs.uncount_restart();
                why
            }
        };
        observers.iter().for_each(|observer| observer.set_restart_note(None));
        Err(format!("camera {} wasn't restarted: {why}", camera.id))
    }
}

/// All cameras for a restart of the agent. A device restarts as a whole, so for a channel of an NVR they are all its channels.
fn concerned_cameras<'a>(config: &'a SiteConfig, restarted: Option<&Camera>) -> Vec<&'a Camera> {
    let address = |camera: &Camera| {
        let (host, port) = recorder::settings::address_of(&camera.streams.first()?.url);
        Some((host.to_owned(), port))
    };
    let service = |camera: &Camera| camera.onvif.as_ref().map(|onvif| onvif.service().clone());
    let is_concerned = |camera: &&Camera| {
        restarted.is_none_or(|restarted| match service(camera) {
            Some(own) => Some(own) == service(restarted),
            None => address(camera) == address(restarted),
        })
    };
    config.cameras.iter().filter(is_concerned).collect()
}

fn check_rate(per_hour: u64, recent: &[Restart], now: UnixMicros) -> Result<(), String> {
    if per_hour == 0 {
        return Err("this site forbids restarts from the hub: its site.toml has fleet.restarts_per_hour = 0"
            .to_owned());
    }
    match recent.iter().rev().nth(usize::try_from(per_hour - 1).unwrap_or(usize::MAX)) {
        None => Ok(()),
        Some(oldest) => Err(format!(
            "this site allows {} an hour (fleet.restarts_per_hour in its site.toml): try again in {}",
            human::count(per_hour, "restart"),
            human::duration((oldest.at + HOUR).since(now))
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_site_limits_restarts_and_says_when_the_next_is_possible() {
        let minute = |count: u64| UnixMicros(0) + Duration::from_secs(60 * count);
        let recent = [5, 20, 40].map(|at| Restart { id: at, at: minute(at), camera: None });
        assert_eq!(check_rate(4, &recent, minute(50)), Ok(()));
        assert!(check_rate(3, &recent, minute(50)).unwrap_err().ends_with("in 15 min"));
        assert!(check_rate(2, &recent, minute(50)).unwrap_err().ends_with("in 30 min"));
        assert!(check_rate(0, &[], minute(50)).unwrap_err().contains("forbids"));
    }
}
