//! Shows live viewers the open fragment. While nobody watches, this costs a dozen lookups a second.

use archive::previews::SitePreviews;
use media::{ArrivalTime, Segmenter};

use super::RecorderContext;

/// The first frame after this time ends a piece, so pieces last at most 200 ms from 5 frames per second on.
const INTERVAL_US: u64 = 80_000;

#[derive(Default)]
pub(super) struct Previewer {
    previews: Option<SitePreviews>,
    sent_boot_us: u64,
    pub(super) is_watched: bool,
}

impl Previewer {
    pub(super) fn handle_frame(
        &mut self,
        context: &RecorderContext,
        segmenter: &Segmenter,
        arrival: ArrivalTime,
    ) {
        if arrival.boot_us.saturating_sub(self.sent_boot_us) < INTERVAL_US {
            return;
        }
        self.sent_boot_us = arrival.boot_us;
        let previews = self.previews.get_or_insert_with(|| context.live.previews(&context.site));
        self.is_watched = previews.is_watched(&context.ledger);
        if self.is_watched
            && let Some(preview) = segmenter.preview()
        {
            previews.publish(&context.ledger, preview);
        }
    }
}
