//! The segments of playlists: recorded fragments, repackaged for players.

use api::footage::LengthQuery;
use archive::SegmentReader;
use bytes::Bytes;
use media::VideoCodec;
use media::proof::{MIN_DURATION, original_segment_name};
use media::read::{Header, ParsedFragment, fragment_info, parse_fragment};
use media::remux::{init_segment, playable_audio, truncate};
use wire::entry::part_lengths;
use wire::{LedgerId, OriginId, SegmentNumber, TimeRange, UnixMicros, proto};

use super::player_segment::{MediaSegment, PlayerSegment};
use crate::edges::distinct_starts;
use crate::error::PlaybackError;
use crate::footage::StreamFootage;
use crate::playlist::SEGMENT_BYTES_MAX;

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
        let owner = archive.ledger(&stored.ledger).map(|record| record.site);
        if owner.as_ref().is_some_and(|owner| owner != site.as_str()) {
            return Err(stored.missing());
        }
        if owner.is_some() {
            if let Some(entry) = footage.held_here(&stored.ledger, number)? {
                return Ok(Self::committed(footage, stored.ledger, entry));
            }
            // A segment that has an entry and only some of its parts here may be complete elsewhere.
            if !stored.parts.is_empty() && archive.seq_of(&stored.ledger, number)?.is_none() {
                return Ok(stored);
            }
            let start = start_us
                .filter(|_| stored.parts.is_empty())
                .map(|start| UnixMicros(start).clamp_to_plausible());
            if let Some(recovered) = start.map(|start| stored.recovered(start)).transpose()?.flatten() {
                return Ok(recovered);
            }
        }
        match footage.held_elsewhere(&stored.ledger, number) {
            Ok(Some(entry)) => Ok(Self::committed(footage, stored.ledger, entry)),
            _ if !stored.parts.is_empty() => Ok(stored),
            Ok(None) => Err(stored.missing()),
            Err(error) => Err(error.into()),
        }
    }

    fn committed(footage: &'a StreamFootage<'a>, ledger: LedgerId, entry: proto::Segment) -> Self {
        let parts = (1..).zip(entry.fragments.iter().map(|fragment| fragment.start_us)).collect();
        Self { footage, ledger, number: SegmentNumber(entry.number), entry: Some(entry), parts }
    }

    /// The segment that a dead recorder left unfinished is committed under another name, while playlists list the old one.
    fn recovered(&self, start: UnixMicros) -> Result<Option<Self>, PlaybackError> {
        let StreamFootage { archive, site, stream, .. } = *self.footage;
        let name = Some((self.ledger.clone(), self.number));
        let found = archive
            .query(site, stream, TimeRange::new(start, start + MIN_DURATION))?
            .into_iter()
            .find(|one| one.present && original_segment_name(&one.ledger, &one.entry) == name);
        Ok(found
            .and_then(|one| Some(Self::committed(self.footage, one.ledger, one.entry.segment()?.clone()))))
    }

    /// The entry and the file of a finished segment, whatever its size.
    pub fn unchanged(&self) -> Result<(&proto::Segment, SegmentReader), PlaybackError> {
        let entry = self.entry.as_ref().ok_or_else(|| self.missing())?;
        self.footage.check_sight(TimeRange::from_micros(entry.start_us, entry.end_us))?;
        Ok((entry, self.footage.reader(&self.ledger, entry)?))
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
        Ok(self.player_segment(start_us, wanted, mute)?.media_segment())
    }

    /// With all that [`PlayerSegment::in_h264`] needs.
    pub fn to_convert(
        &self,
        start_us: Option<i64>,
        wanted: &LengthQuery,
        mute: bool,
    ) -> Result<PlayerSegment, PlaybackError> {
        let mut segment = self.player_segment(start_us, wanted, mute)?;
        if segment.video.codec == VideoCodec::H264
            || segment.fragments.first().is_none_or(|first| first.info.key)
        {
            return Ok(segment);
        }
        let earlier = &self.parts[..self.index_of(start_us).unwrap_or(0)];
        for (index, (part, _)) in earlier.iter().enumerate().rev() {
            if fragment_info(&self.read(*part)?).is_ok_and(|info| info.key) {
                let fragments = self.parse(&earlier[index..])?;
                segment.lead_in = fragments.into_iter().flat_map(|fragment| fragment.video).collect();
                return Ok(segment);
            }
        }
        let continuation = self.footage.continuation(&self.ledger, self.number);
        let lead_in = continuation.map(|found| self.footage.lead_in(found)).unwrap_or_default();
        if lead_in.first().is_none_or(|first| first.last_keyframe().is_none()) {
            return Ok(segment);
        }
        for one in lead_in {
            let first = one.last_keyframe().unwrap_or(0);
            let stored = Self::committed(self.footage, one.ledger, one.segment);
            segment.lead_in.extend(
                stored.parse(&stored.parts[first..])?.into_iter().flat_map(|fragment| fragment.video),
            );
            if segment.lead_in.iter().map(|sample| sample.data.len() as u64).sum::<u64>() > SEGMENT_BYTES_MAX
            {
                return Err(PlaybackError::TooLarge(
                    "the last keyframe is too far away to convert this segment",
                ));
            }
        }
        segment.lead_in.extend(self.parse(earlier)?.into_iter().flat_map(|fragment| fragment.video));
        Ok(segment)
    }

    fn player_segment(
        &self,
        start_us: Option<i64>,
        wanted: &LengthQuery,
        mute: bool,
    ) -> Result<PlayerSegment, PlaybackError> {
        let (header, mut fragments) = (self.header()?, self.fragments(start_us, wanted.fragments)?);
        let (first, last) = fragments.first().zip(fragments.last()).ok_or_else(|| self.missing())?;
        let recorded = TimeRange::from_micros(first.info.first_arrival_us, last.info.end_us);
        let position_90k = wanted.position_90k.unwrap_or(first.info.decode_time_90k);
        let audio = playable_audio(&header).filter(|_| !mute).cloned();
        if let Some(duration) = wanted.duration_90k {
            truncate(&mut fragments, audio.as_ref(), duration.into());
        }
        let (video, with_header) = (header.video, wanted.with_header == Some(true));
        Ok(PlayerSegment {
            video,
            audio,
            fragments,
            lead_in: Vec::new(),
            position_90k,
            recorded,
            with_header,
        })
    }

    /// In `parts`.
    fn index_of(&self, start_us: Option<i64>) -> Option<usize> {
        let starts = || self.parts.iter().map(|(_, start)| UnixMicros(*start));
        let is_wanted = |start: UnixMicros| start_us.is_none_or(|wanted| start.0 == wanted);
        distinct_starts(starts()).position(is_wanted).or_else(|| starts().position(is_wanted))
    }

    pub(crate) fn fragments(
        &self,
        start_us: Option<i64>,
        count: Option<usize>,
    ) -> Result<Vec<ParsedFragment>, PlaybackError> {
        let rest = self.index_of(start_us).and_then(|first| self.parts.get(first..));
        let parts = rest.and_then(|rest| match count {
            Some(count) => rest.get(..count),
            None => self.entry.is_some().then_some(rest),
        });
        self.parse(parts.ok_or_else(|| self.missing())?)
    }

    fn parse(&self, parts: &[(u32, i64)]) -> Result<Vec<ParsedFragment>, PlaybackError> {
        let (mut fragments, mut bytes) = (Vec::new(), 0);
        for (part, start) in parts {
            let data = self.read(*part)?;
            bytes += data.len() as u64;
            if bytes > SEGMENT_BYTES_MAX {
                return Err(PlaybackError::TooLarge("the segment is too large; ask for fewer `fragments`"));
            }
            let fragment = parse_fragment(&data).map_err(|error| self.unreadable(error))?;
            self.footage.check_sight(TimeRange::from_micros(*start, fragment.info.end_us))?;
            fragments.push(fragment);
        }
        Ok(fragments)
    }

    fn read(&self, part: u32) -> Result<Bytes, PlaybackError> {
        let committed;
        let entry = match &self.entry {
            Some(entry) => entry,
            None => match self.footage.tails.read(&self.ledger, self.number, part) {
                Some(data) => return Ok(data),
                None => {
                    // It may have been committed in the meantime.
                    committed = self.footage.held_here(&self.ledger, self.number)?;
                    committed.as_ref().ok_or_else(|| self.missing())?
                }
            },
        };
        if part_lengths(entry).nth(part as usize).is_none_or(|length| length > SEGMENT_BYTES_MAX) {
            return Err(self.missing());
        }
        Ok(self.footage.reader(&self.ledger, entry)?.part(part)?)
    }

    fn missing(&self) -> PlaybackError {
        self.unreadable("this footage isn't in this archive")
    }

    fn unreadable(&self, why: impl std::fmt::Display) -> PlaybackError {
        PlaybackError::NotFound(format!("{} segment {}: {why}", self.ledger, self.number))
    }
}
