//! Hides expired events from searches while they are still in the index. Nothing is deleted by this, so it also applies while the
//! holds are unknown. An event stays visible for as long as its footage does.

use std::collections::BTreeSet;
use std::sync::Arc;

use archive::extent::ExtentKind;
use archive::{Archive, ArchiveReader, ExpiredEventTimes, IndexedCamera, Result};
use wire::{RangeSet, TimeRange, UnixMicros};

use super::events::{DeletedWhere, ExpiryContext, micros};
use super::plan::{CameraKey, DeletionRules};
use super::{Now, RetentionSettings, TombstoneDestination};

/// Makes the archive's searches leave out expired events, for as long as the caller keeps the result.
pub(crate) fn hide(archive: &Archive, settings: &RetentionSettings) -> Arc<ExpiredEventTimes> {
    let searched = archive.clone();
    let settings = settings.clone();
    let expired: Arc<ExpiredEventTimes> = Arc::new(move |cameras| {
        let rules = DeletionRules { holds: settings.holds.now(), ..(settings.rules)() };
        let context = ExpiryContext {
            archive: &searched,
            rules: &rules,
            now: Now::read(),
            is_vault: matches!(settings.writer, TombstoneDestination::Vault(_)),
        };
        cameras.iter().map(|camera| hidden(&context, camera)).collect()
    });
    archive.hide_expired_events(&expired);
    expired
}

/// Returns the times whose events are hidden: those that have expired, unless they were recorded and retention hasn't deleted that
/// footage yet.
fn hidden(context: &ExpiryContext<'_>, camera: &IndexedCamera) -> Result<RangeSet> {
    let Some(begin) = context.archive.events_begin(camera)? else { return Ok(RangeSet::new()) };
    let camera = CameraKey { site: camera.site.clone(), id: camera.name.clone() };
    let expired = context.expired(&camera, begin, DeletedWhere::Anywhere)?;
    if expired.is_empty() {
        return Ok(expired);
    }
    let deleted = context.without_footage(&camera, begin, DeletedWhere::Anywhere)?;
    let with_footage = recorded(context.archive, &camera, begin)?.difference(&deleted);
    Ok(expired.difference(&with_footage))
}

/// Returns the times from `begin` on that any stream of the camera has recorded, whether or not the footage is left.
pub(crate) fn recorded(archive: &ArchiveReader, camera: &CameraKey, begin: UnixMicros) -> Result<RangeSet> {
    let streams = archive.map_site_ledgers(&camera.site, |ledger, _| {
        (ledger.stream.camera() == camera.id).then(|| ledger.stream.clone())
    });
    let mut times = RangeSet::new();
    for stream in BTreeSet::from_iter(streams) {
        for (_, extent) in archive.extents((&camera.site, &stream), TimeRange::new(begin, UnixMicros::MAX))? {
            if matches!(extent.kind, Some(ExtentKind::Segments(_))) {
                times.insert(micros(extent.time()));
            }
        }
    }
    Ok(times)
}
