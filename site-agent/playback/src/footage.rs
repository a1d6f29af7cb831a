//! Where the footage of a stream is read.

use access::Sight;
use archive::unfinished::UnfinishedSegments;
use archive::{ArchiveReader, SegmentReader};
use timeline::others::{OtherArchives, OwnStream};
use timeline::runs::SiteRunIndex;
use timeline::{MisdatedFootage, Timeline, TimelineContext};
use wire::{LedgerId, SegmentNumber, SiteId, StreamId, TimeRange, proto};

#[derive(Clone)]
pub struct StreamFootage<'a> {
    pub archive: &'a ArchiveReader,
    pub tails: &'a dyn UnfinishedSegments,
    /// The archives of other hub nodes that have footage of the site.
    pub others: OtherArchives,
    pub site: &'a SiteId,
    pub stream: &'a StreamId,
    /// Explains gaps. Its `now` is ignored.
    pub context: TimelineContext,
    /// No playlist, feed, export or still has a frame outside it.
    pub sight: Sight,
}

impl<'a> StreamFootage<'a> {
    /// Of one archive, which alone explains the gaps.
    pub fn new(
        archive: &'a ArchiveReader,
        tails: &'a dyn UnfinishedSegments,
        site: &'a SiteId,
        stream: &'a StreamId,
    ) -> Self {
        Self {
            archive,
            tails,
            others: OtherArchives::default(),
            site,
            stream,
            context: TimelineContext::default(),
            sight: Sight::unlimited(),
        }
    }

    pub fn timeline(&self, range: TimeRange) -> archive::Result<Timeline> {
        let Self { archive, tails, site, stream, .. } = *self;
        let context = TimelineContext { now: wire::clock::wall(), ..self.context.clone() };
        self.others.timeline(
            OwnStream { runs: &SiteRunIndex::of(archive, site), tails, site, stream },
            range,
            context,
        )
    }

    pub(crate) fn check_sight(&self, range: TimeRange) -> Result<(), OutOfSight> {
        self.sight.covers(range).then_some(()).ok_or(OutOfSight)
    }

    /// The timeline of its stored times, without any other footage that is stored under them.
    pub(crate) fn stored_timeline(&self, misdated: &MisdatedFootage) -> archive::Result<Timeline> {
        Ok(self.timeline(misdated.stored)?.of_misdated(misdated))
    }

    /// The entry of a segment whose file is here.
    pub(crate) fn held_here(
        &self,
        ledger: &LedgerId,
        number: SegmentNumber,
    ) -> archive::Result<Option<proto::Segment>> {
        Ok(self.archive.present_segment(ledger, number)?.and_then(|(_, entry)| entry.segment().cloned()))
    }

    /// The entry of a segment whose file is in another archive.
    pub(crate) fn held_elsewhere(
        &self,
        ledger: &LedgerId,
        number: SegmentNumber,
    ) -> archive::Result<Option<proto::Segment>> {
        Ok(self.others.segment(ledger, number)?.and_then(|other| other.entry.segment().cloned()))
    }

    pub(crate) fn reader(
        &self,
        ledger: &LedgerId,
        segment: &proto::Segment,
    ) -> archive::Result<SegmentReader> {
        self.others.reader(self.archive, ledger, segment)
    }
}

#[derive(Debug, thiserror::Error)]
#[error("this footage is of a time that you may not see")]
pub struct OutOfSight;
