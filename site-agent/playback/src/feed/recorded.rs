//! Recorded footage as a feed. It plays what a playlist of the range would list, a few seconds at a time.

mod frames;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::time::Duration;

use archive::ArchiveError;
use media::proof::MIN_DURATION;
use media::remux::truncate;
use timeline::TimelineContext;
use timeline::coverage::{CoverageState, ENTRY_DELAY_MAX, GapCause, SummarySpan};
use timeline::others::OwnStream;
use timeline::runs::SiteRunIndex;
use wire::{TimeRange, UnixMicros};

use super::FeedItem;
use crate::error::PlaybackError;
use crate::footage::StreamFootage;
use crate::hls::StoredSegment;
use crate::playlist::{Playlist, Segment};
use crate::recordings::recordings;
use frames::Frames;

/// How much footage is listed at once. More than [`ENTRY_DELAY_MAX`].
const WINDOW: Duration = Duration::from_secs(600);
/// How long footage of which nothing is known yet is waited for, and how far ahead a client's clock may be.
const LAST_FOOTAGE: Duration = Duration::from_secs(5);

#[derive(Debug, PartialEq, Eq)]
pub enum Progress {
    /// There may be none. The last of all is [`FeedItem::End`].
    Items(Vec<FeedItem>),
    /// More may be recorded, or arrive here.
    Waiting,
}

/// It begins at the keyframe before `from`, and skips gaps. Footage that arrives after its turn isn't played.
pub struct RecordedFeed {
    /// Nothing earlier is looked for.
    searched: UnixMicros,
    to: UnixMicros,
    /// Keeps only its last segment, to which the next are joined.
    playlist: Playlist,
    unread: VecDeque<Segment>,
    frames: Frames,
    /// The last reason for which footage was left out.
    skipped: Option<PlaybackError>,
}

impl RecordedFeed {
    /// Without an end it follows the growing recording.
    pub fn new(from: UnixMicros, to: Option<UnixMicros>) -> Self {
        let to = to.unwrap_or(UnixMicros::MAX);
        Self {
            searched: from.clamp_to_plausible(),
            to,
            playlist: Playlist::growing(&[]),
            unread: VecDeque::new(),
            frames: Frames::until(to),
            skipped: None,
        }
    }

    /// Reads at most one segment of a playlist. Fails if the range has nothing to play.
    pub fn advance(
        &mut self,
        footage: &StreamFootage<'_>,
        now: UnixMicros,
    ) -> Result<Progress, PlaybackError> {
        let Some(segment) = self.unread.pop_front() else { return self.list(footage, now) };
        let items = self.read(footage, &segment).unwrap_or_else(|error| {
            if self.skipped.is_none() {
                tracing::warn!(
                    site = %footage.site, stream = %footage.stream, at = %segment.start, %error,
                    "left footage that can't be read out of a replay"
                );
            }
            self.skipped = Some(error);
            Vec::new()
        });
        Ok(Progress::Items(items))
    }

    fn read(
        &mut self,
        footage: &StreamFootage<'_>,
        segment: &Segment,
    ) -> Result<Vec<FeedItem>, PlaybackError> {
        let (file, start_us) = (segment.file, Some(segment.alias.unwrap_or(segment.start).0));
        let stored = StoredSegment::find(footage, file.origin, file.number, start_us)?;
        let (header, mut fragments) =
            (stored.header()?, stored.fragments(start_us, Some(segment.fragments))?);
        if segment.cut_at.is_some() {
            truncate(&mut fragments, header.audio.as_ref(), segment.duration_90k);
        }
        let correction_us = segment.clock_correction_us();
        fragments.iter_mut().for_each(|one| {
            one.info.first_arrival_us = one.info.first_arrival_us.saturating_add(correction_us)
        });
        let items = fragments.into_iter().flat_map(|fragment| self.frames.of(file.origin, &header, fragment));
        Ok(items.collect())
    }

    fn list(&mut self, footage: &StreamFootage<'_>, now: UnixMicros) -> Result<Progress, PlaybackError> {
        let position = self.playlist.end().map_or(self.searched, |end| end.max(self.searched));
        if position >= self.to {
            return self.end(footage, &[]);
        }
        // Before the listing: a segment that is finished in between is then in both, not in neither.
        let ahead = overview(footage, TimeRange::new(position, self.to.min(now)), now)?;
        if let Some(span) = ahead.iter().find(|span| span.state == CoverageState::Elsewhere) {
            self.skipped = Some(ArchiveError::Elsewhere(span.detail.clone()).into());
        }
        let (listed, until) = (self.playlist.segments.len(), self.to.min(position + WINDOW));
        // More fragments may have arrived at the same time as the last.
        let from = self.searched.max(position - MIN_DURATION);
        self.playlist.extend(&recordings(footage, TimeRange::new(from, until))?, true);
        self.unread.extend(self.playlist.segments.iter().skip(listed).cloned());
        self.playlist.segments = Vec::from_iter(self.playlist.segments.pop());
        if !self.unread.is_empty() {
            return Ok(Progress::Items(Vec::new()));
        }
        if until < self.to.min(now) {
            let is_footage = |span: &&SummarySpan| {
                matches!(span.state, CoverageState::Recorded | CoverageState::Tail)
                    || span.cause == Some(GapCause::Clock)
            };
            let next = ahead.iter().filter(is_footage).find(|span| span.end > until);
            self.searched = next.map_or(self.to, |span| span.start.max(until)).min(now - ENTRY_DELAY_MAX);
            return if self.searched < self.to {
                Ok(Progress::Items(Vec::new()))
            } else {
                self.end(footage, &ahead)
            };
        }
        // That of another hub node can be read only when it is finished.
        let is_unfinished =
            |span: &SummarySpan| span.state == CoverageState::Tail && now < span.end + ENTRY_DELAY_MAX;
        let is_due = match self.frames.have_begun() {
            true => now < self.to + LAST_FOOTAGE,
            false => now < position + LAST_FOOTAGE && position < now + LAST_FOOTAGE,
        };
        if is_due || ahead.iter().any(is_unfinished) {
            Ok(Progress::Waiting)
        } else {
            self.end(footage, &ahead)
        }
    }

    /// `rest` is the part of the range that follows what was listed.
    fn end(&mut self, footage: &StreamFootage<'_>, rest: &[SummarySpan]) -> Result<Progress, PlaybackError> {
        let why = match (self.frames.have_begun(), self.skipped.take()) {
            (true, None) => "the end of the range is reached".to_owned(),
            (true, Some(error)) => {
                format!("the end of the range is reached, but a part was left out: {error}")
            }
            (false, Some(error)) => return Err(error),
            (false, None) => {
                let StreamFootage { site, stream, .. } = footage;
                let span = rest.iter().find(|span| !span.detail.is_empty());
                let reason = span.map(|span| format!(": {}", span.detail)).unwrap_or_default();
                let detail = format!("there is no footage of {site}/{stream} in this range{reason}");
                return Err(PlaybackError::NothingRecorded(detail));
            }
        };
        Ok(Progress::Items(vec![FeedItem::End(why)]))
    }
}

/// Cheap even for years, and it has the unfinished segments of other hub nodes.
fn overview(
    footage: &StreamFootage<'_>,
    range: TimeRange,
    now: UnixMicros,
) -> archive::Result<Vec<SummarySpan>> {
    if range.start >= range.end {
        return Ok(Vec::new());
    }
    let StreamFootage { archive, tails, site, stream, .. } = *footage;
    let own = OwnStream { runs: &SiteRunIndex::of(archive, site), tails, site, stream };
    Ok(footage.others.overview(own, range, TimelineContext { now, ..footage.context.clone() })?.spans)
}
