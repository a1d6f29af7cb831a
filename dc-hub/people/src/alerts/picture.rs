//! The picture of a message about events. It is made when the message leaves, and never enters the control log.

use std::time::Duration;

use api::alerts::AlertMessage;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures::future::BoxFuture;
use wire::{SiteId, UnixMicros};

/// Footage may arrive after its event. A message waits for it until it is this old.
const WAIT_MAX: Duration = Duration::from_secs(12);
const RETRY: Duration = Duration::from_secs(1);
const ATTEMPT_MAX: Duration = Duration::from_secs(5);
/// By then, whatever has moved is in the picture.
const INTO_EVENT: Duration = Duration::from_secs(1);

/// Makes a JPEG of a camera at a time.
pub(crate) type PictureSource =
    dyn Fn(SiteId, String, UnixMicros) -> BoxFuture<'static, Option<Bytes>> + Send + Sync;

/// In base64.
pub(super) async fn of_first_event(message: &AlertMessage, source: &PictureSource) -> Option<String> {
    let event = &message.events.first()?.event;
    let (site, at) = (SiteId::new(&event.site).ok()?, event.end_us.min(event.start_us + INTO_EVENT));
    let (began, patience) =
        (wire::clock::now(), WAIT_MAX.saturating_sub(wire::clock::wall().since(message.at_us)));
    loop {
        let attempt = tokio::time::timeout(ATTEMPT_MAX, source(site.clone(), event.camera.clone(), at));
        if let Ok(Some(picture)) = attempt.await {
            return Some(STANDARD.encode(picture));
        }
        if began.elapsed() >= patience {
            return None;
        }
        tokio::time::sleep(RETRY).await;
    }
}
