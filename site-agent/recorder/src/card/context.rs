//! What the tasks of a site's cameras share.

use std::sync::Arc;
use std::time::Duration;

use archive::Archive;
use archive::live::LiveSegments;
use wire::{SiteId, StreamId};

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
    /// The camera's other streams that a standby has recorded in place of this one. A site has none.
    pub(super) fn substitutes(&self, stream: &StreamId) -> Vec<StreamId> {
        let all = if self.is_standby() { self.statuses.of_camera(stream.camera()) } else { Vec::new() };
        all.into_iter().map(|(id, _)| id).filter(|id| id != stream).collect()
    }

    pub(super) fn is_standby(&self) -> bool {
        matches!(self.role, CardRole::Standby(_))
    }
}
