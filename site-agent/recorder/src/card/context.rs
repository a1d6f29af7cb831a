//! What the tasks of a site's cameras share.

use std::sync::Arc;
use std::time::Duration;

use archive::Archive;
use archive::live::LiveSegments;
use wire::SiteId;

use super::plan::Scope;
use crate::recording::virtual_server::StreamStatuses;
use crate::settings::Camera;

pub struct CardContext {
    pub site: SiteId,
    pub archive: Archive,
    /// Of the live recording on this machine. A card is only used while that is well.
    pub statuses: Arc<StreamStatuses>,
    /// Approximate length of a segment.
    pub segment: Duration,
    /// Maximum length of a fragment.
    pub fragment: Duration,
    pub role: CardRole,
    /// Which of a camera's gaps may be fetched at present.
    pub scope: Box<dyn Fn(&Camera) -> Scope + Send + Sync>,
}

pub enum CardRole {
    /// Its archive knows why each gap is there.
    Site,
    /// Its archive may know nothing of the site's recording, or only these unfinished segments.
    Standby(Arc<LiveSegments>),
}

impl CardContext {
    pub(super) fn is_standby(&self) -> bool {
        matches!(self.role, CardRole::Standby(_))
    }
}
