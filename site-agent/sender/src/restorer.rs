//! Settings and context for restoring footage from the hub.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use archive::Archive;
use archive::TombstoneDestination;
use parking_lot::Mutex;
use retention::plan::DeletionRules;
use wire::{LedgerId, RangeSet};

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
    pub(crate) partner_copies: Arc<Mutex<BTreeMap<LedgerId, PartnerCopy>>>,
}

/// What one connection has learned about a ledger of the site's partner. The hub has all its entries, and little footage.
#[derive(Clone, Debug, Default)]
pub(crate) struct PartnerCopy {
    pub(crate) at_hub: RangeSet,
    /// The segments before this entry were compared with the site's own footage.
    pub(crate) compared_until: u64,
}

impl Restorer {
    pub(crate) fn archive(&self) -> &Archive {
        &self.shared.source.archive
    }

    pub(crate) fn partner_copy(&self, ledger: &LedgerId) -> PartnerCopy {
        self.partner_copies.lock().get(ledger).cloned().unwrap_or_default()
    }
}
