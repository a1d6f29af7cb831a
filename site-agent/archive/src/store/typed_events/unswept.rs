//! Keeps expired events out of answers until retention has removed them.
//!
//! Their entries outlive them, in the object store and at the other side, so they return to every index that is rebuilt. Retention
//! may not remove them there before a person has confirmed the holds.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use wire::{RangeSet, SiteId};

use crate::events::NewRecord;
use crate::store::{Archive, ArchiveReader, IndexedCamera, Result};

/// A record that arrives later than this may have expired on its way.
const LATE: Duration = Duration::from_secs(60);

/// Gives the times whose events have expired, for each of the cameras.
pub type ExpiredEventTimes = dyn Fn(&[&IndexedCamera]) -> Result<Vec<RangeSet>> + Send + Sync;

#[derive(Default)]
pub(in crate::store) struct Unswept {
    /// Weak, since it has the archive.
    expired: Option<Weak<ExpiredEventTimes>>,
    /// The cameras that retention has looked at since their last late record. Their searches pay nothing.
    swept: BTreeSet<(SiteId, String)>,
    late_records: u64,
}

impl Unswept {
    pub(super) fn note(this: &Mutex<Self>, records: &[NewRecord]) {
        let now = wire::clock::wall();
        for late in records.iter().filter(|new| now.since(new.record.to_us) > LATE) {
            let mut this = this.lock();
            this.swept.remove(&(late.site.clone(), late.stream.camera().to_owned()));
            this.late_records += 1;
        }
    }
}

impl Archive {
    /// Applies for as long as the caller keeps `expired`.
    pub fn hide_expired_events(&self, expired: &Arc<ExpiredEventTimes>) {
        self.inner.typed_events.unswept.lock().expired = Some(Arc::downgrade(expired));
    }

    /// Call the result if all expired events of the camera have been removed since this call.
    pub fn begin_event_sweep(&self, camera: &IndexedCamera) -> impl FnOnce() + use<'_> {
        let unswept = &self.inner.typed_events.unswept;
        let (before, camera) = (unswept.lock().late_records, (camera.site.clone(), camera.name.clone()));
        move || {
            let mut unswept = unswept.lock();
            if unswept.late_records == before {
                unswept.swept.insert(camera);
            }
        }
    }
}

impl ArchiveReader {
    /// The site's cameras with events, with [what is hidden](IndexedCamera::hidden) of each.
    pub fn cameras_to_search(
        &self,
        site: &SiteId,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<Vec<IndexedCamera>> {
        let mut cameras = self.inner.index.indexed_cameras(Some(site))?;
        cameras.retain(|camera| is_wanted(&camera.name));
        let unswept = self.inner.typed_events.unswept.lock();
        let is_unswept =
            |camera: &&mut IndexedCamera| !unswept.swept.contains(&(site.clone(), camera.name.clone()));
        let doubtful: Vec<_> = cameras.iter_mut().filter(is_unswept).collect();
        let expired = unswept.expired.as_ref().and_then(Weak::upgrade).filter(|_| !doubtful.is_empty());
        drop(unswept);
        if let Some(expired) = expired {
            let times = expired(&doubtful.iter().map(|camera| &**camera).collect::<Vec<_>>())?;
            doubtful.into_iter().zip(times).for_each(|(camera, times)| camera.hidden = times);
        }
        Ok(cameras)
    }
}
