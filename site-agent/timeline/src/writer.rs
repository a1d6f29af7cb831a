//! What a gap or a deletion means depends on who has written it.

use wire::{OriginId, OriginKind};

use crate::coverage::{GapEntry, StreamHistory, Tombstone};

/// How many of the latest deletions a new one may continue.
const DELETIONS_COMPARED: usize = 4;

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
        let all = match self {
            Self::Recorder | Self::Card => &mut history.gone,
            Self::OtherPartner => &mut history.gone_at_partner,
        };
        // A deletion that continues an earlier one becomes a part of that. Those of site and hub alternate.
        let continues = |earlier: &&mut Tombstone| {
            earlier.end == tombstone.start
                && tombstone.start < tombstone.end
                && (earlier.cause, earlier.by_hub) == (tombstone.cause, tombstone.by_hub)
                && earlier.ledger == tombstone.ledger
                && earlier.seqs.iter().next_back().map(|seqs| seqs.end) == tombstone.seqs.first()
        };
        match all.iter_mut().rev().take(DELETIONS_COMPARED).find(continues) {
            Some(earlier) => {
                earlier.end = tombstone.end;
                tombstone.seqs.iter().for_each(|seqs| earlier.seqs.insert(seqs));
            }
            None => all.push(tombstone),
        }
    }
}
