//! Asks the other machine of a pair for its picture, but only while a viewer needs it.

use std::time::{Duration, Instant};

use archive::previews::PreviewSubscription;
use wire::{LedgerId, SiteId, StreamId};

use super::footage::LiveFootage;

/// How often a partner is looked for.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) struct Partner {
    site: SiteId,
    streams: Vec<StreamId>,
    /// The only one that is asked for, if the partner records it.
    preferred: Option<StreamId>,
    ledgers: Vec<LedgerId>,
    looked_up: Option<Instant>,
    /// Empty while its picture isn't needed.
    watched: Vec<PreviewSubscription>,
}

impl Partner {
    pub(crate) fn new(site: SiteId, streams: Vec<StreamId>) -> Self {
        Self { site, streams, preferred: None, ledgers: Vec::new(), looked_up: None, watched: Vec::new() }
    }

    pub(crate) fn preferring(self, stream: StreamId) -> Self {
        Self { preferred: Some(stream), ..self }
    }

    pub(crate) fn watch(&mut self, footage: &LiveFootage, is_wanted: bool, now: Instant) {
        let is_due = self.looked_up.is_none_or(|at| now >= at + LOOKUP_INTERVAL);
        if is_due {
            (self.ledgers, self.looked_up) = (footage.partner_ledgers(&self.site, &self.streams), Some(now));
            let is_preferred = |ledger: &LedgerId| Some(&ledger.stream) == self.preferred.as_ref();
            if self.ledgers.iter().any(is_preferred) {
                self.ledgers.retain(is_preferred);
            }
        }
        if !is_wanted {
            self.watched.clear();
        } else if is_due || self.watched.is_empty() {
            self.watched = footage.watch(&self.site, &self.ledgers);
        }
    }

    /// Whether its picture would arrive if it were wanted.
    pub(crate) fn is_unasked(&self) -> bool {
        !self.ledgers.is_empty() && self.watched.is_empty()
    }
}
