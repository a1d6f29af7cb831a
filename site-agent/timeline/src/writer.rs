//! What a gap or a deletion means depends on who has written it.

use wire::{OriginId, OriginKind};

use crate::coverage::{GapEntry, StreamHistory, Tombstone};

/// The kind of machine or source whose ledger has an entry.
#[derive(Clone, Copy)]
pub(crate) enum EntryWriter {
    /// A writer that speaks for the site: its recorder, a standby, a vault, and a partner in its own archive.
    Recorder,
    /// A partner, seen from another archive than its own. Its gaps and deletions explain nothing about the site's footage.
    OtherPartner,
    /// The ledger of a camera's card. Its gaps only say why the card couldn't fill a time.
    Card,
}

impl EntryWriter {
    /// Returns the writer of a run's entries. `is_recorded_here` says whether this machine has recorded the run as a partner.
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
