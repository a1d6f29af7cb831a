//! The segments of playlists: recorded fragments, repackaged for players.

use api::footage::LengthQuery;
use archive::SegmentReader;
use bytes::Bytes;
use media::proof::{MIN_DURATION, original_segment_name};
use media::read::{Header, ParsedFragment, parse_fragment};
use media::remux::{init_segment, media_segment, playable_audio, truncate};
use wire::entry::part_lengths;
use wire::{LedgerId, OriginId, SegmentNumber, UnixMicros, proto};

use super::playlist::SEGMENT_BYTES_MAX;
use super::recordings::held;
use crate::error::PlaybackError;
use crate::footage::StreamFootage;

pub struct MediaSegment {
    pub data: Bytes,
    /// When its fragments were recorded.
    pub start: UnixMicros,
    pub end: UnixMicros,
}

/// A segment of the archive.
pub struct StoredSegment<'a> {
    footage: &'a StreamFootage<'a>,
    ledger: LedgerId,
    number: SegmentNumber,
    /// `None` while it is unfinished.
    entry: Option<proto::Segment>,
    /// The number and start of each fragment that is here.
    parts: Vec<(u32, i64)>,
}

impl<'a> StoredSegment<'a> {
    /// `start_us` is the time that the playlist gives for it.
    pub fn find(
        footage: &'a StreamFootage<'a>,
        origin: OriginId,
        number: SegmentNumber,
        start_us: Option<i64>,
    ) -> Result<Self, PlaybackError> {
        let StreamFootage { archive, tails, site, stream, .. } = *footage;
        let ledger = LedgerId { origin, stream: stream.clone() };
        let runs = tails.tails(site, stream).into_iter();
        let runs = runs.filter(|run| run.ledger == ledger && run.segment == number);
        let parts =
            runs.flat_map(|run| run.fragments).map(|fragment| (fragment.part, fragment.start.0)).collect();
        let stored = Self { footage, ledger, number, entry: None, parts };
        if archive.ledger(&stored.ledger).is_none_or(|record| record.site != site.as_str()) {
            return Err(stored.missing());
        }
        match (held(archive, &stored.ledger, number)?, start_us) {
            (Some(entry), _) => Ok(Self::committed(footage, stored.ledger, entry)),
            (None, Some(start)) if stored.parts.is_empty() => {
                stored.recovered(UnixMicros(start).clamp_to_plausible())
            }
            (None, _) => Ok(stored),
        }
    }

    fn committed(footage: &'a StreamFootage<'a>, ledger: LedgerId, entry: proto::Segment) -> Self {
        let parts = (1..).zip(entry.fragments.iter().map(|fragment| fragment.start_us)).collect();
        Self { footage, ledger, number: SegmentNumber(entry.number), entry: Some(entry), parts }
    }

    /// The segment that a dead recorder left unfinished is committed under another name, while playlists list the old one.
    fn recovered(self, start: UnixMicros) -> Result<Self, PlaybackError> {
        let StreamFootage { archive, site, stream, .. } = *self.footage;
        let name = Some((self.ledger.clone(), self.number));
        let found = archive
            .query(site, stream, start, start + MIN_DURATION)?
            .into_iter()
            .find(|one| one.held && original_segment_name(&one.ledger, &one.entry) == name);
        let found = found
            .and_then(|one| Some(Self::committed(self.footage, one.ledger, one.entry.segment()?.clone())));
        found.ok_or_else(|| self.missing())
    }

    /// The entry and the file of a finished segment, whatever its size.
    pub fn unchanged(&self) -> Result<(&proto::Segment, SegmentReader), PlaybackError> {
        let entry = self.entry.as_ref().ok_or_else(|| self.missing())?;
        Ok((entry, self.footage.archive.reader(&self.ledger, entry)?))
    }

    pub fn header(&self) -> Result<Header, PlaybackError> {
        Header::parse(&self.read(0)?).map_err(|error| self.unreadable(error))
    }

    pub fn init_segment(&self, mute: bool) -> Result<Bytes, PlaybackError> {
        let header = self.header()?;
        Ok(init_segment(&header.video, playable_audio(&header).filter(|_| !mute)))
    }

    pub fn media_segment(
        &self,
        start_us: Option<i64>,
        wanted: &LengthQuery,
        mute: bool,
    ) -> Result<MediaSegment, PlaybackError> {
        let (header, mut fragments) = (self.header()?, self.fragments(start_us, wanted.fragments)?);
        let (first, last) = fragments.first().zip(fragments.last()).ok_or_else(|| self.missing())?;
        let (start, end) = (UnixMicros(first.info.first_arrival_us), UnixMicros(last.info.end_us));
        let position = wanted.position_90k.unwrap_or(first.info.decode_time_90k);
        let audio = playable_audio(&header).filter(|_| !mute);
        if let Some(duration) = wanted.duration_90k {
            truncate(&mut fragments, audio, duration.into());
        }
        let mut data = media_segment(&fragments, audio, position);
        if wanted.with_header == Some(true) {
            data = [init_segment(&header.video, audio), data].concat().into();
        }
        Ok(MediaSegment { data, start, end })
    }

    fn fragments(
        &self,
        start_us: Option<i64>,
        count: Option<usize>,
    ) -> Result<Vec<ParsedFragment>, PlaybackError> {
        let first = self.parts.iter().position(|(_, start)| start_us.is_none_or(|wanted| *start == wanted));
        let parts = first.and_then(|first| self.parts.get(first..)).and_then(|rest| match count {
            Some(count) => rest.get(..count),
            None => self.entry.is_some().then_some(rest),
        });
        let (mut fragments, mut bytes) = (Vec::new(), 0);
        for (part, _) in parts.ok_or_else(|| self.missing())? {
            let data = self.read(*part)?;
            bytes += data.len() as u64;
            if bytes > SEGMENT_BYTES_MAX {
                return Err(PlaybackError::TooLarge("the segment is too large; ask for fewer `fragments`"));
            }
            fragments.push(parse_fragment(&data).map_err(|error| self.unreadable(error))?);
        }
        Ok(fragments)
    }

    fn read(&self, part: u32) -> Result<Bytes, PlaybackError> {
        let StreamFootage { archive, tails, .. } = *self.footage;
        let committed;
        let entry = match &self.entry {
            Some(entry) => entry,
            None => match tails.read(&self.ledger, self.number, part) {
                Some(data) => return Ok(data),
                None => {
                    // It may have been committed in the meantime.
                    committed = held(archive, &self.ledger, self.number)?;
                    committed.as_ref().ok_or_else(|| self.missing())?
                }
            },
        };
        if part_lengths(entry).nth(part as usize).is_none_or(|length| length > SEGMENT_BYTES_MAX) {
            return Err(self.missing());
        }
        Ok(archive.reader(&self.ledger, entry)?.part(part)?)
    }

    fn missing(&self) -> PlaybackError {
        self.unreadable("this footage isn't in this archive")
    }

    fn unreadable(&self, why: impl std::fmt::Display) -> PlaybackError {
        PlaybackError::NotFound(format!("{} segment {}: {why}", self.ledger, self.number))
    }
}
