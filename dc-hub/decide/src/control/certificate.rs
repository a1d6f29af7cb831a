//! Which certificates of a site the hub trusts, and which of its configurations is newer.
//!
//! A site keeps its name when its machine is replaced, for example after a theft; the new machine gets a new
//! certificate. Certificates are revoked by their time of issue, which includes certificates that the hub has
//! never seen.

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::control::operator::OperatorName;

/// The largest allowed step between two revision numbers. Sites number their configurations by the seconds
/// since 1970. The limit keeps a wrong clock or a stolen certificate from exhausting the numbers.
pub const REVISION_STEP_MAX: u64 = 1 << 33;

/// Orders a site's configurations: first by certificate, then by revision. A new certificate starts a new
/// sequence of revisions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ConfigVersion {
    /// When the certificate was issued that the site's machine used.
    pub certificate: UnixMicros,
    pub revision: u64,
}

/// Allows a machine to fetch what earlier machines of its site recorded. It is valid for one certificate
/// only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreApproval {
    /// When that certificate was issued.
    pub certificate: UnixMicros,
    /// Expires at this time, by the clock of the node that keeps the vault.
    pub until: UnixMicros,
    /// The person who approved it.
    pub by: OperatorName,
}

/// Why a configuration doesn't replace the current one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum StaleSiteConfig {
    /// It came with an older certificate than the current one.
    #[error(
        "it was sent with an older certificate than the current one: install the site's newest certificate, \
         or create another with `holdfast init`"
    )]
    OlderCertificate,
    /// Its revision is not higher.
    #[error("revision {offered} is not newer than the current revision {current}")]
    OldRevision {
        /// The current revision.
        current: u64,
        /// The revision that was rejected.
        offered: u64,
    },
    /// Its revision is too high to be plausible.
    #[error(
        "revision {offered} is too far above {current}: set the clock of the site's machine, delete `config-revision` in its archive and restart its agent"
    )]
    RevisionTooHigh {
        /// The current revision.
        current: u64,
        /// The revision that was rejected.
        offered: u64,
    },
}

impl ConfigVersion {
    /// May `next` replace this one?
    pub fn check_next(self, next: Self) -> Result<(), StaleSiteConfig> {
        let (current, offered) = (self.revision, next.revision);
        if next.certificate < self.certificate {
            return Err(StaleSiteConfig::OlderCertificate);
        }
        let same = next.certificate == self.certificate;
        if same && offered <= current {
            return Err(StaleSiteConfig::OldRevision { current, offered });
        }
        let from = if same { current } else { 0 };
        match offered.saturating_sub(from) <= REVISION_STEP_MAX {
            true => Ok(()),
            false => Err(StaleSiteConfig::RevisionTooHigh { current: from, offered }),
        }
    }
}

/// The first time of issue after `revoked`. Times in certificates are whole seconds.
pub(super) fn next_issue_time(revoked: UnixMicros) -> UnixMicros {
    const SECOND_US: i64 = 1_000_000;
    UnixMicros((revoked.0 / SECOND_US + 1).saturating_mul(SECOND_US))
}
