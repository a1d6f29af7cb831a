//! How far a site's line falls short of its cameras. An operator can accept that, and hub and site then compare it with the present.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::proto;

/// A line counts as worse once it has less than this share of what was accepted. Measurements vary by less.
const TOLERATED_SHARE: f64 = 0.8;

/// What a line carries, and what the site's cameras lose by that.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LineShortfall {
    pub rate_bps: u64,
    /// The sum of the streams that are to be sent live.
    pub wanted_bps: u64,
    pub cameras: u32,
    /// Cameras with a live stream that doesn't fit.
    pub reduced: u32,
    /// Those of them of which no stream fits.
    pub not_live: u32,
    /// Cameras that a takeover would leave out.
    pub unprotected: u32,
}

impl LineShortfall {
    /// Whether an operator who has accepted `accepted` should be asked again. A camera at the margin fits in one minute and not in
    /// the next, so a count may rise by a quarter, unless it was zero.
    pub fn is_worse_than(&self, accepted: &Self) -> bool {
        let has_risen = |now: u32, then: u32| now > then.saturating_add(then.div_ceil(4));
        let share = |of: &Self| of.rate_bps as f64 / of.wanted_bps.max(1) as f64;
        (self.reduced > 0 && share(self) < share(accepted) * TOLERATED_SHARE)
            || self.cameras > accepted.cameras
            || has_risen(self.reduced, accepted.reduced)
            || has_risen(self.not_live, accepted.not_live)
            || has_risen(self.unprotected, accepted.unprotected)
    }
}

impl From<LineShortfall> for proto::LineShortfall {
    fn from(shortfall: LineShortfall) -> Self {
        let LineShortfall { rate_bps, wanted_bps, cameras, reduced, not_live, unprotected } = shortfall;
        Self { rate_bps, wanted_bps, cameras, reduced, not_live, unprotected }
    }
}

impl From<proto::LineShortfall> for LineShortfall {
    fn from(sent: proto::LineShortfall) -> Self {
        let proto::LineShortfall { rate_bps, wanted_bps, cameras, reduced, not_live, unprotected } = sent;
        Self { rate_bps, wanted_bps, cameras, reduced, not_live, unprotected }
    }
}
