//! Where the footage of a stream is read.

use archive::Archive;
use archive::timeline::{Timeline, TimelineContext, timeline};
use archive::unfinished::UnfinishedSegments;
use wire::{SiteId, StreamId, UnixMicros};

pub struct StreamFootage<'a> {
    pub archive: &'a Archive,
    pub tails: &'a dyn UnfinishedSegments,
    pub site: &'a SiteId,
    pub stream: &'a StreamId,
    /// Explains gaps. Its `now` is ignored.
    pub context: TimelineContext,
}

impl<'a> StreamFootage<'a> {
    /// Gaps are explained by the archive alone.
    pub fn new(
        archive: &'a Archive,
        tails: &'a dyn UnfinishedSegments,
        site: &'a SiteId,
        stream: &'a StreamId,
    ) -> Self {
        Self { archive, tails, site, stream, context: TimelineContext::default() }
    }

    pub fn timeline(&self, range: (UnixMicros, UnixMicros)) -> archive::Result<Timeline> {
        let context = TimelineContext { now: wire::clock::wall(), ..self.context.clone() };
        timeline(self.archive, self.tails, (self.site, self.stream), range, context)
    }
}
