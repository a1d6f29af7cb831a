//! Which certificates of a site are valid.

use wire::UnixMicros;

use super::SiteRecord;
use crate::control::certificate::{ConfigVersion, RestoreApproval};

impl SiteRecord {
    /// The version of the current configuration.
    pub fn config_version(&self) -> ConfigVersion {
        ConfigVersion { certificate: self.certificate, revision: self.revision }
    }

    /// Whether a certificate of this site that was issued at this time is trusted.
    pub fn trusts(&self, certificate: UnixMicros) -> bool {
        let given_up = self.revoked && self.removed.is_none();
        !given_up && self.revoked_until.is_none_or(|until| certificate > until)
    }

    /// Whether a machine with this certificate may fetch what earlier machines recorded.
    pub fn may_restore(&self, certificate: UnixMicros, now: UnixMicros) -> bool {
        let approved =
            |approval: &RestoreApproval| approval.certificate == certificate && now < approval.until;
        self.trusts(certificate) && self.restore_approval.as_ref().is_some_and(approved)
    }
}
