//! Finds the held footage whose only copy is on the disk of one hub node, in a hub without an object store.

use std::ops::Range;

use api::status::SingleCopyPeriod;
use archive::{StoredEntry, UNKNOWN_HOST};
use decide::control::{ControlState, HoldSpec, HostKind};
use decide::{HostId, SiteId};
use timeline::{SegmentLocation, locate_segments};
use wire::session::disk_contents::DiskContents;
use wire::{OriginKind, RangeSet, TimeRange, UnixMicros};

use super::footage::HeldFootage;
use crate::keepers::losses_of;

/// In microseconds. Two recorders of one camera differ by less at the ends of their footage.
const LENGTH_MIN: u64 = 1_000_000;

impl HeldFootage {
    /// Only the site's keeper has the entries for this. A case of that time counts as a second copy.
    pub(super) fn single_copy(
        &self,
        state: &ControlState,
        site: &SiteId,
        hold: &HoldSpec,
    ) -> archive::Result<Option<SingleCopyPeriod>> {
        if self.keepers.keeping().has_store() {
            return Ok(None);
        }
        let mut streams = self.streams(state, site);
        streams.retain(|stream| {
            hold.cameras.is_empty() || hold.cameras.iter().any(|id| id.local() == stream.camera())
        });
        let (losses, disk) = (losses_of(state, site), self.keepers.disk_of(site));
        let (mut single, mut in_cases) = (RangeSet::new(), None);
        for stream in &streams {
            let (mut at_hub, mut elsewhere) = (RangeSet::new(), RangeSet::new());
            let visit = |one: &StoredEntry, times: Range<u64>, found: SegmentLocation| {
                let is_at_site = found.at_site && !disk.as_ref().is_some_and(|disk| lacks(disk, one));
                if is_at_site || (self.is_at_its_recorder(state, one) && !losses.recorder_lacks(one)) {
                    elsewhere.insert(times);
                } else if found.at_hub {
                    at_hub.insert(times);
                }
            };
            locate_segments(
                &self.archive,
                (site, stream),
                TimeRange::new(hold.from, hold.to),
                &losses,
                visit,
            )?;
            let mut only_at_hub = at_hub
                .difference(&elsewhere)
                .intersection(&micros(TimeRange::new(hold.from, hold.to)).into());
            if !only_at_hub.is_empty() {
                let in_cases = in_cases.get_or_insert_with(|| self.keepers.cases().footage_of(site));
                let of_camera = in_cases.iter().filter(|(camera, _)| camera == stream.camera());
                of_camera.for_each(|(_, period)| only_at_hub.remove(micros(*period)));
            }
            single = single.union(&only_at_hub);
        }
        Ok(period_of(&single, LENGTH_MIN.min(hold.to.0.abs_diff(hold.from.0))))
    }

    /// Whether a partner or a standby on another machine has recorded the segment, and should still have it.
    fn is_at_its_recorder(&self, state: &ControlState, one: &StoredEntry) -> bool {
        let host = self.archive.map_ledger(&one.ledger, |record| HostId::new(&record.host).ok()).flatten();
        let host = host.filter(|host| host.as_str() != UNKNOWN_HOST && !one.gone);
        host.and_then(|host| state.hosts().get(&host)).is_some_and(|host| match &host.spec.kind {
            _ if host.revoked => false,
            HostKind::Node(node) => {
                one.present && *node != self.me && state.full_voters().any(|voter| voter == *node)
            }
            HostKind::Site(_) => true,
        })
    }
}

/// Whether the site's disk lacked the segment's run when it last connected, as a new disk does.
fn lacks(disk: &DiskContents, one: &StoredEntry) -> bool {
    let origin = one.ledger.origin;
    origin.kind() == OriginKind::Recorder && one.start < disk.complete_since && !disk.runs.contains(&origin)
}

fn micros(period: TimeRange) -> Range<u64> {
    period.start.0.max(0).unsigned_abs()..period.end.0.max(0).unsigned_abs()
}

/// From the first to the last of the times that last long enough.
fn period_of(times: &RangeSet, length_min: u64) -> Option<SingleCopyPeriod> {
    let long = || times.iter().filter(|range| range.end - range.start >= length_min);
    let time = |micros: u64| UnixMicros(micros.cast_signed());
    Some(SingleCopyPeriod { from_us: time(long().next()?.start), to_us: time(long().next_back()?.end) })
}
