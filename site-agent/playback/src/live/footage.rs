//! Where live video comes from.

use std::sync::Arc;

use api::live::Recorder;
use archive::Archive;
use archive::live::LiveSegments;
use wire::LedgerId;

pub struct LiveFootage {
    pub archive: Archive,
    pub live: Arc<LiveSegments>,
}

impl LiveFootage {
    pub(super) fn recorder(&self, ledger: &LedgerId) -> Recorder {
        let is_standby = self.archive.ledger(ledger).is_some_and(|record| record.standby);
        if is_standby { Recorder::Standby } else { Recorder::Site }
    }
}
