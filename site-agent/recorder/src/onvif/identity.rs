//! Asks a camera which device it is, at each connection.
//!
//! The request waits for the one for a keyframe, and isn't sent if that had its login refused. So it delays no
//! recording, and a wrong password fails no more often than without it.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::oneshot;
use wire::backoff::Backoff;

use super::client::{Client, OnvifError};
use super::soap::{self, Request};
use super::{OnvifClient, Refusal, Service, spawn_unless};

/// A camera that starts may serve ONVIF minutes after RTSP.
const RETRIES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));
const ATTEMPTS_MAX: u32 = 12;
/// Of those, how many may carry a login that gets no answer. The camera may count each as failed.
const UNANSWERED_LOGINS_MAX: u32 = 2;

enum Answer {
    Named(Option<String>),
    /// No login was sent.
    Unreachable,
    Unanswered,
    Refused,
}

/// Manufacturer and serial number; the inner `None` if the device names no serial number, the outer if it can't be asked.
pub(crate) async fn identify(service: Service<'_>) -> Option<Option<String>> {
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
            Answer::Named(serial) => return Some(serial),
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
            Answer::Named(soap::serial(&answer))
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
