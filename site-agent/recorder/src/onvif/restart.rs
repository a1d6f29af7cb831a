//! Asks a device to restart, with `SystemReboot` of its device service.

use std::sync::atomic::Ordering;

use tokio::sync::oneshot;

use super::client::{Client, OnvifError};
use super::soap::Request;
use super::{OnvifClient, Service, spawn_unless};

/// What has become of a request to restart. The texts continue "the camera wasn't restarted: …".
#[derive(Debug, PartialEq, Eq)]
pub enum RestartAnswer {
    /// It has agreed, or has fallen silent after the request, as some do when they restart at once.
    Restarts,
    Refuses(String),
    /// It has got neither the request nor a login.
    NotAsked(String),
}

pub(crate) async fn restart(service: Option<Service<'_>>) -> RestartAnswer {
    let (answered, answer) = oneshot::channel();
    // A refusal isn't passed on as an error: a login that may not restart the device can still ask it for keyframes.
    let request = move |onvif: &OnvifClient, client: &Client<'_>| {
        let _ = answered.send(ask(onvif, client)); // the caller may have gone
        Ok(())
    };
    spawn_unless(|_| false, service, request, "to restart");
    answer.await.unwrap_or_else(|_| RestartAnswer::NotAsked("its ONVIF service can't be reached".to_owned()))
}

fn ask(onvif: &OnvifClient, client: &Client<'_>) -> RestartAnswer {
    client.set_digest_only(onvif.is_digest_only.load(Ordering::Relaxed));
    let clock_offset_s = match client.read_clock_offset_s(&onvif.service) {
        Ok(offset_s) => offset_s,
        Err(OnvifError::Refused { .. }) => 0,
        Err(error) => return RestartAnswer::NotAsked(error.to_string()),
    };
    match client.send(&onvif.service, Request::Restart, Some(clock_offset_s)) {
        Err(error) if error.is_about_login() => {
            RestartAnswer::Refuses(format!("{error}. Most devices restart only for an administrator's login"))
        }
        Err(error @ OnvifError::Refused { .. }) => RestartAnswer::Refuses(error.to_string()),
        _ => RestartAnswer::Restarts,
    }
}
