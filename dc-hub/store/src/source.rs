//! What a node makes of an update that its archive has refused.

use archive::{ArchiveError, Result};
use wire::SiteId;

/// Where an update comes from.
pub(crate) struct Source<'a> {
    pub(crate) site: &'a SiteId,
    pub(crate) object: &'a str,
    /// Who has uploaded it.
    pub(crate) node: &'a str,
}

impl Source<'_> {
    /// `false` if the update has to wait for another.
    pub(crate) fn is_settled(&self, done: Result<()>) -> Result<bool> {
        match done {
            Ok(()) | Err(ArchiveError::Quarantined { .. }) => Ok(true),
            Err(ArchiveError::OutOfOrder { .. }) => Ok(false),
            Err(error) if error.affects_single_ledger() || matches!(error, ArchiveError::NotYours { .. }) => {
                tracing::error!(
                    site = %self.site, object = self.object, node = self.node, %error,
                    "the store has another version of a recording; both are kept. If you suspect that the site's recorder was \
                     stolen, revoke its certificate"
                );
                Ok(true)
            }
            Err(error) => Err(error),
        }
    }
}
