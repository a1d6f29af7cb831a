//! The time by which handshakes check certificates.

use rustls::time_provider::TimeProvider;
use rustls_pki_types::UnixTime;

use super::identity::Identity;
use crate::clock;
use crate::time::UnixMicros;

/// After its battery has failed, a machine's clock starts in
/// 1970, and it only learns the correct time from the hub. So a caller's time is never earlier than the date
/// of its own certificate.
#[derive(Debug)]
pub(super) struct CertificateTime {
    pub(super) earliest: UnixMicros,
    /// A node goes by the time that the nodes agree on. A site doesn't let the hub choose the time by which it is checked.
    pub(super) is_node: bool,
}

impl CertificateTime {
    pub(super) fn of_listener() -> Self {
        Self { earliest: UnixMicros::MIN, is_node: true }
    }

    pub(super) fn of_caller(identity: &Identity) -> Self {
        // An unreadable certificate is rejected elsewhere.
        Self { earliest: identity.issued().unwrap_or_default(), is_node: identity.node().is_ok() }
    }
}

impl TimeProvider for CertificateTime {
    fn current_time(&self) -> Option<UnixTime> {
        let now = if self.is_node { clock::wall() } else { clock::uncorrected_wall_time() };
        Some(UnixTime::since_unix_epoch(now.max(self.earliest).since(UnixMicros(0))))
    }
}
