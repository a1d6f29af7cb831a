//! Shows live viewers the open fragment. While nobody watches, this costs one atomic read per frame.

use std::sync::Arc;

use archive::live::PreviewSender;
use media::{ArrivalTime, Segmenter};
use wire::SegmentNumber;

use super::RecorderContext;

/// The first frame after this time ends a piece, so pieces last at most 200 ms from 5 frames per second on.
const INTERVAL_US: u64 = 100_000;

#[derive(Default)]
pub(super) struct Previewer {
    /// The segment for which `channel` is valid.
    segment: Option<SegmentNumber>,
    channel: Option<PreviewSender>,
    sent_boot_us: u64,
}

impl Previewer {
    pub(super) fn handle_frame(
        &mut self,
        context: &RecorderContext,
        segmenter: &Segmenter,
        arrival: ArrivalTime,
    ) {
        if self.segment != segmenter.open_segment() {
            self.segment = segmenter.open_segment();
            self.channel = context.live.previews(&context.site, &context.ledger.stream);
        }
        if let Some(channel) = self.channel.as_ref().filter(|channel| channel.receiver_count() > 0)
            && arrival.boot_us.saturating_sub(self.sent_boot_us) >= INTERVAL_US
            && let Some(preview) = segmenter.preview()
        {
            self.sent_boot_us = arrival.boot_us;
            channel.send_replace(Some(Arc::new((context.ledger.clone(), preview))));
        }
    }
}
