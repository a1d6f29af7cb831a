//! Settings and context for restoring footage from the hub.

use std::sync::Arc;
use std::time::Duration;

use archive::Archive;
use archive::retention::TombstoneDestination;
use archive::retention::plan::DeletionRules;

use crate::context::SenderContext;
use crate::settings::Restore;

/// What is restored, and the limits for it.
#[derive(Clone, Debug)]
pub struct RestoreSettings {
    pub restore: Restore,
    /// Bits per second; unlimited if `None`.
    pub rate_max: Option<f64>,
    /// Retention rules: what they would delete immediately isn't restored.
    pub rules: DeletionRules,
    /// Approximate length of a segment.
    pub segment: Duration,
    /// Writes entries for what is lost permanently.
    pub writer: TombstoneDestination,
}

#[derive(Clone)]
pub(crate) struct Restorer {
    pub(crate) shared: Arc<SenderContext>,
    pub(crate) settings: Arc<RestoreSettings>,
}

impl Restorer {
    pub(crate) fn archive(&self) -> &Archive {
        &self.shared.source.archive
    }
}
