//! Asks a camera which device it is, at each connection.
//!
//! The request waits for the one for a keyframe, and isn't sent if that had its login refused. So it delays no
//! recording, and a wrong password fails no more often than without it.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::oneshot;
use wire::backoff::Backoff;
use wire::gateway::MacAddress;

use super::client::{Client, OnvifError};
use super::soap::{self, Request};
use super::{OnvifClient, Refusal, Service, spawn_unless};
use crate::source::stream::{DeviceIdentity, DeviceMacs, NO_SERIAL};

/// A camera that starts may serve ONVIF minutes after RTSP.
const RETRIES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));
const ATTEMPTS_MAX: u32 = 12;
/// Of those, how many may carry a login that gets no answer. The camera may count each as failed.
const UNANSWERED_LOGINS_MAX: u32 = 2;

enum Answer {
    Named(DeviceIdentity),
    /// No login was sent.
    Unreachable,
    Unanswered,
    Refused,
}

/// Returns what the device says about itself, or `None` if it can't be asked.
pub(crate) async fn identify(service: Service<'_>) -> Option<DeviceIdentity> {
    let (mut retries, mut unanswered) = (RETRIES, 0);
    for _ in 0..ATTEMPTS_MAX {
        if is_pointless(service.onvif) {
            break;
        }
        let (answered, answer) = oneshot::channel();
        let request = move |onvif: &OnvifClient, client: &Client<'_>| {
            let _ = answered.send(ask(onvif, client)); // the session may have ended
            Ok(())
        };
        spawn_unless(is_pointless, Some(service), request, "for its serial number");
        match answer.await.unwrap_or(Answer::Unreachable) {
            Answer::Named(device) => return Some(device),
            Answer::Unreachable => {}
            Answer::Unanswered if unanswered + 1 < UNANSWERED_LOGINS_MAX => unanswered += 1,
            Answer::Unanswered | Answer::Refused => break,
        }
        tokio::time::sleep(retries.advance()).await;
    }
    tracing::info!(stream = %service.stream.id, "the camera doesn't say which device it is");
    None
}

/// Other refusals don't count: a camera that makes no keyframes on request still has a serial number.
fn is_pointless(onvif: &OnvifClient) -> bool {
    let (of_this, of_others) = (*onvif.identity_refusal.lock(), *onvif.refusal.lock());
    of_this.is_some_and(|refusal| refusal.is_about_login || refusal.is_recent())
        || of_others.is_some_and(|refusal| refusal.is_about_login) && onvif.discovered().is_none()
}

fn ask(onvif: &OnvifClient, client: &Client<'_>) -> Answer {
    client.set_digest_only(onvif.is_digest_only.load(Ordering::Relaxed));
    // Read anew, since a restart or another device means another clock, and a token with the wrong time is a failed login.
    match client.read_clock_offset_s(&onvif.service) {
        Err(OnvifError::Refused { status: 503, .. }) => Answer::Unreachable,
        Ok(offset_s) => ask_with_clock(onvif, client, offset_s),
        Err(OnvifError::Refused { .. }) => ask_with_clock(onvif, client, 0),
        Err(_) => Answer::Unreachable,
    }
}

fn ask_with_clock(onvif: &OnvifClient, client: &Client<'_>, clock_offset_s: i64) -> Answer {
    match client.send(&onvif.service, Request::Device, Some(clock_offset_s)) {
        Ok(answer) => {
            onvif.set_model(soap::model(&answer), soap::serial(&answer));
            Answer::Named(DeviceIdentity {
                serial: soap::serial(&answer).unwrap_or_else(|| NO_SERIAL.to_owned()),
                macs: DeviceMacs { seen: None, stated: ask_for_mac_address(onvif, client, clock_offset_s) },
            })
        }
        Err(error) => match Refusal::of(&error) {
            Some(refusal) => {
                *onvif.identity_refusal.lock() = Some(refusal);
                Answer::Refused
            }
            None => Answer::Unanswered,
        },
    }
}

/// A gateway doesn't pass this request, and compares the MAC address itself.
fn ask_for_mac_address(onvif: &OnvifClient, client: &Client<'_>, clock_offset_s: i64) -> Option<MacAddress> {
    if client.address().is_none() || onvif.hides_mac_address.load(Ordering::Relaxed) {
        return None;
    }
    let answer = client.send(&onvif.service, Request::Interfaces, Some(clock_offset_s));
    let is_refused = answer.as_ref().is_err_and(OnvifError::is_about_login);
    onvif.hides_mac_address.store(is_refused, Ordering::Relaxed);
    soap::mac_address(&answer.ok()?)
}
