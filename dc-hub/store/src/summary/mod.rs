//! A site's summary stands for the index objects of days whose footage is gone, so that nobody lists or reads those any more.
//!
//! It is made of ordinary updates, and says whatever the objects of the other days don't. So each summary is enough by itself,
//! whichever node has written it, and one that is lost or damaged is simply written again.

mod deleting;
mod plan;

use std::time::Duration;

use wire::clock::TrustedTime;
use wire::{SiteId, UnixMicros};

use crate::bucket::Listed;
use crate::error::StoreError;
use crate::follow::{Followed, Listing};
use crate::objects::{DAY_US, time_of};
use crate::store::Store;

/// A reader falls back on the one before the newest.
const SUMMARIES_KEPT: usize = 2;
/// Index objects are deleted only once two summaries stand for them. So one that no later one follows is repeated after this time.
const REPEATED_AFTER: Duration = Duration::from_secs(12 * 3600);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Summarised {
    Unchanged,
    Written,
    /// The summary of this name was missing or damaged.
    Replaced(String),
}

impl Store {
    /// Writes a new summary if further days can be skipped, or if one of the two newest is lost. It does nothing while index objects are missing.
    pub async fn summarise(&self, site: &SiteId, now: TrustedTime) -> Result<Summarised, StoreError> {
        let now = now.get();
        if self.follow_site(site, Listing::Complete).await? != Followed::default() {
            return Ok(Summarised::Unchanged);
        }
        let listed = self.summaries(site).await?;
        let applied = self.archive().applied_summary(site)?.map(|summary| summary.name);
        let newest = listed.last().map(|last| last.name.clone()).max(applied);
        let skipped = match &newest {
            Some(name) => self.skipped_by(name).await?,
            None => None,
        };
        let lost = newest.clone().filter(|_| skipped.is_none());
        let is_alone = match listed.as_slice() {
            [.., last] if age(last, now) < REPEATED_AFTER => false,
            [.., before, _] => self.skipped_by(&before.name).await? != skipped,
            few => !few.is_empty(),
        };
        let today = u32::try_from(now.0 / DAY_US).unwrap_or(0);
        let (state, planned, is_wanted) = (self.site(site), site.clone(), lost.is_some() || is_alone);
        let planning = move |archive: &archive::VaultArchive, me: &str| {
            // Ledgers and applied objects must be of the same moment.
            let pending = state.applying.lock();
            let occasion = plan::Occasion { site: &planned, me, today, is_wanted };
            if pending.is_some() { Ok(None) } else { plan::summary(archive, &occasion) }
        };
        let Some(summary) = self.in_archive(planning).await? else { return Ok(Summarised::Unchanged) };

        // After all others, whatever the clock says.
        let at = newest
            .as_deref()
            .and_then(time_of)
            .map_or(now, |last| now.max(UnixMicros(last.0.saturating_add(1))));
        let name = self.keyring().summary_name(site, at);
        self.write_index_object(&name, summary).await?;
        // Like every other node, this one relies on it only once it has read it.
        self.follow_site(site, Listing::Complete).await?;
        if self.archive().applied_summary(site)?.is_some_and(|applied| applied.name >= name) {
            let others = listed.iter().rev().map(|old| &old.name).filter(|old| Some(*old) != lost.as_ref());
            for old in others.skip(SUMMARIES_KEPT - 1).chain(&lost) {
                self.bucket().delete(old).await?;
            }
        }
        Ok(lost.map_or(Summarised::Written, Summarised::Replaced))
    }
}

/// By its name, unless a clock that was ahead has chosen that.
fn age(summary: &Listed, now: UnixMicros) -> Duration {
    now.since(
        time_of(&summary.name).filter(|named| *named <= now + REPEATED_AFTER).unwrap_or(summary.modified),
    )
}
