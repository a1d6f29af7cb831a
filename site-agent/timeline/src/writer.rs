//! What a gap or a deletion means depends on who has written it.

use wire::{OriginId, OriginKind};

use crate::coverage::{GapEntry, StreamHistory, Tombstone};

#[derive(Clone, Copy)]
pub(crate) enum Writer {
    /// It speaks for the site: its recorder, a standby, a vault, and a partner in its own archive.
    Recorder,
    OtherPartner,
    Card,
}

impl Writer {
    pub(crate) fn of(origin: OriginId, is_recorded_here: bool) -> Self {
        match origin.kind() {
            OriginKind::Partner if !is_recorded_here => Self::OtherPartner,
            OriginKind::Recorder | OriginKind::Partner => Self::Recorder,
            OriginKind::Card => Self::Card,
        }
    }

    pub(crate) fn add_gap(self, history: &mut StreamHistory, gap: GapEntry) {
        match self {
            Self::Recorder => history.gaps.push(gap),
            Self::OtherPartner => {}
            Self::Card => history.card_gaps.push(gap),
        }
    }

    pub(crate) fn add_tombstone(self, history: &mut StreamHistory, tombstone: Tombstone) {
        match self {
            Self::Recorder | Self::Card => history.gone.push(tombstone),
            Self::OtherPartner => history.gone_at_partner.push(tombstone),
        }
    }
}
