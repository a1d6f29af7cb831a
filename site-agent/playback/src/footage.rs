//! Where the footage of a stream is read.

use std::convert::Infallible;

use access::Sight;
use archive::unfinished::UnfinishedSegments;
use archive::{ArchiveReader, SegmentReader};
use media::lead_in::{Continuation, EarlierSegment};
use timeline::others::{OtherArchives, OwnStream};
use timeline::runs::SiteRunIndex;
use timeline::{MisdatedFootage, Timeline, TimelineContext};
use wire::entry::Entry;
use wire::{LedgerId, SegmentNumber, Seq, SiteId, StreamId, TimeRange, proto};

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

    /// Returns the beginning of a finished or unfinished segment, if that is no keyframe.
    pub(crate) fn continuation(&self, ledger: &LedgerId, number: SegmentNumber) -> Option<Continuation> {
        match self.readable(ledger, number) {
            Some((_, entry)) => Continuation::of(ledger, &entry),
            None => Continuation::of_fragment(&self.tails.read(ledger, number, 1)?),
        }
    }

    /// Returns the segment that another one continues, if it can be read.
    pub(crate) fn previous(&self, continuation: &Continuation) -> Option<EarlierSegment> {
        let Ok(previous) =
            continuation.previous(|ledger, number| Ok::<_, Infallible>(self.readable(ledger, number)));
        previous
    }

    /// Returns a segment's lead-in, as far back as it can be read.
    pub(crate) fn lead_in(&self, continuation: Continuation) -> Vec<EarlierSegment> {
        let Ok(lead_in) =
            continuation.lead_in(|ledger, number| Ok::<_, Infallible>(self.readable(ledger, number)));
        lead_in
    }

    /// Returns the entry of a segment of this stream whose file is here or in another archive. An entry may name any ledger as the
    /// one that it was recovered from, so those of others are refused.
    fn readable(&self, ledger: &LedgerId, number: SegmentNumber) -> Option<(Seq, Entry)> {
        let is_foreign = self.archive.map_ledger(ledger, |record| record.site != self.site.as_str());
        if ledger.stream != *self.stream || is_foreign == Some(true) {
            return None;
        }
        let elsewhere = || self.others.segment(ledger, number).ok()?.map(|other| (other.seq, other.entry));
        self.archive.present_segment(ledger, number).ok()?.or_else(elsewhere)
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
