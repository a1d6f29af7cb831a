//! Lists the footage that would be lost with a site's machine: the backlog, and what is sent only on request or never.

use api::status::FootagePeriod;
use archive::{ArchiveReader, Result};
use wire::{SiteId, UnixMicros};

use super::plan::add_to_periods;
use super::{BacklogCache, LinkConditions, PlannerSide, Scope};

impl BacklogCache {
    /// Returns the segments of the site's own recorder that ended before `before`, and that no hub node has received.
    pub fn only_at_site(
        &self,
        archive: &ArchiveReader,
        of: (PlannerSide, &SiteId),
        link: &LinkConditions,
        before: UnixMicros,
    ) -> Result<Vec<FootagePeriod>> {
        let scope = Scope { is_everything: true, ..Scope::default() };
        self.with_backlog(archive, of, scope, |ledgers| {
            let mut pieces = Vec::new();
            for (ledger, unsent) in ledgers {
                let received = link.received.get(ledger);
                let blocks =
                    unsent.blocks().filter(|block| block.end <= before && !link.is_lost(ledger, block.start));
                for block in blocks.filter(|block| !unsent.is_received(block, received)) {
                    let period = FootagePeriod {
                        stream: ledger.stream.clone(),
                        from: block.start,
                        to: block.end,
                        segments: block.segments,
                        bytes: block.bytes,
                    };
                    add_to_periods(&mut pieces, period);
                }
            }
            pieces
        })
    }
}
