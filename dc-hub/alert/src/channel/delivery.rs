//! What all channels have in common.

use std::time::Duration;

pub const ATTEMPT_MAX: Duration = Duration::from_secs(10);

/// A sentence without secrets. What another machine has said in it is one short line.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DeliveryError(pub(super) String);

/// Gives up after [`ATTEMPT_MAX`]. `peer` is the subject of the error's sentence.
pub(super) async fn in_time(
    peer: &str,
    attempt: impl Future<Output = Result<(), DeliveryError>>,
) -> Result<(), DeliveryError> {
    tokio::time::timeout(ATTEMPT_MAX, attempt).await.unwrap_or_else(|_| Err(too_late(peer)))
}

pub(super) fn too_late(peer: &str) -> DeliveryError {
    DeliveryError(format!("{peer} didn't answer within {} s", ATTEMPT_MAX.as_secs()))
}

pub(super) fn is_loopback(host: &url::Host<impl AsRef<str>>) -> bool {
    match host {
        url::Host::Domain(name) => name.as_ref() == "localhost",
        url::Host::Ipv4(address) => address.is_loopback(),
        url::Host::Ipv6(address) => address.is_loopback(),
    }
}
