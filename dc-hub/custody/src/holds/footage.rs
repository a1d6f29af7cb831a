//! What there is of the footage that a hold covers. Everything here reads indexes, also of other nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api::holds::{Covered, HoldView};
use archive::ArchiveReader;
use archive::unfinished::UnfinishedSegments;
use decide::control::ControlState;
use decide::{NodeId, SiteId};
use serve::OtherNodes;
use timeline::TimelineContext;
use timeline::coverage::{GapCause, SpanKind, Viewpoint, cause_name};
use timeline::others::OwnStream;
use timeline::runs::SiteRunIndex;
use timeline::{Availability, availability};
use wire::{StreamId, TimeRange};

use crate::keepers::Keepers;

/// The longest range for which a timeline is computed; for longer ones only segments are counted.
const TIMELINE_MAX: Duration = Duration::from_secs(31 * 24 * 3600);

pub(super) struct HeldFootage {
    pub(super) me: NodeId,
    pub(super) keepers: Keepers,
    pub(super) archive: ArchiveReader,
    pub(super) tails: Arc<dyn UnfinishedSegments>,
    pub(super) other_nodes: Arc<dyn OtherNodes>,
}

impl HeldFootage {
    /// The streams of a site that this node has entries of, or that may have lost footage.
    pub(super) fn streams(&self, state: &ControlState, site: &SiteId) -> BTreeSet<StreamId> {
        let recorded =
            self.archive.streams().into_iter().filter(|(of, _)| of == site).map(|(_, stream)| stream);
        recorded.chain(self.keepers.streams_with_losses(state, site)).collect()
    }

    pub(super) fn covered(
        &self,
        site: &SiteId,
        stream: &StreamId,
        range: TimeRange,
    ) -> archive::Result<Covered> {
        let others = self.other_nodes.archives(site);
        let Availability { at_hub, at_site, gone } =
            availability(&self.archive, (site, stream), range, others.losses())?;
        let covered = Covered { at_hub, at_site, gone, seconds: None };
        if range.end.since(range.start) > TIMELINE_MAX {
            return Ok(covered);
        }
        let mut seconds: BTreeMap<String, f64> = BTreeMap::new();
        let own =
            OwnStream { runs: &SiteRunIndex::of(&self.archive, site), tails: &*self.tails, site, stream };
        for span in others.timeline(own, range, present())?.spans {
            let what = match &span.what {
                SpanKind::Gap { cause, .. } => cause_name(*cause),
                what => what.state().name().to_owned(),
            };
            *seconds.entry(what).or_default() += span.duration().as_secs_f64();
        }
        Ok(Covered { seconds: Some(seconds), ..covered })
    }

    /// Whether a timeline calls any of the hold's footage lost with a disk or a node.
    pub(super) fn has_loss(&self, state: &ControlState, hold: &HoldView) -> archive::Result<bool> {
        let (site, range) = (&hold.site, TimeRange::new(hold.from_us, hold.to_us.min(wire::clock::wall())));
        let (runs, others) = (SiteRunIndex::of(&self.archive, site), self.other_nodes.archives(site));
        let is_held = |stream: &&StreamId| {
            range.start < range.end
                && (hold.cameras.is_empty() || hold.cameras.iter().any(|id| id == stream.camera()))
        };
        for stream in self.streams(state, site).iter().filter(is_held) {
            let own = OwnStream { runs: &runs, tails: &*self.tails, site, stream };
            if others
                .overview(own, range, present())?
                .spans
                .iter()
                .any(|span| span.cause == Some(GapCause::DiskLost))
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn present() -> TimelineContext {
    let viewpoint = Viewpoint::Vault { late: None };
    TimelineContext { now: wire::clock::wall(), viewpoint, ..TimelineContext::default() }
}
